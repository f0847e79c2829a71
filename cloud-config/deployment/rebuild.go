package deployment

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// origin is the content of [cloudconfig.OriginFile]: what the other files of a machine do not say about its directory.
type origin struct {
	Init savedDeployment `json:"init"`
	// Secret and Public are the names of the operator's files.
	Secret    []string `json:"secret"`
	Public    []string `json:"public"`
	Revisions history  `json:"revisions"`
}

// revisionsOnMachine is how many updates another machine can have missed. The limit keeps the files for Ignition small.
const revisionsOnMachine = 10

func (s machineSources) origin(d cloudconfig.Deployment, h history) ([]byte, error) {
	return json.Marshal(origin{savedOf(d), namesOf(s.secret.Files), namesOf(s.public), h[max(0, len(h)-revisionsOnMachine):]})
}

func namesOf(files []cloudconfig.File) (names []string) {
	for _, f := range files {
		names = append(names, f.Name)
	}
	return names
}

// rebuild writes a new directory from the files of a machine. After an error, the directory does not exist.
func (c Command) rebuild(ctx context.Context, o Options) error {
	if err := errors.Join(o.checkKind(true), checkNewDirectory(o.Dir)); err != nil {
		return UsageError{err}
	}
	files, from, err := o.readMachine(ctx)
	if err != nil {
		return mistake("invalid --from: %w", err)
	}
	if err := c.createMachineDirectory(o.Dir, files); err != nil {
		return err
	}
	quiet := c
	quiet.Out, quiet.Say = io.Discard, func(string, ...any) {} // the next steps are others than after init --update
	if err := quiet.update(ctx, o); err != nil {
		return errors.Join(err, os.RemoveAll(o.Dir))
	}
	c.Say("Rebuilt %s from %s.", o.Dir, o.From)
	if from.Revisions == nil {
		c.Say("An earlier release has installed that machine, so it does not know --ssh-key, --etcd-url, --etcd-image, --binary-url and %s. Add those that you had, with --update.", cloudconfig.OwnIgnitionFile)
	} else if from.Init.HasOwnPart {
		c.warn("no machine has a copy of %s: write it again before you install a new Flatcar or Fedora CoreOS.", cloudconfig.OwnIgnitionFile)
	}
	c.Say("To compare the directory with each machine, run:")
	_, err = fmt.Fprintln(c.Out, strings.Replace(scriptCommand(o.Dir), " sh ", " sh -s dry-run ", 1))
	return err
}

// readMachine returns the files from which an update generates the others.
func (o Options) readMachine(ctx context.Context) (files []cloudconfig.File, from origin, err error) {
	file := filepath.Join(o.From, cloudconfig.ConfigFile)
	installed, err := config.ReadFile(file)
	if err != nil {
		return nil, from, fmt.Errorf("%w; it must be /etc/quorumd of a machine, or a copy of all its files", err)
	}
	configuration, found := cloudconfig.OwnConfig(installed)
	if !found {
		return nil, from, fmt.Errorf("%s is not from a machine that init --nodes has installed", file)
	}
	var s machineSources
	if s.ca, err = issuer.File(filepath.Join(o.From, cloudconfig.CAFile)).Read(ctx); err != nil {
		return nil, from, err
	}
	if from, err = o.readOrigin(installed); err != nil {
		return nil, from, err
	}
	if from.Init.Name != o.Given.Name {
		return nil, from, fmt.Errorf("%s is from the cluster %s, not %s", o.From, from.Init.Name, o.Given.Name)
	}
	for _, name := range slices.Concat(from.Secret, from.Public) {
		list := &s.secret.Files
		if slices.Contains(from.Public, name) {
			list = &s.public
		}
		if !filepath.IsLocal(name) {
			return nil, from, fmt.Errorf("%s has the invalid name %q", cloudconfig.OriginFile, name)
		}
		if *list, err = appendFile(*list, o.From, name); err != nil {
			return nil, from, err
		}
	}
	saved, err := from.Init.file()
	files = append(s.files(), saved, configFile(configuration))
	return append(files, from.Revisions.files()...), from, err
}

func (o Options) readOrigin(installed []byte) (from origin, err error) {
	file := filepath.Join(o.From, cloudconfig.OriginFile)
	text, err := smallfile.Read(file, smallfile.MaxText)
	if errors.Is(err, fs.ErrNotExist) {
		return o.guessOrigin(installed)
	}
	if err == nil {
		err = json.Unmarshal(smallfile.UTF8(text), &from)
	}
	if err == nil && from.Init.Machines == nil {
		err = errors.New("it has no list of machines")
	}
	if err != nil {
		return from, fmt.Errorf("read %s: %w; use another machine", file, err)
	}
	return from, nil
}

// notOwn matches the files in /etc/quorumd that the script or the agent's commands have written.
const notOwn = `^(quorumd\.yaml|ca\.pem|installed|extension-enabled)$|\.(new|old|old-[0-9a-f]+)$`

// guessOrigin is for a machine that an earlier release has installed.
func (o Options) guessOrigin(installed []byte) (from origin, err error) {
	if mark, _ := smallfile.Read(filepath.Join(o.From, cloudconfig.MarkFile), smallfile.MaxText); len(strings.Fields(string(mark))) > 2 {
		return from, fmt.Errorf("%s lacks %s: also copy the files whose names begin with a dot", o.From, cloudconfig.OriginFile)
	}
	if !o.has("etcd-version") {
		return from, errors.New("an earlier release has installed that machine, so add --etcd-version with the version that 'quorumd status' shows")
	}
	c, _, err := config.Parse(filepath.Join(o.From, cloudconfig.ConfigFile), installed, nil)
	if err != nil {
		return from, err
	}
	d := cloudconfig.Deployment{Name: c.Cluster, EtcdVersion: o.Given.EtcdVersion, BinaryURL: o.Given.BinaryURL, Machines: &cloudconfig.Machines{Nodes: c.Platform.Nodes}}
	if _, err := o.newBinary(&d); err != nil {
		return from, err
	}
	all, err := Command{Say: func(string, ...any) {}}.readTree(o.From)
	return origin{Init: savedOf(d), Secret: slices.DeleteFunc(namesOf(all), regexp.MustCompile(notOwn).MatchString)}, err
}
