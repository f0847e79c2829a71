package say

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const (
	first  = "etcd-payments-01.prod.example.com"
	second = "etcd-payments-02.prod.example.com"
)

func TestString(t *testing.T) {
	for _, c := range []struct {
		text Text
		want string
	}{
		{Phrase("{node2} has {count} of {count2}, as {node} says").With(Node("a"), Count(1), Node("b"), Count(3)), "b has 1 of 3, as a says"},
		{Phrase("it fails[ ({count} times[, {error}])]").With(Count(3), Error("")), "it fails (3 times)"},
		{Phrase("it fails[ ({error})]").With(), "it fails"},
		{Phrase("{node} fails").With(), "{node} fails"},
		{Phrase("{error}").With(Error("open {node} [x] <y>")), "open {node} [x] <y>"},
		{Phrase("{This node} fails, so stop {this instance}").With(), "This node fails, so stop this instance"},
		{Phrase("{This node} fails[: {text}]").With(Detailf("{this node} is full")).From("a"), "a fails: a is full"},
		{Phrase("{text}; {error}").With(Detail("this node is full"), Error("this instance ends")).From("a"), "this node is full; this instance ends"},
		{Detailf("%d of %q: %s", 3, "x", Phrase("{This node} fails").With()), `3 of "x": This node fails`},
		{Detailf("{this instance} has %s, and %s", "{this node} 100%s", Detailf("{this node} ends: %s", "")).Trimmed().From("a"), "a has {this node} 100%s, and a ends"},
		{FromSentence("This node is 100% [full], so stop this instance").From("a"), "a is 100% [full], so stop a"},
		{Phrase("{nodes}; {nodes2}").With(Nodes([]string{"a", "b", "c"}), Commas([]string{"a", "b"})), "a, b and c; a, b"},
		{Join(Text{}, Name("x"), Detail(""), Name("y")), "x; y"},
	} {
		if got := c.text.String(); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
		if again := c.text.Tree().Text(); again != c.text {
			t.Errorf("%q is %q after it was published", c.text, again)
		}
	}
}

func TestMissingValue(t *testing.T) {
	var got []string
	OnMissingValue = func(_ Phrase, mark string) { got = append(got, mark) }
	defer func() { OnMissingValue = nil }()
	Phrase("<{count} are healthy: >{this node} and {node} lack {file}[ ({error})], says {node2}").With(Node("a"))
	Phrase("{text}").With()
	if got, want := strings.Join(got, " "), "file node2 text"; got != want {
		t.Errorf("the missing values are %q, want %q", got, want)
	}
}

