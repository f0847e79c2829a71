package config

import (
	"errors"
	"path/filepath"
	"slices"
	"time"
)

// Certificates configures the certificates that the agents issue and renew.
type Certificates struct {
	// CA is the SSM parameter with the CA and its key. On the platform static, it is a file. Default: the
	// agents issue no certificates.
	CA string
	// KMSKey is the ARN of the KMS key that encrypts the parameter. Default: the AWS managed key
	// (aws/ssm).
	KMSKey string
	// Dir contains the certificates of this node.
	Dir string
	// Lifetime is how long a certificate is valid. The agent renews a certificate after two thirds
	// of this time.
	Lifetime time.Duration
	// Names are further DNS names and IP addresses under which clients connect to etcd, for example
	// those of a load balancer.
	Names []string
}

// Files returns the paths of the issued files. The server file and the peer file each contain a
// certificate with its key.
func (c Certificates) Files() (ca, server, peer string) {
	return filepath.Join(c.Dir, "ca.pem"), filepath.Join(c.Dir, "server.pem"), filepath.Join(c.Dir, "peer.pem")
}

// NamesForClients returns the names that the certificates of all members share.
func (c Config) NamesForClients() []string {
	if c.Endpoint.Name == "" {
		return c.Certificates.Names
	}
	return append([]string{c.Endpoint.Name}, c.Certificates.Names...)
}

// CertifiedHosts returns each name and address of the members' certificates that the file shows.
func (c Config) CertifiedHosts() (all []string) {
	for _, e := range c.Platform.Entries() {
		all = append(all, e.Hosts()...)
	}
	return append(all, c.NamesForClients()...)
}

// GatewayFile returns the path of the certificate and the key with which etcd's HTTP gateway forwards
// requests. It returns "" if the agents issue no certificates.
func (c Certificates) GatewayFile() string {
	if c.CA == "" {
		return ""
	}
	return filepath.Join(c.Dir, "gateway.pem")
}

// checkCAFile checks certificates.ca on the platform static, where it is a file.
func (l *loader) checkCAFile(c Config) {
	const key = "certificates.ca"
	if !c.Platform.Static() {
		return
	}
	// The key's own rule does not know the platform, so its error describes a parameter.
	if i := slices.IndexFunc(l.errs, func(e Error) bool { return e.Key == key && errors.Is(e.Cause, errParameter) }); i >= 0 {
		l.errs[i].Problem = "invalid path: must be a file such as /etc/quorumd/ca.pem, with only letters, digits and ._/-"
	}
	if file := c.Certificates.CA; file != "" && filepath.Dir(file) == filepath.Clean(c.Certificates.Dir) {
		l.addConflict("is in certificates.dir, where the agent replaces files and etcd can read: move it, for example to /etc/quorumd/ca.pem", key, "certificates.dir")
	}
}

// setCertificateFiles sets the certificate files in the section etcd to the files that the agents
// issue.
func (l *loader) setCertificateFiles(c *Config) {
	if c.Certificates.CA == "" {
		return
	}
	if c.Worker() {
		l.addConflict("is only for members: issue a certificate for the workers with `quorumd certificate`, and set etcd.ca_file, cert_file and key_file",
			"certificates.ca", "role")
		return
	}
	ca, server, peer := c.Certificates.Files()
	for _, f := range []struct {
		key    string
		path   *string
		issued string
	}{
		{"etcd.ca_file", &c.Etcd.CAFile, ca},
		{"etcd.cert_file", &c.Etcd.CertFile, server},
		{"etcd.key_file", &c.Etcd.KeyFile, server},
		{"etcd.server_cert_file", &c.Etcd.ServerCertFile, ""},
		{"etcd.server_key_file", &c.Etcd.ServerKeyFile, ""},
		{"etcd.peer_ca_file", &c.Etcd.PeerCAFile, ca},
		{"etcd.peer_cert_file", &c.Etcd.PeerCertFile, peer},
		{"etcd.peer_key_file", &c.Etcd.PeerKeyFile, peer},
	} {
		switch *f.path {
		case "":
			*f.path = f.issued
			if f.issued != "" {
				l.from[f.key] = l.from["certificates.ca"]
			}
		// Accept the path of the issued file, because `quorumd config` prints it, and its output
		// must be a valid configuration.
		case f.issued:
		default:
			l.addConflict("must not be set together with certificates.ca: remove it, or remove certificates.ca to use your own certificates", f.key, "certificates.ca")
		}
	}
}

// CAState returns the SSM parameter that says whether an etcd has started with the CA.
func (c Certificates) CAState() string { return c.CA + "-state" }
