package backups

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// MomentFlags select a moment in the log of the backup store.
type MomentFlags struct {
	cmd           *cobra.Command
	revision      int64
	time, cluster string
	latest        bool
}

func AddMomentFlags(cmd *cobra.Command) *MomentFlags {
	m, f := &MomentFlags{cmd: cmd}, cmd.Flags()
	f.Int64Var(&m.revision, "revision", 0, "use the stored log up to this revision")
	f.StringVar(&m.time, "time", "", "use the stored log up to this time, such as 2026-12-27T08:43:29Z, 10m or '10 minutes ago'")
	f.BoolVar(&m.latest, "latest", false, "use the newest backup, and all of the stored log")
	clusterFlag(cmd, &m.cluster)
	return m
}

func clusterFlag(cmd *cobra.Command, id *string) {
	cmd.Flags().StringVar(id, "cluster", "", "id of the cluster whose log is used (default: the newest one with a backup)")
}

func parseCluster(text string) (model.ClusterID, error) {
	id, err := model.ParseID[model.ClusterID](text)
	if err != nil {
		return 0, cli.UsageError{Err: errors.New("--cluster must be a cluster id such as cdf818194e3a8c32")}
	}
	return id, nil
}

// Moment is parse and SayTime.
func (m *MomentFlags) Moment() (*source.Moment, error) {
	chosen, err := m.Parse()
	if err == nil {
		m.SayTime(chosen)
	}
	return chosen, err
}

// BeginWith lets the replay of a moment begin with the backup that an argument names.
func BeginWith(m *source.Moment, argument string) error {
	url, name, isBackup := backup.SplitName(argument)
	if !isBackup || url != "" || m.Cluster != 0 {
		return cli.Mistake("--revision, --time and --latest choose the snapshot themselves: remove it, or take a name from 'quorumd backup list', without --cluster")
	}
	m.Base = name
	return nil
}

// SayTime prints the time that an age means, because the same words select a later moment in the next command.
func (m *MomentFlags) SayTime(chosen *source.Moment) {
	if _, relative := cli.ParseAge(m.time); relative {
		m.cmd.PrintErrf("To select the same moment again, use --time %s\n", chosen.Time.UTC().Format(time.RFC3339))
	}
}

// Parse returns nil if the flags select no moment. A flag with an empty value counts, so that an unset
// variable of a script never selects another moment.
func (m *MomentFlags) Parse() (_ *source.Moment, err error) {
	set, given := m.cmd.Flags().Changed, 0
	for _, one := range []bool{set("revision"), set("time"), m.latest} {
		if one {
			given++
		}
	}
	var out source.Moment
	switch out.Revision = m.revision; {
	case given == 0 && !set("cluster"):
		return nil, nil
	case given != 1:
		return nil, cli.UsageError{Err: errors.New("exactly one of --revision, --time and --latest is required")}
	case set("revision") && m.revision < 1:
		return nil, cli.UsageError{Err: errors.New("--revision must be at least 1; to find one, run: quorumd backup deletions")}
	case set("time"):
		if out.Time, err = cli.ParseMoment(m.time, time.Now()); err != nil {
			return nil, cli.UsageError{Err: err}
		}
	}
	out.Cluster, err = parseCluster(m.cluster)
	return &out, err
}
