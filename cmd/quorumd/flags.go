package main

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/config"
)

// The flags whose values the shell completes with files, or only with directories.
var (
	fileFlags      = []string{"backup-key", "binary", "ca", "ca-file", "cert-file", "config", "file", "key-file", "socket", "ssh-key", "write-ca"}
	directoryFlags = []string{"data-dir", "dir", "state-dir"}
)

// unifyFlags makes each kind of flag work in the same way, in a command and in all commands below it.
func unifyFlags(cmd *cobra.Command) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		// Ignore the errors, because they only mean that the flag has its own completion.
		switch {
		case f.Value.Type() == "duration":
			f.Value = longDuration{f.Value}
		case slices.Contains(fileFlags, f.Name):
			_ = cmd.RegisterFlagCompletionFunc(f.Name, completeFiles)
		case slices.Contains(directoryFlags, f.Name):
			_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs))
		}
	})
	for _, sub := range cmd.Commands() {
		unifyFlags(sub)
	}
}

// completeFiles lets the shell offer files.
var completeFiles = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)

// longDuration is a flag for a duration that has the same spellings as the configuration, such as 90d.
type longDuration struct{ pflag.Value }

func (v longDuration) Set(text string) error {
	d, err := config.ParseDuration(text)
	if err != nil {
		return errors.New("unknown or missing unit: must be a number with the unit ms, s, m, h, d, w or y")
	}
	return v.Value.Set(d.String())
}
