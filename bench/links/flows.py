"""What goes over the link: a stream of bytes as fast as it goes, and small messages that come back.

    sink = Sink(far_namespace)
    bulk = Bulk(near_namespace, ("10.99.0.2", PORT), "cubic", sink)
    pings = Pings(near_namespace, ("10.99.0.2", PORT), "cubic")
    bulk.received()   # bytes so far
    pings.stop()          # round trips in ms
"""
import contextlib
import itertools
import socket
import struct
import threading
import time

PORT = 5300
CHUNK = bytes(1 << 16)
MESSAGE_BYTES = 64
PACE = 1 / 30  # seconds between two messages
HEADER = struct.Struct("<cQ")  # what the connection is for, and its number
NAME_BYTES = 8  # of the congestion control that a download asks for
PATIENCE = 30  # seconds until a connection is there
numbers = itertools.count()


def exactly(connection, size):
    """So many bytes; fewer at the end of the stream."""
    got = b""
    while len(got) < size:
        part = connection.recv(size - len(got))
        if not part:
            break
        got += part
    return got


class Sink:
    """Listens at the far end: counts uploads, feeds downloads, and returns messages."""

    def __init__(self, ns):
        self.counts = {}
        self.listener = ns.socket(socket.AF_INET, socket.SOCK_STREAM)
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        # Answers go by cubic on every host. With bbr they would wait for 0.1 s every 10 s.
        self.listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"cubic")
        self.listener.bind(("0.0.0.0", PORT))
        self.listener.listen(64)
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                connection, _ = self.listener.accept()
                threading.Thread(target=self._serve, args=(connection,), daemon=True).start()

    def _serve(self, connection):
        with connection, contextlib.suppress(OSError, struct.error):
            kind, number = HEADER.unpack(exactly(connection, HEADER.size))
            if kind == b"p":
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while message := exactly(connection, MESSAGE_BYTES):
                    connection.sendall(message)
                return
            if kind == b"d":
                congestion = exactly(connection, NAME_BYTES).rstrip()
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, congestion)
                while True:
                    connection.sendall(CHUNK)
            self.counts[number] = 0
            buffer = bytearray(1 << 18)
            while got := connection.recv_into(buffer):
                self.counts[number] += got

    def close(self):
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)  # ends accept()
        self.listener.close()


class Connection:
    """To a place (host, port); a thread of its own does the rest."""
    kind = b""

    def __init__(self, ns, place, congestion):
        self.number = next(numbers)
        self.stopped = False
        self.socket = ns.socket(socket.AF_INET, socket.SOCK_STREAM)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, congestion.encode())
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.settimeout(PATIENCE)
        self.socket.connect(place)
        self.socket.sendall(HEADER.pack(self.kind, self.number))
        self.thread = threading.Thread(target=self._guarded, daemon=True)
        self.thread.start()

    def _guarded(self):
        with contextlib.suppress(OSError):
            self.work()

    def close(self):
        """At once: what still waits is not sent."""
        self.stopped = True
        with contextlib.suppress(OSError):
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.socket.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.socket.close()


class Bulk(Connection):
    kind = b"b"

    def __init__(self, ns, place, congestion, sink):
        self.sink = sink
        super().__init__(ns, place, congestion)

    def received(self):
        return self.sink.counts.get(self.number, 0)

    def work(self):
        while not self.stopped:
            self.socket.sendall(CHUNK)


class Download(Connection):
    kind = b"d"

    def __init__(self, ns, place, congestion):
        self.congestion, self.count = congestion, 0
        super().__init__(ns, place, congestion)

    def received(self):
        return self.count

    def work(self):
        self.socket.sendall(self.congestion.encode().ljust(NAME_BYTES))
        buffer = bytearray(1 << 18)
        while not self.stopped and (got := self.socket.recv_into(buffer)):
            self.count += got


class Datagrams:
    """UDP at a fixed rate in Mbit/s, whatever is lost. Nobody receives it."""
    size = 1472  # fills a packet, as we and TCP do

    def __init__(self, ns, host, rate):
        self.socket = ns.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.sent, self.stopped = 0, False
        self.thread = threading.Thread(target=self._send, args=(host, rate * 1e6 / 8), daemon=True)
        self.thread.start()

    def _send(self, host, rate):
        credit, last = 0, time.monotonic()
        while not self.stopped:
            time.sleep(0.001)
            now = time.monotonic()
            credit += rate * min(now - last, 0.004)  # no burst after a pause of this thread
            last = now
            while credit >= self.size:
                self.socket.sendto(CHUNK[:self.size], (host, PORT))
                credit -= self.size
                self.sent += self.size

    def received(self):
        return self.sent

    def close(self):
        self.stopped = True
        self.thread.join()
        self.socket.close()


class Pings(Connection):
    """A message each 33 ms, whether the last one is back or not."""
    kind = b"p"

    def __init__(self, ns, place, congestion):
        self.times = []  # ms
        self.sent = 0
        super().__init__(ns, place, congestion)

    def work(self):
        # A carrier may still be connecting at the far end; that is no delay of a message.
        self.socket.sendall(bytes(MESSAGE_BYTES))
        exactly(self.socket, MESSAGE_BYTES)
        threading.Thread(target=self._send, daemon=True).start()
        while len(message := exactly(self.socket, MESSAGE_BYTES)) == MESSAGE_BYTES:
            self.times.append((time.monotonic() - struct.unpack_from("<d", message)[0]) * 1000)

    def _send(self):
        due = time.monotonic()
        with contextlib.suppress(OSError):
            while not self.stopped:
                self.socket.sendall(struct.pack("<d", time.monotonic()).ljust(MESSAGE_BYTES, b"."))
                self.sent += 1
                due += PACE
                time.sleep(max(0.0, due - time.monotonic()))

    def stop(self, patience=3.0):
        """Waits for what is still under way, and returns all round trips in ms, the shortest first.

        What has not come back then counts as that late.
        """
        self.stopped = True
        end = time.monotonic() + patience
        while len(self.times) < self.sent and time.monotonic() < end:
            time.sleep(0.01)
        missing = self.sent - len(self.times)
        self.close()
        return sorted(self.times) + [patience * 1000] * missing
