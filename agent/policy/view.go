package policy

import (
	"slices"
	"strings"
	"time"
)

// Config is the part of the agent's configuration that decisions depend on. Create it with
// [DefaultConfig], because the zero value has no useful limits.
type Config struct {
	// ReplacementWait is how long a leaving node waits for its replacement.
	ReplacementWait time.Duration
	// LockWait is how long a leaving node waits for the lock.
	LockWait time.Duration
	// ZeroWait is how long the desired capacity of a group must have been zero before the last voter
	// leaves.
	ZeroWait time.Duration
	// Margin is the time that a leaving node needs before its instance ends. With less time left, the
	// node no longer waits for other nodes.
	Margin time.Duration
	// LaunchTimeout is how long a new node tries to join before it abandons its launch. This applies
	// only if the node itself has a problem, such as a full disk.
	LaunchTimeout time.Duration
	// NoReplacementAfter is how long a leaving node waits until its replacement appears in the group.
	// If none appears, the node leaves without it, because some groups launch the replacement only
	// after the old instance has terminated.
	NoReplacementAfter time.Duration
	// StaleAfter is the maximum age of an observation of etcd or of another agent. It is a little
	// longer than two polling intervals of an idle agent.
	StaleAfter time.Duration
	// FreshWithin is how recent an observation must be before the agent does something that can
	// disrupt etcd, such as a reboot.
	FreshWithin time.Duration
	// PromoteGap is how many raft entries a learner can be behind the leader's committed index when it
	// is promoted. etcd itself requires only 90 % of the index. In an old cluster, etcd would promote
	// a learner that lacks millions of entries.
	PromoteGap uint64
	// LearnerTimeout is the time after which the coordinator removes a learner that makes no raft
	// progress.
	LearnerTimeout time.Duration
	// CoordinatorTimeout is the time after which other agents take over the work of an agent that does
	// not respond, such as the cluster maintenance.
	CoordinatorTimeout time.Duration
	// NotFoundAfter is how long EC2 must have reported an instance id as unknown before the instance
	// counts as terminated. EC2 lists a terminated instance for about an hour.
	NotFoundAfter time.Duration
	// LaunchHook and TerminateHook name the hooks that this agent completes. If empty, [ChooseHook]
	// chooses them.
	LaunchHook, TerminateHook string
	// Role is what this node does. Empty means RoleMember.
	Role Role
	// LockGroup names the group of nodes that share one lock with this node. For a member, it is
	// MembersGroup. For a worker, it is reboot.group of the configuration.
	LockGroup string
	Reboot    RebootConfig
	Force     ForceElectionConfig
	Defrag    DefragConfig
	// NameTTL is the TTL of the DNS name that quorumd keeps for etcd's clients, or 0 if there is no
	// such name.
	NameTTL time.Duration
	// ImageAfter is how long all voters must have run a release of the operating system before new
	// instances start with the image of that release. If it is 0, quorumd never changes the image of
	// new instances.
	ImageAfter time.Duration
	// BackupEvery is how often a snapshot is uploaded. If it is 0, no snapshots are uploaded.
	BackupEvery time.Duration
	// Recover reports whether the nodes build a new cluster from the data of one remaining member
	// after the cluster has permanently lost its quorum. All remaining nodes must have this setting.
	Recover bool
	// RecoverAlways allows a recovery even if the terminated instances possibly left volumes behind.
	// Such a volume can have newer writes.
	RecoverAlways bool
	// RecoverAsk makes the nodes wait until an operator allows the recovery.
	RecoverAsk bool
	// Restore tells which backup the nodes restore after all members are lost. Empty means RestoreAsk.
	Restore RestoreMode
}

// RestoreMode tells which backup new nodes restore without a request of an operator, after all
// members of the cluster are lost.
type RestoreMode string

