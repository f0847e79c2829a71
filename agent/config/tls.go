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

// tlsKey is the value of etcd.tls, see [Etcd.Plain].
type tlsKey struct {
	text
	plain *bool
}

func (v tlsKey) String() string {
	if *v.plain {
		return TLSOff
	}
	return *v.p
}

func (v tlsKey) plainValue() any { return v.String() }

// HasCertificates reports whether the configuration has a CA for both of etcd's ports.
func (e Etcd) HasCertificates() bool { return e.CAFile != "" && e.PeerCAFile != "" }

// tlsUndecided reports whether a port of a new member would have no TLS, although no operator has chosen that.
func (e Etcd) tlsUndecided() bool { return !e.Plain && !e.HasCertificates() }

// hasFilesForStages reports whether the node has the files for each stage of TLS.
func (c Config) hasFilesForStages() bool {
	return c.Etcd.CertFile != "" && (c.Etcd.PeerCAFile != "" || c.Worker())
}

// setPlain gives off its meaning on a node that cannot take part in the rounds of TLS.
func setPlain(c *Config) {
	if c.Etcd.TLS == TLSOff && c.Etcd.tlsUndecided() && !c.hasFilesForStages() {
		c.Etcd.TLS, c.Etcd.Plain = "", true
	}
}

// checkTLS checks that the node has the files for each stage.
func (l *loader) checkTLS(c Config) {
	e := c.Etcd
	problem := "needs certificates: set certificates.ca, or etcd.ca_file, cert_file, key_file, peer_ca_file, peer_cert_file and peer_key_file"
	switch {
	case e.TLS == "", c.hasFilesForStages():
		return
	case c.Worker():
		problem = "needs certificates: set etcd.ca_file, cert_file and key_file"
	}
	l.addConflict(problem, "etcd.tls", "certificates.ca", "etcd.cert_file", "etcd.peer_ca_file")
}
