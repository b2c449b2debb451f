"""A lab whose hub also listens on TCP port 443."""
import contextlib
import json
import subprocess
import time

from support.lab import World
from support.mesh import PORT, Mesh, Node

WAIT_SECONDS = 40
HUB_NAME = "hub.example.net"


def time_until(condition, description, timeout=WAIT_SECONDS):
    """Waits for `condition` and returns the elapsed seconds."""
    start = time.monotonic()
    while not condition():
        assert time.monotonic() - start < timeout, f"timed out: {description}"
        time.sleep(0.05)
    return time.monotonic() - start


class TcpLab:
    """A hub that also listens on port 443, and one node per site, not yet enrolled."""

    def __init__(self, ginnel, world, mesh, public):
        self.world, self.mesh = world, mesh
        self.hub_address = world.hubs[0].addresses[0]
        self.hub, *self.nodes = [Node(ginnel, host.ns, mesh.workdir, host.name)
                                 for host in world.hubs + world.peers]
        mesh.hubs, mesh.peers = [self.hub], self.nodes
        self.add_hub_name(self.hub.hosts)
        self.hub.cli("init", "--hub", "--name", "hub", "--public", f"{public or self.hub_address}:{PORT}")
        self.hub.cli("config", "set", "hub.tcp", "443")
        self.hub.up()

    def add_hub_name(self, hosts):
        with open(hosts, "a", encoding="ascii") as file:
            file.write(f"{self.hub_address} {HUB_NAME}\n")

    def join(self, *nodes):
        for node in nodes or self.nodes:
            token, start = self.hub.cli("invite"), time.monotonic()
            node.cli("join", "--token-file", "-", "--name", node.name, text=token)
            node.up()
            self.message(node, self.hub)
            print(f"  {node.name}: join, up and the first message in {time.monotonic() - start:.2f} s")
        return nodes or self.nodes

    @staticmethod
    def message(a, b):
        with b.start("sub", "--consume", "-n", "1", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as sub:
            try:
                a.cli("msg", b.name, "hello", "--ack")
                assert "hello" in sub.communicate(timeout=WAIT_SECONDS)[0]
            finally:
                sub.kill()

    def filter(self, node, *rules):
        """Applies nftables rules to both directions of the node's uplink."""
        up = self.world.sites[self.nodes.index(node)].up
        body = "".join(f'{direction} "{up}" {rule}\n' for rule in rules for direction in ("iifname", "oifname"))
        self.world.core.run("nft", "-f", "-", text=(
            f"table inet {up} {{}}\ndelete table inet {up}\n"
            f"table inet {up} {{\nchain c {{\ntype filter hook forward priority -1\n{body}}}\n}}\n"))

    def require_proxy(self, node, password):
        """Makes tinyproxy on the router the node's only way out. Only the proxy can resolve the hub."""
        site = self.world.sites[self.nodes.index(node)]
        site.edge.sysctl({"net/ipv4/ip_forward": 0})
        conf, hosts = node.dir + ".proxy", node.dir + ".proxy-hosts"
        with open(conf, "w", encoding="ascii") as file:
            file.write("Port 3128\nConnectPort 443\nBasicAuth ann se.cret\nMaxClients 20\nTimeout 600\n")
        self.add_hub_name(hosts)
        spawn(site.edge.command("tinyproxy", "-d", "-c", conf, hosts=hosts))
        time_until(lambda: ":3128" in site.edge.run("ss", "-ltn"), "the proxy listens")
        router = site.peers[0].address.rsplit(".", 1)[0] + ".1"
        node.environment = {"HTTPS_PROXY": f"http://ann:{password}@{router}:3128"}


def spawn(command):
    """Starts a background process, which the World terminates on exit."""
    return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


@contextlib.contextmanager
def tcp_lab(ginnel, *kinds, public=None):
    with World(kinds) as world, contextlib.ExitStack() as stack:
        mesh = stack.push(Mesh(ginnel, world, hubs=0, peers=False))
        yield TcpLab(ginnel, world, mesh, public)


def iperf(a, b, address, seconds, *options):
    """Returns the received Mbit/s for each second."""
    server = spawn(b.ns.command("iperf3", "-s", "-1", "-J"))
    time_until(lambda: ":5201" in b.ns.run("ss", "-ltn"), "iperf3 listens")
    report = json.loads(subprocess.run(
        a.ns.command("iperf3", "-J", "--get-server-output", "-c", address, "-t", str(seconds), *options),
        capture_output=True, timeout=seconds + WAIT_SECONDS, check=True).stdout)
    server.wait()
    receiver = report if "-R" in options else report["server_output_json"]
    return [interval["sum"]["bits_per_second"] / 1e6 for interval in receiver["intervals"]][:seconds]
