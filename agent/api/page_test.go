package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/result"
)

type event struct {
	Time  time.Time `json:"time"`
	Text  string    `json:"text"`
	State string    `json:"state,omitempty"`
	Kind  string    `json:"kind,omitempty"`
	Node  string    `json:"node,omitempty"`
	Ended time.Time `json:"ended,omitzero"`
}

// night returns the events before the decision in status. One of them is in the future.
func night() []event {
	at := func(hour int) time.Time { return time.Date(2026, 1, 2, hour, 0, 0, 0, time.UTC) }
	return []event{
		{at(-30), "i-0b is the leader", "", "election", "i-0b", at(-30)},
		{at(-6), "absence on i-0b", "", "absence", "i-0b", at(0)},
		{at(-6), "i-0123456789abcdef0 does not respond", "at-risk", "risk", "", at(0)},
		{at(0), "join on i-0c", "", "join", "i-0c", at(0)},
		{at(3), "backup-failure", "", "backup-failure", "", time.Time{}},
		{at(8), "restore in the future", "", "restore", "i-0a", at(8)},
	}
}

// status is an agent's status as JSON. %d is the age of the group's observation in seconds. Some
// texts contain HTML, which the page must not interpret.
const status = `{"instance": "i-0a", "quorumd": "v1", "cluster_name": "prod", "age_seconds": 0,
  "database": {"size": 1.6e9, "in_use": 4e8, "quota": 2e9},
  "cluster": {"state": "at-risk", "since": "2026-01-02T03:04:05Z", "text": "2 of 3 voters are healthy, and etcd stops if one more fails: i-0c does not respond",
    "do": "Check that i-0c runs", "command": "journalctl -u etcd-member"},
  "group": {"instances": [{"id": "i-0a", "state": "InService"}, {"id": "i-0b", "state": "InService"}, {"id": "i-0d", "state": "Pending"}]},
  "backups": {"role": "standby", "newest": {"cluster": "9", "age_seconds": 7300, "current_seconds": 130}, "log": {"role": "standby", "loss_seconds": 130},
    "restore_test": {"verdict": "failed", "why": "a wrong hash", "time": "2026-01-02T01:00:00Z"}},
  "etcd": {"vitals": {"sync_seconds": 0.0021, "space": {"free": 5e9, "total": 8e9}, "write": "works", "accepts": true, "files": {"open": 30, "limit": 1024}, "loss": 0,
    "clients": {"request_seconds": 0.4, "load": {"writes_per_second": 2300.4, "watches": 6}}, "growth": {"left_seconds": 1500}}},
  "agents": [{"instance": "i-0c", "clock": {"ahead_seconds": 600.1, "margin_seconds": 0.01}, "vitals": {"write": "read-only", "exits": {"crashes": 1, "failed_starts": 3, "cause": "read-only"}}}],
  "facts": [{"name": "group", "observed": true, "age_seconds": %d}],
  "members": {"list": [{"id": "a1", "instance": "i-0a", "health": {"serves": true, "leader": "b2", "term": 3, "alarms": ["NOSPACE"]}},
    {"id": "b2", "instance": "i-0b", "health": {"serves": true, "leader": "b2", "term": 3, "version": "3.6.16"}}, {"id": "c3", "instance": "i-0c", "health": null}]},
  "decision": {"time": "2026-01-02T06:00:00Z", "concerns": [{"concern": "join", "reason": "Healthy"}], "warnings": [{"name": "TagConflict", "detail": "<img src=x onerror=alert(1)>"}]}}`

func serve(t *testing.T, groupAge int) *httptest.Server {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle("GET /", Page(func() any { return night() }))
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, status, groupAge) })
	srv := httptest.NewServer(mux)
	t.Cleanup(srv.Close)
	return srv
}

