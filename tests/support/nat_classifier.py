"""Classifies NAT behavior as in RFC 5780, using its own server and protocol.

The server has two addresses with two ports each. A request selects which of the four sockets
responds. The response carries the request's nonce and source address.

    with Server(world.hubs[0]) as server:
        print(classify(world.peers[0], server))

Request:  "GNAT", nonce 16, responding socket (0..3) u8, delay in tenths of a second u8.
Response: "GNAT", nonce 16, IPv4 address 4, port u16be.
"""
import contextlib
import heapq
import itertools
import os
import select
import socket
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

MAGIC = b"GNAT"
REQUEST = struct.Struct("!4s16sBB")
RESPONSE = struct.Struct("!4s16s4sH")
PORTS = (3478, 3479)
TCP_PORTS = (3478, 443)
RESPONSE_TIMEOUT = 0.4  # seconds; the RTT is about 0.1 ms, but the host may be busy
TRIES = 12
FILTER_TRIES = 4  # for responses that most NATs drop
ALLOCATIONS = 4  # mappings sampled to distinguish sequential from random ports
STEP_MAX = 16  # a larger step between mappings counts as random

# Indices of the server's four sockets.
MAIN, OTHER_PORT, OTHER_ADDRESS, OTHER_BOTH = range(4)

# An ephemeral port could match an earlier socket's NAT mapping, or that of a neighbor on the LAN.
_unused_ports = itertools.count(10000)


class Server:
    """Serves on the hub's two addresses in a background thread."""

    def __init__(self, hub):
        self.endpoints = [(address, port) for address in hub.addresses for port in PORTS]
        self.tcp_endpoints = [(hub.addresses[0], port) for port in TCP_PORTS]
        self.sockets, self.listeners = [], []
        for endpoint in self.endpoints:
            self.sockets.append(hub.ns.socket())
            self.sockets[-1].bind(endpoint)
        for endpoint in self.tcp_endpoints:
            self.listeners.append(hub.ns.socket(kind=socket.SOCK_STREAM))
            self.listeners[-1].setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            self.listeners[-1].bind(endpoint)
            self.listeners[-1].listen(64)  # no accept() needed: the kernel completes the handshake
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._serve)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stop.set()
        self._thread.join()
        for s in self.sockets + self.listeners:
            s.close()

    def _serve(self):
        pending, serial = [], 0
        while not self._stop.is_set():
            for s in select.select(self.sockets, [], [], 0.02)[0]:
                data, source = s.recvfrom(2048)
                if len(data) == REQUEST.size and data[:4] == MAGIC:
                    _, nonce, endpoint, tenths = REQUEST.unpack(data)
                    serial += 1
                    heapq.heappush(pending, (time.monotonic() + tenths / 10, serial, endpoint, nonce,
                                             source))
            while pending and pending[0][0] <= time.monotonic():
                _, _, endpoint, nonce, (address, port) = heapq.heappop(pending)
                response = RESPONSE.pack(MAGIC, nonce, socket.inet_aton(address), port)
                with contextlib.suppress(OSError):
                    self.sockets[endpoint % 4].sendto(response, (address, port))


def query(sock, server, to, reply_from, tries=TRIES, tenths=0):
    """Returns the mapped address seen by the server's socket `to`, or None on timeout."""
    nonce = os.urandom(16)
    for _ in range(tries):
        with contextlib.suppress(OSError):  # ICMP error caused by an earlier packet
            sock.sendto(REQUEST.pack(MAGIC, nonce, reply_from, tenths), server.endpoints[to])
        deadline = time.monotonic() + RESPONSE_TIMEOUT + tenths / 10
        while (remaining := deadline - time.monotonic()) > 0:
            if not select.select([sock], [], [], remaining)[0]:
                break
            with contextlib.suppress(OSError):
                data, source = sock.recvfrom(2048)
                if (len(data) == RESPONSE.size and data[4:20] == nonce
                        and source == server.endpoints[reply_from]):
                    _, _, address, port = RESPONSE.unpack(data)
                    return socket.inet_ntoa(address), port
    return None


@dataclass(frozen=True)
class NatBehavior:
    mapping: str = "-"  # none | eim | adm | apdm; - without UDP
    filtering: str = "-"  # eif | adf | apdf
    ports: str = "-"  # kept | sequential | random
    hairpin: bool = False  # hosts on the LAN can reach each other at their public address
    clash: bool = False  # an earlier unsolicited packet changes the mapping (Linux conntrack)
    tcp: str = "any"  # any | 443 | none

    def __str__(self):
        flags = [name for name in ("hairpin", "clash") if getattr(self, name)]
        return " ".join([f"{self.mapping}/{self.filtering}", f"ports {self.ports}",
                         f"tcp {self.tcp}", *flags])


