name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        job: [clang-tidy, links, coverage, mutants, model, churn, aging, debian-12, debian-13, clang, library, arm64,
              armhf, packages, vm, wheel, container, firewalls, kernel-wireguard, etcd, soaks, tsan, headers, windows,
              sweeps, sanitizers, fuzz, chaos, upgrade, connections, login, recipes, integration, hostile]
    container:
      image: debian:12
      options: --privileged --init  # the jobs create namespaces and containers
    steps:
      - run: apt-get update && apt-get install -y bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # the upgrade job builds the previous release from the history
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: tools/install-toolchain
      - if: matrix.job == 'wheel'
        run: apt-get install -y pipx && PIPX_BIN_DIR=/usr/local/bin pipx install auditwheel
      - run: ./dev nightly ${{ matrix.job }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: failed-${{ matrix.job }}
          path: |
            build/failed
            build/*/failed

  workflows:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - run: go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.7
      - run: PATH="$PATH:$(go env GOPATH)/bin" ./dev nightly workflows
