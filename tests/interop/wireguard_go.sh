#!/usr/bin/env bash
# Tests our WireGuard Device against wireguard-go over a veth pair, first as initiator and then as
# responder, with a preshared key and pings in both directions.
# Usage: wireguard_go.sh PATH_TO_wireguard_go_peer. Exits with 77 if a requirement is missing.
set -euo pipefail

peer=$1
[ "$(id -u)" -eq 0 ] && [ -c /dev/net/tun ] || exit 77
for tool in wireguard-go wg ip ping; do command -v "$tool" >/dev/null || exit 77; done

name=gi$$
work=$(mktemp -d)
go_pid=
cleanup() {
  [ -z "$go_pid" ] || kill "$go_pid" 2>/dev/null || true
  ip netns del "$name-a" 2>/dev/null || true
  ip netns del "$name-b" 2>/dev/null || true
  rm -rf "$work"
}
trap cleanup EXIT

umask 077
for side in ours theirs; do
  wg genkey >"$work/$side.key"
  wg pubkey <"$work/$side.key" >"$work/$side.pub"
done
wg genpsk >"$work/psk"

ip netns add "$name-a"
ip netns add "$name-b"
ip link add e0 netns "$name-a" type veth peer name e0 netns "$name-b"
ip -n "$name-a" addr add 10.77.0.1/24 dev e0
ip -n "$name-b" addr add 10.77.0.2/24 dev e0
ip -n "$name-a" link set e0 up
ip -n "$name-b" link set e0 up

WG_PROCESS_FOREGROUND=1 ip netns exec "$name-b" wireguard-go -f "$name" >"$work/log" 2>&1 &
go_pid=$!
for _ in $(seq 600); do
  [ ! -S "/var/run/wireguard/$name.sock" ] || break
  sleep 0.05
done
wg set "$name" private-key "$work/theirs.key" listen-port 51820 \
  peer "$(cat "$work/ours.pub")" preshared-key "$work/psk" allowed-ips 10.78.0.2/32
ip -n "$name-b" addr add 10.78.0.1/24 dev "$name"
ip -n "$name-b" link set "$name" mtu 1420 up

failed=0
expect() { # COUNTER MINIMUM
  local value
  value=$(awk -v name="$1" '$1 == name { print $2 }' "$work/out")
  if [ "${value:-0}" -lt "$2" ]; then
    echo "FAILED: $1 is ${value:-absent}, expected at least $2"
    failed=1
  fi
}
# A handshake that is sent to a closed port is repeated only after 5 s.
wait_for_port() { # NAMESPACE PORT
  for _ in $(seq 600); do
    [ -z "$(ip netns exec "$1" ss -Hlnu "sport = :$2")" ] || return 0
    sleep 0.05
  done
  echo "FAILED: nothing listens on port $2"
  return 1
}
run_peer() { # initiate|respond SECONDS
  ip netns exec "$name-a" "$peer" "$1" "$work/ours.key" "$work/theirs.pub" "$work/psk" \
    51821 10.77.0.2:51820 "$2" >"$work/out"
}

wait_for_port "$name-b" 51820
run_peer initiate 5
echo "we initiate: $(tr '\n' ' ' <"$work/out")"
expect initiated 1
expect replies 10

# Reset the session and give wireguard-go our endpoint, so that its ping triggers a handshake.
wg set "$name" peer "$(cat "$work/ours.pub")" remove
wg set "$name" peer "$(cat "$work/ours.pub")" preshared-key "$work/psk" \
  allowed-ips 10.78.0.2/32 endpoint 10.77.0.1:51821
run_peer respond 6 &
peer_pid=$!
wait_for_port "$name-a" 51821
ip netns exec "$name-b" ping -c 20 -i 0.05 -W 5 10.78.0.2 >"$work/ping" 2>&1 || failed=1
wait "$peer_pid"
echo "they initiate: $(tr '\n' ' ' <"$work/out")"
grep 'packet loss' "$work/ping"
expect accepted 1
expect requests 19
expect replies 10
exit "$failed"
