"""Tests the ginnel daemon against the Linux kernel's WireGuard implementation.

Boots Debian's packaged kernel in QEMU, attached by a TAP device to a hub's network namespace.
Only the initiator of a session rekeys it after REKEY_AFTER_TIME, so the VM runs two clients:
`exported` uses the output of `ginnel wg export` and initiates; `passive` has no endpoint, so Ginnel
initiates. Takes about 3 minutes, mostly idle.
"""
import hashlib
import lzma
import os
import platform
import re
import shutil
import socket
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest

from support import SOURCE_DIR
from support.lab import World
from support.mesh import PORT, Node
from support.netns import CommandFailed, call
from support.vm import SHELL, TIMEOUT, VirtualMachine
from support.wg_handshakes import Watcher

pytestmark = [
    pytest.mark.netns,
    pytest.mark.slow,
    pytest.mark.skipif(platform.machine() != "x86_64", reason="needs an amd64 host"),
    pytest.mark.requires("qemu-system-x86_64", "busybox", "wg", "ldd", "apt-get", "dpkg"),
]

KERNEL_METAPACKAGE = "linux-image-cloud-amd64"
MODULES = ("virtio_pci", "virtio_net", "wireguard")
HUB_UNDERLAY, EXPORTED_UNDERLAY, PASSIVE_UNDERLAY = "192.0.2.1", "192.0.2.2", "192.0.2.3"
PASSIVE_PORT, ECHO_PORT = 51820, 7
REKEY_AFTER_TIME = 120
PINGS_PER_SECOND = 5
TRANSFER_BYTES = 4_000_000

INIT = """#!/bin/busybox sh
/bin/busybox mount -t proc proc /proc
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev
""" + SHELL


def fetch_kernel(cache):
    """Unpacks the current kernel package of the host's Debian release; returns its directory."""
    depends = call("apt-cache", "depends", KERNEL_METAPACKAGE, check=False)
    package = re.search(r"linux-image-\d\S+", depends)
    if not package:
        raise CommandFailed(f"package {KERNEL_METAPACKAGE} not found; run `apt-get update`")
    kernel = cache / package[0]
    if not kernel.exists():
        cache.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cache) as staging:
            options = {"cwd": staging, "check": True, "timeout": TIMEOUT}
            subprocess.run(["apt-get", "-qq", "download", package[0]], **options)
            subprocess.run(["dpkg", "-x", *Path(staging).glob("*.deb"), "root"], **options)
            Path(staging, "root").rename(kernel)
    return kernel


def read_modules(kernel):
    """Returns {name: ELF image} of MODULES and their dependencies, in load order."""
    paths = {path.name.split(".")[0].replace("-", "_"): path for path in kernel.rglob("*.ko*")}
    images = {}

    def add(name):
        if name in images or name not in paths:  # a built-in module has no file
            return
        image = paths[name].read_bytes()
        if paths[name].suffix == ".xz":
            image = lzma.decompress(image)
        for dependency in re.search(rb"depends=([\w,-]*)\0", image)[1].decode().split(","):
            add(dependency.replace("-", "_"))
        images[name] = image

    for name in MODULES:
        add(name)
    return images


def build_initramfs(directory, kernel):
    files = {"init": INIT.encode()}
    for index, (name, image) in enumerate(read_modules(kernel).items()):
        files[f"modules/{index:02}-{name}.ko"] = image
    for name in ("busybox", "wg"):
        program = shutil.which(name)
        files[f"bin/{name}"] = Path(program).read_bytes()
        for library in re.findall(r"/\S+", call("ldd", program, check=False)):
            files[library[1:]] = Path(library).read_bytes()
    root, archive = directory / "initramfs", directory / "initramfs.cpio"
    for name in ("dev", "proc"):
        (root / name).mkdir(parents=True)
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content)
        (root / name).chmod(0o755)
    archive.write_bytes(subprocess.check_output("find . | busybox cpio -o -H newc", shell=True,
                                                cwd=root, timeout=TIMEOUT))
    return archive


def boot(ns, directory, kernel):
    """Returns a VM with a TCP echo server."""
    vm = VirtualMachine(ns, directory / "console.log", "-accel", "tcg", "-m", "256",
                        "-kernel", next(kernel.rglob("vmlinuz*")), "-initrd", build_initramfs(directory, kernel))
    vm.run("for module in /modules/*; do insmod $module; done",
           f"ip address add {EXPORTED_UNDERLAY}/24 dev eth0",
           f"ip address add {PASSIVE_UNDERLAY}/24 dev eth0",
           "ip link set eth0 up",
           f"nc -ll -p {ECHO_PORT} -e cat &")
    return vm


@dataclass
class Client:
    name: str  # also its interface in the VM
    config: str  # in wg-quick(8) format
    initiator: str  # underlay addresses
    responder: str

    def values(self, key):
        return re.search(rf"^{key} = (.*)", self.config, re.M)[1].split(", ")

    @property
    def addresses(self):
        return [prefix.split("/")[0] for prefix in self.values("Address")]

    def up(self, vm, table):
        """Like wg-quick, but routes by source address because the clients share a destination."""
        stripped = re.sub(r"^(#|Address|DNS|MTU).*\n", "", self.config, flags=re.M)
        vm.run(f"ip link add {self.name} type wireguard",
               f"printf {stripped!r} >/wg.conf", f"wg setconf {self.name} /wg.conf",
               f"ip link set {self.name} mtu {self.values('MTU')[0]} up")
        for prefix in self.values("Address"):
            vm.run(f"ip address add {prefix} dev {self.name}",
                   f"ip -{6 if ':' in prefix else 4} rule add from {prefix} table {table}")
        for prefix in self.values("AllowedIPs"):
            vm.run(f"ip route add {prefix} dev {self.name} table {table}")

    def latest_handshake(self, vm):
        return int(vm.run(f"wg show {self.name} latest-handshakes").split()[1])