// TestMerge has a node whose name is also a word of the sentence.
func TestMerge(t *testing.T) {
	slow := func(node string, d time.Duration) Statement {
		return Statement{node, Phrase("the disk of {node} is slow (a sync takes {duration})").With(Node(node), Duration(d))}
	}
	empty := func(node string) Statement {
		return Statement{node, Detailf("{this node} has no %s", "data").From(node)}
	}
	earlier := Statement{"e", FromSentence("this node has no data").From("e")}
	got := Join(Merge([]Statement{slow("a", time.Second), empty("d"), slow("b", time.Second), slow("c", time.Minute), earlier})...).String()
	if want := "the disk of a and b is slow (a sync takes 1s); each of d and e has no data; the disk of c is slow (a sync takes 1m0s)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestEqualSentences checks that a value which is not printed does not make a difference.
func TestEqualSentences(t *testing.T) {
	for _, p := range []Phrase{"{this node} does not reach {node}", "{this node} does not reach {nodes}", "{this node} fails"} {
		of := func(self string) Text { return p.With(Node("c"), Nodes([]string{"c", "d"}), Node(self)) }
		if of("a") != of("b") {
			t.Errorf("%q differs between two nodes", of("a"))
		}
	}
}

// TestFitOfMarkedDetail checks that a mark does not change how a detail is shortened.
func TestFitOfMarkedDetail(t *testing.T) {
	const rest = " cannot read its list of nodes, because the server of the names does not respond"
	if got, want := Detailf("{this node}%s", rest).From("a").Fit(50), Detail("a"+rest).Fit(50); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFit(t *testing.T) {
	atRisk := func(causes ...Text) Text {
		return Phrase("<2 of 3 are healthy<, and etcd stops soon>: >{text}").With(Join(causes...))
	}
	off := func(node string) Text { return Phrase("{node} is off").With(Node(node)) }
	fails := func(err string) Text { return Phrase("{node} cannot start[ ({error})]").With(Node("n1"), Error(err)) }
	hangs := func(node string) Text { return Phrase("{node} has an etcd that does not respond").With(Node(node)) }
	const oldCA = "the node still accepts the old CA; these applications still have a certificate of it: billing, reports; issue new ones, and restart them"
	silent := func(nodes ...string) Text { return Phrase("no report from {nodes}").With(Nodes(nodes)) }
	for _, c := range []struct {
		text Text
		room int
		want string
	}{
		{atRisk(off("n1")), 50, "2 of 3 are healthy, and etcd stops soon: n1 is off"},
		{atRisk(off("n1")), 49, "2 of 3 are healthy: n1 is off"},
		{atRisk(off("n1"), off("n2")), 39, "n1 is off; n2 is off"},
		{atRisk(off("n1"), fails("no disk")), 39, "2 of 3 are healthy: n1 is off"},
		{atRisk(off("n1"), hangs("n2"), hangs("n3")), 39, "n1 is off; see also n2, n3"},
		{atRisk(off("n1"), hangs("n2"), hangs("n2")), 42, "2 of 3 are healthy: n1 is off; see also n2"},
		{atRisk(off("n1"), hangs("n2"), hangs("n3")), 25, "n1 is off; see also n2"},
		{atRisk(off(first), off(second)), 105, "2 of 3 are healthy: " + first + " is off; " + second + " is off"},
		{atRisk(fails("permission denied"), off("n2")), 40, "n1 cannot start (permission denied)"},
		{fails("an I/O error"), 29, "n1 cannot start"},
		{fails("open /" + strings.Repeat("ä", 300) + ": permission denied"), 66, "n1 cannot start (permission denied)"},
		{fails("read /key: missing permission ssm:GetParameter: api error: role/x is not authorized (400)"), 66, "n1 cannot start (missing permission ssm:GetParameter)"},
		{fails("x509: the certificate has expired: 2027-01-05 is after 2026-01-05"), 66, "n1 cannot start (x509: the certificate has expired)"},
		{fails("dial tcp 10.0.0.1:443: error 7 of 10.0.0.2 and of 10.0.0.3"), 50, "n1 cannot start"},
		{atRisk(silent("n1", "n2", "n3")), 30, "no report from n1, n2 and n3"},
		{silent(first, second, first, second), 70, "no report from " + first + " and 3 other nodes"},
		{silent(first, second, first, second), 105, "no report from " + first + ", " + second + " and 2 other nodes"},
		{silent(first, second), 70, "no report from 2 nodes"},
		{off(strings.Repeat("x", 253)), 171, "a node is off"},
		{Detail("the next start would have a quota of 16.8 MB, which leaves no room for the database: raise it"), 66, "the next start would have a quota of 16.8 MB"},
		{Detail(oldCA), 120, "the node still accepts the old CA; these applications still have a certificate of it: billing, reports"},
		{Detail("the quorum is lost; to continue gives up vol-1 (in use on i-1), vol-2 (in use on i-2); decide that now"), 60, "the quorum is lost; to continue gives up vol-1, vol-2"},
		{Detail("writing the data of cluster 9: make directory /" + strings.Repeat("x", 99) + ": a file with this name exists"), 70, "writing the data of cluster 9: a file with this name exists"},
		{fails("the volume of the data is not mounted: mount it and try again"), 60, "n1 cannot start (the volume of the data is not mounted)"},
		{Detail(oldCA), 90, "the node still accepts the old CA"},
		{Detail(`the unit runs with "a; b" (x: y; z) and fails; correct it`), 45, `the unit runs with "a; b" (x: y; z) and fails`},
		{Detail("n1 cannot start etcd (open /" + strings.Repeat("x", 99) + "); n2 is off"), 50, "n1 cannot start etcd; n2 is off"},
		{Phrase("[{node} reports: ]etcd does not start[ ({error})]").With(Node("etcd"), Error("no disk")), 35, "etcd reports: etcd does not start"},
		{Detail("the disk of " + first + " and " + second + " is full"), 80, TooLong},
	} {
		if got := c.text.Fit(c.room); got != c.want {
			t.Errorf("%q in %d characters: got %q, want %q", c.text, c.room, got, c.want)
		}
	}
}

// TestFitKeepsTwoNames checks that a remark does not displace the second voter that fails.
func TestFitKeepsTwoNames(t *testing.T) {
	voters := []string{"i-00319dd3b9680d28a", "i-01a370885ca9b8600", "i-01d4f13a4c76e2658", "i-02aa5d1c0be3f7741", "i-03c9e07b5512d4a86"}
	for _, size := range []int{4, 5} {
		text := Phrase("<some voters are healthy<, so etcd can stop>: >etcd on {nodes} is slow[ (requests take {duration} or more)]: leases end").
			With(Nodes(voters[:size]), Duration(time.Second))
		for room := len(fmt.Sprintf("etcd on %s, %s and 2 other nodes is slow: leases end", voters[0], voters[1])); room <= len(text.String()); room++ {
			if got := text.Fit(room); len(got) > room || !strings.Contains(got, voters[0]+", "+voters[1]) {
				t.Errorf("%d voters in %d characters: got %q, want the first two names", size, room, got)
			}
		}
	}
}

// TestTreeOfAnotherAgent checks that no published text can stop an agent, or keep it busy.
func TestTreeOfAnotherAgent(t *testing.T) {
	doubling := Tree{Words: "x"}
	for range 100 {
		doubling = Tree{Words: "{text}{text}", Values: []Tree{doubling}}
	}
	for _, tree := range []Tree{doubling, {Words: "]>{{2}{} [<{node9"}, {Kind: from}, {Kind: from, Values: []Tree{{}}}, {Kind: "later", Values: []Tree{{}, {}}}} {
		for room := range 50 {
			if got := tree.Text().Fit(room); len(got) > room && got != TooLong {
				t.Errorf("got %q in %d characters", got, room)
			}
		}
	}
}

func TestFitAdvice(t *testing.T) {
	first, second, third := Node("i-00319dd3b9680d28a"), Node("i-01a370885ca9b8600"), "i-01d4f13a4c76e2658"
	check := Phrase("Check {node}<, which is old>< (see the manual)>. Run on {node}").With(first)
	for _, c := range []struct {
		text Text
		room int
		want string
	}{
		{check, 99, check.String()},
		{check, 70, "Check i-00319dd3b9680d28a, which is old. Run on i-00319dd3b9680d28a"},
		{check, 60, "Check i-00319dd3b9680d28a. Run on i-00319dd3b9680d28a"},
		{check, 0, "Check i-00319dd3b9680d28a. Run on that node"},
		{Phrase("Link {node} and {node2}. Run on {node}").With(first, second), 0, "Link i-00319dd3b9680d28a and i-01a370885ca9b8600. Run on i-00319dd3b9680d28a"},
		{Phrase("Reboot {nodes}").With(Nodes([]string{third, third, third})), 50, "Reboot " + third + " and 2 other nodes"},
		{Phrase("[{text}; then ]restart").With(Detail("set the key (on all nodes); read the log")), 0, "set the key (on all nodes); read the log; then restart"},
		{Join(Detail("stop it"), Detail("move it")), 0, "stop it; move it"},
	} {
		if got := c.text.FitAdvice(c.room); got != c.want {
			t.Errorf("%q in %d characters: got %q, want %q", c.text, c.room, got, c.want)
		}
	}
}
