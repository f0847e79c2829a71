package model

import "testing"

func TestLogEnd(t *testing.T) {
	want := LogEnd{7, 1<<64 - 1}
	if got, err := ParseLogEnd(want.String()); err != nil || got != want {
		t.Errorf("ParseLogEnd(%q) = %+v, %v; want %+v", want.String(), got, err, want)
	}
	for _, value := range []string{"", "7", "7.", ".7", "7.8.9", "7.+8", "07.8"} {
		if got, err := ParseLogEnd(value); err == nil {
			t.Errorf("ParseLogEnd(%q) = %+v, want an error", value, got)
		}
	}
}

func TestLogEndCompare(t *testing.T) {
	for _, c := range []struct {
		a, b LogEnd
		want int
	}{
		{LogEnd{2, 5}, LogEnd{2, 5}, 0},
		{LogEnd{2, 5}, LogEnd{2, 6}, -1},
		{LogEnd{3, 1}, LogEnd{2, 6}, 1}, // the log with the higher term is newer, whatever its length
	} {
		if got := c.a.Compare(c.b); got != c.want {
			t.Errorf("LogEnd %s: Compare(%s) = %d, want %d", c.a, c.b, got, c.want)
		}
	}
}
