package kubeadm

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

// Compare reads a manifest, and compares it with a configuration that came from it.
func Compare(c config.Result, manifest string, now time.Time) model.Manifest {
	m := model.Manifest{Path: manifest}
	p, err := readFile(manifest)
	m.Copies = copies(manifest, p, c.Config.Etcd.DataDir)
	if errors.Is(err, fs.ErrNotExist) { // as during a restart of etcd
		return m
	}
	if err == nil {
		m.Changes, err = p.changes(c, manifest, now)
	}
	if err != nil {
		m.Unusable = err.Error()
	}
	return m
}

// readFile reads etcd's container, but never waits for a pipe or a device.
func readFile(path string) (pod, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > smallfile.MaxText) {
		return pod{}, fmt.Errorf("%s is no manifest of a pod", path)
	}
	return readPod(path, "etcd")
}

// Copies is like [Compare], but only looks for the copies of a manifest that exists.
func Copies(manifest string) model.Manifest {
	p, err := readFile(manifest)
	if err != nil {
		return model.Manifest{}
	}
	return model.Manifest{Path: manifest, Copies: copies(manifest, p, "")}
}

// copies returns the other files that the kubelet reads, and that have the same pod or the same data directory.
// The pod is zero if the manifest cannot be read.
func copies(manifest string, p pod, configuredDir string) (found []string) {
	dir := filepath.Dir(manifest)
	data, _ := p.onHost(p.option("data-dir"))
	entries, _ := os.ReadDir(dir) // the read of the manifest reports an error
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if strings.HasPrefix(e.Name(), ".") || e.Name() == filepath.Base(manifest) {
			continue
		}
		other, err := readFile(path)
		if err != nil {
			continue
		}
		otherData, mounted := other.onHost(other.option("data-dir"))
		sharesData := mounted && sameFile(otherData, cmp.Or(data, configuredDir))
		if sharesData || other.podName != "" && other.podName == p.podName {
			found = append(found, path)
		}
	}
	return found
}

// changes returns the keys that do not fit the pod. A value that an operator has chosen stays while it works,
// and so does each value from a variable.
func (p pod) changes(c config.Result, manifest string, now time.Time) ([]model.KeyChange, error) {
	_, fresh, err := p.config(manifest)
	if err != nil {
		return nil, err
	}
	has, needs := c.Config.Etcd, fresh.Etcd
	var all []model.KeyChange
	if !sameFile(has.DataDir, needs.DataDir) {
		all = append(all, model.KeyChange{Key: "etcd.data_dir", Has: has.DataDir, Needs: needs.DataDir})
	}
	all = append(all, p.nodeChanges(c.Config.Platform, fresh.Platform.Entries()[0])...)
	for _, port := range []struct {
		key, option string
		has, needs  int
	}{
		{"etcd.client_port", "advertise-client-urls", has.ClientPort, needs.ClientPort},
		{"etcd.peer_port", "initial-advertise-peer-urls", has.PeerPort, needs.PeerPort},
		{"etcd.metrics_port", "listen-metrics-urls", has.MetricsPort, needs.MetricsPort},
	} {
		hasPort := func(u *url.URL) bool { return u.Port() == strconv.Itoa(port.has) }
		if p.option(port.option) != "" && !p.hasURL(port.option, hasPort) {
			all = append(all, model.KeyChange{Key: port.key, Has: strconv.Itoa(port.has), Needs: strconv.Itoa(port.needs)})
		}
	}
	all = append(all, clientFiles(has).changes("etcd.", clientFiles(needs), now)...)
	all = append(all, peerFiles(has).changes("etcd.peer_", peerFiles(needs), now)...)
	return slices.DeleteFunc(all, func(k model.KeyChange) bool { return c.From[k.Key].Env != "" }), nil
}

// nodeChanges compares this node's entry. It keeps the address behind NAT, which no manifest has.
func (p pod) nodeChanges(has config.Platform, needs model.NodeEntry) (all []model.KeyChange) {
	if has.SRV != "" {
		return nil
	}
	advertises := func(option, host string) bool {
		return p.hasURL(option, func(u *url.URL) bool { return model.CanonicalHost(u.Hostname()) == host })
	}
	fits := false
	for _, e := range has.Entries() {
		if e.Name == needs.Name || e.Host == needs.Host {
			needs.Local = e.Local
		}
		hasHosts := advertises("initial-advertise-peer-urls", e.Host) && advertises("advertise-client-urls", e.ClientHost())
		fits = fits || e.Name == needs.Name && hasHosts
	}
	if !fits {
		all = append(all, model.KeyChange{Key: nodesKey, Has: strings.Join(has.Nodes, ", "), Needs: needs.String()})
	}
	if has.Self != "" && has.Self != string(needs.Name) {
		all = append(all, model.KeyChange{Key: "platform.self", Has: has.Self, Needs: string(needs.Name)})
	}
	return all
}

const nodesKey = "platform.nodes"

// hasURL reports whether one of the URLs of an option matches.
func (p pod) hasURL(option string, matches func(*url.URL) bool) bool {
	return slices.ContainsFunc(strings.Split(p.option(option), ","), func(raw string) bool {
		u, err := url.Parse(strings.TrimSpace(raw))
		return err == nil && matches(u)
	})
}

// sameFile also knows a file by a link or a bind mount.
func sameFile(a, b string) bool {
	if filepath.Clean(a) == filepath.Clean(b) {
		return true
	}
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// tlsFiles are the files for one of etcd's ports. They are empty without TLS.
type tlsFiles struct{ ca, cert, key string }

func clientFiles(e config.Etcd) tlsFiles { return tlsFiles{e.CAFile, e.CertFile, e.KeyFile} }
func peerFiles(e config.Etcd) tlsFiles   { return tlsFiles{e.PeerCAFile, e.PeerCertFile, e.PeerKeyFile} }

// check judges etcd's own files. Its clients can trust another CA than it does.
func (f tlsFiles) check(now time.Time) error {
	return checkFiles(f.ca, f.cert, f.key, certs.Demand{OtherCAs: true, Usage: certs.ForServer, Now: now})
}

func (f tlsFiles) acceptedBy(caFile string, usage certs.Usage, now time.Time) error {
	return checkFiles(caFile, f.cert, f.key, certs.Demand{Usage: usage, Now: now})
}

// changes replaces other files than etcd's own only if they do not work, and etcd's own do. An operator gives the
// agent other ones if etcd's certificate is only for servers.
func (f tlsFiles) changes(prefix string, etcds tlsFiles, now time.Time) []model.KeyChange {
	if bothHaveTLS := f.ca != "" && etcds.ca != ""; f == etcds || bothHaveTLS && (f.workWith(etcds, now) || etcds.check(now) != nil) {
		return nil
	}
	all := []model.KeyChange{{Key: prefix + "ca_file", Has: f.ca, Needs: etcds.ca}, {Key: prefix + "cert_file", Has: f.cert, Needs: etcds.cert},
		{Key: prefix + "key_file", Has: f.key, Needs: etcds.key}}
	return slices.DeleteFunc(all, func(k model.KeyChange) bool { return k.Has == k.Needs })
}

// workWith reports whether each side accepts the certificate of the other one.
func (f tlsFiles) workWith(etcds tlsFiles, now time.Time) bool {
	return f.acceptedBy(etcds.ca, certs.ForClient, now) == nil && etcds.acceptedBy(f.ca, certs.ForServer, now) == nil
}
