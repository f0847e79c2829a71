// Package doctor finds problems that prevent a node from joining, serving or leaving its etcd
// cluster. `quorumd doctor` prints them.
//
// Most problems are found by the agent's own rules. Package assemble runs an agent that observes
// and decides once, but does not act. From that decision, [Examine] selects the problems that an
// operator must solve. This package adds checks that the agent does not run regularly: ports,
// permissions, the clock, the disk and conflicting units.
package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/warn"
)

// The findings of this package's own checks. Package explain describes each one.
const (
	WarnPortClosed          = "PortClosed"
	WarnLargePacketsLost    = "LargePacketsLost"
	WarnMissingPermission   = "MissingPermission"
	WarnClockWrong          = model.WarnClockWrong
	WarnDiskSlow            = model.WarnDiskSlow
	WarnQuorumInOneZone     = "QuorumInOneZone"
	WarnUnitConflict        = model.WarnUnitConflict
	WarnNotHealthy          = "NotHealthy"
	WarnEtcdSettings        = "EtcdSettings"
	WarnProductionChecklist = "ProductionChecklist"
)

// Finding is a problem that an operator should solve. Failed is set if the problem keeps the node
// out of the cluster, or can cause a loss of data. `quorumd doctor` then exits with an error. Do
// not set Failed for findings that are often harmless, because operators would soon ignore the exit
// code.
type Finding struct {
	Word   string `json:"word"`
	Failed bool   `json:"failed"`
	Detail string `json:"detail"`
	// Accepted is set for a warning that the configuration accepts. It can still be a failure.
	Accepted bool `json:"accepted,omitempty"`
	// Journal has the last lines of the journal, if the finding is about a unit that fails, or the line of etcd's
	// log that it quotes.
	Journal []string `json:"journal,omitempty"`
}

// Facts are the observations of one examination.
type Facts struct {
	Platform config.Platform
	// Decision is what the agent would decide now. Certificates are the agent's certificate files.
	Decision     model.Decision
	Certificates []model.Certificate
	Now          time.Time
	// AgentWarnings are the warnings of the agent that runs on this node. The examination writes
	// nothing, so only that agent knows which of its writes fail.
	AgentWarnings []model.Warning
	// AgentResponds reports whether AgentWarnings is known.
	AgentResponds bool
	// Accepted are the names of the warnings that the configuration accepts.
	Accepted []string
	// Denied are the IAM permissions that are missing.
	Denied []string
	// ClockOffset is how far this machine's clock is ahead of AWS.
	ClockOffset time.Duration
	// PortsLeft describe the ports that the agent does not open, because etcd needs them.
	PortsLeft []Finding
	// FleetLock describes the users of the FleetLock server.
	FleetLock FleetLock
	// Needrestart is zero on a worker.
	Needrestart Needrestart
	// Scripts has an error for each reboot script that the agent would refuse to start.
	Scripts []error
	// MissingAbort is the path of abort-reboot.d if only pre-reboot.d has scripts. Otherwise it is empty.
	MissingAbort string
	// Address and Zone are this machine's address and availability zone. Hosts are the other instances
	// of the group, with the ports that do not respond.
	Address, Zone string
	Hosts         []Host
	// Disk is the result of [SyncTime] for etcd's disk, or 0 if it is unknown.
	Disk  time.Duration
	Units []Unit
	// Unhealthy reports whether this node should have a healthy voter, but has none.
	Unhealthy bool
	// Refused is the error of a request to this node's etcd, if certificates or a password caused it.
	Refused string
	// Settings describe the configured settings that etcd runs without. Lacks are the results of
	// [Checklist] and [SharedWithoutAuthentication].
	Settings, Lacks []string
	// JoinObstacles describe why this node could not start a new member.
	JoinObstacles []string
	// UnfitCA is why the CA cannot issue this node's certificates, or nil.
	UnfitCA error
	// Store is why this node cannot use the backup store, or nil.
	Store error
	// Encryption is zero if Store is set.
	Encryption Encryption
	// FormerStores are those that can still have plain backups.
	FormerStores []FormerStore
}

