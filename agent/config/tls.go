package config

import "github.com/quorumd/quorumd/agent/model"

// The values of etcd.tls.
const (
	TLSOptional = "optional"
	TLSRequired = "required"
	TLSOff      = "off"
)

// TLSGoal returns the stage that etcd.tls asks for, or 0 without that key.
func (e Etcd) TLSGoal() model.TLSStage {
	switch e.TLS {
	case TLSOff:
		return model.TLSNone
	case TLSOptional:
		return model.TLSPeers
	case TLSRequired:
		return model.TLSOnly
	}
	return 0
}

// AllowsPlainText reports whether the node has certificates, but also works with members that have none.
func (e Etcd) AllowsPlainText() bool { return e.TLS == TLSOptional || e.TLS == TLSOff }

func tlsMode(s string) (string, error) {
	if s == "" {
		return "", nil
	}
	return oneOf(TLSOptional, TLSRequired, TLSOff)(s)
}

// checkTLS checks that the node has the files for each stage. The way back needs them, too.
func (l *loader) checkTLS(c Config) {
	e := c.Etcd
	problem := "needs certificates: set certificates.ca, or etcd.ca_file, cert_file, key_file, peer_ca_file, peer_cert_file and peer_key_file"
	switch {
	case e.TLS == "", e.CertFile != "" && (e.PeerCAFile != "" || c.Worker()):
		return
	case e.TLS == TLSOff:
		problem = "off needs the certificates until no member uses them: keep their keys, or remove this one if the cluster has no TLS"
	case c.Worker():
		problem = "needs certificates: set etcd.ca_file, cert_file and key_file"
	}
	l.addConflict(problem, "etcd.tls", "certificates.ca", "etcd.cert_file", "etcd.peer_ca_file")
}
