package look

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/agent/status/doctor"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// doctorTimeout limits one examination. Requests to AWS, and ports that do not respond, take the
// most time.
const doctorTimeout = time.Minute

// doctorPause is the time between two examinations with --wait.
const doctorPause = 10 * time.Second

func DoctorCommand(a *cli.App) *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Find out why this node cannot join, serve or leave the cluster",
		Long: `Check what this node needs: the ports between the members in both directions, the group's
lifecycle hooks, IAM permissions, availability zones, disk, clock, mounts, certificates,
the version of etcd, systemd units, reboot scripts, the backup store, and whether the node
could join again without its data (rejoin). The command writes only small test files to the
store, and needs neither etcd nor the agent.

FAIL means that the node stays out of the cluster, or that data can be lost. Everything
else is a warning. The second column is the name of the finding. 'quorumd explain NAME'
describes the finding. If etcd's unit or the download of its image keeps failing, the last
lines of the unit's journal follow. The warnings ProductionChecklist name what this cluster
lacks for production.

quorumd-doctor.service runs this command after each boot, so that the console log of an
instance shows why its node does not join.

Exit codes:
  0  no check failed
  1  at least one check failed, or the node could not be checked
  2  invalid usage or configuration`,
		Example: `  quorumd doctor
  quorumd doctor --output json
  quorumd doctor --wait 5m      # right after a boot, while the other nodes are still starting`,
		Args: cobra.NoArgs,
	}
	output := cli.OutputFlag(cmd, "text", "json")
	cmd.Flags().DurationVar(&wait, "wait", 0, "repeat until the member is healthy and no check fails, for at most this time")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		cfg, from, err := a.LoadConfig()
		if err = cmp.Or(err, a.AwaitsSetup()); err != nil {
			return err
		}
		if strings.HasPrefix(cfg.Backup.URL, "s3:") || cfg.Backup.Encryption.KeyParameter != "" {
			_ = platform.UseAgentSettings(cmd.Context()) // ignore the error, because the examination reports a failure of systemd
		}
		found, err := examineFor(cmd.Context(), wait, func(ctx context.Context) ([]doctor.Finding, error) {
			return daemon.Examine(ctx, cfg, a.OwnersSources(config.Result{Config: cfg, From: from}), a.Program.Build())
		})
		if err != nil {
			return err
		}
		found = withRestoreFinding(cmd.Context(), a, found)
		if output.Value == "json" {
			if err := a.UI.JSON(append([]doctor.Finding{}, found...)); err != nil {
				return err
			}
		} else {
			printFindings(a.UI, found, doctor.Checks(cfg.Platform))
		}
		return failedChecks(found)
	}
	return cmd
}

// examineFor repeats an examination until the member is healthy and no check fails, or until the
// time of --wait has passed. Right after a boot, no check fails yet, because etcd has not started.
func examineFor(ctx context.Context, wait time.Duration, examine func(context.Context) ([]doctor.Finding, error)) ([]doctor.Finding, error) {
	for end := time.Now().Add(wait); ; {
		once, cancel := context.WithTimeout(ctx, doctorTimeout)
		found, err := examine(once)
		cancel()
		waits := slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Failed || f.Word == doctor.WarnNotHealthy })
		if err == nil && !waits || time.Until(end) < doctorPause {
			return found, err
		}
		if !sleep.For(ctx, doctorPause) {
			return found, ctx.Err()
		}
	}
}

// failedChecks returns an error if a check failed.
func failedChecks(found []doctor.Finding) error {
	if slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Failed }) {
		return errors.New("this node has problems that keep it out of the cluster, or that can cause a loss of data")
	}
	return nil
}

// printFindings writes one line for each finding, and then the command that explains the first
// finding.
func printFindings(u *cli.UI, found []doctor.Finding, checks string) {
	failed := 0
	for _, f := range found {
		level := "warn"
		if f.Failed {
			failed++
			level = u.Paint(cli.Red, "FAIL")
		}
		detail := cli.Clean(f.Detail)
		if f.Accepted {
			detail = "(accepted) " + detail
		}
		fmt.Fprintf(u.Out, "%s  %-19s %s\n", level, f.Word, detail)
		printJournal(u, f.Journal)
	}
	if !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Word != doctor.WarnProductionChecklist }) {
		fmt.Fprintln(u.Out, "ok    "+checks)
	}
	if len(found) > 0 {
		fmt.Fprintf(u.Out, "failures: %d, warnings: %d. Details: quorumd explain %s\n", failed, len(found)-failed, found[0].Word)
	}
}

// printJournal writes lines of a unit's journal below a finding or a warning.
func printJournal(u *cli.UI, lines []string) {
	for _, line := range lines {
		fmt.Fprintf(u.Out, "      | %s\n", cli.Clean(line))
	}
}
