package controlplane

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/member/kubeadm"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
)

// Node is this node of the control plane.
type Node struct {
	etcdPod
	// Flags are those that a further command needs to find this node's files.
	Flags  []string
	config config.Config
	state  record.Store
	// running is the directory whose manifests the kubelet runs. The operator moves them to stopped.
	running, stopped string
}

// etcdPod has the settings of etcd that a manifest gives it.
type etcdPod struct {
	manifest string
	name     string
	// DataDir is the path on the host.
	DataDir   string
	peerURLs  []string
	clientURL *url.URL
	// version is empty if the name of the image does not show it.
	version string
	// user is the id of the user that runs etcd.
	user int
}

// ReadNode reads etcd's manifest, also if the operator has moved it to the directory "stopped". Only the
// credentials and the agent's directory come from the configuration, which can be older than the manifest.
func ReadNode(manifest string, cfg config.Config) (n Node, err error) {
	n = Node{config: cfg, state: record.Store{Dir: cfg.StateDir}, running: filepath.Dir(manifest), stopped: stoppedDir(manifest)}
	if manifest, err = locate(manifest); err != nil {
		return n, err
	}
	n.etcdPod, err = readEtcdPod(manifest)
	return n, err
}

func stoppedDir(manifest string) string { return filepath.Join(filepath.Dir(manifest), "../stopped") }

// locate returns where a manifest is now.
func locate(manifest string) (string, error) {
	for _, path := range []string{manifest, filepath.Join(stoppedDir(manifest), filepath.Base(manifest))} {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return path, err
		}
	}
	return "", fmt.Errorf("%s does not exist, and is not in %s either: run this command on a node of the control plane, or name etcd's manifest with --manifest", manifest, stoppedDir(manifest))
}

var imageVersion = regexp.MustCompile(`:v?(3\.\d+\.\d+)[^/]*$`)

func readEtcdPod(manifest string) (etcdPod, error) {
	c, err := kubeadm.ReadContainer(manifest, "etcd")
	if err != nil {
		return etcdPod{}, err
	}
	for _, option := range []string{"config-file", "wal-dir"} {
		if c.Option(option) != "" {
			return etcdPod{}, fmt.Errorf("%s: etcd has the option --%s, which quorumd does not support without a unit", manifest, option)
		}
	}
	for _, option := range []string{"name", "data-dir", "initial-advertise-peer-urls", "advertise-client-urls"} {
		if c.Option(option) == "" {
			return etcdPod{}, fmt.Errorf("%s: etcd lacks the option --%s, which kubeadm always sets", manifest, option)
		}
	}
	p := etcdPod{manifest: manifest, name: c.Option("name"), user: c.User(), peerURLs: strings.Split(c.Option("initial-advertise-peer-urls"), ",")}
	var mounted bool
	if p.DataDir, mounted = c.OnHost(c.Option("data-dir")); !mounted {
		return p, fmt.Errorf("%s: etcd's option --data-dir has %s, which is on no volume of the type hostPath", manifest, c.Option("data-dir"))
	}
	first, _, _ := strings.Cut(c.Option("advertise-client-urls"), ",")
	if p.clientURL, err = url.Parse(first); err != nil || p.clientURL.Port() == "" {
		return p, fmt.Errorf("%s: etcd's option --advertise-client-urls has %q, but must have a URL with a host and a port", manifest, first)
	}
	if found := imageVersion.FindStringSubmatch(c.Image()); found != nil {
		p.version = found[1]
	}
	return p, nil
}

// manifestsOf returns the manifests in a directory that have a container with a name. Like the kubelet, it
// reads each file whose name does not begin with a dot. A file with kubeadm's name for that container counts even
// if quorumd cannot read it, because the kubelet possibly can.
func manifestsOf(container, dir string) (paths []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		_, err := kubeadm.ReadContainer(path, container)
		if hasIt := err == nil || e.Name() == container+".yaml"; hasIt && !strings.HasPrefix(e.Name(), ".") {
			paths = append(paths, path)
		}
	}
	return paths
}

