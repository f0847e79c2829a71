package backup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// Snapshot describes a stored snapshot.
type Snapshot struct {
	// Name identifies the snapshot in its store.
	Name    string
	Cluster model.ClusterID
	// Member is the member whose data this is. It is 0 in the snapshots of older agents.
	Member model.MemberID
	// Revision is etcd's revision just before the snapshot began. The snapshot can also contain a few
	// newer writes.
	Revision int64
	// Users is the state of etcd's users at that time. It is unknown in the last snapshots of a node,
	// without a quorum, and in the snapshots of older agents.
	Users model.Users
	// Index is the raft index of the last entry that etcd had applied at that time. It is 0 in the
	// snapshots of older agents.
	Index uint64
	// Term is the raft term of that entry if the snapshot is from a stopped member, and contains that
	// member's whole log. Otherwise it is 0, as in all snapshots of older agents.
	Term uint64
	// Time is when the snapshot began, by the clock of the node that made it.
	Time time.Time
	// Size is the size of the whole snapshot in bytes, and SHA256 is its checksum, both without
	// compression.
	Size   int64
	SHA256 string
	// CompressedSize is the size of the compressed file in bytes, or 0 without compression.
	CompressedSize int64
	// Recipients are the public keys for which the snapshot is encrypted, that of the nodes first. A plain one has none.
	Recipients []string
	// Etcd is the version of etcd that made the snapshot.
	Etcd   string
	Voters []model.Voter
	// Final reports whether this is the last snapshot of a cluster whose group was scaled to zero
	// or deleted. It was made after the last voter had stopped etcd, so it contains all writes.
	Final bool
	// Mark is why the data can be wrong, or empty.
	Mark Mark
	// Dispute is that of the [model.SaveCopy] for a snapshot with MarkCopy. Otherwise it is 0.
	Dispute uint64
	// Confirmed reports whether a later comparison has shown that the member had the data of a majority.
	// A confirmed snapshot has no mark.
	Confirmed bool
	// HistoryChecked reports whether the agent has looked for a break before the upload, and has recorded any.
	HistoryChecked bool
	// Unasked reports whether this is the last data of a node, in plain text that no operator has allowed.
	Unasked bool
	// Manual reports whether an operator has asked for the snapshot.
	Manual bool
	// Flaw is why a list of the files shows that the snapshot cannot be restored, or empty. It is not in the description.
	Flaw string
}

// Compressed reports whether the store has the snapshot in the format of zstd.
func (s Snapshot) Compressed() bool { return s.CompressedSize > 0 }

// Stored returns the part of the description that the agent's decisions depend on.
func (s Snapshot) Stored() model.StoredSnapshot {
	var voters []string
	for _, v := range s.Voters {
		voters = append(voters, string(v.Instance))
	}
	return model.StoredSnapshot{Name: s.Name, SHA256: s.SHA256, Taken: s.Time.UTC(), Etcd: s.Etcd, Voters: strings.Join(voters, ","), Final: s.Final}
}

// ForRules returns what decides when the next backup is due, and whether the log can follow this one.
func (s Snapshot) ForRules() backuprules.Backup {
	return backuprules.Backup{Time: s.Time, Revision: s.Revision, Users: s.Users, Index: s.Index, Term: s.Term, Final: s.Final, Marked: s.Marked()}
}

func (s Snapshot) logEnd() model.LogEnd { return model.LogEnd{Term: s.Term, Index: s.Index} }

// The versions of the JSON format. Add one only if older agents would misunderstand the new format.
const (
	manifestVersion   = 1
	compressedVersion = 2 // only for compressed snapshots, so that older agents can read all others
	encryptedVersion  = 3 // only for encrypted snapshots, with or without compression
)

