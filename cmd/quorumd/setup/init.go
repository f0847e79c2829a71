// Package setup has the commands that write a deployment, or add quorumd to a machine or remove it, such as init,
// setup-kubeadm and uninstall.
package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/cloud-config/deployment"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

const initHelp = `Write a directory with everything that a cluster for production needs. Then print the commands
that deploy it.

With --nodes, the cluster runs on your own machines, and init sends no request. The directory has
a new CA, a script for a running Debian or Ubuntu, and Ignition files for Flatcar and Fedora
CoreOS. Its settings can go into Git. Keep its subdirectory secrets/ in a safe place, because it
has the keys of the CA and of the backups. --from rebuilds a lost directory. The cluster has TLS,
encrypted backups, compaction, comparisons of the data and automatic defragmentation.

With --vpc, the cluster runs in AWS. The directory has quorumd.yaml, the agent's binary, and a
Terraform module or CloudFormation templates.

That cluster has TLS, backups in a versioned bucket, a DNS name in a private zone, encrypted
gp3 disks, compaction, corruption checks and automatic defragmentation. etcd has a volume
of its own, which outlives a lost instance. Clients and monitoring get security groups to
attach. The deployment fails unless all members run its template, and you can then repeat it.

init changes nothing in AWS. It uses your AWS credentials to check the network, and to find
the current image of the system. The subnets must reach the APIs of AWS, etcd's registry
and the update servers of the system, for example through a NAT gateway. init refuses what
cannot work, and warns if it cannot be sure.

In both cases, monitoring/ has the scrape jobs and the alerts for Prometheus, and a dashboard.
Each node also gets what you add to the directory: your Ignition file own.ign, the agent's
variables in agent.env, and files/ for /etc/quorumd. 'quorumd docs install add-your-own-files' has examples.

The agent's binary decides the architecture of the nodes, and init prints it. For arm64, run
'GOARCH=arm64 make build', and add --binary bin/quorumd-linux-arm64. A cluster in AWS cannot
change its architecture later.

To change the cluster later, edit quorumd.yaml in the directory or choose other flags, run
init with --update, and deploy again. An update keeps each setting that you do not name.
In AWS, it adds etcd.volume to a quorumd.yaml that lacks this key, or says why it does not.`

