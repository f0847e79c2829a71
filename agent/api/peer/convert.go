package peer

import (
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/quorumd/quorumd/agent/model"
)

// Names of observations in [Status.Facts].
const (
	FactLifecycle = "lifecycle"
	FactSpot      = "spot"
	FactGroup     = "group"
	FactInstances = "instances"
	FactUnit      = "unit"
	FactData      = "data"
	FactMembers   = "members"
	FactLocal     = "local" // health of this node's member
	FactLocalEtcd = "pulse" // state of the member's ports, which the agent can read without quorum
	FactLock      = "lock"

	FactVersion        = "etcd-version"    // the version that this node's unit starts
	FactClusterVersion = "cluster-version" // etcd's cluster version

	FactStore  = "backup-store" // the clusters in the backup store
	FactRegion = "region"       // the groups and instances of other clusters

	FactHealth = "health/" // followed by the id of a member, for example health/a1
	FactAgent  = "agent/"  // followed by the instance of another agent, for example agent/i-0b
)

// Identity contains the values of a status that FromPass cannot get from the view or the decision.
type Identity struct {
	// Sequence is the number of the decision, counted since the agent started.
	Sequence uint64
	// Quorumd is the version of the agent.
	Quorumd string
	// Platform is the value of the key platform.kind.
	Platform string
	// AgentURL returns the base URL of the agent on a host. If it is nil, the status has no URLs of
	// other agents.
	AgentURL func(host string) string
}

// These limits keep a status far below [MaxSize].
const (
	maxText    = 400  // bytes of an error or a detail
	maxSummary = 4000 // bytes of a text of the summary; it often ends with a command, which must stay whole
)

// FromPass returns the status with the agent's observations and its newest decision.
func FromPass(v model.View, d model.Decision, about Identity) Status {
	s := Status{
		Version:     Version,
		Platform:    about.Platform,
		Instance:    string(v.Self.Instance),
		Machine:     v.Self.Machine,
		Boot:        v.Self.Boot,
		OS:          v.Self.OS,
		Quorumd:     about.Quorumd,
		KnowsPause:  true,
		ClusterName: v.Self.ClusterName,
		PeerURL:     v.Self.PeerURL,
		ClientURL:   v.Self.ClientURL,
		Record:      fromRecord(v.Record),
		Cluster:     fromSummary(d.Summary),
		Returns:     d.Returns,
		Fault:       fromFault(d.Summary.Fault),
		Readiness:   fromReadiness(d.Readiness),
		Space:       fromSpace(d),
		Lifecycle:   fromLifecycle(v),
		Decision:    fromDecision(v, d, about.Sequence),
		Backups:     fromBackups(v, d),
		Breaks:      slices.Clone(v.Breaks),
		Verify:      fromVerify(&v, d),
		Settings:    v.Settings,
		Facts:       fromFacts(v),
		Agents:      fromPeers(v, about.AgentURL),
	}
	s.OpenRecoveries = fromRecoveries(d.Recoveries)
	if v.Data.Known() {
		// If the data's volume is not mounted yet, the directory is empty, but the node still has data.
		has := !v.Data.Value.Empty || v.Record.NotMounted(v.Data.Value) != ""
		s.HasData = &has
		s.Etcd.DataMember, s.Etcd.DataDir = v.Record.DataMember(v.Data.Value), v.Data.Value.Dir
		s.Etcd.DataCluster = v.Data.Value.Cluster
	}
	if v.Unit.Known() {
		u := v.Unit.Value
		s.Etcd.Unit = &Unit{Load: u.Load, Active: u.Active, Sub: u.Sub}
	}
	s.Etcd.NewConfig = v.Unit.Value.NewConfig
	s.Etcd.Crashes = v.Unit.Value.Crashes // also while systemd does not respond
	s.Etcd.Health = fromHealth(v.LocalHealth)
	s.Etcd.LocalEtcd, s.Etcd.Vitals = fromLocalEtcd(v), ownVitals(v)
	s.Etcd.Change = fromChange(v.Change, d.NoRestart)
	s.Etcd.Links, s.Etcd.WrongPeerURL = fromLinks(v), v.WrongPeerURL
	if v.Record.Instance == v.Self.Instance {
		s.Restart = fromRestart(v.Record.Restart)
	}
	if s.Etcd.Version = v.LocalHealth.Value.Version; s.Etcd.Version == "" {
		s.Etcd.Version = v.EtcdVersion.Value // the version that the unit would start
	}
	if v.Group.Ever() {
		s.Group = fromGroup(v.Group.Value, v.Capacity(), v.Instances.Value)
	}
	if v.Members.Ever() {
		s.Members = fromMembers(v.Members.Value, v.Health, d.Verify.Findings)
		s.Database = fromDatabase(v)
		s.addChanges(v)
	}
	if v.Lock.Ever() {
		s.Lock = FromLockAt(v.Lock.Value, v.Now)
	}
	if s.Static() {
		s.dropAWS()
	}
	return s
}

