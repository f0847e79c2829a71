//go:build faults && linux

package faults

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

var fillingSuite = suite{name: "a filling database", cfg: smallAndAlone, size: 1, waits: true, realWaits: true, scenarios: []scenario{
	{name: "the saw-tooth of compactions is no trouble", within: 3 * time.Minute, run: sawTooth},
	{name: "one key is rewritten in a loop", within: 4 * time.Minute, warns: []model.Reason{model.NoSpaceAlarm}, run: rewrittenKey},
	{name: "one prefix fills the quota", within: 4 * time.Minute, warns: []model.Reason{model.NoSpaceAlarm}, run: fillingPrefix},
}}

func smallAndAlone(c *processhosts.Config) {
	smallQuotaDefrag(c)
	c.AgentEnv = append(c.AgentEnv, "QUORUMD_REBOOT_ALLOW_SMALL_CLUSTERS=true")
}

// filler writes values at a steady rate, which fills the quota within about 90 seconds.
type filler struct {
	*world
	client *clientv3.Client
	key    func(n int) string
	// written counts the acknowledged writes, and bytes their keys and values.
	written, bytes int
	// compacts makes the filler compact the history regularly, as Kubernetes does. It leaves out the newest revision,
	// because a database that is full without any history gets another advice.
	compacts bool
}

const (
	fillerValue         = 32 << 10
	fillerEvery         = 200 * time.Millisecond
	writesPerCompaction = 16
)

// newFiller stops the application, whose small new keys would hide what the filler's writes are.
func (w *world) newFiller(key func(int) string) (f *filler, done func()) {
	f = &filler{world: w, client: get(w.Client(w.Endpoints()...)), key: key}
	must(w.awaitWrites(10))
	w.writer.Stop()
	return f, func() { f.client.Close(); w.startWriter() }
}

func (f *filler) write() error {
	time.Sleep(fillerEvery)
	key := f.key(f.written)
	put, err := f.client.Put(f.ctx, key, strings.Repeat("x", fillerValue))
	if err == nil {
		f.written, f.bytes = f.written+1, f.bytes+len(key)+fillerValue
		if f.compacts && f.written%writesPerCompaction == 0 {
			get(f.client.Compact(f.ctx, put.Header.Revision-1, clientv3.WithCompactPhysical()))
		}
	}
	return err
}

func (f *filler) share() float64 {
	return float64(get(f.client.Status(f.ctx, f.Endpoints()[0])).DbSize) / quota
}

// fill writes until etcd refuses that. Before 70 % of the quota, the first lines must give the cause and the time that is left.
func (f *filler) fill(pattern string) {
	h := f.Hosts()[0]
	for f.share() < 0.7 {
		must(f.write())
	}
	must(f.advises(h, `is full in about \d+ seconds.*`+pattern))
	var seconds int
	_, rest, _ := strings.Cut(get(f.Status(f.ctx, h.ID)).Cluster.Text, "is full in about ")
	get(fmt.Sscan(rest, &seconds))
	announced := time.Now()
	for err := f.write(); !errors.Is(err, rpctypes.ErrNoSpace); err = f.write() {
		must(err)
	}
	if took := time.Since(announced).Seconds(); took < float64(seconds)/2 || took > float64(seconds)*2 {
		must(fmt.Errorf("the database was full after %.0f s, but the status has announced %d s", took, seconds))
	}
}

// awaitFirstRow waits until quorumd top counts what the filler has written. etcd stores its writes every 100 ms.
func (f *filler) awaitFirstRow(table func(topResult) []topRow, want topRow) {
	must(f.await("quorumd top to agree with the writer", func() error {
		// etcd stores the write that raises the alarm, although it returns an error.
		withLast := topRow{want.Name, want.Count + 1, want.Bytes + len(f.key(f.written)) + fillerValue}
		if rows := table(f.top(f.Hosts()[0])); len(rows) == 0 || rows[0] != want && rows[0] != withLast {
			return fmt.Errorf("it shows %+v, want %+v first", rows, want)
		}
		return nil
	}))
}

// awaitOutage keeps writing, because a defragmentation can end the alarm for a moment.
func (f *filler) awaitOutage(pattern string) {
	must(f.await("the advice for the alarm", func() error {
		if err := f.write(); !errors.Is(err, rpctypes.ErrNoSpace) {
			return fmt.Errorf("a write has returned %v", err)
		}
		return f.advises(f.Hosts()[0], pattern)
	}))
}

// compact follows the advice, which must end the alarm.
func (f *filler) compact() error {
	h := f.Hosts()[0]
	must(f.await("etcd to accept writes", func() error {
		if _, err := f.client.Put(f.ctx, tenant+"last", ""); err == nil && f.share() < 0.5 {
			return nil
		}
		s, err := f.Status(f.ctx, h.ID)
		if !f.compactAsAdvised(f.client, s.Cluster) && s.Cluster.Command == model.DefragAllCommand {
			_, err = f.command(h, "defrag", "--all")
		}
		return errors.Join(err, fmt.Errorf("the status is %+v", s.Cluster))
	}))
	return f.awaitNothingToDo()
}

func sawTooth(w *world) error {
	f, done := w.newFiller(func(int) string { return tenant + "state" })
	defer done()
	for range 3 {
		for range quota * 3 / 10 / fillerValue {
			must(f.write())
		}
		w.compactAll(f.client)
	}
	return fleetcheck.StaysTrue(w.ctx, 5*time.Second, w.noWarning)
}

func rewrittenKey(w *world) error {
	const key = tenant + "leader"
	f, done := w.newFiller(func(int) string { return key })
	defer done()
	f.fill(`most of it is history\n.*rewrites keys.*: quorumd top`)
	f.awaitFirstRow(func(r topResult) []topRow { return r.Data.History.Rows }, topRow{key, f.written - 1, f.bytes - len(key) - fillerValue})
	f.awaitOutage(`is full, mostly with the history.*\n.*etcdctl compaction \d+`)
	return f.compact()
}

func fillingPrefix(w *world) error {
	const prefix = tenant + "events/"
	f, done := w.newFiller(func(n int) string { return fmt.Sprint(prefix, n) })
	defer done()
	f.compacts = true // otherwise the key that the judge rewrites could explain the growth, too
	f.fill(`most of it is live data\n.*adds keys.*: quorumd top`)
	f.awaitFirstRow(func(r topResult) []topRow { return r.Data.Live.Rows }, topRow{prefix, f.written, f.bytes})
	f.awaitOutage(`is full, mostly with live data\ndo: Delete keys.*: quorumd top`)
	get(f.client.Delete(w.ctx, prefix, clientv3.WithPrefix()))
	return f.compact()
}
