package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/peer"
)

// report prints the state of the cluster, the nodes and all problems. If verbose is true, it also
// prints everything that this node's agent observes and decides.
func (u *ui) report(r report, verbose bool) error {
	u.headline(r.Cluster)
	fmt.Fprintln(u.out)
	if err := table(u.out, []string{"NODE", "STATE", "MEMBER", "HEALTH", "LEADER", "AGE", "DOING"}, r.nodes()); err != nil {
		return err
	}
	u.newestComparison(r.Self)
	u.newestBackup(r.Self, r.missingBackup)
	for _, o := range r.Others {
		if o.Error != "" {
			fmt.Fprintf(u.out, "%s: the agent of %s: %s\n", u.paint(red, "no response"), clean(o.Instance), clean(o.Error))
		}
	}
	u.printPause(r.Self.Lock)
	for _, w := range r.Self.Decision.Warnings {
		if c := r.Cluster.Command; c != "" && strings.HasSuffix(w.Detail, c) {
			continue // the headline already shows this problem and its command
		}
		fmt.Fprintf(u.out, "%s: %s: %s\n", u.paint(red, "warning"), clean(w.Name), clean(w.Detail))
		u.printJournal(r.journals[w.Name])
	}
	u.failedActions(r.Self)
	if verbose {
		return u.printDetails(r)
	}
	return nil
}

// printDetails prints all observations and decisions of this node's agent.
func (u *ui) printDetails(r report) error {
	fmt.Fprintln(u.out)
	u.printSummary(r)
	fmt.Fprintln(u.out)
	var rows [][]string
	for _, v := range r.Self.Decision.Concerns {
		rows = append(rows, []string{v.Concern, v.Reason, v.Detail})
	}
	if err := table(u.out, []string{"CONCERN", "REASON", "DETAIL"}, rows); err != nil {
		return err
	}
	fmt.Fprintln(u.out)
	u.lock(r.Self)
	fmt.Fprintln(u.out)
	return table(u.out, []string{"FACT", "AGE", "PROBLEM"}, r.facts())
}

// printSummary prints this node, its group and its last decision.
func (u *ui) printSummary(r report) {
	s := r.Self
	line := func(name, format string, args ...any) {
		fmt.Fprintf(u.out, "%s %s\n", u.paint(bold, fmt.Sprintf("%-13s", name)), clean(fmt.Sprintf(format, args...)))
	}
	line("node", "%s, %s, quorumd %s", s.Instance, orUnknown(s.OS), orUnknown(s.Quorumd))
	line("etcd", "%s, unit %s, %s", orUnknown(s.Etcd.Version), unitWord(s.Etcd.Unit), dataWord(s))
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
	line("last decision", "%s ago%s", seconds(s.AgeSeconds), coordinator)
	line("action", "%s", actionWord(s))
}

