package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/shell"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

const initHelp = `Write a directory with everything that a cluster for production needs: quorumd.yaml, the
agent's binary, and a Terraform module or CloudFormation templates. Then print the commands
that deploy it.

The cluster has TLS, backups in a versioned bucket, a DNS name in a private zone, encrypted
gp3 disks, compaction, corruption checks and automatic defragmentation. Clients and
monitoring get security groups to attach. The deployment fails if etcd does not form, and
you can then repeat it.

init changes nothing in AWS. It uses your AWS credentials to check the network, and to find
the current image of the system. The subnets must reach the APIs of AWS, etcd's registry
and the update servers of the system, for example through a NAT gateway.

To change the cluster later, edit quorumd.yaml in the directory or choose other flags, run
init with --update, and deploy again. An update keeps each setting that you do not name.`

// initOptions contains the flags of quorumd init.
type initOptions struct {
	// given has the values of the flags, or their defaults.
	given       cloudconfig.Deployment
	dir, binary string
	update      bool
	// changed contains the names of the flags on the command line.
	changed []string
}

func (a *app) initCommand() *cobra.Command {
	var o initOptions
	format := &choice{string(cloudconfig.Terraform), names([]cloudconfig.Format{cloudconfig.Terraform, cloudconfig.CloudFormation})}
	system := &choice{string(cloudconfig.SystemFlatcar), []string{string(cloudconfig.SystemFlatcar), string(cloudconfig.SystemFCOS)}}
	cmd := &cobra.Command{
		Use:   "init NAME --vpc VPC --subnets SUBNET,SUBNET,SUBNET",
		Short: "Write the deployment of a new cluster for production",
		Long:  initHelp,
		Example: `  quorumd init etcd --vpc vpc-0123abcd --subnets subnet-0123abcd,subnet-1234abcd,subnet-2345abcd
  quorumd init etcd --vpc ... --subnets ... --format cloudformation --system fcos --key-pair ops
  quorumd init etcd --update --size 5
  quorumd init etcd --update --binary bin/quorumd`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("init needs exactly one argument, which is the cluster's name, for example: quorumd init etcd")
			}
			return nil
		},
	}
	d, flags := &o.given, cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&d.VPC, "vpc", "", "id of the VPC (required)")
	flags.StringSliceVar(&d.Subnets, "subnets", nil, "ids of subnets in at least three availability zones (required)")
	flags.StringVar(&d.Region, "region", "", "region of the VPC (default: from AWS_REGION or your AWS profile)")
	flags.VarP(format, "format", "f", "the tool that deploys the cluster")
	flags.Var(system, "system", "Flatcar Container Linux or Fedora CoreOS")
	flags.StringVar(&o.dir, "dir", "", "the directory to write (default: NAME)")
	flags.StringVar(&d.Image, "image", "", "id of the first image (default: the newest stable image of the system)")
	flags.StringVar(&d.Zone, "zone", "", "id of an existing Route 53 zone (default: create a private zone)")
	flags.StringVar(&d.DNSName, "dns-name", "", "the name for clients (default: NAME.quorumd.internal, or NAME in --zone)")
	flags.BoolVar(&o.update, "update", false, "write the templates of an existing directory again; the flags below can change")
	flags.IntVar(&d.Size, "size", 3, "number of members: 3, 5 or 7")
	flags.StringVar(&d.InstanceType, "instance-type", "", "type of the instances (default: m7i.large, or m7g.large for arm64)")
	flags.IntVar(&d.DiskGiB, "disk-size", 50, "GiB of each instance's encrypted gp3 volume")
	flags.BoolVar(&d.SessionManager, "session-manager", false, "let operators log in with Session Manager (default: on for flatcar)")
	flags.StringVar(&d.KeyPair, "key-pair", "", "name of an EC2 key pair for SSH (required for fcos)")
	flags.StringVar(&o.binary, "binary", "", "file of the agent's binary, which the deployment uploads (default: this binary)")
	flags.StringVar(&d.BinaryURL, "binary-url", "", "URL of the agent's binary (https, http or s3), instead of an upload")
	flags.StringVar(&d.BinarySHA256, "binary-sha256", "", "SHA-256 of the file at --binary-url")
	flags.StringVar(&d.EtcdVersion, "etcd-version", "", "version of etcd's image (default "+cloudconfig.DefaultEtcdVersion+")")
	flags.StringVar(&d.EtcdImage, "etcd-image", "", "etcd's image in a mirror, or with a digest")
	for name, c := range map[string]*choice{"format": format, "system": system} {
		// Ignore the error, because it only means that the flag does not exist.
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(c.allowed, cobra.ShellCompDirectiveNoFileComp))
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		d.Name, d.Format, d.System = args[0], cloudconfig.Format(format.value), cloudconfig.System(system.value)
		flags.Visit(func(f *pflag.Flag) { o.changed = append(o.changed, f.Name) })
		o.dir = filepath.Clean(cmp.Or(o.dir, d.Name))
		if err := o.checkFlags(); err != nil {
			return usageError{err}
		}
		if o.update {
			return a.updateDeployment(cmd.Context(), o)
		}
		return a.newDeployment(cmd.Context(), o)
	}
	return cmd
}

