package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/issuer"
	"github.com/quorumd/quorumd/cmd/quorumd/internal/deployment"
	"github.com/quorumd/quorumd/lifecycle"
)

func (a *app) caCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Replace the CA with which the agents issue the certificates",
		Long: `Replace the CA before it expires, after a theft of its key, or to revoke a certificate.

  1. On your own computer, run 'quorumd ca replace'. Outside AWS, then give each machine
     the new file. The members switch to the new CA without a restart.
  2. On a member, run 'quorumd certificate NAME' for each application, and replace its files.
  3. On a member, run 'quorumd ca finish'. It ends the old CA, and restarts each etcd once.
  4. On your own computer, run the command 'quorumd ca forget' that step 3 has printed.

The old CA signs the new one, so an application that has loaded only the old CA keeps
working until that CA expires. You can repeat each command. 'quorumd ca status' shows
what is left.`,
	}
	cmd.AddCommand(a.caReplaceCommand(), a.caStatusCommand(), a.caFinishCommand(), a.caForgetCommand())
	return cmd
}

// caPlace has the flags that say where the CA is.
type caPlace struct{ dir, file, parameter, region string }

func (p *caPlace) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&p.dir, "dir", "", "the directory that quorumd init --nodes has written")
	flags.StringVar(&p.file, "ca", "", "the file with the CA and its key, for a cluster without such a directory")
	flags.StringVar(&p.parameter, "parameter", "", "the SSM parameter with the CA, for a cluster in AWS")
	flags.StringVar(&p.region, "region", "", "region of --parameter (default: from AWS_REGION or your AWS profile)")
	cmd.MarkFlagsMutuallyExclusive("dir", "ca", "parameter")
}

func (a *app) caReplaceCommand() *cobra.Command {
	var place caPlace
	cmd := &cobra.Command{
		Use:   "replace (--dir DIR | --ca FILE | --parameter NAME)",
		Short: "Create a new CA, and let the old one sign it",
		Long: `Create a new CA, let the old one sign it, and store it in place of the old one. The old key
stays in a file next to the new one, or in the history of the SSM parameter.

The command changes nothing while the last replacement is not complete. For --parameter, it
needs AWS credentials that may describe, read and overwrite the parameter, and use its KMS key.`,
		Example: `  quorumd ca replace --dir etcd
  quorumd ca replace --parameter /quorumd/etcd/ca --region eu-central-1`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.replaceCA(cmd.Context(), place) },
	}
	place.addFlags(cmd)
	return cmd
}

func (a *app) replaceCA(ctx context.Context, place caPlace) error {
	edit, script, err := a.editCA(ctx, place, func(s issuer.Editable) (issuer.Edit, error) { return issuer.Replace(ctx, s, time.Now()) })
	if err != nil {
		return err
	}
	if edit.Archive == "" {
		a.ui.say("No further CA was created, because the last replacement is not complete. It ends with 'quorumd ca forget'.")
	} else {
		a.ui.say("Created a new CA, which expires on %s. The old one is kept in %s.", edit.CA.NotAfter.UTC().Format(expiryFormat), clean(edit.Archive))
	}
	switch {
	case place.dir != "":
		a.ui.say("Run this command for each machine:\n    %s", script)
	case place.file != "":
		a.ui.say("Copy %s to each member, as the file in certificates.ca. Its agent switches to the new CA within a minute.", clean(place.file))
	default:
		a.ui.say("The agents switch to the new CA within a minute.")
	}
	if !edit.Linked {
		a.ui.say("The old CA has expired, so it could not sign the new one. After the switch, restart each etcd, and each application with the new CA.")
	}
	a.ui.say("Then give each application a new certificate, and run 'quorumd ca finish' on a member.")
	return nil
}

func (a *app) caForgetCommand() *cobra.Command {
	var place caPlace
	cmd := &cobra.Command{
		Use:   "forget CODE (--dir DIR | --ca FILE | --parameter NAME)",
		Short: "Take the old CA out of the directory, file or parameter",
		Long: `Take the certificate of the old CA out of the place in which 'quorumd ca replace' has stored the
new one. Until then, a new node accepts the old CA if it reaches no other agent.

'quorumd ca finish' prints CODE when all members have ended the old CA.`,
		Example: "  quorumd ca forget 5f3a9c1e --dir etcd",
		Args:    cobra.ExactArgs(1),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		edit, _, err := a.editCA(ctx, place, func(s issuer.Editable) (issuer.Edit, error) { return issuer.ForgetOld(ctx, s, args[0]) })
		switch {
		case errors.Is(err, issuer.ErrWrongCode):
			return mistake("%w: run 'quorumd ca finish' on a member of this cluster, and use the code that it prints", err)
		case err != nil:
			return err
		case edit.Archive == "":
			a.ui.say("This place has no old CA, so no replacement is under way there.")
		default:
			a.ui.say("The replacement is complete. New nodes get only the new CA.")
		}
		return nil
	}
	place.addFlags(cmd)
	return cmd
}

// editCA changes the CA in its place. For a directory, it also writes the files that contain the CA, and
// returns the command that takes them to a machine.
func (a *app) editCA(ctx context.Context, place caPlace, change func(issuer.Editable) (issuer.Edit, error)) (edit issuer.Edit, script string, err error) {
	switch {
	case place.dir+place.file+place.parameter == "":
		return edit, "", mistake("name the place of the CA with --dir, --ca or --parameter, for example --dir etcd")
	case place.region != "" && place.parameter == "":
		return edit, "", mistake("--region needs --parameter, for example --parameter /quorumd/etcd/ca")
	case place.parameter != "" && a.platform().Static(): // it can contact instance metadata
		return edit, "", mistake("--parameter does not work on the platform static: use --dir or --ca")
	case place.parameter != "":
		store, closeClient, err := lifecycle.OpenParameter(ctx, lifecycle.ParameterConfig{Name: place.parameter, Region: place.region, IPv6Only: !hasIPv4()})
		if err != nil {
			return edit, "", err
		}
		defer closeClient()
		edit, err = change(store)
		return edit, "", err
	case place.dir != "":
		if place.file, err = deployment.CAFile(place.dir); err != nil {
			return edit, "", usageError{err}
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
	if script, err = (deployment.Command{SayWarningsOf: a.sayWarningsOf, OwnSum: ownSum}).UpdateCA(ctx, place.dir); err != nil {
		return edit, "", fmt.Errorf("%s has changed, but the files for the machines have not: %w; correct that, and run this command again", place.file, err)
	}
	return edit, script, nil
}
