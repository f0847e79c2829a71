package assemble

import (
	"context"
	"fmt"
	"os"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/policy"
	"github.com/quorumd/quorumd/units"
)

// Mounts returns the mount points and symbolic links on which etcd's directories depend. It leaves
// out mounts that systemd does not know, because these exist only for the agent, for example with
// BindPaths=. quorumd guard would never see them, so etcd could not start.
func (e *etcdDirs) Mounts(ctx context.Context, dirs datadir.Dirs) (policy.Mounts, error) {
	paths := []string{dirs.Data, dirs.LogDir()}
	if sameDir(dirs.Data, e.configured) { // the paths of a running process show no links
		paths = append(paths, e.configured)
	}
	points, all, err := datadir.Mounts(paths...)
	if err != nil {
		return "", err
	}
	for _, point := range points {
		s, err := e.systemd.State(ctx, units.MountUnit(point))
		if err != nil {
			return "", err
		}
		if s.ActiveState == units.ActiveStateActive {
			all = append(all, point)
		}
	}
	return policy.MountsOf(all...), nil
}

func sameDir(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}

// unmounted returns a saved mount of this node's member that is missing now, or "" if there is none.
func (d *storage) unmounted() (string, error) {
	if d.saved.Load() == nil {
		rec, err := d.store.Load()
		if err != nil {
			return "", err
		}
		d.saved.CompareAndSwap(nil, &rec) // a concurrent Save has a newer record
	}
	if rec := d.saved.Load(); rec.Instance == d.self {
		return datadir.Unmounted(rec.Volume.Mounts.Paths())
	}
	return "", nil
}

// checkMounted returns an error if a mount of this node's member is missing. The mount would later
// hide restored data, or bring back data that should be archived.
func (r *Restore) checkMounted() error {
	rec, err := r.store.Load()
	if err != nil || !r.Managed || rec.Instance != r.self.Instance {
		return err
	}
	path, err := datadir.Unmounted(rec.Volume.Mounts.Paths())
	if err != nil || path == "" {
		return err
	}
	return fmt.Errorf("etcd's data is behind %s, which is not mounted: mount it, and repeat this command; if the mount no longer exists, run: quorumd explain %s", path, policy.AwaitMount)
}