// Unit is an active systemd unit that prevents etcd from starting.
type Unit struct {
	Name, Why string
}

const (
	// maxClockOffset is much larger than the offset of a clock with a working NTP client.
	maxClockOffset = 2 * time.Second
	// maxSync is the limit that etcd's documentation recommends for a write to its log.
	maxSync = 10 * time.Millisecond
)

// Examine returns all findings, failures first.
func Examine(f Facts) []Finding {
	var out []Finding
	add := func(word string, failed bool, format string, args ...any) {
		out = append(out, Finding{Word: word, Failed: failed, Detail: fmt.Sprintf(format, args...)})
	}
	for _, v := range []model.Verdict{f.Decision.Verdicts[model.ConcernLeave], f.Decision.Verdicts[model.ConcernJoin]} {
		if slices.Contains(keepOutReasons, v.Reason) {
			add(string(v.Reason), true, "%s", v.Detail)
		}
	}
	for _, w := range f.warnings() {
		if w.Name == model.WarnBackupKeyMissing && f.Encryption.Key != nil { // the finding below says more
			continue
		}
		out = append(out, Finding{Word: w.Name, Failed: f.isFailure(w), Detail: w.Detail, Accepted: warn.Accepts(f.Accepted, w)})
	}
	addClosedPorts(adviceFor(f.Platform), f.Address, f.Hosts, add)
	out = append(out, f.PortsLeft...)
	out = append(out, f.FleetLock.findings()...)
	out = append(out, abortFindings(f.MissingAbort)...)
	out = append(out, f.Needrestart.findings()...)
	for _, err := range f.Scripts {
		add(string(model.ScriptFailed), false, "the next reboot would stop at %v", err)
	}
	if zone, in, all := f.crowdedZone(); zone != "" {
		add(WarnQuorumInOneZone, false, "%d of %d members are in %s, so etcd stops if that zone fails; give the group subnets in three zones", in, all, zone)
	}
	if len(f.Denied) > 0 {
		add(WarnMissingPermission, true, "the instance's role lacks %s; 'quorumd cloud-config --format iam' prints the whole policy", strings.Join(f.Denied, ", "))
	}
	if off := f.ClockOffset; off.Abs() > maxClockOffset {
		add(WarnClockWrong, false, "this machine's clock is %s %s; check its NTP client: timedatectl", off.Abs().Round(time.Second), aheadOf(off))
	}
	if f.Disk > maxSync {
		add(WarnDiskSlow, false, "99 %% of the writes to etcd's disk take up to %s, but should take at most %s; %s",
			(f.Disk + time.Millisecond - 1).Truncate(time.Millisecond), maxSync, adviceFor(f.Platform).disk)
	}
	for _, u := range f.Units {
		// This is possibly the etcd of this node, so never advise to stop it.
		add(WarnUnitConflict, true, "%s is active: %s; if it runs this node's member, set etcd.unit: %s in quorumd.yaml, and do not stop it", u.Name, u.Why, u.Name)
	}
	f.addMemberFindings(add)
	return sortFindings(out)
}

