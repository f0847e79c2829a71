package explain

import (
	"regexp"
	"testing"
)

func TestWithOwnerNeedsNoUnit(t *testing.T) {
	forEtcd := regexp.MustCompile("(systemctl|journalctl)[^`;]* etcd")
	for _, e := range WithOwner(Static()) {
		if command := forEtcd.FindString(e.Meaning + "`" + e.Do); command != "" {
			t.Errorf("%s has the command %q", e.Name, command)
		}
	}
}
