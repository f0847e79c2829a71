package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/kubelet"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/model"
)

// Replayer returns what replays the log of a store, with the temporary files of a restore.
func Replayer(cfg config.Config, store *backup.Store, report func(step string)) replay.Replayer {
	return replayerIn(store, TempDirs(cfg.Etcd.DataDir), GuardOf(cfg), report)
}

// ReplayerFor is like [Replayer] for the agent, which knows the directories that etcd really uses.
func ReplayerFor(store *backup.Store, guard reserve.Guard) replay.Replayer {
	return replayerIn(store, TempDirs(guard.Data), guard, func(string) {})
}

// TempDirs returns the possible directories for an unpacked snapshot. /tmp is not among them, because
// it is usually in memory.
func TempDirs(dataDir string) []string {
	if dir := os.Getenv("TMPDIR"); dir != "" {
		return []string{dir}
	}
	return []string{dataDir, "/var/tmp"}
}

// GuardOf returns the guard for the files of a command that runs next to this machine's etcd.
func GuardOf(cfg config.Config) reserve.Guard {
	guard := reserve.Guard{Data: cfg.Etcd.DataDir, MaxWALs: cfg.Etcd.Environment["ETCD_MAX_WALS"]}
	if cfg.Etcd.HasOwner() {
		guard.Kubelet = kubelet.Find("/")
	}
	return guard
}

// ClusterOfLog returns the cluster whose log a command reads: the named one, or else the newest one with
// backups in the chain of this node's cluster, or in the store's only chain. It calls report with a warning if
// a later cluster has replaced that one.
func ClusterOfLog(ctx context.Context, cfg config.Config, store *backup.Store, named model.ClusterID, report func(string)) (model.ClusterID, error) {
	if named != 0 {
		return named, nil
	}
	id, _, err := chainEnd(ctx, cfg, store, report)
	return id, err
}

// chainEnd returns the cluster of [ClusterOfLog], and the newest one of its chain.
func chainEnd(ctx context.Context, cfg config.Config, store *backup.Store, report func(string)) (id, last model.ClusterID, _ error) {
	h, err := store.History(ctx)
	if err != nil {
		return 0, 0, err
	}
	rec, _ := record.Store{Dir: cfg.StateDir}.Load() // ignore the error, because the commands also work on other machines
	own := rec.Cluster
	if _, known := h[own]; !known {
		own = 0
	}
	c := h.ChooseBackup(own)
	switch id = c.Backup.Cluster(); {
	case !c.EndKnown():
		return 0, 0, fmt.Errorf("the order of the clusters is unknown, because %s: take the id from 'quorumd backup list', and add --cluster ID", c.Broken)
	case c.Several:
		return 0, 0, fmt.Errorf("the store has several clusters, and does not show that one has replaced the others. "+
			"Their last snapshot or start: %s. Choose yours, and add it, for example: --cluster %s", describeEnds(h), c.First)
	case !c.Found():
		if dispute := store.DisputeOf(ctx, c.Last); dispute != nil {
			return 0, 0, dispute.Err()
		}
		return 0, 0, replay.NotStored{Err: errors.New("the store has no backup (or only marked ones, see 'quorumd backup list')")}
	case id != c.Last:
		report(fmt.Sprintf("warning: the newest cluster %s has no usable snapshot, so the data is that of the earlier cluster %s, and lacks all later writes", c.Last, id))
	}
	return id, c.Last, nil
}

// describeEnds names the last cluster of each chain, the most recent one first.
func describeEnds(h model.History) string {
	var all []string
	for _, id := range h.Ends() {
		all = append(all, fmt.Sprintf("%s on %s UTC", id, h[id].LastSeen().UTC().Format(time.DateTime)))
	}
	return strings.Join(all, ", ")
}

// Export writes the data of a moment to a new file, as an ordinary snapshot. After an error, the file does
// not exist.
func Export(ctx context.Context, cfg config.Config, store *backup.Store, m Moment, path string, report func(step string)) (_ Replayed, err error) {
	if _, err := os.Lstat(path); err == nil {
		return Replayed{}, fmt.Errorf("%s exists already: choose another name", path)
	}
	out, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".part")
	if err != nil {
		return Replayed{}, fmt.Errorf("write %s: %w", path, err)
	}
	defer os.Remove(out.Name()) // ignore the error, because after the rename the file does not exist
	defer out.Close()           // ignore the error, because Sync has returned any write error
	s, err := OpenChosen(ctx, cfg, store, m, Options{TempDirs: append(TempDirs(cfg.Etcd.DataDir), filepath.Dir(path)), Guard: GuardOf(cfg),
		Progress: func(string, int64, int64) {}}, report)
	if err != nil {
		return Replayed{}, err
	}
	defer s.Close()
	in, err := os.Open(s.Path)
	if err != nil {
		return Replayed{}, err
	}
	defer in.Close() // ignore the error, because the file was only read
	if _, err = io.Copy(GuardOf(cfg).Limit(out, filepath.Dir(path)), in); err == nil {
		err = out.Sync()
	}
	if err == nil {
		err = os.Rename(out.Name(), path)
	}
	if err != nil {
		return Replayed{}, fmt.Errorf("write %s: %w", path, err)
	}
	return s.Replayed, durable.SyncDir(filepath.Dir(path))
}
