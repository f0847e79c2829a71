package look

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func ConfigCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show the configuration in effect, and where each value comes from",
		Long: `Show the configuration in effect. The QUORUMD_ variables of this shell override the file,
and the file overrides the defaults. The table shows where each value comes from.

The service has its own environment. To show it, run 'systemctl show -p Environment quorumd'.`,
		Example: `  quorumd config
  quorumd config --output yaml > quorumd.yaml
  QUORUMD_LOG_LEVEL=debug quorumd config`,
		Args: cobra.NoArgs,
	}
	output := cli.OutputFlag(cmd, "table", "yaml", "json")
	cmd.RunE = func(*cobra.Command, []string) error { return showConfig(a, output.Value) }
	cmd.AddCommand(configCheckCommand(a), fromLocksmithCommand(a))
	return cmd
}

func showConfig(a *cli.App, format string) error {
	c, from, err := a.LoadConfig()
	if err != nil {
		return err
	}
	switch format {
	case "json":
		return a.UI.JSON(c.Tree())
	case "yaml":
		out, err := c.YAML()
		if err != nil {
			return fmt.Errorf("write configuration: %w", err)
		}
		_, err = a.UI.Out.Write(out)
		return err
	}
	var rows [][]string
	for _, s := range c.Settings() {
		rows = append(rows, []string{s.Key, s.Value, from[s.Key].String()})
	}
	return cli.Table(a.UI.Out, []string{"KEY", "VALUE", "FROM"}, rows)
}

func configCheckCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Check a configuration file",
		Long: `Check a configuration file and list its errors, each with file, line and key. The check
ignores QUORUMD_ variables, and works on any machine. It also tries the file of
certificates.ca, if that is next to FILE or in its place.

The exit code is 2 after an error. It is also 2 after a warning about a setting that cannot
work as it is written, although the agent starts with such a file.`,
		Example: "  quorumd config check quorumd.yaml",
		Args:    cobra.ExactArgs(1),
		// In the shell, the Tab key completes only the names of YAML files.
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return []string{"yaml", "yml"}, cobra.ShellCompDirectiveFilterFileExt
		},
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r, err := cli.LoadConfigFrom(args[0], nil)
		if err != nil {
			return err
		}
		a.SayOldKeys(r.From)
		a.SayWarnings(r)
		if w := r.Config.BackupChoiceWarning(); w != "" {
			a.UI.Say("warning: %s", cli.Clean(w))
		}
		if len(r.Mistakes) > 0 {
			return cli.UsageError{Err: fmt.Errorf("the agent starts with %s, but the file does not work as it is written", args[0])}
		}
		if err := checkCA(cmd.Context(), r.Config, args[0]); err != nil {
			return cli.UsageError{Err: err}
		}
		if !slices.ContainsFunc(slices.Collect(maps.Values(r.From)), func(at config.Origin) bool { return at.Line != 0 }) {
			a.UI.Say("note: %s sets no key, so all defaults apply", args[0])
		}
		a.UI.Say("%s is valid.", args[0])
		return nil
	}
	return cmd
}

// checkCA prefers a CA next to the configuration, because the two are installed together.
func checkCA(ctx context.Context, c config.Config, configFile string) error {
	ca := c.Certificates.CA
	if ca == "" || !c.Platform.Static() {
		return nil
	}
	for _, path := range []string{filepath.Join(filepath.Dir(configFile), filepath.Base(ca)), ca} {
		if err := issuer.Check(ctx, issuer.File(path), c.CertifiedHosts(), time.Now()); err == nil || errors.As(err, new(issuer.Unfit)) {
			return err
		}
	}
	return nil // the file is only on the nodes, or only root can read it
}
