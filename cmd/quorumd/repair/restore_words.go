package repair

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/host/paths"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/cmd/quorumd/backups"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// This file reads how a command names its data, and builds the commands that repeat it in any directory, at any time.

// momentFlags select data in the stored log.
var momentFlags = []string{"latest", "revision", "time", "cluster"}

// takeArgument reads the snapshot, or the backup with which a replay begins.
func takeArgument(o *restore.Options, args []string) error {
	switch {
	case len(args) == 0:
	case o.Moment == nil:
		o.Snapshot = args[0]
	default:
		return backups.BeginWith(o.Moment, args[0])
	}
	return nil
}

// argumentOf returns the argument that takeArgument has read, or "".
func argumentOf(o restore.Options) string {
	if o.Moment != nil {
		return o.Moment.Base
	}
	if _, missing := os.Stat(o.Snapshot); missing != nil || o.Snapshot == source.Stdin {
		return o.Snapshot
	}
	return paths.Whole(o.Snapshot)
}

// repeatedCommand returns how a restore names its data, and the line that repeats it.
func repeatedCommand(flags *pflag.FlagSet, o restore.Options) (selection, command string) {
	selection = argumentOf(o)
	for _, name := range momentFlags {
		if flags.Changed(name) {
			selection += " --" + name + "=" + flags.Lookup(name).Value.String()
		}
	}
	return strings.TrimSpace(selection), restoreCommand(repeatedWords(flags, o), o.OthersStopped) // only the operator can confirm that
}

func restoreCommand(words []string, othersStopped bool) string {
	if othersStopped {
		words = append(words, "--others-stopped")
	}
	return shell.Command("quorumd restore", words...)
}

// repeatedWords returns the words that select the same data again. An age would select a later moment then.
func repeatedWords(flags *pflag.FlagSet, o restore.Options) (words []string) {
	if argument := argumentOf(o); argument != "" {
		words = append(words, argument)
	}
	if flags.Changed("time") {
		words = append(words, "--time", o.Moment.Time.UTC().Format(time.RFC3339Nano))
	}
	return append(words, otherFlags(flags, "time")...)
}

// acceptingWords returns the words that select exactly the data of a replay, which lacks writes.
func acceptingWords(flags *pflag.FlagSet, r source.Replayed) (words []string) {
	if r.At.Index == 0 {
		if words = []string{r.Base.Name}; flags.Changed("cluster") && !flags.Changed("other-cluster") {
			words = append(words, "--other-cluster")
		}
		return append(words, otherFlags(flags, momentFlags...)...)
	}
	if flags.NArg() > 0 {
		words = []string{r.Base.Name}
	}
	return slices.Concat(words, []string{"--revision", strconv.FormatInt(r.Revision, 10)}, otherFlags(flags, "latest", "revision", "time"))
}

// otherFlags returns the given flags, except for those in skip, and those that the operator must give again.
func otherFlags(flags *pflag.FlagSet, skip ...string) []string {
	return cli.GivenFlags(flags, slices.Concat(skip, []string{"dry-run", "others-stopped", "output", "yes"})...)
}