// checkManifestsMoved returns an error if the kubelet can start etcd or the API server.
func (n Node) checkManifestsMoved() error {
	left := slices.Concat(manifestsOf("etcd", n.running), manifestsOf("kube-apiserver", n.running))
	if len(left) == 0 {
		return nil
	}
	return fmt.Errorf("the kubelet still runs %s; to stop the control plane on this node, run: %s", strings.Join(left, " and "), n.stopCommand())
}

func (n Node) stopCommand() string {
	return shell.Command("mkdir -p", n.stopped) + " && " + moveAll(n.running, n.stopped)
}

// checkManifestsBack returns an error if the kubelet cannot start etcd.
func (n Node) checkManifestsBack() error {
	if len(manifestsOf("etcd", n.running)) > 0 {
		return nil
	}
	if saved, _ := n.loadPhase(); saved.Phase.Holds() { // a start could found an empty cluster
		return fmt.Errorf("%s has no manifest for etcd, and a restore has not finished; to see the next step, run: quorumd status", n.running)
	}
	return fmt.Errorf("%s has no manifest for etcd; to start the control plane on this node, run: %s", n.running, n.StartCommand())
}

// StartCommand returns the command with which the operator starts the control plane again.
func (n Node) StartCommand() string { return moveAll(n.stopped, n.running) }

func moveAll(from, to string) string { return "mv " + shell.Quote(from) + "/* " + shell.Quote(to+"/") }

// checkCopies returns an error if the kubelet could start etcd from a second manifest, without the restored data.
func (n Node) checkCopies() error {
	for _, path := range manifestsOf("etcd", n.stopped) {
		other, err := readEtcdPod(path)
		if err != nil || other.DataDir != n.DataDir || !slices.Equal(other.peerURLs, n.peerURLs) {
			return fmt.Errorf("%s and %s give etcd different directories or URLs, and the kubelet would run either one: keep the right one as %s, and move the other one out of that directory",
				n.manifest, path, filepath.Base(n.manifest))
		}
	}
	return nil
}

// apiServer returns the address of this node's kube-apiserver, or "" if the node has none.
func (n Node) apiServer() string {
	for _, path := range slices.Concat(manifestsOf("kube-apiserver", n.running), manifestsOf("kube-apiserver", n.stopped)) {
		if c, err := kubeadm.ReadContainer(path, "kube-apiserver"); err == nil {
			// Without a host, or with 0.0.0.0, a connection goes to this machine.
			return net.JoinHostPort(c.Flag("bind-address"), cmp.Or(c.Flag("secure-port"), "6443"))
		}
	}
	return ""
}

func (n Node) dirs() datadir.Dirs { return datadir.Dirs{Data: n.DataDir} }

// data returns the ids in etcd's directory. They are zero for damaged data, which is a reason to restore.
func (n Node) data() model.Data {
	data, _ := datadir.Inspect(n.dirs())
	return data
}

func (n Node) database() string { return datadir.DatabaseIn(n.DataDir) }

// self returns this node's member as its manifest describes it.
func (n Node) self() Member {
	return Member{Name: n.name, PeerURL: n.peerURLs[0], ClientURL: n.clientURL.String()}
}

func (n Node) isSelf(m Member) bool { return slices.Contains(n.peerURLs, m.PeerURL) }

// connect returns a client for some members.
func (n Node) connect(members ...Member) (*etcd.Client, error) {
	e := n.config.Etcd
	certs, err := member.NewCertSets(e, nil)
	if err != nil {
		return nil, err
	}
	var urls []string
	for _, m := range members {
		urls = append(urls, m.ClientURL)
	}
	certs.Client.AddMemberURLs(urls...)
	client, err := etcd.New(etcd.Config{Cluster: cmp.Or(n.config.Cluster, "command"), Self: model.Self{Instance: "command"}, TLS: certs.Client,
		Username: e.Username, PasswordFile: e.PasswordFile})
	if err == nil {
		client.SetEndpoints(urls)
	}
	return client, err
}
