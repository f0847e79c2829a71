//go:build e2e && systems && linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/clients"
)

// applications is a fleet with real clients.
type applications struct {
	*Fleet
	page    clients.Page
	machine *clients.Machine
	writers []*clientWriter

	runs      map[string]string // the run of each unit
	paused    map[string]int    // the bytes of a unit's log until it has got its password
	holder    string            // of kube-scheduler's lease
	primary   string            // when PostgreSQL started
	demotions int               // of PostgreSQL, until that start
	inPatroni []string          // the fields that Patroni has acknowledged
}

// clientWriter writes through one client all the time.
type clientWriter struct {
	clients.Writer
	unit   string
	prefix string // of the keys in etcd
	write  func(context.Context, string) error
	// watched returns the names that the client's watch has reported.
	watched func(context.Context) (map[string]bool, error)
}

const (
	// forClients is how long the clients may need until they work again in a settled cluster. After a
	// recovery, kube-scheduler waits 15 s for its old lease, and Patroni runs every 10 s.
	forClients = 90 * time.Second
	// maxFailures is how many writes of one client may fail while each of three members stops once.
	maxFailures = 6
)

// denied matches the log of a request that etcd has refused. Clients only log some of these errors.
var denied = regexp.MustCompile(`.*etcdserver: permission denied`)

// await is like until, but polls less often, because its checks start processes.
func (a *applications) await(ctx context.Context, what string, ok func(context.Context) error) {
	a.t.Helper()
	a.must(fleetcheck.Until(ctx, 500*time.Millisecond, what, ok))
}

func (a *applications) boot(ctx context.Context) {
	m, err := clients.Boot(ctx, clients.Config{Lab: a.Lab, Page: a.page, Addr: a.cfg.address(5), DNS: a.cfg.address(4),
		LookUp: a.Cloud.AddressRecord, Quorumd: a.bin.quorumd, Temp: a.t.TempDir()})
	a.must(err)
	a.machine = m
	a.t.Cleanup(a.saveJournals)
}

// saveJournals saves the logs of the clients in .cache/e2e/clients. They also show what the clients
// have noticed in a successful run.
func (a *applications) saveJournals() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	root, err := checkout.Root()
	a.must(err)
	dir := filepath.Join(root, ".cache/e2e/clients")
	a.must(os.MkdirAll(dir, 0o755))
	for _, unit := range clients.Units {
		data, err := a.machine.Journal(ctx, unit)
		a.must(errors.Join(err, os.WriteFile(filepath.Join(dir, unit+".log"), data, 0o644)))
	}
	a.t.Logf("journals of the clients: %s", dir)
}

// start starts the clients and the writes through them.
func (a *applications) start(ctx context.Context) {
	m := a.machine
	a.await(ctx, "the DNS name to have three addresses", func(context.Context) error {
		if got := a.Cloud.AddressRecord(clients.Name); len(got) != 3 {
			return fmt.Errorf("it has %v", got)
		}
		return nil
	})
	a.exec(ctx, m.Host, "systemctl", "start", clients.APIServer, clients.Patroni, clients.Billing)
	a.await(ctx, "kube-apiserver to be ready", m.Ready)
	a.exec(ctx, m.Host, "systemctl", "start", clients.Scheduler)
	a.writers = []*clientWriter{
		{unit: clients.APIServer, prefix: "/registry/configmaps/default/", write: m.CreateConfigMap, watched: m.ConfigMaps},
		{unit: clients.Billing, prefix: clients.BillingPrefix, write: m.PutInBilling, watched: m.WatchedByBilling},
	}
	var running sync.WaitGroup
	for _, w := range a.writers {
		running.Go(func() { w.Run(a.t.Context(), w.write) })
	}
	a.t.Cleanup(running.Wait)
	a.check(stage{name: "start", outage: true})
}

// check waits until each client works, and checks what it has noticed during a stage.
func (a *applications) check(s stage) {
	ctx := a.Within(forClients)
	for _, w := range a.writers {
		a.checkWriter(ctx, w, s)
	}
	a.checkPatroni(ctx, s)
	a.checkScheduler(ctx, s)
	runs := map[string]string{}
	for _, unit := range clients.Units {
		log, err := a.machine.Journal(ctx, unit)
		a.must(err)
		if line := denied.Find(log[a.paused[unit]:]); line != nil {
			a.t.Errorf("%s: the user of %s lacks a permission: %s", s.name, unit, line)
		}
		run, err := a.machine.Run(ctx, unit)
		a.must(err)
		if runs[unit] = run; a.runs != nil && run != a.runs[unit] && (unit != clients.Scheduler || !s.outage) {
			a.late("%s: %s has restarted", s.name, unit)
		}
	}
	a.runs = runs
}

