package trouble_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

func summaryWithRefusals(r model.Refusals) model.Summary {
	s := rulestest.NewScene(rulestest.Steady())
	s.ThirdHas(func(v *model.Vitals) { v.Clients.Refusals = r })
	return s.Decide().Summary
}

// TestInvalidRequests checks the advice for a counter that a missing login shares with a large value.
func TestInvalidRequests(t *testing.T) {
	got := summaryWithRefusals(model.Refusals{Kind: model.RefusedInvalid, For: time.Hour})
	if !strings.Contains(got.Cause, "refusing requests that lack a login") || !strings.Contains(got.Do, "check its login first") {
		t.Errorf("the lines are %q and %q, want that both name the login first", got.Cause, got.Do)
	}
}

// TestRefusalsKeepState checks what a stranger can cause who only reaches the client port.
func TestRefusalsKeepState(t *testing.T) {
	want := summaryWithRefusals(model.Refusals{}).State
	for kind := range model.NumRefusalKinds {
		if got := summaryWithRefusals(model.Refusals{Kind: kind, For: time.Hour}); got.State != want || !strings.Contains(got.Cause, "refusing") {
			t.Errorf("%s: the state is %s because %q, want %s with the warning", kind, got.State, got.Cause, want)
		}
	}
}

// TestRefusalsKeepEtcdsLine checks that a known cause still leads to the line with the user and the key.
func TestRefusalsKeepEtcdsLine(t *testing.T) {
	for kind := range model.NumRefusalKinds {
		for message, want := range map[string]string{"failed to apply request": "quorumd doctor", "rejected connection on client endpoint": "quorumd top"} {
			s := rulestest.NewScene(rulestest.Steady())
			s.ThirdHas(func(v *model.Vitals) {
				rulestest.Repeats(message)(v)
				v.Clients.Refusals = model.Refusals{Kind: kind, For: time.Hour}
			})
			if got := s.Decide().Summary; !strings.Contains(got.Cause, "refusing") || got.Command != want || got.Node != "i-3" {
				t.Errorf("%s with %q: got %q and %+v, want the refusal and %s on i-3", kind, message, got.Cause, got.NextStep, want)
			}
		}
	}
}
