"""Attacks a daemon's control socket, as a hostile local process would.

Sends malformed requests, then tries to exhaust resources. Meanwhile `status` must stay responsive for
other clients, and the daemon must not leak memory or file descriptors.
"""
import collections
import json
import math
import multiprocessing
import os
import random
import re
import socket
import struct
import time

from support import SANITIZED
from support import broker_frames as frames
from support.polling import wait_until
from support.process_stats import ProcessStats

# Latency is the CPU time, in seconds, that the daemon uses while a request waits.
MEDIAN_LATENCY_MAX = 0.05
LATENCY_MAX = 6.0 if SANITIZED else 1.0
GROWTH_MIB_MAX = 32

ROUTES = ("invite", "revoke", "key/rotate", "wg/export", "ping", "events", "log", "wait",
          "config/reload", "served", "tags", "event",
          "query", "metadata/get", "metadata/put", "metadata/del", "metadata/ls", "metadata/watch", "metadata/publish", "metadata/read")
BODY_MAX = 23 << 20
KEYS = ("peer", "peers", "channel", "data", "data_b64", "timeout", "ttl", "uses", "tags", "hub", "name",
        "count", "size", "interval", "until_direct", "follow", "last", "for", "event",
        "ack", "set", "del", "via", "public_key",
        "endpoint", "key", "own", "node", "published", "prefix", "nodes", "coalesce")


class ApiSockets:
    """A daemon's control socket."""

    def __init__(self, state_dir):
        self.control = os.path.join(state_dir, "ginnel.sock")

    def open(self, timeout=20.0):
        sock = socket.socket(socket.AF_UNIX)
        # After settimeout(), connect() would fail at once while the listen backlog is full.
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("ll", 20, 0))
        sock.connect(self.control)
        sock.settimeout(timeout)
        return sock


def request_head(route, size, method="POST", extra_headers=""):
    return f"{method} /v1/{route} HTTP/1.1\r\nHost: g\r\nContent-Length: {size}\r\n{extra_headers}\r\n".encode()


def request(route, body=None, method="POST"):
    data = body if isinstance(body, bytes) else b"" if body is None else json.dumps(body).encode()
    return request_head(route, len(data), method) + data


Response = collections.namedtuple("Response", "status body closes")


def read_response(connection):
    """Reads a response, except for a streamed body. Status 0 means the connection was closed."""
    received = b""
    while b"\r\n\r\n" not in received:
        chunk = connection.recv(1 << 16)
        if not chunk:
            return Response(0, b"", True)
        received += chunk
    headers, body = received.split(b"\r\n\r\n", 1)
    size = re.search(rb"Content-Length: (\d+)", headers)
    while size and len(body) < int(size[1]):
        chunk = connection.recv(1 << 16)
        if not chunk:
            return Response(0, b"", True)
        body += chunk
    return Response(int(headers[9:12]), body, b"Connection: close" in headers)


class LatencyProbe:
    """Measures the latency of `status` continuously, from a separate process."""

    def __init__(self, sockets, stats):
        self.pipe, child_pipe = multiprocessing.Pipe()
        self.process = multiprocessing.Process(target=self.run, args=(sockets, stats, child_pipe), daemon=True)
        self.process.start()

    @staticmethod
    def run(sockets, stats, pipe):
        latencies = []
        while True:
            if pipe.poll(0.005):
                if not pipe.recv():
                    return
                pipe.send(latencies)
                latencies = []
            latencies.append(LatencyProbe.measure(sockets, stats))

    @staticmethod
    def measure(sockets, stats):
        """Returns infinity if the request fails."""
        for _ in range(2):
            try:
                with sockets.open(5) as connection:
                    connection.sendall(request("status", method="GET"))
                    latency = stats.cpu_until_readable(connection, 5)
                    return latency if read_response(connection).status == 200 else math.inf
            except BrokenPipeError:
                continue  # evicted as idle, because this process was preempted before it sent the request
            except OSError:
                break
        return math.inf

    def take(self):
        """Returns the sorted latencies since the previous call."""
        self.pipe.send(True)
        return sorted(self.pipe.recv())

    def stop(self):
        self.pipe.send(False)
        self.process.join()


