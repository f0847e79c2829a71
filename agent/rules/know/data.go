package know

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
)

// IsWrong reports whether a majority of all voters had other data than a member. Such a member must
// not be the source of a new member, a backup or a recovery.
func (p *Pass) IsWrong(id model.MemberID) bool {
	return p.State.Verify.Findings.Of(id).State == model.DataWrong
}

// IsDisputed reports whether a member's data differs from that of another one, and no majority has decided. Only an
// operator can make such a member the source of a recovery.
func (p *Pass) IsDisputed(id model.MemberID) bool {
	isIt := func(v model.Voter) bool { return v.Member == id }
	if p.State.Verify.Findings.Of(id).State != model.DataDisputed {
		return false
	}
	isLeftAlone := slices.ContainsFunc(p.VotersNow(), isIt) && !slices.ContainsFunc(p.DisputedVoters(), isIt)
	return !isLeftAlone
}

// WrongVoters returns the last known voters whose data is wrong, sorted by id.
func (p *Pass) WrongVoters() []model.Voter { return p.votersWith(model.DataWrong) }

// DisputedVoters returns the last known voters whose data differs without a majority, sorted by id.
// Only an operator can choose between them.
func (p *Pass) DisputedVoters() []model.Voter { return p.votersWith(model.DataDisputed) }

func (p *Pass) votersWith(s model.DataState) (found []model.Voter) {
	all := p.State.Verify.Findings
	if !all.AnyDiffers() {
		return nil
	}
	var ids []model.MemberID
	for _, v := range p.VotersNow() {
		ids = append(ids, v.Member)
	}
	for _, v := range p.VotersNow() {
		if all.Differing(ids).Of(v.Member).State == s {
			found = append(found, v)
		}
	}
	return found
}

// VotersNow returns the voters of the cluster that responds, or the last known ones if none does.
func (p *Pass) VotersNow() []model.Voter {
	if p.HasList {
		return model.VotersOf(p.List)
	}
	return p.LastVoters()
}

// Difference describes the voters whose data differs, or returns "" if none is known.
func (p *Pass) Difference() string { return p.DifferenceText().String() }

// DifferenceText is Difference as data.
func (p *Pass) DifferenceText() (t say.Text) {
	if all := p.WrongVoters(); all != nil {
		t = problem.WrongCopies.With(VoterNames(all))
	}
	if all := p.DisputedVoters(); all != nil {
		t = say.Join(t, problem.DisputedCopies.With(VoterNames(all)))
	}
	return t
}

// VoterNames returns the nodes of some voters, joined by commas.
func VoterNames(all []model.Voter) say.Text {
	var names []string
	for _, v := range all {
		names = append(names, MemberReport{Voter: v}.Name())
	}
	return say.Commas(names)
}

// CorruptAlarm reports whether a member of this cluster shows a CORRUPT alarm. The alarm says only that
// etcd has seen a difference. It compares each follower with the leader, so if the leader's data is
// wrong, it names a follower whose data is right.
func (p *Pass) CorruptAlarm() bool {
	for _, h := range p.View.Health {
		if h.Known() && h.Value.CorruptAlarm && h.Value.Cluster == p.List.Cluster {
			return true
		}
	}
	return false
}

// RefusesWrites reports whether an alarm keeps etcd from storing the lock. etcd still removes members.
func (p *Pass) RefusesWrites() bool { return p.NoSpace() || p.CorruptAlarm() }
