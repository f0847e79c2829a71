//go:build e2e && systems && linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/clients"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// patroniLogin matches the settings that Patroni needs only with authentication.
var patroniLogin = regexp.MustCompile(`(?m)^  (username|password):.*\n`)

// TestClientsPatroniRestore types the steps of docs/clients.md to restore a moment at which another node was Patroni's
// primary. The primary must stay. etcd has no users, as that page advises for Patroni 4.0.
func TestClientsPatroniRestore(t *testing.T) {
	page, err := clients.ReadPage()
	if err != nil {
		t.Fatal(err)
	}
	page.Patroni = patroniLogin.ReplaceAllString(page.Patroni, "")
	const backups = "backup: {url: 'file:///var/lib/backups', log: {every: 2s}}\n"
	f := newIssued(t, Config{Agent: "certificates: {ca: " + caParameter + "}\n" + backups + page.Endpoint,
		Provision: func(h *systemdlab.Host) error { return h.WriteFile("/var/lib/backups/.keep", nil, 0o600) }})
	a := &applications{Fleet: f, page: page}
	ctx := f.Within(forBootstrap + 10*time.Minute)
	a.boot(ctx)
	f.Settle(ctx)
	a.onMember(ctx, "quorumd certificate patroni --gateway --write-ca ca.pem > patroni.pem")
	a.deliver(ctx, "patroni.pem", "ca.pem")
	moment := a.switchOver(ctx)
	before := a.patroniRoles(ctx)
	a.restoreForPatroni(ctx, moment)

	a.await(ctx, "Patroni to write to the new cluster", func(ctx context.Context) error { return a.machine.SetInPatroni(ctx, "after_the_restore") })
	a.awaitLeader(ctx, clients.SecondNode, clients.FirstNode)
	if after := a.patroniRoles(ctx); after != before {
		t.Errorf("Patroni has changed a role during the restore: before, %s; now, %s", before, after)
	}
	if diff := a.typed(ctx, a.machine.Host, "clients.md", "| diff", "patroni-before.yaml -", "patroni-before.yaml - || true"); !strings.Contains(diff, "< mistake: true") || strings.Contains(diff, "wanted") {
		t.Errorf("the restore must remove only the later change of Patroni's configuration, but the difference is:\n%s", diff)
	}
}

// typed runs a block of the manual on a host, after it has replaced pairs of texts.
func (a *applications) typed(ctx context.Context, h *systemdlab.Host, page, text string, replace ...string) string {
	a.t.Helper()
	block, err := documented(page, text)
	a.must(err)
	block = strings.NewReplacer(append(replace, "sudo ", "")...).Replace(block)
	out := a.exec(ctx, h, "bash", "-ec", "cd; exec 2>&1\n"+block)
	a.t.Logf("%s:\n%s\n%s", h.Spec.Hostname, block, out)
	return out
}

// switchOver starts two nodes of Patroni, and makes the second one the primary. It returns a moment before that.
func (a *applications) switchOver(ctx context.Context) (moment time.Time) {
	m := a.machine
	a.exec(ctx, m.Host, "systemctl", "start", clients.Patroni)
	a.await(ctx, "PostgreSQL to accept writes", func(ctx context.Context) error { _, err := m.PrimarySince(ctx); return err })
	a.exec(ctx, m.Host, "systemctl", "start", clients.SecondPatroni)
	a.awaitLeader(ctx, clients.FirstNode, clients.SecondNode)
	a.must(m.SetInPatroni(ctx, "wanted"))
	a.awaitUploader(ctx)
	moment = time.Now().Add(time.Second)   // the restore rounds a relative time down to a whole second
	for time.Since(moment) < time.Second { // and it starts late, so it can also select a slightly later moment
		a.awaitUploader(ctx)
	}
	a.exec(ctx, m.Host, "patronictl", "-c", "/etc/patroni.yaml", "switchover", "--force", "--candidate", clients.SecondNode)
	a.awaitLeader(ctx, clients.SecondNode, clients.FirstNode)
	a.must(m.SetInPatroni(ctx, "mistake"))
	return moment
}