func (o initOptions) has(flag string) bool { return slices.Contains(o.changed, flag) }

func (o initOptions) checkFlags() error {
	switch {
	case o.has("config"):
		return errors.New("init does not use --config: edit the quorumd.yaml that init writes, and run init again with --update")
	case o.has("binary") && o.given.BinaryURL != "":
		return errors.New("--binary cannot be used together with --binary-url")
	case (o.given.BinaryURL == "") != (o.given.BinarySHA256 == ""):
		return errors.New("--binary-url and --binary-sha256 must be used together")
	}
	return nil
}

// newDeployment writes a new directory. It reports each mistake that it can find without AWS before
// it sends a request.
func (a *app) newDeployment(ctx context.Context, o initOptions) error {
	d := o.given
	if !o.has("session-manager") {
		d.SessionManager = d.System == cloudconfig.SystemFlatcar
	}
	var b agentBinary
	if d.BinaryURL == "" {
		var err error
		if b, err = readAgentBinary(o.binary); err != nil {
			return usageError{err}
		}
		d.BinarySHA256 = b.sum
	}
	if err := errors.Join(d.Check(), checkNewDirectory(o.dir)); err != nil {
		return usageError{err}
	}
	acc, err := openAccount(ctx, d.Region)
	if err != nil {
		return err
	}
	if err := acc.complete(ctx, &d, b); err != nil {
		return err
	}
	d.PinEtcd()
	configuration := d.Config()
	files, err := deploymentFiles(d, configuration, cloudconfig.ConfigFile, b)
	if err != nil {
		return err
	}
	if err := createDirectory(o.dir, append(files, cloudconfig.File{Name: cloudconfig.ConfigFile, Mode: 0o644, Content: configuration})); err != nil {
		return err
	}
	return a.sayNextSteps(d, o.dir)
}

// updateDeployment writes the templates of an existing directory again. It keeps quorumd.yaml.
func (a *app) updateDeployment(ctx context.Context, o initOptions) error {
	saved, configuration, err := readDirectory(o.dir)
	if err != nil {
		return usageError{err}
	}
	d, err := o.applyTo(saved)
	if err != nil {
		return usageError{err}
	}
	b, err := o.updatedBinary(&d)
	if err == nil {
		err = d.Check()
	}
	if err != nil {
		return usageError{err}
	}
	warning, err := d.CheckEtcdAfter(saved)
	if err != nil {
		return usageError{err}
	}
	source := filepath.Join(o.dir, cloudconfig.ConfigFile)
	a.sayWarningsOf(source, configuration)
	files, err := deploymentFiles(d, configuration, source, b)
	if err != nil {
		return err
	}
	if d.InstanceType != saved.InstanceType || d.KeyPair != saved.KeyPair {
		acc, err := openAccount(ctx, d.Region)
		if err != nil {
			return err
		}
		if err := acc.checkInstances(ctx, d); err != nil {
			return err
		}
	}
	if err := replaceFiles(o.dir, files); err != nil {
		return err
	}
	if warning != "" {
		a.ui.say("%s", warning)
	}
	if own, err := ownSum(); err == nil && own != d.BinarySHA256 && d.BinarySHA256 == saved.BinarySHA256 {
		a.ui.say("The instances keep their binary, which differs from this one. To upgrade them, add --binary FILE.")
	}
	return a.sayNextSteps(d, o.dir)
}

