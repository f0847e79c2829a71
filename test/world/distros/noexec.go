//go:build e2e && linux

package distros

import (
	"errors"

	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// MountEtcNoexec makes a host mount /etc with noexec early in each boot, as systemd-confext does on
// Flatcar 4628 and later. If the mount fails, the host starts no service.
func MountEtcNoexec(h *systemdlab.Host) error {
	const unit = `[Unit]
DefaultDependencies=no
After=local-fs.target
Before=sysinit.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/mount --rbind /etc /etc
ExecStart=/bin/mount -o remount,bind,noexec /etc
`
	const dir = "/usr/lib/systemd/system/"
	return errors.Join(
		h.WriteFile(dir+"etc-noexec.service", []byte(unit), 0o644),
		h.WriteFile(dir+"sysinit.target.d/etc-noexec.conf", []byte("[Unit]\nRequires=etc-noexec.service\n"), 0o644))
}
