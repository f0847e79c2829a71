//go:build faults && linux

package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

func logSuites() []suite {
	return slices.Concat(kubernetesSuites(), undoSuites(), logEndSuites(), localStoreSuites(), []suite{
		{name: "the log after a loss", cfg: withLog, scenarios: []scenario{
			{name: "all machines lost, then recover with a damaged log", within: 4 * time.Minute, run: recoverWithLog},
			{name: "a survivor that is behind the log", within: 3 * time.Minute, run: survivorBehindLog},
			{name: "a survivor that is behind a damaged log", within: 4 * time.Minute, run: survivorBehindDamage},
		}},
		{name: "the log in S3, with TLS and authentication", cfg: logAsFromInit, size: 1, waits: true, scenarios: []scenario{
			{name: "keys with odd names written back", within: 2 * time.Minute, run: undeleteOddKeys},
		}},
		{name: "the uploads of the log move", cfg: withLog, waits: true, scenarios: []scenario{
			{name: "doctor on the node that has taken over", within: 3 * time.Minute, run: doctorOnNewUploader},
		}},
		{name: "a busy cluster with a log", cfg: withLog, scenarios: []scenario{
			{name: "the latest data restored with the printed commands", within: 4 * time.Minute, run: restoreAsPrinted},
		}},
		{name: "the log in a directory", cfg: withLog, scenarios: []scenario{
			{name: "the node that uploads replaced, then lost keys copied back", within: 3 * time.Minute, run: copyKeysBack},
			{name: "the revision before a mistaken delete restored", within: 3 * time.Minute, run: restoreBeforeDelete},
			{name: "all machines lost, then the latest data restored", within: 3 * time.Minute, run: restoreLatest},
		}},
	})
}

func withLog(c *processhosts.Config) {
	c.Backups, c.AgentEnv = true, append(c.AgentEnv, "QUORUMD_BACKUP_LOG_EVERY=1s", "QUORUMD_BACKUP_EVERY=24h")
}

// awaitStoredLog waits until an agent reports that the store has all writes so far, and returns its host.
func (w *world) awaitStoredLog() (uploader *processhosts.Host) {
	began := time.Now()
	must(w.await("the upload of the log", func() error {
		for _, uploader = range w.Hosts() {
			waited := time.Since(began).Seconds()
			s, err := w.Status(w.ctx, uploader.ID)
			if err != nil || s.Backups == nil || s.Backups.Log == nil {
				continue
			}
			if l := s.Backups.Log; l.Role == model.BackupsWorking && l.Uploaded != nil && l.Uploaded.CurrentSeconds+s.AgeSeconds < waited {
				return nil
			}
		}
		return errors.New("no agent reports a later upload")
	}))
	return uploader
}

// appData describes the keys below a prefix, the leases and the users. It has the keys' revisions only if
// exact is true.
func (w *world) appData(prefix string, exact bool) (lines []string) {
	c := get(w.Client(w.Endpoints()...))
	defer c.Close()
	for _, kv := range get(c.Get(w.ctx, prefix, clientv3.WithPrefix())).Kvs {
		if !exact {
			kv.CreateRevision, kv.ModRevision, kv.Version = 0, 0, 0
		}
		if lines = append(lines, fmt.Sprintf("%q %q %x %d %d %d", kv.Key, kv.Value, kv.Lease, kv.CreateRevision, kv.ModRevision, kv.Version)); kv.Lease != 0 {
			lines = append(lines, fmt.Sprint("TTL ", get(c.TimeToLive(w.ctx, clientv3.LeaseID(kv.Lease))).GrantedTTL))
		}
	}
	return append(lines, get(c.UserList(w.ctx)).Users...)
}

// deleteByMistake writes keys and a user, and deletes the keys. It returns the data from before, and the
// last revision that has them.
func (w *world) deleteByMistake(prefix string, exact bool) (before []string, revision string) {
	c := get(w.Client(w.Endpoints()...))
	defer c.Close()
	w.awaitStoredLog() // in a new fleet, the log has not begun yet
	lease := clientv3.WithLease(get(c.Grant(w.ctx, 3600)).ID)
	for i, text := range []string{"", "plain", "-dash", "two  spaces ", "line\nbreak\n", "\x00\xff\xfe", `"quoted" \ 'too'`, "%s $HOME `id`", "ü(1) = 2"} {
		get(c.Put(w.ctx, prefix+text, text))
		get(c.Put(w.ctx, fmt.Sprint(prefix, "leased", i), text, lease))
	}
	get(c.UserAdd(w.ctx, prefix, "password"))
	before = w.appData(prefix, exact)
	deleted := get(c.Delete(w.ctx, prefix, clientv3.WithPrefix())).Header.Revision
	out := get(w.command(w.awaitStoredLog(), "backup", "deletions"))
	if !strings.Contains(out, fmt.Sprintf("backup undelete --deleted %d ", deleted)) {
		must(fmt.Errorf("quorumd backup deletions does not name revision %d:\n%s", deleted, out))
	}
	return before, strconv.FormatInt(deleted-1, 10)
}

