package core

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// TestLoginReadAtOnce checks that a reboot does not wait for the next regular poll, and that a failing read is not
// repeated without a pause.
func TestLoginReadAtOnce(t *testing.T) {
	for err, want := range map[string]bool{"": true, "no bus": false} {
		c := New(model.DefaultConfig(), time.Second, model.Self{}, model.Record{}, time.Unix(0, 0))
		c.View.Login = model.Fact[model.Login]{At: time.Unix(1, 0), Err: err}
		c.Next = func(model.Config, model.State, model.View) (s model.State, d model.Decision) {
			d.TooOld[model.SourceLogin] = true
			return s, d
		}
		if got := c.Pass(c.View).Now.Has(model.SourceLogin); got != want {
			t.Errorf("after a read with the error %q, the agent reads again at once: %t, want %t", err, got, want)
		}
	}
}

// TestUnitReadAtOnce checks the same for etcd's unit, which a node reads again after it has taken the lock.
func TestUnitReadAtOnce(t *testing.T) {
	for err, want := range map[string]bool{"": true, "no bus": false} {
		c := New(model.DefaultConfig(), time.Second, model.Self{}, model.Record{}, time.Unix(0, 0))
		c.View.Change = model.Fact[model.Change]{At: time.Unix(1, 0), Err: err}
		c.Next = func(model.Config, model.State, model.View) (s model.State, d model.Decision) {
			d.TooOld[model.SourceChange] = true
			return s, d
		}
		if got := c.Pass(c.View).Now.Has(model.SourceChange); got != want {
			t.Errorf("after a read with the error %q, the agent reads again at once: %t, want %t", err, got, want)
		}
	}
}
