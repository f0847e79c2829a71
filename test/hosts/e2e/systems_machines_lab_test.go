//go:build e2e && systems && linux

package e2e

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/world/distros"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// ownMachines is a lab for docs/machines.md. The page's address 10.0.0.N is the lab's 10.77.0.1N.
type ownMachines struct {
	*staticCluster
	system   *distros.System
	internet *distros.Internet
	bin      binaries
	// computer is the operator's own machine. Its directory /root has the directory of quorumd init.
	computer *plainMachine
	// edits are pairs of texts that the operator replaces in each command of the manual.
	edits []string
}

const machinesPage, nodesPage, upgradePage = "machines.md", "nodes.md", "upgrade.md"

// newOwnMachines boots the operator's computer, which also gets the directories in programs.
func newOwnMachines(t *testing.T, system *distros.System, programs ...string) *ownMachines {
	o := &ownMachines{staticCluster: &staticCluster{t: t, unit: etcdUnit}, system: system}
	var cfg Config
	cfg.setDefaults()
	var err error
	o.bin, err = build(t.Context(), cfg.Etcd)
	o.must(err)
	o.lab, err = systemdlab.New(t.Context(), systemdlab.Options{Logf: systemdlab.LinesTo(t.Output()), Full: true})
	o.must(err)
	t.Cleanup(o.close)
	o.internet, err = distros.NewInternet(t.Context(), o.lab, cfg.address(3), nil, filepath.Dir(o.bin.etcd))
	o.must(err)
	o.computer = o.addHost("computer", 9)
	o.computer.Bind(o.bin.quorumd, "/usr/local/bin/quorumd")
	for _, dir := range programs {
		o.computer.Bind(dir, dir)
	}
	o.must(distros.Debian.Boot(t.Context(), o.computer.Host, o.internet))
	o.computer.run(`ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; printf 'User core\nStrictHostKeyChecking accept-new\nLogLevel error\n' >~/.ssh/config`)
	return o
}

// addHost adds a machine that is off. It knows the names etcd-a.example.com to etcd-e.example.com.
func (o *ownMachines) addHost(name string, number byte) *plainMachine {
	var cfg Config
	h, err := o.lab.AddHost(systemdlab.HostSpec{Name: name, Addr: cfg.address(10 + number)})
	o.must(err)
	o.must(shareBootID(h))
	o.forbidMetadata(h)
	hosts, err := h.ReadFile("/etc/hosts")
	o.must(err)
	for n := range byte(5) {
		hosts = fmt.Appendf(hosts, "%s etcd-%c.example.com\n", cfg.address(11+n), 'a'+n)
	}
	o.must(h.WriteFile("/etc/hosts", hosts, 0o644))
	return &plainMachine{Host: h, t: o.t, env: "PATH=/usr/local/bin:$PATH"}
}

// addMachine boots the machine with the address 10.0.0.number. Flatcar and Fedora CoreOS get their file
// from the operator's directory.
func (o *ownMachines) addMachine(number byte) *plainMachine {
	m := o.addHost(fmt.Sprintf("etcd-%c", 'a'+number-1), number)
	from, to := "/root/etcd/"+o.system.Name+".ign", distros.IgnitionFile
	if o.system == distros.Debian {
		from, to = "/root/.ssh/id_ed25519.pub", "/home/core/.ssh/authorized_keys"
	}
	data, err := o.computer.ReadFile(from)
	o.must(err)
	o.must(m.WriteFile(to, data, 0o644))
	if o.system == distros.FedoraCoreOS {
		o.must(raiseOOMScore(m.Host))
	}
	o.must(o.system.Boot(o.t.Context(), m.Host, o.internet))
	o.all = append(o.all, m)
	return m
}

// offerEtcd serves an archive like that of etcd's release, whose files belong to another user. It
// returns the flags that name a second copy.
func (o *ownMachines) offerEtcd() (flags string) {
	release := "v" + o.internet.Registry.Version
	name := "etcd-" + release + "-linux-" + runtime.GOARCH
	archive, err := exec.CommandContext(o.t.Context(), "tar", "-c", "-I", "gzip -1", "--owner=1000", "--transform", "s,^,"+name+"/,",
		"-C", filepath.Dir(o.bin.etcd), "etcd", "etcdctl", "etcdutl").Output()
	o.must(err)
	dir, hash := "https://github.com/etcd-io/etcd/releases/download/"+release+"/", sha256.Sum256(archive)
	o.internet.Offer(dir+name+".tar.gz", archive)
	o.internet.Offer(dir+"SHA256SUMS", fmt.Appendf(nil, "%064d  etcd-%s-darwin-arm64.zip\n%x  %s.tar.gz\n", 0, release, hash, name))
	mirror := "https://" + distros.Downloads + "/etcd.tar.gz"
	o.internet.Offer(mirror, archive)
	return fmt.Sprintf("--etcd-url %s --etcd-sha256 %x", mirror, hash)
}

// offerAgent serves the agent's binary, and returns the flags that name it.
func (o *ownMachines) offerAgent() (flags string) {
	binary, err := os.ReadFile(o.bin.quorumd)
	o.must(err)
	url := "https://" + distros.Downloads + "/quorumd"
	o.internet.Offer(url, binary)
	return fmt.Sprintf("--binary-url %s --binary-sha256 %x", url, sha256.Sum256(binary))
}

// typed returns a block of a page as a script.
func (o *ownMachines) typed(page, text string) string {
	o.t.Helper()
	block, err := documented(page, text)
	o.must(err)
	return "cd /root\n" + strings.ReplaceAll(strings.NewReplacer(o.edits...).Replace(block), "10.0.0.", "10.77.0.1")
}

// types runs a block of docs/machines.md on the operator's computer.
func (o *ownMachines) types(text string) string {
	o.t.Helper()
	return o.typesFrom(machinesPage, text)
}

// typesFrom is like types, for any page.
func (o *ownMachines) typesFrom(page, text string) string {
	o.t.Helper()
	out := o.computer.run(o.typed(page, text))
	o.t.Log(out)
	o.said(out)
	return out
}

// script returns the command that runs the script in a directory on one machine.
func (o *ownMachines) script(dir string, m *plainMachine) string {
	return fmt.Sprintf("ssh %s sudo sh </root/%s/install.sh", m.Addr(), dir)
}

// useCertificate lets the test's clients use a certificate and CAs from the operator's computer.
func (o *ownMachines) useCertificate() {
	pem := []byte(o.computer.run("cat /root/billing.pem"))
	pair, err := tls.X509KeyPair(pem, pem)
	o.must(err)
	o.tls = &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	o.tls.RootCAs.AppendCertsFromPEM([]byte(o.computer.run("cat /root/trusted.pem")))
}

func (o *ownMachines) copyProgram(source string, m *plainMachine, path string) {
	program, err := os.ReadFile(source)
	o.must(err)
	o.must(m.WriteFile(path, program, 0o755))
}
