#!/usr/bin/env python3
"""Measures one TCP connection for each kind of client and of server (docs/design/ports.md). Requires root.

The baseline is plain TCP to a host's server on the same emulated link. Fails if a combination is slower than 0.8 of it.
"""
import argparse
import contextlib
import os
import socket
import statistics
import struct
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tests"))
from support.emulated_link import EmulatedLink  # noqa: E402
from support.mesh import Mesh  # noqa: E402

SERVERS = {"the host's server": 5201, "ginnel serve": 5202, "ports.serve": 5203}
PROXY_PORT, FORWARD_OFFSET = 1080, 1000
CHUNK_BYTES = 256 << 10
SHORT_BYTES = 100_000
TARGET_RATIO = 0.8


def restart(node, **settings):
    node.stop()
    for key, value in settings.items():
        node.cli("config", "set", key.replace("_", "."), value)
    node.up()


@contextlib.contextmanager
def running(node, *arguments):
    with node.start(*arguments, stderr=subprocess.PIPE) as process:
        try:
            assert f"{arguments[0]}: ".encode() in process.stderr.readline()
            yield
        finally:
            process.terminate()


@contextlib.contextmanager
def connection(near, far, method, listener, request=b"x"):
    """Yields the client's and the server's socket, once the server has the request."""
    port = listener.getsockname()[1]
    with near.ns.socket(kind=socket.SOCK_STREAM) as client:
        client.connect({"plain TCP": (far.addresses[0], port), "proxy": ("127.0.0.1", PROXY_PORT),
                        "forward": ("127.0.0.1", port + FORWARD_OFFSET)}[method])
        if method == "proxy":
            client.sendall(bytes([5, 1, 0, 5, 1, 0, 3, len(far.name)]) + far.name.encode() + struct.pack(">H", port))
            response = client.recv(12, socket.MSG_WAITALL)
            assert response[:4] == bytes([5, 0, 5, 0]), response
        client.sendall(request)
        while True:
            with listener.accept()[0] as server:
                if server.recv(1):  # the daemon's check of a target sends nothing
                    yield client, server
                    return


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


def short_download(*route):
    """Returns the seconds from connect() to the last byte."""
    start = time.monotonic()
    with connection(*route) as (client, server):
        threading.Thread(target=server.sendall, args=(bytes(SHORT_BYTES),), daemon=True).start()
        assert len(client.recv(SHORT_BYTES, socket.MSG_WAITALL)) == SHORT_BYTES
        return time.monotonic() - start


def measure(route, options):
    """Returns the medians of the upload and download rates, and of the time for a short download."""
    rounds = []
    for _ in range(options.rounds):
        with connection(*route) as (client, server):
            rounds.append((goodput(client, server, options), goodput(server, client, options)))
    short = statistics.median(short_download(*route) for _ in range(7))
    return *(statistics.median(rates) for rates in zip(*rounds)), short


def measure_all(near, far, options):
    """Yields a label and the results for each combination."""
    listeners = {}
    for kind, port in SERVERS.items():
        with far.ns.entered():
            listeners[kind] = socket.create_server(("" if kind == "the host's server" else "127.0.0.1", port))
    for near_tun, far_tun in (("yes", "yes"), ("no", "yes"), ("no", "no"), ("yes", "no")):
        restart(far, tun_enable=far_tun, ports_serve=str(SERVERS["ports.serve"]))
        restart(near, tun_enable=near_tun, proxy_listen=str(PROXY_PORT))
        near.cli("wait", "--peer", far.name)
        near.cli("ping", far.name, "-c", "2", check=False)
        with running(far, "serve", str(SERVERS["ginnel serve"])):
            for kind, port in SERVERS.items():
                if kind == "the host's server" and far_tun == "no":
                    continue
                with running(near, "forward", str(port + FORWARD_OFFSET), f"{far.name}:{port}"):
                    for method in ("plain TCP" if near_tun == "yes" else "proxy", "forward"):
                        yield f"{method} | {near_tun} | {kind} | {far_tun}", measure((near, far, method, listeners[kind]), options)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--ginnel", required=True)
    parser.add_argument("--link", required=True, help="path to the ginnel-link emulator")
    parser.add_argument("--rate", type=float, default=50, help="Mbit/s")
    parser.add_argument("--rtt", type=float, default=100, help="milliseconds")
    parser.add_argument("--loss", type=float, default=0, help="percent")
    parser.add_argument("--congestion", default="cubic", help="the hosts' TCP congestion control")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--warmup", type=float, default=3, help="seconds")
    parser.add_argument("--seconds", type=float, default=5)
    options = parser.parse_args()
    with EmulatedLink(options.link, f"delay={options.rtt / 2} rate={options.rate} loss={options.loss} queue={options.rtt}") as link, \
            Mesh(options.ginnel, link) as mesh:
        near, far = mesh.peers[0], mesh.hubs[0]
        for node in (near, far):
            node.ns.run("sysctl", "-qw", f"net.ipv4.tcp_congestion_control={options.congestion}")
        print("| Client | TUN | Server | TUN | Upload, Mbit/s | Ratio | Download, Mbit/s | Ratio | 100 kB, s |\n" + "|---" * 9 + "|")
        baseline, ratios = None, []
        for label, (upload, download, short) in measure_all(near, far, options):
            baseline = baseline or (upload, download)
            ratios += [upload / baseline[0], download / baseline[1]]
            print(f"| {label} | {upload:.1f} | {ratios[-2]:.2f} | {download:.1f} | {ratios[-1]:.2f} | {short:.2f} |", flush=True)
    if min(ratios) < TARGET_RATIO:
        sys.exit(f"a combination is slower than {TARGET_RATIO} of the baseline")


if __name__ == "__main__":
    main()
