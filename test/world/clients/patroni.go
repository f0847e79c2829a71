//go:build e2e && linux

package clients

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
)

// PatroniPrefix is the prefix of Patroni's keys in etcd.
const PatroniPrefix = "/service/test/"

// patroniConfig has the settings that do not concern etcd. Its values are the machine's address and
// the directory of PostgreSQL's programs.
const patroniConfig = `scope: test
name: primary
restapi: {listen: "%[1]s:8008", connect_address: "%[1]s:8008"}
postgresql:
  listen: "%[1]s:5432"
  connect_address: "%[1]s:5432"
  data_dir: /var/lib/postgresql/test
  bin_dir: %[2]s
  use_unix_socket: true
  parameters: {fsync: "off", unix_socket_directories: /tmp}
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: secret}}
`

func (m *Machine) addPatroni(p Page) error {
	found, err := filepath.Glob(filepath.Join(m.Spec.Root, "usr/lib/postgresql/*/bin"))
	if err != nil || len(found) != 1 {
		return errors.Join(err, fmt.Errorf("found PostgreSQL in %q, want one directory", found))
	}
	config := strings.ReplaceAll(p.Patroni, "PASSWORD", Password) + fmt.Sprintf(patroniConfig, m.Addr(), strings.TrimPrefix(found[0], m.Spec.Root))
	return errors.Join(m.WriteFile("/etc/patroni.yaml", []byte(config), 0o644),
		m.addUnit(Patroni, "User=postgres\nExecStart=/usr/bin/patroni /etc/patroni.yaml"))
}

// PrimarySince writes to PostgreSQL, and returns when PostgreSQL started. Patroni restarts PostgreSQL
// when it demotes it.
func (m *Machine) PrimarySince(ctx context.Context) (string, error) {
	out, err := m.Exec(ctx, "psql", "--host=/tmp", "--username=postgres", "--quiet", "--tuples-only",
		"--command=create temporary table written (); select pg_postmaster_start_time()")
	return strings.TrimSpace(string(out)), err
}

// refusedRenewal matches the log of a known fault of Patroni 4.0. If etcd refuses its token while it
// renews its lease, it demotes the primary before it logs in again.
var refusedRenewal = regexp.MustCompile(`etcd3\.Unknown: .*invalid auth token.*\n.*failed to update leader lock`)

// Demotions returns how often Patroni has demoted the primary, and how often the fault of Patroni 4.0
// that docs/clients.md describes was the cause.
func (m *Machine) Demotions(ctx context.Context) (all, byToken int, err error) {
	log, err := m.Journal(ctx, Patroni)
	return strings.Count(string(log), "Demoting self ("), len(refusedRenewal.FindAll(log, -1)), err
}

// SetInPatroni lets Patroni add a field to its configuration in etcd.
func (m *Machine) SetInPatroni(ctx context.Context, field string) error {
	return request[struct{}](ctx, m, http.MethodPatch, "http://"+m.Addr().String()+":8008/config", fmt.Sprintf(`{%q: true}`, field), nil)
}
