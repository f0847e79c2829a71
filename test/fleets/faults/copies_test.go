//go:build faults && linux

package faults

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/damage"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

func takeoverSuite(stores string, local bool) suite {
	return suite{name: "disputed copies in " + stores, waits: true,
		cfg:       func(c *processhosts.Config) { copiesFile()(c); c.LocalStores = local },
		scenarios: []scenario{{name: "a takeover whose uploader lacks writes", within: 4 * time.Minute, run: func(w *world) error { return disputedTakeover(w, local) }}}}
}

// disputedTakeover starts agents without state and without backups next to three members. No member is a witness
// then, so the two with all writes are no majority.
func disputedTakeover(w *world, localStores bool) error {
	storeOf := func(*processhosts.Host) string { return w.storePath("") }
	if localStores {
		storeOf = (*processhosts.Host).BackupDir
	}
	w.writePrecious()
	w.writer.Stop() // the damaged member would acknowledge further writes with its own, lower revisions
	followers, _ := w.followers()
	lacking := w.Host(followers[0])
	if get(w.Status(w.ctx, lacking.ID)).Backups.Role != model.BackupsWorking {
		lacking = w.Host(followers[1])
	}
	w.withoutAgents(func() {
		must(lacking.Machine().StopUnit(w.ctx, processhosts.EtcdUnit))
		must(damage.LoseWritesSince(lacking.DataDir(), preciousKey))
		must(lacking.Machine().StartUnit(processhosts.EtcdUnit))
		for _, h := range w.Hosts() {
			must(errors.Join(os.Remove(filepath.Join(h.StateDir(), "record.json")), os.RemoveAll(filepath.Join(storeOf(h), "snapshots"))))
		}
	})
	must(w.await("a dispute", func() error {
		if out, err := w.command(lacking, "verify"); strings.Count(out, "no majority decides") != 3 {
			return errors.Join(errors.New(out), err)
		}
		return nil
	}))
	copies := w.awaitCopies()
	for _, h := range w.Hosts() {
		var s backup.Snapshot
		must(json.Unmarshal(get(os.ReadFile(filepath.Join(storeOf(h), copies[h.ID]+".json"))), &s))
		client := get(w.Client(h.ClientURL()))
		own := get(client.Status(w.ctx, h.ClientURL())).Header
		client.Close()
		var data bytes.Buffer
		must(get(backup.Open(w.ctx, "file://"+storeOf(h), backup.Options{})).Download(w.ctx, s, &data))
		if uint64(s.Member) != own.MemberId || s.Revision > own.Revision || h != lacking && !bytes.Contains(data.Bytes(), []byte(rightValue)) {
			return fmt.Errorf("%+v does not have the data of %s", s, h.ID)
		}
	}
	w.withoutAgents(func() {})
	if again := w.awaitCopies(); !maps.Equal(again, copies) {
		return fmt.Errorf("after a restart, the copies are %v, want %v", again, copies)
	}
	if out := w.exits(5, lacking, "verify"); strings.Contains(out, "snapshot save") {
		return fmt.Errorf("quorumd verify asks to save a copy again:\n%s", out)
	}
	w.ExpectNewMember(lacking.ID)
	get(w.command(lacking, "rejoin", "--yes"))
	must(errors.Join(w.awaitRepair(lacking), w.checkWrites()))
	w.startWriter()
	for _, h := range w.Hosts() {
		if out, err := w.command(h, "backup", "verify"); h != lacking && strings.Contains(fmt.Sprint(out, err), "final/") {
			return fmt.Errorf("quorumd backup verify has chosen a copy: %s", out)
		}
		list, _ := w.command(h, "backup", "list")
		rows := regexp.MustCompile(`(?m)^(final/\S+) .* marked .* `+h.ID+`$`).FindAllStringSubmatch(list, -1)
		if len(rows) != 1 || rows[0][1] != copies[h.ID] {
			return fmt.Errorf("want %s as the only copy of %s:\n%s", copies[h.ID], h.ID, list)
		}
	}
	return nil
}

func (w *world) withoutAgents(do func()) {
	for _, h := range w.Hosts() {
		must(h.Machine().StopUnit(w.ctx, processhosts.AgentUnit))
	}
	do()
	for _, h := range w.Hosts() {
		must(h.Machine().StartUnit(processhosts.AgentUnit))
	}
}

// awaitCopies returns the backup of each node, as soon as the status of each node names them all.
func (w *world) awaitCopies() map[string]string {
	copies := map[string]string{}
	for _, h := range w.Hosts() {
		must(w.await("a backup of each copy in the status of "+h.ID, func() error {
			out, _ := w.command(h, "status")
			found := regexp.MustCompile(`(?m)^copy of (\S+): saved .* (final/\S+)$`).FindAllStringSubmatch(out, -1)
			if len(found) != 3 || !strings.Contains(out, "Each copy has a backup") {
				list, _ := w.command(h, "backup", "list")
				return errors.New(out + list)
			}
			for _, m := range found {
				copies[m[1]] = m[2]
			}
			return nil
		}))
	}
	return copies
}
