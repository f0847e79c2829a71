//go:build e2e && linux

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// operator knows only the first two lines of quorumd status, and does what they say.
type operator struct {
	t   *testing.T
	ctx context.Context
	// host returns the host of a node.
	host func(node string) *systemdlab.Host
	// env has the assignments with which a command finds the emulated AWS instead of the real one.
	env string
	// aws runs a command line of the AWS CLI. It is nil without the emulated AWS.
	aws func(ctx context.Context, line string) ([]byte, error)
}

// readEvery is the pause between two runs of quorumd status.
const readEvery = 500 * time.Millisecond

// follow waits until the first two lines of quorumd status on a host match a pattern, and end with a
// command of this kind. It runs that command as printed, on the node that the advice names, and returns
// the output. The functions in repairs do what the advice demands before the command.
//
// TestEachCommandIsFollowed in test/hosts/advicecoverage finds the calls by this name, and reads their second argument.
func (o operator) follow(reader *systemdlab.Host, kind model.CommandKind, pattern string, repairs ...func()) string {
	o.t.Helper()
	command, node := o.awaitAdvice(reader, kind, pattern)
	for _, repair := range repairs {
		repair()
	}
	var out []byte
	var err error
	switch {
	case strings.HasPrefix(command, "aws "):
		out, err = o.aws(o.ctx, command)
	case node == "":
		out, err = o.paste(reader, command)
	default:
		out, err = o.paste(o.host(node), command)
	}
	o.t.Logf("$ %s\n%s", command, out[max(0, len(out)-2000):])
	if err != nil && !reportsProblem(kind, err) {
		result.Fatal(o.t, fmt.Errorf("the advised command has failed: %w", err))
	}
	return string(out)
}

// paste runs a line in a shell that has no variables of etcdctl, and confirms if the command asks.
func (o operator) paste(h *systemdlab.Host, line string) ([]byte, error) {
	return h.Exec(o.ctx, "sh", "-c", `echo yes | `+o.env+` sh -c "$0" 2>&1`, line)
}

// reportsProblem reports whether a command has ended with the exit code for a problem that it has found.
func reportsProblem(kind model.CommandKind, err error) bool {
	code, has := map[model.CommandKind]int{model.CmdStatus: 5, model.CmdDoctor: 1}[kind]
	var exit *exec.ExitError
	return has && errors.As(err, &exit) && exit.ExitCode() == code
}

// awaitAdvice is like follow, but only returns the printed command and its node. The status can change
// between its text and its JSON, so awaitAdvice reads both again until they agree.
func (o operator) awaitAdvice(reader *systemdlab.Host, kind model.CommandKind, pattern string) (command, node string) {
	o.t.Helper()
	printed := regexp.MustCompile(`\ndo: (.*): ((?:ETCDCTL_\w+=\S+ )*(?:quorumd )?` + regexp.QuoteMeta(kind.String()) + `(?: .*)?)$`)
	o.awaitHeadline(reader, pattern, func(head string) error {
		m := printed.FindStringSubmatch(head)
		if m == nil {
			return fmt.Errorf("the advice does not end with %s", kind)
		}
		c, err := o.readJSON(reader)
		command, node = m[2], c.Advice.Node
		switch isElsewhere := node != "" && node != reader.Spec.Hostname; {
		case err != nil:
			return err
		case c.SecondLine() != m[1] || c.Command != command:
			return fmt.Errorf("the JSON has the advice %q with the command %q", c.Do, c.Command)
		case c.Advice.Kind != model.StepRun.String() && c.Advice.Kind != model.StepDecide.String():
			return fmt.Errorf("the JSON has a command in advice of the kind %q", c.Advice.Kind)
		case isElsewhere && !strings.Contains(head, node):
			return fmt.Errorf("only the JSON names the node %s", node)
		}
		return nil
	})
	return command, node
}

