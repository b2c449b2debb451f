"""Userspace networking, the proxy, `ginnel nc` and [ports], behind real NATs.

    box, twin  have neither capabilities nor a TUN device
    office     has a TUN device, and routes to its LAN, where the printer runs no Ginnel
    hub        is also the exit node and the gateway of a WireGuard client

The guide docs/guides/no-root.md covers ssh.
"""
import contextlib
import http.server
import os
import random
import re
import shutil
import signal
import socket
import socketserver
import struct
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest

from support.lab import World
from support.mesh import Mesh, Node, NodeFailed
from support.polling import TIMEOUT, wait_for
from support.probes import can_ping, family_of, route_states
from support.wireguard_go import WireGuardGo

pytestmark = [pytest.mark.netns, pytest.mark.requires("curl", "pgrep", "setpriv")]

LAN, PRINTER = "192.168.10.0/24", "192.168.10.1"
WEB, ECHO, SPARE, PROXY = 8000, 8001, 8002, 1080
SERVED = f"{WEB},{ECHO},80 to {SPARE}"
SOCKS = ("--proxy", f"socks5h://127.0.0.1:{PROXY}")
CONNECT = ("--proxytunnel", "--proxy", f"http://127.0.0.1:{PROXY}")


class RootlessNode(Node):
    def command(self, *arguments):
        return self.ns.command("setpriv", "--bounding-set=-all", "--inh-caps=-all",
                               self.binary, "--dir", self.dir, *arguments, hosts=self.hosts)


class AmbientNode(Node):
    """Gets its capabilities in the same way as the service."""

    def command(self, *arguments):
        return self.ns.command("setpriv", "--securebits=+noroot", "--inh-caps=+net_admin", "--ambient-caps=+net_admin",
                               self.binary, "--dir", self.dir, *arguments, hosts=self.hosts)


class Server(socketserver.ThreadingTCPServer):
    address_family, daemon_threads, request_queue_size = socket.AF_INET6, True, 128


class Echo(socketserver.StreamRequestHandler):
    """Responds only after the end of the input, so it depends on half-close."""

    def handle(self):
        with contextlib.suppress(ConnectionError):
            self.wfile.write(self.rfile.read())


class Greeting(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\n{self.server.name}".encode())


def start_servers(stack, ns, name, address="::"):
    for port, handler in ((WEB, Greeting), (ECHO, Echo)):
        with ns.entered():
            server = stack.enter_context(Server((address, port), handler))
        server.name = name
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        stack.callback(server.shutdown)


def start_dnsmasq(stack, ns, *options):
    command = ns.command("dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", *options)
    stack.callback(stack.enter_context(subprocess.Popen(command)).terminate)


def configure(node, key, value):
    node.cli("config", "set", key, value)
    node.cli("config", "reload")


def curl(node, host, *options, port=WEB):
    """Returns the body or the error message."""
    command = node.ns.command("curl", "-sSg", "-m", "30", *options, f"http://{host}:{port}/", hosts=node.hosts)
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env={"PATH": os.environ["PATH"]}, check=False).stdout


def connect(ns, address, port):
    with ns.entered():
        return socket.create_connection((address, port), TIMEOUT)


def connect_by_proxy(node, host, port):
    client = connect(node.ns, "127.0.0.1", PROXY)
    client.sendall(f"CONNECT {host}:{port} HTTP/1.1\r\n\r\n".encode())
    success = b"HTTP/1.1 200 OK\r\n\r\n"
    assert client.recv(len(success)) == success
    return client


def echoes(client, size=1000):
    data = os.urandom(size)
    with client, client.makefile("rb") as reader:
        client.sendall(data)
        client.shutdown(socket.SHUT_WR)
        return reader.read() == data


def nc_error(node, host, port):
    try:
        node.cli("nc", host, str(port))
    except NodeFailed as error:
        return re.search(r"\[(E_\w+)\]", str(error))[1]
    return None


