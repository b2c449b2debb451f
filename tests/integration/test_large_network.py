"""Whatever works by name, Id, address or channel in a small network works at the first attempt in a large one.

Each test starts callers with `network.watch_limit = 0`, which know nothing but the hub.
"""
import contextlib
import itertools
import json
import os
import queue
import re
import socket
import subprocess
from types import SimpleNamespace

import pytest

from support.daemon import join, start_hub
from support.lab import World
from support.mesh import Mesh
from support.polling import TIMEOUT, wait_for
from support.probes import query_dns
from support.resolved import Resolved
from support.wireguard_go import WireGuardGo

NUMBERS = itertools.count()


def known(status):
    return {peer["name"] for peer in status["peers"]}


@pytest.fixture(scope="module")
def net(ginnel, module_workdir):
    hub = start_hub(ginnel, module_workdir, "hub")
    bob = join(hub, "bob")
    bob.run("config", "set", "network.watch_limit", "0")
    bob.up(wait_online=True)
    own = bob.status()["self"]
    return SimpleNamespace(hub=hub, bob=bob, id=own["id"], addresses=own["addresses"])


def enroll(net):
    node = join(net.hub, f"caller{next(NUMBERS)}")
    node.run("config", "set", "network.watch_limit", "0")
    return node


@pytest.fixture
def caller(net):
    node = enroll(net)
    node.up(wait_online=True)
    assert known(node.status()) == {"hub"}
    yield node
    node.stop()


def call_api(node, method, path, body=None):
    """Makes one attempt, whereas some commands retry."""
    content = json.dumps(body).encode() if body else b""
    with socket.socket(socket.AF_UNIX) as client, client.makefile("rb") as reader:
        client.settimeout(TIMEOUT)
        client.connect(os.path.join(node.dir, "ginnel.sock"))
        client.sendall(f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
                       f"Content-Length: {len(content)}\r\n\r\n".encode() + content)
        return reader.read().decode()


@pytest.mark.parametrize("method, path, body", [
    ("GET", "/v1/resolve/bob", None),
    ("GET", "/v1/resolve/{net.id}", None),
    ("GET", "/v1/resolve/{net.addresses[1]}", None),
    ("GET", "/v1/why/{net.addresses[0]}", None),
    ("GET", "/v1/members", None),
    ("GET", "/v1/members/bob", None),
    ("POST", "/v1/ping", {"peer": "bob", "count": 1}),
    ("POST", "/v1/wait", {"peer": "bob", "timeout": 0}),
    ("POST", "/v1/wait", {"for": "members=3", "timeout": 0}),
    ("POST", "/v1/policy/test", {"from": "hub", "to": "bob", "what": "tcp/22"}),
])
def test_local_api(net, caller, method, path, body):
    response = call_api(caller, method, path.format(net=net), body)
    assert response.startswith("HTTP/1.1 200") and '"error"' not in response, response
    assert "bob" in known(caller.status())


def test_absent_peer_is_reported(caller):
    assert "E_UNKNOWN_PEER" in call_api(caller, "GET", "/v1/why/nobody")


def test_only_listing_members_fetches_all(net, caller):
    assert "large network" in caller.run("peers")
    assert "bob" in caller.run("status", "bob")
    assert caller.status()["partial"]
    assert "incomplete" not in caller.run("members")
    assert "partial" not in caller.status()


def test_metadata_watch_by_address(net, caller):
    net.bob.run("metadata", "put", "--own", "load", "high")
    assert "high" in caller.run("metadata", "ls", "--watch", "-n", "1", "--node", net.addresses[0])


def test_following_events_fetches_all(caller, exit_stack):
    follower = exit_stack.enter_context(subprocess.Popen(caller.command("events", "--follow")))
    exit_stack.callback(follower.kill)
    wait_for("all members are known", lambda: "bob" in known(caller.status()))


@pytest.fixture(params=["embedded", "attached"])
def program(request, api, net):
    state = enroll(net)
    if request.param == "attached":
        state.up()
    with api.Node.attach(state.dir) if state.process else api.Node.open(dir=state.dir) as node:
        assert node.wait_online(TIMEOUT)
        assert [peer.name for peer in node.diagnostics().peers()] == ["hub"]
        yield node
    state.stop()


@pytest.fixture(scope="module")
def server(api, net):
    """A program on Bob."""
    with api.Node.attach(net.bob.dir) as node:
        received = queue.Queue()
        with node.on_message("news", received.put), node.gossip().on_query("who", lambda request: request.from_id):
            wait_for("the hub knows the subscription", lambda: subscribers_at_hub(api, net))
            yield SimpleNamespace(node=node, received=received)


def subscribers_at_hub(api, net):
    with api.Node.attach(net.hub.dir) as node:
        return node.diagnostics().subscribers("news")


def test_datagram(server, program):
    program.send_datagram("bob", "news", b"x")
    assert server.received.get(timeout=TIMEOUT).from_name == program.name


def test_subscribers(net, server, program):
    assert program.diagnostics().subscribers("news") == [net.id]
    assert len(program.diagnostics().peers()) == 2


def test_members(net, program):
    assert {member.name: member.id for member in program.gossip().members()}["bob"] == net.id


def test_member_watch(program):
    members = queue.Queue()
    with program.gossip().on_member(members.put):
        while members.get(timeout=TIMEOUT).name != "bob":
            pass


def test_query_and_its_author(server, program):
    result = program.gossip().query("who", timeout=TIMEOUT, max_responses=1)
    assert result.responses == {"bob": program.id.encode()}


