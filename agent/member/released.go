package member

import (
	"context"
	"log/slog"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/internal/backupjobs"
	"github.com/quorumd/quorumd/agent/internal/etcdchange"
	"github.com/quorumd/quorumd/agent/internal/etcdunit"
	"github.com/quorumd/quorumd/agent/internal/sampler"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/static"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// Releases have exported these names from this package. quorumd itself uses the packages that declare them.
type (
	Unit           = etcdunit.Unit
	Dirs           = etcdunit.Dirs
	Storage        = etcdunit.Storage
	Process        = etcdunit.Process
	Routes         = etcdunit.Routes
	Changes        = etcdchange.Changes
	Sampler        = sampler.Sampler
	Backups        = backupjobs.Backups
	Changer        = backupjobs.Changer
	LogUploader    = backupjobs.LogUploader
	RoomKeeper     = backupjobs.RoomKeeper
	SnapshotSaver  = backupjobs.SnapshotSaver
	WrongDataError = backupjobs.WrongDataError
)

// Releases have exported these constants, too.
const (
	SystemdTimeout = etcdunit.SystemdTimeout
	FinalName      = backupjobs.FinalName
)

// NewUnit calls [etcdunit.NewUnit].
func NewUnit(ctx context.Context, conn *units.Conn, cfg config.Config, node static.Node, self model.Self, log *slog.Logger) *Unit {
	return etcdunit.NewUnit(ctx, conn, cfg, node, self, log)
}

// UnitDirs calls [etcdunit.UnitDirs].
func UnitDirs(etcd *launch.Etcd) (datadir.Dirs, error) { return etcdunit.UnitDirs(etcd) }

// NewChanges calls [etcdchange.NewChanges].
func NewChanges(u *Unit, etcd Changer) *Changes { return etcdchange.NewChanges(u, etcd) }

// RecordCluster is like [RecordClusterAt], without a revision.
func RecordCluster(ctx context.Context, store *backup.Store, c model.Successor, name string, lost ...model.ClusterID) error {
	return backupjobs.RecordClusterAt(ctx, store, c, name, 0, lost...)
}

// RecordClusterAt calls [backupjobs.RecordClusterAt].
func RecordClusterAt(ctx context.Context, store *backup.Store, c model.Successor, name string, revision int64, lost ...model.ClusterID) error {
	return backupjobs.RecordClusterAt(ctx, store, c, name, revision, lost...)
}
