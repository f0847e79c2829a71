package policy

// WarnUnitConflict warns about a unit that must not run next to quorumd. Package explain describes
// the warning.
const WarnUnitConflict = "UnitConflict"

// Rebooter is an active systemd unit that can reboot this machine without the lock.
type Rebooter struct {
	Unit string
	// The field Why says how the unit avoids the lock. Do tells an operator how to prevent that.
	Why, Do string
}

// rebooterWarnings warns about other units that reboot this machine. An update reaches all nodes at
// about the same time, so such units can reboot a majority together.
func (p *pass) rebooterWarnings(warn func(name, format string, args ...any)) {
	for _, r := range p.v.Rebooters.Value {
		warn(WarnUnitConflict, "%s is active: %s; %s", r.Unit, r.Why, r.Do)
	}
}
