package commands

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/model/explain"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
	"github.com/quorumd/quorumd/cmd/quorumd/root"
)

// mistype repeats the first letter of a word.
func mistype(word string) string { return word[:1] + word }

// wantUsageError runs a command line. It must fail with the code, and print nothing but an error
// that contains the text.
func wantUsageError(t *testing.T, code int, text string, args ...string) {
	t.Helper()
	var out, errs strings.Builder
	got := run(t.Context(), args, nil, cli.NewUI(strings.NewReader(""), &out, &errs, nil))
	if got != code || out.Len() > 0 || !strings.Contains(errs.String(), text) {
		t.Errorf("quorumd %s: got exit code %d, output %q and error %q; want %d, no output, and an error with %q", strings.Join(args, " "), got, &out, &errs, code, text)
	}
}

// TestTypos mistypes each command, each flag, and each value from a fixed list, at every level of
// the tree.
func TestTypos(t *testing.T) {
	tree := root.Command(&cli.App{})
	tree.InitDefaultHelpCmd()
	tree.InitDefaultCompletionCmd()
	var walk func(cmd *cobra.Command, path []string)
	walk = func(cmd *cobra.Command, path []string) {
		line := func(args ...string) []string { return slices.Concat(path, args) }
		code := cli.ExitUsage
		if cmd.Name() == look.HealthName {
			code = look.ExitStateUnknown
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				wantUsageError(t, code, "did you mean --"+f.Name+"?", line("--"+mistype(f.Name))...)
			}
			if c, ok := f.Value.(*cli.Choice); ok {
				for _, value := range c.Allowed {
					wantUsageError(t, code, "did you mean "+value+"?", line("--"+f.Name, mistype(value))...)
				}
			}
		})
		if cmd.HasSubCommands() {
			wantUsageError(t, code, "the commands are ", line("xyzzy")...)
			wantUsageError(t, code, `unknown command ""`, line("")...)
		}
		for _, sub := range cmd.Commands() {
			if sub.Hidden {
				continue
			}
			typo := mistype(sub.Name())
			for _, args := range [][]string{line(typo), line(typo, "--yes"), line(typo, "--help"), line("--config", "a.yaml", typo), append([]string{"help"}, line(typo)...)} {
				wantUsageError(t, code, "did you mean "+sub.Name()+"?", args...)
			}
			walk(sub, line(sub.Name()))
		}
	}
	walk(tree, nil)
	wantUsageError(t, cli.ExitUsage, "did you mean release?", "lock", "relase")
	wantUsageError(t, cli.ExitUsage, "did you mean --config?", "status", "-config=a.yaml")
}

func TestTyposOfReasons(t *testing.T) {
	wantUsageError(t, cli.ExitUsage, "did you mean AwaitLock?", "explain", "AwaitLok")
	wantUsageError(t, cli.ExitUsage, "'quorumd explain' lists them", "explain", "xyzzy")
	for _, e := range explain.All() {
		wantUsageError(t, cli.ExitUsage, "did you mean "+e.Name+"?", "explain", mistype(e.Name))
	}
}

func TestWordsOfOtherTools(t *testing.T) {
	for line, command := range map[string]string{
		"snapshot": "backup now", "snapshot save etcd.db": "backup export", "snapshot restore etcd.db --data-dir new": "restore",
		"upgrade": "docs upgrade", "help upgrade": "docs upgrade", "backup restore --latest": "restore",
	} {
		wantUsageError(t, cli.ExitUsage, "'quorumd "+command+"'", strings.Fields(line)...)
		if problem := unknownInCommand(strings.Fields(command)); problem != "" {
			t.Errorf("quorumd %s: %s", command, problem)
		}
	}
}
