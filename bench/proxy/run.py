#!/usr/bin/env python3
"""Measures one TCP connection through the SOCKS5 proxy of a node without a TUN device. Requires root.

The far end uses either a TUN device or the userspace stack. The baseline is a connection between two
TUN devices on the same emulated link. Fails if the proxy is slower than 0.8 of the baseline.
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
from support.emulated_link import EmulatedLink  # noqa: E402
from support.mesh import Mesh  # noqa: E402

PORT, PROXY_PORT = 5201, 1080
CHUNK_BYTES = 256 << 10
TARGET_RATIO = 0.8


def restart_without_tun(node, key, port):
    node.stop()
    node.cli("config", "set", "tun.enable", "no")
    node.cli("config", "set", key, str(port))
    node.up()


@contextlib.contextmanager
def connection(near, far, uses_proxy):
    """Yields the client's and the server's socket."""
    with far.ns.entered():
        listener = socket.create_server(("", PORT))
    with listener, near.ns.socket(kind=socket.SOCK_STREAM) as client:
        client.connect(("127.0.0.1", PROXY_PORT) if uses_proxy else (far.addresses[0], PORT))
        if uses_proxy:
            client.sendall(bytes([5, 1, 0, 5, 1, 0, 3, len(far.name)]) + far.name.encode() + struct.pack(">H", PORT))
            response = client.recv(12, socket.MSG_WAITALL)
            assert response[:4] == bytes([5, 0, 5, 0]), response
        with listener.accept()[0] as server:
            yield client, server


def goodput(sender, receiver, options):
    """Returns Mbit/s, measured at the receiver after the warm-up."""
    start = time.monotonic() + options.warmup
    end = start + options.seconds

    def send():
        chunk = os.urandom(CHUNK_BYTES)
        while time.monotonic() < end:
            sender.sendall(chunk)
        sender.shutdown(socket.SHUT_WR)
    threading.Thread(target=send, daemon=True).start()
    receiver.settimeout(30)
    buffer = bytearray(CHUNK_BYTES)
    received = sum(size for size in iter(lambda: receiver.recv_into(buffer), 0) if start <= time.monotonic() < end)
    return received * 8 / options.seconds / 1e6


def measure(label, near, far, options, baseline=None):
    """Prints a table row, and returns the median upload and download rates."""
    near.cli("wait", "--peer", far.name)
    near.cli("ping", far.name, "-c", "2", check=False)
    rounds = []
    for _ in range(options.rounds):
        with connection(near, far, uses_proxy=baseline is not None) as (client, server):
            rounds.append((goodput(client, server, options), goodput(server, client, options)))
    medians = [statistics.median(rates) for rates in zip(*rounds)]
    cells = (f"{median:.0f} [{min(rates):.0f}-{max(rates):.0f}] | {median / reference:.2f}"
             for median, reference, rates in zip(medians, baseline or medians, zip(*rounds)))
    print(f"| {label} | {' | '.join(cells)} |", flush=True)
    return medians


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--ginnel", required=True)
    parser.add_argument("--link", required=True, help="path to the ginnel-link emulator")
    parser.add_argument("--rate", type=float, default=100, help="Mbit/s")
    parser.add_argument("--rtt", type=float, default=50, help="milliseconds")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--warmup", type=float, default=1.5, help="seconds")
    parser.add_argument("--seconds", type=float, default=5)
    options = parser.parse_args()
    with EmulatedLink(options.link, f"delay={options.rtt / 2} rate={options.rate} queue=50") as link, \
            Mesh(options.ginnel, link) as mesh:
        near, far = mesh.peers[0], mesh.hubs[0]
        print("| Connection | Upload, Mbit/s | Ratio | Download, Mbit/s | Ratio |\n|---|---|---|---|---|")
        baseline = measure("TUN to TUN", near, far, options)
        restart_without_tun(near, "proxy.listen", PROXY_PORT)
        rates = measure("Proxy to TUN", near, far, options, baseline)
        restart_without_tun(far, "ports.serve", PORT)
        rates += measure("Proxy to a served port", near, far, options, baseline)
    if any(rate < TARGET_RATIO * reference for rate, reference in zip(rates, baseline * 2)):
        sys.exit(f"the proxy is slower than {TARGET_RATIO} of TUN")


if __name__ == "__main__":
    main()
