package record

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// version is the version of the file format. Increase it for every new field, so that an older quorumd refuses
// to read the file. Otherwise the older quorumd would save the file again without the new field. Write the
// higher version only into a record that has the new field, so that a node can go back while it has none.
//
// Each version has only added fields, so one decoder reads all earlier ones.
const version = 16

// versionWithoutDisks is the version of a record without the disks of a recovery.
const versionWithoutDisks = 15

// laterVersion is the error for a file from a later quorumd. Its value is the version of the file.
type laterVersion int

func (v laterVersion) Error() string {
	return fmt.Sprintf("the file has version %d, but this quorumd only supports version %d", int(v), version)
}

// fileRecord is the format of model.Record on disk. Ids are hexadecimal, as in etcd's tools,
// because some JSON parsers round 64-bit numbers.
type fileRecord struct {
	Version int `json:"version"`
	// Volume and VolumeShared were added in version 5 of this file format. An operator can delete the
	// lines of these fields and of the next two, which `quorumd forget volume` now does for them.
	// So each field must be one line. Other fields must follow, because JSON allows no comma after
	// the last field.
	Volume       string `json:"volume,omitempty"`
	VolumeShared bool   `json:"volume_shared,omitempty"`
	// VolumeMounts and WrongStart were added in version 11 of the file format.
	VolumeMounts model.Mounts    `json:"volume_mounts,omitempty"`
	WrongStart   *fileWrongStart `json:"wrong_etcd,omitempty"`

	Instance    string           `json:"instance"`
	Member      model.MemberID   `json:"member,omitempty"`
	Cluster     model.ClusterID  `json:"cluster,omitempty"`
	EtcdStarted bool             `json:"ran,omitempty"`
	Proposal    *fileProposal    `json:"promise,omitempty"`
	Terminating *fileTermination `json:"leaving,omitempty"`
	Endpoints   []string         `json:"endpoints,omitempty"`
	// Reboot and LastReboot were added in version 2 of the file format.
	Reboot     *fileReboot     `json:"reboot,omitempty"`
	LastReboot *fileLastReboot `json:"rebooted,omitempty"`
	// Voters and Restart were added in version 3 of the file format.
	Voters  []fileVoter  `json:"voters,omitempty"`
	Restart *fileRestart `json:"election,omitempty"`
	// SoloRestarts was added in version 4 of the file format.
	SoloRestarts *fileSoloRestarts `json:"alone,omitempty"`
	// Adopted was added in version 5 of the file format.
	Adopted bool `json:"adopted,omitempty"`
	// Recovery was added in version 6 of the file format.
	Recovery *fileRecovery `json:"recovery,omitempty"`
	// Findings was added in version 12 of the file format, and their field Copied in version 15.
	Findings model.Findings `json:"findings,omitempty"`
	// Undo was added in version 14 of the file format.
	Undo *fileUndo `json:"reboot_undo,omitempty"`
}

// fileSoloRestarts, fileReboot, fileUndo, fileLastReboot, fileTermination and fileRecovery must have the
// same fields as the corresponding types in package model. encode and decode convert between these
// types, so the package does not compile if a field is missing here.

type fileSoloRestarts struct {
	Restarts int       `json:"restarts"`
	Last     time.Time `json:"last"`
}

type fileReboot struct {
	Boot  string    `json:"boot"`
	Why   string    `json:"why"`
	Since time.Time `json:"since"`
}

type fileUndo struct {
	Boot    string `json:"boot"`
	Aborted bool   `json:"aborted,omitempty"`
}

type fileLastReboot struct {
	Boot string   `json:"boot"`
	For  []string `json:"for"`
	// Earlier was added in version 5 of the file format.
	Earlier []string `json:"earlier,omitempty"`
}

type fileRecovery struct {
	Lost       model.ClusterID    `json:"lost_cluster"`
	Terminated []model.InstanceID `json:"terminated"`
	// Abandoned was added in version 10 of the file format.
	Abandoned []model.InstanceID `json:"abandoned,omitempty"`
	Agreed    bool               `json:"agreed,omitempty"`
	Survivors []model.InstanceID `json:"survivors,omitempty"`
	End       model.LogEnd       `json:"log_end,omitzero"`
	// Committed was added in version 8 of the file format.
	Committed uint64           `json:"committed,omitempty"`
	LeftTo    model.InstanceID `json:"left_to,omitempty"`
	// Allowed was added in version 9 of the file format.
	Allowed bool `json:"allowed,omitempty"`
	// Snapshot was added in version 7 of the file format.
	Snapshot model.StoredSnapshot `json:"snapshot,omitzero"`
	// Disks was added in version 16 of the file format.
	Disks model.RecoveryDisks `json:"disks,omitzero"`
	Done  time.Time           `json:"done,omitzero"`
}

