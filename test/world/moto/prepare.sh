#!/usr/bin/env bash
# Installs moto and boto3 from conda-forge into .cache/moto, and prints their directory. If
# micromamba is missing, the script reports this and exits with 3.
#
#   test/world/moto/prepare.sh                  install moto
#   test/world/moto/prepare.sh NAME PACKAGE...  install moto and further packages into .cache/NAME
set -euo pipefail
exec "$(dirname "${BASH_SOURCE[0]}")/../../tools/conda.sh" "${1:-moto}" "${@:2}" moto=5.1.22
