#!/usr/bin/env bash
# Starts a Kubernetes cluster of one node on a host of guides.py. It ends with that host's PID namespace.
# usage: kubernetes.sh DIRECTORY     (which kubernetes.py has prepared, and which receives the logs)
#
# The cluster has no Services, DNS or network policies, and its containers have no cgroups.
set -euo pipefail
directory=${1:?}
if [ "${2:-}" != --unshared ]; then
  [[ $(</proc/1/comm) = bash && -d /mnt/etc ]] || { echo "this is not a lab host" >&2 && exit 2; }
  exec unshare --mount --cgroup --ipc "$0" "$directory" --unshared
fi
ln -s "$directory"/bin/* /usr/local/bin
mkdir -p /var/lib/cluster /etc/cni/net.d ~/.kube
cd /var/lib/cluster

# The kubelet sets sysctls that are global, and the runtime would create cgroups. So that neither can
# change the real host, only this namespace's network settings stay writable.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
mount -o remount,bind,ro /sys
mount -t cgroup2 none /sys/fs/cgroup
mount -o remount,bind,ro /sys/fs/cgroup
for setting in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_maxkeys,keys/root_maxbytes}; do
  echo 0 >"${setting##*/}"
  mount --bind "${setting##*/}" "/proc/sys/$setting"
done
mount -t tmpfs none /var/log
# The entrypoint switches user only if the device has the mode that udev gives it, and this host may lack udev.
mount -t tmpfs none /dev/net
mknod -m 666 /dev/net/tun c 10 200

start() { "$@" >"$directory/$1.log" 2>&1 & }
retry() {
  until "$@"; do
    ((SECONDS < 300)) || { echo "FAILED: $*" >&2 && exit 1; }
    sleep 1
  done
}

printf '#!/bin/sh\nexec crun --cgroup-manager=disabled "$@"\n' >crun
chmod +x crun
cat >containerd.toml <<'TOML'
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example.org/pause:1"
disable_apparmor = true
disable_cgroup = true
restrict_oom_score_adj = true
cni.bin_dir = "/usr/lib/cni"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.BinaryName = "/var/lib/cluster/crun"
[plugins."io.containerd.grpc.v1.cri".containerd]
snapshotter = "native" # before Linux 6.6, overlayfs lacks extended attributes on tmpfs
TOML
cat >/etc/cni/net.d/10-bridge.conf <<'JSON'
{"cniVersion": "1.0.0", "name": "pods", "type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "ipMasq": true,
 "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}
JSON
cat >kubelet.yaml <<'YAML'
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupsPerQOS: false
enforceNodeAllocatable: []
evictionHard: {memory.available: "0%"}
failSwapOn: false
localStorageCapacityIsolation: false
oomScoreAdj: 0
volumePluginDir: /var/lib/cluster/plugins
YAML
openssl genrsa -out accounts.key 2048
echo secret,admin,1,system:masters >tokens.csv
kubectl config set-cluster lab --server https://127.0.0.1:6443 --insecure-skip-tls-verify
kubectl config set-credentials admin --token secret
kubectl config set-context lab --cluster lab --user admin
kubectl config use-context lab

start containerd --config containerd.toml
start etcd
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir . --token-auth-file tokens.csv \
  --service-account-{key,signing-key}-file=accounts.key --service-account-issuer lab \
  --service-cluster-ip-range 10.96.0.0/24 --kubelet-preferred-address-types InternalIP \
  --watch-cache=false # Debian 12's etcd is too old for it
retry ctr -n k8s.io images import --snapshotter native "$directory/images.tar"
retry kubectl get --raw /readyz
client=(--kubeconfig ~/.kube/config)
start kube-controller-manager "${client[@]}" --leader-elect=false --root-ca-file apiserver.crt \
  --controllers deployment,garbagecollector,nodelifecycle,replicaset,root-ca-cert-publisher,serviceaccount
start kube-scheduler "${client[@]}" --leader-elect=false
start kubelet "${client[@]}" --config kubelet.yaml
retry kubectl wait --for condition=Ready "node/$HOSTNAME"
retry kubectl get serviceaccount default