func fromRecord(r model.Record) Record {
	out := Record{Instance: string(r.Instance), Member: r.Member, Cluster: r.Cluster, EtcdStarted: r.EtcdStarted, Adopted: r.Adopted}
	if p := r.Proposal; p != nil {
		out.Proposal = &Proposal{Group: p.GroupARN, Hash: p.Hash(), Withdrawn: p.Withdrawn, Committed: p.Committed, Members: slices.Clone(p.Members)}
	}
	if l := r.Terminating; l != nil {
		out.Terminating = &TerminationNotice{Since: l.Since, Target: l.Target}
	}
	if r := r.Recovery; r != nil {
		out.Recovery = &Recovery{LostCluster: r.Lost, Terminated: r.Terminated, Abandoned: r.Abandoned, Agreed: r.Agreed, Survivors: r.Survivors, LeftTo: r.LeftTo, Allowed: r.Allowed, Snapshot: r.Snapshot.Name, Disks: r.Disks, Done: r.Done}
		if r.End != (model.LogEnd{}) {
			out.Recovery.LogEnd = r.End.String()
		}
	}
	return out
}

func fromSummary(s model.Summary) Cluster {
	c := Cluster{State: string(s.State), Since: s.Since, Voters: s.Voters, Healthy: s.Healthy, Desired: s.Desired, MayFail: s.MayFail,
		Reason: string(s.Reason), Local: s.Local,
		Backup: s.Backup.Name, BackupComplete: s.Backup.Final}
	c.set(s.Line(), s.NextStep)
	c.SetSituation(s.Situation, s.Runbook)
	return c
}

func fromLifecycle(v model.View) Lifecycle {
	var out Lifecycle
	if v.Lifecycle.Known() {
		out.Target = string(v.Lifecycle.Value)
	}
	if i, ok := v.Group.Value.Find(v.Self.Instance); ok {
		out.State = string(i.State)
	}
	if n := v.Spot.Value; v.Spot.Ever() && n != (model.SpotInterruption{}) {
		out.SpotAction, out.SpotTime = n.Action, &n.Time
	}
	return out
}

func fromGroup(g model.Group, c model.Capacity, ec2 map[model.InstanceID]model.Instance) *Group {
	out := &Group{
		Name:            g.Name,
		Desired:         g.Desired,
		Deleting:        g.Deleting,
		LaunchSuspended: g.LaunchSuspended(),
		Suspended:       c.Suspended.Names(),
		ClusterTag:      g.ClusterTag,
		ListHash:        g.ListHash,
		ListError:       limitText(g.ListErr),
		Replaced:        g.Replaced,
	}
	if b := c.Blocked; b.Processes != 0 {
		out.Blocked = &Suspension{Group: b.Group, Processes: b.Processes.Names()}
		if b.Processes.Has(model.ProcessLaunch) {
			out.SuspendedGroup = b.Group
		}
	}
	for _, one := range g.Groups {
		out.Groups = append(out.Groups, one.Name)
	}
	for _, i := range g.Instances {
		out.Instances = append(out.Instances, Instance{ID: string(i.ID), State: string(i.State), EC2: string(ec2[i.ID].State)})
	}
	return out
}

