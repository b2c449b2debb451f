#!/usr/bin/env bash
# A plain CMake build and install with Clang, on a fresh system (see tools/debian-root) that lacks
# the optional dependencies.
set -euo pipefail
./dev deps library clang-22 python3-pytest iproute2 lib{cli11,ldns,lwip,qrcodegen,seccomp,spdlog}-dev
export CC=clang-22 CXX=clang++-22

# One error lists everything that is missing.
cmake -B build >/tmp/missing.log 2>&1 && exit 1
for name in libcurl libsystemd esbuild d3-force; do grep "$name" /tmp/missing.log; done

cmake -B build -DGINNEL_WITH_ETCD=OFF -DGINNEL_WITH_SYSTEMD=OFF -DGINNEL_WITH_WEB_UI=OFF
cmake --build build
cmake --install build | grep -v /man/
pytest tests/packaging/test_hardening.py --stripped --elf=/usr/local/{bin/ginnel,lib/libginnel.so}
tests/packaging/join.sh ginnel ginnel

# Without etcd support, a hub must not fall back to the embedded election.
export GINNEL_DIR=/tmp/etcd-hub
ginnel init --hub --listen 127.0.0.1:17710 --public 127.0.0.1:17710
ginnel config set tun.enable no
ginnel config set hub.etcd '["http://127.0.0.1:2379"]'
timeout 20 ginnel up --foreground >/tmp/etcd.log 2>&1 && exit 1
grep 'no etcd support' /tmp/etcd.log
