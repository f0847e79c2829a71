package know

import "github.com/quorumd/quorumd/agent/model"

// KeptOutBy describes a certificate file with which this node's member would not return after a stop, or returns "".
// Its open connections hide that. An etcd that is down has nothing to lose, and a reboot can bring it new files.
func (p *Pass) KeptOutBy() string {
	change := p.View.Change.Value
	if t := change.TLS; t.Goal != 0 && t.Next < model.TLSPeers || p.EtcdDown() { // the rounds check what is not in use yet
		return ""
	}
	if why := change.Certificate.WhyUnusable(p.Now); why != "" {
		return why
	}
	for _, c := range p.View.Certificates.Value {
		isReplaced := c.Setting != "" && len(change.Pending) > 0 // the next start can name another file
		if why := c.WhyUnusable(p.Now); why != "" && !isReplaced && !c.OfAPIServer && !c.OfGateway {
			return why
		}
	}
	return ""
}
