#!/usr/bin/env bash
# Installs the evaluator of IAM policies from npm into .cache/iam. Its license is the AGPL, so only
# tests use it. If npm is missing, the script reports this and exits with 3.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=$here/../../../.cache/iam
mkdir -p "$cache"
exec 9>"$cache/.lock"
flock 9
if cmp -s "$here/package-lock.json" "$cache/key"; then exit 0; fi
command -v npm >/dev/null || { echo "SKIPPED: test/world/iam, because npm is not installed" >&2; exit 3; }
cp "$here/package.json" "$here/package-lock.json" "$cache/"
(cd "$cache" && npm ci --ignore-scripts --no-audit --no-fund --no-update-notifier >&2)
cp "$here/package-lock.json" "$cache/key"
