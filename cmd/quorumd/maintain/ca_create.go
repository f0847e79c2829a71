package maintain

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func caCreateCommand(a *cli.App) *cobra.Command {
	var renew, key string
	cmd := &cobra.Command{
		Use:   "create FILE",
		Short: "Create a CA in a new file",
		Long: `Create a CA that lasts for ten years, and write its certificate and its key to a new file.
Each member needs that file as certificates.ca. 'quorumd init' does this on its own.

With --renew and --key, the CA keeps its name and its key, so its certificates stay valid.
FILE then has no key. That is for a CA such as kubeadm's.`,
		Example: `  quorumd ca create ca.pem
  quorumd ca create ca.new --renew ca.crt --key ca.key`,
		Args: cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&renew, "renew", "", "the file with the certificate of a CA that is to last longer")
	cmd.Flags().StringVar(&key, "key", "", "the file with the key of that CA")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		switch {
		case (renew == "") != (key == ""):
			return cli.Mistake("--renew and --key need each other, for example --renew ca.crt --key ca.key")
		case renew != "":
			return renewCA(a, args[0], renew, key)
		}
		text, expires, err := issuer.NewOwnCA(time.Now())
		if err == nil {
			err = createFile(args[0], []byte(text), 0o600)
		}
		if err != nil {
			return err
		}
		a.UI.Say("Created a CA in %s, which expires on %s.", cli.Clean(args[0]), expires.UTC().Format(cli.ExpiryFormat))
		a.UI.Say("The file has the CA's key, which gives full access to etcd, so keep it secret.")
		return nil
	}
	return cmd
}

func renewCA(a *cli.App, path, certFile, keyFile string) error {
	text := ""
	for _, file := range []string{certFile, keyFile} {
		data, err := smallfile.Read(file, smallfile.MaxText)
		if err != nil {
			return cli.UsageError{Err: err}
		}
		if text += string(smallfile.UTF8(data)) + "\n"; certFile == keyFile {
			break
		}
	}
	cas, expires, err := issuer.Extend(text, time.Now())
	if err != nil {
		return cli.Mistake("cannot renew the CA in %s with %s: %w", certFile, keyFile, err)
	}
	if err := createFile(path, cas, 0o644); err != nil {
		return err
	}
	a.UI.Say("Wrote %s, in which the CA of %s expires on %s.", cli.Clean(path), cli.Clean(certFile), expires.UTC().Format(cli.ExpiryFormat))
	return nil
}

// createFile never replaces a file, because that can have the only copy of a key.
func createFile(path string, data []byte, perm os.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if errors.Is(err, fs.ErrExist) {
		return cli.Mistake("%s exists, so nothing was changed: choose another name; for a cluster that uses this CA, run: quorumd ca replace", path)
	}
	if err != nil {
		return fmt.Errorf("create the CA's file: %w", err)
	}
	if err = errors.Join(f.Close(), durable.WriteFile(path, data, perm)); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", path, err), os.Remove(path))
	}
	return nil
}
