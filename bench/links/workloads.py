"""Ordinary traffic for everyday.py.

A workload is started with the client's namespace and a Server. result() stops it, and returns a Result that covers the
time since mark().
"""
import contextlib
import itertools
import socket
import statistics
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from flows import PORT, SOCKET_TIMEOUT, Bulk, Download, Sink, fetch

PACKET_BYTES = 1100
FRAME_NUMBER = struct.Struct("<I")
SO_RCVBUFFORCE = 33
TCP_INFO_COUNTS = struct.Struct("100xI32xI")  # tcpi_total_retrans and tcpi_segs_out


@dataclass
class Server:
    ns: object
    address: str
    sink: Sink


@dataclass
class Result:
    payload_bytes: float  # per second
    score: float  # in the workload's `unit`


class Transfer:
    """A TCP CUBIC upload or download."""
    unit, combine = "Mbit/s", sum

    def __init__(self, ns, server, is_download=False):
        address = (server.address, PORT)
        self.flow = Download(ns, address, "cubic") if is_download else Bulk(ns, address, "cubic", server.sink)
        self.loss = 0  # of an upload; set by result()

    def _counters(self):
        info = self.flow.socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, TCP_INFO_COUNTS.size)
        return time.monotonic(), self.flow.received(), *TCP_INFO_COUNTS.unpack(info)

    def mark(self):
        self.start = self._counters()

    def result(self):
        seconds, received, retransmitted, sent = (end - start for end, start in zip(self._counters(), self.start))
        self.flow.close()
        self.loss = retransmitted / max(sent, 1)
        return Result(received / seconds, received * 8e-6 / seconds)


class Periodic:
    """Calls step() at fixed intervals on its own thread, and keeps what it returns."""

    def __init__(self, interval):
        self.samples, self.stopped = [], threading.Event()
        self.thread = threading.Thread(target=self._run, args=(interval,), daemon=True)
        self.thread.start()

    def _run(self, interval):
        due = time.monotonic()
        while not self.stopped.wait(max(0.0, due - time.monotonic())):
            self.samples.append(self.step())
            due += interval

    def mark(self):
        self.first, self.start = len(self.samples), time.monotonic()

    def stop(self):
        """Returns the samples and the seconds since mark()."""
        seconds = time.monotonic() - self.start
        self.stopped.set()
        self.thread.join()
        return self.samples[self.first:], seconds


@dataclass
class Frame:
    size: int
    sent_at: float
    missing: int  # packets that must still arrive in time


class Media(Periodic):
    """Sends each frame as a burst of UDP packets, without congestion control.

    `sizes` repeats. `parity` is the share of extra packets, each of which replaces any lost one. A frame is late if it
    is incomplete `deadline` seconds after it was sent.
    """
    unit, combine = "% late", statistics.mean

    def __init__(self, ns, server, rate, sizes, deadline, parity=0.0):
        self.sizes, self.deadline, self.parity, self.frames = itertools.cycle(sizes), deadline, parity, []
        self.sender, self.receiver = ns.socket(), server.ns.socket()
        self.receiver.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 8 << 20)
        self.receiver.bind((server.address, 0))
        self.sender.connect(self.receiver.getsockname())
        threading.Thread(target=self._receive, daemon=True).start()
        super().__init__(1 / rate)

    def step(self):
        size = next(self.sizes)
        count = -(-size // PACKET_BYTES)
        packet = FRAME_NUMBER.pack(len(self.frames)).ljust(size // count)
        total = round(count * (1 + self.parity))
        self.frames.append(Frame(total * len(packet), time.monotonic(), count))
        for _ in range(total):
            self.sender.send(packet)
        return self.frames[-1]

    def _receive(self):
        with self.receiver:
            while packet := self.receiver.recv(PACKET_BYTES):
                frame = self.frames[FRAME_NUMBER.unpack_from(packet)[0]]
                if time.monotonic() - frame.sent_at <= self.deadline:
                    frame.missing -= 1

    def result(self):
        frames, seconds = self.stop()
        time.sleep(self.deadline)
        self.sender.close()
        with contextlib.suppress(OSError):
            self.receiver.shutdown(socket.SHUT_RD)  # interrupts recv(), although the socket is not connected
        return Result(sum(frame.size for frame in frames) / seconds,
                      100 * statistics.mean(frame.missing > 0 for frame in frames))


class Pages(Periodic):
    """Every two seconds, loads a document and then six resources in parallel. Scores the median time."""
    unit, combine = "s", statistics.mean
    DOCUMENT_BYTES, RESOURCE_BYTES = 50_000, [100_000] * 6

    def __init__(self, ns, server):
        self.fetch = lambda size: fetch(ns, (server.address, PORT), size)
        super().__init__(2)

    def step(self):
        try:
            with ThreadPoolExecutor(len(self.RESOURCE_BYTES)) as pool:
                return self.fetch(self.DOCUMENT_BYTES) + max(pool.map(self.fetch, self.RESOURCE_BYTES))
        except TimeoutError:
            return SOCKET_TIMEOUT

    def result(self):
        times, seconds = self.stop()
        return Result(len(times) * (self.DOCUMENT_BYTES + sum(self.RESOURCE_BYTES)) / seconds, statistics.median(times))
