"""An emulated link with a Ginnel hub at the far end and a peer at the near end.

    with testbed(LinkProfile("100/20/3"), options) as (link, mesh, sink):
        ...
"""
import concurrent.futures
import contextlib
import itertools
import os
import sys

from flows import Sink

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tests"))
from support.emulated_link import EmulatedLink  # noqa: E402
from support.mesh import Mesh  # noqa: E402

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
