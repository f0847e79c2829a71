package units

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/units/launch"
)

// TestParseMounts uses the types of systemd's interface: a(ssbt) for binds, and a(ss) for a tmpfs.
func TestParseMounts(t *testing.T) {
	got := parseService(map[string]any{
		"PassEnvironment":     []string{"A"},
		"RootDirectory":       "/jail",
		"RootImage":           "/etcd.raw",
		"BindPaths":           [][]any{{"/data", "/var/lib/etcd", false, uint64(0)}},
		"BindReadOnlyPaths":   [][]any{{"/tls", "/etc/etcd", true, uint64(0)}},
		"TemporaryFileSystem": [][]any{{"/var", "ro"}},
	})
	want := launch.Unit{
		PassEnvironment: []string{"A"}, RootDirectory: "/jail", RootImage: "/etcd.raw", TemporaryFileSystems: []string{"/var"},
		Binds: []launch.Bind{{Source: "/data", Target: "/var/lib/etcd"}, {Source: "/tls", Target: "/etc/etcd", Optional: true}},
	}
	if diff := cmp.Diff(want, got.Unit); diff != "" {
		t.Errorf("parseService (-want +got):\n%s", diff)
	}
}
