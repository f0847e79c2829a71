package doctor

import "github.com/quorumd/quorumd/agent/config"

// Checklist returns the parts of docs/production.md that a member lacks, each with the consequence
// and the remedy. The function sets reports whether etcd runs with one of its options, because
// etcd's unit can set them, too. No part is a failure, because a cluster also works without it.
//
// The list has nothing that a node cannot see, such as a way to log in, and nothing that is only a
// choice, such as reboot windows.
func Checklist(c config.Config, sets func(option string) bool) (lacks []string) {
	if c.Worker() {
		return nil
	}
	e, a := c.Etcd, adviceFor(c.Platform)
	for _, part := range []struct {
		has  bool
		text string
	}{
		{e.CAFile != "" && e.PeerCAFile != "", a.noTLS},
		{c.Backup.URL != "", a.noBackups},
		{e.Compaction != 0 || sets("auto-compaction-retention"),
			"no compaction, so the database grows until etcd refuses writes; set etcd.compaction, unless your application compacts"},
		{e.CorruptionChecks || sets("corrupt-check-time") || sets("compact-hash-check-enabled"),
			"no corruption checks, so a member with wrong data can become the source of a backup; set etcd.corruption_checks"},
		{c.Defrag.FreePercent != 0, "no automatic defragmentation, so a full database needs an operator; set defrag.free_percent"},
		{c.Endpoint.Name != "", a.noName},
		{c.Image.Parameter != "", a.noImage},
	} {
		if !part.has && part.text != "" {
			lacks = append(lacks, part.text)
		}
	}
	return lacks
}
