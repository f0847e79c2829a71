package maintain

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/etcd/grants"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/rollback"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/lifecycle"
)

// certificateFlags are the flags of quorumd certificate.
type certificateFlags struct {
	app                                        issuer.Application
	parameter, region, caFile, writeCA, socket string
	fullAccess                                 bool
}

// addCommon adds the flags that quorumd access grant has, too.
func (f *certificateFlags) addCommon(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&f.app.Life, "lifetime", 365*24*time.Hour, "how long the certificate is valid")
	cmd.Flags().StringVar(&f.writeCA, "write-ca", "", "also write the CAs that the application must trust to this file")
	cli.SocketFlag(cmd, &f.socket)
}

func (f certificateFlags) onMember() bool { return f.parameter+f.caFile == "" }

func CertificateCommand(a *cli.App) *cobra.Command {
	var f certificateFlags
	var forget, node bool
	cmd := &cobra.Command{
		Use:   "certificate NAME",
		Short: "Issue a certificate for an application that connects to etcd",
		Long: `Issue a certificate for an application that connects to etcd, and print it with its key. Run
the command on a member. With --parameter, it runs on any machine that may read the SSM
parameter with the CA. With --ca, it runs on any machine that has the CA in a file. If the output
is a file, it gets the mode 0600.

NAME is the common name of the certificate. If etcd's authentication is on, NAME is also the
user. Clients of etcd's HTTP gateway, such as Patroni, then need --gateway and a password. The
application must also trust the CAs that --write-ca writes.

Without authentication, each certificate has full access. So a member then refuses a second
name: use 'quorumd access grant', or add --full-access. With authentication, the name root needs
that flag, too, and only a new CA ends its access.

To renew a certificate, issue it again, into a new file. NAME keeps its rights. On a member, the
command saves its date in etcd, and 'quorumd status' warns before that date. The warning ends
with a new certificate for NAME, or with --forget.

With --node instead of NAME, the command replaces the certificates of this node's etcd with
ones that last as long as the CA, or for --lifetime, because nothing renews them without the
agent. 'quorumd uninstall' includes this step. The agent must be stopped.`,
		Example: `  quorumd certificate billing --write-ca ca.pem > billing.pem
  quorumd certificate billing --lifetime 720h > billing.new && mv billing.new billing.pem
  quorumd certificate billing --parameter /quorumd/etcd/ca --region eu-central-1 > billing.pem
  quorumd certificate billing --ca etcd/ca.pem > billing.pem
  quorumd certificate patroni --gateway > patroni.pem
  quorumd certificate workers --full-access > workers.pem
  quorumd certificate --node
  etcdctl --cacert ca.pem --cert billing.pem --key billing.pem get key`,
		Args: func(cmd *cobra.Command, args []string) error {
			if node && len(args) > 0 {
				return cli.Mistake("--node issues the certificates of this node: omit the name %q", args[0])
			}
			if node {
				return nil
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&f.fullAccess, "full-access", false, "let NAME do everything, also next to other applications")
	flags.BoolVar(&f.app.Gateway, "gateway", false, "omit the common name, as etcd's HTTP gateway requires")
	flags.StringVar(&f.parameter, "parameter", "", "the SSM parameter with the CA, on a machine that is not a member")
	flags.StringVar(&f.region, "region", "", "region of --parameter (default: from AWS_REGION or your AWS profile)")
	flags.StringVar(&f.caFile, "ca", "", "the file with the CA and its key, on a machine that is not a member")
	flags.BoolVar(&forget, "forget", false, "issue nothing, and stop warning about the certificate of NAME")
	flags.BoolVar(&node, "node", false, "give etcd on this node long-lived certificates, when you uninstall the agent")
	f.addCommon(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if node {
			return certifyNode(cmd.Context(), a, flags, f.app.Life)
		}
		f.app.Name = args[0]
		if !forget {
			return printCertificate(cmd.Context(), a, f)
		}
		for _, name := range []string{"lifetime", "gateway", "full-access", "write-ca", "parameter", "region", "ca"} {
			if flags.Changed(name) {
				return cli.Mistake("--forget issues no certificate, and runs only on a member: omit --%s", name)
			}
		}
		if err := noteCertificate(cmd.Context(), a, f.socket, control.Certificate{Name: f.app.Name, Forget: true}); err != nil {
			return err
		}
		a.UI.Say("The agents no longer warn about the certificate of %s. It stays valid until it expires.", cli.Clean(f.app.Name))
		return nil
	}
	return cmd
}

// printCertificate issues and prints a certificate.
func printCertificate(ctx context.Context, a *cli.App, f certificateFlags) error {
	if f.fullAccess && !f.onMember() {
		return cli.Mistake("--full-access needs the agent of a member: omit it, or omit --ca and --parameter")
	}
	issued, err := issue(ctx, a, f)
	if err == nil {
		err = writeCAs(a, f, issued)
	}
	if err == nil && f.onMember() {
		err = admit(ctx, a, f)
	}
	if err != nil {
		return err
	}
	return printIssued(ctx, a, f, issued)
}

// admit lets the agent refuse a further name. The command also works without an agent, as after an uninstall.
func admit(ctx context.Context, a *cli.App, f certificateFlags) error {
	answer, err := askAccess(ctx, a, f.socket, control.AccessRequest{Admit: &grants.Admission{Name: f.app.Name, Gateway: f.app.Gateway, FullAccess: f.fullAccess}})
	if errors.Is(err, peer.ErrUnreachable) || errors.Is(err, control.ErrNoAccess) {
		return nil
	}
	sayAll(a, answer.Notes)
	return err
}

func writeCAs(a *cli.App, f certificateFlags, issued issuer.Issued) error {
	if f.writeCA == "" {
		return nil
	}
	if err := os.WriteFile(f.writeCA, trustedCAs(a, f, issued), 0o644); err != nil {
		return fmt.Errorf("--write-ca: %w", err)
	}
	return nil
}

// printIssued saves the date last, because a saved date ends the warning about the certificate that is still in use.
func printIssued(ctx context.Context, a *cli.App, f certificateFlags, issued issuer.Issued) error {
	if err := a.UI.WriteSecret(issued.Pair); err != nil {
		return err
	}
	a.UI.Say("The certificate expires on %s.", issued.Expires.UTC().Format(cli.ExpiryFormat))
	if len(issued.OldCAs) > 0 {
		a.UI.Say("Restart the application with the new files, unless you know that it reads them for each connection.")
	}
	if !f.onMember() {
		a.UI.Say("quorumd will not warn before that date, because it knows only the certificates that are issued on a member without --parameter or --ca.")
		return nil
	}
	warn := issued.Expires.Add(-min(warnBeforeExpiry, time.Until(issued.Expires)/3))
	// The certificate works without its date, and an operator may need it while etcd is down.
	if err := noteCertificate(ctx, a, f.socket, control.Certificate{Name: f.app.Name, Warn: warn, Expires: issued.Expires, CA: issued.CA, Gateway: f.app.Gateway}); err != nil {
		a.UI.Say("quorumd will not warn before that date: %s", cli.Clean(err.Error()))
		return nil
	}
	a.UI.Say("'quorumd status' warns from %s on.", warn.UTC().Format(cli.ExpiryFormat))
	return nil
}

// trustedCAs returns the CAs that an application must trust. They include a replaced CA until this member has
// ended it, because the operator can go back to it.
func trustedCAs(a *cli.App, f certificateFlags, issued issuer.Issued) []byte {
	old := issued.OldCAs
	if f.onMember() {
		file, _, _ := a.QuietConfig().Certificates.Files()
		accepted, _ := os.ReadFile(file) // without the file, no CA counts as ended
		old = issued.OldCAsOf(accepted)
	}
	if len(old) > 0 {
		a.UI.Say("%s also has the old CA, because a member can still need it. After a theft of the old key, write it again when the replacement is complete.", f.writeCA)
	}
	return slices.Concat(issued.CAs, old)
}

// warnBeforeExpiry is how long the agents warn before the certificate of an application expires. For
// a short lifetime, they warn during its last third.
const warnBeforeExpiry = 30 * 24 * time.Hour

func issue(ctx context.Context, a *cli.App, f certificateFlags) (issuer.Issued, error) {
	switch {
	case f.app.Life <= 0:
		return issuer.Issued{}, cli.Mistake("invalid --lifetime %s: must be positive, such as 720h", f.app.Life)
	case f.caFile != "" && f.parameter+f.region != "":
		return issuer.Issued{}, cli.Mistake("--ca cannot be used together with --parameter or --region")
	case f.caFile != "":
		return issueFromFile(ctx, f.caFile, f)
	case f.parameter != "" && a.Platform().Static(): // it can contact instance metadata
		return issuer.Issued{}, cli.Mistake("--parameter does not work on the platform static: omit it, or name the file with the CA with --ca")
	case f.parameter != "":
		return daemon.ClientCertificateFrom(ctx, lifecycle.ParameterConfig{Name: f.parameter, Region: f.region, IPv6Only: !cli.HasIPv4()}, f.app)
	case f.region != "":
		return issuer.Issued{}, cli.Mistake("--region needs --parameter, for example --parameter /quorumd/etcd/ca")
	}
	cfg, _, err := a.LoadConfig()
	if err != nil {
		return issuer.Issued{}, err
	}
	const notSet = "the agents issue no certificates: certificates.ca is not set; if this machine is not a member, name the file with the CA with --ca"
	switch ca, static := cfg.Certificates.CA, cfg.Platform.Static(); {
	case ca == "" && static:
		return issuer.Issued{}, cli.Mistake(notSet)
	case ca == "":
		return issuer.Issued{}, cli.Mistake(notSet + ", or its SSM parameter, for example --parameter /quorumd/etcd/ca")
	case static:
		if err := rollback.CheckNotOutdated(cfg.StateDir, ca); err != nil {
			return issuer.Issued{}, err
		}
		return issueFromFile(ctx, ca, f)
	default:
		return daemon.ClientCertificate(ctx, ca, f.app)
	}
}

// issueFromFile issues a certificate with the CA in a file. --write-ca must not name that file, because
// the CA's key would be lost.
func issueFromFile(ctx context.Context, file string, f certificateFlags) (issuer.Issued, error) {
	source, _ := os.Stat(file) // the issuer reports a file that cannot be read
	if target, err := os.Stat(f.writeCA); err == nil && os.SameFile(source, target) {
		return issuer.Issued{}, cli.Mistake("--write-ca would overwrite the key of the CA in %s: choose another file", file)
	}
	return issuer.ClientCertificate(ctx, issuer.File(file), f.app, time.Now())
}

func noteCertificate(ctx context.Context, a *cli.App, socket string, c control.Certificate) error {
	path := a.ControlPath(socket)
	return cli.ExplainUnreachable(path, control.NewClient(path).NoteCertificate(ctx, c))
}

// certifyNode runs quorumd certificate --node.
func certifyNode(ctx context.Context, a *cli.App, flags *pflag.FlagSet, life time.Duration) error {
	for _, name := range []string{"gateway", "full-access", "write-ca", "parameter", "region", "ca", "forget"} {
		if flags.Changed(name) {
			return cli.Mistake("--node takes the CA and the names from quorumd.yaml: omit --%s", name)
		}
	}
	if !flags.Changed("lifetime") {
		life = issuer.UntilCAExpires
	}
	if life <= 0 {
		return cli.Mistake("invalid --lifetime %s: must be positive, such as 720h", life)
	}
	cfg, _, err := a.LoadConfig()
	if err != nil {
		return err
	}
	if cfg.Certificates.CA == "" {
		a.UI.Say("Nothing was changed, because the agent issues no certificates on this node: certificates.ca is not set.")
		return nil
	}
	expires, err := daemon.NodeCertificates(ctx, cfg, life)
	if errors.Is(err, record.ErrLocked) {
		return errors.New("the agent runs, and would replace these certificates, so nothing was changed; " +
			"to remove the agent, run: quorumd uninstall")
	}
	if err != nil {
		return err
	}
	a.UI.Say("etcd's certificates in %s are valid until %s. etcd uses them without a restart.", cfg.Certificates.Dir, expires.UTC().Format(cli.ExpiryFormat))
	a.UI.Say("Without the agent, nothing renews them, and nothing warns before that date.")
	return nil
}
