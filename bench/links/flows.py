"""Traffic generators: bulk transfers and small echoed messages.

    sink = Sink(far_namespace)
    bulk = Bulk(near_namespace, ("10.99.0.2", PORT), "cubic", sink)
    pings = Pings(near_namespace, ("10.99.0.2", PORT), "cubic")
    bulk.received()  # bytes so far
    pings.stop()     # RTTs in ms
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
MESSAGE_INTERVAL = 1 / 30  # seconds
HEADER = struct.Struct("<cQ")  # connection type, and its number or the size to fetch
NAME_BYTES = 8  # length of the congestion control name in a download request
SOCKET_TIMEOUT = 30  # seconds
numbers = itertools.count()


def read_exactly(connection, size):
    """Reads `size` bytes, or fewer at the end of the stream."""
    received = b""
    while len(received) < size:
        part = connection.recv(size - len(received))
        if not part:
            break
        received += part
    return received


def fetch(ns, address, size):
    """Returns the seconds that it takes to connect, request `size` bytes and receive them, as in HTTP."""
    with ns.socket(socket.AF_INET, socket.SOCK_STREAM) as connection:
        connection.settimeout(SOCKET_TIMEOUT)
        buffer = bytearray(1 << 18)
        start = time.monotonic()
        connection.connect(address)
        connection.sendall(HEADER.pack(b"f", size))
        while size > 0:
            received = connection.recv_into(buffer)
            if not received:
                raise ConnectionError(f"the download ended {size} bytes early")
            size -= received
        return time.monotonic() - start


class Sink:
    """The server at the far end. Counts uploaded bytes, serves downloads and echoes messages."""

    def __init__(self, ns):
        self.counts = {}
        self.listener = ns.socket(socket.AF_INET, socket.SOCK_STREAM)
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        # Always reply with CUBIC: BBR would delay replies by 0.1 s every 10 s.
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
            kind, number = HEADER.unpack(read_exactly(connection, HEADER.size))
            if kind == b"p":
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while message := read_exactly(connection, MESSAGE_BYTES):
                    connection.sendall(message)
                return
            if kind == b"f":
                connection.sendall(bytes(number))
                return
            if kind == b"d":
                congestion = read_exactly(connection, NAME_BYTES).rstrip()
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, congestion)
                while True:
                    connection.sendall(CHUNK)
            self.counts[number] = 0
            buffer = bytearray(1 << 18)
            while received := connection.recv_into(buffer):
                self.counts[number] += received

    def close(self):
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)  # interrupts accept()
        self.listener.close()


class Connection:
    """A TCP connection to (host, port) that runs work() on its own thread."""
    kind = b""

    def __init__(self, ns, address, congestion):
        self.number = next(numbers)
        self.stopped = False
        self.socket = ns.socket(socket.AF_INET, socket.SOCK_STREAM)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, congestion.encode())
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.settimeout(SOCKET_TIMEOUT)
        self.socket.connect(address)
        self.socket.sendall(HEADER.pack(self.kind, self.number))
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _run(self):
        with contextlib.suppress(OSError):
            self.work()

    def close(self):
        """Resets the connection, discarding unsent data."""
        self.stopped = True
        with contextlib.suppress(OSError):
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.socket.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.socket.close()


class Bulk(Connection):
    kind = b"b"

    def __init__(self, ns, address, congestion, sink):
        self.sink = sink
        super().__init__(ns, address, congestion)

    def received(self):
        return self.sink.counts.get(self.number, 0)

    def work(self):
        while not self.stopped:
            self.socket.sendall(CHUNK)


class Download(Connection):
    kind = b"d"

    def __init__(self, ns, address, congestion):
        self.congestion, self.count = congestion, 0
        super().__init__(ns, address, congestion)

    def received(self):
        return self.count

    def work(self):
        self.socket.sendall(self.congestion.encode().ljust(NAME_BYTES))
        buffer = bytearray(1 << 18)
        while not self.stopped and (received := self.socket.recv_into(buffer)):
            self.count += received


class Pings(Connection):
    """Sends a message every 33 ms without waiting for the previous reply."""
    kind = b"p"

    def __init__(self, ns, address, congestion):
        self.times = []  # ms
        self.sent = 0
        super().__init__(ns, address, congestion)

    def work(self):
        # Exclude the first exchange, because a proxy may still be connecting at the far end.
        self.socket.sendall(bytes(MESSAGE_BYTES))
        read_exactly(self.socket, MESSAGE_BYTES)
        threading.Thread(target=self._send, daemon=True).start()
        while len(message := read_exactly(self.socket, MESSAGE_BYTES)) == MESSAGE_BYTES:
            self.times.append((time.monotonic() - struct.unpack_from("<d", message)[0]) * 1000)

    def _send(self):
        due = time.monotonic()
        with contextlib.suppress(OSError):
            while not self.stopped:
                self.socket.sendall(struct.pack("<d", time.monotonic()).ljust(MESSAGE_BYTES, b"."))
                self.sent += 1
                due += MESSAGE_INTERVAL
                time.sleep(max(0.0, due - time.monotonic()))

    def stop(self, timeout=3.0):
        """Waits for outstanding replies and returns the sorted RTTs in ms.

        A missing reply counts as an RTT of `timeout`.
        """
        self.stopped = True
        end = time.monotonic() + timeout
        while len(self.times) < self.sent and time.monotonic() < end:
            time.sleep(0.01)
        missing = self.sent - len(self.times)
        self.close()
        return sorted(self.times) + [timeout * 1000] * missing
