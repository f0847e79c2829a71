package fakesystemd

import (
	"os"
	"path/filepath"

	"github.com/godbus/dbus/v5"
)

// fileChange is a row in the results of EnableUnitFiles and DisableUnitFiles.
type fileChange struct{ Type, File, Destination string }

// Enabled reports whether a boot should start a unit. A unit is enabled until a client disables it.
func (h *Host) Enabled(unit string) bool {
	_, err := os.Stat(h.disabledMark(unit))
	return err != nil
}

// disabledMark is a file, so that it survives a reboot.
func (h *Host) disabledMark(unit string) string { return filepath.Join(h.dir, unit+".disabled") }

func (h *Host) enable(unit string) error  { return os.RemoveAll(h.disabledMark(unit)) }
func (h *Host) disable(unit string) error { return os.WriteFile(h.disabledMark(unit), nil, 0o600) }

func (m *methodCall) changeUnitFiles(change func(unit string) error) *dbus.Error {
	names, _ := m.arg(0).([]string)
	for _, name := range names {
		if err := change(name); err != nil {
			return dbus.MakeFailedError(err)
		}
	}
	return nil
}
