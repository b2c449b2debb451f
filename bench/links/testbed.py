"""An emulated link with a Ginnel hub at the far end and a peer at the near end.

    with testbed(LinkProfile("100/20/3"), options) as (link, mesh, sink):
        ...
"""
import concurrent.futures
import contextlib
import itertools
import os
import sys
from types import SimpleNamespace

from flows import Sink

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tests"))
from support.emulated_link import EmulatedLink  # noqa: E402
from support.mesh import Mesh  # noqa: E402
from support.netns import Namespace, call  # noqa: E402

# The default 4 MB send buffer would limit TCP at a 200 ms RTT. The metrics cache is disabled so
# that connections do not affect later ones.
SYSCTLS = {"net/ipv4/tcp_wmem": "4096 16384 33554432", "net/ipv4/tcp_rmem": "4096 131072 33554432",
           "net/ipv4/tcp_no_metrics_save": 1}
LINKS_MAX = 6


class LinkProfile:
    """Parses "satellite", or the RTT in ms, the rate in Mbit/s and the loss in percent, as in "100/20/3"."""

    def __init__(self, name):
        self.name = name
        if name == "satellite":
            self.rtt, self.rate, loss = 300, 100, "loss_at=10:0,40:1.4,100:10"
        else:
            self.rtt, self.rate, percent = map(float, name.split("/"))
            loss = f"loss={percent}"
        self.emulator_args = f"delay={self.rtt / 2} rate={self.rate} queue=50 {loss}"


def map_links(work, links, options):
    """Returns work(link, options) for each link. They run in parallel, since slow links need little CPU time."""
    with concurrent.futures.ProcessPoolExecutor(LINKS_MAX) as pool:
        return list(pool.map(work, links, itertools.repeat(options)))


def wire_bytes(report):
    return report["uplink"]["offered_bytes"] + report["downlink"]["offered_bytes"]


def ipv4_address(node):
    return next(address for address in node.addresses if "." in address)


def disable_repair(*nodes):
    for node in nodes:
        node.cli("config", "set", "link.repair", "off")
        node.stop()
        node.up()


def add_host(stack, link, number):
    """Returns a new host behind the far end of the link."""
    ns, subnet, device = Namespace(f"{link.far.name}{number}"), f"10.99.{number}", f"server{number}"
    call("ip", "netns", "add", ns.name)
    stack.callback(call, "ip", "netns", "del", ns.name)
    link.far.ip([f"link add {device} type veth peer name wan netns {ns.name}",
                 f"address add {subnet}.1/24 dev {device}", f"link set {device} up"])
    ns.ip(["link set lo up", f"address add {subnet}.2/24 dev wan", "link set wan up", f"route add default via {subnet}.1"])
    return SimpleNamespace(ns=ns, name=device, addresses=[f"{subnet}.2"])


def add_hosts(stack, link, count):
    """Makes the far end of the link a router, and returns `count` new hosts behind it."""
    link.near.ip(["route add default dev wan"])
    link.far.sysctl({"net/ipv4/ip_forward": 1})
    return [add_host(stack, link, number + 1) for number in range(count)]


def start_mesh(stack, link, hosts, options):
    """Returns a mesh whose first peer, at the near end, has a direct path to each of the hosts."""
    mesh = stack.enter_context(Mesh(options.ginnel, SimpleNamespace(hubs=link.hubs, peers=link.peers + hosts)))
    client, *servers = mesh.peers
    for server in servers:
        if mesh.ping_until_direct(client, server).direct is None:
            raise RuntimeError(client.failure or server.failure or f"no direct path to {server.name}")
    return mesh


@contextlib.contextmanager
def testbed(profile, options):
    """Yields (link, mesh, sink). Transfers run between mesh.near and mesh.far."""
    with EmulatedLink(options.link, profile.emulator_args, real_time=True) as link:
        for ns in (link.near, link.far):
            ns.sysctl(SYSCTLS)
        with Mesh(options.ginnel, link) as mesh:
            if mesh.peers[0].failure:
                raise SystemExit(mesh.peers[0].failure)
            mesh.near = mesh.peers[0]
            mesh.far = mesh.hubs[0]
            # Wait for a session, which on a high-RTT link is not ready at startup.
            mesh.near.cli("ping", mesh.far.name, "-c", "3", check=False)
            sink = Sink(link.far)
            try:
                yield link, mesh, sink
            finally:
                sink.close()
