package deployment

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/smallfile"
)

// deploymentFile is the file in which init saves its flags and what it has read from AWS.
const deploymentFile = "init.json"

// savedDeployment is the content of deploymentFile.
type savedDeployment struct {
	Version int `json:"version"`
	cloudconfig.Deployment
	// HasOwnPart reports whether the generated files have something of the operator's that an older release would drop.
	HasOwnPart bool `json:"has_own_part,omitempty"`
	// HasKey reports whether the templates have a KMS key. An older release would drop it, and Terraform would delete it.
	HasKey bool `json:"has_key,omitempty"`
}

// The versions of deploymentFile.
const (
	awsVersion      = 1
	machinesVersion = 2
	moduleVersion   = 3
	ownPartVersion  = 4
	keyVersion      = 5
)

// versionOf must increase when an older release would write wrong templates from the file.
func versionOf(d savedDeployment) int {
	switch {
	case d.HasKey:
		return keyVersion
	case d.HasOwnPart || d.DataDiskGiB > 0:
		return ownPartVersion
	case d.Module:
		return moduleVersion
	case d.Machines != nil:
		return machinesVersion
	}
	return awsVersion
}

func savedOf(d cloudconfig.Deployment) savedDeployment {
	s := savedDeployment{Deployment: d, HasOwnPart: d.Own.Ignition != nil || d.OwnURL() != "", HasKey: d.Machines == nil}
	s.Version = versionOf(s)
	return s
}

func (s savedDeployment) file() (cloudconfig.File, error) {
	text, err := json.MarshalIndent(s, "", "  ")
	return cloudconfig.File{Name: deploymentFile, Mode: 0o644, Content: append(text, '\n')}, err
}

// deploymentFiles returns all files of the directory except quorumd.yaml. deploymentFile is the first
// one, so that an update that was cut off can be repeated.
func deploymentFiles(d cloudconfig.Deployment, configuration []byte, source string, b agentBinary) ([]cloudconfig.File, error) {
	templates, err := d.Files(configuration, source)
	return withOwnFiles(d, b, templates, err)
}

// withOwnFiles adds deploymentFile and the binary to the templates. err is the error of their rendering.
func withOwnFiles(d cloudconfig.Deployment, b agentBinary, templates []cloudconfig.File, err error) ([]cloudconfig.File, error) {
	if errors.As(err, new(cloudconfig.Error)) {
		return nil, UsageError{err}
	}
	if err != nil {
		return nil, fmt.Errorf("write the templates: %w", err)
	}
	saved, err := savedOf(d).file()
	files := []cloudconfig.File{saved}
	if b.content != nil {
		files = append(files, cloudconfig.File{Name: cloudconfig.BinaryFile, Mode: 0o755, Content: b.content})
	}
	return append(files, templates...), err
}

func exists(file string) bool {
	_, err := os.Lstat(file)
	return err == nil
}

func checkNewDirectory(dir string) error {
	switch _, err := os.Lstat(dir); {
	case err == nil && !exists(filepath.Join(dir, deploymentFile)):
		return fmt.Errorf("%s exists already: move it away, or choose a new directory with --dir; add your own files after init has written the directory", dir)
	case err == nil:
		return fmt.Errorf("%s exists already: choose a new directory with --dir, or change the cluster in it with --update", dir)
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("invalid --dir: %w", err)
	}
	return nil
}

// createDirectory writes the files to a new directory. After an error, the directory does not exist.
func createDirectory(dir string, mode fs.FileMode, files []cloudconfig.File) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(dir, mode); err != nil {
		return err
	}
	if err := replaceFiles(dir, files); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	return nil
}

// replaceFiles writes all files before it replaces the first one, so a full disk changes nothing.
func replaceFiles(dir string, files []cloudconfig.File) error {
	staged, err := os.MkdirTemp(dir, ".init-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staged)
	for i, f := range files {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, f.Name)), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(staged, strconv.Itoa(i)), f.Content, f.Mode); err != nil {
			return err
		}
	}
	for i, f := range files {
		if err := os.Rename(filepath.Join(staged, strconv.Itoa(i)), filepath.Join(dir, f.Name)); err != nil {
			return err
		}
	}
	return nil
}

// readDirectory returns the deployment in a directory, and the content of its quorumd.yaml.
func readDirectory(dir string) (cloudconfig.Deployment, []byte, error) {
	var saved savedDeployment
	file := filepath.Join(dir, deploymentFile)
	data, err := smallfile.Read(file, smallfile.MaxText)
	if err != nil {
		return saved.Deployment, nil, fmt.Errorf("%w; find the directory that init has written, and name it with --dir", err)
	}
	// An editor can have added a byte order mark.
	if err := json.Unmarshal(smallfile.UTF8(data), &saved); err != nil {
		return saved.Deployment, nil, fmt.Errorf("read %s: %w", file, err)
	}
	switch want := versionOf(saved); {
	case saved.Version > keyVersion:
		return saved.Deployment, nil, fmt.Errorf("%s has version %d, but this quorumd reads only versions up to %d: use the release that has written it", file, saved.Version, keyVersion)
	case saved.Version != want:
		return saved.Deployment, nil, fmt.Errorf("%s has version %d, but its content needs version %d: restore the file that init has written", file, saved.Version, want)
	}
	file = filepath.Join(dir, cloudconfig.ConfigFile)
	configuration, err := config.ReadFile(file)
	if err == nil && len(configuration) == 0 {
		err = fmt.Errorf("%s is empty, so the nodes would lose their settings: restore the file, or write a comment into it", file)
	}
	return saved.Deployment, configuration, err
}