func (w *world) hasAppData(prefix string, exact bool, want []string) error {
	if diff := cmp.Diff(want, w.appData(prefix, exact)); diff != "" {
		return fmt.Errorf("the data differs from that before the mistake (-want +got):\n%s", diff)
	}
	return nil
}

// copyKeysBack follows the manual after a takeover of the uploads.
func copyKeysBack(w *world) error {
	must(w.Lose(w.awaitStoredLog().ID))
	get(w.Settle(w.ctx))
	before, _ := w.deleteByMistake("/app/", false)
	h := w.awaitStoredLog()
	var spans []json.RawMessage
	if must(json.Unmarshal([]byte(get(w.command(h, "backup", "list", "--log", "--output", "json"))), &spans)); len(spans) != 1 {
		return fmt.Errorf("after a takeover, the log has the ranges %s, want one", spans)
	}
	if out, _ := w.command(h, "status"); !strings.Contains(out, "of writes would be lost") { // the exit code can still show the join
		return fmt.Errorf("quorumd status does not show the loss:\n%s", out)
	}
	w.undoByManual(h, " --leases")
	get(w.command(h, "backup", "now"))
	must(w.awaitWrites(w.writer.Acked() + 5))
	if out := get(w.command(w.awaitStoredLog(), "backup", "verify")); !strings.Contains(out, "has the same keys") {
		return fmt.Errorf("quorumd backup verify has compared nothing:\n%s", out)
	}
	return w.hasAppData("/app/", false, before)
}

// restoreBeforeDelete goes back to a revision in a cluster that has no other fault.
func restoreBeforeDelete(w *world) error {
	before, revision := w.deleteByMistake("/other/", true)
	nodes, old := w.threeHosts(), w.clusterID()
	if out, _ := w.restore(nodes[0], "--others-stopped", "--revision", revision+"000"); !strings.Contains(out, "has only revisions") || strings.Contains(out, "stopping") {
		return fmt.Errorf("a revision in the future must be refused before etcd stops:\n%s", out)
	}
	if out := get(w.restore(nodes[0], "--dry-run", "--revision", revision)); !strings.Contains(out, "add --drop-leases") || strings.Contains(out, "stopping") {
		return fmt.Errorf("a dry run must list the keys with leases, and stop nothing:\n%s", out)
	}
	w.writer.Stop()
	for _, h := range nodes[1:] {
		must(w.PowerOff(h.ID))
	}
	w.AllowNewCluster()
	links := w.storePath("successors")
	must(os.WriteFile(links, nil, 0o600)) // the store refuses the link until another node makes the backups
	if out := get(w.restore(nodes[0], "--others-stopped", "--revision", revision)); !strings.Contains(out, "does not know yet") {
		return fmt.Errorf("the restore does not say that the store has refused the link:\n%s", out)
	}
	for _, h := range nodes[1:] {
		must(w.Lose(h.ID))
	}
	w.startWriter()
	get(w.Settle(w.ctx))
	must(os.Remove(links))
	must(w.awaitSuccessor(old))
	// The mistake is now in the log of an earlier cluster. That log can lack its last second.
	if out, _ := w.command(w.awaitStoredLog(), "backup", "deletions"); !strings.Contains(out, "--match '/other/*' --cluster "+old.String()) {
		return fmt.Errorf("after the restore, quorumd backup deletions does not show the mistake:\n%s", out)
	}
	return w.hasAppData("/other/", true, before)
}

// restoreLatest needs the writes that no snapshot has.
func restoreLatest(w *world) error {
	w.awaitStoredLog()
	must(w.awaitWrites(w.writer.Acked() + 20))
	saved := w.writtenKeys()
	w.awaitStoredLog()
	w.writer.Stop()
	old, nodes := w.clusterID(), w.loseAll()
	w.AllowNewCluster()
	if out := get(w.restore(nodes[0], "--latest")); !strings.Contains(out, "The log adds") {
		return fmt.Errorf("quorumd restore does not say what the log adds:\n%s", out)
	}
	must(w.hasKeys(saved))
	w.startWriter()
	return w.awaitSuccessor(old)
}

// cutLastSegment damages the segment with the last mark, and returns that mark. No recovery needs a later segment.
func (w *world) cutLastSegment(id model.ClusterID) model.LogPoint {
	end := get(w.store().LogAfter(w.ctx, w.newestBackup(id))).Mark
	for _, segment := range get(filepath.Glob(w.storePath(fmt.Sprintf("log/%s/*/*/*/%020d-*.zst", id, end.Index)))) {
		must(os.Truncate(segment, 10))
	}
	return end
}