// The modes.
const (
	RestoreFinal  RestoreMode = "final"  // a final backup, which contains all writes
	RestoreNewest RestoreMode = "newest" // the newest backup, even if it lacks the last writes
	RestoreAsk    RestoreMode = "ask"    // none
	RestoreOff    RestoreMode = "off"    // none, and the agent refuses an operator's request, too
)

// Role is what a node does.
type Role string

// The roles.
const (
	RoleMember Role = "member" // runs etcd
	RoleWorker Role = "worker" // only uses the lock and the lifecycle hooks
)

// Strategy tells whether this agent reboots the machine when a reboot source requires it.
type Strategy string

// The strategies. Reboot requests of operators and FleetLock clients work with both strategies.
const (
	StrategyLock Strategy = "lock" // the agent reboots the machine while the node holds the lock
	StrategyOff  Strategy = "off"  // the agent ignores all reboot sources
)

// RebootConfig is the part of the configuration about reboots.
type RebootConfig struct {
	// Strategy is what the agent does when a reboot source requires a reboot. Empty means
	// StrategyLock.
	Strategy Strategy
	// Windows are the times in which reboots can begin. Without windows, reboots can begin at any
	// time.
	Windows Windows
	// PauseBetween is how long a healthy node keeps its slot after a reboot, before the next node can
	// reboot.
	PauseBetween time.Duration
	// SmallClusters allows reboots of members in clusters of one or two voters.
	SmallClusters bool
	// UserGrace is the longest time for which a reboot waits for logged-in users.
	UserGrace time.Duration
	// CheckUnits reports whether this node counts as healthy only if certain systemd units are active.
	// View.InactiveUnits lists the units that are not active.
	CheckUnits bool
}

// DefaultConfig returns the defaults of quorumd.yaml.
func DefaultConfig() Config {
	return Config{
		ReplacementWait:    10 * time.Minute,
		LockWait:           15 * time.Minute,
		ZeroWait:           5 * time.Minute,
		Margin:             30 * time.Second,
		LaunchTimeout:      20 * time.Minute,
		NoReplacementAfter: time.Minute,
		StaleAfter:         12 * time.Second,
		FreshWithin:        3 * time.Second,
		PromoteGap:         500,
		LearnerTimeout:     10 * time.Minute,
		CoordinatorTimeout: time.Minute,
		NotFoundAfter:      time.Hour,
		Recover:            true,
		Restore:            RestoreFinal,
		Force:              ForceElectionConfig{Enabled: true, After: 30 * time.Second, Pause: 5 * time.Second, Cooldown: 10 * time.Minute, MaxAttempts: 3},
		Defrag:             DefragConfig{MinFree: 256 << 20},
		Role:               RoleMember,
		LockGroup:          MembersGroup,
		Reboot:             RebootConfig{Strategy: StrategyLock, UserGrace: 5 * time.Minute},
	}
}

