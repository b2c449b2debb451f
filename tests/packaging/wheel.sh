#!/usr/bin/env bash
# Audits a Linux wheel, then uses it on fresh Debian systems that have only Python.
# usage: tests/packaging/wheel.sh FILE.whl      Needs root and auditwheel.
set -euo pipefail
wheel=$(realpath "$1")
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

tag=manylinux_2_34_$(uname -m) # as promised in docs/reference/platforms.md
[[ $wheel == *-$tag.whl ]] || { echo "FAILED: the platform tag is not $tag" && exit 1; }
auditwheel show "$wheel" | tee "$work/report"
tr '\n' ' ' <"$work/report" | grep -qF "is consistent with the following platform tag: \"$tag\""

/usr/bin/python3 -m zipfile -e "$wheel" "$work"
nm --dynamic --defined-only "$work"/ginnel/libginnel.so.* >"$work/symbols"
if grep -v ' ginnel_' "$work/symbols"; then echo "FAILED: the library exports more than the C API" && exit 1; fi

for suite in bookworm trixie; do
  tools/debian-root "$suite" "wheel-$suite" './dev deps python3-venv 2>&1 | tail -n 3'
  cp "$wheel" "build/roots/wheel-$suite/opt"
  for uid in 65534 0; do
    timeout 300 unshare --net sh -ec 'ip link set lo up; exec "$@"' offline \
      tools/debian-root --reuse "$suite" "wheel-$suite" \
      "setpriv --reuid $uid --regid $uid --clear-groups python3 -I tests/packaging/first_message.py /opt/*.whl"
  done
done
