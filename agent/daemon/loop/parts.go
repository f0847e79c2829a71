package loop

import (
	"context"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/vitals"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// Deps are the parts through which the agent observes and acts. Every call ends when its context ends. A node has
// each part either whole or not at all.
type Deps struct {
	Platform Platform
	Machine  Machine
	Cluster  Cluster
	Peers    Peers
	Member   Member
	Probes   Probes  // nil on a worker
	Control  Control // nil on a worker, and if etcd has an owner
	Backups  Backups // nil on a worker, and without backup.url
	Volumes  Volumes // nil without etcd.volume
}

// Platform tells the agent about machines: which ones should be there, which ones end, and to which cluster they
// belong. [model.Platform] says what its facts can prove, and which of its methods the agent calls.
type Platform interface {
	Target(ctx context.Context) (model.Target, error)
	Spot(ctx context.Context) (model.SpotInterruption, error)
	Group(ctx context.Context) (model.Group, error)
	Instances(ctx context.Context, ids []model.InstanceID) (map[model.InstanceID]model.Instance, error)

	// Heartbeat and Complete extend and complete this instance's lifecycle hooks.
	Heartbeat(ctx context.Context, hook string) error
	Complete(ctx context.Context, hook string, result model.HookResult) error

	// WriteTag, ReplaceTag and DeleteTag change the tag quorumd:cluster-id of the Auto Scaling groups.
	WriteTag(ctx context.Context, value string) error
	// ReplaceTag changes the tag of all groups of the cluster in one call.
	ReplaceTag(ctx context.Context, old, replacement model.ClusterID) error
	DeleteTag(ctx context.Context, value string) error
	// TagInstance writes the tag quorumd:member of this instance.
	TagInstance(ctx context.Context, cluster model.ClusterID) error
	// Tagged returns the instances whose tag names the given cluster. The result always contains this
	// node's own instance, with the cluster 0 until AWS shows the instance's tag.
	Tagged(ctx context.Context, cluster model.ClusterID) (map[model.InstanceID]model.TaggedInstance, error)
	// Region returns the tagged groups and instances of all clusters.
	Region(ctx context.Context) (model.Region, error)
	// WriteFence saves this node's own fence, on a platform without those tags.
	WriteFence(ctx context.Context, f model.Fence) error

	// WriteName sets the addresses of the DNS name that clients use for etcd.
	WriteName(ctx context.Context, addresses []string) error
	// WriteImage updates the AMI for new instances, so that they start with the same release of the
	// operating system as this node.
	WriteImage(ctx context.Context, os string) (image string, err error)
}

// Machine is this node's operating system, with the files that the agent keeps there.
type Machine interface {
	// Login reads the state of logind.
	Login(ctx context.Context) (model.Login, error)
	// WatchLogin calls onChange when logind's state may have changed, until ctx ends.
	WatchLogin(ctx context.Context, onChange func()) error
	// Reboot returns when logind has accepted the reboot. The machine shuts down later.
	Reboot(ctx context.Context) error
	// RebootSources returns the configured sources.
	RebootSources() map[model.RebootSource]RebootWatcher
	// Rebooters returns the other units that can reboot this machine without the lock.
	Rebooters(ctx context.Context) ([]model.Rebooter, error)
	// InactiveUnits returns the required units that are not active.
	InactiveUnits(ctx context.Context) ([]string, error)
	// RunScripts runs the operator's scripts before or after a reboot. If their directory is missing, there is
	// nothing to run.
	RunScripts(ctx context.Context, when model.ScriptsWhen) error
	// HasScripts reports whether there are scripts to run. If the scripts cannot be read, the result is true.
	HasScripts(when model.ScriptsWhen) bool

	// Certificates reads this node's certificate files.
	Certificates() []model.Certificate
	// KeepState writes the lost files of the saved state again. problem says why it cannot, or is empty.
	KeepState(ctx context.Context) (problem string, err error)
	// Manifest compares the configuration with the file from which an owner runs etcd.
	Manifest(ctx context.Context) (model.Manifest, error)

	// Ready, Watchdog and Status report the agent's state to the service manager.
	Ready() error
	Watchdog() error
	Status(line string) error
}

// RebootWatcher watches one source that can require a reboot. It reports the state immediately, at every change, and
// at regular intervals, until ctx ends. A reported error does not end the watch.
type RebootWatcher func(ctx context.Context, report func(model.RebootSignal, error)) error

// Cluster is etcd as its clients see it, through any known endpoint.
type Cluster interface {
	SetEndpoints(urls []string)
	// Members reads the member list with a linearizable read.
	Members(ctx context.Context) (model.MemberList, error)
	// Watch calls onChange when quorumd's keys in etcd show a new member or a change of the lock. It
	// returns when ctx ends or the watch fails.
	Watch(ctx context.Context, onChange func()) error
	// ClusterVersion returns the cluster version from the first member that responds at one
	// of these peer URLs.
	ClusterVersion(ctx context.Context, peerURLs []string) (string, error)
	// Probe checks only the member at this client URL.
	Probe(ctx context.Context, clientURL string) (model.Health, error)
	// Compare reads a hash of each voter in the list. It does not set the times of the result.
	Compare(ctx context.Context, list model.MemberList, task model.CompareData) model.Comparison
	// Avoid makes all requests of the agent try these client URLs last.
	Avoid(urls []string)
	EndCorruptAlarm(ctx context.Context) error

	AddLearner(ctx context.Context, instance model.InstanceID, peerURL string) (model.MemberID, error)
	// LinkInstance records which instance a member belongs to.
	LinkInstance(ctx context.Context, id model.MemberID, instance model.InstanceID) error
	Promote(ctx context.Context, id model.MemberID) error
	Remove(ctx context.Context, remove model.RemoveMember) error
	MoveLeader(ctx context.Context, to model.MemberID) error
	// RelieveLeader moves the leadership away from this node's slow member, and counts that next to the lock.
	RelieveLeader(ctx context.Context, move model.RelieveLeader) error
	// SaveReport saves the report about the recovery of a lost cluster, unless it is already saved.
	SaveReport(ctx context.Context, r model.SaveReport) error
	// AwaitCompaction returns when the member has completed the compactions that it has begun.
	AwaitCompaction(ctx context.Context, clientURL string) error
	Defragment(ctx context.Context, clientURL string) error
	// EndDefragRequest ends the request of quorumd defrag --all for this node's member. The parameter
	// failure is empty after a success.
	EndDefragRequest(ctx context.Context, failure string) error
	EndNoSpace(ctx context.Context) error
	// ExtendLog adds an entry to the raft log, see [model.ExtendLog].
	ExtendLog(ctx context.Context) error
	// EndRestartRequest stores the result of quorumd restart for a member.
	EndRestartRequest(ctx context.Context, result model.RestartRequest) error
	// UpdatePeerURL and RequestRound turn TLS on or off.
	UpdatePeerURL(ctx context.Context, how model.UpdatePeerURL) error
	RequestRound(ctx context.Context, which model.RequestRound) error

	// Lock reads the disruption lock. A node holds it while it leaves the cluster or reboots, so that the other
	// nodes wait.
	Lock(ctx context.Context) (model.Lock, error)
	// AcquireLock acquires a slot for this instance, or changes the slot that the instance holds.
	// After an error, the agent can safely repeat the call, even if etcd has already processed the
	// failed call.
	AcquireLock(ctx context.Context, t model.LockClaim) error
	// MarkInProgress records in the lock that this node can now be down at any moment. The parameter
	// revision identifies the slot that this node holds.
	MarkInProgress(ctx context.Context, revision int64) error
	ReleaseLock(ctx context.Context, slot int, revision int64) error
	// LastRead returns the lock as this client last read it, without a request to etcd. Before the
	// first read, it returns the zero Lock.
	LastRead() model.Lock
	// KeepQueued keeps this node's position in the queue, and calls onChange when the lock may be
	// available to this node. When ctx ends, KeepQueued deletes the position.
	// [model.ErrAgentStopping] and [model.ErrStillQueued] describe when KeepQueued keeps the
	// position instead.
	KeepQueued(ctx context.Context, position model.KeepQueued, onChange func()) error
	// SetSlots sets how many nodes of a workers' group can hold the lock at the same time.
	SetSlots(ctx context.Context, slots int) error
	// WritePause and DeletePause change the pause of reboots.
	WritePause(ctx context.Context, why string, until time.Time) error
	DeletePause(ctx context.Context, revision int64) error
}

// Peers reads the status of another agent. The parameter host is an address without a port.
type Peers interface {
	Peer(ctx context.Context, host string) (model.Peer, error)
}

// Member is the unit and the data of etcd on this node. If etcd has an owner, its process stands in for the unit. A
// worker reports a missing unit and no data. Both refuse to start and to stop etcd.
type Member interface {
	// Watch reports the unit's state and every change until ctx ends.
	Watch(ctx context.Context, report func(model.Unit, error)) error
	// State reads the current state.
	State(ctx context.Context) (model.Unit, error)
	// Version reads which version of etcd the unit starts.
	Version(ctx context.Context) (string, error)
	// Allow permits systemd to start etcd at boot. It does not change etcd's settings.
	Allow(ctx context.Context) error
	// Start writes etcd's settings and starts etcd. It also allows etcd to start at later boots.
	// Start does not wait until etcd is ready.
	Start(ctx context.Context, how model.StartEtcd) error
	// Stop stops etcd, and waits until it has stopped. If how.Pause is false, Stop also prevents
	// systemd from starting etcd again.
	Stop(ctx context.Context, how model.StopEtcd) error

	Data() (model.Data, error)
	Archive(why string) (to string, err error)
	// Save writes the agent's record, which says what data to expect.
	Save(r model.Record) error
}

// Probes examine the etcd that runs on this node, whichever program controls it.
type Probes interface {
	// LocalEtcd checks etcd with requests that need no quorum. It does not set Port.For and EverAnswered,
	// because they depend on earlier observations.
	LocalEtcd(ctx context.Context) model.LocalEtcd
	// Links returns the links of the member at a client URL of this node.
	Links(ctx context.Context, clientURL string) (model.Links, error)
	// WrongPeerURL returns the zero value unless all listed URLs are wrong, and it knows a right one.
	WrongPeerURL(ctx context.Context, listed []string, adopted bool) model.WrongPeerURL
	// PresentedCertificates reads the certificates at etcd's ports, without those of [Machine.Certificates].
	PresentedCertificates(ctx context.Context, now time.Time, clientURL, peerURL string) []model.Certificate
	// GatewayDue reports whether it is time to check the etcd with this process.
	GatewayDue(now time.Time, pid int) bool
	// CheckGateway finds out whether the member's HTTP gateway serves requests without a login.
	CheckGateway(ctx context.Context, now time.Time, clientURL string, pid int) (model.Gateway, error)
	// Sample reads the signs of this node's member and machine. What it cannot read is unknown.
	Sample(ctx context.Context, v *model.View) vitals.Sample
	// SampleNetwork adds the signs of the network between this node and other hosts to a sample.
	SampleNetwork(ctx context.Context, s *vitals.Sample, hosts map[model.InstanceID]string)
	// Snapshot saves a snapshot on this node, and returns where it is.
	Snapshot(ctx context.Context) (where string, err error)
}

// Control has what the agent does only if it controls etcd's unit: it reads the unit's settings, restarts etcd, and
// changes the data while etcd is stopped.
type Control interface {
	// JoinObstacles describes everything that would keep this node from starting a new member, each with its remedy.
	JoinObstacles(ctx context.Context) ([]string, error)
	// PeerProxy returns the name of the variable that sends connections to one of these URLs to a proxy, or "".
	PeerProxy(ctx context.Context, peerURLs []string) string
	// PortTaken reports whether a process possibly listens on this node's client port.
	PortTaken(ctx context.Context) bool

	// Observe compares etcd's next start with the earlier ones. It gets the last probe of this node's member, and
	// keeps the program and the settings of an etcd that serves, for FallBack. It uses no result of
	// etcd.version_command from before since.
	Observe(ctx context.Context, own model.Health, since time.Time) (model.Change, error)
	// Apply restarts etcd with the difference, and FallBack without it.
	Apply(ctx context.Context, how model.ApplyChange) error
	FallBack(ctx context.Context, how model.FallBack) error
	// Defragment stops etcd, replaces its database with a copy, and starts etcd again, also after an
	// error or if ctx ends. If the file cannot be replaced, the running etcd defragments it instead.
	// The result is a [model.Defragmentation], or nil if none has begun.
	Defragment(ctx context.Context, clientURL string) (model.Result, error)

	// LogEnd returns the position of the last entry in the raft log on this node's disk.
	LogEnd(ctx context.Context) (model.DiskLog, error)
	// Build replaces this node's data with that of a new cluster, after the old one is lost. After an error or a
	// crash, Build can be repeated.
	Build(ctx context.Context, how model.BuildSuccessor) error
	// BuildEmpty writes the data of a new cluster without keys. It fails if this node has other data,
	// and can be repeated like Build.
	BuildEmpty(ctx context.Context, how model.BuildEmpty) error
	// Claim registers a new cluster in the backup store as the successor of a lost cluster. A cluster
	// has at most one successor. If another node has already registered one, Claim returns that
	// successor.
	Claim(ctx context.Context, lost model.ClusterID, want model.Successor) (model.Successor, error)
	// Record records in the backup store that a new cluster is about to start in place of a lost one.
	Record(ctx context.Context, c model.RecordCluster) error
}

// Backups uploads the snapshots and the log of this node's member, and looks after the store.
type Backups interface {
	// Backup uploads a snapshot if a backup is due, or if the task uploads only one. It returns the
	// cluster's newest backup, which can be from another node.
	Backup(ctx context.Context, task model.Backup) (backuprules.LastBackup, error)
	// HasNewest reports false if the store shows that the backup that this agent reports cannot be restored.
	HasNewest(ctx context.Context) bool
	// History returns what the store knows about all clusters.
	History(ctx context.Context) (model.History, error)
	// Newest returns the newest backup of a cluster, or zero if there is none.
	Newest(ctx context.Context, cluster model.ClusterID) (model.FoundBackup, error)
	// SaveCopy returns the name of the backup for a task. It uploads one unless the store has it.
	SaveCopy(ctx context.Context, task model.SaveCopy) (name string, err error)
	// UploadLog uploads the raft log until ctx ends, or until an error. After each interval, it calls current with
	// the time up to which the store can restore all writes. That time is zero while the uploads work, but still
	// lack their snapshot.
	UploadLog(ctx context.Context, current func(model.ClusterID, time.Time)) error
	// Review confirms and marks the backups of a cluster. complete is false if it could not read all of them.
	Review(ctx context.Context, e model.Evidence) (complete bool, err error)

	// Prunes reports whether a retention is configured. Only then the agent calls Prune.
	Prunes() bool
	// Prune deletes the old backups of a cluster.
	Prune(ctx context.Context, cluster model.ClusterID) error

	// InDirectory reports whether the store is a directory. Only then the agent calls Identify and MakeRoom.
	InDirectory() bool
	// Identify returns the ID for [model.StoreUse], also together with an error.
	Identify(ctx context.Context) (id string, err error)
	// IsLocal returns Local for [model.StoreUse].
	IsLocal(ctx context.Context) bool
	// MakeRoom deletes old backups if their disk is near its reserve. If the next
	// backup still does not fit, it returns the directory of the backups, also together with an error.
	MakeRoom(ctx context.Context) (noRoom string, err error)
}