// View has everything that the agent knows when it makes a decision. [Next] does not change it.
type View struct {
	// The field Now is the time of the decision, by this machine's clock.
	Now time.Time
	// Started is when this agent process began to observe.
	Started time.Time
	Self    Self

	// Lifecycle is the target lifecycle state from instance metadata.
	Lifecycle Fact[Target]
	// Spot is the Spot interruption notice; the zero SpotInterruption means none.
	Spot Fact[SpotInterruption]
	// Group is the auto scaling group this instance belongs to.
	Group Fact[Group]
	// Instances are the EC2 instances that a [WatchInstances] task lists, by id.
	Instances Fact[map[InstanceID]Instance]
	// Tagged are the EC2 instances whose tag quorumd:member names this node's cluster. This node's own
	// instance is always included. The agent reads Tagged only while a decision depends on it.
	Tagged Fact[map[InstanceID]TaggedInstance]
	// Region has the other clusters in this account and region, and Store the clusters in the backup
	// store. The agent reads them only while a decision depends on them.
	Region Fact[Region]
	Store  Fact[History]

	// Unit is etcd's systemd unit on this node.
	Unit Fact[Unit]
	// Data is etcd's data directory on this node.
	Data Fact[Data]
	// Members is the member list, from a linearizable read through any member that responded.
	Members Fact[MemberList]
	// Health is the state of each member, by member id.
	Health map[MemberID]Fact[Health]
	// LocalHealth is the state of the etcd that responds on this node's client port. That etcd can be
	// another node's member, for example behind a proxy.
	LocalHealth Fact[Health]
	// EtcdVersion is the version of etcd that this node's systemd unit starts, even if etcd is
	// stopped.
	EtcdVersion Fact[string]
	// ClusterVersion is etcd's cluster version, such as "3.6.0". It is the lowest minor version of the
	// members.
	ClusterVersion Fact[string]
	// LocalEtcd is the state of this node's etcd, as far as it can be read without a quorum.
	LocalEtcd Fact[LocalEtcd]
	// Lock is the lock that a node needs before it disrupts its member or its machine.
	Lock Fact[Lock]
	// Peers are the reports of the other agents.
	Peers map[InstanceID]Fact[Peer]
	// RebootSignals has the state of each reboot source on this node, such as a pending update.
	RebootSignals map[RebootSource]Fact[RebootSignal]
	// Login is logind's state.
	Login Fact[Login]
	// InactiveUnits are the systemd units that must be active (RebootConfig.CheckUnits), but are not.
	InactiveUnits Fact[[]string]
	// Rebooters are the other units that can reboot this machine, for warnings only.
	Rebooters Fact[[]Rebooter]
	// Certificates are this node's certificate files, for warnings only.
	Certificates Fact[[]Certificate]

	// Record is the state that this node has saved to disk.
	Record Record
	// Outcomes are the outcomes of this process's actions and tasks, by key.
	Outcomes map[string]Outcome
	// InFlight is the action that runs now, or nil if there is none.
	InFlight *InFlight
	// Last is the action that ended last, or zero if none has ended yet.
	Last LastAction
	// Requests are the open requests of operators and FleetLock clients, oldest first.
	Requests []Request
}

// MemberURL returns the client URL of this node's member. If quorumd did not add the member, this
// URL can differ from Self.ClientURL, which comes from the configuration.
func (v *View) MemberURL() string {
	if m, ok := v.Members.Value.Find(v.Record.Member); ok && v.Record.Instance == v.Self.Instance && len(m.ClientURLs) > 0 {
		return m.ClientURLs[0]
	}
	return v.Self.ClientURL
}

// Self identifies this node. It never changes while the agent runs.
type Self struct {
	Instance InstanceID
	// ClusterName is the cluster's name in quorumd's keys in etcd, including the keys of the lock.
	ClusterName string
	Machine     string // /etc/machine-id
	Boot        string // kernel boot id
	// OS is the name of the operating system with its release.
	OS string
	// Address is this instance's private IP address.
	Address string
	// PeerURL and ClientURL are the URLs that this node's member advertises; empty on a worker.
	PeerURL, ClientURL string
	// CACreated is when an agent created the CA in certificates.ca. It is zero if there is no such CA,
	// or if an operator has created it.
	CACreated time.Time
}

// Certificate is the state of one of this node's certificate files.
type Certificate struct {
	File string
	// NotAfter is when the certificate in use expires, or zero if none is in use.
	NotAfter time.Time
	// Problem is why the file cannot be used, or empty if it is in use.
	Problem string
	// Renewal explains why the certificate was not renewed in time. It is empty if no renewal is
	// overdue, or if the agent does not issue this certificate.
	Renewal string
	// Rejected describes a certificate that is not valid for its host. It can be that of another
	// node, and the fields above are then empty. OnlyIfJoined reports whether it is a file of this node
	// that lacks only the node's address, which an adopted member does not need.
	Rejected     string
	OnlyIfJoined bool
}

