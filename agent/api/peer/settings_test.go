package peer

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
)

// TestSettingsReachPeer keeps an agent with only defaults apart from one that reports nothing.
func TestSettingsReachPeer(t *testing.T) {
	for _, sums := range []map[string]string{nil, {}, {"backup.keep_daily": "1c0ffee5"}} {
		var read Status
		data, err := json.Marshal(FromPass(model.View{Settings: sums}, model.Decision{}, Identity{}))
		if err != nil || json.Unmarshal(data, &read) != nil || !reflect.DeepEqual(read.Peer().Settings, sums) {
			t.Errorf("%#v arrives as %#v (%v)", sums, read.Peer().Settings, err)
		}
	}
}
