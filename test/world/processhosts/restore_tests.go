//go:build linux

package processhosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// MakeRestoreTestDue restarts the agents of some hosts, and gives their stores a test of a restore from two days ago.
// The store must be a directory, and the hosts must be all that use it.
func (f *Fleet) MakeRestoreTestDue(ctx context.Context, hosts ...*Host) error {
	s, err := f.Status(ctx, hosts[0].ID)
	if err != nil {
		return err
	}
	name, old := OldRestoreTest(s.Record.Cluster)
	for _, h := range hosts {
		dir := strings.TrimPrefix(f.BackupURL(), "file://")
		if f.cfg.LocalStores {
			dir = h.BackupDir()
		}
		file := filepath.Join(dir, name)
		err = errors.Join(err, h.Machine().StopUnit(ctx, AgentUnit), os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, old, 0o600))
	}
	for _, h := range hosts {
		err = errors.Join(err, h.Machine().StartUnit(AgentUnit))
	}
	return err
}

// OldRestoreTest returns the file of a store that says that its last test was two days ago.
func OldRestoreTest(cluster model.ClusterID) (name string, data []byte) {
	return "restore-tests/" + Group + ".json",
		fmt.Appendf(nil, `{"version": 1, "verdict": "passed", "cluster": "%s", "time": %q}`, cluster, time.Now().Add(-48*time.Hour).Format(time.RFC3339))
}
