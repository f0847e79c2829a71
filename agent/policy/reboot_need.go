package policy

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// sameCause applies to causes that do not identify an update: a source without an id, and the
// packages of /run/reboot-required, which have no versions. After a reboot for such a cause, the
// agent ignores the cause until its source has required no reboot for 12 hours. Otherwise an update
// that always fails, and is installed again within hours, would cause one reboot after another.
const sameCause = 12 * time.Hour

// PackageSeparator separates the names of packages in the id of [RebootSourceRequiredFile].
const PackageSeparator = ","

// causesKept is how many causes are saved in LastReboot.Earlier.
const causesKept = 16

// LastReboot lists the causes for which this node has rebooted, so that one cause never leads to
// two reboots. A cause has the form SOURCE/ID, for example "update-engine/4487.0.0". If the source
// reports no id, the cause is only SOURCE, for example "sentinel".
type LastReboot struct {
	// Boot is the boot id before the last reboot.
	Boot string
	// The field For lists the causes of the last reboot. Earlier lists the causes of the reboots
	// before it.
	For, Earlier []string
}

// rebootCause describes why the agent should reboot this machine now.
type rebootCause struct {
	requested bool // an operator requested the reboot, so it waits for no window and no user
	why       string
	causes    []string // as in LastReboot.For
}

// sourceOrder is the order in which the agent checks the reboot sources. It lacks
// RebootSourceScheduledEvents, see scheduledWarning.
var sourceOrder = [...]RebootSource{RebootSourceUpdateEngine, RebootSourceRequiredFile, RebootSourceSentinel}

// rebootCauses returns why this machine must reboot. If there is no cause, the verdict says why the
// machine does not reboot, for example because reboots are disabled.
func (p *pass) rebootCauses() (rebootCause, Verdict) {
	var w rebootCause
	none := Verdict{Reason: Idle}
	rec := p.record()
	repeated := p.repeatedSources()
	for _, s := range sourceOrder {
		f, ok := p.v.RebootSignals[s]
		switch {
		case !ok:
			continue
		case !f.Known():
			if none.Reason == Idle && f.Err != "" {
				none = Verdict{Reason: RebootSourceUnavailable, Detail: string(s) + ": " + f.Err}
			}
			continue
		case !f.Value.Required:
			continue
		case p.cfg.Reboot.Strategy == StrategyOff:
			none = Verdict{Reason: RebootsDisabled, Detail: string(s) + ": " + f.Value.Why}
			continue
		case slices.Contains(repeated, s):
			none = Verdict{Reason: RebootDidNotHelp, Detail: string(s) + ": " + f.Value.Why}
			continue
		}
		w.causes = append(w.causes, causeKey(s, f.Value))
		if w.why == "" {
			w.why = strings.TrimSuffix(string(s)+": "+f.Value.Why, ": ")
		}
	}
	if o := rec.Reboot; o != nil && o.Boot == p.v.Self.Boot {
		w.requested, w.why = true, strings.TrimSuffix("an operator: "+o.Why, ": ")
	}
	return w, none
}

func (w rebootCause) exists() bool { return w.requested || len(w.causes) > 0 }

// causeKey returns a cause in the form that LastReboot has, for example "update-engine/4487.0.0".
func causeKey(s RebootSource, w RebootSignal) string {
	if w.ID == "" {
		return string(s)
	}
	return string(s) + "/" + w.ID
}

// repeatedSources returns the sources that still require a reboot for the same cause, although this
// machine has rebooted for it. The agent must not reboot for these sources again. Without this
// rule, an update that fails at boot would make the nodes reboot one after another without end.
func (p *pass) repeatedSources() []RebootSource {
	done := p.record().LastReboot
	if done == nil {
		return nil
	}
	known := done.Earlier
	if done.Boot != p.v.Self.Boot { // with the same boot id, the saved reboot has not happened yet
		known = slices.Concat(done.For, known)
	}
	var out []RebootSource
	for _, s := range sourceOrder {
		f := p.v.RebootSignals[s]
		if !f.Known() || !f.Value.Required {
			continue
		}
		// update_engine also writes the file /run/reboot-required, so both sources report the same cause.
		same := s == RebootSourceRequiredFile && (slices.Contains(out, RebootSourceUpdateEngine) || noNewPackage(known, f.Value))
		if same || slices.Contains(known, causeKey(s, f.Value)) {
			out = append(out, s)
		}
	}
	return out
}

// noNewPackage reports whether the known causes possibly contain each package for which
// /run/reboot-required exists now. It compares single packages, because the list grows during an
// update. A cause without a list can be any package.
func noNewPackage(known []string, now RebootSignal) bool {
	var old []string
	for _, key := range known {
		source, list, _ := strings.Cut(key, "/")
		if RebootSource(source) != RebootSourceRequiredFile {
			continue
		}
		if list == "" || now.ID == "" {
			return true
		}
		old = append(old, strings.Split(list, PackageSeparator)...)
	}
	return !slices.ContainsFunc(strings.Split(now.ID, PackageSeparator), func(name string) bool { return !slices.Contains(old, name) })
}

