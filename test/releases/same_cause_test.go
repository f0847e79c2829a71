//go:build faults && linux

package releases

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// textsOnly is the last release whose agents publish a fault only as finished sentences.
const textsOnly = "ad2f8617"

// TestUpgradeShowsSameCause leaves one node with that release, and lets first a new agent and then the old one
// publish a fault. Each node must show the same two lines, with its own binary.
func TestUpgradeShowsSameCause(t *testing.T) {
	next := candidate(t)
	c := launch(t, buildCommit(t, textsOnly), 3, processhosts.Config{})
	all := c.Hosts()
	for _, h := range all[1:] {
		c.upgrade(h, next)
	}
	for _, faulty := range []*processhosts.Host{all[1], all[0]} {
		boot := c.BootID(faulty.ID)
		c.await(faulty, "pause-reboots", "--reason", "sale")
		check(t, c.Update(c.ctx, faulty.ID))
		for _, reader := range all {
			name := faulty.ID
			if reader == faulty {
				name = "this node"
			}
			c.until("the fault of "+faulty.ID+" on "+reader.ID, func(context.Context) error {
				out, _ := c.command(reader, "status") // its exit code depends on the state
				head, err := fleetcheck.Headline(out)
				hasCause := strings.Contains(head, name+" must reboot, and ") && strings.Contains(head, "sale")
				if err == nil && (!hasCause || !strings.HasSuffix(head, "\ndo: When the cause of the pause is over, run: quorumd resume-reboots")) {
					err = fmt.Errorf("the status is:\n%s", out)
				}
				return err
			})
		}
		c.await(faulty, "resume-reboots")
		c.until("the reboot of "+faulty.ID, func(context.Context) error {
			if c.BootID(faulty.ID) == boot {
				return fmt.Errorf("it still has the boot %s", boot)
			}
			return nil
		})
		c.settle()
	}
}
