package root

import (
	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/backups"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
	"github.com/quorumd/quorumd/cmd/quorumd/maintain"
	"github.com/quorumd/quorumd/cmd/quorumd/repair"
	"github.com/quorumd/quorumd/cmd/quorumd/service"
	"github.com/quorumd/quorumd/cmd/quorumd/setup"
)

// addCommands adds all commands, in the groups that the help shows.
func addCommands(a *cli.App, root *cobra.Command) {
	withGuide := func(cmd *cobra.Command) *cobra.Command {
		cmd.Long += "\n\n" + whichRepair
		return refusedWithOwner(a, cmd)
	}
	groups := []helpGroup{
		{"Start here", []*cobra.Command{setup.InitCommand(a), setup.SetupKubeadmCommand(a), look.StatusCommand(a), look.DoctorCommand(a), look.DocsCommand(a)}},
		{"Look closer", []*cobra.Command{look.ExplainCommand(a), look.EventsCommand(a), look.TopCommand(a), look.VerifyCommand(a), look.HealthCommand(a), look.ConfigCommand(a)}},
		{"Maintain the cluster", []*cobra.Command{
			backups.BackupCommand(a), maintain.EtcdctlCommand(a), maintain.AccessCommand(a), maintain.CertificateCommand(a), maintain.CACommand(a),
			maintain.RebootCommand(a), maintain.PauseCommand(a), maintain.ResumeCommand(a), maintain.LockCommand(a),
			refusedWithOwner(a, maintain.RestartCommand(a)), maintain.DefragCommand(a), maintain.CancelCommand(a), refusedWithOwner(a, maintain.RemoveCommand(a)),
		}},
		{"Repair it", []*cobra.Command{
			withGuide(repair.RestoreCommand(a)), repair.KubeadmCommand(a), withGuide(repair.RecoverCommand(a)), withGuide(repair.RejoinCommand(a)),
			refusedWithOwner(a, repair.ForceElectionCommand(a)), repair.ForgetCommand(a), repair.AcceptLossCommand(a),
		}},
		{"Set it up", []*cobra.Command{
			withGuide(repair.BootstrapCommand(a)), refusedWithOwner(a, setup.HandOverCommand(a)), setup.MonitoringCommand(a), setup.CloudConfigCommand(a), setup.UninstallCommand(a),
		}},
	}
	for _, g := range groups {
		root.AddCommand(g.commands...)
	}
	setHelp(root, groups)
	root.AddCommand(look.VersionCommand(a), service.AgentCommand(a), service.GuardCommand(a), service.WaitLeaveCommand(a)) // in furtherHelp
	root.AddCommand(service.RebuildCommand(a), service.CopyDatabaseCommand(), manualCommand(a))                            // hidden
}

// whichRepair ends the help of the four commands that are easily confused.
const whichRepair = `Which command fits?
  One member is bad, and the cluster works.                    quorumd rejoin
  On AWS, the quorum is lost; keep the newest data left.       quorumd recover
  You choose the data, or the quorum is lost outside AWS.      quorumd restore
  You choose the data, and kubeadm runs etcd.                  quorumd kubeadm
  You want an empty cluster.                                   quorumd bootstrap --fresh`

// refusedWithOwner makes a command refuse at once if etcd has an owner, before it asks or checks anything.
func refusedWithOwner(a *cli.App, cmd *cobra.Command) *cobra.Command {
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if a.QuietConfig().Etcd.HasOwner() {
			return model.Refusal{Reason: model.EtcdHasOwner, Text: model.OwnerRefusal}
		}
		return nil
	}
	return cmd
}
