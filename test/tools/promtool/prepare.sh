#!/usr/bin/env bash
# Extracts promtool from Debian's package prometheus into .cache/promtool/, if it is missing there.
# The script does not install the package, because the installation would also start a Prometheus
# server.
exec "$(dirname "${BASH_SOURCE[0]}")/../unpack.sh" prometheus promtool promtool >/dev/null
