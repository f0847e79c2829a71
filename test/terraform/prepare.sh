#!/usr/bin/env bash
# Installs Terraform, its AWS provider and moto from conda-forge into .cache/terraform (2 GB), and
# prints their directory. If micromamba is missing, the script reports this and exits with 3.
set -euo pipefail
cache=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/.cache/terraform
packages=(terraform=1.15.5 terraform-provider-aws=6.46.0 moto=5.1.22)

mkdir -p "$cache"
cache=$(realpath "$cache") # the installed scripts contain this path
exec 9>"$cache/.lock"
flock 9
if ! [ -f "$cache/key" ] || [ "$(cat "$cache/key")" != "${packages[*]}" ]; then
	command -v micromamba >/dev/null ||
		{ echo "SKIPPED: test/terraform, because micromamba is not installed" >&2; exit 3; }
	rm -rf "$cache/key" "$cache/env"
	micromamba create -q -y -p "$cache/env" --override-channels -c conda-forge "${packages[@]}" >&2 || exit 1
	echo "${packages[*]}" >"$cache/key"
fi
echo "$cache/env"
