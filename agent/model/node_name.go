package model

// MayRunAs reports whether an agent with this saved record may run as the node self. The parameter
// moved reports whether the member last ran on another machine. A member keeps its name on its own
// machine, and never keeps it on another one. Only an instance id always changes with its machine.
// The parameter self is empty for an instance whose id is not known yet.
func (r Record) MayRunAs(self InstanceID, moved bool) bool {
	return r.Member == 0 || r.Instance.Valid() && (self == "" || self.Valid()) || moved != (r.Instance == self)
}
