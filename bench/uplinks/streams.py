"""A steady stream of UDP packets, such as video or remote control, with the one-way delay of each."""
import contextlib
import itertools
import struct
import threading
import time

HEADER = struct.Struct("!I")  # sequence number
LATE_SECONDS = 0.15


class Stream:
    """Sends `burst` packets of `size` bytes, `per_second` times a second, during its `with` block.

    `source` and `target` have a namespace and addresses. Read the results after the block. Their `start` and
    `end` are values of time.monotonic().
    """

    def __init__(self, source, target, per_second, burst, size):
        self.period, self.burst, self.size = 1 / per_second, burst, size
        self.sender, self.receiver = source.ns.socket(), target.ns.socket()
        self.receiver.bind((target.addresses[0], 0))
        self.receiver.settimeout(0.1)
        self.departures = []  # times, by sequence number
        self.arrivals = []  # (sequence number, time)
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=work) for work in (self._send, self._receive)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        self.sender.close()
        self.receiver.close()

    def _send(self):
        address, due = self.receiver.getsockname(), time.monotonic()
        while not self.stopping.wait(due - time.monotonic()):
            for _ in range(self.burst):
                packet = HEADER.pack(len(self.departures)).ljust(self.size, b"\0")
                self.departures.append(time.monotonic())
                with contextlib.suppress(OSError):  # counts as lost
                    self.sender.sendto(packet, address)
            due += self.period

    def _receive(self):
        while not self.stopping.is_set():
            with contextlib.suppress(TimeoutError):
                (sequence,) = HEADER.unpack_from(self.receiver.recv(self.size))
                self.arrivals.append((sequence, time.monotonic()))

    def duplicates(self):
        return len(self.arrivals) - len(dict(self.arrivals))

    def late_percent(self, start, end):
        """Returns the percentage of the packets sent in the interval that were lost or late."""
        timely = {sequence for sequence, at in self.arrivals if at - self.departures[sequence] <= LATE_SECONDS}
        sent = {sequence for sequence, at in enumerate(self.departures) if start <= at < end}
        return 100 * len(sent - timely) / len(sent)

    def pause(self, start, end):
        """Returns the longest time in the interval without an arrival, in seconds."""
        times = [start, *(at for _, at in self.arrivals if start <= at < end), end]
        return max(later - earlier for earlier, later in itertools.pairwise(times))
