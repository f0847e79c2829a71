package units

import (
	"context"
	"path/filepath"

	"github.com/coreos/go-systemd/v22/unit"
)

// MissingMount returns the name of an inactive mount unit that should mount dir or a parent
// directory, for example var-lib-etcd.mount for /var/lib/etcd. It returns "" if there is none.
// state reads a unit, see [Conn.State].
func MissingMount(ctx context.Context, state func(context.Context, string) (UnitState, error), dir string) (string, error) {
	for at := filepath.Clean(dir); at != filepath.Dir(at); at = filepath.Dir(at) {
		name := MountUnit(at)
		s, err := state(ctx, name)
		if err != nil {
			return "", err
		}
		if s.LoadState == LoadStateLoaded && s.ActiveState != ActiveStateActive {
			return name, nil
		}
	}
	return "", nil
}

// MountUnit returns the name of the unit for a mount point. systemd has an active unit for each
// mount of the machine, even if a script has made the mount.
func MountUnit(point string) string { return unit.UnitNamePathEscape(point) + ".mount" }
