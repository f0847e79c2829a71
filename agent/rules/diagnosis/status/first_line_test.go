package status_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
	"github.com/quorumd/quorumd/test/kit/phrases"
)

// room is what the longest state leaves of the first line.
const room = model.FirstLineLength - len("etcd DEGRADED for 47h59m59s: ")

// renamed returns a text in which the nodes i-1 to i-9 have names of a length.
func renamed(text say.Text, length int) say.Text {
	var rename func(say.Tree) say.Tree
	rename = func(t say.Tree) say.Tree {
		t.Words = regexp.MustCompile(`\bi-\d\b`).ReplaceAllStringFunc(t.Words, func(name string) string {
			return "i-" + strings.Repeat("0", length-len(name)) + name[2:]
		})
		for i, v := range t.Values {
			t.Values[i] = rename(v)
		}
		return t
	}
	return rename(text.Tree()).Text()
}

// remarks matches the parts of a main cause that make room for long names.
var remarks = regexp.MustCompile(`^live data .* defragmentation, |, and on i-\d, .*`)

// TestFirstLineOfEachSituation checks that the first line fits, and keeps each word of the main cause. A name in a finished
// sentence is only a word, so one that fills the whole line leaves no short form.
func TestFirstLineOfEachSituation(t *testing.T) {
	for name, c := range situationCases {
		s := rulestest.NewScene(rulestest.Steady())
		c.arrange(s)
		_, d := rules.Next(s.Config, s.State, s.View)
		for _, length := range []int{19, 63, 253} {
			line := renamed(d.Summary.Line(), length).Fit(room)
			if n := utf8.RuneCountInString(line); n > room {
				t.Errorf("%s has %d characters, want at most %d: %s", name, n, room, line)
			}
			if strings.Contains(line, "...") {
				t.Errorf("%s with names of %d characters has a gap: %s", name, length, line)
			}
			cause, _, _ := strings.Cut(d.Summary.Cause, "; ")
			if length > 19 {
				cause = remarks.ReplaceAllString(cause, "")
			}
			for _, words := range regexp.MustCompile(`\bi-\d\b(, | and | reports: )?`).Split(cause, -1) {
				if nameWasWord := length > room && hasDetail(d.Summary.Line().Tree()); !strings.Contains(line, words) && !nameWasWord {
					t.Errorf("%s with names of %d characters lacks %q: %s", name, length, words, line)
				}
			}
		}
	}
}

// TestBothLinesOfEachSituation arranges each situation among three and seven voters, with the names of instances and of hosts.
func TestBothLinesOfEachSituation(t *testing.T) {
	for name, c := range situationCases {
		for _, steps := range [][]func(*rulestest.Scene){{c.arrange}, {sevenVoters, c.arrange}, {sevenVoters, c.arrange, likeThird}} {
			s := rulestest.NewScene(rulestest.Steady())
			for _, step := range steps {
				step(s)
			}
			_, d := rules.Next(s.Config, s.State, s.View)
			for _, length := range []int{19, 46} {
				for _, shown := range []model.Opinion{d.Summary.Opinion(), {Words: d.Summary.Line().From("i-1"), Step: d.Summary.From("i-1")}} {
					first, do := renamed(shown.Words, length).Fit(room), renamed(shown.Step.Words, length).FitAdvice(model.AdviceLength)
					second := strings.TrimSuffix(do+": "+shown.Step.Command, ": ")
					if !phrases.IsWhole(first) || !phrases.IsWhole(second) || utf8.RuneCountInString(do) > model.AdviceLength {
						t.Errorf("%s with names of %d characters has a line that is cut or too long:\n%s\n%s", name, length, first, second)
					}
				}
			}
		}
	}
}

func hasDetail(t say.Tree) bool {
	return t.Kind == "detail" || slices.ContainsFunc(t.Values, hasDetail)
}

// sevenVoters adds four healthy voters to the cluster.
func sevenVoters(s *rulestest.Scene) {
	v := &s.View
	for n := model.MemberID(4); n <= 7; n++ {
		id, url := model.InstanceID(fmt.Sprint("i-", n)), fmt.Sprintf("https://%d:2380", n)
		v.Group.Value.Instances = append(v.Group.Value.Instances, model.GroupInstance{ID: id, State: model.StateInService})
		v.Members.Value.Members = append(v.Members.Value.Members, model.Member{ID: n, Name: string(id), PeerURLs: []string{url}})
		v.Health[n] = model.Observed(model.Health{Cluster: 9, Member: n, Leader: 1, Serves: true}, v.Now)
		v.Peers[id] = model.Observed(model.Peer{Instance: id, PeerURL: url, HasData: true, Member: n, Cluster: 9}, v.Now)
	}
	v.Group.Value.Desired = 7
}

// likeThird gives the voters of sevenVoters the troubles of i-3.
func likeThird(s *rulestest.Scene) {
	v := &s.View
	for _, m := range v.Members.Value.Members {
		if id := model.InstanceID(m.Name); m.ID > 3 {
			health, peer := v.Health[3], v.Peers["i-3"]
			health.Value.Member, peer.Value.Member, peer.Value.Instance, peer.Value.PeerURL = m.ID, m.ID, id, m.PeerURLs[0]
			if v.Health[m.ID], v.Peers[id] = health, peer; s.State.Terminated["i-3"] {
				s.State.Terminated[id] = true
			}
		}
	}
}

// changeOthers changes the reports of all other agents.
func changeOthers(s *rulestest.Scene, change func(*model.Peer)) {
	for id := range s.View.Peers {
		rulestest.ChangePeer(&s.View, id, change)
	}
}

// TestFirstLineOfSevenNodes checks that an error of several nodes is named once, and that a long one keeps its end.
func TestFirstLineOfSevenNodes(t *testing.T) {
	longError := problem.StartFails.Cause.With(say.Error("write " + strings.Repeat("/directory", 40) + ": permission denied"))
	for _, c := range []struct {
		once    string
		arrange func(*rulestest.Scene)
	}{
		{"does not respond", func(s *rulestest.Scene) {
			for n := model.MemberID(5); n <= 7; n++ {
				rulestest.FailProbe(&s.View, n)
				delete(s.View.Peers, model.InstanceID(fmt.Sprint("i-", n)))
			}
		}},
		{"keeps crashing", func(s *rulestest.Scene) { changeOthers(s, func(o *model.Peer) { o.Crashes = 5 }) }},
		{"no report from", func(s *rulestest.Scene) {
			s.Stuck(know.Leaderless, know.NoReport, know.NoReport, know.NoReport, know.NoReport, know.NoReport, know.NoReport)
		}},
		{"permission denied", func(s *rulestest.Scene) {
			changeOthers(s, func(o *model.Peer) {
				o.Fault = model.Fault{Urgency: model.BlocksData, Reason: model.StartingEtcd, Cause: longError.String(), Words: longError, Step: model.Decide("Correct it", model.Command{})}
			})
		}},
	} {
		s := rulestest.NewScene(rulestest.Steady())
		sevenVoters(s)
		c.arrange(s)
		_, d := rules.Next(s.Config, s.State, s.View)
		for _, length := range []int{19, 63, 253} {
			whole := renamed(d.Summary.Line(), length)
			text, line := whole.String(), whole.Fit(room)
			if utf8.RuneCountInString(line) > room || strings.Count(line, c.once) != 1 || strings.Count(text, c.once) != 1 {
				t.Errorf("want at most %d characters, and %q once, in: %s\nThe whole text is: %s", room, c.once, line, text)
			}
		}
	}
}
