package controlplane

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
)

// DefaultDir is the directory that has a plan and its data.
const DefaultDir = "/root/restore"

const (
	planFile    = "plan.json"
	dataFile    = "snapshot.db"
	planVersion = 1
	// dropLeasesVersion is the version of a plan with DropLeases. A quorumd that ignored this field would give its
	// member other data than the others have.
	dropLeasesVersion = 2
	// validFor keeps the directory of an earlier restore from passing for that of this one.
	validFor = 24 * time.Hour
)

// Plan has all that the nodes of one restore must agree on.
type Plan struct {
	Version  int       `json:"version"`
	Prepared time.Time `json:"prepared"`
	// SHA256 is the checksum of the data, and DataRevision its last revision.
	SHA256       string `json:"sha256"`
	DataRevision int64  `json:"data_revision"`
	// FirstRevision is where the new cluster begins.
	FirstRevision int64    `json:"first_revision"`
	Members       []Member `json:"members"`
	// LeftOut are the voters of the old cluster that the new one does not have.
	LeftOut []Member `json:"left_out,omitempty"`
	// Replaces is the old cluster, or 0 if that is unknown.
	Replaces model.ClusterID `json:"replaces,omitzero"`
	// Incomplete reports whether the data can lack writes of the chosen moment. Only stored plans have it, because
	// Prepare's caller refuses such data.
	Incomplete bool `json:"incomplete,omitempty"`
	// DropLeases removes all leases and their keys.
	DropLeases bool `json:"drop_leases,omitempty"`

	dir   string
	token string
}

// Member is the member on one node.
type Member struct {
	Name      string `json:"name"`
	PeerURL   string `json:"peer_url"`
	ClientURL string `json:"client_url"`
}

// Names returns the names of members as a list for a message.
func Names(members []Member) string {
	var names []string
	for _, m := range members {
		names = append(names, m.Name)
	}
	return strings.Join(names, ", ")
}

// LoadPlan reads the plan in a directory. It refuses one that is older than a day.
func LoadPlan(dir string, now time.Time) (Plan, error) {
	path := filepath.Join(dir, planFile)
	text, err := smallfile.Read(path, smallfile.MaxText)
	if errors.Is(err, fs.ErrNotExist) {
		return Plan{}, fmt.Errorf("%s does not exist: run 'quorumd kubeadm prepare' on one node, and copy its directory %s to the others", path, dir)
	}
	if err != nil {
		return Plan{}, err
	}
	sum := sha256.Sum256(text)
	p := Plan{dir: dir, token: "restored-" + hex.EncodeToString(sum[:])}
	switch err := json.Unmarshal(text, &p); {
	case err != nil:
		return p, fmt.Errorf("%s is damaged (%w): copy the directory again from the node that has prepared it", path, err)
	case p.Version != planVersion && p.Version != dropLeasesVersion:
		return p, fmt.Errorf("%s has the version %d, but this quorumd reads only %d and %d: install the same quorumd on all nodes", path, p.Version, planVersion, dropLeasesVersion)
	case len(p.Members) == 0 || p.FirstRevision <= p.DataRevision:
		return p, fmt.Errorf("%s lacks the members or the revision; %s", path, p.startOver())
	case now.Sub(p.Prepared) > validFor:
		return p, fmt.Errorf("%s is from %s, and is valid only for a day; %s", path, p.PreparedAt(), p.startOver())
	}
	return p, nil
}

// PreparedAt returns the time of the plan for a message.
func (p Plan) PreparedAt() string { return p.Prepared.UTC().Format(time.DateTime) + " UTC" }

// RemoveCommand returns the command that deletes the plan and its data. The directory can have other files.
func (p Plan) RemoveCommand() string {
	return shell.Command("rm -f", filepath.Join(p.dir, planFile), p.dataPath())
}

// RemoveCommand is [Plan.RemoveCommand] for the plan that a directory is about to get.
func RemoveCommand(dir string) string { return Plan{dir: dir}.RemoveCommand() }

func (p Plan) startOver() string {
	return "to begin a new restore with 'quorumd kubeadm prepare', first run on all nodes: " + p.RemoveCommand()
}

func (p Plan) save() error {
	text, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(p.dir, planFile), append(text, '\n'), 0o600)
}

func (p Plan) dataPath() string { return filepath.Join(p.dir, dataFile) }

// checkData returns an error unless the data is that of the plan.
func (p Plan) checkData() error {
	sum, err := copyFile(io.Discard, p.dataPath())
	if err == nil && sum != p.SHA256 {
		err = fmt.Errorf("%s does not have the checksum in %s", p.dataPath(), planFile)
	}
	if err != nil {
		return fmt.Errorf("%w: copy the whole directory again from the node that has prepared it", err)
	}
	return nil
}

// copyFile writes the content of a file to w, and returns its checksum.
func copyFile(w io.Writer, path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close() // ignore the error, because the file was only read
	hash := sha256.New()
	_, err = io.Copy(io.MultiWriter(w, hash), f)
	return hex.EncodeToString(hash.Sum(nil)), err
}

// job returns the part of a member's job that does not depend on its node.
func (p Plan) job(m Member) rebuild.Job {
	var members []string
	for _, m := range p.Members {
		members = append(members, m.Name+"="+m.PeerURL)
	}
	return rebuild.Job{Snapshot: p.dataPath(), NoChecksum: true, Name: m.Name, PeerURL: m.PeerURL, Token: p.token, Why: "restore", DropLeases: p.DropLeases,
		Together: rebuild.Together{Members: strings.Join(members, ","), Revision: p.FirstRevision, UnixMicro: p.Prepared.UnixMicro()}}
}

// Cluster returns the id of the new cluster.
func (p Plan) Cluster() (model.ClusterID, error) {
	id, _, err := p.job(p.Members[0]).IDs()
	return id, err
}