// Data is the state of etcd's data directory.
type Data struct {
	// Dir is the data directory that etcd uses. If etcd.data_dir names another directory, Configured
	// is that directory. Otherwise it is empty.
	Dir, Configured string
	// Empty reports whether the directory has no member.
	Empty bool
	// Member and Cluster are the ids in the directory's write-ahead log, or 0 if they cannot be read.
	Member  MemberID
	Cluster ClusterID
	// LowSpace names the file system if it has too little free space to start etcd.
	LowSpace string
	// Volume is the volume on which the directory is stored now.
	Volume Volume
	// Mount is the directory's systemd mount unit if that unit is not active. Otherwise it is empty.
	Mount string
	// Unmounted is a path in Record.Volume.Mounts that is missing now, or empty if none is missing.
	// While a path is missing, Empty is true. The directory can have files, but these are not the
	// member's data, for example an old copy that the mount usually hides.
	Unmounted string
}

// MemberList is etcd's member list, from a linearizable read, together with what quorumd has
// written to etcd about the members.
type MemberList struct {
	Cluster ClusterID
	// The field Via is the member that returned this list.
	Via MemberID
	// Members are sorted by id.
	Members []Member
	// Joins maps each peer URL to the instance that uses it. A node writes its entry to etcd before it
	// adds its member.
	Joins map[string]InstanceID
	// Instances maps members to their instances. It has only members whose name is not an instance id.
	// The member's agent writes the entry to etcd.
	Instances map[MemberID]InstanceID
	// Replaced are the lost clusters that this cluster has replaced, directly or through other lost
	// clusters. They come from the reports that [SaveReport] has written to etcd.
	Replaced []ClusterID
}

// Member is one member of the list.
type Member struct {
	ID MemberID
	// Name is the instance id if quorumd added the member. An older member has the name that its
	// operators chose. The name is empty until the member has started once.
	Name       string
	PeerURLs   []string
	ClientURLs []string
	Learner    bool
}

