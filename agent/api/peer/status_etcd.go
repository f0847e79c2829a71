package peer

import "github.com/quorumd/quorumd/agent/model"

// Etcd is the state of etcd on this node.
type Etcd struct {
	Version string `json:"version,omitempty"`
	// Unit is null if systemd did not respond. Health is null if etcd did not respond.
	Unit   *Unit   `json:"unit"`
	Health *Health `json:"health"`
	// DataMember is the member whose data is on disk, or 0 if that is unknown.
	DataMember model.MemberID `json:"data_member,omitempty"`
	// DataCluster is the cluster whose data is on disk, or 0 if that is unknown.
	DataCluster model.ClusterID `json:"data_cluster,omitempty"`
	// DataDir is etcd's data directory.
	DataDir string `json:"data_dir,omitempty"`
	// LocalEtcd is null if it was not read.
	LocalEtcd *LocalEtcd `json:"pulse,omitempty"`
	// Crashes is how often etcd has crashed since it last ran for five minutes.
	Crashes int `json:"crashes,omitempty"`
	// NewConfig is set while etcd keeps failing, and the agent has not read its changed settings in quorumd.yaml.
	NewConfig bool `json:"new_config,omitempty"`
	// Links is missing if the agent cannot read them.
	Links *Links `json:"links,omitempty"`
	// Vitals is missing on a worker.
	Vitals *Vitals `json:"vitals,omitempty"`
	// Change is missing if the agent cannot read etcd's unit.
	Change *Change `json:"change,omitempty"`
	// WrongPeerURL is set only if the member's peer URL does not lead to this node.
	WrongPeerURL model.WrongPeerURL `json:"wrong_peer_url,omitzero"`
}

// Unit is the state of a systemd unit, as systemd reports it.
type Unit struct {
	Load   string `json:"load"`
	Active string `json:"active"`
	Sub    string `json:"sub"`
}

// Health is the state that a member reports.
type Health struct {
	Member    model.MemberID  `json:"member,omitempty"`
	Cluster   model.ClusterID `json:"cluster,omitempty"`
	Leader    model.MemberID  `json:"leader,omitempty"`
	Term      uint64          `json:"term"`
	Committed uint64          `json:"committed"`
	Applied   uint64          `json:"applied"`
	Learner   bool            `json:"learner"`
	// Serves reports whether a linearizable read succeeded.
	Serves  bool     `json:"serves"`
	Alarms  []string `json:"alarms,omitempty"`
	Version string   `json:"version,omitempty"`
}

// Values of Alarms.
const (
	AlarmNoSpace = "NOSPACE"
	AlarmCorrupt = "CORRUPT"
)

// Members is the last known member list.
type Members struct {
	Cluster model.ClusterID `json:"cluster,omitempty"`
	// Replaced are the lost clusters that this cluster has replaced.
	Replaced []model.ClusterID `json:"replaced,omitempty"`
	List     []Member          `json:"list"`
}

// Voters returns the number of voters, or 0 without a member list.
func (m *Members) Voters() (n int) {
	if m == nil {
		return 0
	}
	for _, one := range m.List {
		if !one.Learner {
			n++
		}
	}
	return n
}

// Find returns the member with an id. The list can be nil.
func (m *Members) Find(id model.MemberID) (Member, bool) {
	if m != nil {
		for _, one := range m.List {
			if one.ID == id {
				return one, true
			}
		}
	}
	return Member{}, false
}

// Member is one member, with its health as observed by this agent.
type Member struct {
	ID model.MemberID `json:"id"`
	// Instance is the member's instance, or empty if it is unknown.
	Instance   string   `json:"instance,omitempty"`
	Started    bool     `json:"started"`
	Learner    bool     `json:"learner"`
	PeerURLs   []string `json:"peer_urls"`
	ClientURLs []string `json:"client_urls,omitempty"`
	// Health is null if it is unknown. HealthError is then the reason, if there is one.
	Health      *Health `json:"health"`
	HealthError string  `json:"health_error,omitempty"`
	// Data is "wrong" or "disputed" if the member's data differs from that of another one. Otherwise it is empty.
	Data model.DataState `json:"data,omitempty"`
	// Change is missing unless the member's own agent reports it.
	Change *Change `json:"change,omitempty"`
}