@contextlib.contextmanager
def accepted_route(node, router, subnet):
    router.cli("route", "add", subnet)
    node.cli("route", "accept", subnet, "--via", router.name)
    wait_for("the route is active", lambda: route_states(node, subnet) == {router.name: "active"})
    yield
    node.cli("route", "rm", subnet)


def listen(ns, address="::", port=SPARE):
    with ns.entered():
        listener = socket.create_server((address, port), family=family_of(address), dualstack_ipv6=address == "::")
    listener.settimeout(TIMEOUT)
    return listener


def accept(listener):
    server = listener.accept()[0]
    server.settimeout(TIMEOUT)
    return server


def uses_stream(server):
    """On a node with a TUN device, connections that arrive over a stream have their own source ports."""
    return 16384 <= server.getpeername()[1] < 32768


def assert_reset(*sockets):
    for end in sockets:
        with pytest.raises(ConnectionResetError):
            end.recv(1)


@contextlib.contextmanager
def only_rule(node, source, destination, service):
    path = os.path.join(node.dir, "ginnel.toml")
    size = os.path.getsize(path)
    with open(path, "a", encoding="ascii") as file:
        file.write(f"[[allow]]\nfrom = ['{source}']\nto = ['{destination}']\nwhat = ['{service}']\n")
    try:
        node.cli("config", "reload")
        yield
    finally:
        os.truncate(path, size)
        node.cli("config", "reload")


def stack_pid(node):
    """Returns the process that runs the node's userspace stack, or None."""
    command = ["pgrep", "-x", "-P", str(node.process.pid), "ginnel-tcp"]
    return int(subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout or 0) or None


def process_status(pid):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return dict(re.findall(r"(\w+):\t(\S+)", Path(f"/proc/{pid}/status").read_text(encoding="ascii")))
    return {}


@pytest.fixture(scope="module")
def lab(ginnel):
    with World(["portrestricted"] * 4, hubs=2) as world, Mesh(ginnel, world, peers=False) as mesh, \
            contextlib.ExitStack() as stack:
        token = mesh.token_file("nodes", "--uses", "3")
        for host, name in zip(world.peers, ("office", "box", "twin")):
            node = (Node if name == "office" else RootlessNode)(ginnel, host.ns, mesh.workdir, name)
            mesh.peers.append(node)
            node.cli("join", "--token-file", token, "--name", name)
            node.cli("config", "set", "proxy.listen", str(PROXY))
            if name == "office":
                start_servers(stack, node.ns, name)
            else:
                node.cli("config", "set", "ports.serve", SERVED)
                start_servers(stack, node.ns, name, "::ffff:127.0.0.1")
            node.up()
        office, box, twin = mesh.peers
        for a, b in ((office, box), (box, office), (box, twin), (twin, box)):
            a.cli("wait", "--peer", b.name)
        start_servers(stack, world.sites[0].edge, "printer")
        assert "ginnel" not in box.ns.run("ip", "link")
        yield SimpleNamespace(world=world, mesh=mesh, hub=mesh.hubs[0], office=office, box=box, twin=twin)


def test_served_ports_reach_localhost(lab):
    assert curl(lab.office, "box") == "box"
    for address in lab.box.addresses:
        assert echoes(connect(lab.office.ns, address, ECHO), 1 << 20)
        wait_for("the node answers ping", lambda: can_ping(lab.office.ns, address))


def test_other_ports_are_refused(lab):
    for address in lab.box.addresses:
        with pytest.raises(ConnectionRefusedError):
            connect(lab.office.ns, address, PROXY)  # although it is open on localhost
        with lab.office.ns.socket(family_of(address)) as udp, pytest.raises(ConnectionRefusedError):
            udp.settimeout(1)
            udp.connect((address, WEB))
            for _ in range(TIMEOUT):
                udp.send(b"hello")
                with contextlib.suppress(TimeoutError):
                    udp.recv(1)
    with pytest.raises(ConnectionResetError), connect(lab.office.ns, lab.box.addresses[0], 80) as client:
        client.recv(1)  # served, but the target is not running


