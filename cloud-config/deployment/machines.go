package deployment

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/host/paths"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// machineFlags are only for a deployment on machines, and commonFlags are for both kinds.
var (
	machineFlags = []string{"nodes", "ssh-key", "etcd-url", "etcd-sha256", "from"}
	commonFlags  = []string{"dir", "update", "binary", "binary-url", "binary-sha256", "etcd-version", "etcd-image", "encrypt-backups"}
)

// checkKind returns an error if a flag belongs to the other kind of deployment.
func (o Options) checkKind(onMachines bool) error {
	for _, flag := range o.Changed {
		switch own := slices.Contains(machineFlags, flag); {
		case onMachines && !own && !slices.Contains(commonFlags, flag):
			return mistake("--%s is not for a cluster on a list of machines: remove it from the command", flag)
		case !onMachines && own:
			return mistake("--%s is only for a cluster that init has created with --nodes", flag)
		}
	}
	return nil
}

// createOnMachines writes a new directory with a new CA. It sends no request.
func (c Command) createOnMachines(o Options) error {
	g := o.Given
	d := cloudconfig.Deployment{Name: g.Name, BinaryURL: g.BinaryURL, BinarySHA256: g.BinarySHA256, EtcdVersion: g.EtcdVersion, EtcdImage: g.EtcdImage}
	var err error
	if d.Machines, err = o.applyToMachines(cloudconfig.Machines{}); err != nil {
		return UsageError{err}
	}
	if !o.has("encrypt-backups") {
		o.EncryptBackups, d.Machines.IgnitionHasBackupKey = true, true
	}
	b, err := o.newBinary(&d)
	if err := errors.Join(err, d.Check(), checkNewDirectory(o.Dir)); err != nil {
		return UsageError{err}
	}
	d.PinEtcd()
	in := cloudconfig.MachineInput{Config: d.MachinesConfig(), Source: cloudconfig.ConfigFile, Binary: b.content}
	sources := machineSources{secret: cloudconfig.Own{Files: []cloudconfig.File{cloudconfig.EmptyEnvironment()}}}
	if sources.ca, err = issuer.NewCA(d.Name, time.Now()); err != nil {
		return fmt.Errorf("create the CA: %w", err)
	}
	if in.Config, _ = o.withEncryption(d, in.Config); o.EncryptBackups {
		if _, err = sources.addBackupKey(); err != nil {
			return err
		}
	}
	files, err := c.machineFiles(o.Dir, d, &in, sources, b)
	if err != nil {
		return err
	}
	if err := c.createMachineDirectory(o.Dir, slices.Concat(sources.files(), files, []cloudconfig.File{configFile(in.Config)})); err != nil {
		return err
	}
	c.sayMachines(d, b, o.Dir)
	c.Say("The cluster has TLS. The directory can go into Git, which gets only its settings. Keep %s in a safe place, because it gives access to etcd (docs/machines.md, Keep the directory in Git).", inSecrets(o.Dir))
	c.Say("Each machine keeps only the backups that it makes, until you give all machines one store (docs/machines.md).")
	c.sayEncryption(d, in.Config, o.Dir)
	if len(d.Machines.SSHKeys) == 0 {
		c.Say("The files for Ignition have no SSH key. Unless your provider installs one, add it with --update --ssh-key FILE.")
	}
	c.Say("Boot each new Flatcar with %s, or Fedora CoreOS with %s. On each running Debian or Ubuntu, run the first command instead.", cloudconfig.FlatcarFile, cloudconfig.FCOSFile)
	c.Say("Then run the second command for one machine. On Flatcar, the program is /opt/bin/quorumd.")
	_, err = fmt.Fprintf(c.Out, "%s\nssh -t MACHINE sudo quorumd bootstrap --fresh\n", scriptCommand(o.Dir))
	return err
}

func (c Command) createMachineDirectory(dir string, files []cloudconfig.File) error {
	if err := createDirectory(dir, 0o700, files); err != nil {
		return err
	}
	return c.keepSecretsApart(dir)
}

