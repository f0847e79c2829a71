package uninstall

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

const (
	unitDir  = "/etc/systemd/system/"
	guard    = unitDir + "etcd-member.service.d/" + guardFile
	settings = unitDir + "etcd-member.service.d/90-quorumd.conf"
	caFile   = "/etc/quorumd/ca.pem"
)

// The script of quorumd init installs all of these files. The first ones belong to etcd or to the operator.
var (
	keptFiles = []string{"/etc/needrestart/conf.d/quorumd.conf", initMark, "/etc/quorumd/quorumd.yaml", unitDir + "etcd-member.service", settings,
		"/usr/local/bin/etcd", "/var/lib/backups/etcd/snapshot", "/var/lib/etcd/member/snap/db", "/var/lib/quorumd/served.json"}
	caFiles    = []string{caFile, caFile + ".old-0123abcd"}
	agentFiles = []string{guard, unitDir + "quorumd.service", unitDir + "quorumd-shutdown.service", unitDir + "quorumd.service.d/10-quorumd-environment.conf",
		"/etc/quorumd/agent.env", "/usr/local/bin/quorumd", "/usr/local/bin/.etcd-kept/0123/etcd"}
)

// machine is a node below a temporary directory. It runs no program.
type machine struct {
	Node
	t *testing.T
	// changes has the commands that change something, and "certify".
	changes []string
	// answers has the output of other commands. A command without one fails.
	answers map[string]string
	// failing is the change that fails, and downAfter the one after which etcd does not serve.
	failing, downAfter string
	status             peer.Status
	dependents         []string
	removed            bool
}

func newMachine(t *testing.T, files ...string) *machine {
	cfg, _, err := config.Parse("", []byte("cluster: a\nplatform: {kind: static, nodes: [a=10.0.0.1]}\ncertificates.ca: "+caFile), nil)
	if err != nil {
		t.Fatal(err)
	}
	m := &machine{t: t, status: peer.Status{Instance: "a"}, changes: []string{"boot"}, answers: map[string]string{
		"systemctl is-enabled quorumd.service": "enabled\n", "systemctl is-active quorumd.service": "active\n", "systemctl is-enabled etcd-member.service": "enabled\n"}}
	m.Node = Node{Config: cfg, Root: t.TempDir(), Run: m.run, Service: m.service,
		Status:    func(context.Context) (peer.Status, error) { return m.status, nil },
		Certify:   func(context.Context) error { return m.change("certify") },
		IsRemoved: func(context.Context) (bool, error) { return m.removed, nil },
		HoldsLock: func(context.Context) (bool, error) { return false, nil },
		Pending:   func(context.Context) ([]string, error) { return nil, nil },
		Serves: func(context.Context) error {
			if slices.Contains(m.changes, m.downAfter) {
				return errors.New("connection refused")
			}
			return nil
		}}
	for _, name := range files {
		path := filepath.Join(m.Root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func (m *machine) change(line string) error {
	if line == m.failing {
		return errors.New("it fails")
	}
	m.changes = append(m.changes, line)
	return nil
}

func (m *machine) run(_ context.Context, argv ...string) (string, error) {
	line := strings.Join(argv, " ")
	if !slices.Contains([]string{"is-enabled", "is-active", "--search", "--query"}, argv[1]) {
		return "", m.change(line)
	}
	if out, ok := m.answers[line]; ok {
		return out, nil
	}
	return "", errors.New("exit status 1")
}

func (m *machine) service(_ context.Context, unit string) (units.Service, error) {
	switch {
	case unit == m.Config.Etcd.Unit:
		return units.Service{Unit: launch.Unit{Name: unit, Sources: []string{unitDir + unit, guard, settings}, Start: []launch.Command{{Argv: []string{"/usr/local/bin/etcd"}}}}}, nil
	case m.has(unitDir + unit):
		return units.Service{Dependents: m.dependents}, nil
	}
	return units.Service{}, units.ErrNoUnit
}

func (m *machine) uninstall(deleteCA bool) error {
	p, err := NewPlan(m.t.Context(), m.Node, deleteCA)
	if err == nil {
		_, err = p.StopAgent(m.t.Context())
	}
	if err != nil {
		return err
	}
	return p.Run(m.t.Context())
}

func (m *machine) wantFiles(lists ...[]string) {
	m.t.Helper()
	var got []string
	err := fs.WalkDir(os.DirFS(m.Root), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			got = append(got, "/"+name)
		}
		return err
	})
	want := slices.Concat(lists...)
	slices.Sort(want)
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		m.t.Errorf("the files differ (-want +got), error %v:\n%s", err, diff)
	}
}

func (m *machine) wantChanges(want ...string) {
	m.t.Helper()
	if diff := cmp.Diff(append([]string{"boot"}, want...), m.changes); diff != "" {
		m.t.Errorf("the changes differ (-want +got):\n%s", diff)
	}
}

const (
	stopShutdown = "systemctl disable --now quorumd-shutdown.service"
	stopAgent    = "systemctl disable --now quorumd.service"
	reload       = "systemctl daemon-reload"
)

