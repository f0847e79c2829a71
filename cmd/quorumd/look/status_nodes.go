package look

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// This file has the table of nodes in quorumd status.

// nodeRow is a node, or a member whose node is unknown.
type nodeRow struct {
	id, state string
	member    peer.Member
	isMember  bool
}

// nodeColumns are the columns of the table. A column for members is empty for a node without one.
var nodeColumns = []struct {
	title      string
	forMembers bool
	cell       func(Report, nodeRow) string
}{
	{"NODE", false, Report.nodeName},
	{"STATE", false, func(_ Report, n nodeRow) string { return n.state }},
	{"MEMBER", true, Report.memberRole},
	{"HEALTH", true, Report.memberHealth},
	{"LEADER", true, Report.leads},
	{"VERSION", true, Report.memberVersion},
	{"AGE", true, func(r Report, n nodeRow) string { return r.age(n.member) }},
	{"DOING", false, func(r Report, n nodeRow) string { return r.activity(n.id) }},
}

// nodeTable returns the content of the table.
func (r Report) nodeTable() (titles []string, rows [][]string) {
	nodes := r.nodes()
	rows = make([][]string, len(nodes))
	for _, c := range nodeColumns {
		titles = append(titles, c.title)
		for i, n := range nodes {
			cell := ""
			if n.isMember || !c.forMembers {
				cell = c.cell(r, n)
			}
			rows[i] = append(rows[i], cell)
		}
	}
	return titles, rows
}

// nodes returns a row for each node, first for this node. Members whose instance is unknown are at
// the end.
func (r Report) nodes() []nodeRow {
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
			states[i.ID] = stateOf(s, i)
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
	var rows []nodeRow
	for _, id := range order {
		m, isMember := members[id]
		rows = append(rows, nodeRow{id, states[id], m, isMember})
	}
	for _, m := range unassigned {
		rows = append(rows, nodeRow{"?", "", m, true})
	}
	return rows
}

// stateOf returns the state of a node in its group. A list of machines has no states.
func stateOf(self peer.Status, i peer.Instance) string {
	if self.Static() {
		return "listed"
	}
	return i.State
}

// observer returns the status that contains the newest member list, or nil if no agent has a member
// list.
func (r Report) observer() *peer.Status {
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
func (r Report) members() []peer.Member {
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

func (r Report) nodeName(n nodeRow) string {
	if n.id == r.Self.Instance {
		return n.id + " *"
	}
	return n.id
}

func (Report) memberRole(n nodeRow) string {
	if n.member.Learner {
		return "learner " + n.member.ID.String()
	}
	return "voter " + n.member.ID.String()
}

func (r Report) memberHealth(n nodeRow) string {
	word := MemberHealth(n.member, r.localEtcd(n.id))
	if s := r.status(n.id); s != nil && s.Etcd.Crashes >= model.UnstableCrashes && word == "healthy" {
		return "keeps crashing"
	}
	return word
}

func (r Report) leads(n nodeRow) string {
	if n.member.ID != 0 && n.member.ID == r.leader() {
		return "yes"
	}
	return ""
}

// age returns how long ago the member last responded.
func (r Report) age(m peer.Member) string {
	s := r.observer()
	if s == nil {
		return ""
	}
	f := s.Fact(peer.FactHealth + m.ID.String())
	if !f.Observed {
		return "never"
	}
	return cli.Seconds(s.AgeSeconds + f.AgeSeconds)
}

// leader returns the leader that the member with the highest term reports.
func (r Report) leader() model.MemberID {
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
func (r Report) status(id string) *peer.Status {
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
func (r Report) localEtcd(id string) *peer.LocalEtcd {
	if s := r.status(id); s != nil {
		return s.Etcd.LocalEtcd
	}
	return nil
}

// MemberHealth returns a member's health for the table, such as "healthy" or "no leader". The parameter p
// is what the agent on the member's node observes, or nil. Only this agent can see that the member
// has no leader.
func MemberHealth(m peer.Member, p *peer.LocalEtcd) string {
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
func (r Report) activity(id string) string {
	s := r.status(id)
	if s == nil && r.Self.HasOwner() {
		return "no agent"
	} else if s == nil {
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
	if step := ElectionStep(&s); step != "" {
		return step
	}
	leave := s.Reason(string(model.ConcernLeave))
	switch model.Reason(leave) {
	case "", model.Idle, model.MetadataUnavailable:
		_, join := s.Label(model.ConcernJoin)
		return cli.OrUnknown(join)
	}
	return leave
}

// ElectionStep returns how far a node is with a forced election, or "" if none is in progress.
func ElectionStep(s *peer.Status) string {
	e := s.Restart
	if e == nil || e.Step == string(model.StepClosed) {
		return ""
	}
	return fmt.Sprintf("attempt %d, round %d: %s", e.Attempt, e.Round, model.Step(e.Step))
}