# The behavior that each kind in nat.py must show.
EXPECTED = {
    "open": NatBehavior("none", "eif", "kept"),
    "firewall": NatBehavior("none", "apdf", "kept"),
    "fullcone": NatBehavior("eim", "eif", "kept"),
    "restricted": NatBehavior("eim", "adf", "kept"),
    "portrestricted": NatBehavior("eim", "apdf", "kept"),
    "linuxclash": NatBehavior("eim", "apdf", "kept", clash=True),
    "symmetric": NatBehavior("apdm", "apdf", "random"),
    "symseq": NatBehavior("apdm", "apdf", "sequential"),
    "samelan": NatBehavior("eim", "apdf", "kept"),
    "samelanhp": NatBehavior("eim", "apdf", "kept", hairpin=True),
    "cgnat": NatBehavior("eim", "apdf", "kept"),
    "cgnatsym": NatBehavior("apdm", "apdf", "random"),
    "cgnatpair": NatBehavior("eim", "apdf", "kept"),
    "udpblocked": NatBehavior(),
    "tcp443": NatBehavior(tcp="443"),
}


def classify(peer, server):
    """Each test uses a new socket, because earlier packets would have opened the NAT's filter."""
    tcp = classify_tcp(peer, server)
    with bound_socket(peer) as sock:
        mapped = list(itertools.takewhile(bool, (query(sock, server, to, to) for to in range(4))))
    if len(mapped) < 4:
        return NatBehavior(tcp=tcp)
    filtering, clash = classify_filtering(peer, server)
    mapping = "none" if mapped[MAIN][0] == peer.address else classify_mapping(mapped)
    # Hairpinning does not apply without NAT.
    hairpin = mapping != "none" and classify_hairpin(peer, server)
    return NatBehavior(mapping, filtering, classify_ports(peer, server), hairpin, clash, tcp)


def bound_socket(peer):
    sock = peer.ns.socket()
    sock.bind((peer.address, next(_unused_ports)))
    return sock


def classify_mapping(mapped):
    if len(set(mapped)) == 1:
        return "eim"
    return "adm" if mapped[MAIN] == mapped[OTHER_PORT] else "apdm"


def classify_filtering(peer, server):
    with bound_socket(peer) as sock:
        before = query(sock, server, MAIN, MAIN)
        if query(sock, server, MAIN, OTHER_BOTH, tries=FILTER_TRIES):
            return "eif", False
        # That response was unsolicited. If it created a conntrack entry, our next packet to its source
        # is mapped to a different port.
        after = query(sock, server, OTHER_BOTH, OTHER_BOTH)
    with bound_socket(peer) as sock:
        control = query(sock, server, MAIN, MAIN), query(sock, server, OTHER_BOTH, OTHER_BOTH)
    clash = before != after and control[0] == control[1]
    with bound_socket(peer) as sock:
        query(sock, server, MAIN, MAIN)
        return ("adf" if query(sock, server, MAIN, OTHER_PORT, tries=FILTER_TRIES) else "apdf"), clash


def classify_ports(peer, server):
    """Classifies port allocation from one socket's mappings to several destinations."""
    with bound_socket(peer) as sock:
        ports = [query(sock, server, to, to) for to in range(ALLOCATIONS)]
        local = sock.getsockname()[1]
    if None in ports:
        return "-"
    ports = [port for _, port in ports]
    if all(port == local for port in ports):
        return "kept"
    steps = {b - a for a, b in zip(ports, ports[1:])}
    return "sequential" if all(0 < step <= STEP_MAX for step in steps) else "random"


def classify_hairpin(peer, server):
    """Whether a socket can reach another one on the same host at its public address."""
    with bound_socket(peer) as a, bound_socket(peer) as b:
        public = query(b, server, MAIN, MAIN)
        query(a, server, MAIN, MAIN)
        nonce = os.urandom(16)
        for _ in range(2):
            with contextlib.suppress(OSError):
                a.sendto(nonce, public)
            while select.select([b], [], [], RESPONSE_TIMEOUT)[0]:
                with contextlib.suppress(OSError):
                    if b.recv(64) == nonce:  # otherwise, a late response from the server
                        return True
    return False


def classify_tcp(peer, server):
    reached = []
    for endpoint in server.tcp_endpoints:
        with peer.ns.socket(kind=socket.SOCK_STREAM) as sock:
            sock.settimeout(2 * RESPONSE_TIMEOUT)
            reached.append(sock.connect_ex(endpoint) == 0)
    return {(True, True): "any", (False, True): "443"}.get(tuple(reached), "none")


def lifetime(peer, server, seconds_max):
    """Returns the mapping lifetime: the longest delay in whole seconds that a response survives.

    Each delay uses its own socket, because another request would refresh or recreate the mapping.
    """
    def answered_after(seconds):
        with bound_socket(peer) as sock:
            return query(sock, server, MAIN, MAIN, tries=1, tenths=seconds * 10) is not None
    with ThreadPoolExecutor(seconds_max) as pool:
        answers = list(pool.map(answered_after, range(1, seconds_max + 1)))
    return answers.index(False) if False in answers else seconds_max
