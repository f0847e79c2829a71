package look

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// This file has what quorumd status --verbose adds.

// printDetails prints all observations and decisions of this node's agent.
func printDetails(u *cli.UI, r Report) error {
	fmt.Fprintln(u.Out)
	printSummary(u, r)
	fmt.Fprintln(u.Out)
	var rows [][]string
	for _, v := range r.Self.Decision.Concerns {
		rows = append(rows, []string{v.Concern, v.Reason, v.Detail})
	}
	if err := cli.Table(u.Out, []string{"CONCERN", "REASON", "DETAIL"}, rows); err != nil {
		return err
	}
	fmt.Fprintln(u.Out)
	printLock(u, r.Self)
	fmt.Fprintln(u.Out)
	return cli.Table(u.Out, []string{"FACT", "AGE", "PROBLEM"}, r.facts())
}

// printSummary prints this node, its group and its last decision.
func printSummary(u *cli.UI, r Report) {
	s := r.Self
	line := func(name, format string, args ...any) {
		fmt.Fprintf(u.Out, "%s %s\n", u.Paint(cli.Bold, fmt.Sprintf("%-13s", name)), cli.Clean(fmt.Sprintf(format, args...)))
	}
	line("node", "%s, %s, quorumd %s", s.Instance, cli.OrUnknown(s.OS), cli.OrUnknown(s.Quorumd))
	line("etcd", "%s, unit %s, %s", cli.OrUnknown(s.Etcd.Version), unitWord(s.Etcd.Unit), dataWord(s))
	if s.ClusterName != "" {
		line("cluster", "%s", s.ClusterName)
	}
	if s.Static() {
		r.listLines(line)
	} else {
		r.groupLines(line)
	}
	coordinator := ""
	if s.Decision.Coordinator {
		coordinator = ", coordinator of the cluster"
	}
	line("last decision", "%s ago%s", cli.Seconds(s.AgeSeconds), coordinator)
	line("action", "%s", actionWord(s))
}

// groupLines prints the Auto Scaling group, and this instance's state in it.
func (r Report) groupLines(line func(name, format string, args ...any)) {
	s := r.Self
	state := ""
	if g := r.Group; g != nil {
		line("group", "%s, desired capacity %d, tag %s, observed %s ago by %s", cmp.Or(strings.Join(g.Groups, " + "), g.Name), g.Desired,
			cmp.Or(g.ClusterTag, "not set"), cli.Seconds(g.AgeSeconds), g.Observer)
		for _, i := range g.Instances {
			if i.ID == s.Instance {
				state = stateOf(s, i)
			}
		}
	} else {
		line("group", "not known yet")
	}
	line("lifecycle", "target %s, now %s", targetWord(s), cmp.Or(state, "not in the group"))
	if s.Lifecycle.SpotTime != nil {
		line("spot", "%s at %s", s.Lifecycle.SpotAction, s.Lifecycle.SpotTime.Format(time.RFC3339))
	}
}

// listLines prints this node's list and its fence. A worker has neither.
func (r Report) listLines(line func(name, format string, args ...any)) {
	g := r.Group
	if g == nil || g.ListHash == "" {
		return
	}
	var names []string
	for _, i := range g.Instances {
		names = append(names, i.ID)
	}
	line("list", "%s, hash %s", strings.Join(names, " "), g.ListHash)
	replaced := ""
	if len(g.Replaced) > 0 {
		replaced = ", replaced: " + strings.Trim(fmt.Sprint(g.Replaced), "[]")
	}
	line("fence", "cluster %s%s", cmp.Or(g.ClusterTag, "not known yet"), replaced)
}

func targetWord(s peer.Status) string {
	if f := s.Fact(peer.FactLifecycle); !f.Known() {
		return "unknown"
	}
	return cmp.Or(s.Lifecycle.Target, "not set")
}

func actionWord(s peer.Status) string {
	d := s.Decision
	switch {
	case d.InFlight != nil && d.Action == "":
		return fmt.Sprintf("%s, in progress since %s", d.InFlight.Action, d.InFlight.Started.Format(time.TimeOnly))
	case d.Action != "":
		return fmt.Sprintf("%s, for %s: %s", d.Action, d.Concern, s.Reason(d.Concern))
	}
	return "none"
}

func unitWord(u *peer.Unit) string {
	if u == nil {
		return "unknown"
	}
	switch u.Load {
	case "not-found":
		return "missing"
	case model.NoUnit:
		return "none, process " + u.Sub
	}
	return u.Active + " (" + u.Sub + ")"
}

func dataWord(s peer.Status) string {
	out := "no data"
	switch {
	case s.HasData == nil:
		return "data unknown"
	case *s.HasData:
		out = "has data"
	}
	if s.Etcd.DataDir != "" {
		out += " in " + cli.Clean(s.Etcd.DataDir)
	}
	if s.Record.Adopted && s.Record.Instance == s.Instance {
		out += ", member " + s.Record.Member.String() + " adopted"
	}
	return out
}

func printLock(u *cli.UI, s peer.Status) {
	if s.Lock == nil {
		fmt.Fprintf(u.Out, "%s not known\n", u.Paint(cli.Bold, "lock    "))
		return
	}
	words := []string{}
	for _, h := range s.Lock.Holders {
		one := fmt.Sprintf("held by %s (%s, %s) since %s, for %s", h.Instance, h.Reason, model.LockPhase(h.Phase), h.Since.UTC().Format(time.RFC3339), cli.AgeOf(h.Since))
		if why := strings.TrimSpace(h.Client + " " + h.Why); why != "" {
			one += ": " + why
		}
		words = append(words, one)
	}
	if len(words) == 0 {
		words = append(words, "free")
	}
	if len(s.Lock.LeaveQueue) > 0 {
		words = append(words, "leaving nodes, served first: "+Waiters(s.Lock.LeaveQueue))
	}
	if len(s.Lock.Queue) > 0 {
		words = append(words, "queue: "+Waiters(s.Lock.Queue))
	}
	fmt.Fprintf(u.Out, "%s %s\n", u.Paint(cli.Bold, "lock    "), cli.Clean(strings.Join(words, "; ")))
}

// facts returns a row for each observation of this node's agent, with its current age. It leaves out
// the agents of instances that are terminated, or have left.
func (r Report) facts() [][]string {
	s := r.Self
	var rows [][]string
	for _, f := range s.Facts {
		id, ofAgent := strings.CutPrefix(f.Name, peer.FactAgent)
		if ofAgent && !slices.ContainsFunc(r.Others, func(o RemoteNode) bool { return o.Instance == id }) {
			continue
		}
		age := "never"
		if f.Observed {
			age = cli.Seconds(f.AgeSeconds + s.AgeSeconds)
		}
		rows = append(rows, []string{f.Name, age, f.Error})
	}
	return rows
}
