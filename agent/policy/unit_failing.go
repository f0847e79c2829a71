package policy

// Download is the state of the systemd unit that downloads etcd's container image. It is zero if
// the download is complete, or if the machine has no such unit.
type Download struct {
	// Pending reports whether the image is possibly missing. Failing reports whether an attempt has
	// failed. systemd then tries again.
	Pending, Failing bool
}

// These warnings are about systemd units of this node. Their details must not contain lines of the
// journal, because the agent publishes warnings without authentication.
const (
	WarnEtcdFailing      = "EtcdFailing"
	WarnEtcdImageFailing = "EtcdImageFailing"
)

// unitFault returns the warning about a unit that keeps this node's etcd down. It returns false if
// there is none. A failing download comes first, because etcd's unit then fails, too.
func (p *pass) unitFault() (Warning, bool) {
	switch u := p.v.Unit; {
	case !u.Known():
	case u.Value.Download.Failing && p.v.Data.Value.Empty:
		return Warning{WarnEtcdImageFailing, "this node cannot download etcd's image"}, true
	case u.Value.Failure != "":
		return Warning{WarnEtcdFailing, "etcd's unit keeps failing on this node (" + u.Value.Failure + ")"}, true
	}
	return Warning{}, false
}

// unitAdvice returns what an operator should do about a warning of unitFault, and the command for
// that.
func unitAdvice(w Warning) (do, command string) {
	if w.Name == WarnEtcdImageFailing {
		return "Check the image's name, and that this node reaches the registry. To read the error, run on this node", "journalctl -u quorumd-etcd-image"
	}
	return "Correct the error, and etcd starts again. To read etcd's log, run on this node", "journalctl -u etcd-member"
}
