package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/agent/shell"
)

// dryRunResult is the result of quorumd restore --dry-run as JSON.
type dryRunResult struct {
	Revision   int64 `json:"snapshot_revision"`
	LeasedKeys int   `json:"leased_keys"`
	// Command restores the same data after all members have stopped.
	Command string `json:"command"`
}

func (u *ui) dryRun(r *restore.Restore, command string, asJSON bool) error {
	if asJSON {
		return u.json(dryRunResult{r.Contents.Revision, len(r.LeasedKeys), command})
	}
	stop := "stopped etcd on all nodes"
	if r.Managed {
		stop = "run 'quorumd restore --stop' on each other node"
	}
	_, err := fmt.Fprintf(u.out, "Nothing was changed. This node can restore revision %d. After you have %s, run here: %s\n", r.Contents.Revision, stop, clean(command))
	return err
}

// commandAfterDryRun returns the command that does what a dry run has tried. It has an absolute time, because a
// relative one would then select a later moment.
func commandAfterDryRun(flags *pflag.FlagSet, o restore.Options) string {
	var words []string
	if o.Moment == nil {
		words = append(words, o.Snapshot)
	}
	flags.Visit(func(f *pflag.Flag) {
		switch value := f.Value.String(); {
		case slices.Contains([]string{"dry-run", "others-stopped", "output", "yes"}, f.Name), value == "false":
		case f.Name == "time":
			words = append(words, "--time", o.Moment.Time.UTC().Format(time.RFC3339Nano))
		case f.Value.Type() == "bool":
			words = append(words, "--"+f.Name)
		default:
			words = append(words, "--"+f.Name, value)
		}
	})
	return shell.Command("quorumd restore", append(words, "--others-stopped")...)
}

// maxLeaseGroups limits the lines about keys with leases.
const maxLeaseGroups = 10

// sayLeases says what happens to the keys with leases. It groups them by the first two parts of their names, so that
// thousands of Kubernetes' events do not hide one lock.
func (u *ui) sayLeases(keys []string, drop bool) {
	switch {
	case len(keys) == 0:
		return
	case drop:
		u.say("All leases are dropped, with these keys:")
	default:
		u.say("These keys return with their leases, each for its whole TTL. If one is the lock of another program, its earlier holder gets it back. To drop them, add --drop-leases:")
	}
	for groups := 0; len(keys) > 0; groups++ {
		if groups == maxLeaseGroups {
			u.say("  and %d more", len(keys))
			return
		}
		group, n := leaseGroup(keys[0]), 1
		for n < len(keys) && leaseGroup(keys[n]) == group {
			n++
		}
		if n == 1 {
			u.say("  %.200q", keys[0])
		} else {
			u.say("  %.200q, and %d more below %.200q", keys[0], n-1, group)
		}
		keys = keys[n:]
	}
}

// leaseGroup returns a key up to its third slash, or else up to its last one. A key without a slash is its own group.
func leaseGroup(key string) string {
	parts := strings.SplitAfterN(key, "/", 4)
	return strings.Join(parts[:max(1, len(parts)-1)], "")
}
