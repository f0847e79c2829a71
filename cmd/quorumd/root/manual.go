package root

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// manualCommand writes the manual page for the packages. It does not use cobra's generator, which
// reads help texts as Markdown, and so joins the lines of their tables.
func manualCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "manual",
		Short:   "Write the manual page quorumd(8)",
		Example: "  quorumd manual | man -l -",
		Hidden:  true,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprint(a.UI.Out, manualPage(cmd.Root(), a.Program.Build().Version))
			return err
		},
	}
}

// manualPage returns the help of all commands in the format of man.
func manualPage(root *cobra.Command, version string) string {
	var m roff
	fmt.Fprintf(&m, ".TH QUORUMD 8 \"\" \"quorumd %s\"\n", version) // no date, so that each build gives the same file
	m.paragraph(".SH NAME", root.Name()+" - "+root.Short)
	m.paragraph(".SH SYNOPSIS", root.Name()+" COMMAND [flags]")
	m.lines(".SH DESCRIPTION", root.Long)
	m.lines(".SH OPTIONS", root.PersistentFlags().FlagUsagesWrapped(manualWidth))
	m.paragraph(".SH EXIT STATUS", "0 after a success. "+exitCodesHelp)
	m.WriteString(".SH COMMANDS\n")
	m.commands(root)
	m.lines(".SH FILES", config.DefaultPath+"\n  the configuration\n"+config.Default().StateDir+"\n  the saved state of the agent")
	m.paragraph(".SH SEE ALSO", "quorumd docs, systemctl(1), journalctl(1), https://github.com/quorumd/quorumd")
	return m.String()
}

// manualWidth is the width at which the descriptions of flags continue on the next line.
const manualWidth = 100

// roff is the source of a manual page.
type roff struct{ strings.Builder }

// commands adds a section for each visible command below parent.
func (m *roff) commands(parent *cobra.Command) {
	for _, c := range parent.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		m.paragraph(`.SS "`+escapeRoff.Replace(c.UseLine())+`"`, c.Short+".")
		m.lines(".PP", c.Long)
		m.lines(".PP", c.NonInheritedFlags().FlagUsagesWrapped(manualWidth))
		if c.Example != "" {
			m.lines(".PP", "Examples:\n"+c.Example)
		}
		m.commands(c)
	}
}

// escapeRoff keeps characters that man would interpret, or print in a form that a shell does not
// accept.
var escapeRoff = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, `"`, `\(dq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`, "\n.", "\n\\&.")

// paragraph adds a request, such as a heading, and a text that man may wrap.
func (m *roff) paragraph(request, text string) {
	m.WriteString(request + escapeRoff.Replace("\n"+strings.TrimRight(text, "\n")) + "\n")
}

// lines is like paragraph, but keeps the lines of the text. It adds nothing for an empty text.
func (m *roff) lines(request, text string) {
	if text != "" {
		m.paragraph(request+"\n.nf", text)
		m.WriteString(".fi\n")
	}
}
