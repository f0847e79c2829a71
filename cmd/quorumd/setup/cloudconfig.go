package setup

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/paths"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model/shell"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/cloud-config/deployment"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// maxConfig is the maximum size of a configuration file in user-data.
const maxConfig = cloudconfig.MaxUserData

func CloudConfigCommand(a *cli.App) *cobra.Command {
	var o cloudconfig.Options
	var ownDir string
	format := &cli.Choice{Allowed: names(cloudconfig.Formats())}
	userData := &cli.Choice{Allowed: names(cloudconfig.UserDataFormats())}
	cmd := &cobra.Command{
		Use:   "cloud-config --format FORMAT",
		Short: "Write user-data, an IAM policy, or a whole group for CloudFormation or Terraform",
		Long: `Write the user-data, the IAM policy or the whole group for new instances. The output
depends only on the flags and the files that they name, not on this machine.

Formats:
  ignition        user-data for Flatcar Container Linux
  butane          the source of this user-data; translate it with 'butane --strict'
  cloud-config    user-data for Flatcar in the older format of coreos-cloudinit
  fcos            user-data for Fedora CoreOS, with etcd as a podman quadlet
  fcos-butane     the source of this user-data; translate it with 'butane --strict'
  cloud-init      user-data for any other systemd Linux with cloud-init
  iam             minimal policy for the role of the instances (JSON)
  cloudformation  a whole group: hooks, launch template with user-data, role,
                  security group, update policy, bucket, KMS key (YAML)
  terraform       the same group for Terraform

Each machine gets the agent, its unit, /etc/quorumd/quorumd.yaml (the file of --config, or
all defaults), and a drop-in that prevents etcd from starting before the agent allows it.
On Flatcar, other services that reboot the machine are masked. On Fedora CoreOS, Zincati
requests the lock from the agent before it reboots. With role: worker in the
configuration, the output contains nothing for etcd.

The formats cloudformation and terraform add what 'quorumd init' sets up, unless the
configuration says otherwise: TLS, a bucket for backups, a KMS key, and a volume that
outlives its instance. For plain user-data, the command says which of these are missing.

Each download needs its SHA-256. Only a file:// URL, which is a file on the new machine,
needs none. Ignition does not support file:// URLs. Only Ignition supports s3:// URLs, which
it reads with the role of the instance. Without --binary-url, the machines download the same
release as this binary. The machines must then have the architecture of this binary.

--own adds your own part of each machine. You can also merge the output into your user data
instead. With cloud-init, make it the last part. 'quorumd docs install add-quorumd-to-your-user-data' shows both ways.

For a new cluster, 'quorumd init' writes a complete deployment.`,
		Example: `  quorumd cloud-config --format ignition --config quorumd.yaml \
    --binary-url https://example.com/quorumd --binary-sha256 "$(sha256sum <quorumd | cut -d' ' -f1)"
  quorumd cloud-config --format cloud-init --binary-present --etcd-present
  quorumd cloud-config --format iam --group etcd --region eu-central-1
  quorumd cloud-config --format cloudformation --user-data fcos --binary-present >etcd.yaml`,
		Args: cobra.NoArgs,
	}
	flags := cmd.Flags()
	flags.VarP(format, "format", "f", "output `format`, see above (required)")
	flags.StringVar(&o.Binary.URL, "binary-url", "", "URL of the agent's binary (https, http, s3 or file; default: the release of this binary)")
	flags.StringVar(&o.Binary.SHA256, "binary-sha256", "", "SHA-256 of the agent's binary, required unless the URL is file://")
	flags.BoolVar(&o.Binary.Present, "binary-present", false, "do not download the agent, because the image has /opt/bin/quorumd (Fedora CoreOS: /usr/local/bin/quorumd)")
	flags.StringVar(&o.Etcd.URL, "etcd-url", "", "cloud-init: URL of etcd's binary or release archive (.tar.gz)")
	flags.StringVar(&o.Etcd.SHA256, "etcd-sha256", "", "cloud-init: SHA-256 of the file at --etcd-url, required unless the URL is file://")
	flags.BoolVar(&o.Etcd.Present, "etcd-present", false, "cloud-init: do not download etcd, because the image has /opt/bin/etcd")
	flags.StringVar(&o.EtcdVersion, "etcd-version", "", "Flatcar, Fedora CoreOS: version of etcd's image (default "+cloudconfig.DefaultEtcdVersion+")")
	flags.StringVar(&o.EtcdImage, "etcd-image", "", "Flatcar, Fedora CoreOS: etcd's image as HOST/PATH[:TAG][@DIGEST], for example in a mirror (default "+cloudconfig.DefaultEtcdImage+")")
	flags.StringVar(&ownDir, "own", "", "`directory` with your part of each machine: the Ignition file own.ign, agent.env, and files/ for /etc/quorumd")
	flags.StringVar(&o.OwnURL, "own-url", "", "URL of a directory (s3, https or http) from which Ignition downloads that part, if it is large; for secrets, use s3")
	flags.Var(userData, "user-data", "cloudformation, terraform: format of the user-data (default ignition)")
	flags.StringVar(&o.Group, "group", "", "iam: name of the Auto Scaling group (required)")
	flags.StringVar(&o.Region, "region", "", "iam: region of the group (default: any)")
	flags.StringVar(&o.Account, "account", "", "iam: AWS account of the group (default: any)")
	for name, c := range map[string]*cli.Choice{"format": format, "user-data": userData} {
		// Ignore the error, because it only means that the flag does not exist.
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(c.Allowed, cobra.ShellCompDirectiveNoFileComp))
	}
	cmd.RunE = func(*cobra.Command, []string) (err error) {
		if format.Value == "" {
			return cli.UsageError{Err: errors.New("--format is required: one of " + strings.Join(format.Allowed, ", "))}
		}
		o.UserData = cloudconfig.Format(userData.Value)
		if flags.Changed("own") {
			if o.Own, err = readOwn(a, ownDir); err != nil {
				return err
			}
		}
		if err := cloudConfig(a, cloudconfig.Format(format.Value), o); err != nil || format.Value == string(cloudconfig.IAM) {
			return err
		}
		return finishOwn(a, ownDir, o)
	}
	return cmd
}

