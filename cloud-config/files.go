package cloudconfig

import (
	"path"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
)

// checkFiles rejects certificate and password files that the agent or etcd could not read at the
// configured path. User data does not contain the files, because all processes on the instance can
// read user data.
func checkFiles(c config.Config, f Format, refuse func(key, problem string, args ...any)) {
	if c.Certificates.CA != "" {
		checkIssued(c.Certificates.Dir, f, refuse)
	}
	for _, file := range files(c) {
		switch {
		case file.path == "":
		case path.Clean(file.path) != file.path:
			refuse(file.key, "invalid path %q: must be written as %s", file.path, path.Clean(file.path))
		case isHidden(file.path):
			refuse(file.key, "invalid path %q: the sandbox of quorumd.service hides this directory (ProtectHome=, PrivateTmp=); use for example /etc/etcd/NAME", file.path)
		case f.system() == fedoraCoreOS && file.readByEtcd && !strings.HasPrefix(file.path, "/etc/etcd/"):
			refuse(file.key, "invalid path %q: must be below /etc/etcd, which etcd's container can read", file.path)
		case f.system() == flatcar && file.readByEtcd && path.Dir(file.path) != "/etc/ssl/certs" && !strings.HasPrefix(file.path, "/run/"):
			refuse(file.key, "invalid path %q: must be in /etc/ssl/certs or below /run, which etcd's container can read", file.path)
		}
	}
}

// checkIssued checks the directory for the certificates that the agent issues. The agent must be
// able to write there, and etcd must be able to read there.
func checkIssued(dir string, f Format, refuse func(key, problem string, args ...any)) {
	parents := []string{"/etc/ssl/certs/", "/etc/etcd/"}
	switch f.system() {
	case flatcar:
		parents = parents[:1]
	case fedoraCoreOS:
		parents = parents[1:]
	}
	if path.Clean(dir) != dir {
		refuse("certificates.dir", "invalid path %q: must be written as %s", dir, path.Clean(dir))
	} else if !slices.ContainsFunc(parents, func(parent string) bool { return strings.HasPrefix(dir, parent) }) {
		refuse("certificates.dir", "invalid path %q: must be a directory below %s, where the agent can write and etcd can read", dir, strings.Join(parents, " or "))
	}
}

// isHidden reports whether the sandbox of quorumd's units hides the file.
func isHidden(file string) bool {
	return slices.ContainsFunc([]string{"/home/", "/root/", "/run/user/", "/tmp/", "/var/tmp/"},
		func(dir string) bool { return strings.HasPrefix(file, dir) })
}

// secretFile is a certificate, key or password file in the configuration. readByEtcd reports
// whether etcd on this machine also reads the file.
type secretFile struct {
	key, path  string
	readByEtcd bool
}

// files returns the files in the configuration that the agent does not write itself.
func files(c config.Config) []secretFile {
	e := c.Etcd
	mutual := e.CertFile != ""
	out := []secretFile{
		{"etcd.password_file", e.PasswordFile, false},
		{"backup.encryption.key_file", c.Backup.Encryption.KeyFile, false},
		{"etcd.ca_file", e.CAFile, mutual},
		{"etcd.cert_file", e.CertFile, e.ServerCertFile == ""},
		{"etcd.key_file", e.KeyFile, e.ServerCertFile == ""},
		{"etcd.server_cert_file", e.ServerCertFile, true},
		{"etcd.server_key_file", e.ServerKeyFile, true},
		{"etcd.peer_ca_file", e.PeerCAFile, true},
		{"etcd.peer_cert_file", e.PeerCertFile, true},
		{"etcd.peer_key_file", e.PeerKeyFile, true},
	}
	if c.Certificates.CA != "" {
		return out[:2] // the agent writes the other files itself
	}
	for i := range out {
		out[i].readByEtcd = out[i].readByEtcd && !c.Worker()
	}
	return out
}
