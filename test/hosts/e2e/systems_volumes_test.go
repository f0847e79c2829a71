//go:build e2e && systems && linux

package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/test/world/distros"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

var volumesReport = flag.String("volumes-report", "", "file to which TestVolumeFigures writes its figures as JSON")

// TestSystemsVolumes does on Fedora CoreOS what TestSystemsTrial does on Flatcar.
func TestSystemsVolumes(t *testing.T) {
	f := newIssued(t, Config{System: distros.FedoraCoreOS, Volumes: true, Provision: raiseOOMScore, UserData: func(f *Fleet) []byte { return f.initUserData("") }})
	f.Settle(f.Within(forBootstrap))
	f.step("the nodes run as the user data says", time.Minute, f.checkNodes)
	f.step("a machine loses its power, and boots without the agent", forOneChange, f.bootVolumeAlone)
	f.step("one member is cut off, and the two others end", 2*forOneChange, f.loseWriters)
}

// volumeFigures are the samples for test/bench. The durations are seconds.
type volumeFigures struct {
	// Join and IdleCalls are without volumes, and with them.
	Join      [2][]float64
	IdleCalls [2]int
	// LoseTwo and LoseAll are the time from the last termination to the first write, without the launches.
	LoseTwo, LoseAll []float64
}

// TestVolumeFigures measures a fleet without volumes and one with them. They run side by side, so that other load
// affects both.
func TestVolumeFigures(t *testing.T) {
	const samples = 5
	var v volumeFigures
	var fleets sync.WaitGroup
	for i, name := range []string{"without", "with"} {
		measure := func(t *testing.T) {
			f := New(t, Config{Volumes: i == 1, UsualLog: true})
			f.Settle(f.Within(forBootstrap))
			v.IdleCalls[i] = f.countIdleCalls()
			for range samples {
				f.step("a node is replaced", forOneChange, func(ctx context.Context) { v.Join[i] = append(v.Join[i], f.timeJoin(ctx)) })
			}
			for range i * (samples/2 + 1) {
				f.step("two machines end", 2*forOneChange, func(ctx context.Context) { v.LoseTwo = append(v.LoseTwo, f.timeRecovery(ctx, f.loseWriters)) })
				f.step("all machines end", 2*forOneChange, func(ctx context.Context) { v.LoseAll = append(v.LoseAll, f.timeRecovery(ctx, f.loseAllWithVolumes)) })
			}
		}
		fleets.Go(func() { t.Run(name, measure) })
	}
	fleets.Wait()
	report, err := json.Marshal(v)
	if t.Logf("%s", report); err == nil && *volumesReport != "" {
		err = os.WriteFile(*volumesReport, report, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (f *Fleet) countIdleCalls() (n int) {
	time.Sleep(2 * time.Minute) // the agents have more work after their start
	f.Cloud.ResetCalls()
	time.Sleep(*idleFor)
	for _, c := range f.Cloud.Calls() {
		if c.Service != "imds" {
			f.t.Logf("the idle agent of %s has called %s", c.Instance, c.Action)
			n++
		}
	}
	return n
}

// timeJoin replaces a node, and returns the time from the launch of the new instance to the termination of the old
// one. It leaves out the start of the new etcd, which takes either 0.1 s or 7 s.
func (f *Fleet) timeJoin(ctx context.Context) float64 {
	seen, old := len(f.Cloud.Events()), f.followers(ctx)[0]
	f.must(f.Cloud.TerminateInGroup(old, false))
	running, err := f.AwaitEvent(ctx, seen, fakeaws.BecameRunning, "")
	f.must(err)
	left, err := f.AwaitEvent(ctx, seen, fakeaws.BecameShuttingDown, old)
	f.must(err)
	at := func(property string) time.Duration {
		d, err := time.ParseDuration(f.exec(ctx, f.Host(running.Instance), "systemctl", "show", "--value", "--property="+property, etcdUnit) + "us")
		f.must(err)
		return d
	}
	return (left.At.Sub(running.At) - (at("ActiveEnterTimestampMonotonic") - at("ExecMainStartTimestampMonotonic"))).Seconds()
}

// timeRecovery returns the time to the first write after a loss. It begins when AWS has ended its own work: the
// termination of the lost instances, and the launch of the new ones.
func (f *Fleet) timeRecovery(ctx context.Context, lose func(context.Context)) float64 {
	seen := len(f.Cloud.Events())
	written := make(chan time.Time, 1)
	go func() {
		_, _ = f.AwaitEvent(ctx, seen, fakeaws.BecameTerminated, "") // it fails only when ctx ends
		written <- f.firstWrite(ctx)
	}()
	lose(ctx)
	first, terminated := <-written, f.Since(seen, fakeaws.BecameTerminated)
	f.must(context.Cause(ctx))
	from := terminated[len(terminated)-1].At
	for _, e := range f.Since(seen, fakeaws.BecameRunning) {
		if e.At.After(from) && e.At.Before(first) {
			from = e.At
		}
	}
	return first.Sub(from).Seconds()
}

// firstWrite returns when any member first accepts a write. It uses HTTP, because an etcd client takes seconds to
// find a new member.
func (f *Fleet) firstWrite(ctx context.Context) time.Time {
	client := http.Client{Transport: &http.Transport{DialContext: f.Lab.Dial, DisableKeepAlives: true}, Timeout: 500 * time.Millisecond}
	for sleep.For(ctx, 100*time.Millisecond) {
		for _, url := range f.Endpoints() {
			resp, err := client.Post(url+"/v3/kv/put", "application/json", strings.NewReader(`{"key": "Zmlyc3Q="}`))
			if err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK {
				return time.Now()
			}
		}
	}
	return time.Time{}
}