// late fails the test for a result that an overloaded machine can also cause.
func (a *applications) late(format string, args ...any) {
	a.t.Helper()
	result.Error(a.t, result.As(result.Late, fmt.Errorf(format, args...)))
}

func (a *applications) checkWriter(ctx context.Context, w *clientWriter, s stage) {
	before := len(w.Acked())
	a.await(ctx, "a write through "+w.unit, func(context.Context) error {
		if len(w.Acked()) == before {
			return errors.New("no new write is acknowledged")
		}
		return nil
	})
	p := w.EndPeriod()
	a.t.Logf("%s: %s: %d writes acknowledged, %d failed, longest stall %.1fs", s.name, w.unit, p.Acked, len(p.Failures), p.Stall.Seconds())
	if !s.outage && (len(p.Failures) > maxFailures || p.Stall > plannedGap) {
		result.Error(a.t, result.During(p.Began, time.Now(), fmt.Errorf("%s: %s waited %s, and %d of its writes failed; want at most %s and %d:\n%v",
			s.name, w.unit, p.Stall, len(p.Failures), plannedGap, maxFailures, errors.Join(p.Failures...))))
	}
	acked := w.Acked()
	a.withEtcd(func(client *clientv3.Client) {
		resp, err := client.Get(ctx, w.prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		a.must(err)
		stored := map[string]bool{}
		for _, kv := range resp.Kvs {
			stored[strings.TrimPrefix(string(kv.Key), w.prefix)] = true
		}
		if err := missing(acked, stored); err != nil {
			a.t.Errorf("%s: etcd has lost writes of %s: %v", s.name, w.unit, err)
		}
	})
	a.await(ctx, "the watch of "+w.unit+" to report all writes", func(ctx context.Context) error {
		watched, err := w.watched(ctx)
		return errors.Join(err, missing(acked, watched))
	})
}

func missing(acked []string, found map[string]bool) error {
	if lost := slices.DeleteFunc(slices.Clone(acked), func(name string) bool { return found[name] }); len(lost) > 0 {
		return fmt.Errorf("%d of %d acknowledged names are missing, for example %s", len(lost), len(acked), lost[0])
	}
	return nil
}

// checkPatroni also lets Patroni write to etcd, because with failsafe_mode, PostgreSQL stays primary
// even if Patroni never reaches etcd again.
func (a *applications) checkPatroni(ctx context.Context, s stage) {
	field := "after_" + s.name
	a.await(ctx, "Patroni to write to etcd", func(ctx context.Context) error { return a.machine.SetInPatroni(ctx, field) })
	a.inPatroni = append(a.inPatroni, field)
	a.withEtcd(func(client *clientv3.Client) {
		config, err := client.Get(ctx, clients.PatroniPrefix+"config")
		a.must(err)
		for _, field := range a.inPatroni {
			if len(config.Kvs) == 0 || !strings.Contains(string(config.Kvs[0].Value), field) {
				a.t.Errorf("%s: etcd has lost Patroni's field %s: %v", s.name, field, config.Kvs)
			}
		}
		a.await(ctx, "Patroni to hold its leader key", func(ctx context.Context) error {
			leader, err := client.Get(ctx, clients.PatroniPrefix+"leader")
			if err == nil && leader.Count == 0 {
				err = errors.New("the key does not exist")
			}
			return err
		})
	})
	var since string
	a.await(ctx, "PostgreSQL to accept writes", func(ctx context.Context) (err error) {
		since, err = a.machine.PrimarySince(ctx)
		return err
	})
	if a.primary != "" && since != a.primary {
		all, byToken, err := a.machine.Demotions(ctx)
		a.must(err)
		if all > byToken || all == a.demotions {
			a.late("%s: Patroni has restarted PostgreSQL at %s, and not only because etcd has refused its token", s.name, since)
		}
		a.t.Logf("%s: Patroni has demoted PostgreSQL %d times, and has promoted it again", s.name, all-a.demotions)
		a.demotions = all
	}
	a.primary = since
}

func (a *applications) checkScheduler(ctx context.Context, s stage) {
	var first, now clients.Lease
	a.await(ctx, "kube-scheduler to renew its lease", func(ctx context.Context) (err error) {
		if now, err = a.machine.SchedulerLease(ctx); err != nil {
			return err
		}
		if first.RenewTime == "" {
			first = now
		}
		if now.RenewTime == first.RenewTime {
			return fmt.Errorf("the last renewal was at %s", now.RenewTime)
		}
		return nil
	})
	switch {
	case a.holder == "" || now.HolderIdentity == a.holder:
	case s.outage:
		a.t.Logf("%s: kube-scheduler has lost its lease, and has acquired it again", s.name)
	default:
		a.late("%s: kube-scheduler has lost its lease", s.name)
	}
	a.holder = now.HolderIdentity
}
