#!/usr/bin/env bash
# Installs packages from conda-forge into .cache/NAME/env, and prints this directory. If the packages
# are already there, the script installs nothing. If it needs micromamba and micromamba is missing,
# it reports this and exits with 3.
#
#   test/tools/conda.sh NAME PACKAGE...   # for example: moto moto=5.1.22
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: $0 NAME PACKAGE... (for example moto moto=5.1.22)" >&2; exit 2; }
name=$1
shift
cache=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/.cache/$name

mkdir -p "$cache"
cache=$(realpath "$cache") # the installed scripts contain this path
exec 9>"$cache/.lock"
flock 9
if ! [ -f "$cache/key" ] || [ "$(cat "$cache/key")" != "$*" ]; then
	command -v micromamba >/dev/null ||
		{ echo "SKIPPED: $name, because micromamba is not installed" >&2; exit 3; }
	rm -rf "$cache/key" "$cache/env"
	micromamba create -q -y -p "$cache/env" --override-channels -c conda-forge "$@" >&2 || exit 1
	echo "$*" >"$cache/key"
fi
echo "$cache/env"
