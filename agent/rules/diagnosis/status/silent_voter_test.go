package status_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestSilentVoter checks that the advice has only a command that AWS accepts for the voter's instance.
func TestSilentVoter(t *testing.T) {
	replace := model.ReplaceCommand("i-3")
	for name, c := range map[string]struct {
		listed   bool
		instance model.Instance
		want     string
	}{
		"in the group":     {true, model.Instance{State: model.InstanceRunning}, replace},
		"new to EC2":       {true, model.Instance{State: model.InstanceNotFound}, replace},
		"in another group": {false, model.Instance{State: model.InstanceRunning, Group: "old"}, replace},
		"detached":         {false, model.Instance{State: model.InstanceRunning}, model.TerminateCommand("i-3")},
		"forgotten by EC2": {false, model.Instance{State: model.InstanceNotFound}, "quorumd explain MemberUnhealthy"},
	} {
		s := rulestest.NewScene(rulestest.Steady())
		s.ThirdIsDown()
		s.View.Instances.Value = map[model.InstanceID]model.Instance{"i-3": c.instance}
		if g := &s.View.Group.Value; !c.listed {
			g.Instances = slices.DeleteFunc(g.Instances, func(i model.GroupInstance) bool { return i.ID == "i-3" })
		}
		if got := s.After(know.RebootWithin + time.Second).Summary; got.Command != c.want {
			t.Errorf("%s: the advice is %q with the command %q, want %q", name, got.Do, got.Command, c.want)
		}
	}
}
