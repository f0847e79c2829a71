#!/usr/bin/env bash
# Downloads the Go modules that the tests in this directory need. Some module proxies do not serve
# all of them. If the proxy refuses a module, the script reports this and exits with 3. Every other
# error has the exit code 1.
set -euo pipefail
cd "$(dirname "$0")"
errors=$(go list -deps -test ./... 2>&1 >/dev/null) && exit 0
if grep -q '403 Forbidden' <<<"$errors"; then
	echo "SKIPPED: test/ignition (the parsers of Ignition, Butane and Terraform), because the module proxy refuses:" >&2
	grep '403 Forbidden' <<<"$errors" | grep -oE '[^ ]+@v[^ ]+: reading' | sed 's/: reading$//; s/^/  /' | sort -u >&2
	exit 3
fi
echo "$errors" >&2
exit 1
