package peer

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Version is the version of the status format.
const Version = 1

// Status contains an agent's observations and its newest decision.
type Status struct {
	Version int `json:"version"`
	// AgeSeconds is the age of the decision when the agent sent the status.
	AgeSeconds float64 `json:"age_seconds"`

	// Platform is the value of the key platform.kind.
	Platform string `json:"platform,omitempty"`
	Instance string `json:"instance"`
	// ClusterName is part of the cluster's keys in etcd: /quorumd/<ClusterName>/.
	ClusterName string `json:"cluster_name,omitempty"`
	Machine     string `json:"machine,omitempty"`
	Boot        string `json:"boot,omitempty"`
	// OS is the version of the operating system, and Quorumd the version of the agent.
	OS        string `json:"os,omitempty"`
	Quorumd   string `json:"quorumd,omitempty"`
	PeerURL   string `json:"peer_url,omitempty"`
	ClientURL string `json:"client_url,omitempty"`
	// KnowsPause is always true. An agent of 2a3e840c does not defragment a full database next to a peer without it.
	KnowsPause bool `json:"knows_pause,omitempty"`

	Record Record `json:"record"`
	// HasData reports whether etcd's data directory contains data. It is null if that is unknown.
	HasData *bool `json:"has_data"`
	Etcd    Etcd  `json:"etcd"`
	// Restart is the newest plan to restart etcd because there was no leader, or null.
	Restart *RestartAttempt `json:"election,omitempty"`

	// Readiness is set only on the platform static, while no member responds.
	Readiness *Readiness `json:"readiness,omitempty"`

	// Space is set only during a NOSPACE alarm.
	Space *Space `json:"space,omitempty"`

	// Cluster is the state of the cluster as this agent observes it.
	Cluster Cluster `json:"cluster"`
	// ServesSince is since when this agent has seen the cluster serve without an outage.
	ServesSince time.Time `json:"serves_since,omitzero"`
	// Returns are the voters that this agent has seen return from an unplanned absence in the last five minutes.
	Returns []model.Return `json:"returns,omitempty"`
	// Fault is missing if this node needs no operator.
	Fault *Fault `json:"fault,omitempty"`

	Lifecycle Lifecycle `json:"lifecycle"`
	// Group is null if the agent has not read the group yet.
	Group    *Group   `json:"group"`
	Decision Decision `json:"decision"`
	// Facts contains the age and the last error of each observation. Members, Lock and Group can be
	// out of date, so check their facts before you use them.
	Facts   []Fact   `json:"facts"`
	Members *Members `json:"members"`
	Lock    *Lock    `json:"lock"`
	Backups *Backups `json:"backups,omitempty"`
	// Database is missing until a member has reported its size.
	Database *Database `json:"database,omitempty"`
	// Breaks are the times at which the data went back under this cluster's id. The oldest is first.
	Breaks []model.Break `json:"breaks,omitempty"`
	// OpenRecoveries wait for quorumd accept-loss. The newest is first.
	OpenRecoveries []OpenRecovery `json:"open_recoveries,omitempty"`
	// Verify is missing until the agent knows of a comparison.
	Verify *Verify `json:"verify,omitempty"`
	// CAAnswer is missing unless the CA is in an SSM parameter.
	CAAnswer *CAAnswer `json:"ca_answer,omitempty"`
	// Settings has checksums, see [model.View]. It is missing on a worker.
	Settings map[string]string `json:"settings,omitzero"`
	// Agents are the other agents, as observed by this agent.
	Agents []Agent `json:"agents"`
}

// Cluster is the state of the cluster for operators; see [model.Summary].
type Cluster struct {
	// State is "ok", "degraded", "at-risk", "down" or "unknown".
	State   string    `json:"state"`
	Since   time.Time `json:"since,omitzero"`
	Voters  int       `json:"voters"`
	Healthy int       `json:"healthy"`
	// Desired is how many voters the Auto Scaling groups should have, or 0 if that is unknown. MayFail
	// is how many more voters can fail while etcd still accepts writes.
	Desired int `json:"desired"`
	MayFail int `json:"may_fail"`
	// Text describes the state in one sentence. Reason is a word for `quorumd explain`.
	Text   string `json:"text,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Situation is the name under which the runbook lists Text and Do, and Runbook is the URL of its
	// section. Both are empty if there is nothing to do.
	Situation string `json:"situation,omitempty"`
	Runbook   string `json:"runbook,omitempty"`
	// Do is what an operator should do, and Command is the command for that. Both can be empty.
	Do      string `json:"do,omitempty"`
	Command string `json:"command,omitempty"`
	Advice  Advice `json:"advice,omitzero"`
	// Backup is the name of the backup that `quorumd recover` would restore, if all members are lost.
	// BackupComplete reports whether it contains all writes.
	Backup         string `json:"backup,omitempty"`
	BackupComplete bool   `json:"backup_complete,omitempty"`
	// Local reports whether Text and Do are about a fault of this agent's own node.
	Local bool `json:"local,omitempty"`
	// Diagnosis is missing if there is nothing to do, or if a text was cut.
	Diagnosis *Diagnosis `json:"diagnosis,omitempty"`
}

// Fact describes one observation, for example the last read of the member list.
type Fact struct {
	Name string `json:"name"`
	// Observed reports whether any attempt has succeeded. AgeSeconds is the age of the last success.
	Observed   bool    `json:"observed"`
	AgeSeconds float64 `json:"age_seconds,omitempty"`
	// Error is the error of the newest attempt.
	Error string `json:"error,omitempty"`
	// TimedOut reports whether that attempt has got no response in time.
	TimedOut bool `json:"timed_out,omitempty"`
}

// Known reports whether the newest attempt succeeded.
func (f Fact) Known() bool { return f.Observed && f.Error == "" }

// Agent is another agent, as observed by the agent that sends the status.
type Agent struct {
	Instance string `json:"instance"`
	// URL is the base URL of the other agent's status, or empty if that agent's address is unknown.
	URL string `json:"url,omitempty"`
	// EC2 is the state of the other agent's instance in EC2, if known.
	EC2 string `json:"ec2,omitempty"`
	// Answers reports whether the newest attempt to read the other agent's status succeeded.
	Answers bool `json:"answers"`
	// Recovers reports whether that node takes part in a recovery with its own data.
	Recovers bool `json:"recovers,omitempty"`
	// Vitals and Clock are missing while they are unknown.
	Vitals *Vitals `json:"vitals,omitempty"`
	Clock  *Clock  `json:"clock,omitempty"`
}

// Fact returns the fact with this name.
func (s Status) Fact(name string) Fact {
	for _, f := range s.Facts {
		if f.Name == name {
			return f
		}
	}
	return Fact{Name: name}
}

// Verdict returns the verdict of a concern, or an empty one.
func (s Status) Verdict(concern string) Verdict {
	for _, v := range s.Decision.Concerns {
		if v.Concern == concern {
			return v
		}
	}
	return Verdict{}
}

// Reason returns the reason of a concern, or "".
func (s Status) Reason(concern string) string { return s.Verdict(concern).Reason }
