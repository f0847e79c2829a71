package root

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// helpGroup is a title in the help of quorumd, with its commands in their order.
type helpGroup struct {
	title    string
	commands []*cobra.Command
}

// furtherHelp names the commands that are in no group of the help.
const furtherHelp = `There are also version, completion and help. Only systemd calls agent, guard and wait-leave.
To learn about a command, run 'quorumd COMMAND --help'. ` + exitCodesHelp

const exitCodesHelp = "For scripts, see 'quorumd docs metrics exit-codes'."

// setHelp lets the help of quorumd itself fit on a screen. cobra would sort each group by name, and list all commands.
func setHelp(root *cobra.Command, groups []helpGroup) {
	standard := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd != root {
			standard(cmd, args)
			return
		}
		var b strings.Builder
		fmt.Fprintf(&b, "%s\n\nUsage: %s [command]\n", root.Long, root.Name())
		for _, g := range groups {
			fmt.Fprintf(&b, "\n%s:\n", g.title)
			for _, c := range g.commands {
				fmt.Fprintf(&b, "  %-*s %s\n", c.NamePadding(), c.Name(), c.Short)
			}
		}
		fmt.Fprintf(root.OutOrStdout(), "%s\nFlags:\n%s\n%s\n", &b, root.LocalFlags().FlagUsages(), furtherHelp)
	})
}
