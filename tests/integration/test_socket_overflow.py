"""Packets that a node's own socket drops are not mistaken for loss on the path."""
import signal
import socket
import time

import pytest

from support.emulated_link import EmulatedLink
from support.mesh import PORT, Mesh

pytestmark = pytest.mark.netns

STALLS = 6  # twice the number of lossy samples that enable repair


def socket_drops(node):
    rows = []
    for table in ("udp", "udp6"):
        with open(f"/proc/{node.process.pid}/net/{table}", encoding="ascii") as file:
            rows += [line.split() for line in file]
    return [int(row[-1]) for row in rows if row[1].endswith(f":{PORT:04X}")]


def fill_sockets(node):
    for size in (60_000, 1):
        before = socket_drops(node)
        for _ in range(1000):
            # The source port selects one of the node's sockets.
            with node.ns.socket(socket.AF_INET, socket.SOCK_DGRAM) as junk:
                for _ in range(20):
                    junk.sendto(bytes(size), ("127.0.0.1", PORT))
            if all(new > old for new, old in zip(socket_drops(node), before)):
                break
        else:
            pytest.fail("the sockets did not overflow")


def test_overflow_does_not_enable_repair(ginnel, artifact):
    with EmulatedLink(artifact("ginnel-link"), "delay=10 rate=100") as link, Mesh(ginnel, link) as mesh:
        hub, peer = mesh.hubs[0], mesh.peers[0]
        peer.cli("wait", "--peer", hub.name)  # a stall during the handshake would select TCP
        target = (next(a for a in hub.addresses if "." in a), 9)
        with peer.ns.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            def send(count):
                for _ in range(count):
                    sender.sendto(bytes(100), target)
                    time.sleep(0.005)

            for _ in range(STALLS):
                hub.process.send_signal(signal.SIGSTOP)
                try:
                    fill_sockets(hub)
                    send(10)
                finally:
                    hub.process.send_signal(signal.SIGCONT)
                send(80)
        assert peer.peer_status(hub)["repair"]["mode"] == "off"
