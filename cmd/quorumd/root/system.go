package root

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
)

// WithoutNode lists the commands that also work on other systems than Linux. A command with flags in this list
// needs one of them there. All other commands need a node, and so does each new one until it is listed.
var WithoutNode = map[string][]string{
	"init":           nil,
	"cloud-config":   nil,
	"config":         nil,
	"config check":   nil,
	"backup new-key": nil,
	"ca create":      nil,
	"ca replace":     nil,
	"ca forget":      nil,
	"certificate":    {"ca", "parameter"},
	"status":         {"endpoint"},
	look.HealthName:  {"endpoint"},
	"docs":           nil,
	"explain":        nil,
	"manual":         nil,
	"version":        nil,
	"help":           nil,

	"monitoring scrape":          nil,
	"monitoring rules":           nil,
	"monitoring prometheus-rule": nil,
	"monitoring dashboard":       nil,

	"completion bash":         nil,
	"completion fish":         nil,
	"completion powershell":   nil,
	"completion zsh":          nil,
	cobra.ShellCompRequestCmd: nil,
}

// checkSystem refuses a command that needs a node, if this computer cannot be one.
func checkSystem(a *cli.App, cmd *cobra.Command) error {
	flags, isListed := WithoutNode[strings.TrimPrefix(cmd.CommandPath(), "quorumd ")]
	isSet := func(flag string) bool { return cmd.Flag(flag).Value.String() != "" }
	worksAnywhere := isListed && (flags == nil || slices.ContainsFunc(flags, isSet))
	if a.System == "linux" || worksAnywhere {
		return nil
	}
	instead := ""
	if isListed {
		instead = "add --" + strings.Join(flags, " or --") + ", or "
	}
	return cli.Mistake("this command needs a node, and this computer does not run Linux: %slog in to a node, and run: %s",
		instead, shell.Command("sudo quorumd", a.Args...))
}
