package sim

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
)

// This file has what the operator of follow.go does for each command and each decision.

// runCommand runs an advised command on this machine. The parameter s is the summary that has advised it.
func (m *machine) runCommand(kind model.CommandKind, args []string, s model.Summary) {
	w, c := m.w, m.w.current()
	request := func(r model.Request) { m.request(r, s) }
	switch kind {
	case model.CmdStartUnit, model.CmdRestartUnit:
		m.startByHand(args[0], kind == model.CmdRestartUnit)
	case model.CmdReleaseLock:
		for _, h := range w.holders() {
			if slices.Contains(args, string(h.Instance)) || len(args) == 0 && h.Instance == m.id {
				request(model.Request{Kind: model.LockRelease, Instance: h.Instance, Revision: h.Revision})
			}
		}
	case model.CmdResumeReboots:
		request(model.Request{Kind: model.ResumeReboots})
	case model.CmdForceElection:
		request(model.Request{Kind: model.ForceElection})
	case model.CmdVerify:
		m.requestVerify()
	case model.CmdRejoin:
		m.rejoinOrReplace()
	case model.CmdDefragAll:
		c.compact(dbSize) // the advice names the compaction, too
		c.requestInAlarm()
	case model.CmdCompact:
		c.compact(dbSize)
	case model.CmdDisarm:
		if c.leader != 0 {
			c.endCorruptAlarm()
			c.endNoSpace()
		}
	case model.CmdRecover:
		request(w.recoverRequest(m, args, s))
	case model.CmdBootstrap:
		if w.static != nil {
			w.bootstrap(m, slices.Contains(args, "--discard"))
			return
		}
		request(model.Request{Kind: model.FreshStart, Discard: slices.Contains(args, "--discard")})
	case model.CmdJoinRestored:
		w.joinRestored(m)
	case model.CmdRemove:
		m.requestRemoval(model.InstanceID(args[0]))
	case model.CmdReplaceInstance:
		w.groupTerminates(m)
	case model.CmdTerminate:
		for _, id := range args {
			w.machine(model.InstanceID(id)).terminate()
		}
	case model.CmdResumeProcesses:
		w.resumeByHand(args)
	case model.CmdSetTag:
		w.setTagByHand(s.Command)
	default:
		w.check.fail(w.now, CommandHelps, "the simulator's operator cannot run %q", s.Command)
	}
}

// startByHand starts or restarts a unit with systemctl.
func (m *machine) startByHand(unit string, restart bool) {
	switch {
	case !m.on:
	case unit == "quorumd" && restart:
		m.restartAgent(time.Second)
	case unit == "quorumd":
		m.startAgent()
	case restart && (m.etcd.running || m.hangsAtStart()):
		m.lastFault = m.w.now
		m.exit("restarted by an operator")
	}
}

// recoverRequest returns what quorumd recover sends to the agent.
func (w *world) recoverRequest(m *machine, args []string, s model.Summary) model.Request {
	if !m.disk.data.empty() {
		r := model.Request{Kind: model.AllowRecovery}
		if i := slices.Index(args, "--abandon"); i >= 0 { // the advice names only voters that have no machine
			r.Abandon = args[i+1]
		}
		return r
	}
	r := model.Request{Kind: model.RestoreSnapshot, Snapshot: s.Backup, Newest: true, OtherCluster: slices.Contains(args, "--other-cluster")}
	if slices.Contains(args, "--snapshot") || s.Backup.Name == "" {
		r.Snapshot, r.Newest = w.snapshot(), false
		w.backups.chosen[r.Snapshot.Name] = true
	}
	return r
}

// request sends a request for the advice in s to the machine's agent. If the agent refuses, the operator does what
// the error says.
func (m *machine) request(r model.Request, s model.Summary) {
	if m.agent == nil {
		return
	}
	m.agent.submit(r, requestTimeout, func(ans model.AnswerRequest, ok bool) {
		switch {
		case !ok || m.agent == nil:
		case !ans.OK && r.Abandon == "":
			m.w.followWords(m, s, ans.Answer)
		case ans.OK && r.Kind == model.FreshStart:
			m.agent.reportFreshStart()
		}
	})
}

// setTagByHand runs the command that sets the tag of a group.
func (w *world) setTagByHand(command string) {
	named := setsTag.FindStringSubmatch(command)
	for _, g := range w.groups {
		if g.name == named[1] {
			w.awsFaultAt = w.now
			g.setTag(tagValue{id: named[2], detached: model.JoinIDs(g.detached)})
		}
	}
}

// The arguments of commands that a cause or an error can name.
var (
	saysAbandon = regexp.MustCompile(`--abandon ([a-z0-9,-]+)`)
	setsTag     = regexp.MustCompile(`ResourceId=([^,]+),.*Value=([0-9a-f]+)`)
)

