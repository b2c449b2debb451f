name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
      options: --privileged --init  # the tests create namespaces and TUN devices
    env:
      CCACHE_DIR: /ccache
      GINNEL_BASE: ${{ github.event.pull_request.base.sha }}
    steps:
      - run: apt-get update && apt-get install -y bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # the history tells which files are new, and which have changed
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: tools/install-toolchain
      - uses: actions/cache@v4
        with:
          path: /ccache
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - run: git config --global --add safe.directory "$PWD"
      - run: ./dev ci
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: failed
          path: |
            build/failed
            build/*/failed
