package look

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func EventsCommand(a *cli.App) *cobra.Command {
	var socket, since string
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Show what has happened to the cluster, and why",
		Long: `Show the cluster's joins, leaves, removals, reboots, forced elections, changes, repairs,
recoveries, restores and outages, and when a member was away, the cluster was at risk, or the
backups failed. Each event has its cause and its outcome. The oldest is first.

Each member shows the same events, also those from before its own start. While etcd is down,
or the agent does not run, the command shows what this node knows, with a warning.
'quorumd docs operate events' lists the kinds and the causes.`,
		Example: `  quorumd events --since 12h
  quorumd events --since 2026-12-27T08:00Z --output json`,
		Args: cobra.NoArgs,
	}
	output := cli.OutputFlag(cmd, "table", "json")
	cli.SocketFlag(cmd, &socket)
	cmd.Flags().StringVar(&since, "since", "", "leave out what has ended before this time, such as 12h or 2026-12-27T08:00Z")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		var from time.Time
		if cmd.Flags().Changed("since") {
			if from, err = cli.ParseMoment(since, time.Now()); err != nil {
				return cli.UsageError{Err: errors.New(strings.Replace(err.Error(), "--time", "--since", 1))}
			}
		}
		all, err := readEvents(cmd.Context(), a, socket)
		if err != nil {
			return err
		}
		all.Events = slices.DeleteFunc(all.Events, func(e control.Event) bool { return !e.IsSince(from) })
		for _, text := range all.Warnings {
			a.UI.Say("warning: %s", cli.Clean(text))
		}
		if output.Value == "json" {
			return a.UI.JSON(all)
		}
		return printEvents(a.UI, all.Events, from)
	}
	return cmd
}

// readEvents falls back to the file of the agent that the configuration describes.
func readEvents(ctx context.Context, a *cli.App, socket string) (control.Events, error) {
	path, cfg := a.ControlPath(socket), a.RunningConfig()
	all, err := control.NewClient(path).Events(ctx)
	if err = cli.ExplainUnreachable(path, err); err == nil || path != cfg.Listen.Control {
		return all, err
	}
	saved, unreadable := daemon.SavedEvents(cfg.StateDir)
	if unreadable != nil {
		return all, err
	}
	why, _, _ := strings.Cut(err.Error(), "\n")
	saved.Warnings = slices.Insert(saved.Warnings, 0, "these are only the events that this node has saved, because "+why)
	return saved, nil
}

func printEvents(u *cli.UI, all []control.Event, since time.Time) error {
	if len(all) == 0 && since.IsZero() {
		u.Say("No event is known.")
		return nil
	} else if len(all) == 0 {
		u.Say("No event is known since %s.", since.UTC().Format(time.RFC3339))
		return nil
	}
	var rows [][]string
	for _, e := range all {
		rows = append(rows, []string{e.Time.UTC().Format(time.RFC3339), string(e.Kind), e.Subject(), string(e.Cause), string(e.Outcome), e.Took(time.Now()).String(), e.Details()})
	}
	return cli.Table(u.Out, []string{"TIME", "EVENT", "NODE", "CAUSE", "OUTCOME", "TOOK", "DETAIL"}, rows)
}
