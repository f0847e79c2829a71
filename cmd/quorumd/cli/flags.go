package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/paths"
	"github.com/quorumd/quorumd/agent/model/nearest"
)

// The flags whose values the shell completes with files, or only with directories.
var (
	fileFlags      = []string{"backup-key", "binary", "ca", "ca-file", "cert-file", "config", "file", "key-file", "manifest", "password-file", "socket", "ssh-key", "write-ca"}
	directoryFlags = []string{"data-dir", "dir", "from", "state-dir"}
)

// UnifyFlags makes each kind of flag work in the same way, in a command and in all commands below it.
func UnifyFlags(cmd *cobra.Command) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		// Ignore the errors, because they only mean that the flag has its own completion.
		switch {
		case f.Value.Type() == "duration":
			f.Value = longDuration{f.Value}
		case slices.Contains(fileFlags, f.Name):
			_ = cmd.RegisterFlagCompletionFunc(f.Name, CompleteFiles)
		case slices.Contains(directoryFlags, f.Name):
			_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs))
		}
	})
	for _, sub := range cmd.Commands() {
		UnifyFlags(sub)
	}
}

// GivenFlags returns the flags of the command line, except for some, as words that work in any directory.
func GivenFlags(flags *pflag.FlagSet, except ...string) (words []string) {
	flags.Visit(func(f *pflag.Flag) {
		switch value := f.Value.String(); {
		case slices.Contains(except, f.Name):
		case f.Value.Type() == "bool" && value == "true":
			words = append(words, "--"+f.Name)
		case f.Value.Type() == "bool":
		case slices.Contains(fileFlags, f.Name), slices.Contains(directoryFlags, f.Name):
			words = append(words, "--"+f.Name, paths.Whole(value))
		default:
			words = append(words, "--"+f.Name, value)
		}
	})
	return words
}

// CompleteFiles lets the shell offer files.
var CompleteFiles = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)

// longDuration is a flag for a duration that has the same spellings as the configuration, such as 90d.
type longDuration struct{ pflag.Value }

func (v longDuration) Set(text string) error {
	d, err := config.ParseDuration(text)
	if err != nil {
		return errors.New("unknown or missing unit: must be a number with the unit ms, s, m, h, d, w or y")
	}
	return v.Value.Set(d.String())
}

// Choice is the value of a flag that accepts only a few words.
type Choice struct {
	Value   string
	Allowed []string
}

func (c *Choice) String() string { return c.Value }
func (c *Choice) Type() string   { return strings.Join(c.Allowed, "|") }

// Set implements pflag.Value.
func (c *Choice) Set(s string) error {
	if !slices.Contains(c.Allowed, s) {
		return UsageError{fmt.Errorf("allowed: %s%s", strings.Join(c.Allowed, ", "), nearest.Hint(s, c.Allowed))}
	}
	c.Value = s
	return nil
}

// OutputFlag adds the flag --output with the formats of a command. The first format is the default.
func OutputFlag(cmd *cobra.Command, formats ...string) *Choice {
	c := &Choice{Value: formats[0], Allowed: formats}
	cmd.Flags().VarP(c, "output", "o", "format of the output")
	// Ignore the error, because it only means that the flag does not exist.
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(formats, cobra.ShellCompDirectiveNoFileComp))
	return c
}
