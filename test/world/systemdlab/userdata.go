//go:build linux

package systemdlab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// userData is the part of cloud-init's cloud-config that [Host.Apply] supports.
type userData struct {
	MergeHow   string `yaml:"merge_how"` // has no effect on a single part
	WriteFiles []struct {
		Path        string
		Owner       string
		Permissions string
		Content     string
	} `yaml:"write_files"`
	RunCmd [][]string `yaml:"runcmd"`
}

// Apply applies user-data to a running host, like cloud-init at the first boot. Apply is much
// faster than cloud-init, but supports only write_files and runcmd. It returns an error for
// anything else.
func (h *Host) Apply(ctx context.Context, data []byte) error {
	if !bytes.HasPrefix(data, []byte("#cloud-config\n")) {
		return errors.New("user-data: the first line is not #cloud-config, so cloud-init would ignore everything")
	}
	dec := yaml.NewDecoder(bytes.NewReader(data))
	dec.KnownFields(true)
	var doc userData
	if err := dec.Decode(&doc); err != nil {
		return fmt.Errorf("user-data: %w", err)
	}
	for _, f := range doc.WriteFiles {
		mode, err := strconv.ParseUint(f.Permissions, 8, 12)
		if err != nil || f.Owner != "root:root" {
			return fmt.Errorf("user-data: file %s has owner %q and permissions %q, must be root:root and octal digits", f.Path, f.Owner, f.Permissions)
		}
		if err := h.WriteFile(f.Path, []byte(f.Content), fs.FileMode(mode)); err != nil {
			return fmt.Errorf("user-data: %w", err)
		}
	}
	for _, argv := range doc.RunCmd {
		if _, err := h.Exec(ctx, argv...); err != nil {
			return fmt.Errorf("user-data: %w", err)
		}
	}
	return nil
}