func fromDecision(v model.View, d model.Decision, sequence uint64) Decision {
	out := Decision{Sequence: sequence, Time: v.Now, Concern: string(d.Concern), Coordinator: d.Coordinator}
	if d.Action != nil {
		out.Action = d.Action.Kind()
	}
	for _, c := range model.Concerns() {
		if ver, ok := d.Verdicts[c]; ok {
			out.Concerns = append(out.Concerns, Verdict{Concern: string(c), Reason: string(ver.Reason), Detail: limitText(ver.Detail)})
		}
	}
	for _, w := range d.Warnings {
		out.Warnings = append(out.Warnings, Warning{Name: w.Name, Detail: limitTo(w.Detail, maxWarning), Command: limitTo(w.Step.Command, maxWarning)})
	}
	out.Writes = fromWrites(d.Writes)
	if f := v.InFlight; f != nil {
		out.InFlight = &InFlight{Action: f.Action.Kind(), Started: f.Started}
	}
	out.Outcomes = withoutFormerDuties(fromOutcomes(v.Outcomes, v.Now), d)
	return out
}

func fromFacts(v model.View) []Fact {
	now := v.Now
	out := []Fact{
		fromFact(FactLifecycle, v.Lifecycle, now),
		fromFact(FactSpot, v.Spot, now),
		fromFact(FactGroup, v.Group, now),
		fromFact(FactInstances, v.Instances, now),
		fromFact(FactUnit, v.Unit, now),
		fromFact(FactData, v.Data, now),
		fromFact(FactLocal, v.LocalHealth, now),
		fromFact(FactLocalEtcd, v.LocalEtcd, now),
		fromFact(FactMembers, v.Members, now),
		fromFact(FactLock, v.Lock, now),
	}
	if v.EtcdVersion.Ever() || v.EtcdVersion.Err != "" { // this fact is observed only while the node joins
		out = append(out, fromFact(FactVersion, v.EtcdVersion, now))
	}
	if v.ClusterVersion.Ever() || v.ClusterVersion.Err != "" {
		out = append(out, fromFact(FactClusterVersion, v.ClusterVersion, now))
	}
	if v.Store.Ever() || v.Store.Err != "" { // these two facts are observed only while there is no cluster
		out = append(out, fromFact(FactStore, v.Store, now))
	}
	if v.Region.Ever() || v.Region.Err != "" {
		region := v.Region
		if region.Err == "" {
			region.Err = region.Value.MembersErr
		}
		out = append(out, fromFact(FactRegion, region, now))
	}
	for _, id := range slices.Sorted(maps.Keys(v.Health)) {
		out = append(out, fromFact(FactHealth+id.String(), v.Health[id], now))
	}
	for _, id := range slices.Sorted(maps.Keys(v.Peers)) {
		out = append(out, fromFact(FactAgent+string(id), v.Peers[id], now))
	}
	return out
}

func fromFact[T any](name string, f model.Fact[T], now time.Time) Fact {
	out := Fact{Name: name, Observed: f.Ever(), Error: limitText(f.Err), TimedOut: f.TimedOut}
	if f.Ever() {
		out.AgeSeconds = now.Sub(f.At).Seconds()
	}
	return out
}

// fromHealth returns nil if the health is currently unknown.
func fromHealth(f model.Fact[model.Health]) *Health {
	if !f.Known() {
		return nil
	}
	h := f.Value
	out := &Health{
		Member: h.Member, Cluster: h.Cluster, Leader: h.Leader,
		Term: h.Term, Committed: h.Committed, Applied: h.Applied,
		Learner: h.Learner, Serves: h.Serves, Version: h.Version,
	}
	out.Alarms = alarms(h.NoSpace, h.Corrupt)
	return out
}

func fromMembers(l model.MemberList, health map[model.MemberID]model.Fact[model.Health], found model.Findings) *Members {
	differing := map[model.MemberID]model.DataState{}
	for _, f := range found.Differing(l.Voters()) {
		differing[f.Member] = f.State
	}
	out := &Members{Cluster: l.Cluster, Replaced: l.Replaced}
	for _, m := range l.Members {
		out.List = append(out.List, Member{
			ID:          m.ID,
			Instance:    string(l.Instance(m)),
			Started:     m.Name != "",
			Learner:     m.Learner,
			PeerURLs:    m.PeerURLs,
			ClientURLs:  m.ClientURLs,
			Health:      fromHealth(health[m.ID]),
			Data:        differing[m.ID],
			HealthError: limitText(health[m.ID].Err),
		})
	}
	return out
}

