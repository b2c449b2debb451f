"""Daemons with several TUN queues and UDP sockets carry direct and relayed traffic."""
import json
import re
import socket
import threading

import pytest

from support import SANITIZED
from support.mesh import PORT, RELAYED, lab_network
from support.polling import wait_for

pytestmark = pytest.mark.netns

QUEUES = 4
FLOWS = 50  # enough that hashing leaves no queue unused
IDLE_BYTES_MAX = 5_000_000


def exchange(source, target):
    address = next(a for a in target.addresses if "." in a)
    with target.ns.socket(socket.AF_INET, socket.SOCK_STREAM) as listener:
        listener.bind((address, 0))
        listener.listen()
        listener.settimeout(60)
        for flow in range(FLOWS):
            payload = bytes([flow]) * 5000
            with source.ns.socket(socket.AF_INET, socket.SOCK_STREAM) as client:
                client.settimeout(60)
                client.connect(listener.getsockname())
                client.sendall(payload)
            with listener.accept()[0] as server, server.makefile("rb") as stream:
                server.settimeout(60)
                assert stream.read() == payload


def test_every_queue_carries_traffic(ginnel):
    with lab_network(ginnel, ["symmetric", "symmetric"]) as (_, mesh):
        hub, (a, b) = mesh.hubs[0], mesh.peers
        for node in (a, b, hub):
            node.stop()
            node.cli("config", "set", "tun.queues", str(QUEUES))
            node.cli("config", "set", "punch.enable", "false")
        for node in (hub, a, b):
            node.up()
            device, = json.loads(node.ns.run("ip", "-json", "-details", "link", "show", "ginnel0"))
            assert device["linkinfo"]["info_data"]["numqueues"] == QUEUES
        # An unmarked socket would send its packets into the tunnel when an exit node is in use.
        assert hub.ns.run("ss", "-Hulne", f"sport = :{PORT}").count("fwmark:0x67") == QUEUES
        for source, target in ((a, hub), (a, b)):
            source.cli("wait", "--peer", target.name)
            target.cli("wait", "--peer", source.name)
            exchange(source, target)
        assert a.path_kind(b) in RELAYED


def private_bytes(node):
    with open(f"/proc/{node.process.pid}/status", encoding="ascii") as file:
        return int(re.search(r"RssAnon:\s+(\d+)", file.read())[1]) * 1024


def transfer(source, target, size):
    address = next(a for a in target.addresses if "." in a)
    with target.ns.socket(socket.AF_INET, socket.SOCK_STREAM) as listener, \
            source.ns.socket(socket.AF_INET, socket.SOCK_STREAM) as client:
        listener.bind((address, 0))
        listener.listen()
        client.settimeout(60)
        client.connect(listener.getsockname())
        sender = threading.Thread(target=client.sendall, args=(bytes(size),))
        sender.start()
        with listener.accept()[0] as server, server.makefile("rb") as stream:
            server.settimeout(60)
            assert len(stream.read(size)) == size
        sender.join()


def test_idle_daemon_is_small_before_and_after_a_transfer(ginnel):
    with lab_network(ginnel, ["portrestricted"]) as (_, mesh):
        hub, peer = mesh.hubs[0], mesh.peers[0]
        peer.stop()
        peer.cli("config", "set", "tun.queues", str(QUEUES))
        peer.up()
        peer.cli("wait", "--peer", hub.name)
        assert SANITIZED or private_bytes(peer) <= IDLE_BYTES_MAX
        transfer(hub, peer, 16 << 20)
        transfer(peer, hub, 16 << 20)
        # On a busy host, link repair manages the transfer. It keeps its buffers for 60 s, and the heap is trimmed every 30 s.
        wait_for("the buffers are returned", lambda: SANITIZED or private_bytes(peer) <= IDLE_BYTES_MAX, 130)


def test_persistent_device_is_used_with_one_queue(ginnel):
    with lab_network(ginnel, ["portrestricted"]) as (_, mesh):
        hub, peer = mesh.hubs[0], mesh.peers[0]
        peer.stop()
        peer.cli("config", "set", "tun.queues", str(QUEUES))
        peer.cli("leave")
        peer.ns.ip(["tuntap add ginnel0 mode tun"])
        peer.up()
        peer.cli("wait", "--peer", hub.name)
        exchange(peer, hub)
        assert "ginnel1" not in peer.ns.run("ip", "link")
