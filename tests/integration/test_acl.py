"""ACL enforcement between real nodes, including changes to rules, tags and names at runtime.

ops, db, web and mallory have direct paths, `far` reaches db only through the hub, and `phone` is a WireGuard
client of db. mallory does not enforce the ACL, so only the receiver can deny her traffic.

Denied services have listeners too. Traffic counts as denied if the sender gets the corresponding error, or if
the listener has received nothing by the time a later marker datagram arrives.
"""
import contextlib
import errno
import os
import re
import select
import socket
import struct
import subprocess
import time

import pytest

from support.lab import World
from support.mesh import DIRECT, RELAYED, Mesh, Node, NodeFailed
from support.wireguard_go import WireGuardGo

pytestmark = [pytest.mark.netns, pytest.mark.requires("wg", "wireguard-go")]

TIMEOUT = 30  # seconds
PROHIBITED = (errno.EHOSTUNREACH, errno.EACCES)  # ICMP "administratively prohibited" on IPv4, IPv6
MARKER_PORT = 9
IP_RECVERR, IPV6_RECVERR = 11, 25
V4, V6 = 0, 1
ALLOWED, DENIED = True, False
TAGS = {"ops": "role=ops", "db": "role=db", "web": "role=web", "far": "role=ops",
        "mallory": "role=guest"}
RULES = f"""
[[allow]]
from = ["role=ops"]
to = ["role=db", "role=web"]
what = ["tcp/5432", "tcp/8000-8010", "udp/5000", "icmp", "channel/jobs", "channel/ask.*", "files"]
[[allow]]
from = ["phone"]
to = ["db"]
what = ["tcp/80", "udp/5000"]
[[allow]]
from = ["db"]
to = ["role=guest"]
what = ["tcp/22", "udp/123"]
[[allow]]
from = ["*"]
to = ["*"]
what = ["udp/{MARKER_PORT}"]
"""
WEB_LOCAL_RULES = f"""
[[allow]]
from = ["10.66.0.0/16"]
to = ["web"]
what = ["tcp/8000", "tcp/9000", "udp/{MARKER_PORT}"]
"""


def eventually(check):
    deadline = time.monotonic() + TIMEOUT
    while not check():
        assert time.monotonic() < deadline, f"timed out waiting for line {check.__code__.co_firstlineno}"
        time.sleep(0.05)
    return True


# -- IP packets -----------------------------------------------------------------------------------

def bound_socket(host, version, kind, port=0, protocol=0):
    with host.ns.entered():
        sock = socket.socket((socket.AF_INET, socket.AF_INET6)[version], kind, protocol)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    sock.settimeout(TIMEOUT)
    sock.bind((host.addresses[version], port))
    return sock


def readable(sock, seconds=0.0):
    return bool(select.select([sock], [], [], seconds)[0])


def flush(a, b):
    """Waits for a marker datagram, by which time earlier packets have arrived or been dropped."""
    with bound_socket(b, V4, socket.SOCK_DGRAM, MARKER_PORT) as receiver, \
            bound_socket(a, V4, socket.SOCK_DGRAM) as sender:
        eventually(lambda: sender.sendto(b".", receiver.getsockname()) and readable(receiver, 0.3))


def arrives(a, b, receiver):
    flush(a, b)
    return readable(receiver, 0.05)


def socket_verdict(action):
    try:
        action()
    except OSError as error:
        if error.errno not in PROHIBITED:
            raise
        return DENIED
    return ALLOWED


@contextlib.contextmanager
def connection(a, b, port, version=V4, source_port=0):
    with bound_socket(b, version, socket.SOCK_STREAM, port) as listener, \
            bound_socket(a, version, socket.SOCK_STREAM, source_port) as client:
        listener.listen()
        client.connect(listener.getsockname())
        with listener.accept()[0] as server:
            for end in (client, server):  # close with RST, so that no FIN is retransmitted in later cases
                end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            server.settimeout(TIMEOUT)
            yield client, server


