# Runs the gate for each change, and looks for known vulnerabilities. docs/testing.md says how far
# this workflow is tested.
name: ci

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:
  schedule:
    - cron: '17 4 * * 1' # the database of vulnerabilities also changes without a commit
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 120 # with an empty cache, the gate takes about an hour on two cores
    # The gate needs root and the packages of Debian 12. In a container, the cache is also saved and
    # restored as root, which the file system of the test hosts needs.
    container:
      image: golang:1.27-bookworm
      # The tests create namespaces, cgroups and mounts. --init collects the processes that they orphan.
      options: --privileged --init
      volumes:
        - /tmp # the test hosts write to an overlay here, which cannot be on the container's own overlay
    steps:
      # The cache action uses zstd if it exists, and restores only what it has saved in the same format.
      # Without this step, the gate would install zstd between the two.
      - name: Install zstd
        run: apt-get update -q && apt-get install -y -q --no-install-recommends zstd
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests build earlier releases
          persist-credentials: false
      - name: Let root use the checkout
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v6 # for the evaluator of IAM policies
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - uses: actions/cache@v5
        with:
          # The first directory is the one that .ci/run names. The others belong to Go.
          path: |
            ~/.cache/quorumd
            ~/.cache/go-build
            /go/pkg/mod
          key: gate-${{ hashFiles('**/go.sum', 'test/**/*.sh') }}
          restore-keys: gate-
      - run: .ci/run

  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          # govulncheck also judges the standard library, so use the newest patch, as a release does.
          go-version: '1.27'
          check-latest: true
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -tags grpcnotrace ./cmd/quorumd