// awaitLeader waits until the manual's command shows one node as the leader, and the other one as its replica.
func (a *applications) awaitLeader(ctx context.Context, leader, replica string) {
	a.t.Helper()
	block, err := documented("clients.md", "patroni.yaml list")
	a.must(err)
	list, _, _ := strings.Cut(block, "\n")
	roles := []*regexp.Regexp{regexp.MustCompile(leader + ` .*\| Leader +\| running`), regexp.MustCompile(replica + ` .*\| Replica +\| streaming`)}
	a.await(ctx, leader+" to lead Patroni's cluster", func(ctx context.Context) error {
		if err := a.machine.Streams(ctx); err != nil { // patronictl needs much processor time
			return err
		}
		out, err := a.machine.Exec(ctx, "sh", "-c", list)
		if err != nil || !roles[0].Match(out) || !roles[1].Match(out) {
			return errors.Join(err, fmt.Errorf("patronictl shows\n%s", out))
		}
		return nil
	})
}

// patroniRoles describes how often each node has changed its role.
func (a *applications) patroniRoles(ctx context.Context) (text string) {
	for _, unit := range []string{clients.Patroni, clients.SecondPatroni} {
		log, err := a.machine.Journal(ctx, unit)
		a.must(err)
		text += fmt.Sprintf("[%s: %d demotions, %d promotions]", unit, strings.Count(string(log), "Demoting self ("), strings.Count(string(log), "received promote request"))
	}
	return text
}

// awaitUploader waits until an agent reports that its store has all writes so far, and returns its instance.
func (a *applications) awaitUploader(ctx context.Context) (id string) {
	began := time.Now()
	a.await(ctx, "the upload of the log", func(ctx context.Context) error {
		for _, inst := range a.Instances() {
			waited := time.Since(began).Seconds()
			s, err := a.Status(ctx, inst.ID)
			if err != nil || s.Backups == nil || s.Backups.Log == nil {
				continue
			}
			if l := s.Backups.Log; l.Role == model.BackupsWorking && l.Uploaded != nil && l.Uploaded.CurrentSeconds+s.AgeSeconds < waited {
				id = inst.ID
				return nil
			}
		}
		return errors.New("no agent reports a later upload")
	})
	return id
}

// restoreForPatroni tries the restore while etcd serves, and then runs the command that the dry run has printed.
func (a *applications) restoreForPatroni(ctx context.Context, moment time.Time) {
	a.typed(ctx, a.machine.Host, "clients.md", "> patroni-before.yaml")
	id, old := a.awaitUploader(ctx), a.Cluster()
	node, runs := a.Host(id), []string{"systemctl", "show", "--property=InvocationID", "quorumd", "etcd-member"}
	running := a.exec(ctx, node, runs...)
	out := a.typed(ctx, node, "clients.md", "--dry-run", "10m", time.Since(moment).Round(time.Millisecond).String())
	_, command, found := strings.Cut(out, "run here: ")
	if !found || !strings.Contains(out, clients.PatroniPrefix+"leader") || a.exec(ctx, node, runs...) != running {
		a.t.Fatal("the dry run must name Patroni's leader key and a command, and must not restart etcd or the agent")
	}
	a.Writer.Stop()
	onOthers := func(text string, replace ...string) {
		for _, inst := range a.Instances() {
			if inst.ID != id {
				a.typed(ctx, a.Host(inst.ID), "restore.md", text, replace...)
			}
		}
	}
	onOthers("restore --stop", "--stop", "--stop --yes")
	a.AllowNewCluster()
	a.exec(ctx, node, "bash", "-ec", strings.TrimSpace(command)+" --yes")
	a.startWriter()
	onOthers("restore --join", "--join", "--join --yes")
	if a.Settle(ctx); a.Cluster() == old {
		a.t.Errorf("the cluster still has the id %x, want a new cluster", old)
	}
}
