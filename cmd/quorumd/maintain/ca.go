package maintain

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/cloud-config/deployment"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/lifecycle"
)

func CACommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Create or replace the CA with which the agents issue the certificates",
		Long: `Replace the CA before it expires, after a theft of its key, or to revoke a certificate.

  1. On your own computer, run 'quorumd ca replace'. Outside AWS, then give each machine
     the new file. The members switch to the new CA without a restart.
  2. On a member, run 'quorumd certificate NAME' for each application. Replace its files, and
     restart it, unless you know that it reads them for each connection.
  3. On a member, run 'quorumd ca finish'. It ends the old CA, and restarts each etcd once.
  4. On your own computer, run the command 'quorumd ca forget' that step 3 has printed.
     Outside AWS, then give each machine the file again.

The members accept both CAs until step 3, so you can restart the applications one after
another. 'quorumd ca status' shows what is left.`,
	}
	cmd.AddCommand(caCreateCommand(a), caReplaceCommand(a), caStatusCommand(a), caFinishCommand(a), caForgetCommand(a), caCheckCommand(a))
	return cmd
}

// caPlace has the flags that say where the CA is.
type caPlace struct{ dir, file, parameter, region string }

// String returns the place as the operator has typed it.
func (p caPlace) String() string { return cli.Clean(p.dir + p.file + p.parameter) }

func (p *caPlace) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&p.dir, "dir", "", "the directory that quorumd init --nodes has written")
	flags.StringVar(&p.file, "ca", "", "the file with the CA and its key, for a cluster without such a directory")
	flags.StringVar(&p.parameter, "parameter", "", "the SSM parameter with the CA, for a cluster in AWS")
	flags.StringVar(&p.region, "region", "", "region of --parameter (default: from AWS_REGION or your AWS profile)")
	cmd.MarkFlagsMutuallyExclusive("dir", "ca", "parameter")
}

func caReplaceCommand(a *cli.App) *cobra.Command {
	var place caPlace
	cmd := &cobra.Command{
		Use:   "replace (--dir DIR | --ca FILE | --parameter NAME)",
		Short: "Create a new CA, and let the old one sign it",
		Long: `Create a new CA, let the old one sign it, and store it in place of the old one. The old key
stays in a file next to the new one, or in the history of the SSM parameter.

Each run creates another CA, also if the last replacement is not complete. 'quorumd ca finish'
then ends all earlier CAs together. For --parameter, the command needs AWS credentials that may
describe, read and overwrite the parameter, and use its KMS key.`,
		Example: `  quorumd ca replace --dir etcd
  quorumd ca replace --parameter /quorumd/etcd/ca --region eu-central-1`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return replaceCA(cmd.Context(), a, place) },
	}
	place.addFlags(cmd)
	return cmd
}

func replaceCA(ctx context.Context, a *cli.App, place caPlace) error {
	edit, script, err := editCA(ctx, a, place, func(s issuer.Editable) (issuer.Edit, error) { return issuer.Replace(ctx, s, time.Now()) })
	if errors.Is(err, issuer.ErrTooManyUnfinished) {
		return fmt.Errorf("no CA was created, because %w; complete the last one with the steps that 'quorumd ca status' shows on a member, and then run this command again", err)
	}
	if err != nil {
		return err
	}
	a.UI.Say("Created a new CA, which expires on %s. The old one is kept in %s.", edit.CA.NotAfter.UTC().Format(cli.ExpiryFormat), cli.Clean(edit.Archive))
	a.UI.Say("The id of the new CA is %s.", edit.ID())
	a.UI.Record("ca", edit.ID())
	if !edit.Unfinished.IsZero() {
		a.UI.Say("The replacement of %s was not complete. Its CA now counts as old, too, and so does each certificate from it.", edit.Unfinished.UTC().Format(cli.ExpiryFormat))
	}
	sayHowCAArrives(a, place, script)
	if !edit.Linked {
		a.UI.Say("The old CA has expired, so it could not sign the new one. After the switch, restart each etcd, and each application with the new CA.")
	}
	a.UI.Say("Then give each application a new certificate, and restart it, unless you know that it reads the file for each connection.")
	a.UI.Say("The old CA keeps its access until you run 'quorumd ca finish' on a member.")
	return nil
}

