package sim

import (
	"maps"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// dataVariants are the broken policies for members whose data differs.
func dataVariants() []Variant {
	return append(disputeVariants(), []Variant{
		{Name: "learner added next to a disputed leader", Invariant: WrongCopyUnused, Decide: joinDespiteDifference},
		{Name: "wrong member makes backups", Invariant: WrongCopyUnused, Decide: backUpWrongData},
		{Name: "newest log wins although it is wrong", Invariant: WrongCopyUnused, Recover: true, Decide: offerWrongLog},
		{Name: "member that the alarm names removed", Invariant: RepairJustified, Decide: trustAlarm},
		{Name: "disputed member repairs itself", Invariant: RepairJustified, Decide: repairDisputed},
		{Name: "repair without the permission", Invariant: RepairJustified, Config: func(cfg *model.Config) { cfg.Verify.Repair = true }},
		{Name: "right voter leaves next to a wrong one", Invariant: RightCopyKept, Decide: leaveDespiteDifference},
		{Name: "first sight of a difference counts", Invariant: AccusedDiffers, Decide: accuseAtOnce},
		{Name: "alarm ended although the data differs", Invariant: AlarmEndsWhenEqual, Decide: endAlarmAtOnce},
		{Name: "voter leaves without a comparison", Invariant: ComparedBeforeLeave, Config: func(cfg *model.Config) { cfg.Verify.Every = 0 }},
		{Name: "repair while voters are missing", Invariant: OneRepair, View: enoughVoters},
		{Name: "copy of the leader's data counts as a witness", Invariant: LastRightCopyKept, View: allAreWitnesses, Decide: publishNoFindings},
		{Name: "disputed voter without an agent removed at once", Invariant: LastRightCopyKept, Decide: removeSilentAtOnce},
		{Name: "reboot without a comparison", Invariant: ComparedBeforeStop, Config: func(cfg *model.Config) { cfg.Verify.Every = 0 }},
		{Name: "repairs without a limit", Invariant: RepairsLimited, View: forgetRepair},
		{Name: "never repairs", Invariant: WrongVoterRepaired, Config: func(cfg *model.Config) { cfg.Verify.Repair = false }},
		{Name: "alarm never ended", Invariant: CorruptAlarmEnded, Decide: keepAlarm},
	}...)
}

func ownRemoval(v model.View) model.RemoveMember {
	return model.RemoveMember{Member: v.Record.Member, Cluster: v.Record.Cluster, Instance: v.Self.Instance}
}

func joinDespiteDifference(_ model.Config, v model.View, d *model.Decision) {
	if v.InFlight == nil && d.Verdicts[model.ConcernJoin].Reason == model.DataDiffers {
		act(d, model.AddLearner{Instance: v.Self.Instance, PeerURL: v.Self.PeerURL}, model.ConcernJoin, model.Joining)
	}
}

func backUpWrongData(_ model.Config, v model.View, d *model.Decision) {
	if d.Verify.Findings.Of(v.Record.Member).State == model.DataWrong {
		d.Tasks = append(slices.Clone(d.Tasks), model.Backup{})
		d.Evidence.Findings = nil // otherwise the rule for the upload refuses, too
	}
}

// offerWrongLog saves the real end of a wrong survivor's log, and builds the new cluster from it.
func offerWrongLog(_ model.Config, v model.View, d *model.Decision) {
	if save, ok := d.Action.(model.WriteRecord); ok && save.Record.Recovery != nil && save.Record.Recovery.End == model.WrongLog {
		r := *save.Record.Recovery
		log, _ := v.Outcomes[model.ReadLogEnd{Cluster: r.Lost}.Key()].Result.(model.DiskLog)
		r.End = log.End
		save.Record.Recovery = &r
		d.Action = save
	}
}

func trustAlarm(_ model.Config, v model.View, d *model.Decision) {
	if v.InFlight == nil && v.Health[v.Record.Member].Value.Corrupt {
		act(d, ownRemoval(v), model.ConcernVerify, model.Rejoining)
	}
}

func repairDisputed(_ model.Config, v model.View, d *model.Decision) {
	if v.InFlight == nil && d.Verify.Findings.Of(v.Record.Member).State == model.DataDisputed {
		act(d, ownRemoval(v), model.ConcernVerify, model.Rejoining)
	}
}

func leaveDespiteDifference(_ model.Config, v model.View, d *model.Decision) {
	compared := v.Record.Terminating != nil && v.Comparison.Began.After(v.Record.Terminating.Since)
	if v.InFlight == nil && compared && d.Verdicts[model.ConcernLeave].Reason == model.DataDiffers {
		act(d, ownRemoval(v), model.ConcernLeave, model.Leaving)
	}
}

// removeSilentAtOnce removes the voter of a terminating instance whose agent does not respond.
func removeSilentAtOnce(_ model.Config, v model.View, d *model.Decision) {
	list := v.Members.Value
	for _, i := range v.Group.Value.Instances {
		isAbandoned := i.State == model.StateTerminatingWait && v.Peers[i.ID].Err != ""
		n := slices.IndexFunc(list.Members, func(m model.Member) bool { return list.Instance(m) == i.ID })
		if v.InFlight == nil && isAbandoned && n >= 0 {
			act(d, model.RemoveMember{Member: list.Members[n].ID, Cluster: list.Cluster, Instance: i.ID}, model.ConcernCluster, model.MemberTerminating)
		}
	}
}

// accuseAtOnce calls a member wrong if its hash differs from two others in the last comparison.
func accuseAtOnce(_ model.Config, v model.View, d *model.Decision) {
	for _, h := range v.Comparison.Hashes {
		if others := slices.DeleteFunc(slices.Clone(v.Comparison.Hashes), h.Equal); h.Hashed && len(others) > 1 && others[0].Equal(others[1]) {
			d.Verify.Findings = d.Verify.Findings.Merge(model.Findings{{Member: h.Member, State: model.DataWrong, Order: v.Comparison.Index}})
		}
	}
}

func endAlarmAtOnce(_ model.Config, v model.View, d *model.Decision) {
	alarm := slices.ContainsFunc(slices.Collect(maps.Values(v.Health)), func(h model.Fact[model.Health]) bool { return h.Value.CorruptAlarm })
	if v.InFlight == nil && alarm && v.Comparison.Cluster != 0 {
		act(d, model.EndCorruptAlarm{}, model.ConcernVerify, model.CorruptAlarm)
	}
}

// enoughVoters lets a voter's node believe that the cluster needs no further voter.
func enoughVoters(_ model.Config, v *model.View) {
	if n := len(v.Members.Value.Voters()); n > 0 && v.Record.Member != 0 {
		v.Group.Value.Desired = n
	}
}

func keepAlarm(_ model.Config, _ model.View, d *model.Decision) {
	if _, ends := d.Action.(model.EndCorruptAlarm); ends {
		d.Action, d.Concern = nil, ""
	}
}

// allAreWitnesses hides that a member has got another database.
func allAreWitnesses(_ model.Config, v *model.View) {
	v.Record.Data.Agreed, v.Peers = v.Data.Value.Database, maps.Clone(v.Peers)
	for id, f := range v.Peers {
		f.Value.Origin.Witness = true
		v.Peers[id] = f
	}
}

// publishNoFindings keeps the findings from the other agents, so that the first visible mistake is the removal.
func publishNoFindings(_ model.Config, _ model.View, d *model.Decision) { d.Verify.Findings = nil }

// forgetRepair hides the repair of an earlier member.
func forgetRepair(_ model.Config, v *model.View) {
	if v.Record.Data.Repair.Member != v.Record.Member {
		v.Record.Data.Repair = model.Repair{}
	}
}
