//go:build e2e && linux

package clients

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

const kubernetesToken = "token-of-the-test"

const kubeconfig = `apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: ` + kubernetesToken + `}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
`

// addKubernetes installs the units. Unless the page sets another interval, kube-apiserver compacts etcd
// more often than by default, so that the test covers this permission.
func (m *Machine) addKubernetes(p Page) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return err
	}
	flags := append(strings.Fields("--etcd-compaction-interval=30s "+p.Kubernetes),
		"--advertise-address="+m.Addr().String(), "--service-cluster-ip-range=10.96.0.0/24", "--token-auth-file=/etc/kubernetes/tokens",
		"--service-account-issuer=test", "--service-account-key-file=/etc/kubernetes/key", "--service-account-signing-key-file=/etc/kubernetes/key")
	return errors.Join(
		m.WriteFile("/etc/kubernetes/key", pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), 0o600),
		m.WriteFile("/etc/kubernetes/tokens", []byte(kubernetesToken+",test,test,system:masters\n"), 0o600),
		m.WriteFile("/etc/kubernetes/config", []byte(kubeconfig), 0o600),
		m.addUnit(APIServer, "ExecStart=/opt/kubernetes/kube-apiserver "+strings.Join(flags, " ")),
		m.addUnit(Scheduler, "Restart=always\nRestartSec=2\nExecStart=/opt/kubernetes/kube-scheduler --kubeconfig=/etc/kubernetes/config --secure-port=0"))
}

func (m *Machine) api(path string) string { return "https://" + m.Addr().String() + ":6443" + path }

const configMaps = "/api/v1/namespaces/default/configmaps"

// Ready returns an error unless kube-apiserver reports that it is ready.
func (m *Machine) Ready(ctx context.Context) error {
	return request[struct{}](ctx, m, http.MethodGet, m.api("/readyz"), "", nil)
}

// Alive runs the liveness probe that docs/clients.md recommends.
func (m *Machine) Alive(ctx context.Context) error {
	return request[struct{}](ctx, m, http.MethodGet, m.api("/livez?exclude=etcd"), "", nil)
}

// CreateConfigMap creates an empty ConfigMap.
func (m *Machine) CreateConfigMap(ctx context.Context, name string) error {
	return request[struct{}](ctx, m, http.MethodPost, m.api(configMaps), fmt.Sprintf(`{"metadata": {"name": %q}}`, name), nil)
}

// ConfigMaps returns the names of the ConfigMaps in the cache of kube-apiserver. A watch of etcd fills
// this cache.
func (m *Machine) ConfigMaps(ctx context.Context) (map[string]bool, error) {
	var list struct {
		Items []struct{ Metadata struct{ Name string } }
	}
	err := request(ctx, m, http.MethodGet, m.api(configMaps+"?resourceVersion=0"), "", &list)
	names := map[string]bool{}
	for _, item := range list.Items {
		names[item.Metadata.Name] = true
	}
	return names, err
}

// Lease is the lease of kube-scheduler. Each start of kube-scheduler has a new HolderIdentity.
type Lease struct{ HolderIdentity, RenewTime string }

// SchedulerLease returns the lease of kube-scheduler.
func (m *Machine) SchedulerLease(ctx context.Context) (Lease, error) {
	var lease struct{ Spec Lease }
	err := request(ctx, m, http.MethodGet, m.api("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler"), "", &lease)
	return lease.Spec, err
}