class Attacks:
    """Each attack takes a few seconds at most, and returns an error message if the daemon misbehaved."""

    def __init__(self, sockets, peer):
        self.sockets, self.peer = sockets, peer

    def all(self):
        """Yields (docstring, method) for each attack."""
        for name in sorted(vars(Attacks)):
            if name.startswith("attack_"):
                attack = getattr(self, name)
                yield attack.__doc__, attack

    def send(self, data):
        """Sends `data` on a new connection and returns the HTTP status, or 0 without a response."""
        with self.sockets.open() as connection:
            try:
                connection.sendall(data)
            except (BrokenPipeError, ConnectionResetError):
                pass  # rejected before the end of the request
            try:
                return read_response(connection).status
            except ConnectionResetError:
                return 0

    def hold(self, count, data, seconds=0.5):
        """Opens `count` connections, sends `data` on each and returns them still open."""
        connections = []
        for _ in range(count):
            connections.append(self.sockets.open())
            connections[-1].sendall(data)
        time.sleep(seconds)
        return connections

    def attack_nested(self):
        """deeply nested JSON"""
        return expect(400, self.send(request("event", b"[" * BODY_MAX)))

    def attack_values(self):
        """a body of a million values"""
        return expect(400, self.send(request("event", b'{"peers":[' + b"0," * (1 << 20) + b"0]}")))

    def attack_endless_header(self):
        """oversized headers"""
        return expect(431, self.send(b"GET /v1/status HTTP/1.1\r\n" + b"x: y\r\n" * 100000))

    def attack_endless_body(self):
        """a huge Content-Length, and a chunked body"""
        return expect(413, self.send(request_head("event", 1 << 60))) or expect(
            411, self.send(b"POST /v1/event HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
                           + b"1\r\n \r\n" * 9999))

    def attack_no_http(self):
        """random bytes instead of HTTP"""
        return expect(400, self.send(random.Random(1).randbytes(1 << 16) + b"\r\n\r\n"))

    def attack_half_requests(self):
        """400 incomplete requests"""
        close(self.hold(400, b"GET /v1/sta"))

    def attack_large_bodies(self):
        """100 truncated bodies of 23 MiB"""
        connections = []
        for _ in range(100):
            connections.append(self.sockets.open(0.01))
            try:
                connections[-1].sendall(request_head("event", BODY_MAX + 1) + b" " * BODY_MAX)
            except (TimeoutError, OSError):
                pass  # the daemon limits concurrent large requests
        close(connections)

    def attack_unread_streams(self):
        """300 unread response streams during 100 MB of messages"""
        sender = frames.upgrade(self.sockets.open())  # first, or it could be evicted like the others
        connections = [self.sockets.open() for _ in range(300)]
        for number, connection in enumerate(connections):
            route = ("events", "log")[number % 2]
            try:
                connection.sendall(request(route, {"follow": True, "event": "path"}))
            except OSError:
                pass  # evicted by a newer connection
        with sender:
            for _ in range(1000):
                sender.sendall(frames.call(frames.ACKED, self.peer, "c", b"x" * 100_000, 1000))
        close(connections)

    def attack_pings(self):
        """200 endless pings at the maximum rate"""
        body = {"peer": self.peer, "interval": 0, "size": 1000}
        close(self.hold(200, request("ping", body), 1))

    def attack_input_during_stream(self):
        """a client that keeps writing during a streaming response"""
        with self.sockets.open() as connection:
            connection.sendall(request("events", {"follow": True}))
            try:
                for _ in range(10000):
                    connection.sendall(b"\n" * 10000)
            except OSError:
                return ""
        return "the daemon kept the connection open"

    def attack_early_requests(self):
        """clients that start a second request before the response, then disconnect"""
        for connection in self.hold(200, request("wait", {"peer": "nobody"}), 0.1):
            try:
                connection.sendall(b"GET /v1/")
            except OSError:
                pass
            connection.close()

    def attack_vanishing_programs(self):
        """1000 attached programs that disconnect with calls and subscriptions open"""
        calls = [frames.call(kind, "nobody", "c", b"x" * 1000, 10**6) for kind in (frames.ACKED, frames.REQUEST)]
        subscriptions = [frames.subscribe(kind, "c") for kind in (frames.MESSAGES, frames.REQUESTS)]
        for _ in range(1000):
            with frames.upgrade(self.sockets.open()) as connection:
                connection.sendall(b"".join(calls + subscriptions))

    def attack_vanishing_clients(self):
        """5000 clients that disconnect without reading the response"""
        bodies = [("wait", {"peer": "nobody"}), ("wait", {"for": "members=9999"}),
                  ("ping", {"peer": self.peer}), ("master/watch", {}), ("events", {"follow": True})]
        for number in range(5000):
            with self.sockets.open() as connection:
                connection.sendall(request(*bodies[number % len(bodies)]))
                if number % 2:
                    time.sleep(0.0002)  # give the daemon time to read the request


def expect(status, received):
    return "" if received == status else f"expected status {status}, got {received}"


def close(connections):
    for connection in connections:
        connection.close()


