package model

// StartEtcd allows systemd to start etcd from now on, and starts etcd.
type StartEtcd struct {
	// New reports whether this is the first start of an initial cluster
	// (initial-cluster-state=new).
	New bool
	// Initial are the members for etcd's initial-cluster, including this node's member.
	Initial []InitialMember
	// Token is the initial cluster token, or empty if New is false.
	Token string
}

func (StartEtcd) Kind() string            { return "start-etcd" }
func (a StartEtcd) Key() string           { return a.Kind() }
func (StartEtcd) ChangedSources() Sources { return SetOf(SourceUnit, SourceData) }

// InitialMember is one entry of etcd's initial-cluster.
type InitialMember struct {
	Name    string
	PeerURL string
}

// StopEtcd stops etcd, and prevents systemd from starting it again, even after a reboot. If Pause
// is set, systemd can still start etcd. So etcd runs again after a reboot, or when an operator
// starts it, even if the agent has failed.
type StopEtcd struct{ Pause bool }

func (StopEtcd) Kind() string            { return "stop-etcd" }
func (a StopEtcd) Key() string           { return a.Kind() }
func (StopEtcd) ChangedSources() Sources { return SetOf(SourceUnit, SourceData) }

// SaveSnapshot saves a snapshot of this node's etcd before etcd restarts for a [RestartPlan]. Plan
// is the plan's id.
type SaveSnapshot struct{ Plan string }

func (SaveSnapshot) Kind() string            { return "save-snapshot" }
func (a SaveSnapshot) Key() string           { return a.Kind() + "/" + a.Plan }
func (SaveSnapshot) ChangedSources() Sources { return 0 }

// RestartEtcd restarts etcd. systemd runs the stop and the start as one job, so etcd starts again
// even if the agent fails in between.
type RestartEtcd struct {
	// Plan is the id of the [RestartPlan], or election.SingleRestart if the agent restarts only its own member.
	Plan string
	// Initial are the members for etcd's initial-cluster.
	Initial []InitialMember
}

func (RestartEtcd) Kind() string            { return "restart-etcd" }
func (a RestartEtcd) Key() string           { return a.Kind() + "/" + a.Plan }
func (RestartEtcd) ChangedSources() Sources { return SetOf(SourceUnit, SourceData, SourceLocalEtcd) }

// ArchiveData moves the content of the data directory to the archive. etcd must be stopped. The
// field Why becomes part of the archive's name.
type ArchiveData struct{ Why string }

func (ArchiveData) Kind() string            { return "archive-data" }
func (a ArchiveData) Key() string           { return a.Kind() }
func (ArchiveData) ChangedSources() Sources { return SetOf(SourceData) }

// Defragment removes the free space from the database file of this node's member.
type Defragment struct{ ClientURL string }

func (Defragment) Kind() string            { return "defragment" }
func (a Defragment) Key() string           { return a.Kind() }
func (Defragment) ChangedSources() Sources { return SetOf(SourceHealth, SourceLocalEtcd) }

// Reboot reboots the machine through logind.
type Reboot struct{ Why string }

func (Reboot) Kind() string            { return "reboot" }
func (a Reboot) Key() string           { return a.Kind() }
func (Reboot) ChangedSources() Sources { return SetOf(SourceLogin) }
