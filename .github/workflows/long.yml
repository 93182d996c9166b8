name: Long tests

# The group "quick" is in ci.yml.
on:
  schedule:
    - cron: "23 1 * * *"
    - cron: "23 7 * * 6"
  workflow_dispatch:
    inputs:
      only:
        description: groups or parts, as for make long ONLY=
        default: integration

permissions:
  contents: read

jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        # A job may take six hours, so the weekly run divides the parts that no other run has.
        only: >-
          ${{ fromJSON(inputs.only && format('[{0}]', toJSON(inputs.only))
          || github.event.schedule == '23 1 * * *' && '["integration", "seeds,deploy-compare"]'
          || '["wine,parity-versions,runtimes", "goals,stress,soak", "deploy-generated,stalls", "flakes", "deploy-newest,systemd-lossless-busy", "race,guest", "engine,engine-suite", "systemd,fresh,packages,bare"]') }}
    runs-on: ubuntu-latest
    timeout-minutes: 350
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --cgroupns=host
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # earlier releases are built from the history
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # Each run continues after the seeds of the last one.
      - if: contains(matrix.only, 'seeds')
        uses: actions/cache/restore@v4
        with:
          path: bin/long/*.seed
          key: seeds-${{ github.run_id }}
          restore-keys: seeds-
      - run: scripts/long "$ONLY"
        env:
          ONLY: ${{ matrix.only }}
      - if: always() && contains(matrix.only, 'seeds')
        uses: actions/cache/save@v4
        with:
          path: bin/long/*.seed
          key: seeds-${{ github.run_id }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: long-${{ strategy.job-index }}
          path: bin/long
