package commands

import (
	"bytes"
	"encoding/json"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/root"
	"github.com/quorumd/quorumd/test/kit/bubble"
)

// typedCommands returns each command that an operator can type, by its words.
func typedCommands() map[string]*cobra.Command {
	all := map[string]*cobra.Command{}
	var add func(*cobra.Command)
	add = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			if !sub.Hidden && !slices.Contains([]string{"agent", "guard", "wait-leave"}, sub.Name()) {
				add(sub)
			}
		}
		if !cmd.HasSubCommands() || cmd.Name() == "config" {
			all[strings.TrimPrefix(cmd.CommandPath(), "quorumd ")] = cmd
		}
	}
	add(root.Command(&cli.App{UI: cli.NewUI(nil, io.Discard, io.Discard, nil)}))
	return all
}

func TestEachCommandHasJSON(t *testing.T) {
	printsFile := []string{"access grant", "certificate", "cloud-config", "config from-locksmith", "docs", "etcdctl",
		"monitoring dashboard", "monitoring prometheus-rule", "monitoring rules", "monitoring scrape"}
	for name, cmd := range typedCommands() {
		if has := cmd.Flags().Set("output", "json") == nil; has == slices.Contains(printsFile, name) {
			t.Errorf("quorumd %s takes --output json: %t; only a command that prints a file goes without it", name, has)
		}
	}
}

// replacesNoData lists the commands that need no question.
var replacesNoData = []string{
	"access list", "backup deletions", "backup export", "backup history", "backup list", "backup new-key", "backup now", "backup verify",
	"ca create", "ca forget", "ca replace", "ca status", "cancel", "certificate", "cloud-config", "config", "config check", "config from-locksmith",
	"defrag", "docs", "doctor", "etcdctl", "events", "explain", "health", "init", "kubeadm files", "kubeadm prepare", "kubeadm wait",
	"lock acquire", "lock slots", "lock status", "monitoring dashboard", "monitoring prometheus-rule", "monitoring rules", "monitoring scrape",
	"pause-reboots", "reboot", "remove", "restart", "resume-reboots", "setup-kubeadm", "status", "top", "verify", "version",
}

func TestEachReplacementTakesYes(t *testing.T) {
	all := typedCommands()
	for name, cmd := range all {
		if has := cmd.Flags().Lookup("yes") != nil; has == slices.Contains(replacesNoData, name) {
			t.Errorf("quorumd %s takes --yes: %t; it must either ask and take that flag, or be listed in replacesNoData", name, has)
		}
	}
	for _, name := range replacesNoData {
		if all[name] == nil {
			t.Errorf("replacesNoData has %q, which is no command", name)
		}
	}
}

func TestNoRequestWithoutYes(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"rejoin", "bootstrap --fresh --discard", "force-election", "ca finish"} {
		g := newStagedAgent(t)
		g.expect(t, strings.NewReader(""), command, cli.ExitFailed, "not confirmed, nothing was changed")
		g.wantRequests(t, 0)
	}
	g := newStagedAgent(t)
	g.expect(t, lateYes(func() { g.change(func(*stagedAgent) { g.status.Record.Member = 2 }) }), "rejoin", cli.ExitFailed, "now:    this node has member 2")
	g.wantRequests(t, 0)
}