// addMemberFindings adds the warnings about the health and the settings of this node's member.
func (f Facts) addMemberFindings(add func(word string, failed bool, format string, args ...any)) {
	switch v := f.Decision.Verdicts[model.ConcernJoin]; {
	case f.Unhealthy && f.Refused != "":
		add(WarnNotHealthy, true, "certificates or a password prevent requests to this node's etcd: %s", f.Refused)
	case f.Unhealthy && v.Reason != model.NotInService && v.Reason != model.CannotJoin:
		add(WarnNotHealthy, false, "this node has no healthy voter (%s)", strings.TrimSuffix(string(v.Reason)+": "+v.Detail, ": "))
	}
	if v := f.Decision.Verdicts[model.ConcernJoin]; v.Reason == model.CannotJoin && len(f.JoinObstacles) == 0 { // the rules have found it
		f.JoinObstacles = []string{v.Detail}
	}
	for _, text := range f.JoinObstacles {
		if f.Decision.Verdicts[model.ConcernJoin].Reason == model.CannotJoin {
			add(string(model.CannotJoin), true, "this node cannot join: %s", text)
		} else {
			add(string(model.CannotJoin), false, "without its data, this node could not join again: %s", text)
		}
	}
	for _, text := range f.Settings {
		add(WarnEtcdSettings, false, "%s", text)
	}
	if f.UnfitCA != nil {
		add(model.WarnCertificateInvalid, true, "%v", f.UnfitCA)
	}
	if f.Store != nil {
		add(model.WarnBackupFailing, true, "this node cannot use the backup store: %v", f.Store)
	}
	f.Encryption.report(add)
	for _, s := range f.FormerStores {
		s.report(add)
	}
	for _, text := range f.Lacks {
		add(WarnProductionChecklist, false, "%s", text)
	}
}

// warnings returns the warnings of the decision, and those of the running agent about writes and
// lasting faults. If both have the same warning, it returns only the agent's, because the agent has
// observed for longer.
func (f Facts) warnings() []model.Warning {
	writes := slices.DeleteFunc(slices.Clone(f.AgentWarnings), func(w model.Warning) bool {
		return !problem.Warning(w.Name).Traits.Has(problem.Lasting | problem.Uploads)
	})
	own := slices.DeleteFunc(slices.Concat(f.Decision.Warnings, f.Decision.QuietWarnings), func(w model.Warning) bool {
		if f.AgentResponds && problem.Warning(w.Name).Traits.Has(problem.Uploads) {
			return true
		}
		return slices.ContainsFunc(writes, func(other model.Warning) bool { return other.Name == w.Name })
	})
	return append(own, writes...)
}

// crowdedZone returns the availability zone that has so many members that the cluster loses its
// quorum if this zone fails. It returns "" if there is no such zone, or if the cluster has fewer
// than three members.
func (f Facts) crowdedZone() (zone string, in, all int) {
	count := map[string]int{f.Zone: 1}
	for _, h := range f.Hosts {
		count[h.Zone]++
	}
	all = len(f.Hosts) + 1
	for zone, in := range count {
		if zone != "" && all >= 3 && all-in < model.Quorum(all) {
			return zone, in, all
		}
	}
	return "", 0, all
}

func aheadOf(offset time.Duration) string {
	if offset > 0 {
		return "ahead of AWS"
	}
	return "behind AWS"
}

// sortFindings returns the findings without duplicates. Failures are first, and the checklist is
// last.
func sortFindings(all []Finding) []Finding {
	rank := func(f Finding) int {
		switch {
		case f.Failed:
			return 0
		case f.Word == WarnProductionChecklist:
			return 2
		}
		return 1
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Word, b.Word)) })
	return slices.CompactFunc(all, func(a, b Finding) bool { return a.Word == b.Word && a.Detail == b.Detail })
}

// keepOutReasons are reasons for which a node neither joins nor leaves until an operator acts.
var keepOutReasons = []model.Reason{
	model.MemberUnclear, model.MetadataUnavailable, model.NotInGroup, model.ClusterMissing, model.SecondGroup, model.TLSUndecided,
	model.UnitNotFound, model.ForeignData, model.DataDirUnavailable, model.AwaitMount, model.LowDiskSpace,
	model.PeerURLInUse, model.WrongEtcd, model.EtcdTooOld, model.EtcdTooNew, model.WeightedCapacity, model.ClusterUnconfirmed,
}

// isFailure reports whether a warning counts as a failure. A certificate that expires soon is only
// a warning until it has expired.
func (f Facts) isFailure(w model.Warning) bool {
	if w.Name == model.WarnCertificateExpiring {
		return slices.ContainsFunc(f.Certificates, func(c model.Certificate) bool {
			return c.NotAfter.Before(f.Now) && c.File == w.File
		})
	}
	return problem.Warning(w.Name).Traits.Has(problem.Fails)
}
