package status

import (
	"fmt"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/leave"
	"github.com/quorumd/quorumd/agent/policy/internal/recovery"
)

// This file has the situations of a node that leaves while no voter serves.

func makesFinalBackup(a *adviser) bool {
	why := a.Leaving().Reason
	return noneServes(a) && (why == model.FinalBackup || why == model.EndsWithoutBackup)
}

func finalBackupCause(a *adviser) cause {
	ver := a.Leaving()
	text := "the group was scaled to zero, and this node makes its last backup: "
	if hasLeft(a) {
		text = "this node has left, and no member responds to it, so it uploads its data as a backup: "
	}
	return a.because(ver.Reason, strings.TrimSuffix(text+ver.Detail, ": "))
}

// hasLeft reports whether a node that uploads its data has no member. A member does that only in a group at zero.
func hasLeft(a *adviser) bool { return a.RemovedHere(a.Own) || !a.View.Group.Value.Ends() }

func awaitFinalBackup(a *adviser) model.NextStep {
	if hasLeft(a) {
		late := model.Decide("Find out why the upload does not end, with the steps in", model.Explain(a.Leaving().Reason)).On(a.View.Self.Instance)
		return a.Wait("Wait, and do not terminate this instance, because it can have the last copy of the data", advice.ACopy, late)
	}
	return a.awaitEnd("To keep the cluster, set the desired capacity above 0")
}

func hasFinalBackup(a *adviser) bool {
	why := a.Leaving().Reason
	ends := why == model.ScalingToZero || why == model.Left
	return noneServes(a) && ends && a.View.Outcomes[model.BackupKey(true)].Done()
}

func completeBackupCause(a *adviser) cause {
	return a.because(a.Leaving().Reason, "the group was scaled to zero, and the final backup is complete")
}

func awaitTermination(a *adviser) model.NextStep {
	return a.awaitEnd("When the group needs instances again, they continue with this backup")
}

// awaitEnd returns the advice on the last node of a group at zero.
func (a *adviser) awaitEnd(hint string) model.NextStep {
	late := model.Decide("Find out why this instance does not end, with the steps in", model.Explain(a.Leaving().Reason)).On(a.View.Self.Instance)
	return a.Wait("Wait until the instance is terminated. "+hint, advice.ACopy, late)
}

func ownMemberLeaves(a *adviser) bool { return a.Own != 0 && a.Record().Terminating != nil }

// endsWithoutQuorum reports whether etcd is down, and this node's data ends with its group.
func endsWithoutQuorum(a *adviser) bool {
	return noneServes(a) && !a.State.ZeroSince.IsZero() && ownMemberLeaves(a)
}

const zeroWithoutQuorum = "the group was scaled to zero while etcd has no quorum, "

func zeroCause(a *adviser) cause {
	switch {
	case leave.HasSavedData(a.Pass):
		return a.because(model.ScalingToZero, zeroWithoutQuorum+"so this node has uploaded its data as a backup that may lack writes, and ends")
	case a.HasDataToSave():
		return a.because(model.ScalingToZero, zeroWithoutQuorum+"so this node uploads its data as a backup that may lack writes, and then ends")
	}
	return a.because(model.ScalingToZero, zeroWithoutQuorum+"so this node's data is about to be lost")
}

func raiseCapacity(a *adviser) model.NextStep {
	if a.RemovedHere(a.Own) && leave.HasSavedData(a.Pass) { // this member cannot take part in a recovery
		return a.awaitEnd("When the group has instances again, continue with 'quorumd recover'")
	}
	return model.Decide("To keep the data on this node, set the desired capacity above 0. The agents then recover the cluster", model.Command{})
}

// staysForVoter waits for a moment, because EC2 can still show that the voter's instance is terminated.
func staysForVoter(a *adviser) bool {
	return leave.StaysFor(a.Pass) != "" && a.Lasts("a voter stays", advice.AMoment)
}

func stayingCause(a *adviser) cause {
	return a.because(model.ScalingToZero, zeroWithoutQuorum+"but "+string(a.View.Self.Instance)+" stays, because "+leave.StaysFor(a.Pass)+" possibly needs its member")
}

func keepOrTerminate(a *adviser) model.NextStep {
	self := a.View.Self.Instance
	return model.Decide(fmt.Sprintf("To keep the cluster, start that member, or set the desired capacity above 0. If the data on this node is not needed, terminate %s with '%s'",
		self, model.TerminateCommand(self)), model.Command{}).On(self)
}

// leavesAlone reports whether this node is leaving, and has read no member list since its agent started.
func leavesAlone(a *adviser) bool { return knowsNoVoter(a) && ownMemberLeaves(a) }

func leavingCause(a *adviser) cause {
	return a.because(a.Leaving().Reason, "this node is leaving, and no member responds to it"+recovery.UnterminatedText(a.Pass))
}

func awaitOtherMembers(a *adviser) model.NextStep {
	return a.Wait("Wait, because the agent looks for the other members", advice.ARestart,
		model.Decide("Read etcd's log on each member. If most voters are lost, follow the steps in", model.Explain(model.QuorumLost)))
}