def start_hub(hub):
    """Starts the daemon and returns its two clients."""
    hub.cli("init", "--hub", "--network", "lab", "--cidr", "10.66.0.0/16", "--name", hub.name,
            "--public", f"{HUB_UNDERLAY}:{PORT}")
    private_key = call("wg", "genkey").strip()
    v4, v6 = "10.77.0.1/32", "fd00:77::1/128"
    with open(Path(hub.dir, "ginnel.toml"), "a", encoding="utf-8") as file:
        file.write(f"""
[[wireguard.peer]]
name = "passive"
public_key = "{call('wg', 'pubkey', text=private_key).strip()}"
endpoint = "{PASSIVE_UNDERLAY}:{PASSIVE_PORT}"
allowed_ips = ["{v4}", "{v6}"]
""")
    hub.up()
    exported = Client("exported", hub.cli("wg", "export", "exported"),
                      initiator=EXPORTED_UNDERLAY, responder=HUB_UNDERLAY)
    config = f"""[Interface]
PrivateKey = {private_key}
ListenPort = {PASSIVE_PORT}
Address = {v4}, {v6}
MTU = {exported.values('MTU')[0]}
[Peer]
PublicKey = {exported.values('PublicKey')[0]}
AllowedIPs = {', '.join(hub.addresses)}
"""
    return exported, Client("passive", config, initiator=HUB_UNDERLAY, responder=PASSIVE_UNDERLAY)


def lost_pings(ns, address, count):
    """Returns how many of `count` echo requests got no reply."""
    # With -w, ping sends extra requests until it has `count` replies, so check sequence numbers.
    command = ns.command("ping", "-n", "-c", str(count), "-i", str(1 / PINGS_PER_SECOND),
                         "-w", str(count // PINGS_PER_SECOND + 60), address)
    output = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False).stdout
    replies = {int(number) for number in re.findall(r"icmp_seq=(\d+) ttl", output)}
    return len(set(range(1, count + 1)) - replies)


def check_rekey(ns, vm, clients):
    count = (REKEY_AFTER_TIME + 20) * PINGS_PER_SECOND
    before = [client.latest_handshake(vm) for client in clients]
    with Watcher(ns, "tap0", ignored="0.0.0.0") as watcher, ThreadPoolExecutor() as pool:
        losses = list(pool.map(lambda client: lost_pings(ns, client.addresses[0], count), clients))
    for client, first, lost in zip(clients, before, losses):
        interval = client.latest_handshake(vm) - first
        # The kernel records the end of a handshake, which can lag the initiator's timer.
        assert first and interval >= REKEY_AFTER_TIME - 10, \
            f"{client.name}: handshake timestamp advanced by {interval} s"
        sent = watcher.seen["initiation", client.initiator, client.responder]
        reverse = watcher.seen["initiation", client.responder, client.initiator]
        side = "Ginnel" if client.initiator == HUB_UNDERLAY else "the kernel"
        assert sent and not reverse, (
            f"{client.name}: only {side} must initiate the rekey "
            f"(initiations: {sent} sent, {reverse} received)")
        assert not lost, f"{client.name}: {lost} of {count} pings lost across the rekey"


def check_transfer(ns, name, address):
    data = os.urandom(TRANSFER_BYTES)
    with ns.entered():
        connection = socket.create_connection((address, ECHO_PORT), TIMEOUT)
    with connection, connection.makefile("rb") as reader, ThreadPoolExecutor() as pool:
        sending = pool.submit(connection.sendall, data)
        echoed = reader.read(len(data))
        sending.result()
    assert hashlib.sha256(echoed).digest() == hashlib.sha256(data).digest(), \
        f"{name}: the {len(echoed)} bytes echoed by {address} differ from those sent"


def test_kernel_wireguard(ginnel, workdir):
    directory, kernel = Path(workdir), fetch_kernel(SOURCE_DIR / "build/kernel")
    with World([]) as world:
        ns = world.hubs[0].ns
        ns.ip(["tuntap add tap0 mode tap", f"address add {HUB_UNDERLAY}/24 dev tap0",
               "link set tap0 up"])
        vm = boot(ns, directory, kernel)
        print(f"kernel {vm.run('uname -r')}", flush=True)
        hub = Node(ginnel, ns, directory, "hub")
        clients = start_hub(hub)
        for table, client in enumerate(clients, 100):
            client.up(vm, table)
            lost_pings(ns, client.addresses[0], 1)  # waits for the first handshake
            for address in client.addresses:
                assert not lost_pings(ns, address, 3), f"{client.name}: ping {address}"
        check_rekey(ns, vm, clients)
        # Transfers run last so that a slow one cannot overlap the rekey. One per IP version.
        for index, client in enumerate(clients):
            check_transfer(ns, client.name, client.addresses[index])
        hub.stop()
