package commands

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore/controlplane"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/test/kit/frugal"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/kit/seeds"
	"github.com/quorumd/quorumd/units"
)

// kubeadmWorld is a node with a kubelet, a writer and an operator's terminals. Only the test's goroutine changes it.
type kubeadmWorld struct {
	*kubeadmNode
	rand      *rand.Rand
	client    *clientv3.Client
	terminals []*kubeadmTerminal
	// kubeletAt is when the kubelet next looks at the manifests.
	kubeletAt time.Time
	// begun is the cluster of the last restore that has said that it writes data, unless it may have been canceled.
	begun model.ClusterID
	// stopWriter returns the acknowledged values.
	stopWriter func() []string
}

// The key "newest" has had these values. Each is also the name of a snapshot that ends with it.
var kubeadmChoices = []string{"choice-first", "choice-second", "choice-none"}

func newKubeadmWorld(t *testing.T) *kubeadmWorld {
	w := &kubeadmWorld{kubeadmNode: newKubeadmNode(t), rand: seeds.Rand(t.Name())}
	var err error
	quickly := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1, MaxDelay: 50 * time.Millisecond}, MinConnectTimeout: 10 * time.Second}
	w.client, err = clientv3.New(clientv3.Config{Endpoints: []string{w.etcd.ClientURL}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithConnectParams(quickly)}})
	w.must(err)
	ctx, cancel := context.WithCancel(t.Context())
	acknowledged := make(chan []string)
	go func() { acknowledged <- w.writeUntil(ctx) }()
	w.stopWriter = sync.OnceValue(func() []string { cancel(); return <-acknowledged })
	t.Cleanup(func() {
		w.killTerminals()
		w.stopWriter()
		w.client.Close()
	})
	for _, choice := range kubeadmChoices {
		w.put(choice)
		w.must(exec.CommandContext(ctx, filepath.Join(w.cluster.Programs(), "etcdctl"), "--endpoints", w.etcd.ClientURL, "snapshot", "save", w.path(choice)).Run())
	}
	return w
}

func (w *kubeadmWorld) writeUntil(ctx context.Context) (acknowledged []string) {
	for i := 0; sleep.For(ctx, 50*time.Millisecond); i++ {
		value := fmt.Sprintf("written-%06d", i)
		if _, err := w.client.Put(ctx, "writer", value); err == nil {
			acknowledged = append(acknowledged, value)
		}
	}
	return acknowledged
}

func (w *kubeadmWorld) hasManifest() bool {
	_, err := os.Stat(w.path("manifests/etcd.yaml"))
	return err == nil
}

// kubelet follows the manifest after a delay. Like kubeadm's first node, etcd founds a cluster in an empty directory.
func (w *kubeadmWorld) kubelet() {
	if w.hasManifest() == w.etcd.Running() || time.Now().Before(w.kubeletAt) {
		return
	}
	w.look()
	if w.etcd.Running() {
		w.t.Log("the kubelet stops etcd")
		w.etcd.Stop()
	} else {
		w.t.Log("the kubelet starts etcd")
		w.etcd.StartNew(w.etcd)
	}
	w.kubeletAt = time.Now().Add(200 * time.Millisecond)
	w.look()
}

// pass lets time pass while the operator types nothing.
func (w *kubeadmWorld) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		w.kubelet()
	}
}

// reboot kills all processes. What they have written stays, so it is no power cut.
func (w *kubeadmWorld) reboot(startsAgent bool) {
	w.t.Logf("reboot; the agent starts again: %t", startsAgent)
	w.killTerminals()
	w.look()
	_ = w.KillUnit(units.AgentUnit, syscall.SIGKILL) // it fails if the agent does not run
	w.stop()
	w.etcd.Kill()
	w.must(os.WriteFile(w.BootIDFile(), fmt.Appendf(nil, "%08x-0000-4000-8000-000000000000\n", rand.Uint32()), 0o600))
	if startsAgent {
		w.start()
	}
}

// kubeadmTerminal has one running command line.
type kubeadmTerminal struct {
	text   string
	cmd    *exec.Cmd
	lines  chan string
	output string
	// seen has the states of the node while the command ran.
	seen []kubeadmState
}

func (c *kubeadmTerminal) signal(s syscall.Signal) { _ = syscall.Kill(-c.cmd.Process.Pid, s) } // it can have ended

func (w *kubeadmWorld) killTerminals() {
	for _, c := range w.terminals {
		c.signal(syscall.SIGKILL)
	}
}

// begin types a line into a new terminal.
func (w *kubeadmWorld) begin(text string) *kubeadmTerminal {
	c := &kubeadmTerminal{text: text, cmd: exec.Command("bash", "-c", text), lines: make(chan string, 1000)}
	c.cmd.Stdin = strings.NewReader("yes\n") // for an advised command
	c.cmd.Dir, c.cmd.Env = w.dir, append(frugal.Env("PATH="+os.Getenv("PATH")), w.env...)
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := c.cmd.StdoutPipe()
	w.must(err)
	c.cmd.Stderr = c.cmd.Stdout
	w.look()
	c.seen = []kubeadmState{w.state()}
	w.must(c.cmd.Start())
	w.terminals = append(w.terminals, c)
	w.t.Logf("[%d] $ %s", c.cmd.Process.Pid, text)
	go func() {
		defer close(c.lines)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.lines <- lines.Text()
		}
	}()
	return c
}