func fromInit(t *testing.T) *machine {
	return newMachine(t, slices.Concat(keptFiles, caFiles, agentFiles)...)
}

func TestMachineOfInit(t *testing.T) {
	m := fromInit(t)
	if err := m.uninstall(false); err != nil {
		t.Fatal(err)
	}
	m.wantChanges(stopShutdown, stopAgent, "certify", reload)
	m.wantFiles(keptFiles, caFiles)
	if err := m.uninstall(true); err != nil {
		t.Fatal(err)
	}
	m.wantFiles(keptFiles)
}

func TestOtherInstallations(t *testing.T) {
	const ownFile = "/etc/quorumd/agent.env" // without quorumd init, this is the only copy
	for name, c := range map[string]struct {
		files, left []string
		answer      [2]string
		want        []string
	}{
		"deb":       {[]string{packagedProgram}, []string{packagedProgram}, [2]string{"dpkg-query --search /usr/bin/quorumd"}, []string{reload, "dpkg --remove quorumd"}},
		"rpm":       {[]string{packagedProgram}, []string{packagedProgram}, [2]string{"rpm --query quorumd"}, []string{reload, "rpm --erase quorumd"}},
		"extension": {[]string{packagedProgram, extension, "/etc/quorumd/extension-enabled"}, []string{packagedProgram}, [2]string{}, []string{reload, "systemd-sysext refresh", reload}},
		"by hand, and only the agent starts etcd": {[]string{"/opt/bin/quorumd"}, nil, [2]string{"systemctl is-enabled etcd-member.service", "disabled\n"},
			[]string{"systemctl enable etcd-member.service", reload}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, append(c.files, guard, ownFile)...)
			m.Config.Certificates.CA, m.answers[c.answer[0]] = "", c.answer[1]
			if err := m.uninstall(false); err != nil {
				t.Fatal(err)
			}
			m.wantChanges(c.want...)
			m.wantFiles(c.left, []string{ownFile})
		})
	}
}

func TestRefusals(t *testing.T) {
	for want, cause := range map[string]func(*machine){
		"etcd does not serve": func(m *machine) { m.downAfter = "boot" },
		"leaving the cluster": func(m *machine) { m.status.Record.Terminating = &peer.TerminationNotice{} },
		"its last change": func(m *machine) {
			if err := (record.Store{Dir: m.Root + m.Config.StateDir}).SaveStarts(record.Starts{Failed: &record.Launch{}}); err != nil {
				t.Fatal(err)
			}
		},
		"holds the lock":             func(m *machine) { m.status.Lock = &peer.Lock{Holders: []peer.Holder{{Instance: "a"}}} },
		"stop etcd-member.service t": func(m *machine) { m.dependents = []string{"etcd-member.service"} },
	} {
		m := fromInit(t)
		cause(m)
		if err := m.uninstall(true); !errors.Is(err, model.ErrRefused) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a refusal with %q", err, want)
		}
		m.wantChanges()
		m.wantFiles(keptFiles, caFiles, agentFiles)
	}
}

// TestAgentReturns checks that etcd never stays with short-lived certificates and without the agent.
func TestAgentReturns(t *testing.T) {
	for name, cause := range map[string]func(*machine){
		"no certificates":           func(m *machine) { m.failing = "certify" },
		"etcd fails with new files": func(m *machine) { m.downAfter = "certify" },
	} {
		m := fromInit(t)
		cause(m)
		if err := m.uninstall(true); err == nil || !strings.Contains(err.Error(), "No file was deleted") {
			t.Errorf("%s: got %v, want an error that names the node's state", name, err)
		}
		m.changes = slices.DeleteFunc(m.changes, func(c string) bool { return c == "certify" })
		m.wantChanges(stopShutdown, stopAgent, "systemctl enable quorumd.service", "systemctl start --no-block quorumd.service")
		m.wantFiles(keptFiles, caFiles, agentFiles)
	}
}

func TestRepeatAfterFailure(t *testing.T) {
	m := fromInit(t)
	m.failing = reload
	if err := m.uninstall(true); err == nil || !m.has("/usr/local/bin/quorumd") || !m.has(caFile) {
		t.Fatalf("got %v, want an error, and that the program and the CA stay for the next run", err)
	}
	m.failing = ""
	if err := m.uninstall(true); err != nil {
		t.Fatal(err)
	}
	m.wantFiles(keptFiles)
}

func TestRemovedMachine(t *testing.T) {
	const backupKey = "/etc/quorumd/backup.key"
	for _, deleteKeys := range []bool{false, true} {
		_, server, peer := config.Default().Certificates.Files()
		keys := append([]string{backupKey, backupKey + ".old-0123abcd", server, peer}, caFiles...)
		m := newMachine(t, slices.Concat(keptFiles, agentFiles, keys)...)
		m.Config.Backup.Encryption.KeyFile, m.downAfter, m.removed = backupKey, "boot", true
		if err := m.uninstall(deleteKeys); err != nil {
			t.Fatal(err)
		}
		m.wantChanges(stopShutdown, stopAgent, "systemctl disable --now etcd-member.service", reload)
		if deleteKeys {
			keys = nil
		}
		m.wantFiles(keptFiles, keys)
	}
}
