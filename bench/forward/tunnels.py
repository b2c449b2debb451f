"""The tunnels under comparison.

A tunnel is a context manager with a `name`, the overlay `address` of the far end, and the `pids` of
its processes at both ends.
"""
import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tests"))
from support.netns import Namespace, call, terminate_processes  # noqa: E402
from support.mesh import Node  # noqa: E402

NEAR, FAR = "10.99.0.1", "10.99.0.2"
READY_SECONDS = 15


class Link:
    """The underlay: two namespaces joined by a veth pair.

    Each tunnel needs its own, or its packets would also traverse the others' firewall rules.
    """

    def __init__(self, workdir, serial):
        self.workdir = workdir
        prefix = f"gl{os.getpid()}x{serial}-"
        self.near, self.far = Namespace(prefix + "near"), Namespace(prefix + "far")

    def __enter__(self):
        for ns in (self.near, self.far):
            call("ip", "netns", "add", ns.name)
        call("ip", "link", "add", "eth0", "netns", self.near.name, "type", "veth", "peer", "name",
             "eth0", "netns", self.far.name)
        for ns, address in ((self.near, NEAR), (self.far, FAR)):
            ns.ip([f"address add {address}/24 dev eth0", "link set eth0 up", "link set lo up"])
        return self

    def __exit__(self, *_):
        terminate_processes([self.near, self.far])
        for ns in (self.near, self.far):
            call("ip", "netns", "del", ns.name, check=False)

    def start(self, ns, log, *command, **environment):
        """Starts a process in a namespace. The returned pid is that of the command itself."""
        with open(os.path.join(self.workdir, log), "ab") as out:
            return subprocess.Popen(ns.command(*command), stdin=subprocess.DEVNULL, stdout=out,
                                    stderr=out, env=os.environ | environment)

    def logs(self):
        """Returns the tail of each log, for use in error messages."""
        texts = []
        for name in sorted(os.listdir(self.workdir)):
            if name.endswith(".log"):
                with open(os.path.join(self.workdir, name), encoding="utf-8",
                          errors="replace") as file:
                    texts.append(f"--- {name}\n{file.read()[-2000:]}")
        return "\n".join(texts)


class Tunnel:
    def __init__(self, link, binary):
        self.link, self.binary = link, binary
        self.processes = []

    @property
    def pids(self):
        return [process.pid for process in self.processes]

    def __exit__(self, *_):
        for process in self.processes:
            process.terminate()
        for process in self.processes:
            try:
                process.wait(5)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def wait_until_usable(self):
        deadline = time.monotonic() + READY_SECONDS
        while time.monotonic() < deadline:
            if "1 received" in self.link.near.run("ping", "-c1", "-W1", self.address, check=False):
                return
            time.sleep(0.1)
        raise RuntimeError(f"{self.name}: no connectivity after {READY_SECONDS} s\n"
                           f"{self.link.logs()}")


class WireguardGo(Tunnel):
    name, address = "wireguard-go", "10.98.1.2"

    def __enter__(self):
        # Device names must be unique because all namespaces share the control socket directory.
        ends = [(self.link.near, f"gw{os.getpid()}a", "10.98.1.1", FAR),
                (self.link.far, f"gw{os.getpid()}b", "10.98.1.2", NEAR)]
        keys = [self._key(device) for _, device, _, _ in ends]
        for ns, device, _, _ in ends:
            self.processes.append(self.link.start(
                ns, f"{device}.log", self.binary, "--foreground", device, LOG_LEVEL="error",
                WG_I_PREFER_BUGGY_USERSPACE_TO_POLISHED_KMOD="1"))
        for (ns, device, local_ip, endpoint), (path, _), (_, public) in zip(ends, keys, keys[::-1]):
            wait_for_file(f"/var/run/wireguard/{device}.sock")
            ns.run("wg", "set", device, "private-key", path, "listen-port", "51820", "peer", public,
                   "endpoint", f"{endpoint}:51820", "allowed-ips", "10.98.1.0/24")
            ns.ip([f"address add {local_ip}/24 dev {device}", f"link set {device} up"])
        self.wait_until_usable()
        return self

    def _key(self, device):
        private = call("wg", "genkey")
        path = os.path.join(self.link.workdir, f"{device}.key")
        with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as file:
            file.write(private)
        return path, call("wg", "pubkey", text=private).strip()


