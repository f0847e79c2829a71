package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Snapshot describes a stored snapshot.
type Snapshot struct {
	// Name identifies the snapshot in its store.
	Name    string
	Cluster model.ClusterID
	// Revision is etcd's revision just before the snapshot began. The snapshot can also contain a few
	// newer writes.
	Revision int64
	// Index is the raft index of the last entry that etcd had applied at that time. It is 0 in the
	// snapshots of older agents.
	Index uint64
	// Term is the raft term of that entry if the snapshot is from a stopped member, and contains that
	// member's whole log. Otherwise it is 0, as in all snapshots of older agents.
	Term uint64
	// Time is when the snapshot began, by the clock of the node that made it.
	Time time.Time
	// Size is the size of the whole file in bytes, and SHA256 is its checksum.
	Size   int64
	SHA256 string
	// Etcd is the version of etcd that made the snapshot.
	Etcd   string
	Voters []model.Voter
	// Final reports whether this is the last snapshot of a cluster whose group was scaled to zero
	// or deleted. It was made after the last voter had stopped etcd, so it contains all writes.
	Final bool
	// Corrupt reports whether etcd had raised a CORRUPT alarm for the member, so the data can be wrong.
	Corrupt bool
}

// Stored returns the part of the description that the agent's decisions depend on.
func (s Snapshot) Stored() model.StoredSnapshot {
	var voters []string
	for _, v := range s.Voters {
		voters = append(voters, string(v.Instance))
	}
	return model.StoredSnapshot{Name: s.Name, SHA256: s.SHA256, Taken: s.Time.UTC(), Etcd: s.Etcd, Voters: strings.Join(voters, ","), Final: s.Final}
}

func (s Snapshot) logEnd() model.LogEnd { return model.LogEnd{Term: s.Term, Index: s.Index} }

// manifestVersion is the version of the JSON format. Increase it only if older agents would
// misunderstand the new format.
const manifestVersion = 1

// manifest is a Snapshot as JSON.
type manifest struct {
	Version  int             `json:"version"`
	Name     string          `json:"name"`
	Cluster  model.ClusterID `json:"cluster"`
	Revision int64           `json:"revision"`
	Index    uint64          `json:"index,omitempty"`
	Term     uint64          `json:"term,omitempty"`
	Time     time.Time       `json:"time"`
	Size     int64           `json:"size"`
	SHA256   string          `json:"sha256"`
	Etcd     string          `json:"etcd"`
	Voters   []voter         `json:"voters"`
	Final    bool            `json:"final"`
	Corrupt  bool            `json:"corrupt,omitempty"`
}

type voter struct {
	Member   model.MemberID   `json:"member"`
	Instance model.InstanceID `json:"instance,omitempty"`
	PeerURL  string           `json:"peer_url"`
}

// MarshalJSON returns the content of the snapshot's .json file.
func (s Snapshot) MarshalJSON() ([]byte, error) {
	m := manifest{Version: manifestVersion, Name: s.Name, Cluster: s.Cluster, Revision: s.Revision, Index: s.Index, Term: s.Term,
		Time: s.Time.UTC(), Size: s.Size, SHA256: s.SHA256, Etcd: s.Etcd, Voters: []voter{}, Final: s.Final, Corrupt: s.Corrupt}
	for _, v := range s.Voters {
		m.Voters = append(m.Voters, voter(v))
	}
	return json.Marshal(m)
}

// UnmarshalJSON reads the content of a snapshot's .json file.
func (s *Snapshot) UnmarshalJSON(data []byte) error {
	var m manifest
	if err := json.Unmarshal(data, &m); err != nil {
		return err
	}
	if m.Version != manifestVersion {
		return fmt.Errorf("format %d is not supported: use the quorumd that made this backup, or a newer one", m.Version)
	}
	if m.Cluster == 0 {
		return errors.New("the cluster id is missing")
	}
	*s = Snapshot{Name: m.Name, Cluster: m.Cluster, Revision: m.Revision, Index: m.Index, Term: m.Term, Time: m.Time,
		Size: m.Size, SHA256: m.SHA256, Etcd: m.Etcd, Final: m.Final, Corrupt: m.Corrupt}
	for _, v := range m.Voters {
		s.Voters = append(s.Voters, model.Voter(v))
	}
	return nil
}