// read waits for the next line of a command. It returns false if the command has ended instead.
func (w *kubeadmWorld) read(c *kubeadmTerminal) bool {
	const limit = 2 * time.Minute
	for late := time.After(limit); ; {
		select {
		case line, ok := <-c.lines:
			c.output += line + "\n"
			return ok
		case <-time.After(10 * time.Millisecond):
			w.kubelet()
		case <-late:
			result.Fatal(w.t, fmt.Errorf("%s ends: %w\n%s", c.text, result.NotWithin(limit), c.output))
		}
	}
}

// end waits for a command, judges its success, and returns its exit code.
func (w *kubeadmWorld) end(c *kubeadmTerminal) int {
	for w.read(c) {
	}
	_ = c.cmd.Wait() // the exit code has the result
	code := c.cmd.ProcessState.ExitCode()
	w.look()
	w.terminals = slices.DeleteFunc(w.terminals, func(other *kubeadmTerminal) bool { return other == c })
	w.t.Logf("[%d] exits with %d\n%.900s", c.cmd.Process.Pid, code, strings.TrimSpace(c.output))
	w.judge(c, code)
	return code
}

func (w *kubeadmWorld) mustType(lines ...string) {
	for _, text := range lines {
		if code := w.end(w.begin(text)); code != cli.ExitOK {
			w.t.Fatalf("%s exits with %d", text, code)
		}
	}
}

// kubeadmData is one copy of the data. It is zero if the copy does not exist.
type kubeadmData struct {
	cluster model.ClusterID
	// choice is empty in a cluster that began without data.
	choice string
}

// kubeadmState is what the test sees of a node. It never reads the state of the agent or of a command.
type kubeadmState struct {
	prepared, disk, served kubeadmData
	runs                   bool
}

// state leaves out what etcd serves, because that needs a wait.
func (w *kubeadmWorld) state() kubeadmState {
	data, _ := datadir.Inspect(datadir.Dirs{Data: w.etcd.Dir}) // a command can be moving it
	s := kubeadmState{runs: w.etcd.Running(), disk: kubeadmData{data.Cluster, lastChoice(filepath.Join(w.etcd.Dir, "member/snap/db"))}}
	if p, err := controlplane.LoadPlan(w.path("restore"), time.Now()); err == nil {
		s.prepared.cluster, _ = p.Cluster()
		s.prepared.choice = lastChoice(w.path("restore/snapshot.db"))
	}
	return s
}

// served waits for a running etcd, and returns what a client reads.
func (w *kubeadmWorld) served() (d kubeadmData) {
	for end := time.Now().Add(time.Minute); w.etcd.Running() && time.Now().Before(end); {
		ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Second)
		resp, err := w.client.Get(ctx, "newest")
		if cancel(); err == nil {
			for _, kv := range resp.Kvs {
				d.choice = string(kv.Value)
			}
			return kubeadmData{model.ClusterID(resp.Header.ClusterId), d.choice}
		}
	}
	return d
}

var awaitsService = regexp.MustCompile(`wait (started|restored)`)

// look notes the state for each running command. The test calls it around each change that it makes.
func (w *kubeadmWorld) look() {
	s := w.state()
	for _, c := range w.terminals {
		if awaitsService.MatchString(c.text) {
			s.served = w.served()
		}
		c.seen = append(c.seen, s)
	}
}

func lastChoice(database string) (last string) {
	data, _ := os.ReadFile(database) // a missing file has no value
	for _, choice := range kubeadmChoices {
		if bytes.Contains(data, []byte(choice)) {
			last = choice
		}
	}
	return last
}

// checkNothingDeleted looks for each acknowledged write in the logs of the member and of the archives.
func (w *kubeadmWorld) checkNothingDeleted() {
	acknowledged := w.stopWriter()
	var logs []byte
	w.must(filepath.WalkDir(filepath.Dir(w.etcd.Dir), func(path string, _ fs.DirEntry, _ error) error {
		if filepath.Ext(path) != ".wal" {
			return nil
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		head, err := io.ReadAll(io.LimitReader(f, 2<<20)) // the rest is reserved space
		logs = append(logs, bytes.TrimRight(head, "\x00")...)
		return err
	}))
	for _, value := range append(acknowledged, kubeadmChoices...) {
		if !bytes.Contains(logs, []byte(value)) {
			w.t.Fatalf("neither the member nor an archive has the acknowledged write %s", value)
		}
	}
	w.t.Logf("all %d acknowledged writes are on the disk", len(acknowledged))
}
