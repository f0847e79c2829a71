package etcdunit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// HandOver moves the settings of an adopted member from its unit to the agent's drop-ins.
type HandOver struct {
	// Program and Today, the variables without those of the first start, equal the unit's present start.
	// Program is empty if the unit keeps its command, because that names the image of a container.
	Program string
	Today   map[string]string
	// Lines describe each effect, for an operator.
	Lines []string

	carried, rest map[string]string // rest lacks what member makes needless
	member        []units.EnvVar
	guard, stop   []byte // nil if the unit has that drop-in, or does not need it
}

const guardDropIn, stopDropIn = "10-quorumd-guard.conf", "20-quorumd-stop.conf"

var (
	// needless matches the variables of the first start, and those of etcdctl, which can have a password.
	needless = regexp.MustCompile(`^(ETCD_INITIAL_CLUSTER|ETCD_DISCOVERY|ETCDCTL_)`)
	secret   = regexp.MustCompile(`(?i)^\w*(PASSWORD|PASSWD|SECRET)\w*=.|://[^/,]*:[^/,]*@`)
	// setsStart matches the lines of a drop-in that would override the agent.
	setsStart  = regexp.MustCompile(`(?m)^\s*(ExecStart|EnvironmentFile|UnsetEnvironment)\s*=|^\s*Environment\s*=(\s*$|.*ETCD_)`)
	privileged = regexp.MustCompile(`(?m)^\s*ExecStart\s*=\s*[-@:]*[+!]`)
)

// OwnsSettings reports whether the agent writes the URLs of this node's member.
func (u *Unit) OwnsSettings() bool { return u.hasSetPeerURL() }

// PlanHandOver changes nothing. It fails if the member would lose a setting, or serve in another way.
func (u *Unit) PlanHandOver(ctx context.Context) (h HandOver, err error) {
	s, err := u.Conn.Service(ctx, u.Config.Unit)
	if err != nil {
		return h, err
	}
	if err := h.read(s); err != nil {
		return h, err
	}
	own := launch.Read(s.Unit)
	if dir := own.Path("data-dir").Text; dir != filepath.Clean(u.Config.DataDir) || dir != filepath.Clean(own.Option("data-dir").Text) {
		return h, fmt.Errorf("etcd's data directory is %q, but etcd.data_dir is %s: give both the same absolute path", own.Option("data-dir").Text, u.Config.DataDir)
	}
	settings, _ := os.ReadFile(u.DropIns.Path(u.dropIn(settingsDropIn, false))) // only a member that has joined again has it
	h.carried = maps.Clone(h.Today)
	maps.DeleteFunc(h.carried, func(name, value string) bool {
		return bytes.Contains(settings, []byte(units.EnvVar{Name: name, Value: value}.Line()))
	})
	if _, err := units.RenderCarried(h.Program, SortedVariables(h.carried)); err != nil {
		return h, err
	}
	if err := u.planMemberOf(&h, own); err != nil {
		return h, err
	}
	u.describe(ctx, &h)
	lacks := func(name string) bool {
		return !slices.ContainsFunc(s.Sources, func(path string) bool { return filepath.Base(path) == name })
	}
	if filepath.Base(h.Program) == "etcd-wrapper" && lacks(stopDropIn) {
		h.Lines = append(h.Lines, "installs "+stopDropIn+", which ends etcd's container together with its unit")
		h.stop, err = units.File(stopDropIn)
	}
	if err == nil && lacks(guardDropIn) {
		h.Lines = append(h.Lines, "installs the guard, which keeps etcd from starting with wrong data")
		h.guard, err = u.guard(ctx)
	}
	return h, err
}