// repeatedWarnings warns about the sources that still require a reboot after the machine has
// rebooted for them.
func (p *pass) repeatedWarnings(warn func(name, format string, args ...any)) {
	if p.cfg.Reboot.Strategy == StrategyOff {
		return
	}
	for _, s := range p.repeatedSources() {
		warn(WarnRebootDidNotHelp, "%s requires a reboot again (%s), although this machine has rebooted for it: find out why the reboot did not help; to reboot once more: quorumd reboot --reason TEXT",
			s, p.v.RebootSignals[s].Value.Why)
	}
}

// scheduledWarning warns about a reboot that EC2 has scheduled. An earlier reboot of the machine does
// not cancel the event, so only a replacement of the instance prevents a reboot without the lock.
func (p *pass) scheduledWarning(warn func(name, format string, args ...any)) {
	if event := p.v.RebootSignals[RebootSourceScheduledEvents].Value; event.Required && p.record().Terminating == nil {
		warn(WarnScheduledEvent, "%s: EC2 will not wait for the lock; replace this instance before that time: %s", event.Why, replaceCommand(p.v.Self.Instance))
	}
}

// trackSources records since when each source has required no reboot.
func (p *pass) trackSources() {
	next := make(map[RebootSource]time.Time)
	for s, f := range p.v.RebootSignals {
		if !f.Known() || f.Value.Required {
			continue
		}
		next[s] = p.now
		if since, ok := p.next.NotRequiredSince[s]; ok {
			next[s] = since
		}
	}
	if !maps.Equal(next, p.next.NotRequiredSince) {
		p.next.NotRequiredSince = next
	}
}

// updateReboots removes outdated entries from the saved record. These are an operator's reboot
// request from an earlier boot, and old causes of reboots (see stillKnown).
func (p *pass) updateReboots() (Verdict, bool) {
	r := p.record()
	if p.v.Record.Instance != p.v.Self.Instance {
		return Verdict{}, false
	}
	change := false
	if r.Reboot != nil && r.Reboot.Boot != p.v.Self.Boot {
		r.Reboot, change = nil, true
	}
	if done := r.LastReboot; done != nil && done.Boot != p.v.Self.Boot {
		next := &LastReboot{Boot: done.Boot, For: p.stillKnown(done.For), Earlier: p.stillKnown(done.Earlier)}
		if !sameReboot(done, next) {
			r.LastReboot, change = next, true
		}
		if len(next.For)+len(next.Earlier) == 0 {
			r.LastReboot, change = nil, true
		}
	}
	if !change {
		return Verdict{}, false
	}
	return Verdict{Reason: RebootDone, Detail: "removing outdated reboot requests and causes from the record", Action: WriteRecord{Why: "last reboot", Record: r}}, true
}

// stillKnown returns the causes that must stay in the record, so that the agent does not reboot for
// them again. A cause that identifies an update always stays. Any other cause, such as "sentinel",
// is dropped in two cases: the source has required no reboot for 12 hours (sameCause), or the agent
// no longer observes the source.
func (p *pass) stillKnown(causes []string) []string {
	var out []string
	for _, key := range causes {
		source, id, _ := strings.Cut(key, "/")
		if s := RebootSource(source); id == "" || s == RebootSourceRequiredFile {
			since, quiet := p.next.NotRequiredSince[s]
			until := since.Add(sameCause)
			if _, observed := p.v.RebootSignals[s]; !observed || quiet && !p.now.Before(until) {
				continue
			}
			if quiet {
				p.recheck = firstOf(p.recheck, until)
			}
		}
		out = append(out, key)
	}
	return out
}

// saveCauses returns the action that saves the causes for which this node is about to reboot. It
// returns false if the record already has them.
func (p *pass) saveCauses(w rebootCause) (WriteRecord, bool) {
	rec, note := p.record(), &LastReboot{Boot: p.v.Self.Boot, For: w.causes}
	if old := rec.LastReboot; old != nil {
		note.Earlier = old.Earlier
		if old.Boot != p.v.Self.Boot { // with the same boot id, the saved reboot has not happened yet
			note.Earlier = slices.Concat(old.For, old.Earlier)
			note.Earlier = note.Earlier[:min(len(note.Earlier), causesKept)]
		}
	}
	if len(w.causes) == 0 || sameReboot(rec.LastReboot, note) {
		return WriteRecord{}, false
	}
	rec.LastReboot = note
	return WriteRecord{Why: "last reboot", Record: rec}, true
}

func sameReboot(a, b *LastReboot) bool {
	return a != nil && a.Boot == b.Boot && slices.Equal(a.For, b.For) && slices.Equal(a.Earlier, b.Earlier)
}
