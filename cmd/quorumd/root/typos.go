package root

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/model/nearest"
)

// otherToolsWords answers the commands that users know from other tools. The nearest spelling would mislead them.
var otherToolsWords = map[string]string{
	"quorumd snapshot":       "; to make a backup, run 'quorumd backup now'; to write one to a file, 'quorumd backup export'; to restore one, 'quorumd restore'",
	"quorumd backup restore": "; to replace all data, run 'quorumd restore'; to get deleted keys back, 'quorumd backup undelete'",
	"quorumd upgrade":        "; install the new quorumd or etcd as 'quorumd docs upgrade' shows; 'quorumd restart' then applies a new etcd",
}

// findCommand returns the command that a command line selects. It returns an error if the line
// continues with a word that is no subcommand. cobra itself checks only the first word. After a
// later one it prints the help and succeeds, so a script with `quorumd lock relase` would keep the
// lock.
func findCommand(root *cobra.Command, args []string) (*cobra.Command, error) {
	if len(args) > 0 && (args[0] == cobra.ShellCompRequestCmd || args[0] == cobra.ShellCompNoDescRequestCmd) {
		return root, nil // the shell completes a line that is not finished yet
	}
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	cmd, rest, _ := root.Find(args) // the error is about an unknown first word, which the code below finds, too
	if cmd.Name() == "help" {
		cmd, rest, _ = root.Find(rest)
	}
	word, found := firstArgument(cmd, rest)
	if !found || !cmd.HasSubCommands() {
		return cmd, nil
	}
	var names []string
	for _, sub := range cmd.Commands() {
		if !sub.Hidden {
			names = append(names, sub.Name())
		}
	}
	hint := cmp.Or(otherToolsWords[cmd.CommandPath()+" "+word], nearest.Hint(word, names))
	if hint == "" {
		hint = "; the commands are " + strings.Join(names, ", ")
	}
	return cmd, fmt.Errorf("unknown command %q for %q%s", word, cmd.CommandPath(), hint)
}

// firstArgument returns the first word that is neither a flag nor the value of a flag.
func firstArgument(cmd *cobra.Command, args []string) (word string, found bool) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.SetInterspersed(false)
	flags.Usage = func() {}
	flags.SetOutput(io.Discard)
	flags.AddFlagSet(cmd.LocalFlags())
	flags.AddFlagSet(cmd.InheritedFlags())
	// Set no value, and ignore errors, because cobra parses the flags again.
	_ = flags.ParseAll(args, func(*pflag.Flag, string) error { return nil })
	return flags.Arg(0), flags.NArg() > 0
}

// suggestFlag adds the nearest flag of a command to the error about an unknown flag.
func suggestFlag(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	typed := unknown.GetSpecifiedName()
	if short := unknown.GetSpecifiedShortnames(); short != "" { // for example -config, with only one dash
		typed, _, _ = strings.Cut(short, "=")
	}
	if name := nearest.Word(typed, names); name != "" {
		return fmt.Errorf("%w; did you mean --%s?", err, name)
	}
	return err
}