NEBULA_CONFIG = """
pki: {{ca: {workdir}/ca.crt, cert: {workdir}/{name}.crt, key: {workdir}/{name}.key}}
static_host_map: {{"10.98.2.1": ["{near}:4242"], "10.98.2.2": ["{far}:4242"]}}
lighthouse: {{am_lighthouse: false}}
listen: {{host: 0.0.0.0, port: 4242, batch: 64, read_buffer: 10485760, write_buffer: 10485760}}
tun: {{dev: nebula1, mtu: 1420, tx_queue: 500}}
cipher: aes
routines: 1
logging: {{level: warning}}
firewall: {{outbound: [{{port: any, proto: any, host: any}}],
  inbound: [{{port: any, proto: any, host: any}}]}}
"""


class Nebula(Tunnel):
    """The socket buffers are those of Nebula's example configuration. One flow uses only one routine."""
    name, address = "Nebula", "10.98.2.2"

    def __enter__(self):
        workdir = self.link.workdir
        nebula_cert = os.path.join(os.path.dirname(self.binary), "nebula-cert")
        call(nebula_cert, "ca", "-name", "bench", "-out-crt", f"{workdir}/ca.crt", "-out-key",
             f"{workdir}/ca.key")
        for ns, name, local_ip in ((self.link.near, "near", "10.98.2.1"),
                              (self.link.far, "far", "10.98.2.2")):
            call(nebula_cert, "sign", "-name", name, "-ip", f"{local_ip}/24", "-ca-crt",
                 f"{workdir}/ca.crt", "-ca-key", f"{workdir}/ca.key", "-out-crt",
                 f"{workdir}/{name}.crt", "-out-key", f"{workdir}/{name}.key")
            path = f"{workdir}/{name}.yml"
            with open(path, "w", encoding="ascii") as file:
                file.write(NEBULA_CONFIG.format(workdir=workdir, name=name, near=NEAR, far=FAR))
            self.processes.append(self.link.start(ns, f"nebula-{name}.log", self.binary, "-config",
                                                  path))
        self.wait_until_usable()
        return self


class Ginnel(Tunnel):
    """A hub at the far end and a peer at the near end."""
    name, network, port, cidr = "Ginnel", "ginnel", 7700, "10.96.0.0/16"

    def __enter__(self):
        hub = Node(self.binary, self.link.far, self.link.workdir, f"{self.network}-hub")
        peer = Node(self.binary, self.link.near, self.link.workdir, f"{self.network}-peer")
        hub.cli("init", "--hub", "--network", self.network, "--cidr", self.cidr, "--name", "hub",
                "--listen", f"[::]:{self.port}", "--public", f"{FAR}:{self.port}")
        hub.up()
        self.processes.append(hub.process)
        token = os.path.join(self.link.workdir, f"{self.network}.token")
        with open(os.open(token, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as file:
            file.write(hub.cli("invite"))
        peer.cli("join", "--token-file", token, "--name", "peer")
        peer.up()
        self.processes.append(peer.process)
        self.address = hub.addresses[0]
        self.wait_until_usable()
        return self


class Baseline(Ginnel):
    """Another build of Ginnel, in a network of its own."""
    name, network, port, cidr = "Baseline", "baseline", 7710, "10.97.0.0/16"


def wait_for_file(path):
    deadline = time.monotonic() + READY_SECONDS
    while not os.path.exists(path):
        if time.monotonic() > deadline:
            raise RuntimeError(f"{path} did not appear")
        time.sleep(0.02)
