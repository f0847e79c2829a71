//go:build faults && linux

package releases

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// TestUpgradeWithGrant turns authentication on while only one agent is new. The other members, their replacement, a
// worker and a client keep what the earlier release has given them.
func TestUpgradeWithGrant(t *testing.T) {
	next := candidate(t)
	for _, release := range slices.DeleteFunc(released(t), func(r string) bool { return slices.Contains(onlyAtOnce, r) }) {
		t.Run(release, func(t *testing.T) {
			c := launch(t, buildCommit(t, release), 3, processhosts.Config{
				Security: processhosts.Security{Clients: true, ClientCerts: true, Peers: true, Issued: time.Hour, User: "writer"}})
			writer := fleetcheck.StartWriter(fleetcheck.WriterConfig{Endpoints: c.Endpoints, Client: c.Client})
			defer writer.Stop()
			leader := c.Host(must(c.Leader(c.ctx))(t))
			pair := c.await(leader, "certificate", "workers", "--write-ca", c.workerFile("ca"))
			check(t, os.WriteFile(c.workerFile("pair"), []byte(pair), 0o600))
			worker := c.addWorker("old-workers")
			c.await(worker, "lock", "acquire", "--reason", "before the grant")

			c.upgrade(next, leader)
			c.await(leader, "access", "grant", "billing", "--prefix", "/billing/", "--keep", "writer", "--yes")
			t.Log(c.await(leader, "access", "list"))
			c.await(worker, "lock", "release")
			c.await(worker, "lock", "acquire", "--reason", "after the grant")
			c.replaceFollower()
			c.checkWrites(writer)
		})
	}
}