type fileProposal struct {
	GroupARN string               `json:"group_arn"`
	Members  []fileProposedMember `json:"members"`
	// Hash is a hash of the group and the members. If it does not match them, the file is damaged.
	Hash      string `json:"hash"`
	Withdrawn bool   `json:"withdrawn"`
	Committed bool   `json:"committed"`
}

type fileProposedMember struct {
	Instance model.InstanceID `json:"instance"`
	PeerURL  string           `json:"peer_url"`
}

type fileTermination struct {
	Since  time.Time `json:"since"`
	Target string    `json:"target"`
	Voters int       `json:"voters"`
}

// Encode returns the content of record.json for a record.
func Encode(r model.Record) ([]byte, error) {
	f := fileRecord{
		Version: versionWithoutDisks,
		Volume:  r.Volume.ID, VolumeShared: r.Volume.Shared, VolumeMounts: r.Volume.Mounts,
		WrongStart:   (*fileWrongStart)(r.WrongStart),
		Instance:     string(r.Instance),
		Member:       r.Member,
		Cluster:      r.Cluster,
		EtcdStarted:  r.EtcdStarted,
		Adopted:      r.Adopted,
		Endpoints:    r.Endpoints,
		Terminating:  (*fileTermination)(r.Terminating),
		Reboot:       (*fileReboot)(r.Reboot),
		LastReboot:   (*fileLastReboot)(r.LastReboot),
		SoloRestarts: (*fileSoloRestarts)(r.SoloRestarts),
		Recovery:     (*fileRecovery)(r.Recovery),
		Findings:     r.Findings,
		Undo:         (*fileUndo)(r.Undo),
	}
	if r.Recovery != nil && !r.Recovery.Disks.IsZero() {
		f.Version = version
	}
	if p := r.Proposal; p != nil {
		f.Proposal = &fileProposal{GroupARN: p.GroupARN, Hash: p.Hash(), Withdrawn: p.Withdrawn, Committed: p.Committed}
		for _, m := range p.Members {
			f.Proposal.Members = append(f.Proposal.Members, fileProposedMember(m))
		}
	}
	for _, v := range r.Voters {
		f.Voters = append(f.Voters, fileVoter(v))
	}
	f.Restart = fromRestart(r.Restart)
	data, err := json.MarshalIndent(f, "", "  ")
	return append(data, '\n'), err
}

func decode(data []byte) (model.Record, error) {
	var head struct {
		Version int `json:"version"`
	}
	if err := json.Unmarshal(data, &head); err != nil {
		return model.Record{}, fmt.Errorf("damaged file: %w", err)
	}
	switch {
	case head.Version > version:
		return model.Record{}, laterVersion(head.Version)
	case head.Version < 1:
		return model.Record{}, errors.New("damaged file: version is missing")
	}
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	var f fileRecord
	if err := dec.Decode(&f); err != nil {
		return model.Record{}, fmt.Errorf("damaged file: %w", err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return model.Record{}, errors.New("damaged file: unexpected data after the record")
	}
	r, err := f.record()
	if err != nil {
		return model.Record{}, fmt.Errorf("damaged file: %w", err)
	}
	return r, nil
}

func (f fileRecord) record() (model.Record, error) {
	r := model.Record{
		Instance:     model.InstanceID(f.Instance),
		Member:       f.Member,
		Cluster:      f.Cluster,
		EtcdStarted:  f.EtcdStarted,
		Adopted:      f.Adopted,
		Volume:       model.Volume{ID: f.Volume, Shared: f.VolumeShared, Mounts: f.VolumeMounts},
		WrongStart:   (*model.WrongStart)(f.WrongStart),
		Endpoints:    f.Endpoints,
		Terminating:  (*model.TerminationNotice)(f.Terminating),
		Reboot:       (*model.RebootRequest)(f.Reboot),
		LastReboot:   (*model.LastReboot)(f.LastReboot),
		SoloRestarts: (*model.SoloRestarts)(f.SoloRestarts),
		Recovery:     (*model.Recovery)(f.Recovery),
		Findings:     f.Findings,
		Undo:         (*model.RebootUndo)(f.Undo),
	}
	if p := f.Proposal; p != nil {
		r.Proposal = &model.Proposal{GroupARN: p.GroupARN, Withdrawn: p.Withdrawn, Committed: p.Committed}
		for _, m := range p.Members {
			r.Proposal.Members = append(r.Proposal.Members, model.ProposedMember(m))
		}
		if got := r.Proposal.Hash(); got != p.Hash {
			return model.Record{}, fmt.Errorf("hash of the proposal is %s, but must be %s", p.Hash, got)
		}
	}
	for _, v := range f.Voters {
		r.Voters = append(r.Voters, model.Voter(v))
	}
	var err error
	r.Restart, err = f.Restart.policy()
	return r, err
}
