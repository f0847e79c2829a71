#!/usr/bin/env bash
# Runs the tests of this directory, after make build. Arguments are passed to go test.
#
# Terraform and its provider contact instance metadata and other hosts by default. So the tests run
# in a network namespace that has only a loopback interface. The namespace ends with the tests.
set -euo pipefail
cd "$(dirname "$0")"
tools=$(../../world/moto/prepare.sh terraform terraform=1.15.5 terraform-provider-aws=6.46.0 awscli=2.36.47) || exit $(($? == 3 ? 0 : 1))
trivy=$(../../tools/conda.sh trivy trivy=0.70.0)/bin/trivy
../../world/iam/prepare.sh || [ $? = 3 ]
../ignition/butane.sh >/dev/null
# The namespace has no network, so build the releases whose directories the tests update here.
go test -tags grpcnotrace,faults -count=1 -timeout 30m -run '^TestPrograms$/(636d9e95|2a3e840c)' ../../releases >&2
isolate="unshare --net"
[ "$(id -u)" = 0 ] || isolate+=" --map-root-user"
${TEST:-go test} -tags grpcnotrace,terraform -count=1 -timeout 180m -exec "$isolate sh -c 'ip link set lo up && exec \"\$0\" \"\$@\"'" "$@" . -tools "$tools" -trivy "$trivy" -quorumd "$PWD/../../../bin/quorumd"
