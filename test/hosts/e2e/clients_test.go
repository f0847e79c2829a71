//go:build e2e && systems && linux

package e2e

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/clients"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

var stages = flag.String("stages", "", "the stages of TestClients or TestSystemsChange to run, separated by commas (default: all)")

// stage is one change of the cluster while the clients work.
type stage struct {
	name string
	run  func(*applications, context.Context)
	// outage reports whether etcd accepts no writes for a while.
	outage bool
}

// The reboots follow the recovery, because Patroni could then know only lost and rebooting members.
var allStages = []stage{
	{name: "certificates", run: (*applications).renewCertificates},
	{name: "replacement", run: (*applications).replaceAll},
	{name: "defrag", run: (*applications).defragAll},
	{name: "recovery", run: (*applications).recoverFromLoss, outage: true},
	{name: "reboots", run: (*applications).rebootAll},
	{name: "steady", run: (*applications).staySteady},
}

// TestClients runs real clients with the settings of docs/clients.md while the cluster changes. They know only the
// DNS name of a cluster with TLS and authentication.
//
// After each stage, each client must write again, and every acknowledged write must exist. No client may restart,
// except kube-scheduler during the recovery. PostgreSQL must stay primary, unless Patroni's log shows the fault of
// Patroni 4.0 that the page describes.
func TestClients(t *testing.T) {
	selected := selectStages(t)
	page, err := clients.ReadPage()
	if err != nil {
		t.Fatal(err)
	}
	f := newIssued(t, Config{NewAddresses: true, Provision: addUpdateService, Agent: "certificates: {ca: " + caParameter + "}\n" + page.Endpoint})
	a := &applications{Fleet: f, page: page}
	ctx := f.Within(forBootstrap + 5*time.Minute) // the first run also builds the Go program
	a.boot(ctx)
	f.Settle(ctx)
	a.fillLog(ctx)
	if selected[0].name == "certificates" {
		a.issueCertificates(ctx, firstLifetime)
	} else {
		a.issueCertificates(ctx, time.Hour+*steadyFor)
	}
	a.start(ctx)
	for _, s := range selected {
		f.step(s.name, 2*forOneChange+*steadyFor, func(ctx context.Context) {
			s.run(a, ctx)
			f.Settle(ctx)
			a.check(s)
			a.checkNothingRelayed(ctx, s)
		})
	}
}

func selectStages(t *testing.T) []stage {
	if *stages == "" {
		return allStages
	}
	names := strings.Split(*stages, ",")
	selected := slices.DeleteFunc(slices.Clone(allStages), func(s stage) bool { return !slices.Contains(names, s.name) })
	if len(selected) != len(names) {
		t.Fatalf("invalid stages %q: must be some of certificates, replacement, defrag, recovery, reboots and steady", *stages)
	}
	return selected
}

// withEtcd calls use with a client that has the role root.
func (a *applications) withEtcd(use func(*clientv3.Client)) {
	client, err := a.Client(a.Endpoints()...)
	a.must(err)
	defer client.Close()
	use(client)
}

// oldEntries is the number of log entries before the clients log in. A new cluster that begins at
// index 1 must not reach the index in their tokens during the test.
const oldEntries = 4000

func (a *applications) fillLog(ctx context.Context) {
	a.withEtcd(func(client *clientv3.Client) {
		errs := make(chan error)
		const writers = 100
		for range writers {
			go func() {
				var err error
				for n := 0; n < oldEntries/writers && err == nil; n++ {
					_, err = client.Put(ctx, "old", "")
				}
				errs <- err
			}()
		}
		for range writers {
			a.must(<-errs)
		}
	})
}

// replaceAll replaces the nodes like an instance refresh.
func (a *applications) replaceAll(ctx context.Context) {
	for _, old := range a.Instances() {
		seen := len(a.Cloud.Events())
		a.must(a.Cloud.TerminateInGroup(old.ID, false))
		_, err := a.AwaitEvent(ctx, seen, fakeaws.InService, "")
		a.must(err)
		a.until(ctx, "the member of "+old.ID+" to be removed", func(ctx context.Context) error {
			members, err := a.Members(ctx)
			if err == nil && members[old.ID] != nil {
				err = fmt.Errorf("the members are %s", members)
			}
			return err
		})
	}
}

// defragAll defragments databases that have some data to copy.
func (a *applications) defragAll(ctx context.Context) {
	a.withEtcd(func(client *clientv3.Client) {
		for n := range 100 {
			_, err := client.Put(ctx, fmt.Sprint("large/", n), strings.Repeat("x", 200<<10))
			a.must(err)
		}
	})
	if out := a.onMember(ctx, "quorumd defrag --all"); strings.Count(out, ": done") != 3 {
		a.t.Errorf("quorumd defrag --all has not defragmented three members:\n%s", out)
	}
}

// recoverFromLoss loses both followers. The leader has every acknowledged write, so the new cluster
// must have them, too.
func (a *applications) recoverFromLoss(ctx context.Context) {
	old := a.Cluster()
	a.lose(a.followers(ctx)...)
	a.must(fleetcheck.StaysTrue(ctx, 5*time.Second, func() error {
		if err := a.machine.Alive(ctx); err != nil {
			return fmt.Errorf("the liveness probe of kube-apiserver fails while etcd is down: %w", err)
		}
		return nil
	}))
	a.Settle(ctx)
	if a.Cluster() == old {
		a.t.Errorf("the cluster still has the id %x, want a new cluster", old)
	}
}

func (a *applications) rebootAll(ctx context.Context) {
	w := a.watchReboots(ctx)
	var ids []string
	for _, inst := range a.Instances() {
		ids = append(ids, inst.ID)
		a.must(a.Update(ctx, inst.ID))
	}
	a.must(w.Wait(ctx, ids...))
}
