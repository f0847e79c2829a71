#!/usr/bin/env bash
# Prints the path of Debian's emulator for programs of arm64. It only unpacks the package, because an
# installation would register the emulator with the kernel, for the whole machine.
set -euo pipefail
unpack=$(dirname "${BASH_SOURCE[0]}")/unpack.sh
command -v qemu-aarch64-static && exit
# In newer releases of Debian, the package has only links to the programs of qemu-user.
if apt-cache depends qemu-user-static | grep 'Depends: qemu-user' >/dev/null; then
	exec "$unpack" qemu-user qemu-aarch64 programs/qemu
fi
exec "$unpack" qemu-user-static qemu-aarch64-static programs/qemu
