#!/usr/bin/env bash
# Installs moto and boto3 from conda-forge into .cache/moto, and prints their directory. If
# micromamba is missing, the script reports this and exits with 3.
#
#   test/moto/prepare.sh                  install moto
#   test/moto/prepare.sh NAME PACKAGE...  install moto and further packages into .cache/NAME
set -euo pipefail
name=${1:-moto}
cache=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/.cache/$name
packages=("${@:2}" moto=5.1.22)

mkdir -p "$cache"
cache=$(realpath "$cache") # the installed scripts contain this path
exec 9>"$cache/.lock"
flock 9
if ! [ -f "$cache/key" ] || [ "$(cat "$cache/key")" != "${packages[*]}" ]; then
	command -v micromamba >/dev/null ||
		{ echo "SKIPPED: test/$name, because micromamba is not installed" >&2; exit 3; }
	rm -rf "$cache/key" "$cache/env"
	micromamba create -q -y -p "$cache/env" --override-channels -c conda-forge "${packages[@]}" >&2 || exit 1
	echo "${packages[*]}" >"$cache/key"
fi
echo "$cache/env"
