package commands

import (
	"regexp"
	"slices"
	"sync"
	"testing"
)

// wrongSource is data that an operator can choose by mistake.
type wrongSource struct {
	name string
	// file has the data, or else store does. Without --latest, the command names the last backup.
	file  []byte
	store []storedBackup
	flags []string

	refused bool
	// says must match the output, and never must not.
	says, never string
	// described reports whether the store's descriptions show the mistake. quorumd recover reads no more than these.
	described bool
}

func wrongSources(l *sourceLab) []wrongSource {
	damaged := slices.Clone(l.old.data)
	damaged[len(damaged)/2] ^= 1
	old, staging := []storedBackup{l.old}, []storedBackup{l.staging}
	return []wrongSource{
		{name: "the right data", file: l.current.data, never: `own data is newer|the restore (turns|removes|brings|resets)|compare|leases|histories`},
		{name: "a file of staging", file: l.staging.data, refused: true, says: `none of the members.*use --other-cluster`},
		{name: "a backup of staging", store: staging, refused: true, says: `use --other-cluster`, described: true},
		{name: "the store of staging", store: staging, flags: []string{"--latest"}, refused: true, says: `use --other-cluster`},
		{name: "staging on purpose", store: staging, flags: []string{"--other-cluster"}, says: `warning: the snapshot is of cluster`, described: true},
		{name: "staging by its id", store: staging, flags: []string{"--latest", "--cluster", l.staging.Cluster.String()}, says: `warning: the snapshot is of cluster`},
		{name: "two histories of snapshots", store: l.twoHistories(false), says: `warning: the backups show two histories`, described: true},
		{name: "two histories of the log", store: l.twoHistories(true), flags: []string{"--latest"}, refused: true, says: `began again with other data.*--time`},
		{name: "damaged", file: damaged, refused: true, says: `incomplete or damaged`},
		{name: "truncated", file: l.old.data[:len(l.old.data)/2], refused: true, says: `incomplete or damaged`},
		{name: "no checksum", file: withoutChecksum(l.old.data), refused: true, says: `use --no-checksum`},
		{name: "a newer etcd", file: l.withVersion(l.old.data, "3.99.0"), flags: []string{"--no-checksum"}, refused: true, says: `from etcd 3.99.0, .*install the newer etcd`},
		{name: "older than the node", store: old, says: `warning: this node's own data is newer .* instead: .*` + regexp.QuoteMeta(l.production.Dir), never: `histories`},
		{name: "a lease that has ended", store: old, says: `do not return.*add --keep-leases:\n  "/service/leader"\n`},
		{name: "kept leases", file: l.old.data, flags: []string{"--keep-leases"}, says: `return with their leases.*\n  "/service/leader"\n`},
		{name: "dropped leases", file: l.old.data, flags: []string{"--drop-leases"}, says: `leases are dropped.*\n  "/service/leader"\n`},
		{name: "before authentication", file: l.old.data, says: `warning: the restore turns authentication off.*
warning: the restore removes these users: "root"
warning: the restore brings back these users: "former"
warning: the restore resets the passwords of these users: "leaked"
warning: the restore resets the roles of these users: "app"
warning: the restore removes these roles: "root"
warning: the restore brings back these roles: "former"
warning: the restore resets the permissions of these roles: "app"
`},
	}
}

// TestWrongSources gives each wrong source to each command that restores. No command has etcd's password.
func TestWrongSources(t *testing.T) {
	t.Parallel()
	l := newSourceLab(t)
	sources := wrongSources(l)
	try := func(name string, command restoringCommand, sources []wrongSource) {
		var all sync.WaitGroup // before its question, a restore waits for an election
		for _, s := range sources {
			all.Go(func() { t.Run(name+"/"+s.name, func(t *testing.T) { s.check(t, command) }) })
		}
		all.Wait()
	}
	try("dry run", l.dryRun, sources)
	try("prepare", l.prepare, sources)
	l.production.Stop()
	try("restore", l.restoreUntilQuestion, sources)
	try("recover", l.recover, slices.DeleteFunc(sources, func(s wrongSource) bool { return !s.described }))
}

func (s wrongSource) check(t *testing.T, command restoringCommand) {
	out, accepted := command(t, s)
	switch {
	case accepted == s.refused:
		t.Errorf("the command accepts the data: %t, want %t:\n%s", accepted, !s.refused, out)
	case !regexp.MustCompile(s.says).MatchString(out):
		t.Errorf("the output does not match %q:\n%s", s.says, out)
	case s.never != "" && regexp.MustCompile(s.never).MatchString(out):
		t.Errorf("the output matches %q:\n%s", s.never, out)
	}
}