def exchange_data(client, server, size=20_000):
    for sender, receiver in ((client, server), (server, client)):
        sender.sendall(b"x" * size)
        with receiver.makefile("rb") as stream:
            assert stream.read(size) == b"x" * size
    return True


def tcp(*arguments, **options):
    def connect():
        with connection(*arguments, **options) as sockets:
            exchange_data(*sockets)
    return socket_verdict(connect)


def udp(a, b, port, version=V4, size=100, source_port=0):
    """Returns ALLOWED if both the datagram and its reply arrive."""
    with bound_socket(b, version, socket.SOCK_DGRAM, port) as server, \
            bound_socket(a, version, socket.SOCK_DGRAM, source_port) as client:
        client.connect(server.getsockname())
        client.send(b"x" * size)
        if server in select.select([server, client], [], [], TIMEOUT)[0]:
            server.sendto(*server.recvfrom(size))
            assert client.recv(size) == b"x" * size
            return ALLOWED
        return socket_verdict(lambda: client.recv(1)) or arrives(a, b, server)


def gets_port_unreachable(a, b, port):
    with bound_socket(a, V4, socket.SOCK_DGRAM) as client:
        client.connect((b.addresses[V4], port))
        client.send(b"x")
        with contextlib.suppress(ConnectionRefusedError):
            return not client.recv(1)
    return ALLOWED


def ping(a, b, version=V4, size=56):
    a.ns.sysctl({"net/ipv4/ping_group_range": "0 0"})
    protocol = (socket.IPPROTO_ICMP, socket.IPPROTO_ICMPV6)[version]
    with bound_socket(a, version, socket.SOCK_DGRAM, protocol=protocol) as sock:
        sock.setsockopt(*((socket.IPPROTO_IP, IP_RECVERR), (socket.IPPROTO_IPV6, IPV6_RECVERR))[version], 1)
        sock.sendto(bytes([(8, 128)[version]]) + bytes(7 + size), (b.addresses[version], 0))
        return socket_verdict(lambda: sock.recv(1))


def raw(a, b, protocol, payload):
    with bound_socket(b, V4, socket.SOCK_RAW, protocol=protocol) as receiver, \
            bound_socket(a, V4, socket.SOCK_RAW, protocol=protocol) as sender:
        sender.sendto(payload, (b.addresses[V4], 0))
        while arrives(a, b, receiver):
            if receiver.recv(2000).endswith(payload):
                return ALLOWED
        return DENIED


def icmp_error(a, b, destination, ports):
    """Sends `b` an ICMP host unreachable error that quotes a TCP segment from `b` to `destination`."""
    addresses = socket.inet_aton(b.addresses[V4]) + socket.inet_aton(destination.addresses[V4])
    quoted = struct.pack("!BxH4xBB2x8sHH4x", 0x45, 40, 64, socket.IPPROTO_TCP, addresses, *ports)
    return raw(a, b, socket.IPPROTO_ICMP, bytes([3, 1]) + bytes(6) + quoted)


# -- messages, requests, streams, files -----------------------------------------------------------

def command_verdict(node, *args):
    try:
        node.cli(*args, "--timeout", str(TIMEOUT), timeout=2 * TIMEOUT)
    except NodeFailed as error:
        if "E_DENIED" not in str(error):
            raise
        return DENIED
    return ALLOWED


def message(a, b, channel):
    return command_verdict(a, "msg", b.name, "hello", "--channel", channel, "--ack")


def request(a, b, channel):
    return command_verdict(a, "req", b.name, channel, "hello")


def send_file(a, b):
    path = f"{a.dir}-to-{b.name}"
    with open(path, "wb") as out:
        out.write(os.urandom(50_000))
    sent = command_verdict(a, "send", path, b.name)
    assert sent == os.path.exists(f"{b.dir}.inbox/{os.path.basename(path)}")
    return sent