// FromLock converts a lock for the status.
func FromLock(l model.Lock) *Lock {
	out := &Lock{Group: l.Group, Slots: l.Slots, Pause: fromPause(l.Pause), Restarts: fromRestartRequests(l.Restarts)}
	for _, d := range l.Defrags {
		out.Defrags = append(out.Defrags, Defrag{Instance: string(d.Instance), Error: limitText(d.Err)})
	}
	for _, h := range l.Holders {
		out.Holders = append(out.Holders, Holder{
			Slot: h.Slot, Instance: string(h.Instance), Member: h.Member,
			Reason: string(h.Reason), Phase: string(h.Phase), Since: h.Since,
			Client: limitText(h.Client), Why: limitText(h.Why), Revision: h.Revision,
		})
	}
	out.LeaveQueue, out.Queue = fromWaiters(l.LeaveQueue), fromWaiters(l.Queue)
	return out
}

func fromWaiters(ws []model.Waiter) (out []Waiter) {
	for _, w := range ws {
		out = append(out, Waiter{Instance: string(w.Instance), Reason: string(w.Reason), Since: w.Since})
	}
	return out
}

// agentHosts returns the address of every instance that may run an agent, or "" if the address is
// unknown. If there are several addresses, it prefers the agent's own report, then the member list,
// then EC2. But it keeps the host name in an https peer URL, because the node's certificate can lack
// its address.
func agentHosts(v model.View) map[model.InstanceID]string {
	hosts := map[model.InstanceID]string{}
	for _, i := range v.Group.Value.Instances {
		hosts[i.ID] = ""
	}
	for id, i := range v.Instances.Value {
		if i.Address != "" {
			hosts[id] = i.Address
		}
	}
	named := map[model.InstanceID]bool{}
	advertises := func(id model.InstanceID, peerURL string) {
		hosts[id] = hostOf(peerURL)
		named[id] = strings.HasPrefix(peerURL, "https://") && net.ParseIP(hosts[id]) == nil
	}
	for _, m := range v.Members.Value.Members {
		if id := v.Members.Value.Instance(m); id != "" && len(m.PeerURLs) > 0 {
			advertises(id, m.PeerURLs[0])
		}
	}
	if !v.Members.Ever() && v.Record.Instance == v.Self.Instance {
		for _, m := range v.Record.Voters {
			advertises(m.Instance, m.PeerURL)
		}
	}
	for id, f := range v.Peers {
		if h := hostOf(f.Value.PeerURL); h != "" && !named[id] || hosts[id] == "" {
			hosts[id] = h
		}
	}
	return hosts
}

// fromPeers lists every other instance that may run an agent.
func fromPeers(v model.View, urlOf func(host string) string) []Agent {
	hosts := agentHosts(v)
	delete(hosts, v.Self.Instance)
	var out []Agent
	for _, id := range slices.Sorted(maps.Keys(hosts)) {
		a := Agent{Instance: string(id), EC2: string(v.Instances.Value[id].State), Answers: v.Peers[id].Known()}
		a.Recovers = a.Answers && v.Peers[id].Value.HasData && v.Peers[id].Value.Recovery.Open()
		a.addSigns(v.Peers[id], v.Now)
		if hosts[id] != "" && urlOf != nil {
			a.URL = urlOf(hosts[id])
		}
		out = append(out, a)
	}
	return out
}

func hostOf(rawURL string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// limitText limits the length of a text from another program, without splitting a character.
func limitText(s string) string { return limitTo(s, maxText) }

func limitTo(s string, limit int) string {
	if len(s) <= limit {
		return strings.ToValidUTF8(s, "?")
	}
	cut := limit
	for cut > limit-utf8.UTFMax && !utf8.RuneStart(s[cut]) {
		cut--
	}
	return strings.ToValidUTF8(s[:cut], "?") + "…"
}