// Find returns the member with an id.
func (l MemberList) Find(id MemberID) (Member, bool) {
	for _, m := range l.Members {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// Voters returns the ids of the voters, sorted.
func (l MemberList) Voters() []MemberID {
	var ids []MemberID
	for _, m := range l.Members {
		if !m.Learner {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Instance returns the instance on which a member runs, or "" if that is unknown. It uses the first
// of these that exists: the member's entry in Instances, its name, or the entry of its peer URL in
// Joins. A member that has not started has no name, so only Joins has its instance.
func (l MemberList) Instance(m Member) InstanceID {
	if id, ok := l.Instances[m.ID]; ok {
		return id
	}
	if m.Name != "" {
		if !isInstanceID(m.Name) {
			return ""
		}
		return InstanceID(m.Name)
	}
	for _, u := range m.PeerURLs {
		if id, ok := l.Joins[u]; ok {
			return id
		}
	}
	return ""
}

// HasInstance reports whether a member in the list runs on the instance.
func (l MemberList) HasInstance(id InstanceID) bool {
	return slices.ContainsFunc(l.Members, func(m Member) bool { return l.Instance(m) == id })
}

// isInstanceID reports whether a name is an instance id: "i-" and hexadecimal digits.
func isInstanceID(name string) bool {
	id, ok := strings.CutPrefix(name, "i-")
	return ok && id != "" && strings.Trim(id, "0123456789abcdef") == ""
}

// Health is the state of a member, read on its client port.
type Health struct {
	Cluster ClusterID
	Member  MemberID
	Leader  MemberID
	Learner bool
	Term    uint64
	// Committed and Applied are raft indices.
	Committed, Applied uint64
	// Serves reports whether a linearizable read through this member succeeded.
	Serves bool
	// Corrupt and NoSpace report whether the member has raised the alarm CORRUPT or NOSPACE.
	Corrupt, NoSpace bool
	// ReadOnly reports whether etcd refuses writes, because any member has raised the alarm NOSPACE.
	// The alarm stays active even if that member is down.
	ReadOnly bool
	Version  string
	// DBSize is the size of the member's database file, and DBInUse the part that has data, in bytes.
	DBSize, DBInUse int64
}

// Peer is the report of another agent about its node.
type Peer struct {
	// AuthFailed reports whether certificates prevent requests to that agent. It is set only while
	// that agent's report cannot be read.
	AuthFailed bool
	Instance   InstanceID
	Boot       string
	// ClusterName is the cluster's name that the agent uses in its keys in etcd, or empty if the agent
	// does not publish it.
	ClusterName        string
	PeerURL, ClientURL string
	// ReadsOnlyID reports whether that agent takes the whole tag quorumd:cluster-id for the cluster's id.
	ReadsOnlyID bool
	// OS is the name of that node's operating system with its release.
	OS string
	// Proposal is that agent's proposal of an initial cluster, or nil if there is none.
	Proposal *Proposal
	// HasData reports whether that node possibly has etcd data, even in a directory that its agent
	// does not know. Member and Cluster are the ids that the node has saved, or 0 if it has saved
	// none.
	HasData bool
	Member  MemberID
	Cluster ClusterID
	// DataCluster is the cluster of the data on that node's disk, or 0 if that is unknown.
	DataCluster ClusterID
	// Terminating reports whether that node has saved a termination notice.
	Terminating bool
	// Etcd is the state of that node's etcd.
	Etcd EtcdReport
	// Restart is that node's part in the newest restart plan, or nil if there is none.
	Restart *RestartAttempt
	// Recovery is that node's part in the newest recovery of a lost quorum, or nil if there is none.
	Recovery *Recovery
	// Replaced are the lost clusters that the cluster of that node has replaced.
	Replaced []ClusterID
	// Capacity is what that agent last read about the cluster's groups. It is nil if the agent has
	// read nothing, or runs on a worker.
	Capacity *Capacity
	// Writes are that agent's recent attempts of each [Write].
	Writes []WriteReport
}

// Record is the state that a node saves to disk, with fsync. The agent saves a change before it
// runs an action that depends on the change.
type Record struct {
	// Instance is the instance that saved the record. If this is not this node's instance, the disk
	// was moved or copied from another instance.
	Instance InstanceID
	// Member and Cluster are this node's ids in etcd. They are saved before etcd first starts as
	// that member.
	Member  MemberID
	Cluster ClusterID
	// EtcdStarted reports whether etcd has written data as this member. If the data directory is empty
	// later, the data was lost.
	EtcdStarted bool
	// Adopted reports whether the member existed before quorumd ran on this node. etcd then keeps the
	// settings of its own unit.
	Adopted bool
	// Volume is where etcd's data directory was when this node got its member, or proposed an initial
	// cluster. If the directory is on another volume now, the member must not start.
	Volume      Volume
	Proposal    *Proposal
	Terminating *TerminationNotice
	// Endpoints are the last known client URLs of members.
	Endpoints []string
	// Reboot is an operator's reboot request, or nil if there is none. The request survives a restart
	// of the agent, and ends with the boot in which it was made.
	Reboot *RebootRequest
	// LastReboot lists the causes for which this node has already rebooted, such as an update, so that
	// it does not reboot for them again. It is nil if there are none.
	LastReboot *LastReboot
	// Voters are the last known voters of the cluster.
	Voters []Voter
	// Restart is this node's part in the newest restart plan, or nil if there is none.
	Restart *RestartAttempt
	// SoloRestarts counts the restarts of this node's etcd without a restart plan. It is nil if there
	// were none.
	SoloRestarts *SoloRestarts
	// Recovery is this node's part in the newest recovery of a lost quorum, or nil if there is none.
	Recovery *Recovery
	// WrongStart is the etcd that the agent has started by mistake, or nil if there is none. Only an
	// operator deletes it.
	WrongStart *WrongStart
}

// join records this node's new member. The member has the given id in the cluster c, and its data
// directory is on the volume v. The member has not started yet. If id is 0, the node no longer has
// a member.
func (r *Record) join(id MemberID, c ClusterID, v Volume) {
	r.Member, r.Cluster, r.EtcdStarted, r.Adopted, r.Volume = id, c, false, false, v
}

// PeerURL returns the peer URL that this node's member must have in a new cluster. If the member
// existed before quorumd, it keeps its URL, because etcd's unit keeps its settings. So the URL can
// differ from self.PeerURL, which comes from the configuration.
func (r Record) PeerURL(self Self) string {
	for _, v := range r.Voters {
		if r.Adopted && v.Member == r.Member {
			return v.PeerURL
		}
	}
	return self.PeerURL
}

// SoloRestarts counts how often in a row this agent has restarted only its own member, because that
// member did not respond while the other members had a leader.
type SoloRestarts struct {
	Restarts int
	// Last is when the last restart began.
	Last time.Time
}

// RebootRequest is an operator's request to reboot (quorumd reboot).
type RebootRequest struct {
	// Boot is the machine's boot id when the request was made.
	Boot string
	// The field Why has the reason that the operator gave.
	Why string
	// Since is when the request was made, by this machine's clock.
	Since time.Time
}

// RebootSource is something that can require a reboot, named as in reboot.sources of the
// configuration.
type RebootSource string

// The sources that the agent observes. A reboot request of an operator is not a source. It is in
// Record.Reboot.
const (
	RebootSourceUpdateEngine    RebootSource = "update-engine"
	RebootSourceRequiredFile    RebootSource = "reboot-required"
	RebootSourceSentinel        RebootSource = "sentinel"
	RebootSourceScheduledEvents RebootSource = "scheduled-events"
)

// RebootSignal is the state of one reboot source.
type RebootSignal struct {
	// Required reports whether the source requires a reboot.
	Required bool
	// ID names the cause if it has a name, for example an event's id.
	ID string
	// Why describes the cause to operators.
	Why string
	// Due is when AWS itself will reboot the machine, by AWS's clock. It is zero if AWS has scheduled
	// no reboot.
	Due time.Time
}

// Login is the part of logind's state that matters for reboots.
type Login struct {
	// Users describes each logged-in user.
	Users []string
	// Blocks describes each inhibitor that prevents a reboot now.
	Blocks []string
	// ShuttingDown reports whether the machine is already shutting down or rebooting.
	ShuttingDown bool
}

// TerminationNotice is the saved termination notice. It prevents the node from joining until AWS
// reports InService again.
type TerminationNotice struct {
	// Since is when this node first saw the notice, by this machine's clock.
	Since time.Time
	// Target is the target state that AWS reported, for example "Terminated", or the Spot
	// interruption, for example "Spot:terminate".
	Target string
	// Voters is the number of voters at that time, or 0 if it is unknown.
	Voters int
}

// InFlight is the action that runs now.
type InFlight struct {
	Action  Action
	Started time.Time
}

// LastAction is the action that ended last.
type LastAction struct {
	Action Action
	Ended  time.Time
}

// Outcome sums up all attempts of the same action or task since the agent started.
type Outcome struct {
	Started, Ended time.Time
	// Succeeded is when the last successful attempt ended, or zero if none succeeded.
	Succeeded time.Time
	// Failures counts the failures since the last success.
	Failures int
	LastErr  string
	// Detail is a result of the action, for example the id of the member that it added.
	Detail string
}

// After returns the outcome after one more attempt, which ended with err.
func (r Outcome) After(began, ended time.Time, err error) Outcome {
	r.Started, r.Ended = began, ended
	if err != nil {
		r.Failures++
		r.LastErr = err.Error()
	} else {
		r.Failures, r.LastErr, r.Succeeded = 0, "", ended
	}
	return r
}

// Done reports whether the last attempt succeeded.
func (r Outcome) Done() bool { return !r.Succeeded.IsZero() && r.Failures == 0 }