// awaitHeadline waits until the first two lines of quorumd status on a host match a pattern, and the
// function ok accepts them. It logs each new advice.
func (o operator) awaitHeadline(reader *systemdlab.Host, pattern string, ok func(head string) error) {
	o.t.Helper()
	wanted, name := regexp.MustCompile("(?s)"+pattern), reader.Spec.Hostname
	var logged string
	err := fleetcheck.UntilShown(o.ctx, readEvery, "the advice of "+name, func(ctx context.Context) error {
		out, err := reader.Exec(ctx, "sh", "-c", "quorumd status 2>&1 || true")
		if err != nil {
			return err
		}
		head, err := fleetcheck.Headline(string(out))
		if err != nil {
			return err
		}
		if err = fmt.Errorf("the lines do not match %q", pattern); wanted.MatchString(head) {
			err = ok(head)
		}
		if words := digits.ReplaceAllString(head, ""); words != logged {
			o.t.Logf("%s: %s", name, head)
			logged = words
		}
		return err
	})
	if err != nil {
		result.Fatal(o.t, err)
	}
}

// awaitText waits until the first two lines of quorumd status on a host match a pattern.
func (o operator) awaitText(reader *systemdlab.Host, pattern string) {
	o.t.Helper()
	o.awaitHeadline(reader, pattern, func(string) error { return nil })
}

// digits matches numbers and durations, whose change makes no new advice.
var digits = regexp.MustCompile(`\d[\d.:hms]*`)

func (o operator) readJSON(reader *systemdlab.Host) (peer.Cluster, error) {
	var status struct{ Cluster peer.Cluster }
	out, failed := reader.Exec(o.ctx, "quorumd", "status", "--output", "json") // fails unless the cluster is ok
	if err := json.Unmarshal(out, &status); err != nil {
		return peer.Cluster{}, errors.Join(failed, err)
	}
	return status.Cluster, nil
}

// awaitOK waits until each host shows a healthy cluster, and advises nothing. A warning about the past can remain.
func (o operator) awaitOK(hosts ...*systemdlab.Host) {
	o.t.Helper()
	for _, h := range hosts {
		o.awaitHeadline(h, `^etcd OK: `, func(head string) error {
			c, err := o.readJSON(h)
			if err == nil && !strings.HasSuffix(head, "\ndo: nothing") && !c.OnlyWarns() {
				err = errors.New("there is still something to do")
			}
			return err
		})
	}
}

// expect fails the test unless the output of an advised command has a text.
func (o operator) expect(output, text string) {
	o.t.Helper()
	if !strings.Contains(output, text) {
		o.t.Fatalf("the output of the advised command lacks %q:\n%s", text, output)
	}
}

// operator returns an operator who works until ctx ends.
func (f *Fleet) operator(ctx context.Context) operator {
	return operator{t: f.t, ctx: ctx, host: f.Host, env: f.labVariables(), aws: f.runCLI}
}

// runCLI runs a line of the real AWS CLI in the lab's network, from which only the emulated AWS can be reached.
func (f *Fleet) runCLI(ctx context.Context, line string) ([]byte, error) {
	cmd := f.Lab.Command(ctx, "sh", "-c", line)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "AWS_ENDPOINT_URL=http://" + f.cfg.awsAddress().String(),
		"AWS_DEFAULT_REGION=" + f.Cloud.Region(), "AWS_ACCESS_KEY_ID=AKIAOPERATOR", "AWS_SECRET_ACCESS_KEY=fake", "AWS_PAGER=",
		"AWS_CONFIG_FILE=/nonexistent", "AWS_SHARED_CREDENTIALS_FILE=/nonexistent", "AWS_EC2_METADATA_DISABLED=true"}
	return cmd.CombinedOutput()
}

// allHosts returns the hosts of the group's instances.
func (f *Fleet) allHosts() (all []*systemdlab.Host) {
	for _, inst := range f.Instances() {
		all = append(all, f.Host(inst.ID))
	}
	return all
}

// raiseCorruptAlarm is a script that does what etcd's leader does when it finds a difference. The alarm
// names the member on this host.
const raiseCorruptAlarm = `id=$(etcdctl endpoint status --write-out fields | sed -n 's/^"MemberID" : //p')
	curl -sSf $ETCDCTL_ENDPOINTS/v3/maintenance/alarm -d '{"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": "'$id'"}'`

// writeMegabyte is a script that makes etcd's history longer. It always writes the same key.
const writeMegabyte = "yes | head -c 1000000 | etcdctl put filling"
