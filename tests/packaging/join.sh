#!/usr/bin/env bash
# A peer joins a hub on loopback; then each sends the other a message and a file.
# usage: tests/packaging/join.sh HUB_PROGRAM PEER_COMMAND...
set -euo pipefail
if [ $$ -ne 1 ]; then exec timeout -s KILL 300 unshare --net --pid --fork --kill-child --mount-proc "$0" "$@"; fi
ip link set lo up
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
hub_program=$1 peer_command=("${@:2}")
hub() { "$hub_program" --dir "$work/hub" "$@"; }
peer() { "${peer_command[@]}" --dir "$work/peer" "$@"; }

hub init --hub --name hub --public 127.0.0.1:7700
hub config set tun.enable no
hub up
hub invite >"$work/token"
peer join --token-file "$work/token" --name peer --no-tun
peer up
head -c 3000000 /dev/urandom >"$work/data"

exchange() {
  "$1" wait --peer "$2"
  "$2" sub -n 1 | grep -x "$1 default hello" &
  "$1" msg "$2" hello --ack
  wait $!
  "$2" recv "$work/to-$2" -n 1 &
  "$1" send "$work/data" "$2"
  wait $!
  cmp "$work/data" "$work/to-$2/data"
}
exchange peer hub
exchange hub peer
peer down
hub down