// read fills in Program and Today.
func (h *HandOver) read(s units.Service) (err error) {
	etcd := launch.Read(s.Unit)
	if h.Today, err = etcd.AsVariables(); err != nil {
		return err
	}
	if !etcd.InContainer {
		h.Program = s.Start[0].Argv[0]
	}
	if err := checkSources(s.Sources); err != nil {
		return err
	}
	for _, v := range SortedVariables(h.Today) {
		switch {
		case slices.Contains(s.Inherited, v.Name+"="+v.Value) && !strings.HasPrefix(v.Name, "ETCD_"):
			delete(h.Today, v.Name)
		case v.Name == "DAEMON_ARGS", v.Name == "ETCD_OPTS": // their flags have become variables
			delete(h.Today, v.Name)
		case needless.MatchString(v.Name):
			delete(h.Today, v.Name)
			h.Lines = append(h.Lines, "drops "+v.Name+", which etcd does not need")
		case v.Name == "ETCD_FORCE_NEW_CLUSTER" && v.Value != "" && !slices.Contains(falseValues, v.Value):
			return errors.New("the unit sets force-new-cluster: remove it")
		case v.Name == "ETCD_LISTEN_CLIENT_HTTP_URLS" && strings.Contains(v.Value, "http://"):
			return errors.New("the agent could not give TLS to listen-client-http-urls: remove that option")
		case secret.MatchString(v.Name + "=" + v.Value):
			return fmt.Errorf("%s seems to be a secret, and each user can read a drop-in: remove that variable", v.Name)
		}
	}
	for _, f := range s.EnvironmentFiles {
		h.Lines = append(h.Lines, "no longer reads "+f.Path)
	}
	return nil
}

// checkSources returns an error if carriedDropIn could not replace how a file starts etcd.
func checkSources(paths []string) error {
	for _, path := range paths {
		text, err := smallfile.ReadForeign(path)
		// A drop-in can still choose the image of Flatcar's unit, because the agent does not.
		name, lines := filepath.Base(path), strings.NewReplacer("\\\n", " ", "ETCD_IMAGE", "IMAGE").Replace(string(text))
		isAgents := slices.Contains([]string{settingsDropIn, permanentDropIn}, name)
		switch {
		case err != nil:
			return err
		case privileged.MatchString(lines):
			return fmt.Errorf("%s starts etcd with the prefix + or !: remove it", path)
		case strings.HasSuffix(name, ".conf") && name > carriedDropIn && !isAgents && setsStart.MatchString(lines):
			return fmt.Errorf("%s would override the agent's settings: rename it to 05-%s, also in the program that writes it, and run systemctl daemon-reload", path, name)
		}
	}
	return nil
}

// planMemberOf adds the content of permanentDropIn, at the stage that the member has. The member gets the node's
// name, like each one that the agent starts. Its data identifies it, so etcd only publishes the new name.
func (u *Unit) planMemberOf(h *HandOver, own *launch.Etcd) error {
	how := model.StartEtcd{Initial: []model.InitialMember{{Name: string(u.Self.Instance), PeerURL: h.Today[advertisePeers]}}}
	switch stage := StageOfUnit(own); {
	case stage == 0:
		return errors.New("only one of etcd's ports has TLS, or its unit does not say where it listens")
	case u.Config.TLSGoal() != 0:
		how.TLS = stage
	}
	added := &Unit{Config: u.Config, Self: u.Self, Address: u.Address, PeerName: u.PeerName, node: u.node}
	added.Self.PeerURL, added.Self.OtherPeerURLs, added.Self.ClientURL = u.Config.PeerURL(u.node.Host), "", u.Config.ClientURL(u.node.ClientHost())
	if !slices.ContainsFunc(urlsOf(own, "advertise-client-urls", ""), func(url string) bool { return strings.HasSuffix(url, fmt.Sprint(":", u.Config.ClientPort)) }) || u.Self.ClientURL != added.Self.ClientURL {
		return fmt.Errorf("etcd serves clients at %s, but quorumd.yaml leads to %s: correct etcd.client_port, or the node's entry", h.Today[advertiseClients], added.Self.ClientURL)
	}
	h.rest = maps.Clone(h.carried)
	delete(h.rest, "ETCD_NAME")
	for _, v := range added.environmentWith(how, nil) {
		if h.rest[v.Name] == v.Value {
			delete(h.rest, v.Name)
		}
	}
	h.member = added.environmentWith(how, h.carried)
	for _, v := range h.member {
		switch has := h.Today[v.Name]; {
		case sameItems(has, v.Value), needless.MatchString(v.Name), !strings.Contains(v.Name, "_URLS") && !isForTLS(v.Name):
		case v.Name == listenMetrics:
			if err := checkFree(strings.TrimPrefix(v.Value, "http://")); err != nil {
				return err
			}
		default:
			return fmt.Errorf("etcd has %s=%s, but quorumd.yaml would make that %s: give quorumd.yaml the member's present hosts, ports and certificates", v.Name, has, v.Value)
		}
	}
	return nil
}

