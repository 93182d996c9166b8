name: CI

on:
  push:
    branches: [main]
  pull_request:
  # A release waits for these jobs.
  workflow_call:
  # New vulnerabilities appear without a push.
  schedule:
    - cron: "17 4 * * 1"

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The tests need Debian 12, and root to create their namespaces. In a cgroup namespace of its own, the job's processes
    # would be in its root, and the runtimes could enable no controller below that.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --cgroupns=host
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run

  vulnerabilities:
    runs-on: ubuntu-latest
    container: golang:1.26-bookworm
    steps:
      - uses: actions/checkout@v4
      - run: go install golang.org/x/vuln/cmd/govulncheck@v1.11.0
      - run: govulncheck ./...
      - run: govulncheck -C swarm ./...
      # nfpm ships nothing, but runs while the signing key is loaded.
      - run: govulncheck -C packaging/nfpm github.com/goreleaser/nfpm/v2/cmd/nfpm

  quick:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: golang:1.26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: make long ONLY=quick
      - uses: actions/upload-artifact@v4
        with:
          name: site
          path: bin/site