// TestOutcomes checks that stdout is exactly one object, also after a failure.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	restart := func(state model.RequestState) func(*stagedAgent) {
		return func(g *stagedAgent) { g.lock.Restarts = []model.RestartRequest{{Instance: "a", State: state}} }
	}
	for _, c := range []struct {
		command string
		arrange func(*stagedAgent)
		code    int
		want    string
	}{
		{"restart --all", restart(model.RequestRestarted), cli.ExitOK, `{"ok": true, "changed": true, "members": [{"instance": "a", "result": "restarted"}]}`},
		{"restart --all", restart(model.RequestUnneeded), cli.ExitOK, `{"ok": true, "changed": false, "result": ["a: nothing to apply"]}`},
		{"restart --all", restart(model.RequestFailed), cli.ExitFailed, `{"ok": false, "result": []}`},
		{"defrag --all", nil, cli.ExitOK, `{"members": [{"instance": "a", "result": "done"}]}`},
		{"remove c", nil, cli.ExitOK, `{"ok": true, "error": null}`},
		{"remove c", func(g *stagedAgent) { g.etcdAway = math.MaxInt }, cli.ExitRefused, `{"ok": false, "reason": "MembersUnavailable"}`},
		{"bootstrap --fresh --yes", nil, cli.ExitOK, `{"ok": true, "changed": false}`},
		{"bootstrap --fresh --discard --yes", nil, cli.ExitOK, `{"changed": true, "result": ["accepted"]}`},
		{"ca status", nil, cli.ExitOK, `{"id": "one", "accepts_old": true}`},
		{"ca finish --yes", nil, cli.ExitOK, `{"ca": "one", "code": "code"}`},
		{"health", nil, cli.ExitOK, `{"state": "ok"}`},
		{"config check " + os.DevNull, nil, cli.ExitOK, `{"ok": true}`},
		{"restore --stop extra", nil, cli.ExitUsage, `{"ok": false, "error": "--stop is a step of its own, so remove extra"}`},
	} {
		g := newStagedAgent(t)
		if c.arrange != nil {
			g.change(c.arrange)
		}
		bubble.Test(t, func(t *testing.T) {
			var out, messages bytes.Buffer
			env := []string{"QUORUMD_CONFIG=" + os.DevNull, "QUORUMD_STATE_DIR=" + g.dir, "QUORUMD_LISTEN_CONTROL=" + filepath.Join(g.dir, "socket")}
			code := run(t.Context(), strings.Fields(c.command+" --output json"), env, cli.NewUI(nil, &out, &messages, nil))
			var got, want map[string]any
			need(0, json.Unmarshal([]byte(c.want), &want))
			if err := json.Unmarshal(out.Bytes(), &got); err != nil || code != c.code {
				t.Errorf("quorumd %s exits with %d, want %d and one object (%v):\n%s%s", c.command, code, c.code, err, &out, &messages)
			}
			for field, value := range want {
				if !bytes.Equal(need(json.Marshal(got[field])), need(json.Marshal(value))) {
					t.Errorf("quorumd %s: want %v as %s in:\n%s", c.command, value, field, &out)
				}
			}
		})
	}
}

// TestBootstrapCanBeRepeated has an agent that refuses each new cluster.
func TestBootstrapCanBeRepeated(t *testing.T) {
	t.Parallel()
	const done, refused = "Nothing was changed, because cluster c1 already runs", "RequestRefused: it has data"
	for name, c := range map[string]struct {
		flags   string
		arrange func(*stagedAgent)
		code    int
		text    string
	}{
		"the cluster serves":    {"", func(*stagedAgent) {}, cli.ExitOK, done},
		"it is still starting":  {"", func(g *stagedAgent) { g.etcdAway = 10 }, cli.ExitOK, done},
		"its data is to go":     {" --discard", func(*stagedAgent) {}, cli.ExitRefused, refused},
		"it is down":            {"", func(g *stagedAgent) { g.status.Cluster.State = string(model.ClusterDown) }, cli.ExitRefused, refused},
		"the status is old":     {"", func(g *stagedAgent) { g.etcdAway = math.MaxInt }, cli.ExitRefused, refused},
		"this node is not part": {"", func(g *stagedAgent) { g.status.Record.Cluster = 0 }, cli.ExitRefused, refused},
	} {
		t.Run(name, func(t *testing.T) {
			g := newStagedAgent(t)
			g.change(func(*stagedAgent) { g.refusal = "it has data"; c.arrange(g) })
			bubble.Test(t, func(t *testing.T) { g.expect(t, nil, "bootstrap --fresh --yes"+c.flags, c.code, c.text) })
		})
	}
}