// applyTo returns the saved deployment with the flags of the command line. It refuses a flag whose
// change would replace the group, or cut off its clients.
func (o initOptions) applyTo(d cloudconfig.Deployment) (cloudconfig.Deployment, error) {
	g := o.given
	if g.Name != d.Name {
		return d, fmt.Errorf("%s contains the cluster %s, not %s, and a cluster cannot change its name", o.dir, d.Name, g.Name)
	}
	var fixed []string
	for _, flag := range o.changed {
		switch flag {
		case "size":
			d.Size = g.Size
		case "instance-type":
			d.InstanceType = g.InstanceType
		case "disk-size":
			d.DiskGiB = g.DiskGiB
		case "session-manager":
			d.SessionManager = g.SessionManager
		case "key-pair":
			d.KeyPair = g.KeyPair
		case "binary", "binary-url":
			d.BinaryURL, d.BinarySHA256 = g.BinaryURL, g.BinarySHA256
		case "etcd-version":
			d.EtcdVersion = g.EtcdVersion
		case "etcd-image":
			d.EtcdImage = g.EtcdImage
		case "update", "dir", "binary-sha256":
		default:
			fixed = append(fixed, "--"+flag)
		}
	}
	if fixed != nil {
		return d, fmt.Errorf("an update cannot change %s: remove it from the command", strings.Join(fixed, ", "))
	}
	if d.ImageFixesEtcd() && o.has("etcd-image") {
		d.EtcdVersion = g.EtcdVersion // the saved version belongs to the old image
	} else if d.ImageFixesEtcd() && o.has("etcd-version") {
		return d, fmt.Errorf("the image %s decides etcd's version: also name the new image with --etcd-image", d.EtcdImage)
	}
	if !d.ImageFixesEtcd() && d.EtcdVersion == "" {
		return d, errors.New("--etcd-version is required, because the new image does not name a version")
	}
	return d, nil
}

// updatedBinary returns the binary that an updated deployment uploads, and sets its checksum in d.
func (o initOptions) updatedBinary(d *cloudconfig.Deployment) (agentBinary, error) {
	if d.BinaryURL != "" {
		return agentBinary{}, nil
	}
	if !o.has("binary") {
		file := filepath.Join(o.dir, cloudconfig.BinaryFile)
		b, err := readAgentBinary(file)
		if err != nil || b.sum != d.BinarySHA256 {
			return b, fmt.Errorf("%s is missing or has changed: name the agent's binary with --binary FILE", file)
		}
		return b, nil
	}
	b, err := readAgentBinary(o.binary)
	if err != nil {
		return b, err
	}
	d.BinarySHA256 = b.sum
	return b, b.checkRunsOn(d.Architecture, "the cluster's image")
}

// sayNextSteps describes the deployment, and prints the commands that deploy it.
func (a *app) sayNextSteps(d cloudconfig.Deployment, dir string) error {
	a.ui.say("Wrote %s: %d members on %s with %s, in account %s and region %s.", clean(dir), d.Size, d.InstanceType, d.System, d.Account, d.Region)
	a.ui.say("Clients connect to %s with TLS. The backups go to the bucket %s.", d.DNSName, d.Bucket())
	a.ui.say("To deploy it, you need the AWS CLI. Run:")
	if !filepath.IsAbs(dir) {
		dir = "./" + dir // otherwise a name that begins with a hyphen would be a flag
	}
	steps := shell.Quote(dir + "/" + cloudconfig.DeployScript)
	if d.Format == cloudconfig.Terraform {
		steps = fmt.Sprintf("terraform -chdir=%[1]s init\nterraform -chdir=%[1]s apply", shell.Quote(dir))
	}
	_, err := fmt.Fprintln(a.ui.out, steps)
	return err
}