def test_why_explains_the_missing_device(lab):
    wait_for("the tag arrives", lambda: "box has no TUN device" in lab.office.cli("why", "box"))
    report = lab.box.cli("why", "office")
    assert "this node has no TUN device" in report and "office has no" not in report


@pytest.mark.parametrize("proxy", [SOCKS, CONNECT], ids=["socks", "connect"])
def test_proxy_reaches_members(lab, proxy):
    v4, v6 = lab.office.addresses
    for host in ("office", "Office.lab.ginnel.internal", v4, f"[{v6}]"):
        assert curl(lab.box, host, *proxy) == "office"
    for node, name in ((lab.box, "twin"), (lab.box, "box"), (lab.office, "box"), (lab.office, "office")):
        assert curl(node, name, *proxy) == name


def test_concurrent_transfers(lab):
    def transfer(host):
        return echoes(connect_by_proxy(lab.box, host, ECHO), 200_000)
    with ThreadPoolExecutor(8) as pool:
        assert all(pool.map(transfer, ["office", "twin"] * 8))


def test_reset_is_not_turned_into_end_of_file(lab):
    listener = listen(lab.twin.ns, "127.0.0.1")
    with listener, connect_by_proxy(lab.box, "twin", 80) as client:
        with listener.accept()[0] as server:
            server.sendall(b"x")
            server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        assert client.recv(1) == b"x"
        with pytest.raises(ConnectionResetError):
            client.recv(1)


def test_nc_accepts_ids(lab):
    for peer in (lab.office, lab.box):
        assert lab.box.cli("nc", peer.json("status")["self"]["id"], str(ECHO), text="hello") == "hello"


def test_nc(lab):
    text = os.urandom(200_000).hex()
    for node, peer in ((lab.box, "office"), (lab.office, "box")):
        assert node.cli("nc", peer, str(ECHO), text=text) == text
        assert nc_error(node, peer, 9) == "E_REFUSED"
        for outside in ("127.0.0.1", "::1", "0.0.0.0", PRINTER):
            assert nc_error(node, outside, ECHO) == "E_UNREACHABLE", (node.name, outside)
    assert nc_error(lab.box, "nobody", ECHO) == "E_UNKNOWN_PEER"


