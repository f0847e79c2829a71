//go:build linux

package processhosts

import (
	"fmt"
	"os"
	"path/filepath"
)

// PassVolume takes the data directory of a machine that is off, and gives it to the next instance
// that launches, like a data volume that outlives its instance. EC2 reports that the old instance
// keeps a volume after its termination.
func (f *Fleet) PassVolume(id string) error {
	h := f.Host(id)
	if h == nil || h.Machine() != nil {
		return fmt.Errorf("pass the volume of %s: the machine must exist and be off", id)
	}
	// Rename the directory instead of copying it, because an agent can tell a copy from the original.
	volume := filepath.Join(f.cfg.Dir, "volume-"+h.Name)
	if err := os.Rename(h.DataDir(), volume); err != nil {
		return err
	}
	f.mu.Lock()
	f.volumes = append(f.volumes, volume)
	f.mu.Unlock()
	return f.Cloud.KeepVolume(id)
}

// InheritsVolume reports whether the host has got its data directory from [Fleet.PassVolume].
func (h *Host) InheritsVolume() bool { return h.volume != "" }

// mountVolume makes the inherited volume the data directory of a new host.
func (h *Host) mountVolume() error {
	if !h.InheritsVolume() {
		return nil
	}
	if err := os.MkdirAll(h.Dir, 0o700); err != nil {
		return err
	}
	return os.Rename(h.volume, h.DataDir())
}
