package peer

import "github.com/quorumd/quorumd/agent/model"

// Peer converts another agent's status for the decisions of this agent. If a value is unknown, Peer
// chooses the value that makes this agent wait. For example, it assumes that the other node has
// data. If the saved record is from another instance, the node's disk is a copy, so Peer ignores
// the record.
func (s Status) Peer() model.Peer {
	p := model.Peer{
		Instance:    model.InstanceID(s.Instance),
		Boot:        s.Boot,
		ClusterName: s.ClusterName,
		PeerURL:     s.PeerURL,
		ClientURL:   s.ClientURL,
		OS:          s.OS,
		DataCluster: s.Etcd.DataCluster,
	}
	p.Vitals = s.vitals()
	p.Etcd, p.Crashes, p.NewConfig = s.etcdReport(), s.Etcd.Crashes, s.Etcd.NewConfig
	p.Links, p.WrongPeerURL = s.links(), s.Etcd.WrongPeerURL
	// An etcd that runs has data, even if its agent does not know the directory.
	p.HasData = s.HasData == nil || *s.HasData || s.Etcd.Unit == nil || p.Etcd.Running
	p.Capacity = s.capacity()
	p.Change = s.change()
	p.Writes = s.writes()
	p.StoreUse, p.BackupKeys = s.storeUse(), s.backupKeys()
	p.BackupRole, p.Backup = s.backups()
	p.NamedBackup, p.Log, p.NoBackupRoom = s.namedBackup(), s.log(), s.noBackupRoom()
	p.RestoreTest = s.restoreTest()
	p.Breaks = s.breaks()
	p.Settings = s.settings()
	p.ListHash, p.Fence = s.list()
	p.Readiness = s.Readiness.policy()
	p.Space = s.Space.report()
	p.Verify, p.Origin = s.verify(), s.origin()
	p.Opinion, p.Fault = s.opinion(), s.fault()
	p.CAAnswer = s.CAAnswer.policy()
	p.ServesSince, p.Returns = s.ServesSince, s.Returns
	r := s.Record
	if r.Instance != s.Instance {
		return p
	}
	p.Member = r.Member
	p.Cluster = r.Cluster
	p.EtcdStarted = r.EtcdStarted
	p.Terminating = r.Terminating != nil
	p.Proposal = r.Proposal.policy()
	p.Restart = s.Restart.policy()
	p.Recovery = r.Recovery.policy()
	if s.Members != nil && s.Members.Cluster == r.Cluster {
		p.Replaced = s.Members.Replaced
	}
	return p
}

// capacity returns the desired capacity that the other agent has read. It returns nil if the agent
// has not read its group, or if the group contains workers, which have no etcd.
func (s Status) capacity() *model.Capacity {
	f := s.Fact(FactGroup)
	if s.Group == nil || !f.Observed || !validSeconds(f.AgeSeconds) || s.Reason(string(model.ConcernJoin)) == string(model.Worker) {
		return nil
	}
	g := s.Group
	c := &model.Capacity{Desired: g.Desired, Suspended: model.ParseProcesses(g.Suspended...), Age: span(s.AgeSeconds + f.AgeSeconds)}
	if b := g.Blocked; b != nil {
		c.Blocked = model.Suspension{Group: b.Group, Processes: model.ParseProcesses(b.Processes...)}
	} else if g.SuspendedGroup != "" { // an agent of 2a3e840c knows only Launch
		c.Blocked = model.Suspension{Group: g.SuspendedGroup, Processes: model.ProcessLaunch}
	}
	c.Suspended |= c.Blocked.Processes
	return c
}

// policy converts the recovery in another agent's status. If LogEnd is invalid, policy returns nil,
// and this agent waits for a valid status.
func (r *Recovery) policy() *model.Recovery {
	if r == nil {
		return nil
	}
	out := &model.Recovery{Lost: r.LostCluster, Terminated: r.Terminated, Abandoned: r.Abandoned, Agreed: r.Agreed, Survivors: r.Survivors, LeftTo: r.LeftTo, Allowed: r.Allowed, Snapshot: model.StoredSnapshot{Name: r.Snapshot}, Disks: r.Disks, Done: r.Done}
	if r.LogEnd != "" {
		end, err := model.ParseLogEnd(r.LogEnd)
		if err != nil {
			return nil
		}
		out.End = end
	}
	return out
}

func (p *Proposal) policy() *model.Proposal {
	if p == nil {
		return nil
	}
	out := &model.Proposal{GroupARN: p.Group, Withdrawn: p.Withdrawn, Committed: p.Committed}
	for _, m := range p.Members {
		out.Members = append(out.Members, model.ProposedMember(m))
	}
	return out
}
