package commands

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"go.etcd.io/bbolt"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/root"
	"github.com/quorumd/quorumd/test/kit/frugal"
	"github.com/quorumd/quorumd/test/kit/testca"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == rebuild.ChildCommand { // the child of a replay has no name that testscript knows
		os.Exit(root.RunProcess(cli.Program{Executable: os.Executable}))
	}
	testscript.Main(m, map[string]func(){"quorumd": mainAsSelf})
}

// run runs one command line within this process, and returns its exit code.
func run(ctx context.Context, args, environ []string, u *cli.UI) int {
	return root.Run(ctx, &cli.App{Program: cli.Program{Executable: os.Executable}, UI: u, Environ: environ, System: runtime.GOOS, Args: args})
}

// TestScripts runs the command line. The scripts can use these additional commands:
//
//	exits CODE COMMAND...        run the command, and fail unless it exits with CODE
//	agent SOCKET STATUS [ok|refuse|fail|REASON WORDS]
//	                             serve a control socket. With REASON, the agent refuses the
//	                             first request, gives this reason, and accepts later requests.
//	                             The agent appends each request that it gets to the file
//	                             requests, and reads all locks from the file locks.json
//	snapshots DIR                make three snapshots of cluster abc in the new directory DIR;
//	                             the name of the final one becomes $FINAL
//	compared DIR STATE TIME      store in DIR what a comparison at TIME (such as 03:00:30) has shown
//	                             about the member of these snapshots
//	node NAME STATUS [DIR]       serve the status of another agent; its URL becomes $NAME.
//	                             With DIR, the server uses mutual TLS, and writes ca.pem,
//	                             cert.pem and key.pem to DIR
//	aws PARAMETER                serve an emulated AWS with a CA in PARAMETER, and set the variables
//	                             for it and for the metadata of an instance
//	subject PAIR CA              print the subject of a client's certificate, which CA must accept
//	program FILE KIND            write a binary for quorumd init, which takes the file $SELF for itself
//
// STATUS is a JSON file in which $VARIABLES are replaced. If the file has no decision.time, the
// current time is used.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Vars = frugal.Env(env.Vars...)
			env.Setenv("QUORUMD_CONFIG", env.WorkDir+"/quorumd.yaml")
			env.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path="+env.WorkDir+"/no-bus")
			testdata, err := filepath.Abs("testdata")
			env.Setenv("TESTDATA", testdata)
			return err
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"exits":     exits,
			"agent":     fakeAgent,
			"snapshots": snapshots,
			"compared":  compared,
			"node":      fakeNode,
			"aws":       fakeAWS,
			"subject":   subject,
			"program":   writeProgram,
		},
	})
}

func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	got := 0
	if err := ts.Exec(args[1], args[2:]...); err != nil {
		var exit *exec.ExitError
		if !errors.As(err, &exit) {
			ts.Fatalf("cannot run the command: %v", err)
		}
		got = exit.ExitCode()
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

func fakeAgent(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 && len(args) != 4 {
		ts.Fatalf("usage: agent SOCKET STATUS [ok|refuse|fail|REASON WORDS]")
	}
	s := readStatus(ts, args[1])
	l, err := control.Listen(ts.MkAbs(args[0]))
	ts.Check(err)
	fake := &scriptedAgent{ts: ts, words: args[min(2, len(args)):]}
	srv := control.NewServer(control.Agent{Status: func() *peer.Status { return s }, Submit: fake.submit, Locks: fake.locks, Backup: fake.backup, Defrags: fake.defrags, Restarts: fake.restarts, Withdraw: fake.withdraw, Certificate: fake.certificate, Access: fake.access})
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }()
	ts.Defer(func() {
		srv.Close()
		if err := <-done; !errors.Is(err, http.ErrServerClosed) {
			ts.Logf("control socket: %v", err)
		}
	})
}

// scriptedAgent responds to requests as a script specifies.
type scriptedAgent struct {
	ts       *testscript.TestScript
	words    []string // ok, refuse, fail, or REASON WORDS, see TestScripts
	received int
}

