//go:build faults && linux

package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

var disputeSuite = suite{name: "all nodes lost in a dispute", waits: true, cfg: func(c *processhosts.Config) { copiesFile()(c); withLog(c) }, scenarios: []scenario{
	{name: "without a confirmed backup", within: 5 * time.Minute, run: lostWithOnlyCopies},
	{name: "with a confirmed backup", within: 5 * time.Minute, run: lostWithConfirmedBackup},
	{name: "all but the wrong one, by Spot interruptions", within: 6 * time.Minute, run: onlyWrongCopyStays},
}}

// dispute changes a value on a node, while no member is a witness. That node then makes a
// backup, and the clients write more. It returns the copies, one of them with the right value, and all written keys.
func (w *world) dispute(wrong *processhosts.Host, whileStopped func()) (copies map[string]string, right string, keys map[string]int64) {
	w.withoutAgents(func() {
		w.changeValue(wrong, wrongValue)
		for _, h := range w.Hosts() {
			must(os.Remove(filepath.Join(h.StateDir(), "record.json")))
		}
		whileStopped()
	})
	must(w.await("a dispute", func() error {
		if out, err := w.command(wrong, "verify"); strings.Count(out, "no majority decides") != 3 {
			return errors.Join(errors.New(out), err)
		}
		return nil
	}))
	copies = w.awaitCopies()
	for id, name := range copies {
		if id != wrong.ID {
			right = name
		}
	}
	get(w.quorumd(wrong, "backup", "now"))
	must(w.awaitWrites(w.writer.Acked() + 20))
	w.writer.Stop()
	keys = w.writtenKeys()
	w.awaitStoredLog()
	return copies, right, keys
}

// namesAll returns an error unless an output names each copy.
func namesAll(out string, copies map[string]string) error {
	for _, name := range copies {
		if !strings.Contains(out, name) {
			return fmt.Errorf("the output does not name the copy %s:\n%s", name, out)
		}
	}
	return nil
}

// lostWithOnlyCopies needs an operator's choice, and then loses no write of the dispute.
func lostWithOnlyCopies(w *world) error {
	w.writePrecious()
	old := w.clusterID()
	copies, right, keys := w.dispute(w.awaitStoredLog(), func() { must(os.RemoveAll(w.storePath("snapshots"))) })
	h := w.loseAll()[0]
	w.AllowNewCluster()
	for _, command := range []string{"recover --yes", "restore --latest --yes", "backup export --latest " + filepath.Join(w.Dir(), "no.db")} {
		must(namesAll(w.exits(1, h, strings.Fields(command)...), copies))
	}
	get(w.restore(h, right, "--latest"))
	must(w.hasKeys(keys))
	w.startWriter()
	return errors.Join(w.awaitSuccessor(old), w.awaitRepair())
}

// lostWithConfirmedBackup needs no choice, because the log adds the same writes to the data from before the dispute.
func lostWithConfirmedBackup(w *world) error {
	w.writePrecious()
	h, old := w.awaitStoredLog(), w.clusterID()
	confirmed := regexp.MustCompile(regexp.MustCompile(`snapshots/\S+`).FindString(get(w.quorumd(h, "backup", "now"))) + ` .* confirmed `)
	must(w.await("a confirmed backup", func() error {
		_, _ = w.command(h, "verify") // the list shows the result
		if list, err := w.command(h, "backup", "list"); !confirmed.MatchString(list) {
			return errors.Join(errors.New(list), err)
		}
		return nil
	}))
	copies, _, keys := w.dispute(w.awaitStoredLog(), func() {})
	h = w.loseAll()[0]
	w.AllowNewCluster()
	must(namesAll(get(w.runRecover(h)), copies))
	w.revision()
	must(w.hasKeys(keys))
	w.startWriter()
	return errors.Join(w.awaitSuccessor(old), w.awaitRepair())
}

// onlyWrongCopyStays lets the cluster grow again from its last voter. The operator must still have the choice, without
// the loss of a write.
func onlyWrongCopyStays(w *world) error {
	w.writePrecious()
	wrong, old := w.awaitStoredLog(), w.clusterID()
	_, right, _ := w.dispute(wrong, func() {})
	w.startWriter()
	for _, h := range w.Hosts() {
		if h.ID != wrong.ID {
			must(w.Cloud.InterruptSpot(h.ID, 20*time.Second))
			get(w.awaitEvent(fakeaws.BecameShuttingDown, h.ID))
		}
	}
	get(w.Settle(w.ctx))
	must(errors.Join(w.hasValue(wrongValue, w.Hosts()...), w.awaitWrites(w.writer.Acked()+20)))
	w.writer.Stop()
	keys := w.writtenKeys()
	w.awaitStoredLog()
	h := w.loseAll()[0]
	w.AllowNewCluster()
	get(w.restore(h, right, "--latest"))
	must(w.hasKeys(keys))
	w.startWriter()
	return errors.Join(w.awaitSuccessor(old), w.awaitRepair())
}