// machineFiles completes the input, and returns the generated files. The revision comes before the script that names it.
func (c Command) machineFiles(dir string, d cloudconfig.Deployment, in *cloudconfig.MachineInput, s machineSources, b agentBinary) (_ []cloudconfig.File, err error) {
	history := s.history.with(s.settingsSum(d, in.Config), s.secretsSum())
	in.CA, in.Own, in.Revisions = s.ca, s.own().Files, history.ids()
	if in.Origin, err = s.origin(d, history); err != nil {
		return nil, err
	}
	generated, err := d.MachineFiles(*in)
	files, err := withOwnFiles(d, b, append(history.files(), generated...), err)
	if err != nil {
		return nil, err
	}
	return c.withMonitoring(files, dir, d, in.Config)
}

// updateOnMachines writes the generated files again. It keeps the CA, quorumd.yaml and the operator's other files.
// edited is that of [Command.updateInAWS].
func (c Command) updateOnMachines(ctx context.Context, dir string, saved, d cloudconfig.Deployment, in cloudconfig.MachineInput, s machineSources, b agentBinary, edited []cloudconfig.File) error {
	if err := checkNewList(*saved.Machines, *d.Machines); err != nil {
		return UsageError{err}
	}
	if _, err := issuer.File(inSecrets(dir, cloudconfig.CAFile)).Load(ctx, d.CertifiedHosts(in), time.Now()); err != nil {
		return mistake(noNewCA, err)
	}
	if len(edited) > 0 {
		key, err := s.addBackupKey()
		if err != nil {
			return err
		}
		edited = append(key, edited...)
	}
	files, err := c.machineFiles(dir, d, &in, s, b)
	if err != nil {
		return err
	}
	for _, lack := range d.LacksOfNewMachine(in) {
		c.warn("%s.", lack)
	}
	defer linkSecrets(dir)
	return replaceFiles(dir, append(edited, files...))
}

// sayMachineUpdate prints how the machines get an update.
func (c Command) sayMachineUpdate(saved, d cloudconfig.Deployment, b agentBinary, dir string) error {
	c.sayMachines(d, b, dir)
	gone, joins := without(saved.Machines.Names(), d.Machines.Names()), ", which joins on its own"
	switch names := strings.Join(gone, ", "); {
	case 2*len(gone) >= len(saved.Machines.Nodes):
		c.Say("The list no longer has %s. Without these machines, the old members have no quorum.", names)
		c.Say("If they are lost, the cluster needs one restore, before or after this update (docs/runbook.md, A majority is lost on static). " +
			"If they still run, remove one after the other with 'sudo quorumd remove NAME', when the other machines have the new list.")
		joins = ", and follow 'sudo quorumd status'"
	case len(gone) > 0:
		c.Say("The list no longer has %s. When the other machines have the new list, run 'sudo quorumd remove NAME' on one of them, for each such name.", names)
	}
	if len(gone) == 0 {
		c.Say("If this cluster has never run, install all machines, and then follow 'sudo quorumd status' on one of them to start it.")
	}
	c.Say("Run this command for each installed machine, also on Flatcar and Fedora CoreOS. Then install each new machine%s:", joins)
	_, err := fmt.Fprintln(c.Out, scriptCommand(dir))
	return err
}

func (c Command) sayMachines(d cloudconfig.Deployment, b agentBinary, dir string) {
	names := d.Machines.Names()
	c.Say("Wrote %s for the machines %s.", dir, strings.Join(names, ", "))
	c.sayArchitecture(d, b)
	if n := len(names); n < 3 {
		c.Say("With fewer than three members, etcd stops whenever one machine fails or reboots.")
	} else if n%2 == 0 {
		c.Say("%d members tolerate no more failures than %d. Prefer an odd number.", n, n-1)
	}
	c.sayIgnitionSize(dir)
	c.sayMonitoring(dir)
}

// The sizes above which a file for Ignition does not fit into the user data of each cloud, and into an ISO image of
// Fedora CoreOS. The second one also stands for QEMU's fw_cfg, whose time grows with the square of the size.
const (
	userDataLimit = 16 << 10
	embeddedLimit = 256 << 10
)

// sayIgnitionSize names the ways of booting for which the written files are too large.
func (c Command) sayIgnitionSize(dir string) {
	const files = cloudconfig.FlatcarFile + " and " + cloudconfig.FCOSFile
	switch info, err := os.Stat(filepath.Join(dir, cloudconfig.FCOSFile)); {
	case err != nil: // the file has just been written, and its size is only advice
	case info.Size() > embeddedLimit:
		c.Say("%s have %.1f MB each, so give them only to an installer, or serve them at a URL. They are too large for the boot configuration of a cloud, "+
			"for an ISO image, and for QEMU and libvirt (fw_cfg). To leave the agent out of them, add --binary-url and --binary-sha256.", files, float64(info.Size())/1e6)
	case info.Size() > userDataLimit:
		c.Say("%s have about %d KiB each. If your cloud accepts less user data, serve them at a URL.", files, info.Size()>>10+1)
	}
}

