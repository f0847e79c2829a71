package core

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// TestReadAtOnce checks that a node with the lock does not wait for the next regular poll of its logins or of etcd's
// unit, and that a failing read is not repeated without a pause.
func TestReadAtOnce(t *testing.T) {
	at := time.Unix(1, 0)
	for source, read := range map[model.Source]func(v *model.View, err string){
		model.SourceLogin:  func(v *model.View, err string) { v.Login = model.Fact[model.Login]{At: at, Err: err} },
		model.SourceChange: func(v *model.View, err string) { v.Change = model.Fact[model.Change]{At: at, Err: err} },
	} {
		for err, want := range map[string]bool{"": true, "no bus": false} {
			c := New(model.DefaultConfig(), time.Second, model.Self{}, model.Record{}, time.Unix(0, 0))
			read(&c.View, err)
			c.Next = func(model.Config, model.State, model.View) (s model.State, d model.Decision) {
				d.TooOld[source] = true
				return s, d
			}
			if got := c.Pass(c.View).Now.Has(source); got != want {
				t.Errorf("after a read of %v with the error %q, the agent reads again at once: %t, want %t", source, err, got, want)
			}
		}
	}
}
