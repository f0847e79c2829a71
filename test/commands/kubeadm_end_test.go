package commands

import (
	"os"
	"testing"

	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// TestKubeadmRestoreSavesEnd restores a single node whose last write no agent has seen. The history then has that write,
// and no gap.
func TestKubeadmRestoreSavesEnd(t *testing.T) {
	t.Parallel()
	n := newKubeadmNode(t)
	n.awaitBackups()
	n.await(cli.ExitOK, "", "kubeadm", "prepare", "--latest", "--dir", n.path("restore"))
	n.stop()
	n.put("discarded")
	n.etcd.Stop()
	running, stopped := n.path("manifests/etcd.yaml"), n.path("stopped/etcd.yaml")
	n.must(os.Mkdir(n.path("stopped"), 0o700))
	n.must(os.Rename(running, stopped))
	n.await(cli.ExitFailed, "not confirmed, nothing was changed", "kubeadm", "restore", "--dir", n.path("restore"))
	n.await(cli.ExitOK, `"changed": true`, "kubeadm", "restore", "--yes", "--dir", n.path("restore"), "--output", "json")
	n.await(cli.ExitOK, "already taken this step", "kubeadm", "restore", "--dir", n.path("restore")) // a repeat asks no question
	n.must(os.Rename(stopped, running))
	n.cluster.StartAll()
	n.start()
	n.await(cli.ExitOK, `"discarded"`, "backup", "history", "newest", "--values")
}
