#!/usr/bin/env bash
# Cross-builds on a fresh system (see tools/debian-root) and runs unit tests under qemu-user.
# usage: tests/packaging/cross.sh DEBIAN_ARCHITECTURE QEMU [TEST...]     default: all unit tests
set -euo pipefail
arch=$1 qemu=$2
shift 2

# The libraries of every group up to [interop]. CLI11 is architecture-independent.
mapfile -t libraries < <(sed '/^\[interop\]/q' packaging/deps.txt | grep -oP '(^| )\Klib(?!cli11)[\w-]+-dev')
dpkg --add-architecture "$arch"
./dev deps "crossbuild-essential-$arch" ccache cmake ninja-build python3-pytest qemu-user iproute2 \
  esbuild node-d3-force libcli11-dev nlohmann-json3-dev "pkgconf:$arch" "${libraries[@]/%/:$arch}"
triplet=$(dpkg-architecture -a "$arch" -q DEB_HOST_GNU_TYPE 2>/dev/null)

CC=$triplet-gcc CXX=$triplet-g++ PKG_CONFIG=$triplet-pkg-config cmake -B build -G Ninja \
  -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_CROSSCOMPILING_EMULATOR="$qemu" \
  -DCMAKE_CXX_COMPILER_LAUNCHER=ccache -DCMAKE_COMPILE_WARNING_AS_ERROR=ON -DGINNEL_BUILD_TESTS=ON
cmake --build build --target ginnel libginnel "${@:-unit_tests}" -- -k 0

if [ "$arch" = arm64 ]; then
  OBJDUMP=$triplet-objdump pytest tests/packaging/test_hardening.py --build-dir=build
  export QEMU_CPU=cortex-a72 # a Raspberry Pi 4; emulating pointer authentication is very slow
fi
# qemu-user truncates SO_MEMINFO, which has a socket's drop counter, and TCP_INFO.
# It also lacks SO_ATTACH_REUSEPORT_CBPF.
export GTEST_FILTER='-*.CountsReceiveBufferDrops*:UdpSocket.CountsDropsOfAllQueues'
GTEST_FILTER+=':SocketConnectionTest.DetectsDeadClients*:UdpSocket.QueuesLoseNothing*'
# The two long simulations are too slow under emulation.
tools/run-tests build -L '^unit$' -E '^sim_(links|nodes)_' -R "^($(IFS='|' && echo "${*:-.*}"))$"