func TestHandler(t *testing.T) {
	srv := serve(t, 0)
	get := func(path string) (*http.Response, string) {
		resp, err := http.Get(srv.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp, string(body)
	}
	resp, body := get("/")
	if resp.StatusCode != http.StatusOK || !strings.Contains(resp.Header.Get("Content-Security-Policy"), hash(body)) {
		t.Errorf("the response has the status %s and the header %v; want 200, and the script's hash in Content-Security-Policy", resp.Status, resp.Header)
	}
	if strings.Contains(body, "http:") || strings.Contains(body, "https:") {
		t.Error("the page refers to another server")
	}
	var events []event
	if _, body := get("/v1/timeline"); json.Unmarshal([]byte(body), &events) != nil || len(events) != len(night()) {
		t.Errorf("the timeline is %s, want all events", body)
	}
	if resp, _ := get("/other"); resp.StatusCode != http.StatusNotFound {
		t.Errorf("GET of an unknown path: status %s, want 404", resp.Status)
	}
}

// TestInBrowser reads the page in headless Chromium, if this machine has it. If the environment
// variable PAGE_SCREENSHOTS names a directory, the test also saves two screenshots there: one in
// the size of a phone, and one in the size of a desktop.
func TestInBrowser(t *testing.T) {
	browser, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("chromium is not installed")
	}
	srv := serve(t, 10)
	run := func(args ...string) string {
		profile := t.TempDir()
		args = append([]string{"--headless", "--disable-gpu", "--disable-dev-shm-usage", "--user-data-dir=" + profile, "--timeout=20000", "--virtual-time-budget=3000"}, args...)
		// Without these flags, Chromium contacts its maker's servers.
		args = append(args, "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic",
			"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
		if os.Geteuid() == 0 {
			args = append(args, "--no-sandbox") // Chromium refuses to start its sandbox as root
		}
		ctx, cancel := context.WithTimeoutCause(t.Context(), 2*time.Minute, result.NotWithin(2*time.Minute))
		defer cancel()
		cmd := exec.CommandContext(ctx, browser, append(args, srv.URL+"/")...)
		var log strings.Builder
		// Chromium also writes into the home directory, which some users do not have.
		cmd.Env, cmd.Stderr, cmd.WaitDelay = append(os.Environ(), "HOME="+profile), &log, 10*time.Second
		out, err := cmd.Output()
		if err != nil && strings.Contains(log.String(), "No usable sandbox") {
			t.Skip("chromium has no sandbox, because this user cannot create a user namespace")
		}
		if err != nil {
			result.Fatal(t, fmt.Errorf("run %v: %w\n%s", cmd.Args, cmp.Or(context.Cause(ctx), err), &log))
		}
		return string(out)
	}
	dom := run("--dump-dom")
	_, dom, _ = strings.Cut(dom, "<main>") // drop the script, which contains similar text
	dom, _, _ = strings.Cut(dom, "</main>")
	for _, want := range []string{
		`<section id="state" class="at-risk"`, "<h1>etcd AT RISK for ", "etcd stops if one more fails: i-0c does not respond</p>", "<code>journalctl -u etcd-member</code>",
		`<div class="node down"><b>i-0a</b><div><span>voter</span><span>NOSPACE</span>`,
		`<div class="node ok"><b>i-0b</b><div><span>leader</span><span>healthy</span><span>etcd 3.6.16</span><span>InService</span></div></div>`,
		`<div class="node down"><b>i-0c</b><div><span>voter</span><span>not healthy</span></div><p>disk: read-only · exits in 1h: 4 (read-only) · clock 10m ahead of this node</p></div>`,
		"<p>sync 2.1 ms · 5.0 GB free · a request takes 400 ms · 2,300 writes/s · database full in 25m</p>",
		`<div class="node unknown"><b>i-0d</b><div><span>no member</span><span>Pending</span></div></div>`,
		`<section id="data"><h2>`, "The database has 1,600.0 MB, which is 80 % of its quota of 2,000.0 MB. 400.0 MB are in use.",
		`class="down">The last test of a restore failed `, " ago: a wrong hash.</p>",
		`<b>i-0a</b><div class="bar"><div class="ok" title="healthy" style="right: 0%; width: 100%;"></div></div>`,
		`absence on i-0b" style="right: 25%; width: 25%;">`, `backup-failure" style="right: 0%; width: 12.5%;">`,
		`<b>i-0c</b><div class="bar"><div class="ok" title="healthy" style="right: 0%; width: 25%;"></div><a href="#join-i-0c-`,
		`<p id="backups">The newest backup is 2h old. It still had all data 2m ago. With the log, at most the last 2m of writes would be lost.</p>`,
		"<b>TagConflict</b> &lt;img src=x onerror=alert(1)&gt;", "<span><i>i-0123456789abcdef0</i> does not respond", "i-0b is the leader", "observed by i-0a",
	} {
		if !strings.Contains(dom, want) {
			t.Errorf("the page does not show %s", want)
		}
	}
	if t.Failed() {
		t.Log(dom)
	}
	srv = serve(t, 30)
	if dom := run("--dump-dom"); !strings.Contains(dom, "InService") || strings.Contains(dom, "i-0d") {
		t.Errorf("the page must show the states of the members, but no other instance of a group that was read 30 seconds ago:\n%s", dom)
	}
	srv = serve(t, 600)
	if dom := run("--dump-dom"); !strings.Contains(dom, "<b>i-0b</b>") || strings.Contains(dom, "InService") || strings.Contains(dom, "i-0d") {
		t.Errorf("the page must show the members, but no states of a group that was read 10 minutes ago:\n%s", dom)
	}
	srv = serve(t, 10)
	if dir := os.Getenv("PAGE_SCREENSHOTS"); dir != "" {
		run("--window-size=390,1100", "--screenshot="+filepath.Join(dir, "phone.png"))
		run("--window-size=1200,900", "--screenshot="+filepath.Join(dir, "desktop.png"))
	}
}

func TestByClient(t *testing.T) {
	h := ByClient(http.RedirectHandler("/", http.StatusFound), http.NotFoundHandler())
	for from, isLocal := range map[string]bool{"127.0.0.1:1": true, "[::1]:1": true, "[::ffff:127.0.0.1]:1": true, "192.0.2.1:1": false, "[fe80::1%lo]:1": false, "": false} {
		r, w := httptest.NewRequest(http.MethodGet, "http://localhost/", nil), httptest.NewRecorder()
		r.RemoteAddr = from
		if h.ServeHTTP(w, r); (w.Code == http.StatusFound) != isLocal {
			t.Errorf("a client at %q gets the status %d", from, w.Code)
		}
	}
}
