//go:build faults && linux

package faults

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/quorumd/quorumd/test/world/processhosts"
)

// restoreSnapshot deletes the data of two of three nodes. Then it restores a snapshot with the
// commands in docs/restore.md. The first node restores the snapshot. The second node has no data,
// so it joins the restored cluster without a command. The third node still has old data, so it
// needs quorumd restore --join.
func restoreSnapshot(w *world) error {
	nodes := w.threeHosts()
	file := filepath.Join(w.Dir(), "snapshot.db")
	must(w.saveSnapshot(file))
	refused := func(h *processhosts.Host, why string, args ...string) {
		out, err := w.restore(h, args...)
		if err == nil {
			must(fmt.Errorf("quorumd restore %s succeeded, want an error with %q:\n%s", args, why, out))
		}
		if !strings.Contains(out, why) {
			must(fmt.Errorf("want an error with %q, got: %w", why, err))
		}
	}
	refused(nodes[0], "is healthy", file)
	refused(nodes[0], "which no restored cluster has replaced", "--join")
	w.writer.Stop()
	must(errors.Join(w.PowerOff(nodes[1].ID), w.PowerOff(nodes[2].ID)))
	refused(nodes[0], "may have the old data", file) // these two nodes could continue the old cluster
	must(errors.Join(w.PowerOn(nodes[2].ID), w.PowerOff(nodes[0].ID)))
	for _, h := range nodes[:2] {
		must(os.RemoveAll(h.DataDir()))
		must(w.PowerOn(h.ID))
	}
	// A restore ends if an agent of the old cluster appears during its checks.
	for _, h := range nodes {
		must(w.await("the agent to respond", func() error { _, err := h.Get(w.ctx, h.StatusURL()); return err }))
	}
	old := w.clusterID()
	_, err := w.restore(nodes[0], file)
	must(err)
	w.AllowNewCluster()
	w.startWriter()
	_, err = w.restore(nodes[2], "--join")
	must(err)
	must(w.await("the content of the snapshot", func() error {
		client, err := w.Client(w.Endpoints()...)
		if err != nil {
			return err
		}
		defer client.Close()
		got, err := client.Get(w.ctx, "saved")
		// A restore increases the revision by more than 1e9.
		if err == nil && (got.Count != 1 || got.Header.Revision < 1e9) {
			err = fmt.Errorf("etcd has %d keys from the snapshot and the revision %d, want 1 key and a revision above 1e9", got.Count, got.Header.Revision)
		}
		return err
	}))
	return w.awaitSuccessor(old)
}

// restoreOnNewNode loses all three machines. Then it restores a backup by its name on one of the
// new nodes, which has no saved state.
func restoreOnNewNode(w *world) error {
	saved := w.writtenKeys()
	_, leader := w.followers()
	name := regexp.MustCompile(`snapshots/\S+`).FindString(get(w.quorumd(w.Host(leader), "backup", "now")))
	w.writer.Stop()
	old, nodes := w.clusterID(), w.loseAll()
	w.AllowNewCluster()
	get(w.restore(nodes[0], name))
	must(w.hasKeys(saved))
	w.startWriter()
	return w.awaitSuccessor(old)
}

// loseAll loses all three machines, and returns the new ones. Their nodes wait for an operator,
// because they have no data.
func (w *world) loseAll() []*processhosts.Host {
	for _, h := range w.threeHosts() {
		must(w.Lose(h.ID))
	}
	nodes := w.threeHosts()
	for _, h := range nodes {
		must(w.awaitReason(h.ID, "ClusterMissing"))
	}
	return nodes
}

func (w *world) saveSnapshot(path string) error {
	client, err := w.Client(w.Endpoints()[0])
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := client.Put(w.ctx, "saved", "in the snapshot"); err != nil {
		return err
	}
	r, err := client.Snapshot(w.ctx)
	if err != nil {
		return err
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}

// restore runs quorumd restore on a host, with the environment of the host's agent.
func (w *world) restore(h *processhosts.Host, args ...string) (string, error) {
	environ, err := w.agentEnviron(h)
	if err != nil {
		return "", err
	}
	return w.restoreWith(environ, h, args...)
}

// agentEnviron waits until a host's agent runs, and returns its environment.
func (w *world) agentEnviron(h *processhosts.Host) (environ []byte, err error) {
	err = w.await("the agent to run", func() (err error) {
		if m := h.Machine(); m != nil {
			environ, err = os.ReadFile(fmt.Sprintf("/proc/%d/environ", m.UnitPID(processhosts.AgentUnit)))
		}
		if len(environ) == 0 {
			err = errors.Join(errors.New("the agent does not run"), err)
		}
		return err
	})
	return environ, err
}

// restoreWith is like restore, but also works while the agent is stopped.
func (w *world) restoreWith(environ []byte, h *processhosts.Host, args ...string) (string, error) {
	cmd := exec.CommandContext(w.ctx, w.Binaries().Quorumd, append([]string{"restore", "--yes", "--config", h.ConfigFile()}, args...)...)
	for v := range bytes.SplitSeq(bytes.Trim(environ, "\x00"), []byte{0}) {
		cmd.Env = append(cmd.Env, string(v))
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("quorumd restore %s: %w\n%s", args, err, out)
	}
	return string(out), err
}
