#!/bin/sh
# Runs a program in a network namespace that has only loopback. go test calls it through its flag -exec.
# shellcheck disable=SC2016 # the inner shell expands the arguments
exec unshare --net --map-root-user sh -ec 'ip link set lo up; exec "$@"' sh "$@"
