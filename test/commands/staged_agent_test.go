package commands

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/cachange"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// stagedAgent serves the control socket of the node a, with a state that a test changes while a command runs.
type stagedAgent struct {
	dir string

	mu     sync.Mutex // guards all further fields, and is held during each call
	status peer.Status
	lock   model.Lock
	ca     cachange.CA
	// away is the number of calls that get no response, and etcdAway that of the further ones that cannot use etcd.
	away, etcdAway int
	// requests counts the requests for a change. afterFirst runs before the first one is answered.
	requests   int
	afterFirst func(*stagedAgent)
	// refusal is the answer to each request, unless it is empty.
	refusal string
}

func newStagedAgent(t *testing.T) *stagedAgent {
	g := &stagedAgent{dir: need(os.MkdirTemp("", "agent")), lock: model.Lock{Group: model.MembersGroup}} // a socket needs a short path
	t.Cleanup(func() { os.RemoveAll(g.dir) })
	g.status = peer.Status{Version: 1, Instance: "a", HasData: new(true), Record: peer.Record{Instance: "a", Member: 1, Cluster: 0xc1},
		Cluster: peer.Cluster{State: string(model.ClusterOK)}, Group: &peer.Group{ClusterTag: "c1"}, Etcd: peer.Etcd{Change: &peer.Change{}},
		Members: &peer.Members{List: []peer.Member{{ID: 1, Instance: "a", Change: &peer.Change{}}}}}
	g.ca = cachange.CA{ID: "one", AcceptsOld: true}
	ids := []model.InstanceID{"a"}
	srv := control.NewServer(control.Agent{Status: g.readStatus, Submit: g.submit, Locks: g.readLocks, CA: g,
		Defrags: func(context.Context) ([]model.InstanceID, error) { g.receive(); return ids, nil },
		Restarts: func(context.Context, bool) (control.Restarts, error) {
			g.receive()
			return control.Restarts{Instances: ids}, nil
		},
	})
	serve := srv.Handler
	srv.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.change(func(*stagedAgent) {
			if g.away--; g.away >= 0 {
				loseAnswer()
			}
			serve.ServeHTTP(w, r)
		})
	})
	go srv.Serve(need(control.Listen(filepath.Join(g.dir, "socket"))))
	t.Cleanup(func() { srv.Close() })
	return g
}

// loseAnswer closes the connection of the running call, as the end of the agent does.
func loseAnswer() { panic(http.ErrAbortHandler) }

func (g *stagedAgent) change(f func(*stagedAgent)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f(g)
}

func (g *stagedAgent) receive() {
	if g.requests++; g.requests == 1 && g.afterFirst != nil {
		g.afterFirst(g)
	}
}

func (g *stagedAgent) readStatus() *peer.Status {
	g.status.Decision.Time = time.Now()
	return &g.status
}

func (g *stagedAgent) readLocks(context.Context) ([]model.Lock, error) {
	if g.etcdAway--; g.etcdAway >= 0 {
		return nil, errors.New("no member answers")
	}
	if g.lock.Group == "" {
		return nil, nil
	}
	return []model.Lock{g.lock}, nil
}

func (g *stagedAgent) submit(context.Context, model.Request) (model.AnswerRequest, error) {
	if g.receive(); g.refusal != "" {
		return model.AnswerRequest{Reason: model.RequestRefused, Answer: g.refusal}, nil
	}
	if g.etcdAway--; g.etcdAway >= 0 {
		return model.AnswerRequest{Reason: model.MembersUnavailable}, nil
	}
	return model.AnswerRequest{OK: true, Answer: "accepted"}, nil
}

func (g *stagedAgent) Observe(context.Context) (cachange.CA, error) { return g.ca, nil }

func (g *stagedAgent) End(_ context.Context, r cachange.EndOldCA) (cachange.CA, error) {
	if !r.Check {
		g.receive()
		g.ca.Code, g.ca.Members = "code", []cachange.CAMember{{Name: "a", Stage: cachange.CADone}}
	}
	return g.ca, nil
}

// expect runs a command, and checks its exit code and that its output has a text.
func (g *stagedAgent) expect(t *testing.T, in io.Reader, command string, code int, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var out bytes.Buffer
	env := []string{"QUORUMD_CONFIG=" + os.DevNull, "QUORUMD_STATE_DIR=" + g.dir, "QUORUMD_LISTEN_CONTROL=" + filepath.Join(g.dir, "socket")}
	if got := run(ctx, strings.Fields(command), env, cli.NewUI(in, &out, &out, nil)); got != code || !strings.Contains(out.String(), text) {
		t.Errorf("quorumd %s exits with %d, want %d and %q in:\n%s", command, got, code, text, &out)
	}
}

func (g *stagedAgent) wantRequests(t *testing.T, want int) {
	t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.requests != want {
		t.Errorf("the agent has got %d requests for a change, want %d", g.requests, want)
	}
}
