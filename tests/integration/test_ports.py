"""Every kind of TCP client reaches every kind of server, under the same rules (docs/design/ports.md).

    vpn, vpn2  have a TUN device
    box, box2  are daemons without one
    app, app2  are embedded nodes

The first of each pair has the clients. All have servers, which send their kind and their caller, and then echo.
"""
import contextlib
import errno
import os
import random
import re
import resource
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest

from support.lab import World
from support.mesh import Mesh, Node, NodeFailed
from support.polling import TIMEOUT, wait_for
from support.probes import can_ping, family_of
from support.wireguard_go import WireGuardGo

pytestmark = [pytest.mark.netns, pytest.mark.requires("curl", "nft", "pgrep")]

PORTS = {"listen": 80, "config": 81, "serve": 82, "host": 83}
LOOPBACK_ONLY, BOTH, CLOSED, TARGET, PROXY = 84, 85, 86, 9000, 1080
SERVERS = [(name, kind) for names, kinds in ((("vpn", "vpn2"), PORTS), (("box", "box2"), ("listen", "config", "serve")),
                                             (("app", "app2"), ("listen",))) for name in names for kind in kinds]
CLIENTS = [("vpn", "plain"), ("vpn", "plain6"), ("vpn", "proxy"), ("vpn", "nc"), ("vpn", "dial"), ("vpn", "forward"),
           ("box", "proxy"), ("box", "nc"), ("box", "dial"), ("box", "forward"), ("app", "dial"), ("app", "forward")]


def serve(stack, listener, kind, caller):
    def respond(connection):
        with connection, contextlib.suppress(OSError):
            connection.sendall(f"{kind} {caller(connection)}\n".encode())
            while data := connection.recv(1 << 16):
                connection.sendall(data)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=respond, args=(listener.accept()[0],), daemon=True).start()

    stack.enter_context(listener).setblocking(True)
    stack.callback(listener.shutdown, socket.SHUT_RDWR)
    threading.Thread(target=accept, daemon=True).start()


def serve_tcp(stack, ns, address, port, kind):
    with ns.entered():
        listener = socket.create_server((address, port), family=family_of(address), dualstack_ipv6=address == "::")
    serve(stack, listener, kind, lambda connection: connection.getpeername()[0].removeprefix("::ffff:"))


def serve_listener(stack, node, port):
    serve(stack, node.listen(port), "listen", lambda connection: node.whois(connection).name)


def run_serve(stack, daemon, port, *options, target=TARGET + 1):
    process = stack.enter_context(daemon.start("serve", str(port), "--to", f"127.0.0.1:{target}", *options,
                                               stderr=subprocess.PIPE))
    stack.callback(process.terminate)
    assert any(b"exposing" in line for line in process.stderr)