// followWords does a step that a text of the machine's agent names, and reports whether there was one. It looks only
// for values: a permission, a tag, an instance, a flag or a quoted error. The sentence around them does not matter.
func (w *world) followWords(m *machine, s model.Summary, text string) bool {
	gone := func(id model.InstanceID) bool { return w.machine(id).state == model.InstanceNotFound }
	if strings.Contains(text, "ec2:CreateTags") && !w.follower.rolesCorrected {
		w.logf("", "an operator corrects the roles of the instances")
		w.follower.rolesCorrected, w.awsFaultAt = true, w.now
		return true
	}
	if m.quotesDataAlarm(text) && m.state == model.InstanceRunning && !m.disk.data.empty() {
		w.markNamedVolumes(text)
		m.logf("an operator terminates it, as the error says")
		m.terminate()
		return true
	}
	if unknown, ok := w.listedIn(text, gone); ok && strings.Contains(text, model.ClusterTagKey) {
		w.logf("", "an operator removes %s from the group's tag", unknown)
		w.awsFaultAt = w.now
		for _, g := range w.groups {
			g.detached = slices.DeleteFunc(slices.Clone(g.detached), func(id model.InstanceID) bool { return id == unknown })
			g.changed()
		}
		return true
	}
	if named := saysAbandon.FindStringSubmatch(text); named != nil {
		r := w.recoverRequest(m, nil, s)
		if r.Abandon = named[1]; !slices.ContainsFunc(r.Abandoned(), func(id model.InstanceID) bool { return !gone(id) }) {
			for _, id := range r.Abandoned() {
				w.machine(id).writtenOff = true
			}
			m.request(r, s)
			return true
		}
	}
	return false
}

// quotesDataAlarm reports whether text has the error of a build that the machine's agent has failed because of an alarm.
func (m *machine) quotesDataAlarm(text string) bool {
	if m.agent == nil {
		return false
	}
	for _, o := range m.agent.View.Outcomes {
		if o.Result == (model.DataAlarm{}) && strings.Contains(text, o.LastErr) {
			return true
		}
	}
	return false
}

// listedIn returns an instance that both text and the tag of a group name, and for which keep returns true.
func (w *world) listedIn(text string, keep func(model.InstanceID) bool) (model.InstanceID, bool) {
	for _, g := range w.groups {
		for _, id := range g.detached {
			if strings.Contains(text, string(id)) && keep(id) {
				return id, true
			}
		}
	}
	return "", false
}

// decideAbout does what a person does with the words of the advice, and with the steps of quorumd explain. The
// person sees the world only where the advice points. It returns false if only the advised command is left.
func (w *world) decideAbout(m *machine, s model.Summary) bool {
	if w.replaceBadDisk(s) {
		return true
	}
	if kind, _ := commandOf(s); kind == model.CmdTerminate {
		return w.attendSilent() // "try to reboot"
	}
	if w.advises(s, problem.RestoreChosen) && w.static == nil {
		w.giveUpCopies()
		return true
	}
	if s.Node != "" && m != nil && w.attend(m) || w.terminateUseless(s) {
		return true
	}
	if kind, _ := commandOf(s); s.Node == "" && (kind == model.CmdJournal || kind == model.CmdStatus) && w.attendEach() {
		return true
	}
	if w.advises(s, problem.StartUnknownVoter) && w.startUnstarted() {
		return true
	}
	c := w.current()
	switch s.Reason {
	case model.EtcdTooOld, model.EtcdTooNew, model.EtcdVersionUnknown:
		w.correctTemplate()
	case model.TagConflict:
		if kind, _ := commandOf(s); kind != model.CmdExplain || c.leader == 0 {
			return false
		}
		if w.static != nil {
			return w.joinOthers(c)
		}
		w.logf("", "an operator corrects the groups' tag")
		for _, g := range w.groups {
			g.setTag(tagValue{id: c.id.String()})
		}
	case model.ForeignData: // "stop etcd and move the data away"
		if m.cluster() == c {
			return false
		}
		m.stopUnit()
		m.disk.data, m.lastFault = data{}, w.now
		m.touchLocal()
	case model.ChangeFailed, model.ChangeUnsafe:
		return w.followChange(s)
	case model.WarnEtcdFailing:
		return w.logShowsChange(s) && w.followChange(s)
	case model.JoinPaused:
		if m == nil || m.agent == nil {
			return false
		}
		m.restartAgent(time.Second)
	case model.WrongEtcd:
		w.repairUnits()
	case model.ClusterTooSmall:
		w.reconfigure(func(cfg *model.Config) { cfg.Reboot.SmallClusters = true })
	case model.RebootDidNotHelp:
		if m.sys.bad = ""; m.agent != nil {
			m.agent.submit(model.Request{Kind: model.RequestReboot, Why: "the update is repaired"}, requestTimeout, nil)
		}
	case model.AgentsUnreachable, model.ClusterMissing: // "check the other machines"
		if kind, _ := commandOf(s); w.static != nil && kind == model.CmdBootstrap && !w.clockMayBeBehind() {
			return false
		}
		return w.attendSilent() || s.Reason == model.ClusterMissing && w.restoreIfLost(m)
	case model.ClusterReplaced:
		kind, _ := commandOf(s)
		return kind == model.CmdExplain && w.restoreIfLost(m)
	case model.QuorumLost:
		return w.attendSilent() || w.restoreIfLost(m) || w.enableRecovery()
	case model.Bootstrapping: // "start these agents"
		return w.static != nil && w.attendSilent()
	case model.MembersUnavailable:
		return w.attendEach() || w.lossReason() != "" && w.enableRecovery()
	case model.DataDiffers, model.CorruptAlarm:
		if w.advises(s, problem.CheckLastCopy) {
			return w.continueWithout(c, m)
		}
		if kind, _ := commandOf(s); kind != model.CmdExplain || m.agent == nil || s.Node != "" {
			return false
		}
		w.chooseCopy(c, m.agent.verify.Findings)
	case model.WarnNoSpaceAlarm:
		if kind, _ := commandOf(s); kind != model.CmdExplain {
			return false
		}
		c.compact(dbSize) // "delete keys and compact again"
	case model.AttemptsExhausted:
		if !w.startUnstarted() {
			m.runCommand(model.CmdForceElection, nil, s)
		}
	case model.VotersUnhealthy, model.WarnLockHeldLong:
		if w.static == nil || m == nil || m.state != model.InstanceNotFound {
			return false
		}
		w.removeUnlisted(c)
	default:
		return false
	}
	return true
}

