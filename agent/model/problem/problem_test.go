package problem_test

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/explain"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/test/kit/phrases"
)

// room is what the longest state leaves of the first line.
const room = model.FirstLineLength - len("etcd DEGRADED for 47h59m59s: ")

var platforms = map[string]model.Platform{"aws": model.AWS(), "static": model.Static(), "owner": model.StaticWithOwner()}

// hosts differ only in the middle of their names.
func hosts() (all []string) {
	for i := range 7 {
		all = append(all, fmt.Sprintf("etcd-payments-0%d.eu-central-1.prod.example.com", i+1))
	}
	return all
}

// values returns enough values of each kind, for a problem of one of the hosts.
func values(host int) []say.Text {
	all := []say.Text{say.Node(hosts()[host]), say.Node(hosts()[4]), say.Nodes(hosts())}
	for range 4 {
		all = append(all, say.Name("etcd-3.6.12"), say.Reason("ForceElectionCooldown"), say.Group("etcd-production"), say.File("/var/lib/quorumd/tls/peer.pem"),
			say.Command("quorumd status"), say.ID(model.MemberID(1<<63)), say.Count(100), say.Size(2<<30), say.Duration(time.Hour), say.Time(time.Unix(0, 0)),
			say.Error("write "+strings.Repeat("/directory", 20)+": input/output error"), say.Detail("the agent waits for the lock, because "+hosts()[3]+" and "+hosts()[2]+" need it; "+hosts()[1]+" reboots"))
	}
	return all
}

func words(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" (),:;", r) })
}

// TestFirstLines renders each declaration as the problem of all seven hosts, and as a fault that one of them reports.
// A problem without a cause of its own quotes a finished sentence, or adds a cause to another one.
func TestFirstLines(t *testing.T) {
	for _, p := range problem.All() {
		var statements []say.Statement
		for i, host := range hosts() {
			statements = append(statements, say.Statement{Node: host, Text: cmp.Or(p.Cause, "{text}").With(values(i)...)})
		}
		reported := problem.Reports.With(say.Node(hosts()[0]), statements[0].Text.From(hosts()[0]))
		withAnother := say.Join(statements[0].Text, problem.VoterKeepsCrashing.Cause.With(values(1)...))
		for _, cause := range []say.Text{statements[0].Text, reported, withAnother, say.Join(say.Merge(statements)...)} {
			s := model.Summary{Voters: 7, Healthy: 6, Cause: cause.String(), Diagnosis: cause}
			for _, s.State = range model.ClusterStates() {
				checkLine(t, p, s.Line())
			}
			s.State = model.ClusterDown // another agent knows more
			checkLine(t, p, problem.ReportedBy.With(s.Line().From(hosts()[0]), say.Node(hosts()[0])))
		}
	}
}

func checkLine(t *testing.T, p *problem.Problem, whole say.Text) {
	t.Helper()
	line, known := whole.Fit(room), append(words(whole.String()), words("and 2 3 4 5 6 7 other a node nodes see also")...)
	if n := utf8.RuneCountInString(line); n > room || strings.ContainsAny(whole.String(), "{}[]<>") {
		t.Errorf("%s has %d characters, or lacks a value: %s", p.Name, n, line)
	}
	if !phrases.IsWhole(line) {
		t.Errorf("%s has no whole sentence: %s\nThe whole text is: %s", p.Name, line, whole)
		return
	}
	for _, word := range words(line) {
		if !slices.Contains(known, word) && !slices.Contains(known, word+"'s") {
			t.Errorf("%s has %q, which is no whole word or name of its text: %s", p.Name, word, line)
		}
	}
	if strings.Contains(strings.Split(string(p.Cause), "[")[0], "{node}") && !strings.Contains(line, hosts()[0]) {
		t.Errorf("%s does not name its node: %s", p.Name, line)
	}
}

// ownersWork matches a command that needs etcd's unit, or lets the agents change the members.
var ownersWork = regexp.MustCompile(`\bnone\b|quorumd (rejoin|force-election|restart)`)

// TestSecondLines renders each step on each platform, as its own node and another one show it.
func TestSecondLines(t *testing.T) {
	for name, platform := range platforms {
		cfg := model.Config{Platform: platform, EtcdUnit: "etcd-member.service"}
		if platform.HasOwner {
			cfg.EtcdUnit = model.NoUnit
		}
		for _, declared := range problem.Steps() {
			s := cfg.Advise(declared, append([]say.Text{say.Detail("process 12345")}, values(0)...)...)
			if s.Do == "" || strings.ContainsAny(s.Do+s.Command, "{}[]<>") {
				t.Errorf("on %s, a step lacks a value: %s: %s", name, s.Do, s.Command)
			}
			checkAdvice(t, s)
			checkAdvice(t, s.From(model.InstanceID(hosts()[0])))
			if s.Command == "" && s.Kind == model.StepDecide { // as the step of a warning
				checkAdvice(t, cfg.Advise(problem.ForDetails, s.Words, say.Command("quorumd status")))
			}
			if platform.HasOwner && ownersWork.MatchString(s.Command) {
				t.Errorf("with an owner, a step has the command %s: %s", s.Command, s.Do)
			}
			if kind, args := model.ParseCommand(s.Command); kind == model.CmdExplain {
				if _, found := explain.Find(args[0]); !found {
					t.Errorf("on %s, a step has a command that fails: %s", name, s.Command)
				}
			}
		}
	}
}

func checkAdvice(t *testing.T, s model.NextStep) {
	t.Helper()
	short := s.Words.FitAdvice(model.AdviceLength)
	if n := utf8.RuneCountInString(short); n > model.AdviceLength {
		t.Errorf("a step has %d characters, want at most %d: %s", n, model.AdviceLength, short)
	}
	for _, words := range []string{s.Do, short, s.Words.FitAdvice(0)} {
		if line := strings.TrimSuffix(words+": "+s.Command, ": "); !phrases.IsWhole(line) {
			t.Errorf("a step has no whole sentence: %s", line)
		}
	}
	if strings.HasSuffix(s.Do, " on "+hosts()[0]) && !strings.Contains(short, hosts()[0]) {
		t.Errorf("a step does not say where its command runs: %s", short)
	}
}
