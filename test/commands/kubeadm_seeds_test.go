package commands

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/test/kit/result"
)

var kubeadmSeeds = flag.Int("kubeadm-seeds", 1, "number of seeds of TestKubeadmSeeds")

// The steps of docs/kubernetes.md, in the lab's directory.
const (
	kubeadmForget   = "rm -f restore/plan.json restore/snapshot.db"
	kubeadmPrepare  = "quorumd kubeadm prepare --dir restore "
	kubeadmStop     = "mkdir -p stopped; mv manifests/* stopped/ || true"
	kubeadmStopped  = "quorumd kubeadm wait stopped"
	kubeadmRestore  = "quorumd kubeadm restore --yes --dir restore"
	kubeadmCancel   = "quorumd kubeadm restore --cancel"
	kubeadmStart    = "mv stopped/* manifests/"
	kubeadmStarted  = "quorumd kubeadm wait started"
	kubeadmRestored = "quorumd kubeadm wait restored --dir restore"
	// briefly ends a wait for a step that the operator has undone.
	briefly = " --timeout 4s"
)

// TestKubeadmSeeds lets a careless operator restore twice. Each time, quorumd status must lead to the chosen data.
// Each acknowledged write must stay on the disk, and each exit code 0 must be true.
func TestKubeadmSeeds(t *testing.T) {
	t.Parallel()
	for seed := range *kubeadmSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			w := newKubeadmWorld(t)
			for range 2 {
				manual := []string{kubeadmForget, w.anyPrepare(), kubeadmStop, kubeadmStopped + briefly, kubeadmRestore, kubeadmStart, kubeadmRestored + briefly}
				for _, step := range manual[:len(manual)-w.rand.IntN(3)] {
					w.typeCarelessly(step)
					for w.rand.IntN(3) == 0 {
						w.typeCarelessly(w.anyStep(step))
					}
				}
				w.beginRestore()
				w.followStatus()
			}
			w.checkNothingDeleted()
		})
	}
}

// TestKubeadmEachLine ends a restore at each line that it prints. To save time, etcd starts only after the last one.
func TestKubeadmEachLine(t *testing.T) {
	t.Parallel()
	w := newKubeadmWorld(t)
	w.stop()
	w.mustType(kubeadmStop, kubeadmStopped)
	for line, exists := 1, true; exists; line++ {
		for i, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
			w.mustType(kubeadmForget, w.prepare(kubeadmChoices[i]))
			exists = w.typeUntil(kubeadmRestore, line, func(c *kubeadmTerminal) { c.signal(signal) })
			if s := w.state(); w.begun == s.prepared.cluster {
				lines, _ := w.status()
				if advisesRepeat := strings.HasPrefix(lines.Command, "quorumd kubeadm restore"); !advisesRepeat && w.state().disk != s.prepared {
					t.Fatalf("after the signal %q at line %d, the status does not advise a repeat: %+v", signal, line, lines)
				}
			}
			w.mustType(kubeadmRestore)
		}
	}
	// Go back to the data from before all these restores, as the manual says.
	original := "archived-" + kubeadmChoices[2]
	w.must(os.Symlink(datadir.Archives(w.etcd.Dir)[0], w.path(original)))
	w.mustType(kubeadmForget, w.prepare(original), kubeadmRestore)
	w.followStatus()
	w.checkNothingDeleted()
}

// TestKubeadmPreparesAtOnce chooses different data in two terminals. A hanging etcd keeps both commands running.
func TestKubeadmPreparesAtOnce(t *testing.T) {
	t.Parallel()
	w := newKubeadmWorld(t)
	w.stop()
	w.etcd.Pause()
	first, second := w.begin(w.prepare(kubeadmChoices[0])), w.begin(w.prepare(kubeadmChoices[1]))
	if a, b := w.end(first), w.end(second); (a == cli.ExitOK) == (b == cli.ExitOK) {
		t.Errorf("the commands exit with %d and %d, want exactly one success", a, b)
	}
}

// prepare returns the command for some data. After a restore, all that the test has is from an earlier cluster.
func (w *kubeadmWorld) prepare(data string) string {
	if len(datadir.Archives(w.etcd.Dir)) > 0 {
		return kubeadmPrepare + "--other-cluster " + data
	}
	return kubeadmPrepare + data
}

func (w *kubeadmWorld) anyPrepare() string { return w.prepare(kubeadmChoices[w.rand.IntN(2)]) }

// anyStep prefers the step that the operator has just typed.
func (w *kubeadmWorld) anyStep(last string) string {
	all := []string{last, last, last, kubeadmForget, w.anyPrepare(), kubeadmStop, kubeadmStopped + briefly, kubeadmRestore, kubeadmCancel, kubeadmCancel,
		kubeadmStart, kubeadmStart, kubeadmStarted + briefly, kubeadmRestored + briefly, "quorumd status"}
	return all[w.rand.IntN(len(all))]
}

// typeUntil calls fault when a command has printed some lines. It returns false if the command has fewer.
func (w *kubeadmWorld) typeUntil(text string, lines int, fault func(*kubeadmTerminal)) bool {
	c := w.begin(text)
	for lines > 0 && w.read(c) {
		lines--
	}
	if lines == 0 {
		fault(c)
	}
	w.end(c)
	return lines == 0
}

func (w *kubeadmWorld) typeCarelessly(step string) {
	w.kubeletAt = time.Now().Add(time.Duration(w.rand.IntN(3)) * 150 * time.Millisecond)
	switch fault, line := w.anyFault(step), w.rand.IntN(8); {
	case step == kubeadmRestore, strings.HasPrefix(step, kubeadmPrepare):
		w.typeUntil(step, line, fault)
	case line < 4:
		w.typeUntil(step, line/2, fault)
	default:
		w.end(w.begin(step))
	}
	w.pass(time.Duration(w.rand.IntN(4)/3) * time.Second)
}