class Lab:
    def __init__(self, api, mesh, world):
        self.api, self.mesh, self.world, self.hub = api, mesh, world, mesh.hubs[0]
        self.nodes = {}

    def connect(self, client, method, server, port):
        source = self.nodes[client]
        if method == "dial":
            return source.api.dial(server, port, TIMEOUT)
        if method == "forward":
            connection = socket.socket(socket.AF_UNIX)
            with source.api.forward(server, port) as forwarded:
                connection.connect(forwarded.path)
            return connection
        address = self.nodes[server].addresses[method == "plain6"]
        with source.ns.entered():
            if method != "proxy":
                return socket.create_connection((address, port), TIMEOUT)
            connection = socket.create_connection(("127.0.0.1", PROXY), TIMEOUT)
        connection.sendall(b"\5\1\0\5\1\0\3" + bytes([len(server)]) + server.encode() + port.to_bytes(2, "big"))
        with connection.makefile("rb", buffering=0) as reader:
            reply = b"".join(reader.read(1) for _ in range(12))
        if reply[3] != 0:
            connection.close()
            raise ConnectionRefusedError
        return connection

    def ask(self, client, method, server, port, size=100):
        """Returns the kind of the server and its view of the caller, or None for a refusal. Fails on a timeout."""
        data = os.urandom(size // 2).hex().encode()
        try:
            if method == "nc":
                response = self.nodes[client].daemon.cli("nc", server, str(port), text=data.decode()).encode()
            else:
                with self.connect(client, method, server, port) as connection:
                    response = exchange(connection, data)
        except (self.api.GinnelError, NodeFailed, OSError) as error:
            assert not isinstance(error, TimeoutError) and "E_TIMEOUT" not in str(error), (client, method, server, port)
            return None
        if not response:
            return None
        greeting, echo = response.split(b"\n", 1)
        assert echo == data
        return tuple(greeting.decode().split())

    def apply_policy(self, text):
        path = os.path.join(self.mesh.workdir, "policy.toml")
        with open(path, "w", encoding="ascii") as file:
            file.write(text)
        self.hub.cli("policy", "apply", path, "--confirm")


def exchange(connection, data):
    def send():
        with contextlib.suppress(OSError):
            connection.sendall(data)
            connection.shutdown(socket.SHUT_WR)

    connection.settimeout(TIMEOUT)
    with ThreadPoolExecutor(1) as pool, connection.makefile("rb") as reader:
        pool.submit(send)
        return reader.read()


@pytest.fixture(scope="module")
def lab(ginnel, api):
    with World(["open"] * 7) as world, Mesh(ginnel, world, peers=False) as mesh, contextlib.ExitStack() as stack:
        lab = Lab(api, mesh, world)
        token = mesh.token_file("nodes", "--uses", "6")
        for host, name in zip(world.peers, ("vpn", "vpn2", "box", "box2", "app", "app2")):
            node = lab.nodes[name] = SimpleNamespace(ns=host.ns, daemon=None)
            if name.startswith("app"):
                with open(token, encoding="ascii") as file, host.ns.entered():
                    node.api = stack.enter_context(api.Node.join(file.read().strip(), name, f"{mesh.workdir}/{name}"))
            else:
                daemon = node.daemon = Node(ginnel, host.ns, mesh.workdir, name)
                mesh.peers.append(daemon)
                daemon.cli("join", "--token-file", token, "--name", name, *(["--no-tun"] if "box" in name else []))
                daemon.cli("config", "set", "proxy.listen", str(PROXY))
                daemon.cli("config", "set", "ports.serve", f"{PORTS['config']} to {TARGET}")
                daemon.up()
                with host.ns.entered():
                    node.api = stack.enter_context(api.Node.attach(daemon.dir))
                run_serve(stack, daemon, PORTS["serve"])
            serve_listener(stack, node.api, PORTS["listen"])
            for address, port, kind in (("127.0.0.1", TARGET, "config"), ("127.0.0.1", TARGET + 1, "serve"),
                                        ("::", PORTS["host"], "host"), ("127.0.0.1", LOOPBACK_ONLY, "private")):
                serve_tcp(stack, host.ns, address, port, kind)
        for name, node in lab.nodes.items():
            assert node.api.wait_online(TIMEOUT)
            lab.hub.cli("wait", "--peer", name)
            peer = next(peer for peer in lab.hub.json("peers")["peers"] if peer["name"] == name)
            node.addresses = peer["addresses"]
        for client, method in (("vpn", "plain"), ("box", "dial"), ("app", "dial")):
            for server in lab.nodes:
                wait_for(f"{client} knows {server}", lambda: client == server or lab.ask(client, method, server, 80))
        for server in ("vpn", "vpn2"):
            wait_for("ports.serve has found its target", lambda: lab.ask("vpn", "plain", server, PORTS["config"]))
        yield lab


@pytest.mark.parametrize("client, method", CLIENTS)
def test_every_server_is_reached(lab, client, method):
    for server, kind in SERVERS:
        caller = {"listen": client, "host": lab.nodes[client].addresses[method == "plain6"]}.get(kind, "127.0.0.1")
        assert lab.ask(client, method, server, PORTS[kind], 300_000) == (kind, caller), (server, kind)


@pytest.mark.parametrize("client, method", CLIENTS)
def test_other_ports_are_refused(lab, client, method):
    for server in lab.nodes:
        for port in (LOOPBACK_ONLY, CLOSED if server.startswith("vpn") else PORTS["host"]):
            assert lab.ask(client, method, server, port) is None, (server, port)


def test_one_rule_covers_every_combination(lab, exit_stack):
    others = [(server, kind) for server, kind in SERVERS if server.endswith("2")]
    exit_stack.callback(wait_for, "the rules are gone", lambda: all(
        lab.ask(client, "dial", server, PORTS[kind]) for client in ("vpn", "box", "app") for server, kind in others))
    exit_stack.callback(lab.apply_policy, "allow = 'all'\n")
    established = [exit_stack.enter_context(lab.connect("vpn", "plain", server, 80)) for server in ("vpn2", "app2")]
    for connection in established:
        assert connection.recv(100) == b"listen vpn\n"
    for allowed in (("config", "host"), ("listen", "serve")):
        lab.apply_policy(f"[[allow]]\nfrom = ['*']\nto = ['*']\nwhat = {[f'tcp/{PORTS[kind]}' for kind in allowed]}\n")
        # TCP stalls if a new rule arrives in mid-connection. A stream is reset, so those go first.
        for client, method in sorted(CLIENTS, key=lambda entry: entry[1] != "dial"):
            for server, kind in others:
                wait_for(f"{client} {method} {server} {kind} with {allowed}",
                         lambda: bool(lab.ask(client, method, server, PORTS[kind])) == (kind in allowed))
    with pytest.raises(NodeFailed, match="E_DENIED"):
        lab.nodes["vpn"].daemon.cli("nc", "vpn2", str(PORTS["host"]))
    for connection in established:
        with pytest.raises(OSError) as failure:
            connection.sendall(b"x")
            connection.recv(1)
        assert not isinstance(failure.value, TimeoutError)


@contextlib.contextmanager
def firewall(ns, hook, rule, table="own"):
    ns.run("nft", "-f", "-", text=f"table inet {table} {{\nchain c {{\ntype filter hook {hook} priority 0\n{rule}\n}}\n}}\n")
    try:
        yield
    finally:
        ns.run("nft", f"delete table inet {table}")


@pytest.mark.parametrize("action", ["reject", "reject with tcp reset"])
def test_the_firewall_of_the_server_applies(lab, action):
    with firewall(lab.nodes["vpn2"].ns, "input", f"iifname ginnel0 tcp dport 80-83 {action}"):
        for client, method in CLIENTS:
            assert lab.ask(client, method, "vpn2", PORTS["host"]) is None, (client, method)
            is_stream = client != "vpn" or method in ("dial", "forward")
            assert bool(lab.ask(client, method, "vpn2", PORTS["listen"])) == is_stream, (client, method)


def test_the_firewall_of_the_client_sees_tcp_but_not_streams(lab):
    with firewall(lab.nodes["vpn"].ns, "output", "oifname ginnel0 meta l4proto tcp reject with tcp reset"):
        for method in ("plain", "proxy", "nc", "dial", "forward"):
            for server, kind in (("vpn2", "host"), ("box2", "config"), ("app2", "listen")):
                assert bool(lab.ask("vpn", method, server, PORTS[kind])) == (method in ("dial", "forward")), (method, server)


def test_no_tcp_crosses_the_network_to_a_node_without_a_tun_device(lab):
    """Its lwIP would limit the connection to 64 KiB per round trip. That starts with the first packet that it gets."""
    for kind in ("listen", "config", "serve"):
        assert lab.ask("vpn", "plain", "box2", PORTS[kind]) and lab.ask("vpn", "plain6", "box2", PORTS[kind])
    assert lab.ask("vpn", "plain", "box2", CLOSED) is None
    assert subprocess.run(["pgrep", "-x", "-P", str(lab.nodes["box2"].daemon.process.pid), "ginnel-tcp"], check=False).returncode == 1


def can_bind(node, address, port):
    with node.ns.socket(family_of(address), socket.SOCK_STREAM) as server:
        for option in (socket.SO_REUSEADDR, socket.SO_REUSEPORT):
            server.setsockopt(socket.SOL_SOCKET, option, 1)
        try:
            server.bind((address, port))
            server.listen()
        except OSError as error:
            assert error.errno == errno.EADDRINUSE
            return False
    return True


def test_a_published_port_cannot_be_bound(lab):
    node = lab.nodes["vpn2"]
    for kind in ("listen", "config", "serve"):
        assert not any(can_bind(node, address, PORTS[kind]) for address in (*node.addresses, "0.0.0.0", "::")), kind
        assert can_bind(node, "127.0.0.1", PORTS[kind])


@pytest.mark.parametrize("address", ["0.0.0.0", "::", 0, 1], ids=["any4", "any6", "own4", "own6"])
def test_a_port_of_the_host_cannot_be_published(lab, address):
    node = lab.nodes["vpn2"]
    with contextlib.ExitStack() as stack:
        serve_tcp(stack, node.ns, node.addresses[address] if isinstance(address, int) else address, BOTH, "host")
        with pytest.raises(lab.api.GinnelError, match="in use") as refusal:
            node.api.listen(BOTH)
        assert refusal.value.code == lab.api.Code.PORT_BUSY
        with pytest.raises(NodeFailed, match="E_PORT_BUSY"):
            node.daemon.cli("serve", str(BOTH))
        for client in ("vpn", "box", "app"):
            assert lab.ask(client, "dial", "vpn2", BOTH)[0] == "host"
    assert all(can_bind(node, address, BOTH) for address in node.addresses), "a failure binds nothing"
    wait_for("no problem remains", lambda: "E_PORT_BUSY" not in node.daemon.cli("status", "--json"))


def test_each_port_has_one_owner_through_random_changes(lab, seed):
    """A server of the host, a program and `ginnel serve` come and go. Every client reaches the one that came first."""
    node, rng, holders = lab.nodes["vpn2"], random.Random(seed), {}

    def start(stack, kind):
        if kind == "host":
            serve_tcp(stack, node.ns, rng.choice(["::", "0.0.0.0"]), BOTH, "host")
        elif kind == "listen":
            serve_listener(stack, node.api, BOTH)
        else:
            run_serve(stack, node.daemon, BOTH)

    with contextlib.ExitStack() as cleanup:
        for _ in range(24):
            kind = rng.choice(["host", "listen", "serve"])
            if kind in holders:
                holders.pop(kind).close()
                wait_for("the daemon has noticed", lambda: holders or can_bind(node, node.addresses[0], BOTH))
                wait_for("the program is gone", lambda: kind not in (lab.ask("app", "dial", "vpn2", BOTH) or ()))
            else:
                is_free = not holders or "host" not in (kind, *holders)
                stack = cleanup.enter_context(contextlib.ExitStack())
                with contextlib.nullcontext() if is_free else pytest.raises((OSError, AssertionError, lab.api.GinnelError)):
                    start(stack, kind)
                    holders[kind] = stack
            for client, method in rng.sample([entry for entry in CLIENTS if entry[1] != "plain6"], 3):
                answer = lab.ask(client, method, "vpn2", BOTH)
                assert answer[0] in holders if holders else answer is None, (client, method, holders)
    wait_for("the port is free", lambda: can_bind(node, node.addresses[0], BOTH))


def test_a_configured_entry_lets_the_server_of_the_host_start(lab, exit_stack):
    node = lab.nodes["vpn2"]

    def configure(entries):
        node.daemon.cli("config", "set", "ports.serve", entries)
        node.daemon.cli("config", "reload")

    exit_stack.callback(configure, f"{PORTS['config']} to {TARGET}")
    configure(f"{PORTS['config']} to {TARGET},88,89")
    with pytest.raises(lab.api.GinnelError, match="ports.serve"):
        node.api.listen(88)
    for _ in range(2):  # it also restarts
        with contextlib.ExitStack() as stack:
            serve_tcp(stack, node.ns, "::", 88, "host")
            wait_for("the entry is reported", lambda: "E_PORT_BUSY" in node.daemon.cli("status", "--json"))
            for client, method in CLIENTS:
                assert lab.ask(client, method, "vpn2", 88) == ("host", lab.nodes[client].addresses[method == "plain6"])
    serve_tcp(exit_stack, node.ns, "127.0.0.1", 89, "config")
    wait_for("the other entry is published", lambda: lab.ask("vpn", "plain", "vpn2", 89))
    assert lab.ask("app", "dial", "@any", 89) == ("config", "127.0.0.1")


def test_a_port_that_is_taken_during_a_restart_is_reported_and_regained(lab, exit_stack):
    node = lab.nodes["vpn2"]
    run_serve(exit_stack, node.daemon, 93)
    node.daemon.stop()
    with contextlib.ExitStack() as stack:
        serve_tcp(stack, node.ns, "::", 93, "host")
        node.daemon.up()
        wait_for("the program is reported", lambda: "gets no connections" in node.daemon.cli("status", "--json"))
    node.daemon.cli("config", "reload")
    for port, kind in ((93, "serve"), *((port, kind) for kind, port in PORTS.items())):
        for client, method in (("vpn", "dial"), ("box", "dial"), ("app", "dial"), ("vpn", "plain")):
            wait_for("the port is back", lambda: (lab.ask(client, method, "vpn2", port) or [None])[0] == kind)
    assert "gets no connections" not in node.daemon.cli("status", "--json")


@pytest.mark.parametrize("server", ["vpn2", "box2"])
def test_a_shared_port_skips_a_program_without_a_server(lab, exit_stack, server):
    daemon = lab.nodes[server].daemon
    for target in (CLOSED, TARGET + 1, CLOSED):
        run_serve(exit_stack, daemon, 90, target=target)
    for client, method in CLIENTS:
        assert lab.ask(client, method, server, 90, 300_000) == ("serve", "127.0.0.1"), (client, method)


@pytest.mark.parametrize("server", ["vpn2", "box2"])
def test_an_allow_list_applies_to_every_client(lab, exit_stack, server):
    run_serve(exit_stack, lab.nodes[server].daemon, 87, "--allow", "box")
    wait_for("the port is published", lambda: lab.ask("box", "proxy", server, 87))
    for client, method in CLIENTS:
        assert bool(lab.ask(client, method, server, 87)) == (client == "box"), (client, method)


@pytest.mark.parametrize("allowed", ["vpn", "box"])
def test_the_own_host_counts_as_its_node_in_an_allow_list(lab, exit_stack, allowed):
    port = 91 + (allowed == "vpn")
    run_serve(exit_stack, lab.nodes["vpn"].daemon, port, "--allow", allowed)
    for client, method in CLIENTS:
        assert bool(lab.ask(client, method, "vpn", port)) == (client == allowed), (client, method)


def test_any_reaches_only_published_ports(lab):
    for client in ("vpn", "box", "app"):
        assert lab.ask(client, "dial", "@any", PORTS["listen"]) == ("listen", client)
    with ThreadPoolExecutor(3) as pool:
        assert not any(pool.map(lambda client: lab.ask(client, "dial", "@any", PORTS["host"]), ("vpn", "box", "app")))


def test_connections_with_equal_ports_stay_apart(lab, exit_stack):
    connections = []
    for server in ("app", "app2"):
        connection = exit_stack.enter_context(lab.nodes["vpn"].ns.socket(socket.AF_INET, socket.SOCK_STREAM))
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        connection.bind(("", 20000))
        connection.connect((lab.nodes[server].addresses[0], 80))
        connections.append(connection)
    for connection, data in zip(connections, (b"first", b"second")):
        assert exchange(connection, data) == b"listen vpn\n" + data


def test_concurrent_connections_in_all_directions(lab):
    """The stack of vpn2 has the address of `vpn` as the local end of some flows, and the remote end of others."""
    cases = [("vpn", "plain", "vpn2", 80), ("vpn", "plain6", "vpn2", 80), ("box", "proxy", "vpn", PORTS["host"]),
             ("vpn", "plain", "app2", 80), ("vpn2", "plain", "vpn", 80), ("vpn2", "plain", "app", 80)] * 6
    with ThreadPoolExecutor(len(cases)) as pool:
        assert all(pool.map(lambda case: lab.ask(*case, size=200_000), cases))


def memory_limit_bytes():
    limits = [os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")]
    for line in Path("/proc/self/cgroup").read_text(encoding="utf-8").splitlines():
        group = Path(line.split(":", 2)[2].lstrip("/"))
        for ancestor in (group, *group.parents):
            for name in (f"{ancestor}/memory.max", f"memory/{ancestor}/memory.limit_in_bytes"):
                with contextlib.suppress(OSError, ValueError):
                    limits.append(int(Path("/sys/fs/cgroup", name).read_text(encoding="ascii")))
    return min(limits)


@pytest.mark.slow
@pytest.mark.parametrize("server", ["app2", "vpn2", "box2"])
def test_plain_tcp_reaches_a_limit_that_follows_memory(lab, exit_stack, server):
    """With 12 GiB, one peer gets about 3,100 connections to one port."""
    descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    exit_stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, descriptors)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors[1], descriptors[1]))
    limit = min(max(memory_limit_bytes() // (3 << 20), 1024), 4096)
    with contextlib.ExitStack() as stack:
        connections = []
        with pytest.raises(ConnectionResetError):
            while len(connections) < limit:
                connection = stack.enter_context(lab.connect("vpn", "plain", server, 80))
                assert connection.recv(100) == b"listen vpn\n", len(connections)
                connections.append(connection)
        assert 0.75 * limit < len(connections) < 0.77 * limit
        assert lab.ask("vpn", "plain", "app", 80) and lab.ask("box", "proxy", server, 80)
        for connection in connections:
            connection.sendall(b"x")
        assert all(connection.recv(1) == b"x" for connection in connections)
    wait_for("the connections have ended", lambda: lab.ask("vpn", "plain", server, 80))


def test_an_embedded_node_refuses_udp_and_why_explains_it(lab):
    vpn = lab.nodes["vpn"]
    for address in lab.nodes["app"].addresses:
        with vpn.ns.socket(family_of(address)) as udp, pytest.raises(ConnectionRefusedError):
            udp.settimeout(TIMEOUT)
            udp.connect((address, 80))
            udp.send(b"hello")
            udp.recv(1)
    assert "app is a program without an IP stack" in vpn.daemon.cli("why", "app")
    assert "without an IP stack" not in vpn.daemon.cli("why", "vpn2")


@pytest.mark.requires("wg", "wireguard-go")
def test_listeners_refuse_wireguard_clients(lab):
    ns = lab.world.peers[6].ns
    lab.nodes["phone"] = SimpleNamespace(ns=ns)
    config = lab.hub.cli("wg", "export", "phone")
    values = {key: value.split(", ") for key, value in re.findall(r"^(\w+) = (.*)", config, re.M)}
    with WireGuardGo(ns, lab.mesh.workdir, "phone") as phone:
        phone.load(re.sub(r"(?m)^(Address|DNS|MTU) .*", "", config))
        phone.up(values["Address"], values["AllowedIPs"], values["MTU"][0])
        for server in ("vpn2", "box2"):
            wait_for("the client is announced", lambda: can_ping(ns, lab.nodes[server].addresses[0]))
        assert lab.ask("phone", "plain", "vpn2", PORTS["host"]) and lab.ask("phone", "plain", "box2", PORTS["config"])
        for server in ("vpn2", "box2", "app2"):
            assert lab.ask("phone", "plain", server, PORTS["listen"]) is None, server
        assert lab.ask("phone", "plain", "vpn2", PORTS["config"]) is None
    del lab.nodes["phone"]
    assert "refuse WireGuard clients" in lab.nodes["vpn2"].daemon.cli("why", "vpn")
    assert "it refuses UDP, the system's ping, WireGuard clients" in lab.hub.cli("why", "app2")
    for client in ("phone", values["Address"][0].split("/")[0]):
        assert "listeners and embedded nodes refuse" in lab.hub.cli("why", client)
