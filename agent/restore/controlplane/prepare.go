package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore"
)

// Choice is what the operator wants to restore, after [restore.Judge] has accepted it.
type Choice struct {
	// Path is the file of a checked snapshot, and Contents describes it.
	Path     string
	Contents rebuild.Contents
	// Cluster has written the snapshot. It is 0 if that is unknown.
	Cluster model.ClusterID
	// Above is the highest revision that the backup store and this node's disk know.
	Above int64
	// Alone makes this node the only member.
	Alone bool
	// DropLeases removes all leases and their keys.
	DropLeases bool
	// Leases has those that have run out.
	Leases rebuild.Leases
}

// CheckUnused returns an error if a directory has a plan. Other nodes can already have restored that one.
func CheckUnused(dir string) error {
	if _, err := os.Lstat(filepath.Join(dir, planFile)); err != nil {
		return nil // Prepare reports a directory that it cannot write
	}
	p, err := LoadPlan(dir, time.Now())
	if err != nil {
		return fmt.Errorf("nothing was prepared, because %s has an earlier restore; %s", dir, Plan{dir: dir}.startOver())
	}
	return fmt.Errorf("nothing was prepared, because %s has the restore of %s, with the data of revision %d; %s", dir, p.PreparedAt(), p.DataRevision, p.startOver())
}

// Prepare writes a plan and its data to a directory. It changes nothing else, so etcd can be running.
func (n Node) Prepare(ctx context.Context, c Choice, dir string, now time.Time) (Plan, error) {
	lock, err := lockDir(dir)
	if err != nil {
		return Plan{}, fmt.Errorf("nothing was prepared: %w", err)
	}
	defer lock.Close() // ignore the error, because the directory was only opened for the lock
	if err := CheckUnused(dir); err != nil {
		return Plan{}, err
	}
	old, err := n.oldCluster(ctx, c)
	if err != nil {
		return Plan{}, err
	}
	highest := max(c.Contents.Revision, c.Above, old.revision)
	p := Plan{Version: planVersion, Prepared: now.UTC(), DataRevision: c.Contents.Revision, FirstRevision: model.FirstRevision(highest, now),
		Members: old.voters, Replaces: old.id, dir: dir}
	if c.DropLeases {
		p.Version, p.DropLeases = dropLeasesVersion, true
	}
	switch {
	case c.Alone:
		p.Members, p.LeftOut = []Member{n.self()}, slices.DeleteFunc(old.voters, n.isSelf)
	case !slices.ContainsFunc(old.voters, n.isSelf):
		return p, fmt.Errorf("none of the members (%s) has this node's peer URL %s: run this command on one of them, or add --alone to make this node the only member", Names(old.voters), n.self().PeerURL)
	}
	if _, err := p.Cluster(); err != nil {
		return p, fmt.Errorf("the members %s cannot form a cluster (%w): add --alone to make this node the only member", Names(p.Members), err)
	}
	if p.SHA256, err = n.saveData(ctx, c, p); err != nil {
		return p, fmt.Errorf("write %s: %w", p.dataPath(), err)
	}
	if err := p.save(); err != nil {
		return p, err
	}
	return LoadPlan(dir, now)
}

// lockDir creates and locks the directory of a plan. Otherwise two commands would both find it unused, and both succeed.
func lockDir(dir string) (*os.File, error) {
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	// Ignore other errors, because a shared file system without this lock must not prevent a restore.
	if errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		return nil, errors.Join(fmt.Errorf("another command is preparing a restore in %s: wait for its result", dir), f.Close())
	}
	return f, nil
}

// saveData copies the data to the plan's directory, without the leases that have run out, and returns its checksum.
func (n Node) saveData(ctx context.Context, c Choice, p Plan) (string, error) {
	out, err := os.CreateTemp(p.dir, "."+dataFile)
	if err != nil {
		return "", err
	}
	defer os.Remove(out.Name()) // ignore the error, because after the rename the file does not exist
	sum, err := copyFile(reserve.Guard{Data: n.DataDir}.Limit(out, p.dir), c.Path)
	if err == nil && c.Leases.EndsAny() {
		if err = c.Leases.EndIn(ctx, out); err == nil {
			sum, err = copyFile(io.Discard, out.Name())
		}
	}
	if err := errors.Join(err, out.Sync(), out.Close()); err != nil {
		return "", err
	}
	return sum, os.Rename(out.Name(), p.dataPath())
}

// Target describes this node for [restore.Judge].
func (n Node) Target() restore.Target {
	saved, _ := n.state.LoadRestore() // ignore the error, because a broken node is a reason to restore
	return restore.Target{Config: n.config, Dirs: datadir.Dirs{Data: n.DataDir}, Etcd: n.version, Saved: saved}
}

// cluster is what this node knows about the cluster that a restore replaces.
type cluster struct {
	id       model.ClusterID
	voters   []Member
	revision int64
}

// oldCluster asks etcd, else the agent's saved state, else the snapshot. The snapshot comes last, because nodes
// can have joined or left since.
func (n Node) oldCluster(ctx context.Context, c Choice) (cluster, error) {
	client, err := n.connect(n.self())
	if err != nil {
		return cluster{}, err
	}
	defer client.Close()
	// Ignore these errors, because a broken etcd or node is a reason to restore.
	health, _ := client.Probe(ctx, n.self().ClientURL)
	rec, _ := n.state.Load()
	old := cluster{id: cmp.Or(health.Cluster, rec.Cluster, c.Cluster), revision: health.Revision}
	members := c.Contents.Members
	if len(rec.Voters) > 0 {
		members = nil
		for _, v := range rec.Voters {
			members = append(members, model.Member{ID: v.Member, Name: string(v.Instance), PeerURLs: []string{v.PeerURL}})
		}
	}
	if health.Serves {
		list, err := client.Members(ctx)
		if err != nil {
			return old, err
		}
		members = list.Members
	}
	for _, m := range members {
		if !m.Learner && len(m.PeerURLs) > 0 {
			old.voters = append(old.voters, n.describe(m, old.voters))
		}
	}
	slices.SortFunc(old.voters, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return old, nil
}

// describe returns a member with a name that none of the others has, and with a client URL. kubeadm gives a
// member the same host in both URLs, and all members the same ports.
func (n Node) describe(m model.Member, others []Member) Member {
	out := Member{Name: m.Name, PeerURL: m.PeerURLs[0]}
	if out.Name == "" || slices.ContainsFunc(others, func(o Member) bool { return o.Name == out.Name }) {
		out.Name = m.ID.String() // etcd takes the real name from the manifest when it starts
	}
	switch peer, err := url.Parse(out.PeerURL); {
	case n.isSelf(out):
		out.ClientURL = n.self().ClientURL
	case len(m.ClientURLs) > 0:
		out.ClientURL = m.ClientURLs[0]
	case err == nil:
		out.ClientURL = n.clientURL.Scheme + "://" + net.JoinHostPort(peer.Hostname(), n.clientURL.Port())
	}
	return out
}