// sayHowCAArrives says how the members get what a command has stored.
func sayHowCAArrives(a *cli.App, place caPlace, script string) {
	switch {
	case place.dir != "":
		a.UI.Say("Run this command for each machine:\n    %s", script)
	case place.file != "":
		a.UI.Say("Copy %s to each member, as the file in certificates.ca. Its agent reads it within a minute.", cli.Clean(place.file))
	default:
		a.UI.Say("The agents read the parameter within a minute.")
	}
}

func caForgetCommand(a *cli.App) *cobra.Command {
	var place caPlace
	cmd := &cobra.Command{
		Use:   "forget CODE (--dir DIR | --ca FILE | --parameter NAME)",
		Short: "Take the old CA out of the directory, file or parameter",
		Long: `Take the certificate of the old CA out of the place in which 'quorumd ca replace' has stored the
new one. Outside AWS, then give each machine the file again. Until then, a new node accepts the
old CA if it reaches no other agent, and the agents warn with OldCAStored.

'quorumd ca finish' prints CODE when all members have ended the old CA.`,
		Example: "  quorumd ca forget 5f3a9c1e --dir etcd",
		Args:    cobra.ExactArgs(1),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		edit, script, err := editCA(ctx, a, place, func(s issuer.Editable) (issuer.Edit, error) { return issuer.ForgetOld(ctx, s, args[0]) })
		switch {
		case errors.Is(err, issuer.ErrWrongCode):
			return cli.Mistake("%w, so nothing was changed. %s has the CA %s, and the keys before it keep their access until 'quorumd ca finish' has named this id. "+
				"Outside AWS, first give each machine the file, for example with the script of quorumd init. Then run 'quorumd ca finish' on a member, and use its code", err, place, edit.ID())
		case err != nil:
			return err
		case !edit.IsReplacement:
			a.UI.Say("Nothing was changed, because the CA in %s has replaced no other.", place)
			return nil
		case edit.Archive == "":
			a.UI.Say("Nothing was changed, because %s no longer has an old CA.", place)
		default:
			a.UI.Say("Took the old CA out of %s, so only the CA %s is left there.", place, edit.ID())
		}
		sayHowCAArrives(a, place, script)
		a.UI.Say("The replacement is complete when no member warns with OldCAStored.")
		return nil
	}
	place.addFlags(cmd)
	return cmd
}

// caCheckCommand is not for operators. The script of quorumd init runs it before it replaces a machine's CA.
func caCheckCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:    "check FILE",
		Short:  "Fail unless the agent of this node would switch to the CA in a file",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			accepted, _, _ := a.QuietConfig().Certificates.Files()
			return issuer.File(args[0]).CheckFor(cmd.Context(), accepted, time.Now())
		},
	}
}

// editCA changes the CA in its place. For a directory, it also writes the files that contain the CA, and
// returns the command that takes them to a machine.
func editCA(ctx context.Context, a *cli.App, place caPlace, change func(issuer.Editable) (issuer.Edit, error)) (edit issuer.Edit, script string, err error) {
	switch {
	case place.dir+place.file+place.parameter == "":
		return edit, "", cli.Mistake("name the place of the CA with --dir, --ca or --parameter, for example --dir etcd")
	case place.region != "" && place.parameter == "":
		return edit, "", cli.Mistake("--region needs --parameter, for example --parameter /quorumd/etcd/ca")
	case place.parameter != "" && a.Platform().Static(): // it can contact instance metadata
		return edit, "", cli.Mistake("--parameter does not work on the platform static: use --dir or --ca")
	case place.parameter != "":
		store, closeClient, err := lifecycle.OpenParameter(ctx, lifecycle.ParameterConfig{Name: place.parameter, Region: place.region, IPv6Only: !cli.HasIPv4()})
		if err != nil {
			return edit, "", err
		}
		defer closeClient()
		edit, err = change(store)
		return edit, "", err
	case place.dir != "":
		if place.file, err = deployment.CAFile(ctx, place.dir); err != nil {
			return edit, "", cli.UsageError{Err: err}
		}
	}
	lock, err := issuer.File(place.file).Lock()
	if err != nil {
		return edit, "", err
	}
	defer lock.Close()
	if edit, err = change(issuer.File(place.file)); err != nil || place.dir == "" {
		return edit, "", err
	}
	if script, err = (deployment.Command{SayWarningsOf: a.SayWarningsOf}).UpdateCA(ctx, place.dir); err != nil {
		return edit, "", fmt.Errorf("%s has changed, but the files for the machines have not: %w; correct that, and write them with 'quorumd init NAME --update'", place.file, err)
	}
	return edit, script, nil
}