def test_nc_keeps_sending_after_the_server_half_closes(lab):
    listener = listen(lab.office.ns)
    with listener, lab.box.start("nc", "office", str(SPARE), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as nc, \
            listener.accept()[0] as server, server.makefile("rb") as reader:
        server.settimeout(TIMEOUT)
        server.shutdown(socket.SHUT_WR)
        assert nc.stdout.read() == b""
        nc.communicate(b"late", TIMEOUT)
        assert (nc.returncode, reader.read()) == (0, b"late")


@pytest.mark.parametrize("is_reset", [False, True])
def test_nc_reports_a_reset_after_the_end_of_its_input(lab, is_reset):
    for node, peer in ((lab.box, lab.office), (lab.office, lab.hub)):
        with listen(peer.ns) as listener, \
                node.start("nc", peer.name, str(SPARE), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as nc:
            with accept(listener) as server:
                assert server.recv(1) == b""
                server.sendall(b"part")
                assert nc.stdout.read(4) == b"part"
                server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", is_reset, 0))
            assert (nc.wait(TIMEOUT) != 0) == is_reset, node.name


def test_serve_does_not_expose_the_proxy(lab):
    with pytest.raises(NodeFailed, match="no authentication"):
        lab.office.cli("serve", str(PROXY))


def test_proxy_serves_only_loopback_clients(lab):
    with lab.office.ns.socket(socket.AF_INET, socket.SOCK_STREAM) as client:
        client.settimeout(TIMEOUT)
        client.bind((lab.office.addresses[0], 0))
        client.connect(("127.0.0.1", PROXY))
        with contextlib.suppress(ConnectionError):
            client.sendall(b"\5\1\0")
            assert client.recv(2) == b""


def test_access_rules_apply_in_both_directions(lab, exit_stack):
    exit_stack.enter_context(only_rule(lab.box, "office", "box", f"tcp/{WEB}"))
    wait_for("outbound is denied", lambda: nc_error(lab.box, "office", ECHO) == "E_DENIED")
    assert "403" in curl(lab.twin, "box", *CONNECT)
    with pytest.raises(OSError, match="No route to host"):
        connect(lab.office.ns, lab.box.addresses[0], ECHO)
    assert curl(lab.office, "box") == "box"


def test_stream_has_the_source_address_of_its_node(lab):
    for source, destination, host in zip(lab.box.addresses, lab.office.addresses, ("{}", "[{}]")):
        with listen(lab.office.ns, destination) as listener, \
                connect_by_proxy(lab.box, host.format(destination), SPARE), accept(listener) as server:
            assert uses_stream(server) and server.getpeername()[0] == source


def test_stream_does_not_reach_loopback_services(lab):
    for node in (lab.office, lab.twin):
        with listen(node.ns, "127.0.0.1"), listen(node.ns, "::1"):
            for address in node.addresses:
                assert nc_error(lab.box, address, SPARE) == "E_REFUSED"


@pytest.mark.parametrize("hook, action, port, error", [
    ("filter hook input", "reject with tcp reset", ECHO, "E_REFUSED"),
    ("filter hook input", "reject with icmpx admin-prohibited", ECHO, "E_DENIED"),
    ("nat hook prerouting", f"redirect to :{ECHO}", 9, None)])
def test_stream_passes_the_host_firewall(lab, exit_stack, hook, action, port, error):
    rules = "".join(f"iifname ginnel0 {family} saddr {address} tcp dport {port} {action}\n"
                    for family, address in zip(("ip", "ip6"), lab.box.addresses))
    lab.office.ns.run("nft", "-f", "-", text=f"table inet own {{\nchain c {{\ntype {hook} priority 0\n{rules}}}\n}}\n")
    exit_stack.callback(lab.office.ns.run, "nft", "delete table inet own")
    for address in lab.office.addresses:
        assert nc_error(lab.box, address, port) == error
        assert nc_error(lab.twin, address, port) == (None if error else "E_REFUSED")


@pytest.mark.parametrize("enforcer", ["box", "office"])
def test_changed_rules_reset_only_the_streams_that_they_deny(lab, enforcer):
    node = lab.mesh.node(enforcer)
    allowed = connect_by_proxy(lab.box, "office", ECHO)
    with listen(lab.office.ns) as listener, connect_by_proxy(lab.box, "office", SPARE) as client, \
            accept(listener) as server, only_rule(node, "box", "office", f"tcp/{ECHO}"):
        assert_reset(client, server)
        assert nc_error(lab.box, "office", SPARE) == "E_DENIED"
        assert echoes(allowed)
    with only_rule(node, "box", "office", "channel/*"):
        assert nc_error(lab.box, "office", ECHO) == "E_DENIED"


def test_streams_deliver_everything_or_reset(lab):
    """Either end sends a random amount, and then closes or aborts."""
    def finish(sender, data, aborts):
        with sender:
            sender.sendall(data)
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", aborts, 0))

    rng = random.Random(1)
    for node, port in ((lab.office, SPARE), (lab.twin, 80)):
        with listen(node.ns) as listener, ThreadPoolExecutor(1) as pool:
            for _ in range(40):
                sender, receiver = rng.sample([connect_by_proxy(lab.box, node.name, port), accept(listener)], 2)
                data, aborts = rng.randbytes(rng.randrange(1 << rng.randrange(23))), rng.random() < 0.4
                if rng.random() < 0.3:
                    receiver.shutdown(socket.SHUT_WR)
                sending = pool.submit(finish, sender, data, aborts)
                received = bytearray()
                with receiver, pytest.raises(ConnectionResetError) if aborts else contextlib.nullcontext():
                    while chunk := receiver.recv(1 << 16):
                        received += chunk
                sending.result()
                assert data.startswith(received) and (aborts or len(received) == len(data))


def test_many_connections_all_use_streams(lab, exit_stack):
    listener = exit_stack.enter_context(listen(lab.office.ns))
    for _ in range(200):
        exit_stack.enter_context(connect_by_proxy(lab.box, "office", SPARE))
        assert uses_stream(exit_stack.enter_context(accept(listener)))


def test_streams_of_a_restarted_peer_are_reset(lab):
    with listen(lab.office.ns) as listener, connect_by_proxy(lab.twin, "office", SPARE), accept(listener) as server, \
            connect_by_proxy(lab.box, "twin", ECHO) as client:
        lab.twin.kill()
        lab.twin.up()
        assert_reset(server, client)
    for node in (lab.office, lab.box):
        wait_for("the node is back", lambda: curl(node, "twin", *SOCKS) == "twin")


@pytest.mark.requires("dnsmasq")
def test_proxy_reaches_routes_and_their_names(lab, exit_stack):
    start_dnsmasq(exit_stack, lab.world.sites[0].edge, "--local=/corp.example/",
                  f"--host-record=printer.corp.example,{PRINTER}", "--cname=lp.corp.example,printer.corp.example",
                  f"--host-record=six.corp.example,{lab.office.addresses[1]}")
    settings = os.path.join(lab.mesh.workdir, "policy.toml")
    with open(settings, "w", encoding="ascii") as file:
        file.write(f"allow = 'all'\n[dns.split]\n'corp.example' = ['{PRINTER}']\n[dns.records]\nlaser = ['{PRINTER}']\n"
                   "[dns.aliases]\nwiki = 'office'\n")
    lab.hub.cli("policy", "apply", settings, "--confirm")
    with accepted_route(lab.box, lab.office, LAN):
        for host in (PRINTER, "laser", "LP.corp.example"):
            wait_for(host, lambda: curl(lab.box, host, *SOCKS) == "printer")
        for host in ("wiki", "six.corp.example"):
            assert curl(lab.box, host, *SOCKS) == "office"
        assert nc_error(lab.box, "missing.corp.example", ECHO) == "E_UNKNOWN_PEER"
        assert f"route {LAN} via office: active" in lab.box.cli("why", PRINTER)
    wait_for("the route is gone", lambda: nc_error(lab.box, PRINTER, ECHO) == "E_UNREACHABLE")
    with pytest.raises(NodeFailed, match=f"no active route leads to its resolver {PRINTER}"):
        lab.box.cli("nc", "printer.corp.example", str(ECHO))
    with pytest.raises(NodeFailed, match="E_NO_TUN"):
        lab.box.cli("route", "add", "192.168.11.0/24")


@pytest.mark.requires("dnsmasq")
def test_proxy_uses_an_exit_node_and_its_resolver(lab, exit_stack):
    web = lab.world.hubs[1]
    start_servers(exit_stack, web.ns, "internet")
    start_dnsmasq(exit_stack, lab.hub.ns, f"--host-record=www.example,{web.addresses[0]}")
    lab.hub.ns.run("nsenter", "-m", "-t", str(lab.hub.process.pid),
                   "mount", "--bind", lab.hub.hosts, "/etc/resolv.conf")  # no nameserver, so 127.0.0.1 is used
    with accepted_route(lab.box, lab.hub, "0.0.0.0/0"):
        wait_for("the site loads", lambda: curl(lab.box, "www.example", *CONNECT) == "internet")
        assert lab.box.status()["exit"]["state"] == "proxy-only"


@pytest.mark.requires("wg", "wireguard-go")
def test_wireguard_client(lab):
    ns = lab.world.peers[3].ns
    config = lab.hub.cli("wg", "export", "phone")
    values = {key: value.split(", ") for key, value in re.findall(r"^(\w+) = (.*)", config, re.M)}
    with WireGuardGo(ns, lab.mesh.workdir, "phone") as phone:
        phone.load(re.sub(r"(?m)^(Address|DNS|MTU) .*", "", config))
        phone.up(values["Address"], values["AllowedIPs"], values["MTU"][0])
        wait_for("the client is announced", lambda: can_ping(ns, lab.box.addresses[0]))
        assert echoes(connect(ns, lab.box.addresses[0], ECHO), 100_000)


def test_ports_are_reloaded_without_breaking_connections(lab):
    def forwarded():
        return curl(lab.office, "127.0.0.1", port=9000)

    configure(lab.office, "ports.forward", f"9000 to box:{WEB}")
    wait_for("the forward works", lambda: forwarded() == "box")
    configure(lab.office, "ports.forward", f"9000 to twin:{WEB}")
    wait_for("the forward has moved", lambda: forwarded() == "twin")
    established = connect_by_proxy(lab.box, "twin", ECHO)
    wait_for("the server is connected", lambda: f"127.0.0.1:{ECHO}" in lab.twin.ns.run("ss", "-tn"))
    configure(lab.twin, "ports.serve", "[]")
    wait_for("TCP is refused", lambda: nc_error(lab.box, "twin", ECHO) == "E_REFUSED")
    wait_for("streams are refused", lambda: forwarded() != "twin" and "E_NOT_SERVED" in lab.office.tail())
    assert echoes(established)
    configure(lab.twin, "ports.serve", SERVED)
    wait_for("the port is served again", lambda: forwarded() == "twin")
    configure(lab.office, "ports.forward", "[]")
    wait_for("the port is closed", lambda: ":9000" not in lab.office.ns.run("ss", "-tln"))


def test_bind_address_changes_with_one_reload(lab):
    for address in ("127.0.0.1", "0.0.0.0", "127.0.0.1"):
        configure(lab.office, "ports.forward", f"{address}:9000 to box:{WEB}")
        assert f"{address}:9000" in lab.office.ns.run("ss", "-tln")
        wait_for("the forward works", lambda: curl(lab.office, "127.0.0.1", port=9000) == "box")
    configure(lab.office, "ports.forward", "[]")


def test_route_commands_report_changes(lab):
    subnets = ("172.29.1.0/24", "172.29.2.0/24")
    for node, verb, *options in ((lab.office, "add"), (lab.box, "accept", "--via", "office")):
        changes = [node.json("route", verb, subnet, *options)["changed"] for subnet in subnets * 2]
        assert changes == [True, True, False, False]
        for subnet in subnets:
            assert node.json("route", "rm", subnet)["changed"]


def test_busy_port_is_reported(lab):
    with listen(lab.twin.ns, port=0) as busy:
        configure(lab.twin, "proxy.listen", str(busy.getsockname()[1]))
        wait_for("the problem is reported", lambda: "E_PORT_BUSY" in lab.twin.cli("status", "--json"))
    configure(lab.twin, "proxy.listen", str(PROXY))
    wait_for("the problem clears", lambda: "E_PORT_BUSY" not in lab.twin.cli("status", "--json"))
    assert curl(lab.twin, "box", *SOCKS) == "box"


@pytest.mark.parametrize("kind", [Node, AmbientNode])
def test_life_of_the_stack_process(lab, exit_stack, kind):
    name = kind.__name__.lower()
    binary = shutil.copy(lab.box.binary, os.path.join(lab.mesh.workdir, name + ".bin"))
    node = kind(binary, lab.world.peers[3].ns, lab.mesh.workdir, name)
    lab.mesh.peers.append(node)
    exit_stack.callback(node.stop)
    node.environment["SECRET"] = "hunter2"
    node.cli("join", "--token-file", lab.mesh.token_file(name), "--name", name, "--no-tun")
    node.up()
    node.cli("wait", "--peer", "office")
    assert stack_pid(node) is None

    os.remove(binary)  # an upgrade
    shutil.copy("/bin/false", binary)
    wait_for("the node answers ping", lambda: can_ping(lab.office.ns, node.addresses[0]))
    pid = stack_pid(node)
    status = process_status(pid)
    assert int(process_status(node.process.pid)["CapEff"], 16) != 0
    assert [int(status[key], 16) for key in ("CapInh", "CapPrm", "CapEff", "CapAmb")] == [0] * 4
    assert (status["NoNewPrivs"], status["Seccomp"]) == ("1", "2")
    assert b"hunter2" not in Path(f"/proc/{pid}/environ").read_bytes()
    descriptors = {os.readlink(path) for path in Path(f"/proc/{pid}/fd").iterdir()}
    assert sorted(target.split(":")[0] for target in descriptors) == ["pipe", "socket", "socket"]

    os.kill(pid, signal.SIGSTOP)
    node.kill()
    wait_for("the stack ends with its parent", lambda: process_status(pid).get("State", "Z") == "Z")


@pytest.mark.parametrize("victim, destination", [("box", PRINTER), ("office", "office"), ("office", "box")])
def test_death_of_the_stack_resets_its_connections(lab, exit_stack, victim, destination):
    node = lab.mesh.node(victim)
    if destination == PRINTER:
        exit_stack.enter_context(accepted_route(lab.box, lab.office, LAN))
    listener = exit_stack.enter_context(listen(lab.world.sites[0].edge if destination == PRINTER else lab.mesh.node(destination).ns))

    def open_connection():
        client = (connect(lab.office.ns, lab.box.addresses[0], 80) if destination == "box"
                  else connect_by_proxy(lab.box, destination, SPARE))
        return exit_stack.enter_context(client), exit_stack.enter_context(accept(listener))

    def send_until_reset(sender):
        with pytest.raises(ConnectionResetError):
            while True:
                sender.sendall(bytes(1 << 16))

    def receive_until_reset(receiver):
        with pytest.raises(ConnectionResetError):
            # The router's NAT may discard the new stack's probe. Then only a segment of this end elicits the reset.
            if destination == PRINTER and receiver in (idle[1], upload[1]):
                receiver.sendall(b"x")
            while receiver.recv(1 << 16):
                assert receiver not in idle

    idle, upload, download = open_connection(), open_connection(), open_connection()
    senders, receivers = zip(upload, reversed(download))
    pid = stack_pid(node)
    with ThreadPoolExecutor(2) as pool:
        sending = pool.map(send_until_reset, senders)
        assert all(receiver.recv(1) for receiver in receivers)
        os.kill(pid, signal.SIGKILL)
        for receiver in receivers + idle:
            receive_until_reset(receiver)
        list(sending)

    client, server = open_connection()
    client.sendall(b"x")
    assert server.recv(1) == b"x"
    assert stack_pid(node) != pid and not process_status(pid)
    wait_for("the failure is logged", lambda: "exit status 137" in node.tail())


def test_revocation_resets_streams(lab):
    node = RootlessNode(lab.box.binary, lab.world.peers[3].ns, lab.mesh.workdir, "thief")
    lab.mesh.peers.append(node)
    node.cli("join", "--token-file", lab.mesh.token_file("thief"), "--name", node.name)
    node.cli("config", "set", "proxy.listen", str(PROXY))
    node.up()
    node.cli("wait", "--peer", "office")
    with listen(lab.office.ns) as listener, connect_by_proxy(node, "office", SPARE), accept(listener) as server:
        lab.hub.cli("revoke", node.name)
        assert_reset(server)


def test_daemon_stops_with_open_connections(lab):
    with connect_by_proxy(lab.twin, "box", ECHO) as client:
        lab.twin.stop()
        assert lab.twin.process.returncode == 0
        with pytest.raises(ConnectionResetError):
            client.recv(1)
