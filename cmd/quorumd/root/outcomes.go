package root

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// withoutJSON lists the commands whose output is a file or belongs to another program, and those that systemd calls.
var withoutJSON = []string{
	"access grant", "certificate", "cloud-config", "config from-locksmith", "docs", "etcdctl",
	"monitoring dashboard", "monitoring prometheus-rule", "monitoring rules", "monitoring scrape",
	"agent", "guard", "wait-leave",
}

// outcomeFormats has the value of --output for each command whose JSON is its outcome.
type outcomeFormats map[*cobra.Command]*cli.Choice

// add gives --output to each command below cmd that has no JSON of its own, so a new command has it, too.
func (f outcomeFormats) add(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		f.add(sub)
	}
	isExempt := cmd.HasSubCommands() || cmd.Hidden || slices.Contains(withoutJSON, strings.TrimPrefix(cmd.CommandPath(), "quorumd "))
	if !isExempt && cmd.Flags().Lookup("output") == nil {
		f[cmd] = cli.OutputFlag(cmd, "text", "json")
	}
}

func (f outcomeFormats) begin(u *cli.UI, cmd *cobra.Command) {
	if format := f[cmd]; format != nil && format.Value == "json" {
		u.BeginOutcome()
	}
}
