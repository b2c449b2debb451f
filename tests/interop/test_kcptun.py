"""Tests our KCP implementation (examples/kcptun.cc) against kcptun over a lossy link.

Echoes data through kcptun-client and through kcptun-server, for each cipher, with and without FEC. With
FEC, both implementations must report recovered datagrams.
"""
import contextlib
import hashlib
import os
import random
import re
import select
import signal
import socket
import subprocess
import threading
import time

import pytest

from support.ports import free_port

pytestmark = pytest.mark.requires("kcptun-client", "kcptun-server")

MEGABYTES = 2
LOSS = 0.03
TIMEOUT = 120  # seconds


class LossyRelay:
    """A UDP relay for one client that drops each datagram with probability LOSS."""

    def __init__(self, server):
        self.front = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.front.bind(("127.0.0.1", 0))
        self.port = self.front.getsockname()[1]
        self.back = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.back.connect(("127.0.0.1", server))
        for sock in (self.front, self.back):
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        self.random, self.dropped, self.client = random.Random(1), 0, None
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.stopped.is_set():
            for sock in select.select([self.front, self.back], [], [], 0.2)[0]:
                # An ICMP error makes a socket readable, but a send may have cleared it since.
                with contextlib.suppress(ConnectionRefusedError, BlockingIOError):
                    self.forward(sock)

    def forward(self, sock):
        datagram, sender = sock.recvfrom(2048, socket.MSG_DONTWAIT)
        if sock is self.front:
            self.client = sender
        if self.random.random() < LOSS:
            self.dropped += 1
        elif sock is self.front:
            self.back.send(datagram)
        elif self.client:
            self.front.sendto(datagram, self.client)

    def stop(self):
        self.stopped.set()
        self.thread.join()
        self.front.close()
        self.back.close()


class Echo:
    """A TCP server that echoes `size` bytes and closes."""

    def __init__(self, size):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.run, args=(size,), daemon=True).start()

    def run(self, size):
        connection, _ = self.listener.accept()
        with connection:
            while size > 0 and (chunk := connection.recv(65536)):
                connection.sendall(chunk)
                size -= len(chunk)
            connection.shutdown(socket.SHUT_WR)
            connection.recv(1)


class Kcptun:
    """kcptun-client or kcptun-server, with its log."""

    def __init__(self, program, crypt, shards, workdir, *options):
        self.log = os.path.join(workdir, program)
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [program, "--nocomp", "--crypt", crypt, "--mode", "fast3", "--datashard", str(shards[0]),
                 "--parityshard", str(shards[1]), "--sndwnd", "512", "--rcvwnd", "1024", *options],
                stdout=log, stderr=log)

    def text(self):
        with open(self.log, encoding="utf-8", errors="replace") as file:
            return file.read()

    def wait_for_log(self, pattern):
        deadline = time.monotonic() + TIMEOUT
        while time.monotonic() < deadline:
            if match := re.search(pattern, self.text()):
                return match
            if self.process.poll() is not None:
                break
            time.sleep(0.02)
        raise RuntimeError(f"{pattern!r} not found in the log:\n{self.text()[-2000:]}")

    def recovered(self):
        """Returns the number of datagrams recovered by FEC. SIGUSR1 makes kcptun log its counters."""
        self.process.send_signal(signal.SIGUSR1)
        return int(self.wait_for_log(r"FECRecovered:(\d+)")[1])

    def stop(self):
        self.process.kill()
        self.process.wait()


def round_trip(port, data):
    """Sends `data` to a TCP port and returns the echo."""
    with socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT) as connection:
        sender = threading.Thread(target=connection.sendall, args=(data,), daemon=True)
        sender.start()
        echoed = bytearray()
        while len(echoed) < len(data) and (chunk := connection.recv(65536)):
            echoed += chunk
        sender.join()
        return bytes(echoed)


def parse_recovered(text):
    return int(re.findall(r"(\d+) lost datagrams restored", text)[-1])


def from_kcptun(example, crypt, shards, data, workdir):
    """kcptun-client -> our echo server."""
    port = free_port()
    ours = subprocess.Popen([example, "echo", str(port), crypt, f"{shards[0]}+{shards[1]}"],
                            stderr=subprocess.PIPE, text=True)
    relay, local = LossyRelay(port), free_port()
    client = Kcptun("kcptun-client", crypt, shards, workdir, "--localaddr", f"127.0.0.1:{local}",
                    "--remoteaddr", f"127.0.0.1:{relay.port}")
    try:
        client.wait_for_log("listening on")
        client.wait_for_log("key derivation done")
        echoed = round_trip(local, data)
        summary = ours.stderr.readline()  # printed when the stream ends
        return echoed, parse_recovered(summary), client.recovered(), relay.dropped
    finally:
        client.stop()
        ours.kill()
        ours.communicate()
        relay.stop()


def to_kcptun(example, crypt, shards, data, workdir):
    """Our client -> kcptun-server -> a TCP echo server."""
    port, target = free_port(), Echo(len(data))
    server = Kcptun("kcptun-server", crypt, shards, workdir, "--listen", f"127.0.0.1:{port}",
                    "--target", f"127.0.0.1:{target.port}")
    relay = None
    try:
        server.wait_for_log("key derivation done")
        server.wait_for_log("listening on")
        relay = LossyRelay(port)
        result = subprocess.run([example, "connect", "127.0.0.1", str(relay.port), crypt, f"{shards[0]}+{shards[1]}"],
                                input=data, capture_output=True, timeout=TIMEOUT, check=False)
        return result.stdout, parse_recovered(result.stderr.decode()), server.recovered(), relay.dropped
    finally:
        server.stop()
        if relay:
            relay.stop()


@pytest.mark.parametrize("shards", [(10, 3), (0, 0)], ids=["fec", "no_fec"])
@pytest.mark.parametrize("crypt", ["none", "aes"])
@pytest.mark.parametrize("transfer", [from_kcptun, to_kcptun])
def test_echo_over_a_lossy_link(artifact, workdir, transfer, crypt, shards):
    data = random.Random(2).randbytes(MEGABYTES << 20)
    echoed, ours, theirs, dropped = transfer(artifact("examples/kcptun"), crypt, shards, data, workdir)
    assert hashlib.sha256(echoed).digest() == hashlib.sha256(data).digest()
    assert dropped > 0
    if shards[0]:
        assert ours > 0 and theirs > 0, "both ends must recover datagrams with FEC"
    else:
        assert ours == 0
