//go:build e2e && linux

package clients

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// These are the units of the clients.
const (
	APIServer = "kube-apiserver.service"
	Scheduler = "kube-scheduler.service"
	Patroni   = "patroni.service"
	Billing   = "billing.service"
)

// Units lists the units of all clients.
var Units = []string{APIServer, Scheduler, Patroni, Billing}

// Password is Patroni's password in etcd.
const Password = "secret-of-patroni"

// Machine is the host on which the clients run. It is not an instance, so it has no metadata.
type Machine struct {
	*systemdlab.Host
	http *http.Client
}

// Config configures a Machine.
type Config struct {
	Lab  *systemdlab.Lab
	Page Page
	// Addr is the address of the machine, and DNS is that of its name server.
	Addr, DNS netip.Addr
	// LookUp returns the addresses of a name in Route 53.
	LookUp func(name string) []string
	// Quorumd is the path of quorumd's binary. Temp is a directory for further binaries.
	Quorumd, Temp string
}

// Boot starts the machine and its name server, which end with the lab. It starts no client.
func Boot(ctx context.Context, cfg Config) (*Machine, error) {
	root, err := checkout.Root()
	if err != nil {
		return nil, err
	}
	cache, err := filepath.EvalSymlinks(filepath.Join(root, ".cache/clients"))
	if err != nil {
		return nil, fmt.Errorf("run test/world/clients/prepare.sh first: %w", err)
	}
	if err := ServeDNS(cfg.Lab, cfg.DNS, Name, cfg.LookUp); err != nil {
		return nil, err
	}
	h, err := cfg.Lab.AddHost(systemdlab.HostSpec{Name: "clients", Addr: cfg.Addr, Root: filepath.Join(cache, "root")})
	if err != nil {
		return nil, err
	}
	h.Bind(cfg.Quorumd, "/opt/bin/quorumd")
	h.Bind(filepath.Join(cache, "kubernetes/bin"), "/opt/kubernetes")
	// kube-apiserver signs its own certificate, which the test does not examine.
	transport := &http.Transport{DialContext: cfg.Lab.Dial, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	m := &Machine{Host: h, http: &http.Client{Transport: transport, Timeout: 15 * time.Second}}
	err = errors.Join(h.WriteFile("/etc/resolv.conf", fmt.Appendln(nil, "nameserver", cfg.DNS), 0o644),
		m.addKubernetes(cfg.Page), m.addPatroni(cfg.Page), m.addBilling(ctx, cfg.Page, root, cfg.Temp))
	if err != nil {
		return nil, err
	}
	if err := h.Boot(); err != nil {
		return nil, err
	}
	return m, h.WaitBooted(ctx)
}

func (m *Machine) addUnit(name, service string) error {
	return m.WriteFile("/etc/systemd/system/"+name, []byte("[Service]\nLogRateLimitIntervalSec=0\n"+service+"\n"), 0o644)
}

// Run returns an id of a unit's current run. It returns an error if the unit does not run.
func (m *Machine) Run(ctx context.Context, unit string) (string, error) {
	out, err := m.Exec(ctx, "systemctl", "show", "--property=SubState,InvocationID", unit)
	if err == nil && !strings.Contains(string(out), "SubState=running") {
		err = fmt.Errorf("%s does not run: %s", unit, strings.Fields(string(out)))
	}
	return string(out), err
}

// request sends JSON to a client, and parses its response into out.
func request[T any](ctx context.Context, m *Machine, method, url, body string, out *T) error {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer "+kubernetesToken)
	resp, err := m.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("%s %s: %s: %.400s", method, url, resp.Status, bytes.TrimSpace(data))
	case out == nil:
		return nil
	}
	return json.Unmarshal(data, out)
}
