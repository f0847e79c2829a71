#!/usr/bin/env bash
# Extracts one program from a package of Debian into a directory of .cache, if it is missing there, and prints
# its path. Use it for a package whose installation would change the machine. It needs no root.
#
#   test/tools/unpack.sh PACKAGE PROGRAM DIRECTORY
set -euo pipefail
[ $# = 3 ] || { echo "usage: $0 PACKAGE PROGRAM DIRECTORY" >&2; exit 2; }
out=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/.cache/$3
mkdir -p "$out"
echo "$out/$2"
exec >&2 9>"$out/.lock"
flock 9
if [ -x "$out/$2" ]; then exit 0; fi
new=$(mktemp -d "$out/.new.XXXXXX")
trap 'rm -rf "$new"' EXIT
chmod 755 "$new" # apt downloads as another user
cd "$new"
apt-get download -q "$1" || { apt-get update -q && apt-get download -q "$1"; }
dpkg -x "$1"_*.deb .
mv "usr/bin/$2" "$out/"
