#!/usr/bin/env bash
# Installs kubeadm from conda-forge, and prints its path.
set -euo pipefail
env=$("$(dirname "${BASH_SOURCE[0]}")/conda.sh" programs/kubeadm kubernetes-node=1.34.3)
echo "$env/bin/kubeadm"
