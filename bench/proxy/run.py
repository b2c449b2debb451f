#!/usr/bin/env python3
"""Measures one TCP connection through the SOCKS5 proxy of a node without a TUN device. Requires root.

The nodes are in separate namespaces, with a direct path and no added delay. The far end uses either
a TUN device or the userspace stack.
"""
import argparse
import contextlib
import os
import socket
import statistics
import struct
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tests"))
from support.lab import World  # noqa: E402
from support.mesh import Mesh  # noqa: E402

PORT, PROXY_PORT = 5201, 1080
CHUNK_BYTES = 256 << 10


def restart_without_tun(node, key, port):
    node.stop()
    node.cli("config", "set", "tun.enable", "no")
    node.cli("config", "set", key, str(port))
    node.up()


@contextlib.contextmanager
def proxied_connection(near, far):
    """Yields the client's and the server's socket."""
    with far.ns.entered():
        listener = socket.create_server(("", PORT))
    with listener, near.ns.socket(kind=socket.SOCK_STREAM) as client:
        client.connect(("127.0.0.1", PROXY_PORT))
        client.sendall(bytes([5, 1, 0, 5, 1, 0, 3, len(far.name)]) + far.name.encode() + struct.pack(">H", PORT))
        response = client.recv(12, socket.MSG_WAITALL)
        assert response[:4] == bytes([5, 0, 5, 0]), response
        with listener.accept()[0] as server:
            yield client, server


def goodput(sender, receiver, seconds):
    """Returns Mbit/s, measured at the receiver."""
    start = time.monotonic()

    def send():
        chunk = os.urandom(CHUNK_BYTES)
        while time.monotonic() < start + seconds:
            sender.sendall(chunk)
        sender.shutdown(socket.SHUT_WR)
    threading.Thread(target=send).start()
    buffer = bytearray(CHUNK_BYTES)
    received = sum(iter(lambda: receiver.recv_into(buffer), 0))
    return received * 8 / (time.monotonic() - start) / 1e6


def measure(near, far, options):
    """Returns the table cells for upload and download."""
    near.cli("wait", "--peer", far.name)
    assert Mesh.ping_until_direct(near, far).direct is not None
    rounds = []
    for _ in range(options.rounds):
        with proxied_connection(near, far) as (client, server):
            rounds.append((goodput(client, server, options.seconds), goodput(server, client, options.seconds)))
    return " | ".join(f"{statistics.median(rates):.0f} [{min(rates):.0f}-{max(rates):.0f}]" for rates in zip(*rounds))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--ginnel", required=True)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=3)
    options = parser.parse_args()
    with World(["open", "open"]) as world, Mesh(options.ginnel, world) as mesh:
        near, far = mesh.peers
        print("| Far end | Upload, Mbit/s | Download, Mbit/s |\n|---|---|---|")
        restart_without_tun(near, "proxy.listen", PROXY_PORT)
        print(f"| TUN device | {measure(near, far, options)} |", flush=True)
        restart_without_tun(far, "ports.serve", PORT)
        print(f"| userspace stack | {measure(near, far, options)} |")


if __name__ == "__main__":
    main()
