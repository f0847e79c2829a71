package kubeadm

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

// Config returns the quorumd.yaml for the etcd in a manifest. It fails unless the agent can use the certificates now.
func Config(manifest string, now time.Time) ([]byte, error) {
	p, err := readEtcd(manifest)
	if err != nil {
		return nil, err
	}
	text, c, err := p.config(manifest)
	if err != nil {
		return nil, err
	}
	return text, cmp.Or(clientFiles(c.Etcd).check(now), peerFiles(c.Etcd).acceptedBy(c.Etcd.PeerCAFile, certs.ForServer, now))
}

// config returns a new quorumd.yaml for the pod, as text and parsed.
func (p pod) config(manifest string) ([]byte, config.Config, error) {
	w := writer{pod: p}
	w.write(manifest)
	if w.problem != nil {
		return nil, config.Config{}, fmt.Errorf("%s: %w", manifest, w.problem)
	}
	c, _, err := config.Parse("", w.text, nil)
	if errs := (config.Errors{}); errors.As(err, &errs) {
		return nil, c, fmt.Errorf("%s has a value that quorumd cannot use for %s: %s", manifest, errs[0].Key, errs[0].Problem)
	}
	return w.text, c, err
}

// writer collects the lines of the file, and the first problem.
type writer struct {
	pod
	text    []byte
	problem error
}

func (w *writer) line(format string, args ...any) { w.text = fmt.Appendf(w.text, format+"\n", args...) }

func (w *writer) fail(format string, args ...any) {
	w.problem = cmp.Or(w.problem, fmt.Errorf(format, args...))
}

func (w *writer) write(manifest string) {
	for _, option := range []string{"config-file", "wal-dir"} {
		if w.option(option) != "" {
			w.fail("etcd has the option --%s, which quorumd does not support without a unit", option)
		}
	}
	peer, client := w.url("initial-advertise-peer-urls"), w.url("advertise-client-urls")
	node := w.nodeName() + "=" + peer.Hostname()
	if client.Hostname() != peer.Hostname() {
		node += " client=" + client.Hostname()
	}
	w.line("%s", originOf(manifest))
	w.line("# Keep that line, so that the agent notices when the manifest changes.")
	w.line("# After a change, run: systemctl restart quorumd")
	w.line("cluster: kubernetes\nplatform:\n  kind: static")
	w.line("  nodes: [%q] # only this node; the others come from etcd's member list", node)
	w.line("etcd:\n  unit: none # the kubelet runs etcd, and kubeadm changes its members")
	w.path("data_dir", "data-dir")
	w.line("  client_port: %s\n  peer_port: %s", client.Port(), peer.Port())
	if w.option("listen-metrics-urls") != "" {
		w.line("  metrics_port: %s", w.url("listen-metrics-urls").Port())
	}
	if client.Scheme == "https" {
		w.path("ca_file", "trusted-ca-file")
		w.path("cert_file", "cert-file")
		w.path("key_file", "key-file")
	}
	if peer.Scheme == "https" {
		w.path("peer_ca_file", "peer-trusted-ca-file")
		w.path("peer_cert_file", "peer-cert-file")
		w.path("peer_key_file", "peer-key-file")
	}
	w.ports()
	w.line("reboot:\n  strategy: %s # docs/kubernetes.md says how to turn reboots on", model.StrategyOff)
	w.text = append(w.text, config.LocalBackups...)
}

// nodeName returns the member's name, which kubeadm takes from the node. A name like that of an EC2
// instance gets a prefix, because the platform static refuses it.
func (w *writer) nodeName() string {
	name := w.known("name", w.required("name"))
	if model.InstanceID(name).Valid() {
		return "node-" + name
	}
	return name
}

func (w *writer) required(option string) string {
	value := w.option(option)
	if value == "" {
		w.fail("etcd lacks the option --%s, which kubeadm always sets", option)
	}
	return value
}

func (w *writer) known(option, value string) string {
	if isUnknown(value) {
		w.fail("etcd's option --%s has %.200s, which %s", option, value, needsVariable)
	}
	return value
}

// url returns the first URL of an option.
func (w *writer) url(option string) *url.URL {
	first, _, _ := strings.Cut(w.required(option), ",")
	u, err := url.Parse(strings.TrimSpace(w.known(option, first)))
	if err != nil || u.Hostname() == "" || u.Port() == "" {
		w.fail("etcd's option --%s has %.200q, but must have a URL with a host and a port", option, first)
		return &url.URL{}
	}
	return u
}

// path writes a key with the path on the host.
func (w *writer) path(key, option string) {
	inside := w.known(option, w.required(option))
	path, err := w.locate(inside)
	if err != nil {
		w.fail("etcd's option --%s has %.200s, which %w", option, inside, err)
	}
	w.line("  %s: %q", key, path)
}

// checkFiles returns an error unless the files of one port can be used. Without TLS, there are none.
func checkFiles(caFile, certFile, keyFile string, d certs.Demand) error {
	if caFile == "" {
		return nil
	}
	const renew = "to get a new one, run: kubeadm certs renew all"
	var content [3][]byte
	for i, file := range []string{caFile, certFile, keyFile} {
		var err error
		if content[i], err = smallfile.Read(file, smallfile.MaxText); err != nil {
			return fmt.Errorf("read etcd's certificates: %w; check the file, and that you are root", err)
		}
	}
	if d.CAs = certs.Parse(content[0]); d.CAs == nil {
		return fmt.Errorf("%s has no certificate: copy the file from another node of the control plane", caFile)
	}
	pair, err := tls.X509KeyPair(content[1], content[2])
	if err != nil {
		return fmt.Errorf("the certificate %s cannot be used with %s (%w); %s", certFile, keyFile, err, renew)
	}
	if _, flaw := certs.Verify(certs.ChainOf(&pair), d); flaw != nil && flaw.Kind != certs.Early { // a clock needs no new files
		return fmt.Errorf("the certificate %s %s; %s", certFile, flaw.Against(caFile), renew)
	}
	return nil
}