// anyFault makes all its choices at once, so that they do not depend on the timing.
func (w *kubeadmWorld) anyFault(step string) func(*kubeadmTerminal) {
	kind, startsAgent, first, second := w.rand.IntN(5), w.rand.IntN(2) == 0, w.anyStep(step), w.anyStep(step)
	return func(c *kubeadmTerminal) {
		switch kind {
		case 0:
			c.signal(syscall.SIGINT)
		case 1:
			c.signal(syscall.SIGKILL)
		case 2:
			w.reboot(startsAgent)
		case 3: // two terminals at once
			w.end(w.begin(first))
		case 4: // the command is slow, and the operator goes on
			c.signal(syscall.SIGSTOP)
			w.end(w.begin(first))
			w.pass(500 * time.Millisecond)
			w.end(w.begin(second))
			c.signal(syscall.SIGCONT)
		}
	}
}

// beginRestore takes the manual's steps until a restore writes the prepared data. No node knows the wish before that.
func (w *kubeadmWorld) beginRestore() {
	prepare, line, startsTooEarly := w.anyPrepare(), 2+w.rand.IntN(3), w.rand.IntN(2) == 0
	if s := w.state(); s.prepared.choice != "" && s.prepared.cluster == w.begun {
		return
	}
	w.mustType(kubeadmForget, prepare, kubeadmStop, kubeadmStopped)
	w.typeUntil(kubeadmRestore, line, func(c *kubeadmTerminal) { c.signal(syscall.SIGKILL) })
	if startsTooEarly {
		w.mustType(kubeadmStart, kubeadmStarted)
	}
}

func (w *kubeadmWorld) status() (peer.Cluster, int) {
	out, code := w.quorumd("status", "--output", "json")
	var r struct{ Cluster peer.Cluster }
	if json.Unmarshal([]byte(out), &r) != nil {
		r.Cluster.Text = out
	}
	return r.Cluster, code
}

// asksForManifest matches the agent's advice for an etcd that the operator has stopped.
var asksForManifest = regexp.MustCompile(`unless you have stopped it|etcd.yaml must be in`)

// followStatus does only what quorumd status says, until etcd is healthy.
func (w *kubeadmWorld) followStatus() {
	const limit = 3 * time.Minute
	want, last := w.state().prepared, ""
	for end := time.Now().Add(limit); time.Now().Before(end); w.pass(300 * time.Millisecond) {
		lines, code := w.status()
		if said := fmt.Sprintf("status exits with %d: %s\ndo: %s: %s", code, lines.Text, lines.Do, lines.Command); said != last {
			w.t.Log(said)
			last = said
		}
		switch {
		case code == cli.ExitOK && w.etcd.Running() && w.hasManifest():
			if got := w.served(); got != want {
				w.t.Fatalf("the status is OK, but etcd serves %+v, and the operator has chosen %+v", got, want)
			}
			w.mustType(kubeadmRestored)
			return
		case strings.Contains(lines.Text, "the agent is not running"):
			w.start()
		case asksForManifest.MatchString(lines.Do) && !w.hasManifest():
			w.mustType(kubeadmStart)
		case lines.Command != "":
			w.end(w.begin(lines.Command))
		}
	}
	result.Fatal(w.t, fmt.Errorf("following the status gives a healthy etcd: %w\n%s", result.NotWithin(limit), last))
}

// judge fails the test if a command has succeeded, and what it promises was never true while it ran.
func (w *kubeadmWorld) judge(c *kubeadmTerminal, code int) {
	commands := strings.Split(c.text, " && ")
	last := commands[len(commands)-1]
	isReported := func(d kubeadmData) bool {
		wasPrepared := slices.ContainsFunc(c.seen, func(s kubeadmState) bool { return s.prepared == d })
		return wasPrepared && d.choice != "" && strings.Contains(c.output, "new cluster "+d.cluster.String())
	}
	promise := func(kubeadmState) bool { return true }
	switch {
	case last == kubeadmCancel:
		promise = func(s kubeadmState) bool { return s.disk.choice != "" && s.disk != s.prepared }
		if code != cli.ExitFailed {
			w.begun = 0
		}
	case strings.HasPrefix(last, "quorumd kubeadm restore"):
		promise = func(s kubeadmState) bool { return isReported(s.disk) && !s.runs }
		if strings.Contains(c.output, "writing the data") {
			w.begun = c.seen[0].prepared.cluster
		}
	case strings.HasPrefix(last, kubeadmPrepare):
		promise = func(s kubeadmState) bool {
			return s.prepared.choice != "" && strings.HasSuffix(last, s.prepared.choice)
		}
	case strings.HasPrefix(last, kubeadmStopped):
		promise = func(s kubeadmState) bool { return !s.runs }
	case strings.HasPrefix(last, kubeadmStarted):
		promise = func(s kubeadmState) bool { return s.served.cluster != 0 }
	case strings.HasPrefix(last, "quorumd kubeadm wait restored"):
		promise = func(s kubeadmState) bool { return isReported(s.served) }
	case last == "quorumd status": // the agent needs a moment to see a stop, but a node without its data is never OK
		promise = func(s kubeadmState) bool { return s.disk.choice != "" }
	}
	if code == cli.ExitOK && !slices.ContainsFunc(c.seen, promise) {
		w.t.Fatalf("%s exits with 0, but the node was only in these states: %+v", c.text, slices.Compact(c.seen))
	}
}
