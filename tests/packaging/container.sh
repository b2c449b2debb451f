#!/usr/bin/env bash
# Builds the container image and runs a network from it, on a fresh system (see tools/debian-root).
# Needs no registry: the base image is a snapshot of that system.
set -euo pipefail
work=$PWD/build/container image=localhost/ginnel
export CONTAINERS_CONF=$work/containers.conf BUILDAH_ISOLATION=chroot BUILDAH_FORMAT=docker

build_image() {
  mkdir -p "$work/empty"
  [ -f "$work/base.tar" ] || tar -cf "$work/base.tar" -C / --one-file-system \
    --exclude=./{src,ccache,dev/*,sys/*,var/cache/apt/*} .
  ./dev deps podman podman-compose crun netavark aardvark-dns nftables iproute2 curl
  # This system has no systemd, and must not change the host's cgroups or raise resource limits.
  cat >"$CONTAINERS_CONF" <<'TOML'
[containers]
cgroups = "disabled"
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
TOML
  podman image exists localhost/snapshot || podman import -q "$work/base.tar" localhost/snapshot
  podman build --network host -t localhost/base -f - "$work/empty" <<'TEXT'
FROM localhost/snapshot
ENV CMAKE_CXX_COMPILER_LAUNCHER=ccache CCACHE_DIR=/ccache CCACHE_UMASK=000 CCACHE_BASEDIR=/src \
    CCACHE_NOHASHDIR=1 CCACHE_COMPILERCHECK=content PATH=/usr/local/bin:/usr/sbin:/usr/bin
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends ccache
TEXT
  podman build --network host --build-arg BASE=localhost/base --build-arg MICROMAMBA=localhost/base \
    -v /ccache:/ccache -t $image .
  # A stand-in for the web server of the compose example.
  podman build -t docker.io/library/nginx:alpine -f - "$work/empty" <<TEXT
FROM $image
HEALTHCHECK NONE
ENTRYPOINT ["tini", "--", "httpd", "-f", "-h", "/usr/share/doc/ginnel"]
TEXT
}

if [ "${1:-}" != --run ]; then
  mountpoint -q /ccache || { echo "run this with: ./dev nightly container" >&2 && exit 2; }
  mount -t tmpfs tmpfs /run
  # crun rejects the hybrid cgroup layout. These mounts are private to this system.
  [ ! -d /sys/fs/cgroup/unified ] || mount --bind /sys/fs/cgroup/unified /sys/fs/cgroup
  build_image
  exec timeout 600 unshare --net "$0" --run
fi

step() { echo "== $*"; }
fail() { echo "FAILED: $*" >&2 && exit 1; }
on() { podman exec "$1" ginnel "${@:2}"; }
compose() { podman-compose --in-pod false -f "$PWD/packaging/container/compose.yaml" "$@"; }
identity() { podman exec "$1" sha256sum /var/lib/ginnel/state/identity.key; }
address() { podman exec "$1" ip -4 addr show ginnel0 | grep -oP 'inet \K[\d.]+'; }

retry() {
  local deadline=$((SECONDS + 45))
  until "$@"; do
    ((SECONDS < deadline)) || fail "$*"
    sleep 0.5
  done
}

# expect_exit STATUS COMMAND...
expect_exit() {
  local status=0
  "${@:2}" 2>&1 || status=$?
  [ "$status" = "$1" ] || fail "exit status $status instead of $1: ${*:2}"
}

# start NAME [OPTION...]: a new container with the volume NAME.
start() {
  podman run -d --replace --name "$1" -v "$1:/var/lib/ginnel" --cap-drop ALL "${@:2}" $image
}
healthy() { retry podman healthcheck run "$1"; }
stop() {
  podman stop -t 5 "$1"
  [ "$(podman wait "$1")" = 0 ] || fail "$1 did not exit with 0 within 5 s of SIGTERM"
}

clean_up() {
  podman rm -af -t 0
  podman volume rm -af
} >/dev/null
on_exit() {
  local status=$?
  [ $status = 0 ] || podman ps -aq | xargs -rn1 podman logs --names --tail 20
  clean_up
}
clean_up
trap on_exit EXIT
trap 'echo "FAILED at line $LINENO: $BASH_COMMAND" >&2' ERR
tun=(--cap-add NET_ADMIN --device /dev/net/tun)
host=192.0.2.1
ip link set lo up
ip addr add $host/32 dev lo

step "size and license notices"
size=$(podman image inspect -f '{{.Size}}' $image)
echo "$((size / 1000000)) MB"
((size < 50000000)) || fail "the image exceeds 50 MB"
podman run --rm --entrypoint ls $image \
  /usr/share/doc/{ginnel/LICENSE,{busybox,libc6,nftables,node-d3-force}/copyright}
podman run --rm $image ginnel version

step "a missing or malformed token is an error"
expect_exit 2 podman run --rm $image | grep 'GINNEL_TOKEN is not set'
expect_exit 4 podman run --rm -e GINNEL_TOKEN=nonsense $image | grep E_TOKEN_MALFORMED

step "a hub behind published ports"
podman run --rm -v hub:/var/lib/ginnel $image init --hub --name hub --public $host:7700
start hub -p 7700:7700/udp -p 7700:7700/tcp
healthy hub

step "joining needs only a token, and no capabilities"
token=$(on hub invite)
start plain --read-only -e GINNEL_TOKEN="$token"
healthy plain
on plain status
retry on plain ping hub -c 1
before=$(identity plain)

step "the identity survives a restart, and re-creation after SIGKILL with the spent token"
stop plain
podman start plain
healthy plain
podman kill plain
start plain -e GINNEL_TOKEN="$token"
healthy plain
[ "$(identity plain)" = "$before" ]

step "a name, a token file and an unprivileged user"
on hub invite | podman secret create --replace token -
podman volume create -o o=uid=1000,gid=1000 user
start user --user 1000:1000 --secret token -e GINNEL_TOKEN_FILE=/run/secrets/token -e GINNEL_NAME=bob
healthy user
retry on plain ping bob -c 1

step "an ephemeral token stores no identity"
start job -e GINNEL_TOKEN="$(on hub invite --ephemeral)" -e GINNEL_NAME=job
healthy job
retry on plain ping job -c 1
podman exec job test ! -e /var/lib/ginnel/state/identity.key
stop job

step "a TUN device and a subnet route"
start alice "${tun[@]}" -e GINNEL_TOKEN="$(on hub invite)"
start router "${tun[@]}" -e GINNEL_TOKEN="$(on hub invite)" --sysctl net.ipv4.ip_forward=1
healthy alice
healthy router
podman network create --ignore --internal --disable-dns --subnet 198.51.100.0/24 lan
podman run -d --network lan --ip 198.51.100.80 docker.io/library/nginx:alpine
podman network connect lan router
fetch() { podman exec alice timeout 3 wget -qO- "http://$1/LICENSE" | cmp - LICENSE; }
on router route add 198.51.100.0/24
retry on alice route accept 198.51.100.0/24
retry fetch 198.51.100.80
podman exec router nft list ruleset | grep masquerade

step "userspace networking: inbound TCP and the proxy, as an unprivileged user without capabilities"
podman exec user grep -E '^CapBnd:[[:space:]]+0+$' /proc/self/status
podman run -d --name site --network container:user docker.io/library/nginx:alpine
on user config set ports.serve '8000 to 80'
on user config set proxy.listen 1080
on user config reload
retry fetch bob:8000
expect_exit 1 podman exec alice wget -qO- http://bob/ | grep 'Connection refused'
podman rm -f -t 0 site
# fetch_by_proxy SCHEME HOST. The image has no curl, so this system's joins the container's network.
fetch_by_proxy() {
  nsenter -n -t "$(podman container inspect -f '{{.State.Pid}}' user)" curl -sS -m 3 --noproxy '' \
    --proxytunnel --proxy "$1://127.0.0.1:1080" "http://$2/LICENSE" | cmp - LICENSE
}
retry on user route accept 198.51.100.0/24
retry fetch_by_proxy socks5h 198.51.100.80
stop router

step "the compose example, then again without the token"
GINNEL_TOKEN=$(on hub invite) compose up -d --no-build
healthy ginnel_ginnel_1
web=$(address ginnel_ginnel_1)
retry fetch "$web"
retry fetch web
retry fetch_by_proxy socks5h web
retry fetch_by_proxy http web
compose down
compose up -d --no-build
retry fetch "$web"
compose down

step "without a hub, a node starts but is unhealthy, and SIGTERM interrupts a join"
token=$(on hub invite)
stop hub
start plain
retry on plain status
expect_exit 1 podman healthcheck run plain
stop plain
start late -e GINNEL_TOKEN="$token"
retry podman exec late pidof ginnel
stop late
echo PASSED
