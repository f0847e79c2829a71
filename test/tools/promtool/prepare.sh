#!/usr/bin/env bash
# Extracts promtool from Debian's package prometheus into .cache/promtool/, if it is missing there.
# The script does not install the package, because the installation would also start a Prometheus
# server.
set -euo pipefail
out=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)/.cache/promtool
mkdir -p "$out"
exec 9>"$out/.lock"
flock 9
if [ -x "$out/promtool" ]; then exit 0; fi
new=$(mktemp -d "$out/.new.XXXXXX")
trap 'rm -rf "$new"' EXIT
chmod 755 "$new" # apt downloads as another user
cd "$new"
apt-get download -q prometheus || { apt-get update -q && apt-get download -q prometheus; }
dpkg -x prometheus_*.deb .
mv usr/bin/promtool "$out/"