// cloudConfig prints the output for new machines. It uses the configuration file of --config. It
// ignores QUORUMD_CONFIG and the default path, because they configure this machine.
func cloudConfig(a *cli.App, f cloudconfig.Format, o cloudconfig.Options) error {
	if a.ConfigPath != "" {
		data, err := config.ReadFile(a.ConfigPath)
		data = smallfile.UTF8(data) // user data is text in UTF-8
		switch {
		case err != nil:
			return cli.UsageError{Err: err}
		case len(data) > maxConfig:
			return cli.UsageError{Err: fmt.Errorf("%s has %d bytes: user-data can have at most %d", a.ConfigPath, len(data), maxConfig)}
		}
		o.Config, o.ConfigName = append([]byte{}, data...), a.ConfigPath
		a.SayWarningsOf(a.ConfigPath, data)
	}
	if f != cloudconfig.IAM && o.Binary == (cloudconfig.Download{}) && a.Program.ReleaseURL != "" {
		sum, err := ownSum()
		if err != nil {
			return fmt.Errorf("read the checksum of this binary: %w", err)
		}
		o.Binary = cloudconfig.Download{URL: a.Program.ReleaseURL, SHA256: sum}
	}
	out, err := cloudconfig.Render(f, o)
	if mistake := (cloudconfig.Error{}); errors.As(err, &mistake) {
		return cli.UsageError{Err: err}
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", f, err)
	}
	if _, err := a.UI.Out.Write(out); err != nil {
		return err
	}
	for _, note := range o.Notes(f) {
		a.SayClean("%s", note)
	}
	if strings.ContainsAny(o.Group, "*?") {
		a.UI.Say("The policy is for the one group with exactly this name: * and ? in --group are no wildcards.")
	}
	if f == cloudconfig.IAM {
		a.UI.Say("The Describe actions apply to \"*\" because AWS cannot limit them to a resource. The actions\n" +
			"of lifecycle hooks are limited to the group. AWS cannot limit them to the calling instance.")
	}
	return nil
}

// ownSum returns the SHA-256 of this binary.
func ownSum() (string, error) {
	f, err := os.Open("/proc/self/exe")
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return hex.EncodeToString(h.Sum(nil)), err
}

func names(fs []cloudconfig.Format) []string {
	out := make([]string, len(fs))
	for i, f := range fs {
		out[i] = string(f)
	}
	return out
}

// readOwn reads the directory of --own.
func readOwn(a *cli.App, dir string) (cloudconfig.Own, error) {
	own, err := deployment.Command{Say: a.SayClean}.ReadOwn(dir)
	if err == nil && own.IsEmpty() {
		err = fmt.Errorf("%s has nothing for the machines", dir)
	}
	if err != nil {
		return own, cli.UsageError{Err: fmt.Errorf("%w; --own needs a directory with %s, %s or %s/", err, cloudconfig.OwnIgnitionFile, cloudconfig.EnvironmentFile, cloudconfig.OwnFilesDir)}
	}
	file := filepath.Join(dir, cloudconfig.ConfigFile)
	if _, err := os.Stat(file); err == nil && a.ConfigPath == "" {
		a.SayClean("Warning: --own does not read %s: to use it, add --config %s", file, shell.Quote(paths.Whole(file)))
	}
	return own, nil
}

// finishOwn prints the warnings about a valid part. With --own-url, it writes the file to upload.
func finishOwn(a *cli.App, dir string, o cloudconfig.Options) error {
	for _, w := range o.Own.Warnings() {
		a.SayClean("Warning: %s.", w)
	}
	if o.OwnURL == "" {
		return nil
	}
	bundle, err := o.Own.Bundle()
	if err != nil {
		return err
	}
	file, err := deployment.WriteBundle(dir, bundle)
	if err != nil {
		return fmt.Errorf("write %s: %w", file, err)
	}
	if place := bundle.In(o.OwnURL); strings.HasPrefix(place, "s3:") {
		a.SayClean("Before a machine boots, upload your part: %s", shell.Command("aws s3 cp", paths.Whole(file), place))
	} else {
		a.SayClean("Before a machine boots, serve %s at %s", file, place)
		a.SayClean("That URL is in the user data, and needs no login. If your part has a secret, use s3:// instead.")
	}
	return nil
}