@contextlib.contextmanager
def running(node, *args):
    """Runs a command in the background and yields a function that returns its output so far."""
    with open(f"{node.dir}.{time.monotonic_ns()}", "a+", encoding="utf-8") as out:
        process = node.start(*args, stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        try:
            yield lambda: os.pread(out.fileno(), 1 << 20, 0).decode()
        finally:
            process.terminate()
            process.wait()


@contextlib.contextmanager
def forwarded(a, b, port):
    """Yields both ends of a connection through `ginnel forward`, or None if it is denied."""
    with contextlib.ExitStack() as stack:
        with b.ns.entered():
            listener = stack.enter_context(socket.create_server((b.addresses[0], port)))
        output = stack.enter_context(running(a, "forward", "7001", f"{b.name}:{port}"))
        client = stack.enter_context(a.ns.socket(kind=socket.SOCK_STREAM))
        eventually(lambda: client.connect_ex(("127.0.0.1", 7001)) in (0, errno.ECONNRESET))
        client.settimeout(TIMEOUT)
        eventually(lambda: readable(listener) or "E_DENIED" in output())
        yield (client, stack.enter_context(listener.accept()[0])) if readable(listener) else None


def stream(a, b, port):
    with forwarded(a, b, port) as sockets:
        return bool(sockets) and exchange_data(*sockets)


# -- the lab --------------------------------------------------------------------------------------

class Lab:
    def __init__(self, stack, binary):
        self.stack = stack
        self.world = stack.enter_context(World(["open"] * len(TAGS) + ["portrestricted"]))
        self.sites = dict(zip([*TAGS, "phone"], self.world.sites))
        self.world.block(self.sites["far"], self.sites["db"])
        self.mesh = stack.enter_context(Mesh(binary, self.world, peers=False))
        self.hub = self.mesh.hubs[0]
        self.ops, self.db, self.web, self.far, self.mallory = (self.join(binary, n) for n in TAGS)

    def join(self, binary, name):
        node = Node(binary, self.sites[name].peers[0].ns, self.mesh.workdir, name)
        token = self.mesh.token_file(name, "--tag", TAGS[name])
        node.cli("join", "--token-file", token, "--name", name)
        self.mesh.peers.append(node)
        node.up()
        return node

    def add_wg_client(self):
        phone = self.stack.enter_context(
            WireGuardGo(self.sites["phone"].peers[0].ns, self.mesh.workdir, "phone"))
        port = self.db.json("status")["self"]["listen"][0].rpartition(":")[2]
        endpoint = f"{self.sites['db'].external}:{port}"
        config = self.hub.cli("wg", "export", "phone", "--via", "db", "--public-key", phone.public,
                              "--endpoint", endpoint)
        eventually(lambda: "phone" in self.db.cli("peers"))
        phone.configure(self.db.json("key", "ls")["session"]["public_key"], self.db.addresses, endpoint)
        phone.up(re.search(r"Address = (.*)", config)[1].split(", "), self.db.addresses)
        flush(phone, self.db)
        return phone

    def start_services(self):
        for node in (self.db, self.web):
            os.mkdir(node.dir + ".inbox")
            for args in (["sub", "--consume"], ["recv", node.dir + ".inbox"], ["reply", "ask.time", "--", "date"],
                         ["reply", "secret", "--", "date"]):
                self.stack.enter_context(running(node, *args))

    def apply_policy(self, text, *flags):
        self.hub.cli("policy", "apply", "-", *flags, text=text)
        self.await_rules(text.count("[[allow]]"))

    def await_rules(self, count):
        for node in self.mesh.peers:
            eventually(lambda: len(node.json("policy", "show")["network"]) == count)


def wait_for_output(node, args, text):
    return eventually(lambda: text in node.cli(*args, check=False))


@pytest.fixture(scope="module")
def lab(ginnel):
    with contextlib.ExitStack() as stack:
        lab = Lab(stack, ginnel)
        lab.phone = lab.add_wg_client()
        lab.start_services()
        lab.world.block(lab.sites["mallory"], lab.sites["ops"])
        for a, b in ((lab.ops, lab.db), (lab.ops, lab.web), (lab.far, lab.db), (lab.far, lab.ops)):
            flush(a, b)
        assert tcp(lab.db, lab.ops, 22), "all traffic must be allowed without rules"
        with connection(lab.ops, lab.db, 5432) as sockets:
            lab.apply_policy(RULES, "--trial", "1h")
            assert exchange_data(*sockets), "an allowed connection must survive enabling the ACL"
        with open(os.path.join(lab.web.dir, "ginnel.toml"), "a", encoding="ascii") as config:
            config.write(WEB_LOCAL_RULES)
        lab.web.cli("config", "reload")
        # Restarting discards unconfirmed rules, so mallory behaves like a modified node that ignores the ACL.
        lab.mallory.stop()
        lab.mallory.up()
        flush(lab.mallory, lab.ops)
        eventually(lambda: flush(lab.mallory, lab.db) or lab.mallory.path_kind(lab.db) in DIRECT)
        yield lab


CASES = [
    ("TCP to a listed port, and its replies", ALLOWED, lambda lab: tcp(lab.ops, lab.db, 5432)),
    ("TCP to another port", DENIED, lambda lab: tcp(lab.ops, lab.db, 22)),
    ("why reports the closest rule", True, lambda lab: not tcp(lab.ops, lab.db, 22) and wait_for_output(
        lab.ops, ["why", "db"], "allows tcp/22 from ops to db: rule 1 allows only tcp/5432")),
    ("the last port of a range", ALLOWED, lambda lab: tcp(lab.ops, lab.db, 8010)),
    ("the first port beyond a range", DENIED, lambda lab: tcp(lab.ops, lab.db, 8011)),
    ("the opposite direction", DENIED, lambda lab: tcp(lab.db, lab.ops, 5432)),
    ("a node without the tag", DENIED, lambda lab: tcp(lab.far, lab.ops, 5432)),
    ("hubs are subject to the ACL", DENIED, lambda lab: tcp(lab.hub, lab.db, 5432)),
    ("UDP and its reply", ALLOWED, lambda lab: udp(lab.ops, lab.db, 5000)),
    ("UDP to a port that is listed for TCP", DENIED, lambda lab: udp(lab.ops, lab.db, 5432)),
    ("ICMP port unreachable", ALLOWED, lambda lab: gets_port_unreachable(lab.ops, lab.db, 5000)),
    ("ping and its reply", ALLOWED, lambda lab: ping(lab.ops, lab.db)),
    ("ping in the opposite direction", DENIED, lambda lab: ping(lab.db, lab.ops)),
    ("fragments of UDP, both ways", ALLOWED, lambda lab: udp(lab.ops, lab.db, 5000, size=6000)),
    ("fragments to another port", DENIED, lambda lab: udp(lab.ops, lab.db, 5001, size=6000)),
    ("fragments of a ping", ALLOWED, lambda lab: ping(lab.ops, lab.db, size=4000)),
    ("IPv6: TCP", ALLOWED, lambda lab: tcp(lab.ops, lab.db, 5432, V6)),
    ("IPv6: TCP to another port", DENIED, lambda lab: tcp(lab.ops, lab.db, 22, V6)),
    ("IPv6: ping", ALLOWED, lambda lab: ping(lab.ops, lab.db, V6)),
    ("IPv6: fragments, both ways", ALLOWED, lambda lab: udp(lab.ops, lab.db, 5000, V6, size=6000)),
    ("a message on a listed channel", ALLOWED, lambda lab: message(lab.ops, lab.db, "jobs")),
    ("a message on another channel", DENIED, lambda lab: message(lab.ops, lab.db, "chat")),
    ("a request and its reply", ALLOWED, lambda lab: request(lab.ops, lab.db, "ask.time")),
    ("a request on another channel", DENIED, lambda lab: request(lab.ops, lab.db, "secret")),
    ("a stream to a listed port", ALLOWED, lambda lab: stream(lab.ops, lab.db, 5432)),
    ("a stream to another port", DENIED, lambda lab: stream(lab.ops, lab.db, 22)),
    ("a file", ALLOWED, lambda lab: send_file(lab.ops, lab.db)),
    ("a file from another node", DENIED, lambda lab: send_file(lab.hub, lab.db)),
    ("ginnel ping", ALLOWED, lambda lab: wait_for_output(lab.db, ["ping", "ops", "-c", "1"], "pong")),

    ("relayed: TCP", ALLOWED, lambda lab: tcp(lab.far, lab.db, 5432) and lab.far.path_kind(lab.db) in RELAYED),
    ("relayed: TCP to another port", DENIED, lambda lab: tcp(lab.far, lab.db, 22)),
    ("relayed: a message", ALLOWED, lambda lab: message(lab.far, lab.db, "jobs")),

    ("WireGuard client: TCP", ALLOWED, lambda lab: tcp(lab.phone, lab.db, 80)),
    ("WireGuard client: UDP over IPv6", ALLOWED, lambda lab: udp(lab.phone, lab.db, 5000, V6)),
    ("WireGuard client: another port", DENIED, lambda lab: tcp(lab.phone, lab.db, 5432)),
    ("WireGuard client: inbound TCP", DENIED, lambda lab: tcp(lab.db, lab.phone, 80)),

    ("local rules: allowed by both rule sets", ALLOWED, lambda lab: tcp(lab.ops, lab.web, 8000)),
    ("local rules: allowed only by the network ACL", DENIED, lambda lab: tcp(lab.ops, lab.web, 5432)),
    ("local rules: shown in the sender's why", True, lambda lab: not tcp(lab.ops, lab.web, 5432) and wait_for_output(
        lab.ops, ["why", "web"], "web denied tcp/5432 from ops: no rule in its ginnel.toml")),
    ("local rules: allowed only locally", DENIED, lambda lab: tcp(lab.ops, lab.web, 9000)),
    ("local rules: a file", DENIED, lambda lab: send_file(lab.ops, lab.web)),

    ("mallory: TCP", DENIED, lambda lab: tcp(lab.mallory, lab.db, 5432)),
    ("mallory: the receiver logs the rule", True, lambda lab: not tcp(lab.mallory, lab.db, 5432) and wait_for_output(
        lab.db, ["events"], "tcp/5432 from mallory to db: rule 1 allows it only from role=ops")),
    ("mallory: replies", ALLOWED, lambda lab: tcp(lab.db, lab.mallory, 22) and udp(lab.db, lab.mallory, 123)),
    ("mallory: TCP from an allowed server port", DENIED,
     lambda lab: tcp(lab.mallory, lab.db, 5432, source_port=22)),
    ("mallory: unsolicited UDP reply", DENIED, lambda lab: udp(lab.mallory, lab.db, 5000, source_port=123)),
    ("mallory: fragments", DENIED, lambda lab: udp(lab.mallory, lab.db, 5000, size=6000)),
    ("mallory: IPv6 fragments", DENIED, lambda lab: udp(lab.mallory, lab.db, 5000, V6, size=6000)),
    ("mallory: ping", DENIED, lambda lab: ping(lab.mallory, lab.db)),
    ("mallory: another IP protocol", DENIED, lambda lab: raw(lab.mallory, lab.db, 253, b"hello")),
    ("mallory: an ICMP error about her connection", ALLOWED,
     lambda lab: eventually(lambda: icmp_error(lab.mallory, lab.db, lab.mallory, (40000, 22)))),
    ("mallory: an ICMP error about another node's connection", DENIED,
     lambda lab: icmp_error(lab.mallory, lab.db, lab.ops, (5432, 40000))),
    ("mallory: a message", DENIED, lambda lab: message(lab.mallory, lab.db, "jobs")),
    ("mallory: a request", DENIED, lambda lab: request(lab.mallory, lab.db, "ask.time")),
    ("mallory: a stream", DENIED, lambda lab: stream(lab.mallory, lab.db, 5432)),
    ("mallory: a file", DENIED, lambda lab: send_file(lab.mallory, lab.db)),
    ("mallory: TCP through the relay", DENIED,
     lambda lab: tcp(lab.mallory, lab.ops, 22) or lab.mallory.path_kind(lab.ops) not in RELAYED),
]


@pytest.mark.parametrize("expected, action", [pytest.param(*case, id=name) for name, *case in CASES])
def test_rules(lab, expected, action):
    assert action(lab) == expected


# -- changes --------------------------------------------------------------------------------------

def removing_tag_closes_connections(lab):
    with connection(lab.ops, lab.db, 8000) as (client, server), \
            forwarded(lab.ops, lab.db, 5432) as (near, far):
        exchange_data(near, far)
        lab.hub.cli("nodes", "set", "ops", "--del", "role")
        wait_for_output(lab.db, ["policy", "test", "ops", "db", "tcp/8000"], "denied")
        client.send(b"x")
        return not arrives(lab.ops, lab.db, server) and readable(far, TIMEOUT)


def adding_tag_grants_access(lab):
    lab.hub.cli("nodes", "set", "mallory", "role=ops")
    return eventually(lambda: tcp(lab.mallory, lab.db, 5432))


def renaming_keeps_connections(lab):
    def members():
        return {m["name"] for m in lab.hub.json("members")["members"] if m["state"] == "alive"}

    def hosts():
        with open(lab.db.hosts, encoding="ascii") as names:
            return names.read().split()
    eventually(lambda: "far" in members())
    with connection(lab.far, lab.db, 5432) as sockets:
        lab.hub.cli("nodes", "set", "far", "--name", "remote")
        eventually(lambda: "remote" in hosts() and "far" not in hosts())
        eventually(lambda: members() & {"far", "remote"} == {"remote"})
        return exchange_data(*sockets)


def renaming_warns_about_network_rules(lab):
    warns = lab.hub.json("nodes", "set", "db", "--name", "database")["rules"] == 2
    eventually(lambda: lab.db.status()["self"]["name"] == "database")
    is_quiet = lab.hub.json("nodes", "set", "database", "--name", "db")["rules"] == 0
    return eventually(lambda: lab.db.status()["self"]["name"] == "db") and warns and is_quiet


def renaming_warns_about_local_rules(lab):
    lab.hub.cli("nodes", "set", "web", "--name", "www")
    wait_for_output(lab.web, ["log"], "ginnel.toml still refers to web")
    lab.hub.cli("nodes", "set", "www", "--name", "web")
    return eventually(lambda: lab.web.status()["self"]["name"] == "web")


def rollback_works_without_hub(lab):
    lab.hub.cli("policy", "apply", "-", "--trial", "3", text=WEB_LOCAL_RULES)
    wait_for_output(lab.db, ["events"], "1 access rule, pending confirmation")
    lab.hub.kill()
    wait_for_output(lab.db, ["events"], "not confirmed")
    return eventually(lambda: tcp(lab.mallory, lab.db, 5432)) and not tcp(lab.mallory, lab.db, 22)


def restart_preserves_rules_and_name(lab):
    lab.far.kill()
    lab.far.up()
    return lab.far.status()["self"]["name"] == "remote" and \
        len(lab.far.json("policy", "show")["network"]) == RULES.count("[[allow]]")


def test_changes_at_runtime(lab):
    """Runs last, because it changes the shared lab. Each step builds on the previous one."""
    assert lab.mallory.json("policy", "show")["network"] == []
    lab.hub.cli("policy", "confirm")
    lab.await_rules(RULES.count("[[allow]]"))
    assert removing_tag_closes_connections(lab)
    assert adding_tag_grants_access(lab)
    assert renaming_keeps_connections(lab)
    assert renaming_warns_about_network_rules(lab)
    assert renaming_warns_about_local_rules(lab)
    assert rollback_works_without_hub(lab)
    assert restart_preserves_rules_and_name(lab)
