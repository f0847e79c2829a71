package deployment

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/host/paths"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model/shell"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// ReadOwn reads what an operator has put into a directory for all nodes, and warns of what it leaves out.
// It uses only Say.
func (c Command) ReadOwn(dir string) (cloudconfig.Own, error) {
	own, err := c.readOwn(dir)
	if err == nil {
		c.warnOfUnused(own, dir)
	}
	return own, err
}

func (c Command) warnOfUnused(own cloudconfig.Own, dir string) {
	entries, _ := os.ReadDir(dir) // the caller has read it
	for _, e := range entries {
		c.warnIfUnused(own, dir, e.Name())
	}
}

func (c Command) readOwn(dir string) (own cloudconfig.Own, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		var files []cloudconfig.File
		var failed error
		switch e.Name() {
		case cloudconfig.OwnIgnitionFile:
			own.Ignition, failed = smallfile.ReadForeign(filepath.Join(dir, e.Name()))
		case cloudconfig.EnvironmentFile:
			files, failed = appendFile(nil, dir, e.Name())
		case cloudconfig.OwnFilesDir:
			files, failed = c.readTree(filepath.Join(dir, e.Name()))
		}
		own.Files, err = append(own.Files, files...), errors.Join(err, failed)
	}
	if err != nil {
		return own, mistake("read the files for the machines: %w", err)
	}
	return own, nil
}

func appendFile(all []cloudconfig.File, dir, name string) ([]cloudconfig.File, error) {
	info, err := os.Stat(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	content, err := smallfile.ReadForeign(filepath.Join(dir, name))
	return append(all, cloudconfig.File{Name: name, Mode: info.Mode().Perm(), Content: content}), err
}

// readTree skips hidden files, and the copies that editors leave. The templates for AWS skip the same names.
func (c Command) readTree(root string) (all []cloudconfig.File, err error) {
	err = fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", root, err)
		case name != "." && isLeftover(e.Name()):
			c.Say("The nodes do not get %s, because its name begins with a dot or ends with ~.", filepath.Join(root, name))
			if e.IsDir() {
				return fs.SkipDir
			}
		case !e.IsDir():
			all, err = appendFile(all, root, name)
		}
		return err
	})
	return all, err
}

func isLeftover(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, "~")
}

// warnIfUnused names an entry of the directory that seems to be meant for the nodes, but does not reach them.
func (c Command) warnIfUnused(own cloudconfig.Own, dir, name string) {
	file, target := filepath.Join(dir, name), filepath.Join(dir, cloudconfig.OwnIgnitionFile)
	switch ending := path.Ext(name); {
	case slices.Contains([]string{cloudconfig.BundleFile, cloudconfig.FlatcarFile, cloudconfig.FCOSFile}, name):
	case strings.HasSuffix(name, "-reboot.d"):
		c.warn("the nodes do not get %s: move it to %s.", file, filepath.Join(dir, cloudconfig.OwnFilesDir, name))
	case name == cloudconfig.OwnFilesDir && exists(filepath.Join(file, cloudconfig.OwnIgnitionFile)):
		c.warn("Ignition does not apply %s: move it to %s.", filepath.Join(file, cloudconfig.OwnIgnitionFile), target)
	case ending == ".ign":
		if content, err := smallfile.ReadForeign(file); err != nil || !own.Contains(content) {
			c.warn("the nodes do not get %s as it is now: merge it into %s, and run butane again (docs/install.md, Add your own files).", file, target)
		}
	case ending == ".bu" || ending == ".butane" || name == "own.yaml" || name == "own.yml":
		if translated := strings.TrimSuffix(file, ending) + ".ign"; !isUpToDate(translated, file) {
			c.warn("the nodes do not get %s as it is now: translate it with: %s", file, shell.Command("butane --files-dir", paths.Whole(dir), "--output", paths.Whole(translated), paths.Whole(file)))
		}
	}
}

func isUpToDate(result, source string) bool {
	r, errResult := os.Stat(result)
	s, errSource := os.Stat(source)
	return errResult == nil && errSource == nil && !s.ModTime().After(r.ModTime())
}

// sayOwn says what the nodes get of the operator's part.
func (c Command) sayOwn(d cloudconfig.Deployment, configuration []byte) {
	if d.Machines == nil { // see updateOnMachines
		for _, w := range d.OwnWarnings(configuration) {
			c.warn("%s.", w)
		}
	}
	var names []string
	if d.Own.Ignition != nil {
		names = append(names, cloudconfig.OwnIgnitionFile)
	}
	for _, f := range d.Own.Files {
		names = append(names, "/etc/quorumd/"+f.Name)
	}
	if d.OwnURL() != "" {
		c.Say("Each new instance downloads your part from the bucket: %s. A change of it replaces the members, one at a time.", strings.Join(names, ", "))
		return
	}
	if len(names) > 1 { // init itself writes agent.env
		c.Say("Your part of each machine: %s.", strings.Join(names, ", "))
	}
	if d.Own.Ignition != nil {
		c.Say("%s is in %s and %s, so only a new machine gets it. %s does not apply it.", cloudconfig.OwnIgnitionFile, cloudconfig.FlatcarFile, cloudconfig.FCOSFile, cloudconfig.ScriptFile)
	}
}

// WriteBundle writes the file that the machines download to the directory of the operator's part. It returns its path.
func WriteBundle(dir string, b cloudconfig.Bundle) (string, error) {
	return filepath.Join(dir, cloudconfig.BundleFile), replaceFiles(dir, []cloudconfig.File{b.File()})
}