// recoverWithLog needs the writes up to a damaged segment, and a report that says where the data ends.
func recoverWithLog(w *world) error {
	holderDies := w.holdLocks()
	w.awaitStoredLog()
	must(w.awaitWrites(w.writer.Acked() + 20))
	saved, old := w.writtenKeys(), w.clusterID()
	w.awaitStoredLog()
	must(w.awaitWrites(w.writer.Acked() + 20))
	w.awaitStoredLog()
	w.writer.Stop()
	nodes := w.loseAll()
	holderDies()
	end := w.cutLastSegment(old)
	var exit *exec.ExitError
	if out, err := w.restore(nodes[0], "--dry-run", "--latest"); !errors.As(err, &exit) || exit.ExitCode() != 6 {
		return fmt.Errorf("a dry run that cannot read all of the log must exit with 6, got %v:\n%s", err, out)
	}
	out, err := w.restore(nodes[0], "--latest", "--output", "json")
	reached := regexp.MustCompile(`run: quorumd restore --revision (\d+)`).FindStringSubmatch(out)
	if exitCode(err) != 1 || reached == nil {
		return fmt.Errorf("quorumd restore must refuse the gap, and name a revision, got %v:\n%s", err, out)
	}
	get(w.restore(nodes[0], "--dry-run", "--revision", reached[1]))
	if out, err := w.runRecover(nodes[0]); exitCode(err) != 1 || !strings.Contains(out, "--revision "+reached[1]) {
		return fmt.Errorf("quorumd recover must refuse the gap, and name revision %s, got %v:\n%s", reached[1], err, out)
	}
	w.AllowNewCluster()
	if out := get(w.command(nodes[0], "recover", "--yes", "--revision", reached[1])); !strings.Contains(out, "The stored log adds") {
		return fmt.Errorf("quorumd recover does not say what the log adds:\n%s", out)
	}
	w.revision()
	must(w.hasKeys(saved))
	w.startWriter()
	must(errors.Join(w.awaitSuccessor(old), w.hasOnlyLongLock()))
	if out, _ := w.command(nodes[0], "status"); !strings.Contains(out, "of its log, up to revision") || strings.Contains(out, end.String()) {
		return fmt.Errorf("quorumd status must name a point of the log before %s:\n%s", end, out)
	}
	return nil
}

// stopBehindLog switches a follower off, and then the others. Only the log has the writes that this follower has
// missed. It returns these writes, and the machines, the follower first.
func (w *world) stopBehindLog() (saved map[string]int64, ids []string) {
	ids, leader := w.followers()
	if ids[0] == w.awaitStoredLog().ID {
		slices.Reverse(ids)
	}
	must(w.PowerOff(ids[0]))
	must(w.awaitWrites(w.writer.Acked() + 20))
	saved = w.writtenKeys()
	w.awaitStoredLog()
	must(w.awaitWrites(w.writer.Acked() + 20)) // so the last segment has none of the saved writes
	w.awaitStoredLog()
	must(errors.Join(w.PowerOff(ids[1]), w.PowerOff(leader)))
	return saved, []string{ids[0], ids[1], leader}
}

// survivorBehindLog is like staleSurvivor, but only the log has the writes that the survivor has missed.
func survivorBehindLog(w *world) error {
	old := w.clusterID()
	saved, ids := w.stopBehindLog()
	must(w.PowerOn(ids[0]))
	must(w.awaitRecovery(ids[1:]...))
	must(w.hasKeys(saved))
	w.startWriter()
	return w.awaitSuccessor(old)
}

// survivorBehindDamage needs a question before the end of the log is given up, and then the writes before it.
func survivorBehindDamage(w *world) error {
	old := w.clusterID()
	saved, ids := w.stopBehindLog()
	w.writer.Stop()
	w.cutLastSegment(old)
	must(errors.Join(w.PowerOn(ids[0]), w.Cloud.TerminateInstance(ids[1]), w.Cloud.TerminateInstance(ids[2])))
	h := w.Host(ids[0])
	must(w.awaitAdvice(h, `gives up writes up to revision(?s:.*)quorumd recover --yes`))
	if out := get(w.command(h, "recover")); !strings.Contains(out, "was cut or changed") {
		return fmt.Errorf("quorumd recover does not name the damage:\n%s", out)
	}
	w.AllowNewCluster()
	get(w.runRecover(h))
	w.revision()
	must(w.hasKeys(saved))
	w.startWriter()
	return w.awaitSuccessor(old)
}