func isForTLS(variable string) bool {
	return strings.HasSuffix(variable, "_FILE") || strings.Contains(variable, "_CERT_")
}

func sameItems(a, b string) bool {
	items := func(list string) []string {
		return slices.Sorted(strings.SplitSeq(strings.ReplaceAll(list, " ", ""), ","))
	}
	return slices.Equal(items(a), items(b))
}

// checkFree returns an error if etcd could not listen for its metrics. No fallback undoes an address.
func checkFree(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("etcd needs a port for its metrics (%w): set etcd.metrics_port", err)
	}
	return l.Close()
}

// describe adds a line for each variable of the next start.
func (u *Unit) describe(ctx context.Context, h *HandOver) {
	plan := u.configuredSettings(u.etcdVersion(ctx, false), withVariables(h.carried), h.carried)
	next := maps.Clone(h.Today)
	maps.Copy(next, plan.variables)
	for _, v := range h.member {
		if !needless.MatchString(v.Name) && !sameItems(next[v.Name], v.Value) {
			next[v.Name] = v.Value
		}
	}
	var kept, changed []string
	for _, v := range SortedVariables(next) {
		switch has := h.Today[v.Name]; has {
		case v.Value:
			kept = append(kept, "keeps "+v.Name+"="+v.Value)
		case "":
			changed = append(changed, "adds "+v.Name+"="+v.Value)
		default:
			changed = append(changed, "changes "+v.Name+" from "+has+" to "+v.Value)
		}
	}
	h.Lines = slices.Concat(kept, changed, h.Lines)
}

// guard returns the guard's drop-in, with the program of the agent's unit.
func (u *Unit) guard(ctx context.Context) ([]byte, error) {
	agent, err := u.Conn.Service(ctx, units.AgentUnit)
	if err != nil {
		return nil, err
	}
	if len(agent.Start) != 1 || !strings.HasSuffix(agent.Start[0].Argv[0], "/quorumd") {
		return nil, fmt.Errorf("%s does not run quorumd itself: install the guard first", units.AgentUnit)
	}
	text, err := units.Guard(u.Store.Dir, units.DefaultDataDir)
	return bytes.ReplaceAll(text, []byte("/opt/bin/quorumd"), []byte(agent.Start[0].Argv[0])), err
}

// HandOver writes the drop-ins. After each of them, the unit can start the member. The caller must reload systemd.
func (u *Unit) HandOver(h HandOver) error {
	write := func(name string, content []byte, err error) error {
		if d := u.dropIn(name, false); err == nil && content != nil {
			d.Content = content
			_, err = u.DropIns.WriteDropIn(d)
		}
		return err
	}
	carry := func(values map[string]string) error {
		content, err := units.RenderCarried(h.Program, SortedVariables(values))
		return write(carriedDropIn, content, err)
	}
	if err := errors.Join(write(guardDropIn, h.guard, nil), write(stopDropIn, h.stop, nil)); err != nil {
		return err
	}
	if err := carry(h.carried); err != nil {
		return err
	}
	if err := u.write(permanentDropIn, false, h.member); err != nil {
		return err
	}
	return carry(h.rest)
}
