package policy

// summarizeLocalFault puts a fault first that keeps this node's etcd down until an operator acts.
// The other agents only see that a voter is missing, so their advice is to wait.
func (p *pass) summarizeLocalFault(s *Summary) {
	var cause string
	switch {
	case p.unmounted():
		path := p.v.Data.Value.Unmounted
		s.Reason, cause = AwaitMount, "etcd's data on this node is behind "+path+", which is not mounted"
		s.Do = "Mount " + path + " on this node. If you have moved etcd's data on purpose, follow the steps in"
		s.Command = "quorumd explain " + string(AwaitMount)
	default:
		return
	}
	if s.Cause != "" {
		cause += "; " + s.Cause
	}
	s.Cause, s.Local = cause, true
}