class RequestFuzzer:
    """Sends a sequence of requests with invalid or nearly valid bodies."""
    # Routes that write files are chosen less often.
    PROBABILITY = {"invite": 0.02, "key/rotate": 0.002, "config/reload": 0.05, "tags": 0.02, "wg/export": 0.02}

    def __init__(self, sockets, peer, seed, skip):
        self.sockets, self.rng = sockets, random.Random(seed)
        self.routes = [route for route in ROUTES if route not in skip]
        self.valid = {"peer": peer, "peers": [peer], "channel": "c", "data": "x", "timeout": 0.01,
                      "count": 1, "event": "path", "for": "online", "key": "k", "name": "n",
                      "follow": False, "tags": {"a": "b"}, "data_b64": "eA=="}
        self.counts = {"sent": 0, "answered": 0, "rejected": 0, "streams": 0, "unanswered": 0, "failed": 0}
        self.failure = ""

    def value(self, depth=0):
        rng = self.rng
        kind = rng.randrange(12 if depth < 3 else 8)
        if kind < 3:
            return rng.choice((0, -1, 1 << 32, (1 << 64) - 1, -(1 << 63), 1e308, -0.5, 1 << 80))
        if kind < 5:
            return rng.choice((None, True, False))
        if kind < 8:
            code_points = (0, 10, 34, 47, 92, 120, 255, 0x202e, 0x1f600)
            return "".join(map(chr, rng.choices(code_points, k=rng.randrange(70))))
        if kind < 10:
            return [self.value(depth + 1) for _ in range(rng.randrange(5))]
        return {rng.choice(KEYS): self.value(depth + 1) for _ in range(rng.randrange(5))}

    def body(self, route):
        rng = self.rng
        out = {}
        for key in rng.sample(KEYS, rng.randrange(8)) + rng.sample(list(self.valid), 6):
            valid = key in self.valid and rng.random() < 0.7 and route != "revoke"
            out[key] = self.valid[key] if valid else self.value()
        text = json.dumps(out, ensure_ascii=False).encode()
        if rng.random() < 0.2:  # corrupt the JSON
            offset = rng.randrange(len(text))
            text = text[:offset] + rng.randbytes(rng.randrange(4)) + text[offset + rng.randrange(4):]
        return text

    def next(self):
        while True:
            route = self.rng.choice(self.routes)
            if self.rng.random() < self.PROBABILITY.get(route, 1):
                return request(route, self.body(route))

    def send_next(self, connection):
        """Sends one request and returns whether the connection can be reused."""
        data = self.next()
        try:
            connection.sendall(data)
            response = read_response(connection)
        except TimeoutError:
            self.counts["unanswered"] += 1  # a valid request may block
            return False
        except OSError:
            response = Response(0, b"", True)
        if response.status == 200:
            self.counts["streams" if response.closes else "answered"] += 1
        elif response.status == 0 or (response.status == 500 and b"too many" not in response.body):
            self.counts["failed"] += 1
            self.failure = f"{data[:2000]} got {response}"
        else:
            self.counts["rejected"] += 1
        return not response.closes

    def run(self, count):
        connection = None
        while self.counts["sent"] < count:
            connection = connection or self.sockets.open(0.05)
            self.counts["sent"] += 1
            if not self.send_next(connection):
                connection.close()
                connection = None
        if connection:
            connection.close()


def check_latency(description, latencies, error=""):
    median, worst = latencies[len(latencies) // 2], latencies[-1]
    print(f"{description}: worst latency {worst:.2f} s")
    assert not error, f"{description}: {error}"
    assert worst <= LATENCY_MAX, f"{description}: `status` took up to {worst:.3f} s, median {median:.3f} s"
    return latencies


def attack_local_api(node, peer, count, seed, skip=()):
    sockets, stats = ApiSockets(node.dir), ProcessStats(node.process.pid)
    probe = LatencyProbe(sockets, stats)
    fuzzer = RequestFuzzer(sockets, peer, seed, skip)
    fuzzer.run(count)
    latencies = check_latency(f"{count} malformed requests", probe.take(), fuzzer.failure)
    print(json.dumps(fuzzer.counts))
    memory, descriptors = stats.resident_mib(), stats.descriptors()
    for name, attack in Attacks(sockets, peer).all():
        error = attack()
        time.sleep(0.1)  # let the probe cover the cleanup too
        latencies += check_latency(name, probe.take(), error)
    probe.stop()
    median = sorted(latencies)[len(latencies) // 2]
    assert median <= MEDIAN_LATENCY_MAX, f"median latency of {len(latencies)} requests is {median * 1000:.1f} ms"
    assert wait_until(lambda: stats.descriptors() <= descriptors + 8, 20), \
        f"open file descriptors grew from {descriptors} to {stats.descriptors()}"
    assert SANITIZED or wait_until(lambda: stats.resident_mib() - memory <= GROWTH_MIB_MAX), \
        f"memory grew from {memory} to {stats.resident_mib()} MiB"
