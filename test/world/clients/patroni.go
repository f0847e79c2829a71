//go:build e2e && linux

package clients

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// PatroniPrefix is the prefix of Patroni's keys in etcd.
const PatroniPrefix = "/service/test/"

// The names of Patroni's nodes. The first one has the unit [Patroni]. Only the test of a restore starts the second one.
const (
	FirstNode, SecondNode = "first", "second"
	SecondPatroni         = "patroni-second.service"
)

// patroniConfig has the settings that do not concern etcd. Its values are the node's name, the machine's address, the
// ports of Patroni and of PostgreSQL, and the directory of PostgreSQL's programs.
const patroniConfig = `scope: test
name: %[1]s
restapi: {listen: "%[2]s:%[3]d", connect_address: "%[2]s:%[3]d"}
postgresql:
  listen: "%[2]s:%[4]d"
  connect_address: "%[2]s:%[4]d"
  data_dir: /var/lib/postgresql/%[1]s
  bin_dir: %[5]s
  use_unix_socket: true
  parameters: {fsync: "off", unix_socket_directories: /tmp}
  pg_hba: [local all all trust, local replication all trust, host replication replicator samenet scram-sha-256]
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: secret}}
`

func (m *Machine) addPatroni(p Page) error {
	found, err := filepath.Glob(filepath.Join(m.Spec.Root, "usr/lib/postgresql/*/bin"))
	if err != nil || len(found) != 1 {
		return errors.Join(err, fmt.Errorf("found PostgreSQL in %q, want one directory", found))
	}
	for i, node := range []struct{ name, unit string }{{FirstNode, Patroni}, {SecondNode, SecondPatroni}} {
		file := "/etc/" + strings.TrimSuffix(node.unit, ".service") + ".yaml"
		config := strings.ReplaceAll(p.Patroni, "PASSWORD", Password) +
			fmt.Sprintf(patroniConfig, node.name, m.Addr(), 8008+i, 5432+i, strings.TrimPrefix(found[0], m.Spec.Root))
		err = errors.Join(err, m.WriteFile(file, []byte(config), 0o644), m.addUnit(node.unit, "User=postgres\nKillMode=process\nExecStart=/usr/bin/patroni "+file))
	}
	return err
}

// Streams returns an error unless the first node of Patroni knows a replica that streams.
func (m *Machine) Streams(ctx context.Context) error {
	var cluster struct{ Members []struct{ State string } }
	err := request(ctx, m, http.MethodGet, "http://"+m.Addr().String()+":8008/cluster", "", &cluster)
	if err == nil && !slices.Contains(cluster.Members, struct{ State string }{"streaming"}) {
		err = fmt.Errorf("the members of Patroni have the states %v", cluster.Members)
	}
	return err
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
