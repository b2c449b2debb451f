"""A tunneled TCP connection survives a series of network and node faults.

A known byte pattern flows in both directions at a steady rate, and must arrive intact. The test prints how long
each fault stalls the connection, including TCP's own retransmission backoff.
"""
import signal
import time

import pytest

from support.mesh import direct_pair
from support.tcp_flow import QUIET_SECONDS, Flow, connect, measure_stall

pytestmark = pytest.mark.netns

DRAIN_SECONDS = 1.0  # for the daemon to read its queues before it is stopped
SMALL_MTU = 1300


def swap_interface(site):
    """Moves the peer to a new interface and address on the same LAN, as when switching from Ethernet to Wi-Fi."""
    router, peer = site.routers[0], site.peers[0]
    gateway = router.lan.replace(".0/24", ".1")
    address = router.lan.replace(".0/24", ".99")
    router.ns.ip([f"link add l99 type veth peer name eth1 netns {peer.ns.name}",
                  "link set l99 master lan", "link set l99 up"])
    peer.ns.ip(["link set eth0 down", f"address add {address}/24 dev eth1", "link set eth1 up",
                f"route replace default via {gateway} dev eth1"])
    peer.address = address


def suspend(node, seconds):
    """Emulates a sleeping host, which neither receives nor sends.

    Stopping only the daemon would leave the kernel to queue packets, and their late delivery would inflate the
    connection's RTT estimate.
    """
    node.ns.run("nft", "-f", "-", text="""table inet asleep {
        chain input { type filter hook input priority -300; policy drop; }
        chain output { type filter hook output priority -300; oifname "ginnel0" drop; }
    }""")
    time.sleep(DRAIN_SECONDS)
    node.process.send_signal(signal.SIGSTOP)
    time.sleep(seconds)
    node.process.send_signal(signal.SIGCONT)
    node.ns.run("nft", "delete", "table", "inet", "asleep")


def faults(pause_seconds, world, mesh, a):
    near, far = world.sites
    hub = mesh.hubs[0]

    def restart_hub():
        hub.kill()
        time.sleep(1)
        hub.up()

    def reduce_mtu():
        world.core.ip([f"link set {near.up} mtu {SMALL_MTU}"])
        near.edge.ip([f"link set wan mtu {SMALL_MTU}"])

    return [("one host's public address changes", lambda: world.roam(near)),
            ("the other host's public address changes", lambda: world.roam(far)),
            ("the direct path is cut", lambda: world.block(near, far)),
            ("the direct path is restored", lambda: world.unblock(near, far)),
            ("a NAT forgets its mappings", lambda: world.rebind(near)),
            ("the hub restarts", restart_hub),
            ("a host changes its interface", lambda: swap_interface(near)),
            (f"the path MTU drops to {SMALL_MTU}", reduce_mtu),
            (f"a node sleeps for {pause_seconds} s", lambda: suspend(a, pause_seconds))]


@pytest.mark.parametrize("pause_seconds", [5, pytest.param(60, marks=pytest.mark.soak)])
def test_connection_survives_faults(ginnel, pause_seconds):
    with direct_pair(ginnel) as (world, mesh, a, b):
        near, far = connect(a, b)
        flows = [Flow(near, far), Flow(far, near)]
        time.sleep(QUIET_SECONDS)
        for name, inject in faults(pause_seconds, world, mesh, a):
            print(f"{measure_stall(flows, inject):5.2f} s  {name}")
        for flow in flows:
            flow.finish(a.ns)