// groupLines prints the Auto Scaling group, and this instance's state in it.
func (r report) groupLines(line func(name, format string, args ...any)) {
	s := r.Self
	state := ""
	if g := r.Group; g != nil {
		line("group", "%s, desired capacity %d, tag %s, observed %s ago by %s", cmp.Or(strings.Join(g.Groups, " + "), g.Name), g.Desired,
			cmp.Or(g.ClusterTag, "not set"), seconds(g.AgeSeconds), g.Observer)
		for _, i := range g.Instances {
			if i.ID == s.Instance {
				state = i.State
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
func (r report) listLines(line func(name, format string, args ...any)) {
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
	if u.Load == "not-found" {
		return "missing"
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
		out += " in " + clean(s.Etcd.DataDir)
	}
	if s.Record.Adopted && s.Record.Instance == s.Instance {
		out += ", member " + s.Record.Member.String() + " adopted"
	}
	return out
}

// failedActions lists the actions that failed in their last attempt.
func (u *ui) failedActions(s peer.Status) {
	for _, r := range s.Decision.Outcomes {
		if r.Failures > 0 {
			fmt.Fprintf(u.out, "%s: %s (consecutive failures: %d): %s\n", u.paint(red, "failing"), clean(r.Key), r.Failures, clean(r.Error))
		}
	}
}

func (u *ui) lock(s peer.Status) {
	if s.Lock == nil {
		fmt.Fprintf(u.out, "%s not known\n", u.paint(bold, "lock    "))
		return
	}
	words := []string{}
	for _, h := range s.Lock.Holders {
		one := fmt.Sprintf("held by %s (%s, %s) since %s, for %s", h.Instance, h.Reason, model.LockPhase(h.Phase), h.Since.UTC().Format(time.RFC3339), ageOf(h.Since))
		if why := strings.TrimSpace(h.Client + " " + h.Why); why != "" {
			one += ": " + why
		}
		words = append(words, one)
	}
	if len(words) == 0 {
		words = append(words, "free")
	}
	if len(s.Lock.LeaveQueue) > 0 {
		words = append(words, "leaving nodes, served first: "+waiters(s.Lock.LeaveQueue))
	}
	if len(s.Lock.Queue) > 0 {
		words = append(words, "queue: "+waiters(s.Lock.Queue))
	}
	fmt.Fprintf(u.out, "%s %s\n", u.paint(bold, "lock    "), clean(strings.Join(words, "; ")))
}

// facts returns a row for each observation of this node's agent, with its current age. It leaves out
// the agents of instances that are terminated, or have left.
func (r report) facts() [][]string {
	s := r.Self
	var rows [][]string
	for _, f := range s.Facts {
		id, ofAgent := strings.CutPrefix(f.Name, peer.FactAgent)
		if ofAgent && !slices.ContainsFunc(r.Others, func(o remoteNode) bool { return o.Instance == id }) {
			continue
		}
		age := "never"
		if f.Observed {
			age = seconds(f.AgeSeconds + s.AgeSeconds)
		}
		rows = append(rows, []string{f.Name, age, f.Error})
	}
	return rows
}

// nodes returns a row for each node, first for this node. Members whose instance is unknown are at
// the end.
func (r report) nodes() [][]string {
	s := r.Self
	states := map[string]string{}
	order := []string{s.Instance}
	add := func(id string) {
		if _, ok := states[id]; !ok && id != "" && id != s.Instance {
			order = append(order, id)
			states[id] = ""
		}
	}
	if r.Group != nil {
		for _, i := range r.Group.Instances {
			add(i.ID)
			states[i.ID] = i.State
		}
	}
	members := map[string]peer.Member{}
	var unassigned []peer.Member // members whose instance is unknown
	for _, m := range r.members() {
		if m.Instance == "" {
			unassigned = append(unassigned, m)
			continue
		}
		add(m.Instance)
		members[m.Instance] = m
	}
	for _, o := range r.Others {
		add(o.Instance)
	}
	var rows [][]string
	for _, id := range order {
		m, isMember := members[id]
		rows = append(rows, r.node(id, states[id], m, isMember))
	}
	for _, m := range unassigned {
		rows = append(rows, r.node("?", "", m, true))
	}
	return rows
}

// observer returns the status that contains the newest member list, or nil if no agent has a member
// list.
func (r report) observer() *peer.Status {
	var newest *peer.Status
	var least float64
	consider := func(s *peer.Status) {
		f := s.Fact(peer.FactMembers)
		if age := s.AgeSeconds + f.AgeSeconds; s.Members != nil && (newest == nil || f.Known() && age < least) {
			newest, least = s, age
		}
	}
	consider(&r.Self)
	for _, o := range r.Others {
		if o.Status != nil && o.Status.ClusterName == r.Self.ClusterName {
			consider(o.Status)
		}
	}
	return newest
}

// members returns the newest member list. Agents that have restarted without a leader have no list.
// If no agent has a list, members returns the member that each agent has saved for its own node.
func (r report) members() []peer.Member {
	if s := r.observer(); s != nil {
		return s.Members.List
	}
	var out []peer.Member
	add := func(s *peer.Status) {
		if s != nil && s.Record.Member != 0 {
			out = append(out, peer.Member{ID: s.Record.Member, Instance: s.Instance, Started: true})
		}
	}
	add(&r.Self)
	for _, o := range r.Others {
		add(o.Status)
	}
	return out
}

func (r report) node(id, state string, m peer.Member, isMember bool) []string {
	row := []string{id, state, "", "", "", "", r.activity(id)}
	if id == r.Self.Instance {
		row[0] += " *"
	}
	if !isMember {
		return row
	}
	row[2], row[3], row[5] = "voter "+m.ID.String(), health(m, r.localEtcd(id)), r.age(m)
	if s := r.status(id); s != nil && s.Etcd.Crashes >= model.UnstableCrashes && row[3] == "healthy" {
		row[3] = "keeps crashing"
	}
	if m.Learner {
		row[2] = "learner " + m.ID.String()
	}
	if m.ID != 0 && m.ID == r.leader() {
		row[4] = "yes"
	}
	return row
}

// age returns how long ago the member last responded.
func (r report) age(m peer.Member) string {
	s := r.observer()
	if s == nil {
		return ""
	}
	f := s.Fact(peer.FactHealth + m.ID.String())
	if !f.Observed {
		return "never"
	}
	return seconds(s.AgeSeconds + f.AgeSeconds)
}

// leader returns the leader that the member with the highest term reports.
func (r report) leader() model.MemberID {
	var leader model.MemberID
	var term uint64
	for _, m := range r.members() {
		if h := m.Health; h != nil && h.Leader != 0 && h.Term >= term {
			leader, term = h.Leader, h.Term
		}
	}
	return leader
}

// status returns the report of an instance's agent, or nil if the agent does not respond.
func (r report) status(id string) *peer.Status {
	if id == r.Self.Instance {
		return &r.Self
	}
	for _, o := range r.Others {
		if o.Instance == id {
			return o.Status
		}
	}
	return nil
}

// localEtcd returns what the agent of an instance observes about its own etcd, or nil if that is
// unknown.
func (r report) localEtcd(id string) *peer.LocalEtcd {
	if s := r.status(id); s != nil {
		return s.Etcd.LocalEtcd
	}
	return nil
}

// health returns a member's health for the table, such as "healthy" or "no leader". The parameter p
// is what the agent on the member's node observes, or nil. Only this agent can see that the member
// has no leader.
func health(m peer.Member, p *peer.LocalEtcd) string {
	h := m.Health
	if p != nil && p.KnowsLeader == string(model.LeaderSeenNone) && (h == nil || !h.Serves) {
		return "no leader"
	}
	switch {
	case h == nil && !m.Started:
		return "not started"
	case h == nil && m.HealthError != "":
		return "no response"
	case h == nil:
		return "unknown"
	case m.Data.Differs():
		return "data differs"
	case slices.Contains(h.Alarms, peer.AlarmNoSpace): // a CORRUPT alarm can name a member whose data is right
		return peer.AlarmNoSpace
	case !h.Serves && h.Learner:
		return "learning"
	case !h.Serves:
		return "not serving"
	}
	return "healthy"
}

// activity returns why a node acts or waits, or "" if the node has nothing to do.
func (r report) activity(id string) string {
	s := r.status(id)
	if s == nil {
		return "unknown"
	}
	var words []string
	switch p := phase(*s); model.Reason(p) {
	case model.Healthy, model.Worker:
	default:
		words = append(words, p)
	}
	if s.Verify != nil && s.Verify.Rejoins {
		words = append(words, "rejoin: "+s.Reason(string(model.ConcernVerify)))
	}
	switch topic, reason := s.Label(model.ConcernReboot); model.Reason(reason) {
	case "", model.Idle, model.Rejoining:
	default:
		words = append(words, topic+": "+reason)
	}
	return strings.Join(words, ", ")
}

// phase returns why a node acts or waits, which is the first of these that applies:
//
//   - the node's step in a forced election
//   - the reason that the agent reports for ConcernLeave, while the node is leaving
//   - the reason that the agent reports for ConcernJoin
func phase(s peer.Status) string {
	if step := electionStep(&s); step != "" {
		return step
	}
	leave := s.Reason(string(model.ConcernLeave))
	switch model.Reason(leave) {
	case "", model.Idle, model.MetadataUnavailable:
		_, join := s.Label(model.ConcernJoin)
		return orUnknown(join)
	}
	return leave
}

// line returns the status in one line, for --watch without a terminal.
func (r report) line() string {
	s := r.Self
	var reasons []string
	for _, v := range s.Decision.Concerns {
		reasons = append(reasons, v.Concern+"="+v.Reason)
	}
	return fmt.Sprintf("%s node=%s state=%s healthy=%d/%d leader=%s pass=%d action=%s %s",
		s.Decision.Time.Format(time.RFC3339), s.Instance, r.Cluster.State, r.Cluster.Healthy, r.Cluster.Voters, r.leader(),
		s.Decision.Sequence, cmp.Or(s.Decision.Action, "none"), strings.Join(reasons, " "))
}

// seconds formats a duration with useful precision: 0.4s, 12s, 3m20s.
func seconds(s float64) string {
	d := time.Duration(s * float64(time.Second))
	if d < 10*time.Second {
		return fmt.Sprintf("%.1fs", d.Seconds())
	}
	return d.Round(time.Second).String()
}
