package loop

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumd/quorumd/agent/daemon/core"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// makeBackups makes backups until taskCtx ends, for example because another node becomes
// responsible for backups. A running upload continues nevertheless. While etcd is slow, the
// responsible node can change every few seconds, so no upload would finish otherwise. Only the
// agent's shutdown (agentCtx) cancels an upload.
func (a *Agent) makeBackups(agentCtx, taskCtx context.Context, task model.Backup) {
	var sooner signal
	if !task.Once() {
		sooner = a.review.backupDue
	}
	for taskCtx.Err() == nil {
		sooner.clear()
		began := a.now()
		last, err := a.deps.Backups.Backup(agentCtx, task)
		if agentCtx.Err() != nil {
			return
		}
		end, failure := a.now(), cmp.Or(err, last.Unrecorded)
		var r model.Outcome
		a.facts.change(func(v *model.View) {
			r = a.facts.RecordOutcome(task.Key(), began, end, nil, failure)
			if err == nil {
				v.Backup, v.NamedBackup = last.Known(began, end), last.Named()
			}
		})
		a.metrics.backups.update(last, err)
		a.review.due.raise() // a comparison during the upload has missed this backup
		if r.Failures == 1 && err != nil {
			a.log.Warn("backup failed", "error", err)
		}
		if task.Once() && err == nil {
			return
		}
		next := time.After(core.BackupPause(task, r, cmp.Or(last.MarkedAt, last.At), a.opts.Policy.BackupEvery))
		if err == nil {
			a.pruneBackups(taskCtx, last.Cluster)
		}
		a.awaitBackup(taskCtx, next, sooner, err == nil)
	}
}

// awaitBackup returns when the next attempt is due. If it watches, that is also when the store has lost the newest backup.
func (a *Agent) awaitBackup(ctx context.Context, next <-chan time.Time, sooner signal, watches bool) {
	for {
		select {
		case <-time.After(backuprules.SnapshotCheckEvery):
			if !watches || a.deps.Backups.HasNewest(ctx) {
				continue
			}
		case <-ctx.Done():
		case <-next:
		case <-sooner:
		}
		return
	}
}

// pruneBackups deletes old backups, if a retention is configured. A failure has its own outcome, because
// it must neither delay the next backup nor make another node take over.
func (a *Agent) pruneBackups(ctx context.Context, cluster model.ClusterID) {
	if !a.deps.Backups.Prunes() {
		return
	}
	began := a.now()
	err := a.deps.Backups.Prune(ctx, cluster)
	if ctx.Err() != nil {
		return
	}
	var r model.Outcome
	a.facts.change(func(*model.View) { r = a.facts.RecordOutcome(model.PruneKey, began, a.now(), nil, err) })
	if r.Failures == 1 {
		a.log.Warn("cannot delete old backups", "error", err)
	}
}

// BackupMade records that an operator's backup, or the snapshot for a range of the log, has succeeded. The
// warning about failed backups then ends on all nodes, and not only after the next retry.
func (a *Agent) BackupMade(b backuprules.LastBackup) {
	a.facts.change(func(v *model.View) {
		end := a.now()
		a.facts.RecordOutcome(model.BackupKey(false), cmp.Or(b.MarkedAt, b.At), end, nil, nil)
		if b.MarkedAt.IsZero() {
			v.Backup, v.NamedBackup = b.Known(b.At, end), b.Named()
		}
	})
	if a.metrics.backups != nil {
		a.metrics.backups.update(b, nil)
	}
	a.review.due.raise()
}

// BackupMarked replaces the backup that this agent reports, if it has got a mark. good is the newest one without.
func (a *Agent) BackupMarked(name string, good backuprules.LastBackup) {
	a.facts.change(func(v *model.View) {
		if v.NamedBackup.Name == name {
			v.Backup, v.NamedBackup = good.Known(a.now(), a.now()), good.Named()
		}
	})
}

// backupMetrics exist only if backups are configured, because otherwise an alert on the age of the
// last backup would fire in clusters without backups.
type backupMetrics struct {
	at, size prometheus.Gauge
	failures prometheus.Counter
}

func newBackupMetrics(r prometheus.Registerer) *backupMetrics {
	m := &backupMetrics{
		at: prometheus.NewGauge(prometheus.GaugeOpts{Name: "quorumd_backup_last_timestamp_seconds",
			Help: "Unix time of the cluster's newest backup, as this node last saw it; 0 if this node makes no backups. Use the maximum of all nodes."}),
		size: prometheus.NewGauge(prometheus.GaugeOpts{Name: "quorumd_backup_last_size_bytes",
			Help: "Size of the cluster's newest backup, as this node last saw it."}),
		failures: prometheus.NewCounter(prometheus.CounterOpts{Name: "quorumd_backup_failures_total", Help: "Backups of this node that failed."}),
	}
	r.MustRegister(m.at, m.size, m.failures)
	return m
}

func (m *backupMetrics) update(last backuprules.LastBackup, err error) {
	switch {
	case err != nil:
		m.failures.Inc()
	case !last.At.IsZero():
		m.at.Set(float64(last.At.Unix()))
		m.size.Set(float64(last.Bytes))
	}
}