func scriptCommand(dir string) string {
	return "ssh MACHINE sudo sh <" + shell.Quote(filepath.Join(paths.Whole(dir), cloudconfig.ScriptFile))
}

// SplitNodes returns the entries in the values of --nodes. A list from a file has line breaks, at which a flag
// of the type StringSlice would silently end.
func SplitNodes(values []string) []string {
	return strings.FieldsFunc(strings.Join(values, ","), func(r rune) bool { return r == ',' || r == '\n' || r == '\r' })
}

// applyToMachines returns m with the flags of the command line.
func (o Options) applyToMachines(m cloudconfig.Machines) (_ *cloudconfig.Machines, err error) {
	if o.has("nodes") {
		m.Nodes = m.Named(SplitNodes(o.Machines.Nodes))
	}
	if o.has("etcd-url") || o.has("etcd-sha256") {
		m.EtcdURL, m.EtcdSHA256 = o.Machines.EtcdURL, o.Machines.EtcdSHA256
	} else if m.EtcdURL != "" && o.has("etcd-version") {
		return nil, fmt.Errorf("the script downloads etcd from %s: also name the new version's file with --etcd-url and --etcd-sha256", m.EtcdURL)
	}
	if o.has("encrypt-backups") {
		m.IgnitionHasBackupKey = false
	}
	if o.has("ssh-key") {
		m.SSHKeys, err = readSSHKeys(o.SSHKeyFile)
	}
	return &m, err
}

// checkNewList refuses a list with which the old members would have no quorum. Such a list has probably
// only the machines that the operator wants to add. It accepts a list that keeps an old machine, and has a
// successor for each other one, as after the loss of a majority.
func checkNewList(before, after cloudconfig.Machines) error {
	old := before.Names()
	gone := without(old, after.Names())
	if hasSuccessors := len(gone) < len(old) && len(after.Nodes) >= len(old); 2*len(gone) >= len(old) && !hasSuccessors {
		return fmt.Errorf("--nodes lacks %s: it must be the whole list, and keep most of the machines of %s; if all machines are lost, give the new ones the old names",
			strings.Join(gone, ", "), strings.Join(before.Nodes, ","))
	}
	return checkNoExchange(before, after)
}

// checkNoExchange refuses a list in which an old node has the address of another old node. The machine at that
// address would get another name, and its agent would then wait for an operator.
func checkNoExchange(before, after cloudconfig.Machines) error {
	for _, now := range after.Entries() {
		for _, was := range before.Entries() {
			if host := now.SharedHost(was); host != "" && now.Name != was.Name && slices.Contains(before.Names(), string(now.Name)) {
				return fmt.Errorf("--nodes gives %s the address %s, which belongs to %s: correct the list; to use that address again, first take its node from the list", now.Name, host, was.Name)
			}
		}
	}
	return nil
}

func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(others, name) })
}

var publicKey = regexp.MustCompile(`^(ssh|ecdsa|sk)-\S+[ \t]+AAAA[A-Za-z0-9+/]+=*([ \t].*)?$`)

// readSSHKeys reads a file with one public key in each line. No error has the file's content, because
// it can be a private key.
func readSSHKeys(file string) (keys []string, err error) {
	const valid = "must have one public key in each line, as in ~/.ssh/id_ed25519.pub"
	data, err := smallfile.Read(file, smallfile.MaxText)
	if err != nil {
		return nil, fmt.Errorf("read the file of --ssh-key: %w", err)
	}
	for i, line := range strings.Split(string(smallfile.UTF8(data)), "\n") {
		switch line = strings.TrimSpace(line); {
		case line == "" || line[0] == '#' || slices.Contains(keys, line): // Ignition refuses a repeated key
		case publicKey.MatchString(line):
			keys = append(keys, line)
		default:
			return nil, fmt.Errorf("%s:%d: invalid --ssh-key: %s", file, i+1, valid)
		}
	}
	if keys == nil {
		return nil, fmt.Errorf("%s has no key: --ssh-key %s", file, valid)
	}
	return keys, nil
}
