package daemon

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/access"
	"github.com/quorumd/quorumd/agent/backup/breakwatch"
	"github.com/quorumd/quorumd/agent/backup/upload"
	"github.com/quorumd/quorumd/agent/daemon/loop"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
	"github.com/quorumd/quorumd/units"
)

// backupJobs implements [loop.Backups].
type backupJobs struct {
	*upload.Backups
	*upload.LogUploader
	*upload.Identifier
	*upload.RoomKeeper
	prunes bool
}

func (j backupJobs) Prunes() bool { return j.prunes }

// newBackups returns the backups of a node that has a store.
func (n *node) newBackups(self model.Self, p parts, breaks *breakwatch.Watch) backupJobs {
	c := n.cfg.Backup
	b := &upload.Backups{Agent: uploadAgent{breaks, n, self}, Store: p.backupStore, Client: p.client, Dirs: p.unit.Dirs(),
		Every: c.Every, Rate: c.Rate, Keep: c.Retention(), Log: n.log, FinalFile: filepath.Join(n.cfg.StateDir, upload.FinalName)}
	if c.Log.On() {
		b.HasLog, b.KeepLog = true, c.Log.Keep
	}
	return backupJobs{
		Backups:     b,
		LogUploader: &upload.LogUploader{Backups: b, Every: c.Log.Every, Origin: n.started, GapWait: backuprules.GapWait},
		Identifier:  &upload.Identifier{Backups: b},
		RoomKeeper:  &upload.RoomKeeper{Backups: b, CutsLog: c.Log.On()},
		prunes:      b.Keep.On() || c.Log.On(),
	}
}

// uploadAgent implements [upload.Agent]. The uploader is a part of the loop, so it exists first. But it reports only
// during an upload, and no upload begins before the loop's first decision.
type uploadAgent struct {
	*breakwatch.Watch
	n    *node
	self model.Self
}

func (a uploadAgent) View() model.View { return a.n.view(a.self)() }

func (a uploadAgent) Findings() model.Findings {
	if p := a.n.published(); p != nil {
		return p.Decision.Evidence.Findings
	}
	return nil
}

func (a uploadAgent) Replaced(id model.ClusterID) ([]model.ClusterID, error) {
	return a.n.store.LoadReplaced(id)
}

func (a uploadAgent) BackupMarked(name string, good backuprules.LastBackup) {
	a.n.loop.Load().BackupMarked(name, good)
}

func (a uploadAgent) ExchangeClaims(ctx context.Context) model.View {
	return a.n.loop.Load().ExchangeClaims(ctx)
}

func (a uploadAgent) BackupMade(b backuprules.LastBackup) { a.n.loop.Load().BackupMade(b) }
func (a uploadAgent) LogChecked(c model.LogCheck)         { a.n.loop.Load().LogChecked(c) }
func (a uploadAgent) ClaimTurn(claims bool)               { a.n.loop.Load().ClaimTurn(claims) }

// endUploads cancels the current uploads of backups, if there are any.
func (n *node) endUploads() {
	if b := n.backups.Load(); b != nil {
		b.EndUploads()
	}
}

// openStore returns the backup store as this member reaches it.
func (n *node) openStore(ctx context.Context, p parts) (*backup.Store, error) {
	return backup.Open(ctx, n.cfg.Backup.URL, n.storeOptions(p))
}

// openForUploads is like openStore, but the store can create the cluster's first key. It returns nil on a node that
// makes no backups.
func (n *node) openForUploads(ctx context.Context, p parts) (*backup.Store, error) {
	if n.cfg.Worker() || n.cfg.Backup.URL == "" {
		return nil, nil
	}
	options := n.storeOptions(p)
	if parameter, ok := options.Keys.Source.(access.KeyParameter); ok {
		reader, err := n.openStore(ctx, p)
		if err != nil {
			return nil, err
		}
		options.Keys.Source = &firstKey{Editable: parameter, store: reader}
	}
	return backup.Open(ctx, n.cfg.Backup.URL, options)
}

func (n *node) storeOptions(p parts) backup.Options {
	options := access.NodeOptions(n.cfg.Backup, p.Platform)
	options.NeedsChoice, options.Name = n.cfg.NeedsBackupChoice(), p.cluster
	if name := n.cfg.Backup.Encryption.KeyParameter; name != "" {
		options.Keys.Source = access.KeyParameter{Parameter: p.AWS.Parameter(name, n.cfg.Certificates.KMSKey), Name: name}
	}
	if n.files != nil {
		options.Keys.Hold = n.files.CheckBackupKeys
	}
	options.Reserve, options.Frugal = p.unit.Dirs().Reserve, collectOften
	options.Mounted = func(ctx context.Context, dir string) error {
		unit, err := units.MissingMount(ctx, p.conn.BriefState, dir) // this runs for each file
		if unit != "" {
			return fmt.Errorf("%s is not mounted: to mount it, run: %s", dir, shell.Command("systemctl start", unit))
		}
		return err
	}
	return options
}

// published returns the agent's newest decision, or nil before the first one.
func (n *node) published() *loop.Pass {
	if running := n.loop.Load(); running != nil {
		return running.Published()
	}
	return nil
}

// view returns a function that reads the observations on which the agent's newest decision is
// based.
func (n *node) view(self model.Self) func() model.View {
	return func() model.View {
		if p := n.published(); p != nil {
			return p.View
		}
		return model.View{Self: self}
	}
}

// linkEvery is the pause between two attempts of linkRestored.
const linkEvery = 30 * time.Second

// linkRestored stores the link that a restore on this node could not store. The task for the backups does that, too,
// but it soon moves to another node, which does not know the old cluster.
func (n *node) linkRestored(ctx context.Context, cluster model.ClusterID) {
	b := n.backups.Load()
	if lost, _ := n.store.LoadReplaced(cluster); b == nil || len(lost) == 0 { // the task reports the error
		return
	}
	for sleep.For(ctx, linkEvery) {
		if b.Agent.View().Group.Ever() && b.RecordOwnCluster(ctx, cluster) == nil {
			return
		}
	}
}

// makeBackup uploads a backup for an operator (quorumd backup now).
func (n *node) makeBackup(ctx context.Context, progress func(sent, total int64)) (backup.Snapshot, error) {
	b := n.backups.Load()
	switch {
	case n.cfg.Worker():
		return backup.Snapshot{}, model.Refusal{Text: "this node is a worker and runs no etcd; run the command on a member"}
	case n.cfg.Backup.URL == "":
		return backup.Snapshot{}, model.Refusal{Text: "no backup URL is configured: set backup.url in quorumd.yaml and run 'systemctl restart quorumd'"}
	case b == nil, n.published() == nil: // only a decision shows whether the data is known to be wrong
		return backup.Snapshot{}, errTooEarly
	}
	s, err := b.UploadFor(ctx, backuprules.Manual, progress)
	if wrong := (upload.WrongDataError{}); errors.As(err, &wrong) {
		return s, model.Refusal{Text: wrong.Error()}
	}
	if err != nil {
		return s, fmt.Errorf("back up this node's member: %w", err)
	}
	b.Report(ctx, s)
	return s, nil
}
