package config

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
)

const withOwner = "cluster: pay\nplatform: {kind: static, nodes: [a=10.0.0.1]}\netcd.unit: None\n"

func TestOwnerDefaults(t *testing.T) {
	for more, want := range map[string]model.Strategy{"": model.StrategyOff, "reboot.strategy: lock\nforce_election.enabled: false\n": model.StrategyLock} {
		c, _, err := Parse("q.yaml", []byte(withOwner+more), nil)
		if p := c.Policy(); err != nil || !p.Platform.HasOwner || p.Force.Enabled || p.Reboot.Strategy != want {
			t.Errorf("with %q: got %+v and the error %v, want an owner, no forced elections, and the strategy %s", more, p, err, want)
		}
	}
}

func TestOwnerConflicts(t *testing.T) {
	for text, want := range map[string]string{
		"etcd.unit: none\n":                          "q.yaml:1: etcd.unit: none is only for the platform static",
		withOwner + "role: worker\n":                 "none is only for members",
		withOwner + "force_election.enabled: true\n": "q.yaml:4: force_election.enabled: must be false",
		withOwner + "verify.repair: automatic\n":     "verify.repair: must be ask",
		withOwner + "etcd.compaction: 1h\n":          "etcd.compaction: has no effect",
		withOwner + "certificates.ca: /etc/ca.pem\n": "certificates.ca: has no effect",
	} {
		if _, _, err := Parse("q.yaml", []byte(text), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got the error %v, want one with %q", text, err, want)
		}
	}
}
