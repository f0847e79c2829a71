package commands

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/root"
)

func TestHelpIsShortAndComplete(t *testing.T) {
	var out strings.Builder
	run(t.Context(), []string{"--help"}, nil, cli.NewUI(nil, &out, &out, nil))
	const limit = 60
	if n := strings.Count(out.String(), "\n"); n > limit {
		t.Errorf("the help has %d lines, want at most %d", n, limit)
	}
	for _, c := range root.Command(&cli.App{}).Commands() {
		if !c.Hidden && !regexp.MustCompile(`(?m)^  `+c.Name()+` |^There are also .*\b`+c.Name()+`\b`).MatchString(out.String()) {
			t.Errorf("the help lacks the command %s", c.Name())
		}
	}
}

// TestManualPage formats the manual page with groff. The result must have each line of the help of
// each visible command, so that an operator can copy the examples.
func TestManualPage(t *testing.T) {
	if _, err := exec.LookPath("groff"); err != nil {
		t.Skip("groff is not installed")
	}
	const width = 100 // of the descriptions of flags
	var page strings.Builder
	tree := root.Command(&cli.App{Program: cli.Program{Version: "v1.2.3"}, UI: &cli.UI{Out: &page}})
	tree.AddCommand(&cobra.Command{Use: "odd", Short: "Odd", Long: ".SH no heading\n'quoted' \\fB \"a\" `b` ~ ^", Run: func(*cobra.Command, []string) {}})
	manual, _, err := tree.Find([]string{"manual"})
	if err == nil {
		err = manual.RunE(manual, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	groff := exec.CommandContext(t.Context(), "groff", "-man", "-ww", "-Tutf8", "-P-cbou", "-rLL=200n")
	var warnings strings.Builder
	groff.Stdin, groff.Stderr = strings.NewReader(page.String()), &warnings
	out, err := groff.Output()
	if err != nil || warnings.Len() > 0 {
		t.Fatalf("groff reports problems; error: %v\n%s", err, &warnings)
	}
	for commands := []*cobra.Command{tree}; len(commands) > 0; commands = commands[1:] {
		c := commands[0]
		if c.Hidden {
			if strings.Contains(string(out), c.UseLine()) {
				t.Errorf("the page has the hidden command %s", c.CommandPath())
			}
			continue
		}
		for line := range strings.Lines(c.Short + "\n" + c.Long + "\n" + c.Example + "\n" + c.LocalFlags().FlagUsagesWrapped(width)) {
			if line = strings.TrimSpace(line); !strings.Contains(string(out), line) {
				t.Errorf("the page lacks this line of %s: %s", c.CommandPath(), line)
			}
		}
		commands = append(commands, c.Commands()...)
	}
}
