package soakjudge

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func minute(n int) time.Time { return time.Date(2026, 1, 1, 0, n, 0, 0, time.UTC) }

func minutes(from, to int) Span { return Span{minute(from), minute(to)} }

// truthful returns the record of a Spot notice and two recoveries, with right reports.
func truthful() Record {
	r := Record{
		Now: minute(40),
		Scenes: []Scene{
			{Span: minutes(1, 9), Name: "spot"},
			{Span: minutes(10, 25), Name: "all", Incident: minutes(10, 19), Lost: 5},
			{Span: minutes(30, 39), Name: "majority", Incident: minutes(30, 31)},
		},
		Recoveries: []Recovery{{minutes(10, 22)}, {minutes(30, 35)}},
		Injected:   []Injected{{Span: minutes(1, 9), Kind: "leave", Node: "a", Cause: "spot-interruption", Detail: "notice"}},
		Nodes: []Node{
			{Name: "b", InService: minutes(0, 10), Journal: []Line{{EventID: "1"}}},
			{Name: "c", InService: minutes(19, 40), Events: []Event{
				{ID: "1", Kind: "leave", Node: "a", Cause: "spot-interruption", Detail: "a notice", Outcome: "done", Time: minute(2), Ended: minute(3)},
				{ID: "2", Kind: outage, Outcome: "done", Time: minute(10), Ended: minute(18)},
			}},
		},
	}
	for t := minute(0); t.Before(r.Now); t = t.Add(time.Second) {
		if !minutes(10, 18).has(t) {
			r.Writes = append(r.Writes, t)
		}
	}
	for i := range r.Nodes { // without a pause, which TestAbsences adds
		r.Nodes[i].Reads = []time.Time{r.Now}
	}
	for _, interval := range []time.Duration{15 * time.Second, time.Minute} {
		r.Servers = append(r.Servers, Server{Interval: interval, Pages: []Series{
			{Span: minutes(13, 16), Name: "EtcdStateUnknown"}, {Span: minutes(16, 19), Name: "EtcdDown"},
			{Span: minutes(19, 23), Name: LossPage}, {Span: minutes(32, 36), Name: LossPage},
		}})
	}
	return r
}

func TestViolations(t *testing.T) {
	var r Record
	var slow *Server
	var gone, alive *Node
	for _, c := range []struct {
		name   string
		change func()
		want   string
	}{
		{"right reports", func() {}, ""},
		{"only one server pages", func() { slow.Pages = slow.Pages[2:] }, "missing page"},
		{"a late page", func() { slow.Pages[0].From = minute(15) }, "missing page"},
		{"a page resolves in the outage", func() { slow.Pages[0].To = minute(15) }, "page ended early"},
		{"no page for the second recovery", func() { slow.Pages = slow.Pages[:3] }, "missing page"},
		{"a loss resolves by itself", func() { slow.Pages[2].To = minute(20) }, "page ended early"},
		{"an accepted loss keeps paging", func() { slow.Pages[2].To = minute(29) }, "false page"},
		{"a routine event pages", func() { slow.Pages = append(slow.Pages, Series{Span: minutes(3, 4), Name: "EtcdAtRisk"}) }, "false page"},
		{"a routine event loses a write", func() { r.Scenes[0].Lost = 1 }, "silent loss"},
		{"a routine event stops etcd", func() { r.Writes = slices.DeleteFunc(r.Writes, minutes(2, 3).has) }, "routine outage, missing event"},
		{"another cause", func() { alive.Events[0].Cause = "termination" }, "wrong cause"},
		{"no detail", func() { alive.Events[0].Detail = "" }, "wrong cause"},
		{"no end", func() { alive.Events[0].Outcome = "running" }, "wrong outcome"},
		{"another node", func() { alive.Events[0].Node = "b" }, "missing event, false event"},
		{"no events", func() { alive.Events = []Event{} }, "missing event, missing event"},
		{"each event twice", func() { alive.Events = slices.Repeat(alive.Events, 2) }, "false event, false event"},
		{"a shortened outage", func() { alive.Events[1].Time = minute(16) }, "missing event, false event"},
		{"the client has not read", func() { gone.Reads = nil }, "missing record"},
		{"no line", func() { gone.Journal = nil }, "wrong journal"},
		{"two lines", func() { gone.Journal = slices.Repeat(gone.Journal, 2) }, "wrong journal"},
		{"a leave counts as a crash", func() { slow.Crashes = []Series{{Span: minutes(3, 4), Node: "a"}} }, "false crash"},
		{"a routine line is relayed", func() {
			gone.Journal = append(gone.Journal, Line{Message: "warning warning=EtcdWarns", IsWarning: true})
		}, "false warning"},
		{"several faults", func() { slow.Pages, alive.Events[0].Cause = nil, "" }, "missing page, missing page, missing page, wrong cause"},
	} {
		r = truthful()
		slow, gone, alive = &r.Servers[1], &r.Nodes[0], &r.Nodes[1]
		c.change()
		var kinds []string
		for _, v := range r.Violations() {
			kind, _, _ := strings.Cut(v, ":")
			kinds = append(kinds, kind)
		}
		if strings.Join(kinds, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", c.name, r.Violations(), c.want)
		}
	}
}

func TestAbsences(t *testing.T) {
	away, atRisk := Event{Kind: absence, Node: "c", Time: minute(22), Ended: minute(26)}, Event{Kind: risk, Time: minute(22), Ended: minute(26)}
	removal := Event{Kind: "removal", Node: "c", Time: minute(26), Ended: minute(26)}
	for name, c := range map[string]struct {
		until  int
		events []Event
		want   int
	}{
		"right reports":       {26, []Event{away, atRisk}, 0},
		"a lost instance":     {40, []Event{away, atRisk, removal}, 0},
		"only its removal":    {40, []Event{removal}, 2},
		"no risk":             {26, []Event{away}, 1},
		"a shortened absence": {28, []Event{away, atRisk}, 2},
		"a prolonged absence": {24, []Event{away, atRisk}, 1},
		"a prolonged risk":    {26, []Event{away, {Kind: risk, Time: minute(22), Ended: minute(28)}}, 1},
		"failed backups":      {22, []Event{{Kind: backupFailure, Time: minute(2), Ended: minute(3)}}, 1},
	} {
		r := truthful()
		r.Nodes[1].Reads = slices.DeleteFunc(slices.Clone(r.Writes), func(t time.Time) bool { return t.Before(minute(19)) || minutes(22, c.until).has(t) })
		others := slices.DeleteFunc(slices.Clone(r.Writes), func(t time.Time) bool { return t.Before(minute(19)) })
		r.Nodes = append(r.Nodes, Node{Name: "d", Reads: others}, Node{Name: "e", Reads: others})
		var v violations
		if r.judgeAbsences(&v, c.events); len(v) != c.want {
			t.Errorf("%s: got %q, want %d violations", name, v, c.want)
		}
	}
}
