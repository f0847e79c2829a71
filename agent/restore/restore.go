// Package restore is the program behind `quorumd restore`. It runs while the agent is stopped, and
// also on a machine without the agent.
//
// [Plan] finds this node's member, and checks that the old cluster is lost and cannot start again.
// The package oldcluster has that rule. [Restore.Run] then builds a new cluster from the snapshot. On
// the other nodes, [PlanRejoin] and [Restore.Rejoin] archive the old data, so that the agent joins the
// new cluster. [Restore.Pause] stops these nodes before, and [Restore.Resume] takes that back.
//
// Each step saves a [record.Phase] before it changes the node, so a repeated command continues, and [Status] can
// name the next step. A plan ages while its question waits. So the caller excludes other commands, calls
// [Restore.ExcludeAgent], and compares the facts of [Restore.Check] before it acts.
package restore

import (
	"context"
	"io"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/units"
)

// Options are the options of `quorumd restore`.
type Options struct {
	Snapshot     string // a file, a data directory, a backup's name, a URL, or "-" for Stdin
	NoChecksum   bool   // the file is a copy of etcd's database, which has no checksum
	OtherCluster bool   // allow a snapshot from another cluster
	DropLeases   bool   // remove all leases and their keys
	KeepLeases   bool   // also keep the leases that have run out
	// DryRun makes Plan work while etcd runs. It skips the checks of the old cluster, so Run then refuses.
	DryRun bool
	// Moment replaces Snapshot with data from the configured store. It can be nil.
	Moment *source.Moment
	// Lacks returns the writes that the data of Moment must have, but lacks. It can be nil.
	Lacks func(source.Replayed) error
	// OthersStopped skips the check whether other instances can start the old cluster again. A member
	// that serves, or an agent that reports a leader, still prevents the restore.
	OthersStopped bool
	// Name and PeerURL describe the member. If they are empty, they come from instance metadata or
	// from etcd's unit.
	Name, PeerURL string
	// Unit and DataDir are etcd's unit and data directory on a machine without the agent. If they are
	// empty, the restore finds them itself, or refuses.
	Unit, DataDir string

	// Selection is how the operator has named the data. A command with the same one continues an interrupted restore.
	// Command is the whole command line, with an absolute time, which the status advises after an interruption.
	Selection, Command string

	Stdin io.Reader
	// Store opens the backup store at a URL, or the configured one if the URL is empty.
	Store func(ctx context.Context, url string) (*backup.Store, error)
	// Keys decrypts a Snapshot that is a file of age. It can be nil.
	Keys *backupkey.Ring
	// Report is called at the beginning of each long step of Plan.
	Report func(step string)
	// Progress is called often while Plan reads the snapshot, with a verb such as "downloaded" and a
	// number of bytes. total is 0 if it is unknown.
	Progress func(verb string, done, total int64)
}

// Restore is a planned restore of etcd on this node. Plan prepares a new cluster from a
// snapshot, and Run creates it. PlanRejoin prepares this node to join a cluster that was restored
// on another node, and Rejoin joins the cluster. Plan and PlanRejoin change neither etcd nor its data.
type Restore struct {
	Job      rebuild.Job
	Contents rebuild.Contents
	// Entry is the snapshot's name in an archive, or empty.
	Entry string
	// Backup is the description of the snapshot if it is from a backup store, or zero.
	Backup backup.Snapshot
	// Replayed describes the data of Options.Moment, or is zero.
	Replayed source.Replayed
	// Gap is the result of Options.Lacks. Plan does not refuse a cluster that runs then, so that the operator learns of
	// the gap before stopping anything. It sets MustStop instead, and Run refuses.
	Gap      error
	MustStop bool
	// LeasedKeys are the keys in the data that have a lease.
	LeasedKeys []string
	// Verdict has the warnings about the data.
	Verdict Verdict
	// Managed is set if quorumd's agent runs etcd on this machine.
	Managed bool
	// Unchecked is why Run could not check the health of the restored etcd, for example because of a
	// missing certificate. It is nil if etcd is healthy.
	Unchecked error

	// Continues is set if the restore uses the complete data of an interrupted one. Contents then has only the
	// revision and the members.
	Continues bool
	// Started is set if an earlier command has already handed this node's new member to the agent or to systemd.
	// Nothing is then left to change.
	Started bool

	// saved is how far this node has come, and found how far it had come before this command.
	saved, found record.Restore
	// command repeats the planned step. check is its check, and planned has the first result.
	command string
	check   func(context.Context) ([]string, error)
	planned []string
	options Options
	seen    survey
	// joins is the cluster that Rejoin joins.
	joins model.ClusterID
	// vouchedFor are this node and those about which --cancel has asked the operator.
	vouchedFor []model.InstanceID
	// surveys is set if the step reads the other nodes.
	surveys bool
	// agentLock is nil unless the agent is excluded.
	agentLock *record.Lock

	cfg      config.Config
	conn     *units.Conn
	unit     *etcdunit.Unit
	store    record.Store
	aws      *lifecycle.Client // nil if Managed is false, and on the platform static
	nodeList *nodeList         // nil unless Managed is true, and the platform is static
	group    model.Group
	self     model.Self
	// snapshot is nil for a node that joins.
	snapshot *source.Snapshot
	// backups are the options with which the agent opens the backup store.
	backups backup.Options
	// memberURLs are the client URLs of the group's instances and of the members in the saved record.
	// Without the agent, they are the URLs of the members in the snapshot.
	memberURLs []string
	// agentHosts are the addresses of the group's nodes.
	agentHosts []string
}

// Close ends the connections, and frees the disk space of an unpacked snapshot.
func (r *Restore) Close() {
	if r.snapshot != nil {
		r.snapshot.Close()
	}
	if r.aws != nil {
		r.aws.Close()
	}
	r.admitAgent()
	r.conn.Close()
}

// onStatic reports whether the agent manages this machine on the platform static.
func (r *Restore) onStatic() bool { return r.nodeList != nil }

func (r *Restore) client() (*etcd.Client, error) {
	certs, err := r.certificates()
	if err != nil {
		return nil, err
	}
	return etcd.New(etcd.Config{Cluster: "restore", Self: r.self, TLS: certs.Client, PeerTLS: certs.Peer,
		Username: r.cfg.Etcd.Username, PasswordFile: r.cfg.Etcd.PasswordFile, DialContext: r.unit.Routes().Dial})
}

// certificates returns the certificates with which a restore connects to members and agents.
func (r *Restore) certificates() (member.CertSets, error) {
	c, err := member.NewCertSets(r.cfg.Etcd, nil)
	if err == nil {
		c.LearnNames(r.unit, r.self.Address)
	}
	return c, err
}
