package units

import (
	"math"
	"testing"
)

func TestMemoryLimit(t *testing.T) {
	const infinity = math.MaxUint64
	for _, tt := range []struct {
		high, max uint64
		want      int64
	}{{infinity, infinity, 0}, {infinity, 50, 50}, {40, 50, 40}, {60, 50, 50}} {
		s, err := parseState("a", map[string]any{"LoadState": "loaded", "ActiveState": "failed", "SubState": "failed", "MemoryHigh": tt.high, "MemoryMax": tt.max})
		if err != nil || s.MemoryLimit != tt.want {
			t.Errorf("%+v: got the limit %d and the error %v", tt, s.MemoryLimit, err)
		}
	}
}