// joinOthers chooses the cluster that serves, and lets the nodes of other clusters join it.
func (w *world) joinOthers(c *cluster) (found bool) {
	for _, m := range w.notTerminated() {
		if own := m.disk.files.fence.Cluster; m.on && own != 0 && own != c.id {
			w.joinRestored(m)
			found = true
		}
	}
	return found
}

// attendEach reads the logs of all machines, and reports whether they have shown anything to repair.
func (w *world) attendEach() (found bool) {
	for _, m := range w.notTerminated() {
		found = w.attend(m) || found
	}
	return found || w.startUnstarted()
}

// startUnstarted starts a voter that was added by hand, so that there is a quorum to remove it. Only the result is
// simulated. It returns false if no such voter keeps the cluster from electing a leader.
func (w *world) startUnstarted() bool {
	c := w.current()
	if c == nil || c.leader != 0 {
		return false
	}
	i := slices.IndexFunc(c.members, func(e *member) bool { return !e.learner && strings.HasPrefix(e.url, byHandURL) })
	running := slices.DeleteFunc(c.holders(), func(m *machine) bool { return !m.etcd.running || c.find(m.disk.data.member).learner })
	if i < 0 || len(running) < majority(c.voters())-1 {
		return false
	}
	w.logf("", "an operator starts and removes the voter %s", c.members[i].id)
	byHand := c.members[i].id
	for _, e := range slices.Clone(c.members) { // the agents remove these while that voter runs
		if m := w.machine(e.instance); m != nil && m.terminatedAt > 0 {
			c.remove(e.id)
		}
	}
	c.remove(byHand)
	w.report(Lost{Ended: w.lossReason() == ""})
	return true
}

// restoreIfLost restores a snapshot on the platform static if too little data is left.
func (w *world) restoreIfLost(m *machine) bool {
	if w.static == nil || !w.dataLost(w.current()) {
		return false
	}
	w.startOver(m)
	return true
}

// enableRecovery sets recover.survivors to ask on all nodes, if it is off.
func (w *world) enableRecovery() bool {
	if w.cfg.Recover {
		return false
	}
	w.reconfigure(func(cfg *model.Config) { cfg.Recover, cfg.RecoverAsk = true, true })
	return true
}

// terminations are the steps that offer to terminate their node.
var terminations = []*problem.Step{problem.WrongInStandby.Step, problem.DoesNotLeave.Step, problem.LeaveToTagged, problem.NeverHadLeader.Step,
	problem.GiveUpHolder, problem.OnlyOtherVolume.Step, problem.OnlyLearner.Step, problem.StaysAtZero.Step, problem.FounderStays}

// terminateUseless terminates the instance that the advice is about, if its step says so.
func (w *world) terminateUseless(s model.Summary) bool {
	m := w.machine(s.Node)
	if m == nil || !w.advises(s, terminations...) {
		return false
	}
	m.terminate()
	return true
}

// reconfigure changes quorumd.yaml on all nodes, and restarts their agents.
func (w *world) reconfigure(change func(*model.Config)) {
	w.logf("", "an operator changes the configuration")
	change(&w.cfg)
	w.check.cfg = w.cfg
	for _, m := range w.notTerminated() {
		if m.agent != nil {
			m.restartAgent(time.Second)
		}
	}
}