func InitCommand(a *cli.App) *cobra.Command {
	o := deployment.Options{Executable: a.Program.Executable}
	format := &cli.Choice{Value: string(cloudconfig.Terraform), Allowed: names([]cloudconfig.Format{cloudconfig.Terraform, cloudconfig.CloudFormation})}
	system := &cli.Choice{Value: string(cloudconfig.SystemFlatcar), Allowed: []string{string(cloudconfig.SystemFlatcar), string(cloudconfig.SystemFCOS)}}
	cmd := &cobra.Command{
		Use:   "init NAME (--nodes NODE,NODE,NODE | --vpc VPC --subnets SUBNET,SUBNET,SUBNET)",
		Short: "Write the deployment of a new cluster for production",
		Long:  initHelp,
		Example: `  quorumd init etcd --nodes etcd-a=10.0.0.1,etcd-b=10.0.0.2,etcd-c=10.0.0.3
  quorumd init etcd --nodes db1.example.com,db2.example.com,db3.example.com
  quorumd init etcd --vpc vpc-0123abcd --subnets subnet-0123abcd,subnet-1234abcd,subnet-2345abcd
  quorumd init etcd --vpc ... --subnets ... --format cloudformation --system fcos --key-pair ops
  quorumd init etcd --update --size 5
  quorumd init etcd --update --binary bin/quorumd-linux-arm64`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 && cmd.Flags().Changed("nodes") {
				return fmt.Errorf("init has the further argument %q: write the list of --nodes without spaces, or put it in quotes", args[1])
			}
			if len(args) != 1 {
				return errors.New("init needs exactly one argument, which is the cluster's name, for example: quorumd init etcd")
			}
			return nil
		},
	}
	d, flags := &o.Given, cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&d.VPC, "vpc", "", "id of the VPC (required without --nodes)")
	flags.StringSliceVar(&d.Subnets, "subnets", nil, "ids of subnets in at least three availability zones (required without --nodes)")
	flags.StringVar(&d.Region, "region", "", "region of the VPC (default: from AWS_REGION or your AWS profile)")
	flags.VarP(format, "format", "f", "the tool that deploys the cluster")
	flags.Var(system, "system", "Flatcar Container Linux or Fedora CoreOS")
	flags.StringVar(&o.Dir, "dir", "", "the directory to write (default: NAME)")
	flags.StringVar(&d.Image, "image", "", "id of the first image (default: the newest stable image of the system)")
	flags.StringVar(&d.Zone, "zone", "", "id of an existing Route 53 zone (default: create a private zone)")
	flags.StringVar(&d.DNSName, "dns-name", "", "the name for clients (default: NAME.quorumd.internal, or NAME in --zone)")
	flags.StringVar(&o.From, "from", "", "rebuild a lost directory of --nodes from `DIR`, which is /etc/quorumd of a machine, or a copy of it")
	flags.BoolVar(&o.Update, "update", false, "write the templates of an existing directory again; the flags below can change")
	flags.BoolVar(&o.EncryptBackups, "encrypt-backups", false, "encrypt the backups on the nodes, with a key that no user data has (default with --nodes: a key that the files for Ignition have)")
	flags.IntVar(&d.Size, "size", 3, "number of members: 3, 5 or 7")
	flags.StringVar(&d.InstanceType, "instance-type", "", "type of the instances, with Nitro (default: m7i.large, or m7g.large for arm64)")
	flags.IntVar(&d.DiskGiB, "disk-size", 50, "GiB of each instance's encrypted gp3 root volume")
	flags.IntVar(&d.DataDiskGiB, "data-disk-size", 0, "GiB of etcd's volume, or of the one that your own.ign mounts (default: 20, or more with a larger etcd.quota)")
	flags.BoolVar(&d.SessionManager, "session-manager", false, "let operators log in with Session Manager (default: on for flatcar)")
	flags.StringVar(&d.KeyPair, "key-pair", "", "name of an EC2 key pair for SSH (required for fcos)")
	flags.StringVar(&o.Binary, "binary", "", "file of the agent's binary, which the deployment uploads (default: this binary; on macOS, quorumd-linux-amd64 next to it)")
	flags.StringVar(&d.BinaryURL, "binary-url", "", "URL of the agent's binary (https, http or s3), instead of an upload")
	flags.StringVar(&d.BinarySHA256, "binary-sha256", "", "SHA-256 of the file at --binary-url")
	flags.StringVar(&d.EtcdVersion, "etcd-version", "", "version of etcd (default "+cloudconfig.DefaultEtcdVersion+")")
	flags.StringVar(&d.EtcdImage, "etcd-image", "", "etcd's image in a mirror, or with a digest")
	flags.StringArrayVar(&o.Machines.Nodes, "nodes", nil, "`LIST` of all machines of a cluster outside AWS, each as HOST or NAME=HOST, with commas between them")
	flags.StringVar(&o.SSHKeyFile, "ssh-key", "", "with --nodes: file with the public keys that Ignition gives to the user core")
	flags.StringVar(&o.Machines.EtcdURL, "etcd-url", "", "with --nodes: URL of etcd's archive for the script (default: etcd's release on GitHub)")
	flags.StringVar(&o.Machines.EtcdSHA256, "etcd-sha256", "", "SHA-256 of the file at --etcd-url")
	for name, c := range map[string]*cli.Choice{"format": format, "system": system} {
		// Ignore the error, because it only means that the flag does not exist.
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(c.Allowed, cobra.ShellCompDirectiveNoFileComp))
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		d.Name, d.Format, d.System = args[0], cloudconfig.Format(format.Value), cloudconfig.System(system.Value)
		flags.Visit(func(f *pflag.Flag) { o.Changed = append(o.Changed, f.Name) })
		o.Changed = slices.DeleteFunc(o.Changed, func(flag string) bool { return flag == "output" }) // it is no setting
		o.Dir = filepath.Clean(cmp.Or(o.Dir, d.Name))
		return runInit(cmd.Context(), a, o)
	}
	return cmd
}

func runInit(ctx context.Context, a *cli.App, o deployment.Options) error {
	err := deployment.Command{Out: a.UI.Out, Say: a.SayClean, SayWarningsOf: a.SayWarningsOf}.Run(ctx, o)
	if errors.As(err, new(deployment.UsageError)) {
		return cli.UsageError{Err: err}
	}
	return err
}
