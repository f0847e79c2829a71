//go:build e2e && linux

package clients

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/quorumd/quorumd/test/kit/checkout"
)

// connectHead makes a file of the function connect in docs/clients.md.
const connectHead = `package main

import (
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

`

// addBilling builds the Go program in the directory temp, with the function connect of the page.
func (m *Machine) addBilling(ctx context.Context, p Page, root, temp string) error {
	program, err := os.ReadFile(filepath.Join(root, "test/world/clients/testdata/billing/main.go"))
	if err != nil {
		return err
	}
	binary := filepath.Join(temp, "billing")
	build := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-o", binary)
	build.Dir = root
	if build.Env, err = checkout.GoEnv(); err != nil {
		return err
	}
	for name, text := range map[string][]byte{"main.go": program, "connect.go": []byte(connectHead + p.Go)} {
		path := filepath.Join(temp, name)
		if err := os.WriteFile(path, text, 0o644); err != nil {
			return err
		}
		build.Args = append(build.Args, path)
	}
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the Go program of docs/clients.md: %w\n%s", err, out)
	}
	m.Bind(binary, "/opt/bin/billing")
	return m.addUnit(Billing, "ExecStart=/opt/bin/billing")
}

// BillingPrefix is the prefix of the Go program's keys in etcd.
const BillingPrefix = "/billing/"

func (m *Machine) billing(path string) string { return "http://" + m.Addr().String() + ":8080/" + path }

// PutInBilling lets the Go program write a key below BillingPrefix.
func (m *Machine) PutInBilling(ctx context.Context, name string) error {
	return request[struct{}](ctx, m, http.MethodPut, m.billing(name), "", nil)
}

// WatchedByBilling returns the names that the Go program has learned from its watch.
func (m *Machine) WatchedByBilling(ctx context.Context) (names map[string]bool, err error) {
	err = request(ctx, m, http.MethodGet, m.billing(""), "", &names)
	return names, err
}
