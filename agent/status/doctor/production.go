package doctor

import (
	"cmp"

	"github.com/quorumd/quorumd/agent/config"
)

// EtcdUnit is what the checklist knows about etcd's unit.
type EtcdUnit struct {
	// Sets reports whether etcd runs with one of its options, because etcd's unit can set them, too.
	Sets func(option string) bool
	// Compaction and CorruptionChecks are the remedies for an adopted member, on which the keys of
	// quorumd.yaml have no effect. They are empty for any other member.
	Compaction, CorruptionChecks string
}

// Checklist returns the parts of docs/production.md that a member lacks, each with the consequence
// and the remedy. No part is a failure, because a cluster also works without it.
//
// The list has nothing that a node cannot see, such as a way to log in, and nothing that is only a
// choice, such as reboot windows.
func Checklist(c config.Config, unit EtcdUnit) (lacks []string) {
	if c.Worker() {
		return nil
	}
	e, a, sets := c.Etcd, adviceFor(c.Platform), unit.Sets
	for _, part := range []struct {
		has  bool
		text string
	}{
		{e.CAFile != "" && e.PeerCAFile != "", a.noTLS},
		{!e.AllowsPlainText(), "etcd.tls is " + e.TLS + ", so clients need no certificate; for the last step, read quorumd docs tls turn-on-tls"},
		{c.Backup.URL != "", a.noBackups},
		{e.Compaction != 0 || sets("auto-compaction-retention"),
			"no compaction, so the database grows until etcd refuses writes; unless your application compacts, " + cmp.Or(unit.Compaction, "set etcd.compaction")},
		{e.CorruptionChecks || sets("corrupt-check-time") || sets("compact-hash-check-enabled"),
			"no corruption checks, so a member with wrong data can become the source of a backup; " + cmp.Or(unit.CorruptionChecks, "set etcd.corruption_checks")},
		{c.Defrag.FreePercent != 0, "no automatic defragmentation, so a full database needs an operator; set defrag.free_percent, and with one or two voters also reboot.allow_small_clusters"},
		{c.Endpoint.Name != "", a.noName},
		{c.Image.Parameter != "", a.noImage},
	} {
		if !part.has && part.text != "" {
			lacks = append(lacks, part.text)
		}
	}
	return lacks
}
