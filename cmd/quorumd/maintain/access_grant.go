package maintain

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/etcd/grants"
	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// grantFlags are the flags of quorumd access grant.
type grantFlags struct {
	grants.Grant
	certificate  certificateFlags
	passwordFile string
	yes          bool
}

func grantCommand(a *cli.App) *cobra.Command {
	var f grantFlags
	cmd := &cobra.Command{
		Use:   "grant NAME",
		Short: "Give an application its own keys, and print its certificate",
		Long: `Give an application the keys that begin with some prefixes, and print its certificate with its
key. The command creates the user and the role NAME in etcd. A later grant for NAME replaces
its rights. The same grant again only renews the certificate. Write that one to a new file,
because the shell's > empties the working one even if the command refuses.

The preset kubernetes has /registry/ and the key compact_rev_key, and patroni has /service/.
--prefix replaces the prefix of a preset. No grant reaches quorumd's own keys.

A client of etcd's HTTP gateway, such as Patroni, logs in with a password. --password-file
names the file that has it. If that file is missing, it gets a new one.

The first grant turns etcd's authentication on. The agents, and each name for which a member
has issued a certificate, keep their full access. Add the names of all others with --keep.

The command asks before it turns authentication on, takes a right away, or shares keys between
applications. If it is interrupted, run it again.`,
		Example: `  quorumd access grant billing --prefix /billing/ --write-ca ca.pem > billing.pem
  quorumd access grant reports --prefix /billing/ --read-only > reports.pem
  quorumd access grant shop --prefix /shop/ > shop.new && mv shop.new shop.pem
  quorumd access grant kubernetes --preset kubernetes > kubernetes.pem
  quorumd access grant patroni --preset patroni --password-file password > patroni.pem`,
		Args: cobra.ExactArgs(1),
	}
	flags, preset := cmd.Flags(), &cli.Choice{Allowed: grants.Presets()}
	flags.StringArrayVar(&f.Prefixes, "prefix", nil, "the beginning of the application's keys; can be repeated")
	flags.Var(preset, "preset", "the rights that this program needs")
	// Ignore the error, because it only means that the flag does not exist.
	_ = cmd.RegisterFlagCompletionFunc("preset", cobra.FixedCompletions(preset.Allowed, cobra.ShellCompDirectiveNoFileComp))
	flags.BoolVar(&f.ReadOnly, "read-only", false, "allow no writes")
	flags.StringVar(&f.passwordFile, "password-file", "", "the file with the password for etcd's HTTP gateway")
	flags.StringArrayVar(&f.Keep, "keep", nil, "`NAME` in a certificate that no member has issued; can be repeated")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	f.certificate.addCommon(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f.Name, f.Preset = args[0], preset.Value
		f.certificate.app.Name, f.certificate.app.Gateway = f.Name, f.passwordFile != ""
		return grant(cmd.Context(), a, f)
	}
	return cmd
}

// grant writes the password and the CAs before etcd changes, so that a mistake in a path changes nothing, and
// etcd has no password that is lost.
func grant(ctx context.Context, a *cli.App, f grantFlags) error {
	isNew, err := f.readPassword(a)
	if err == nil {
		err = f.Check()
	}
	if err != nil {
		return cli.UsageError{Err: err}
	}
	var questions []string
	return a.AskAndRequest(ctx, f.yes, cli.NodeChange{
		Check: func(ctx context.Context) ([]string, error) {
			answer, err := askAccess(ctx, a, f.certificate.socket, control.AccessRequest{Grant: &f.Grant, Check: true})
			questions = answer.Questions
			return questions, err
		},
		Ask: func(ctx context.Context) error { return confirmAll(ctx, a, questions, f.yes) },
		Act: func(ctx context.Context) (err error) {
			var issued issuer.Issued
			issues := a.QuietConfig().Certificates.CA != ""
			if issues {
				if issued, err = issue(ctx, a, f.certificate); err == nil {
					err = writeCAs(a, f.certificate, issued)
				}
			}
			if err == nil && isNew {
				if err = durable.WriteFile(f.passwordFile, []byte(f.Password+"\n"), 0o600); err != nil {
					err = fmt.Errorf("--password-file: %w", err)
				}
			}
			if err != nil {
				return err
			}
			answer, err := askAccess(ctx, a, f.certificate.socket, control.AccessRequest{Grant: &f.Grant})
			if err != nil {
				return err
			}
			sayAll(a, answer.Notes)
			if f.passwordFile != "" {
				a.SayClean("It logs in as the user %s, with the password in %s.", f.Name, f.passwordFile)
			}
			if !issues {
				a.UI.Say("The command has written no certificate and no CA, because the agents issue none. Without a password, the common name of your certificate must be %s.", f.Name)
				return nil
			}
			return printIssued(ctx, a, f.certificate, issued)
		},
	})
}

// readPassword reads the file of --password-file, or chooses a new password for it.
func (f *grantFlags) readPassword(a *cli.App) (isNew bool, err error) {
	if f.passwordFile == "" {
		return false, nil
	}
	info, err := os.Stat(f.passwordFile)
	out, isFile := a.UI.Out.(*os.File)
	if isFile && err == nil {
		output, _ := out.Stat() // SameFile returns false after an error
		isFile = os.SameFile(info, output)
	}
	switch {
	case filepath.Clean(f.passwordFile) == filepath.Clean(f.certificate.writeCA), isFile && err == nil:
		return false, errors.New("--password-file must be a file of its own")
	case errors.Is(err, fs.ErrNotExist):
		f.Password = rand.Text()
		return true, nil
	}
	if f.Password, err = certs.NewSecret(f.passwordFile).Read(); err != nil {
		return false, fmt.Errorf("--password-file: %w", err)
	}
	if strings.TrimSpace(f.Password) != f.Password {
		a.SayClean("warning: the password in %s begins or ends with a space, which is part of it. If that is a mistake, remove it, and repeat the grant.", f.passwordFile)
	}
	return false, nil
}
