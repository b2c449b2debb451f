#!/usr/bin/env bash
# Runs unit tests under qemu-user, with the object code of the cross-built packages.
# usage: tools/cross ARCHITECTURE 'tests/packaging/cross.sh [TEST...]'     default: all unit tests
set -euo pipefail

./dev deps libgmock-dev python3-pytest
mkdir -p build
GINNEL_CMAKE_ARGS+=" -DGINNEL_BUILD_TESTS=ON" ./dev build distro ginnel libginnel libginnel_memberlist \
  "${@:-unit_tests}" -k 0 2>&1 | tee build/compiler.log
# With -Werror, ccache would not supply the packages' objects. It does repeat their warnings.
if grep -a ': warning: .*\[-W' build/compiler.log; then echo "FAILED: the compiler warns" && exit 1; fi

if [ "$GINNEL_CROSS_ARCH" = arm64 ]; then
  OBJDUMP=${CROSS_COMPILE}objdump pytest tests/packaging/test_hardening.py --build-dir=build/distro
fi
# qemu-user truncates SO_MEMINFO, which has a socket's drop counter, and TCP_INFO.
# It also lacks SO_ATTACH_REUSEPORT_CBPF.
export GTEST_FILTER='-*.CountsReceiveBufferDrops*:UdpSocket.CountsDropsOfAllQueues'
GTEST_FILTER+=':SocketConnectionTest.DetectsDeadClients*:UdpSocket.QueuesLoseNothing*'
# The full sweeps and the two long simulations are too slow under emulation.
export GINNEL_QUICK_SWEEPS=1
# Emulated tests are CPU-bound, so each gets a core. A unit test takes two slots.
tools/run-tests build/distro -j"$((2 * $(nproc)))" -L '^unit$' -E '^sim_(links|nodes)_' \
  -R "^($(IFS='|' && echo "${*:-.*}"))$"
