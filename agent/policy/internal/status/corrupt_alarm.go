package status

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/verify"
)

// This file has what a CORRUPT alarm can wait for. No text says which member the alarm names, because that can be
// one whose data is right.

func hasCorruptAlarm(a *adviser) bool { return a.CorruptAlarm() && !noneServes(a) }

const alarmRaised = "etcd has raised a CORRUPT alarm"

func alarmCause(a *adviser) cause {
	scheduleProbeForDisarm(a)
	return a.because(model.CorruptAlarm, alarmRaised).down()
}

// scheduleProbeForDisarm keeps a healthy member known, because the command that ends the alarm needs its address.
func scheduleProbeForDisarm(a *adviser) { disarm(a) }

func alarmAndDifference(a *adviser) cause {
	scheduleProbeForDisarm(a)
	c := differenceCause(a)
	return c.because(c.reason, alarmRaised+", and "+c.text).down()
}

func lastEndOfAlarm(a *adviser) model.Outcome { return a.View.Outcomes[model.EndCorruptAlarm{}.Key()] }
func cannotEndAlarm(a *adviser) bool          { return lastEndOfAlarm(a).Failures >= know.FailureLimit }

func alarmNotEnded(a *adviser) cause {
	return alarmCause(a).and(", and the agent cannot end it (" + lastEndOfAlarm(a).LastErr + ")")
}

func endAlarmYourself(a *adviser) model.NextStep {
	return model.Run("The data of all voters agrees, so end the alarm yourself", disarm(a))
}

func disarm(a *adviser) model.Command { return advice.Etcdctl(a.Pass, model.CmdDisarm.With()) }

func allDataAgrees(a *adviser) bool { return verify.AlarmIsOver(a.Pass) }

func awaitEndOfAlarm(a *adviser) model.NextStep {
	return a.Wait("Wait: the data of all voters agrees, so the agents end the alarm", advice.ARestart, endAlarmYourself(a))
}

func restoreOrAccept(a *adviser) model.NextStep {
	return model.Decide("No other voter is left for a comparison. Restore a backup, or accept this data and end the alarm", disarm(a))
}

func alarmAndVoterDown(a *adviser) cause {
	return alarmCause(a).and(", and " + a.unhealthy[0].Name() + " does not serve, so its data cannot be compared")
}

func startForComparison(a *adviser) model.NextStep {
	v := a.unhealthy[0]
	return model.Decide("Start etcd on "+v.Name()+". If it does not start, run there", model.CmdRejoin.With()).On(v.Instance)
}

// cannotCompare reports whether the newest comparison has failed. One from before the alarm counts only if
// no agent begins another, for example because none reaches a second voter.
func cannotCompare(a *adviser) bool {
	t := a.State.Verify
	if t.Newest.Err == "" {
		return false
	}
	isComparing := t.Running
	for _, f := range a.View.Peers {
		isComparing = isComparing || a.isColleague(f) && f.Value.Verify.Comparing
	}
	return t.Newest.Began.After(t.AlarmSince) || !isComparing && a.Lasts("no agent compares", advice.AMoment)
}

func alarmNotCompared(a *adviser) cause {
	return alarmCause(a).and(", and the data cannot be compared (" + a.State.Verify.Newest.Err + ")")
}

func compareAgain(*adviser) model.NextStep {
	return model.Decide("Remove no member. Correct this error, and compare again", model.CmdVerify.With())
}

func awaitComparison(a *adviser) model.NextStep {
	return a.Wait("Wait, and remove no member: the agents compare the data of all voters", advice.ACopy, model.Run("Remove no member, and compare the data", model.CmdVerify.With()))
}
