"""A TCP connection that carries a known byte pattern at a steady rate."""
import random
import socket
import threading
import time

PORT = 9779
BLOCK = random.Random(1).randbytes(10_007)  # a prime, so that no packet size divides it
PERIOD = 0.01  # seconds between two writes of WRITE_BYTES: 8 Mbit/s each way
WRITE_BYTES = 10_000
QUIET_SECONDS = 3.0  # pause between faults
RECOVERY_SECONDS = 30.0  # time limit after each fault


class Flow:
    """One direction of the connection, with a writer thread and a verifying reader thread."""

    def __init__(self, source, target, period=PERIOD):
        self.source, self.target, self.period = source, target, period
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
                time.sleep(self.period)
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