// compression is the only valid value of manifest.Compression.
const compression = "zstd"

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

	Member model.MemberID `json:"member,omitempty"`
	// Corrupt is set with each mark, because 2a3e840c ignores a mark without it.
	Corrupt bool   `json:"corrupt,omitempty"`
	Mark    Mark   `json:"mark,omitempty"`
	Dispute uint64 `json:"dispute,omitempty"`
	// Data is not in the store, which has a file of its own for a confirmation.
	Data Standing `json:"data,omitempty"`
	// Flaw is not in the store either.
	Flaw string `json:"flaw,omitempty"`

	HistoryChecked bool `json:"history_checked,omitempty"`
	Unasked        bool `json:"unasked,omitempty"`
	Manual         bool `json:"manual,omitempty"`

	AuthRevision uint64 `json:"auth_revision,omitempty"`
	AuthEnabled  bool   `json:"auth_enabled,omitempty"`

	Compression    string `json:"compression,omitempty"`
	CompressedSize int64  `json:"compressed_size,omitempty"`

	Recipients []string `json:"recipients,omitempty"`
}

type voter struct {
	Member   model.MemberID   `json:"member"`
	Instance model.InstanceID `json:"instance,omitempty"`
	PeerURL  string           `json:"peer_url"`
}

// MarshalJSON returns the content of the snapshot's .json file, and its standing.
func (s Snapshot) MarshalJSON() ([]byte, error) {
	m := s.manifest()
	m.Data, m.Flaw = s.Standing(), s.Flaw
	return json.Marshal(m)
}

func (s Snapshot) manifest() manifest {
	m := manifest{Version: manifestVersion, Name: s.Name, Cluster: s.Cluster, Revision: s.Revision, Index: s.Index, Term: s.Term,
		Time: s.Time.UTC(), Size: s.Size, SHA256: s.SHA256, Etcd: s.Etcd, Voters: []voter{}, Final: s.Final}
	m.Member, m.Corrupt, m.Mark, m.Dispute = s.Member, s.Marked(), s.Mark, s.Dispute
	m.HistoryChecked, m.Unasked, m.Manual = s.HistoryChecked, s.Unasked, s.Manual
	m.AuthRevision, m.AuthEnabled = s.Users.Revision, s.Users.Enabled
	if s.Compressed() {
		m.Version, m.Compression, m.CompressedSize = compressedVersion, compression, s.CompressedSize
	}
	if s.Encrypted() {
		m.Version, m.Recipients = encryptedVersion, s.Recipients
	}
	for _, v := range s.Voters {
		m.Voters = append(m.Voters, voter(v))
	}
	return m
}

// UnmarshalJSON reads the content of a snapshot's .json file.
func (s *Snapshot) UnmarshalJSON(data []byte) error {
	var m manifest
	if err := json.Unmarshal(data, &m); err != nil {
		return err
	}
	const useNewer = "use the quorumd that made this backup, or a newer one"
	encrypted := m.Version == encryptedVersion
	switch compressed := m.Version == compressedVersion || encrypted && m.Compression != ""; {
	case m.Version != manifestVersion && !compressed && !encrypted:
		return fmt.Errorf("format %d is not supported: %s", m.Version, useNewer)
	case compressed && m.Compression != compression:
		return fmt.Errorf("the compression %.40q is not supported: %s", m.Compression, useNewer)
	case compressed != (m.CompressedSize > 0):
		return fmt.Errorf("the compressed size %d is invalid in format %d", m.CompressedSize, m.Version)
	case encrypted != (len(m.Recipients) > 0):
		return fmt.Errorf("%d recipients are invalid in format %d", len(m.Recipients), m.Version)
	case m.Cluster == 0:
		return errors.New("the cluster id is missing")
	}
	*s = Snapshot{Name: m.Name, Cluster: m.Cluster, Revision: m.Revision, Index: m.Index, Term: m.Term, Time: m.Time,
		Size: m.Size, SHA256: m.SHA256, CompressedSize: m.CompressedSize, Etcd: m.Etcd, Final: m.Final}
	s.Member, s.Confirmed, s.Manual = m.Member, m.Data == Confirmed, m.Manual
	s.HistoryChecked, s.Unasked, s.Recipients = m.HistoryChecked, m.Unasked, m.Recipients
	if m.Corrupt {
		s.Mark, s.Dispute = cmp.Or(m.Mark, MarkAlarm), m.Dispute
	}
	s.Users = model.Users{Revision: m.AuthRevision, Enabled: m.AuthEnabled}
	for _, v := range m.Voters {
		s.Voters = append(s.Voters, model.Voter(v))
	}
	return nil
}
