//go:build e2e && linux

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/backup/backupkey"
)

// TestAccess tries each cell of the table in docs/security.md against a cluster of quorumd init --nodes, before and
// after the manual's grants, which turn on etcd's authentication.
func TestAccess(t *testing.T) {
	t.Parallel()
	cells := accessCells(t, ownMachinesColumn)
	s := startEmptyMachines(t)
	s.installByScript(s.all)
	for _, m := range s.all {
		m.await("quorumd status | grep '^etcd OK: 3 of 3'")
	}
	l := newAccessLab(s, accessPlatform{cluster: "etcd", certificates: "/etc/ssl/certs/etcd", ca: "/etc/ssl/certs/etcd/ca.pem", caKey: "/etc/quorumd/ca.pem",
		peer: "--cert /etc/ssl/certs/etcd/peer.pem", etcdctl: manualBlock(s, "clients.md", "dir=/etc/ssl/certs/etcd")})
	l.application.certificate = l.pair("quorumd certificate billing 2>/dev/null")
	l.node.refuses("quorumd certificate patroni --gateway", "quorumd access grant patroni")
	l.gateway = actor{certificate: l.pair("quorumd certificate patroni --gateway --full-access 2>/dev/null"), usesGateway: true}
	l.admin.certificate = l.pair("quorumd certificate operator --gateway --full-access 2>/dev/null")
	keys, err := backupkey.Parse(l.node.run("cat /etc/quorumd/backup.key"), "backup.key")
	l.must(err)
	l.admin.backupKeys = &keys

	const finding = "no authentication, so each of the 3 applications"
	if out := l.node.run("quorumd doctor"); !strings.Contains(out, finding) {
		t.Errorf("quorumd doctor does not say %q:\n%s", finding, out)
	}
	before := l.tryCells(cells)

	l.turnOnAuthentication()
	if out := l.node.run("quorumd doctor"); strings.Contains(out, "no authentication") {
		t.Errorf("quorumd doctor still misses the authentication:\n%s", out)
	}
	for _, cell := range l.tryCells(cells) {
		if slices.Contains(before, cell) {
			t.Errorf("the cell %q was never tried", cell)
		}
	}
}

// accessLab is a cluster, and the actors that try its first node.
type accessLab struct {
	*staticCluster
	node           *plainMachine
	platform       accessPlatform
	roots          *x509.CertPool
	authentication bool
	// The actor admin may do everything, and so is the control of most refusals. The certificate of stranger has
	// the name root, but is of another CA.
	admin, stranger, application, gateway actor
	// added counts the learners and the users, and secrets the writes of secretKey, so that each is new.
	added, secrets int
}

// accessPlatform has the names and the paths that differ between the platforms.
type accessPlatform struct {
	cluster                 string
	certificates, ca, caKey string
	peer                    string // the flags with which curl presents the peer certificate
	etcdctl                 string // a script that sets the variables of etcdctl
}

// actor has the means of a client or of a local user.
type actor struct {
	certificate    *tls.Certificate
	usesGateway    bool
	user, password string // of etcd
	token          string // saves the login, which takes etcd much time
	localUser      string
	backupKeys     *backupkey.Keys
}

// actorKind is one actor of the table.
type actorKind struct {
	actors  []actor
	actions map[string]func() []way
	// when reports whether an action applies now. Default: it always does.
	when func(action string) bool
}

const rootPassword, patroniPassword = "password-of-root", "password-of-patroni"

func newAccessLab(s *staticCluster, platform accessPlatform) *accessLab {
	l := &accessLab{staticCluster: s, node: s.all[0], platform: platform, roots: x509.NewCertPool(), admin: actor{localUser: "root"}}
	l.roots.AppendCertsFromPEM([]byte(l.node.run("cat " + platform.ca)))
	l.stranger.certificate = l.pair("cd /root; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=root " +
		"-keyout stranger.key -out stranger.crt; cat stranger.key stranger.crt")
	return l
}

// kinds returns the actors by their names in the table.
func (l *accessLab) kinds() map[string]actorKind {
	remote, local := l.remoteActions(), l.localActions()
	on := func(string) bool { return l.authentication }
	off := func(string) bool { return !l.authentication }
	loggedIn := l.gateway
	loggedIn.user, loggedIn.password = "patroni", patroniPassword
	applications := []actor{l.application}
	if l.gateway.certificate != nil {
		applications = append(applications, l.gateway)
	}
	return map[string]actorKind{
		"the network":                            {[]actor{{}, l.stranger}, remote, nil},
		"each application":                       {applications, remote, nil},
		"an application, without authentication": {applications, remote, off},
		"an application, with authentication":    {[]actor{l.application, loggedIn}, remote, on},
		"a --gateway certificate, with authentication but no password": {[]actor{l.gateway}, remote, on},
		"a local user":            {[]actor{{localUser: "nobody"}}, local, nil},
		"the user etcd":           {[]actor{{localUser: "etcd"}}, local, nil},
		"root on a node":          {[]actor{{localUser: "root"}}, local, nil},
		"a reader of the backups": {[]actor{{}}, l.backupActions(), nil},
		"a reader of the backups, with their key": {[]actor{{backupKeys: l.admin.backupKeys}}, l.backupActions(), func(action string) bool {
			return l.authentication || !strings.Contains(action, "password") && !strings.Contains(action, "token")
		}},
	}
}

// pair returns the certificate and the key that a script prints.
func (l *accessLab) pair(script string) *tls.Certificate {
	text := []byte(l.node.run(script))
	pair, err := tls.X509KeyPair(text, text)
	l.must(err)
	return &pair
}

func manualBlock(s *staticCluster, page, text string) string {
	s.t.Helper()
	block, err := documented(page, text)
	s.must(err)
	return block + "\n"
}

// turnOnAuthentication types the grants of docs/clients.md. The test's own actor logs in as root.
func (l *accessLab) turnOnAuthentication() {
	steps := manualBlock(l.staticCluster, "clients.md", "access grant patroni") + manualBlock(l.staticCluster, "clients.md", "access grant billing")
	l.node.run("cd /root; echo " + patroniPassword + " >password\n" + strings.ReplaceAll(steps, " > ", " --yes > ") +
		l.platform.etcdctl + "echo " + rootPassword + " | etcdctl user passwd root --interactive=false")
	l.authentication, l.admin.user, l.admin.password = true, "root", rootPassword
	l.node.await("quorumd status | tr '\\n' ' ' | grep '^etcd OK: 3 of 3.* do: nothing'")
}
