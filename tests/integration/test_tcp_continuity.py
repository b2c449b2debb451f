"""A tunneled TCP connection survives a series of network and node faults.

A known byte pattern flows in both directions at a steady rate, and must arrive intact. The test prints how long
each fault stalls the connection, including TCP's own retransmission backoff.
"""
import random
import signal
import socket
import threading
import time

import pytest

from support.mesh import direct_pair

pytestmark = pytest.mark.netns

PORT = 9779
BLOCK = random.Random(1).randbytes(10_007)  # a prime, so that no packet size divides it
PERIOD = 0.01  # seconds between two writes of WRITE_BYTES: 8 Mbit/s each way
WRITE_BYTES = 10_000
QUIET_SECONDS = 3.0  # pause between faults
RECOVERY_SECONDS = 30.0  # time limit after each fault
DRAIN_SECONDS = 1.0  # for the daemon to read its queues before it is stopped
SMALL_MTU = 1300


class Flow:
    """One direction of the connection, with a writer thread and a verifying reader thread."""

    def __init__(self, source, target):
        self.source, self.target = source, target
        self.received, self.last, self.gap = 0, time.monotonic(), 0.0
        self.error = ""
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=work, daemon=True)
                        for work in (self._write, self._read)]
        for thread in self.threads:
            thread.start()

    def _write(self):
        sent = 0
        try:
            while not self.stopping.is_set():
                offset = sent % len(BLOCK)
                sent += self.source.send((BLOCK + BLOCK)[offset:offset + WRITE_BYTES])
                time.sleep(PERIOD)
            self.source.shutdown(socket.SHUT_WR)
        except OSError as error:
            self.error = self.error or f"writing after {sent} bytes: {error}"

    def _read(self):
        try:
            while data := self.target.recv(1 << 16):
                now = time.monotonic()
                self.gap, self.last = max(self.gap, now - self.last), now
                offset = self.received % len(BLOCK)
                if data != (BLOCK * (len(data) // len(BLOCK) + 2))[offset:offset + len(data)]:
                    self.error = f"corrupted data at offset {self.received}"
                    return
                self.received += len(data)
        except OSError as error:
            self.error = self.error or f"reading after {self.received} bytes: {error}"

    def finish(self, ns):
        self.stopping.set()
        for thread in self.threads:
            thread.join(RECOVERY_SECONDS)
        assert not any(thread.is_alive() for thread in self.threads), f"EOF did not arrive: {ns.run('ss', '-tinom')}"
        assert not self.error, self.error


def connect(a, b):
    """Two connected sockets, one at each node."""
    with b.ns.socket(kind=socket.SOCK_STREAM) as listener:
        listener.bind((b.addresses[0], PORT))
        listener.listen(1)
        near = a.ns.socket(kind=socket.SOCK_STREAM)
        near.settimeout(RECOVERY_SECONDS)
        near.connect((b.addresses[0], PORT))
        far, _ = listener.accept()
    for end in (near, far):
        end.settimeout(None)
    return near, far


def measure_stall(flows, inject):
    """Injects a fault, waits for recovery, and returns the longest stall of any flow in seconds."""
    for flow in flows:
        flow.gap = 0.0
    start = time.monotonic()
    inject()
    # TCP doubles its timeout during an outage, so the next retransmission can take as long again.
    limit = RECOVERY_SECONDS + time.monotonic() - start
    before, deadline = [flow.received for flow in flows], time.monotonic() + limit
    while any(flow.received == previous for flow, previous in zip(flows, before)):
        assert not any(flow.error for flow in flows), " ".join(flow.error for flow in flows)
        assert time.monotonic() < deadline, f"nothing arrives for {limit:.0f} s"
        time.sleep(0.01)
    time.sleep(QUIET_SECONDS)
    return max(flow.gap for flow in flows)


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