# --- Packets and names


@pytest.fixture(scope="module")
def lab(ginnel):
    with contextlib.ExitStack() as stack:
        world = stack.enter_context(World(["open"] * 3))
        mesh = stack.enter_context(Mesh(ginnel, world))
        alice, bob, spare = mesh.peers
        spare.cli("leave")
        mesh.hubs[0].cli("nodes", "set", bob.name, "role=db")
        yield SimpleNamespace(mesh=mesh, hub=mesh.hubs[0], alice=alice, bob=bob, spare=spare, numbers=itertools.count())


@pytest.fixture
def start_alice(lab):
    """Replaces the node on Alice's host with a new one, which knows only the hub."""
    alice = lab.alice

    def start(*options):
        alice.cli("leave")
        alice.name = f"alice{next(lab.numbers)}"
        alice.dir = os.path.join(lab.mesh.workdir, alice.name)
        alice.cli("join", "--token-file", lab.mesh.token_file(alice.name), "--name", alice.name, *options)
        alice.cli("config", "set", "network.watch_limit", "0")
        alice.up()
        alice.cli("wait", "--timeout", str(TIMEOUT))
        assert known(alice.status()) == {lab.hub.name}
        return alice
    return start


def ping_once(ns, address):
    command = ns.command("ping", "-c", "1", "-W", str(TIMEOUT), address)
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


def apply_policy(lab, destination):
    lab.hub.cli("policy", "apply", "-", "--confirm", text=(
        f'dns.aliases.db = "{lab.bob.name}"\n[[allow]]\nfrom = ["*"]\nto = ["{destination}"]\nwhat = ["*"]\n'))


@pytest.mark.netns
@pytest.mark.parametrize("family", [0, 1])
def test_first_packet_is_judged_by_the_tags_of_its_destination(lab, start_alice, family):
    apply_policy(lab, "role=db")
    assert "1 received" in ping_once(start_alice().ns, lab.bob.addresses[family])


@pytest.mark.netns
def test_first_packet_gets_the_usual_errors(lab, start_alice):
    apply_policy(lab, "role=web")
    alice = start_alice()
    assert "Packet filtered" in ping_once(alice.ns, lab.bob.addresses[0])
    assert alice.path_kind(lab.bob) == "none", "the packet must not have been sent"
    assert "Unreachable" in ping_once(alice.ns, "10.66.255.254")


@pytest.mark.netns
def test_hosts_file_is_reported_as_partial(lab, start_alice):
    alice = start_alice()
    assert "need systemd-resolved" in alice.cli("status", "--check")
    alice.cli("wait", "--peer", lab.bob.name, "--timeout", str(TIMEOUT))
    with open(alice.hosts, encoding="ascii") as hosts:
        assert lab.bob.addresses[0] in hosts.read()


@pytest.mark.netns
@pytest.mark.parametrize("host", ["{bob.name}", "db", "{bob.addresses[0]}"])
def test_userspace_connection(lab, start_alice, host):
    apply_policy(lab, "*")
    alice = start_alice("--no-tun")
    with lab.bob.ns.entered(), socket.create_server(("0.0.0.0", 0)) as listener:
        port = str(listener.getsockname()[1])
        listener.settimeout(TIMEOUT)
        with alice.start("nc", host.format(bob=lab.bob), port, stdin=subprocess.DEVNULL) as client:
            listener.accept()[0].close()
            client.wait(TIMEOUT)


@pytest.mark.netns
@pytest.mark.parametrize("name", ["{bob.name}", "db.lab.ginnel.internal", "{bob.addresses[0]}", "{bob.addresses[1]}"])
def test_resolver(lab, start_alice, exit_stack, monkeypatch, name):
    apply_policy(lab, "*")
    alice = lab.alice
    host = Resolved(exit_stack, alice.ns, "", "wan")
    monkeypatch.setattr(alice, "command", lambda *arguments: host.command(alice.binary, "--dir", alice.dir, *arguments))
    start_alice()
    exit_stack.callback(alice.stop)
    wait_for("names are published", lambda: host.run("getent", "hosts", f"{alice.name}.lab.ginnel.internal", check=False))
    assert lab.bob.name in host.run("getent", "hosts", name.format(bob=lab.bob))


@pytest.mark.netns
@pytest.mark.requires("wg", "wireguard-go")
@pytest.mark.parametrize("first", ["packet", "query"])
def test_wireguard_client(lab, start_alice, exit_stack, first):
    apply_policy(lab, "*")
    alice = start_alice()
    config = lab.hub.cli("wg", "export", f"phone-{first}", "--via", alice.name)
    values = {key: value.split(", ") for key, value in re.findall(r"^(\w+) = (.*)", config, re.M)}
    phone = exit_stack.enter_context(WireGuardGo(lab.spare.ns, lab.mesh.workdir, first))
    phone.load(re.sub(r"(?m)^(Address|DNS|MTU) .*", "", config))
    phone.up(values["Address"], values["AllowedIPs"])
    wait_for("the gateway answers", lambda: query_dns(lab.spare.ns, alice.addresses[0], f"{alice.name}.lab.ginnel.internal"))
    wait_for("Bob knows the client", lambda: f"phone-{first}" in known(lab.bob.status()))
    assert lab.bob.name not in known(alice.status())
    if first == "query":
        assert lab.bob.addresses[0] in query_dns(lab.spare.ns, alice.addresses[0], f"{lab.bob.name}.lab.ginnel.internal")
    assert "1 received" in ping_once(lab.spare.ns, lab.bob.addresses[0])
