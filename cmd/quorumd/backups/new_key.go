package backups

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/backup/access"
	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/cloud-config/deployment"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/lifecycle"
)

func backupNewKeyCommand(a *cli.App) *cobra.Command {
	var dir, file, parameter, region string
	cmd := &cobra.Command{
		Use:   "new-key (--dir DIR | --file FILE | --parameter NAME)",
		Short: "Create a key that encrypts all further backups",
		Long: `Create a key, put it before the earlier ones, and print its public half. The agents encrypt
new backups for the first key. The earlier keys stay, so the old backups remain readable.

The command creates the file or the parameter if it does not exist. For --parameter, it needs
AWS credentials that may describe, read and overwrite the parameter, and use its KMS key.
'quorumd docs backups encrypt-the-backups' has all steps.`,
		Example: `  quorumd backup new-key --dir etcd
  quorumd backup new-key --file /etc/quorumd/backup.key
  quorumd backup new-key --parameter /quorumd/etcd/backup-key --region eu-central-1`,
		Args: cobra.NoArgs,
	}
	flags := cmd.Flags()
	flags.StringVar(&dir, "dir", "", "the directory that quorumd init --nodes has written")
	flags.StringVar(&file, "file", "", "the file of backup.encryption.key_file, or one for an offline key")
	flags.StringVar(&parameter, "parameter", "", "the SSM parameter of backup.encryption.key_parameter")
	flags.StringVar(&region, "region", "", "region of --parameter (default: from AWS_REGION or your AWS profile)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch place := dir + file + parameter; {
		case place == "" || place != dir && place != file && place != parameter:
			return cli.Mistake("name the place of the keys with one of --dir, --file and --parameter, for example --dir etcd")
		case region != "" && parameter == "":
			return cli.Mistake("--region needs --parameter, for example --parameter /quorumd/etcd/backup-key")
		case dir != "":
			return newKeyInDirectory(cmd.Context(), a, dir)
		case file != "":
			return newKeyInFile(cmd.Context(), a, file, "If this is the key of the nodes, copy the file to each member now, as backup.encryption.key_file.")
		}
		return newKeyInParameter(cmd.Context(), a, parameter, region)
	}
	return cmd
}

func newKeyInDirectory(ctx context.Context, a *cli.App, dir string) error {
	file, err := deployment.BackupKeyFile(ctx, dir)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	if _, err := backupkey.Load(ctx, backupkey.File(file)); err != nil { // a new file would take the earlier keys from the machines
		return cli.Mistake("%w; each machine has one; if all copies are lost, name that path with --file, and then run 'quorumd init NAME --update'", err)
	}
	if err := newKeyInFile(ctx, a, file, "A machine cannot read the new backups until it has the key."); err != nil {
		return err
	}
	script, err := deployment.Command{SayWarningsOf: a.SayWarningsOf}.UpdateCA(ctx, dir)
	if err != nil {
		return fmt.Errorf("the script for the machines lacks the new key: %w; correct that, and run 'quorumd init NAME --update'", err)
	}
	a.UI.Say("Run this command for each machine now:\n    %s", script)
	return nil
}

func newKeyInFile(ctx context.Context, a *cli.App, file, next string) error {
	lock, err := issuer.File(file).Lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	return newKey(ctx, a, backupkey.File(file), next)
}

func newKeyInParameter(ctx context.Context, a *cli.App, name, region string) error {
	if a.Platform().Static() { // SSM's client can contact instance metadata
		return cli.Mistake("--parameter does not work on the platform static: use --dir or --file")
	}
	p, closeClient, err := lifecycle.OpenParameter(ctx, lifecycle.ParameterConfig{Name: name, Region: region, IPv6Only: !cli.HasIPv4()})
	if err != nil {
		return err
	}
	defer closeClient()
	return newKey(ctx, a, access.KeyParameter{Parameter: p, Name: name}, "The agents switch to it with their next snapshot. To switch now, run on a member: quorumd backup now")
}

func newKey(ctx context.Context, a *cli.App, place backupkey.Editable, next string) error {
	keys, err := backupkey.Renew(ctx, place)
	if err != nil {
		return fmt.Errorf("add a backup key: %w", err)
	}
	all := keys.Public()
	if len(all) == 1 {
		a.UI.Say("Created %s with a new key.", cli.Clean(place.String()))
	} else {
		a.UI.Say("Added a new key to %s, which now has %d. Your earlier copies lack it.", cli.Clean(place.String()), len(all))
	}
	a.UI.Say("%s\n%s", deployment.KeepBackupKey, next)
	_, err = fmt.Fprintln(a.UI.Out, all[0])
	return err
}
