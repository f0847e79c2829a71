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
	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, cmd := range commands {
			cmd.GroupID = title
		}
		root.AddCommand(commands...)
	}
	const lookAt, setUp = "Look at the cluster", "Set up"
	group(lookAt, look.StatusCommand(a), look.HealthCommand(a), look.EventsCommand(a), look.TopCommand(a), look.DoctorCommand(a), look.ExplainCommand(a), look.DocsCommand(a), look.VerifyCommand(a), look.ConfigCommand(a), look.VersionCommand(a))
	group("Maintain it", backups.BackupCommand(a), maintain.DefragCommand(a), maintain.RebootCommand(a), maintain.LockCommand(a), maintain.PauseCommand(a), maintain.ResumeCommand(a),
		refusedWithOwner(a, maintain.RestartCommand(a)), maintain.CancelCommand(a), refusedWithOwner(a, maintain.RemoveCommand(a)), maintain.AccessCommand(a), maintain.CertificateCommand(a), maintain.CACommand(a), maintain.EtcdctlCommand(a))
	withGuide := func(cmd *cobra.Command) *cobra.Command {
		cmd.Long += "\n\n" + whichRepair
		return refusedWithOwner(a, cmd)
	}
	group("Repair it", withGuide(repair.RejoinCommand(a)), withGuide(repair.RecoverCommand(a)), withGuide(repair.RestoreCommand(a)), repair.KubeadmCommand(a), refusedWithOwner(a, repair.ForceElectionCommand(a)), repair.ForgetCommand(a), repair.AcceptLossCommand(a))
	group(setUp, setup.InitCommand(a), setup.SetupKubeadmCommand(a), refusedWithOwner(a, setup.HandOverCommand(a)), withGuide(repair.BootstrapCommand(a)), setup.CloudConfigCommand(a), setup.MonitoringCommand(a), setup.UninstallCommand(a))
	group("Called by systemd", service.AgentCommand(a), service.GuardCommand(a), service.WaitLeaveCommand(a))
	root.SetHelpCommandGroupID(lookAt)
	root.SetCompletionCommandGroupID(setUp)
	root.AddCommand(service.RebuildCommand(a), service.CopyDatabaseCommand(), manualCommand(a)) // hidden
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