// submit appends the request to the file requests, and returns the answer that the script
// specifies.
func (f *scriptedAgent) submit(_ context.Context, r model.Request) (model.AnswerRequest, error) {
	line, err := json.Marshal(control.Request{Kind: string(r.Kind), Why: r.Why, Instance: string(r.Instance), Revision: r.Revision, Slots: r.Slots, Until: r.Until, Abandon: r.Abandon, Discard: r.Discard})
	if err != nil {
		return model.AnswerRequest{}, err
	}
	file, err := os.OpenFile(f.ts.MkAbs("requests"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return model.AnswerRequest{}, err
	}
	defer file.Close()
	if _, err := file.Write(append(line, '\n')); err != nil {
		return model.AnswerRequest{}, err
	}
	f.received++
	if len(f.words) == 0 {
		return model.AnswerRequest{}, errors.New("unexpected request")
	}
	a := model.AnswerRequest{Answer: f.words[1]}
	switch how := f.words[0]; how {
	case "fail":
		return a, errors.New(f.words[1])
	case "ok":
		a.OK = true
	case "refuse":
	default:
		a.OK, a.Reason = f.received > 1, model.Reason(how)
	}
	return a, nil
}

// locks returns the locks in the file locks.json.
func (f *scriptedAgent) locks(context.Context) ([]model.Lock, error) {
	data, err := os.ReadFile(f.ts.MkAbs("locks.json"))
	if err != nil {
		return nil, errors.New("no member answers")
	}
	var locks []model.Lock
	return locks, json.Unmarshal(data, &locks)
}

// defrags fails, or returns the two instances whose members the agents would defragment.
func (f *scriptedAgent) defrags(context.Context) ([]model.InstanceID, error) {
	if f.words[0] == "fail" {
		return nil, errors.New(f.words[1])
	}
	return []model.InstanceID{"i-0a", "i-0b"}, nil
}

// restarts returns the instance whose member its agent would restart.
func (*scriptedAgent) restarts(context.Context, bool) (control.Restarts, error) {
	return control.Restarts{Instances: []model.InstanceID{"i-0a"}}, nil
}

// withdraw returns the content of the file withdrawn.json, or fails without that file.
func (f *scriptedAgent) withdraw(context.Context) (w control.Withdrawn, err error) {
	data, err := os.ReadFile(f.ts.MkAbs("withdrawn.json"))
	if err != nil {
		return w, errors.New("no member answers")
	}
	err = json.Unmarshal(data, &w)
	return w, err
}

// backup refuses, fails or returns a snapshot as the script specifies.
func (f *scriptedAgent) backup(_ context.Context, progress func(sent, total int64)) (backup.Snapshot, error) {
	progress(1, 2)
	switch f.words[0] {
	case "refuse":
		return backup.Snapshot{}, model.Refusal{Text: f.words[1]}
	case "fail":
		return backup.Snapshot{}, errors.New(f.words[1])
	}
	return backup.Snapshot{Name: f.words[1], Cluster: 0xabc, Revision: 7, Size: 2_500_000, Etcd: "3.6.16"}, nil
}

func snapshots(ts *testscript.TestScript, neg bool, args []string) {
	isHollow := len(args) == 2 && args[1] == "hollow" // the checksums are right, but there is no database
	if neg || len(args) != 1 && !isHollow {
		ts.Fatalf("usage: snapshots DIR [hollow]")
	}
	dir := ts.MkAbs(args[0])
	ts.Check(os.Mkdir(dir, 0o700))
	store, err := backup.Open(context.Background(), "file://"+dir, backup.Options{})
	ts.Check(err)
	for i := range 3 {
		data := emptyDatabase(ts)
		if isHollow {
			data = bytes.Repeat([]byte{byte(i)}, 1000)
		}
		sum := sha256.Sum256(data)
		s, err := store.Upload(context.Background(), bytes.NewReader(append(data, sum[:]...)), backup.Snapshot{Cluster: 0xabc, Member: 1, Revision: int64(i + 5),
			Time: time.Date(2026, 1, 2, 3, i, 0, 0, time.UTC), Etcd: "3.6.16", Voters: []model.Voter{{Member: 1, Instance: "i-a"}}, Final: i == 2})
		ts.Check(err)
		ts.Check(store.Publish(context.Background(), s))
		ts.Setenv("FINAL", s.Name) // the last one
	}
}

// emptyDatabase returns a database of etcd without keys.
func emptyDatabase(ts *testscript.TestScript) []byte {
	path := ts.MkAbs("empty-database")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: 4096, NoSync: true})
	ts.Check(err)
	var data bytes.Buffer
	ts.Check(db.Update(func(tx *bbolt.Tx) error { _, err := tx.CreateBucket([]byte("key")); return err }))
	ts.Check(db.View(func(tx *bbolt.Tx) error { _, err := tx.WriteTo(&data); return err }))
	ts.Check(errors.Join(db.Close(), os.Remove(path)))
	return data.Bytes()
}

func compared(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: compared DIR STATE TIME")
	}
	store, err := backup.Open(context.Background(), "file://"+ts.MkAbs(args[0]), backup.Options{})
	ts.Check(err)
	began, err := time.Parse(time.DateTime, "2026-01-02 "+args[2])
	ts.Check(err)
	found := model.Findings{{Member: 1, State: model.DataState(args[1])}}
	_, err = store.Review(context.Background(), model.Evidence{Cluster: 0xabc, Findings: found,
		Compared: model.ComparisonReport{Cluster: 0xabc, Began: began, Revision: 9, Equal: found.In(model.DataEqual)}})
	ts.Check(err)
}

func fakeNode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 && len(args) != 3 {
		ts.Fatalf("usage: node NAME STATUS [DIR]")
	}
	s := readStatus(ts, args[1])
	var set *certs.Set
	scheme := "http://"
	if len(args) == 3 {
		set, scheme = certificatesIn(ts, ts.MkAbs(args[2])), "https://"
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	srv := peer.NewServer(func() *peer.Status { return s }, set)
	srv.ErrorLog = log.New(io.Discard, "", 0)
	done := make(chan error, 1)
	go func() { done <- peer.Serve(srv, ln) }()
	ts.Defer(func() {
		srv.Close()
		<-done // wait until the server has stopped
	})
	ts.Setenv(args[0], scheme+ln.Addr().String())
}

// certificatesIn creates a CA and one certificate for both client and server, in the directory dir.
func certificatesIn(ts *testscript.TestScript, dir string) *certs.Set {
	ca, err := testca.New("peers")
	ts.Check(err)
	cert, key, err := ca.Issue(testca.Leaf{Name: "node", IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
	ts.Check(err)
	for name, data := range map[string][]byte{"ca.pem": ca.PEM, "cert.pem": cert, "key.pem": key} {
		ts.Check(testca.Replace(filepath.Join(dir, name), data))
	}
	set, err := certs.New(certs.Files{CA: dir + "/ca.pem", Cert: dir + "/cert.pem", Key: dir + "/key.pem"}, nil)
	ts.Check(err)
	return set
}

func readStatus(ts *testscript.TestScript, file string) *peer.Status {
	s := new(peer.Status)
	ts.Check(json.Unmarshal([]byte(os.Expand(ts.ReadFile(file), ts.Getenv)), s))
	if s.Decision.Time.IsZero() {
		s.Decision.Time = time.Now()
	}
	return s
}
