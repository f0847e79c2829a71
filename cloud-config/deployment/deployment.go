// Package deployment does the work of quorumd init. It writes or updates the directory of a deployment,
// in AWS or on a list of machines. It checks the first kind against the operator's AWS account. Package
// cloudconfig renders the templates.
package deployment

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/quorumd/quorumd/agent/host/paths"
	"github.com/quorumd/quorumd/agent/model/shell"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// Command has what init shares with the other commands. All fields must be set.
type Command struct {
	// Out gets the commands that deploy the directory.
	Out io.Writer
	// Say prints one line for the operator.
	Say func(format string, args ...any)
	// SayWarningsOf prints the warnings about a configuration.
	SayWarningsOf func(file string, data []byte)
}

// UsageError is a mistake of the operator, which the same command would repeat.
type UsageError struct{ err error }

func (e UsageError) Error() string { return e.err.Error() }
func (e UsageError) Unwrap() error { return e.err }

func mistake(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

func (c Command) warn(format string, args ...any) { c.Say("Warning: "+format, args...) }

// sayAny prints a line unless it is empty.
func (c Command) sayAny(line string) {
	if line != "" {
		c.Say("%s", line)
	}
}

// Run writes a new directory, or updates one.
func (c Command) Run(ctx context.Context, o Options) error {
	if err := o.checkFlags(); err != nil {
		return UsageError{err}
	}
	if o.Update {
		return c.update(ctx, o)
	}
	if o.has("from") {
		return c.rebuild(ctx, o)
	}
	if err := o.checkKind(o.has("nodes")); err != nil {
		return err
	}
	if o.has("nodes") {
		return c.createOnMachines(o)
	}
	return c.create(ctx, o)
}

// create writes a new directory. It reports each mistake that it can find without AWS before
// it sends a request.
func (c Command) create(ctx context.Context, o Options) error {
	d := o.Given
	d.Module = d.Format == cloudconfig.Terraform
	if !o.has("session-manager") {
		d.SessionManager = d.System == cloudconfig.SystemFlatcar
	}
	b, err := o.newBinary(&d)
	if err != nil {
		return UsageError{err}
	}
	if err := errors.Join(d.Check(), checkNewDirectory(o.Dir), c.checkRegistry(d.EtcdImage, d.Image != "")); err != nil {
		return UsageError{err}
	}
	acc, err := c.openAccount(ctx, d.Region)
	if err != nil {
		return err
	}
	if err := acc.complete(ctx, &d, b); err != nil {
		return err
	}
	d.PinEtcd()
	configuration, note, err := o.withVolume(cloudconfig.Deployment{}, d, d.Config(), b)
	if err != nil {
		return err
	}
	configuration, _ = o.withEncryption(d, configuration)
	files, err := deploymentFiles(d, configuration, cloudconfig.ConfigFile, b)
	if err != nil {
		return err
	}
	if files, err = c.withMonitoring(files, o.Dir, d, configuration); err != nil {
		return err
	}
	if err := createDirectory(o.Dir, 0o755, append(files, configFile(configuration))); err != nil {
		return err
	}
	c.sayAny(note)
	c.sayOwn(d, configuration)
	c.sayEncryption(d, configuration, o.Dir)
	return c.sayNextSteps(d, b, o.Dir)
}

// update writes the templates of an existing directory again. In quorumd.yaml, it changes only etcd.volume, the KMS keys, and
// what --encrypt-backups asks for.
func (c Command) update(ctx context.Context, o Options) error {
	saved, configuration, err := readDirectory(o.Dir)
	if err != nil {
		return UsageError{err}
	}
	if err := o.checkKind(saved.Machines != nil); err != nil {
		return err
	}
	d, err := o.applyTo(saved)
	if err != nil {
		return UsageError{err}
	}
	var sources machineSources
	if d.Machines != nil {
		if sources, err = c.openSources(ctx, o.Dir); err != nil {
			return err
		}
	}
	b, err := o.updatedBinary(&d)
	if err == nil {
		err = d.Check()
	}
	if err != nil {
		return UsageError{err}
	}
	warning, err := d.CheckEtcdAfter(saved)
	if err != nil {
		return UsageError{err}
	}
	if d.Machines != nil {
		d.Own = sources.own()
		c.warnOfUnused(d.Own, o.Dir)
	} else if d.Own, err = c.ReadOwn(o.Dir); err != nil {
		return err
	}
	before := configuration
	configuration, keyNotes := withKMSKey(d, configuration)
	configuration, note, err := o.withVolume(saved, d, configuration, b)
	if err != nil {
		return err
	}
	var edited []cloudconfig.File
	if configuration, _ = o.withEncryption(d, configuration); !bytes.Equal(configuration, before) {
		edited = append(edited, configFile(configuration))
	}
	source := filepath.Join(o.Dir, cloudconfig.ConfigFile)
	c.SayWarningsOf(source, configuration)
	c.warnOfBinary(o.Dir, b)
	if d.Machines != nil {
		err = c.updateOnMachines(ctx, o.Dir, saved, d, cloudconfig.MachineInput{Config: configuration, Source: source, Binary: b.content}, sources, b, edited)
	} else {
		err = c.updateInAWS(ctx, o.Dir, saved, d, configuration, b, edited)
	}
	if err != nil {
		return err
	}
	c.sayAny(warning)
	for _, line := range keyNotes {
		c.Say("%s", line)
	}
	c.sayAny(note)
	c.sayOwn(d, configuration)
	c.sayEncryption(d, configuration, o.Dir)
	switch isSame := d.BinarySHA256 == saved.BinarySHA256; {
	case isSame && o.Binary != "":
		c.Say("The directory already had the binary %s. If you have expected a newer one, run 'make build', and repeat this command.", o.Binary)
	case isSame && !o.isOwnBuild(d.BinarySHA256):
		c.Say("The nodes keep their binary, which differs from this one. To upgrade them, add --binary FILE.")
	}
	if d.Machines != nil {
		return c.sayMachineUpdate(saved, d, b, o.Dir)
	}
	return c.sayNextSteps(d, b, o.Dir)
}

// updateInAWS writes the templates again. It checks the account only for a flag that has changed.
// edited has quorumd.yaml if this update changes it.
func (c Command) updateInAWS(ctx context.Context, dir string, saved, d cloudconfig.Deployment, configuration []byte, b agentBinary, edited []cloudconfig.File) error {
	if file := filepath.Join(dir, cloudconfig.OwnFilesDir, cloudconfig.EnvironmentFile); exists(file) {
		return mistake("%s is in the wrong place: move it to %s", file, filepath.Join(dir, cloudconfig.EnvironmentFile))
	}
	files, err := deploymentFiles(d, configuration, filepath.Join(dir, cloudconfig.ConfigFile), b)
	if err != nil {
		return err
	}
	if d.EtcdImage != saved.EtcdImage {
		// The directory does not show whether the image of the system is the operator's own.
		if err := c.checkRegistry(d.EtcdImage, true); err != nil {
			return err
		}
	}
	if d.InstanceType != saved.InstanceType || d.KeyPair != saved.KeyPair {
		acc, err := c.openAccount(ctx, d.Region)
		if err != nil {
			return err
		}
		if err = acc.checkInstances(ctx, d); err == nil && d.InstanceType != saved.InstanceType {
			err = acc.checkLaunches(ctx, d)
		}
		if err != nil {
			return err
		}
	}
	if files, err = c.withMonitoring(files, dir, d, configuration); err != nil {
		return err
	}
	if file := filepath.Join(dir, cloudconfig.BundleFile); d.Own.IsEmpty() && exists(file) {
		c.warn("the directory no longer has own.ign, agent.env or files/, so new instances get none of your files. If you want that, delete %s.", file)
	}
	c.warnOfBucketPolicy(dir, d)
	return replaceFiles(dir, append(edited, files...))
}

// warnOfBucketPolicy warns before the first update of a directory whose bucket had no policy, because a
// bucket can have only one.
func (c Command) warnOfBucketPolicy(dir string, d cloudconfig.Deployment) {
	file, off := "cluster.tf", "write bucket_requires_tls = false to terraform.tfvars"
	if d.Format == cloudconfig.CloudFormation {
		file, off = "base.yaml", "add BucketRequiresTls=false to deploy.sh"
	}
	// Ignore the error, because a directory without this file has deployed no bucket.
	if old, _ := os.ReadFile(filepath.Join(dir, file)); !d.Module && old != nil && !bytes.Contains(old, []byte("RequireTLS")) {
		c.warn("the bucket now gets a policy that requires TLS. If it has a policy of your own, %s, so that yours stays.", off)
	}
}

// sayNextSteps describes the deployment, and prints the commands that deploy it.
func (c Command) sayNextSteps(d cloudconfig.Deployment, b agentBinary, dir string) error {
	c.Say("Wrote %s: %d members on %s with %s, in account %s and region %s.", dir, d.Size, d.InstanceType, d.System, d.Account, d.Region)
	c.sayArchitecture(d, b)
	c.Say("Clients connect to %s. The backups go to the bucket %s. Keep its KMS key, without which nobody can read them.", d.DNSName, d.Bucket())
	c.sayMonitoring(dir)
	c.Say("To deploy it, you need the AWS CLI. Run:")
	dir = paths.Whole(dir)
	steps := shell.Quote(dir + "/" + cloudconfig.DeployScript)
	if d.Format == cloudconfig.Terraform {
		steps = fmt.Sprintf("terraform -chdir=%[1]s init\nterraform -chdir=%[1]s apply", shell.Quote(dir))
	}
	_, err := fmt.Fprintln(c.Out, steps)
	return err
}
