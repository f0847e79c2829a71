package units

import (
	"fmt"
	"strings"
)

// ImageUnit downloads etcd's container image. Only the user data of package cloudconfig has it. It
// repeats the download until it succeeds, and then remains active without a process.
const ImageUnit = "quorumd-etcd-image.service"

// systemd exits with a status from firstSetupStatus on if it cannot prepare a process, see
// systemd.exec(5).
const (
	firstSetupStatus = 200
	statusNoGroup    = 216
	statusNoUser     = 217
)

// Failed reports whether the unit's process has ended by itself. systemd will start it again, or
// has given up.
func (s UnitState) Failed() bool {
	return strings.Contains(s.SubState, SubStateAutoRestart) || s.ActiveState == ActiveStateFailed
}

// Skipped reports whether the unit is stopped because ExecCondition= did not succeed.
func (s UnitState) Skipped() bool { return s.Stopped() && s.JobID == 0 && s.Result == "exec-condition" }

// SetupFailed reports whether systemd could not run the command of ExecCondition=, for example
// because the unit's user is missing. systemd reports that in the same way as a refusal by the
// command.
func (s UnitState) SetupFailed() bool { return s.Skipped() && s.ConditionStatus >= firstSetupStatus }

// Refused reports whether the command of ExecCondition=, such as quorumd guard, has forbidden the last start.
// It is false after a reload, which deletes the exit status.
func (s UnitState) Refused() bool { return s.Skipped() && s.ConditionStatus > 0 && !s.SetupFailed() }

// Cause describes why the unit's last run has ended. It contains nothing that the process wrote.
func (s UnitState) Cause() string {
	status := s.ExecMainStatus
	switch s.Result {
	case "exec-condition":
		status = s.ConditionStatus
	case "signal", "core-dump":
		return fmt.Sprintf("signal %d", status)
	case "exit-code", "success":
	default:
		return "result " + s.Result
	}
	switch {
	case s.Refused():
		return "the guard refuses its start"
	case status == statusNoUser || status == statusNoGroup:
		return lacksUser
	case status == 0 && s.Result != "success": // a command other than ExecStart= has failed
		return "result " + s.Result
	}
	return fmt.Sprintf("exit status %d", status)
}

// LacksUser reports whether the last run has failed because the unit's user or group does not exist.
func (s UnitState) LacksUser() bool { return s.Cause() == lacksUser }

const lacksUser = "the unit's user or group does not exist; if you have installed sysusers-etcd.conf, run systemd-sysusers"

// conditionStatus returns the highest exit status of the commands in the property ExecCondition.
// The status is the last field of each command.
func conditionStatus(props map[string]any) (highest int) {
	commands, _ := props["ExecCondition"].([][]any)
	for _, c := range commands {
		if len(c) > 0 {
			status, _ := c[len(c)-1].(int32)
			highest = max(highest, int(status))
		}
	}
	return highest
}

// AgentUnit is quorumd's own unit.
const AgentUnit = "quorumd.service"
