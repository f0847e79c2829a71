package model

import (
	"slices"
	"strings"
	"time"
)

// MemberList is etcd's member list, from a linearizable read, together with what quorumd has
// written to etcd about the members.
type MemberList struct {
	Cluster ClusterID
	// The field Via is the member that returned this list.
	Via MemberID
	// EventsRevision is etcd's revision when the stored events last changed. No rule uses it.
	EventsRevision int64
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
	// Reports are these reports, in the same order.
	Reports []RecoveryReport
	// AcceptedEarly are the lost clusters whose recovery an operator has accepted, but whose report is not saved yet.
	AcceptedEarly []ClusterID
	// Removals has the name and the id of each member whose removal quorumd remove has begun. Only Members shows
	// whether it has succeeded.
	Removals []InstanceID
	// Certificates are the certificates of applications that `quorumd certificate` has saved in etcd,
	// sorted by Warn. If there are many, the list has only the first ones.
	Certificates []ClientCertificate
}

// ClientCertificate is the newest certificate of an application.
type ClientCertificate struct {
	Name string
	// Warn is when the agents begin to warn.
	Warn, Expires time.Time
	// CA identifies the CA that has issued it. It is empty if that CA has replaced no other.
	CA string
	// Gateway reports whether it lacks a common name. An earlier release has not saved that.
	Gateway bool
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
		// An agent on the platform static also names its member after its node, and has written that
		// name to Joins. Any other name can be a coincidence.
		if !isInstanceID(m.Name) && !slices.ContainsFunc(m.PeerURLs, func(u string) bool { return string(l.Joins[u]) == m.Name }) {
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
	// Corrupt and NoSpace report whether the alarm CORRUPT or NOSPACE names this member. The alarm
	// CORRUPT can name a member whose data is right.
	Corrupt, NoSpace bool
	// CorruptAlarm reports whether etcd refuses writes because of an alarm CORRUPT. That alarm can name
	// another member, a removed one, or none.
	CorruptAlarm bool
	// ReadOnly reports whether etcd refuses writes, because any member has raised the alarm NOSPACE.
	// The alarm stays active even if that member is down.
	ReadOnly bool
	Version  string
	// V2Keys reports whether the member serves keys with the v2 API. No snapshot contains them.
	V2Keys bool
	// Downgrading reports whether a downgrade of etcd is enabled. etcd then refuses each new member.
	Downgrading bool
	// DBSize is the size of the member's database file, and DBInUse the part that has data, in bytes.
	DBSize, DBInUse int64
	// Quota is the size at which this member raises the alarm NOSPACE, or 0 if it is unknown.
	Quota int64
	// Revision is the member's newest revision, and Compacted its oldest one. Compacted is read only
	// during the alarm NOSPACE. Both are 0 if they are unknown.
	Revision, Compacted int64
}

// Quorum returns the majority of n voters, or 0 if n <= 0.
func Quorum(n int) int {
	if n <= 0 {
		return 0
	}
	return n/2 + 1
}

// RemovalKeepsQuorum reports whether a cluster still has a quorum after one of its voters is
// removed. The parameter voters is the number of voters before the removal, and healthyRest is how
// many of the remaining voters are healthy. For example, if one of 3 voters is removed, both
// remaining voters must be healthy. The result is false for the last voter.
func RemovalKeepsQuorum(voters, healthyRest int) bool {
	return voters > 1 && healthyRest >= Quorum(voters-1)
}

// AdditionKeepsQuorum reports whether the cluster still has a quorum of healthy voters if one voter
// is added and fails.
func AdditionKeepsQuorum(voters, healthy int) bool {
	// A second voter must be allowed, although the cluster loses its quorum if that voter fails.
	if voters == 1 {
		return healthy == 1
	}
	return healthy >= Quorum(voters+1)
}
