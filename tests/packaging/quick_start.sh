#!/usr/bin/env bash
# Runs the README's quick start on a fresh system (see tools/debian-root).
set -euo pipefail

mapfile -t commands < <(grep '^\./dev ' README.md)
[ "${commands[0]}" = "./dev demo" ]
for command in "${commands[@]}"; do
  start=$SECONDS
  bash -c "$command" 2>&1 | tee -a /tmp/quick-start.log
  echo "$command: $((SECONDS - start)) s"
done

expect() { grep -q "$1" /tmp/quick-start.log || { echo "FAILED: no output matches: $1" && exit 1; }; }
expect 'via punched'
expect '^alice default hello bob$'
expect '^The received file is identical'
expect '^[1-9][0-9]* passed, 0 failed'
ginnel version
/usr/bin/python3 -c 'import ginnel'

if dpkg-query -W -f '${Package}\n' | grep -E '^(etcd|serf|nebula|miniupnpd|clang-format|systemd$)|-server$'; then
  echo "FAILED: the quick start installed packages that it does not need" && exit 1
fi
