"""Nodes recover when a hub changes its address or dies. All nodes share one Ethernet segment."""
import os
import signal
import subprocess
import time

import pytest

from support import state_db
from support.mesh import PORT, Node
from support.netns import Namespace, call, terminate_processes

pytestmark = pytest.mark.netns

TIMEOUT = 60  # seconds; allows for a loaded host
HUB_NAME = f"hub.lab:{PORT}"
MESSAGES = 40


class Segment:
    """Nodes with one address each, 10.99.0.N, on a switch."""

    def __init__(self, program, directory, names):
        prefix = f"gv{os.getpid()}-"
        self.switch = Namespace(prefix + "switch")
        self.nodes = [Node(program, Namespace(prefix + name), directory, name) for name in names]

    def __enter__(self):
        call("ip", "netns", "add", self.switch.name)
        self.switch.ip(["link add name bridge type bridge", "link set bridge up"])
        for number, node in enumerate(self.nodes, 1):
            call("ip", "netns", "add", node.ns.name)
            call("ip", "link", "add", f"port{number}", "netns", self.switch.name, "type", "veth",
                 "peer", "name", "eth0", "netns", node.ns.name)
            self.switch.ip([f"link set port{number} master bridge", f"link set port{number} up"])
            node.ns.ip(["link set lo up", "link set eth0 up"])
            node.address = ""
            set_address(node, f"10.99.0.{number}")
        return self

    def __exit__(self, *_):
        for node in self.nodes:
            if node.process and node.process.poll() is None:
                node.process.send_signal(signal.SIGCONT)
        namespaces = [node.ns for node in self.nodes] + [self.switch]
        terminate_processes(namespaces)
        for ns in namespaces:
            call("ip", "netns", "del", ns.name, check=False)


def set_address(node, address):
    if node.address:
        node.ns.ip([f"address del {node.address}/24 dev eth0"])
    node.ns.ip([f"address add {address}/24 dev eth0"])
    node.address = address


def write_hosts_files(nodes, names):
    for node in nodes:
        with open(node.hosts, "w", encoding="ascii") as file:
            file.write("127.0.0.1 localhost\n")
            file.writelines(f"{address} {name}\n" for name, address in names.items())


def time_until(condition):
    """Returns the seconds until the condition holds, or None on timeout."""
    start = time.monotonic()
    while time.monotonic() - start < TIMEOUT:
        if condition():
            return time.monotonic() - start
        time.sleep(0.05)
    return None


def hubs_of(node):
    return node.json("hubs")["hubs"]


def is_registered(node, address=""):
    return any(hub["state"] == "online" and hub["endpoint"].startswith(address)
               for hub in hubs_of(node))


def make_hub(hub, public):
    hub.cli("init", "--hub", "--name", hub.name, "--listen", str(PORT), "--public", public)
    hub.cli("config", "set", "tun.enable", "no")
    hub.up()


def join(hub, *nodes):
    for node in nodes:
        node.cli("join", "--token-file", "-", "--name", node.name, "--no-tun",
                 text=hub.cli("invite"))
        node.up()


def restart_at(hub, address):
    """Also deletes the hub's peer cache, so that the nodes have to find the hub rather than the reverse."""
    hub.stop()
    state_db.delete(hub.dir, "registration/*")
    set_address(hub, address)
    hub.up()


def test_node_follows_dns_change(ginnel, workdir):
    with Segment(ginnel, workdir, ["hub-a", "alice"]) as segment:
        hub, alice = segment.nodes
        write_hosts_files(segment.nodes, {"hub.lab": hub.address})
        make_hub(hub, HUB_NAME)
        join(hub, alice)
        assert HUB_NAME in alice.cli("config", "get", "network.hubs"), "the hub's DNS name must be stored"
        assert time_until(lambda: is_registered(alice, hub.address)) is not None
        restart_at(hub, "10.99.0.11")
        write_hosts_files(segment.nodes, {"hub.lab": hub.address})
        elapsed = time_until(lambda: is_registered(alice, hub.address))
        assert elapsed is not None, "alice did not follow the DNS change"
        assert "moved from 10.99.0.1:" in alice.cli("hubs")


def test_nodes_and_tokens_know_the_dns_name_of_every_hub(ginnel, workdir):
    with Segment(ginnel, workdir, ["hub-a", "hub-b", "alice", "bob"]) as segment:
        hub_a, hub_b, alice, bob = segment.nodes
        write_hosts_files(segment.nodes, {"hub.lab": hub_b.address})
        make_hub(hub_a, f"{hub_a.address}:{PORT}")
        join(hub_a, alice)
        hub_b.cli("join", "--token-file", "-", "--name", "hub-b", "--no-tun", "--hub", "--listen", str(PORT),
                  "--public", HUB_NAME, text=hub_a.cli("invite", "--hub", "--name", "hub-b"))
        hub_b.up()
        assert time_until(lambda: is_registered(alice, hub_b.address)) is not None
        token = hub_a.cli("invite")
        hub_a.kill()
        write_hosts_files(segment.nodes, {"hub.lab": "10.99.0.12"})
        restart_at(hub_b, "10.99.0.12")
        assert time_until(lambda: is_registered(alice, hub_b.address)) is not None
        bob.cli("join", "--token-file", "-", "--name", "bob", "--no-tun", text=token)


def test_nodes_learn_new_address_from_peers(ginnel, workdir):
    with Segment(ginnel, workdir, ["hub-a", "alice", "bob", "carol"]) as segment:
        hub, alice, bob, carol = segment.nodes
        make_hub(hub, f"{hub.address}:{PORT}")
        join(hub, alice, bob, carol)
        for node in (alice, carol):
            assert time_until(lambda node=node: node.peer_status(bob)) is not None
            node.cli("ping", "bob", "-c", "50", "-i", "0.2", "--until-direct")
            assert time_until(lambda node=node: state_db.read(node.dir, "peers")), \
                f"{node.name} did not save its peer cache"
        carol.stop()
        alice.process.send_signal(signal.SIGSTOP)
        hub.cli("config", "set", "hub.public", f"10.99.0.11:{PORT}")
        restart_at(hub, "10.99.0.11")
        assert time_until(lambda: not is_registered(bob)) is not None, "bob did not notice that the hub is gone"
        output = bob.cli("hub", "moved", hub.address)
        assert "hub-a is at 10.99.0.11" in output, output.strip()
        alice.process.send_signal(signal.SIGCONT)
        elapsed = time_until(lambda: is_registered(alice, hub.address))
        assert elapsed is not None, "alice, who was suspended, did not learn the address from bob"
        carol.up()
        elapsed = time_until(lambda: is_registered(carol, hub.address))
        assert elapsed is not None, "carol, who was stopped, did not learn the address from a peer"


def test_relay_failover_loses_no_messages(ginnel, workdir):
    with Segment(ginnel, workdir, ["hub-a", "hub-b", "alice", "bob"]) as segment:
        hub_a, hub_b, alice, bob = segment.nodes
        make_hub(hub_a, f"{hub_a.address}:{PORT}")
        hub_b.cli("join", "--token-file", "-", "--name", "hub-b", "--no-tun", "--hub", "--listen",
                  str(PORT), "--public", f"{hub_b.address}:{PORT}",
                  text=hub_a.cli("invite", "--hub", "--name", "hub-b"))
        hub_b.up()
        for node, other in ((alice, bob), (bob, alice)):
            node.ns.run("nft", "-f", "-", text="table inet apart { chain in { type filter hook input "
                        f"priority 0; ip saddr {other.address} drop; }}; }}\n")
        join(hub_a, alice, bob)
        on_both_hubs = lambda node: [hub["state"] for hub in hubs_of(node)] == ["online", "online"]
        assert time_until(lambda: on_both_hubs(alice) and on_both_hubs(bob)) is not None
        with open(os.path.join(workdir, "received"), "w+", encoding="ascii") as received:
            bob.start("sub", "--consume", "chat", stdout=received, stderr=subprocess.DEVNULL)
            alice.cli("msg", "--ack", "bob", "--channel", "chat", "first")
            via = alice.peer_status(bob)["path"]["via"]
            active_relay = hub_a if via == hub_a.name else hub_b
            slowest = 0
            for number in range(MESSAGES):
                if number == MESSAGES // 4:
                    active_relay.kill()
                start = time.monotonic()
                alice.cli("msg", "--ack", "bob", "--channel", "chat", "--timeout", "40", f"number {number}",
                          timeout=TIMEOUT)
                slowest = max(slowest, time.monotonic() - start)
            received.seek(0)
            text = received.read()
        missing = [n for n in range(MESSAGES) if f"number {n}" not in text]
        assert not missing, f"lost after {via} was killed: {missing}; slowest delivery {slowest:.1f} s"
        assert time_until(lambda: alice.peer_status(bob)["path"]["via"] not in (None, "", via)) is not None, \
            "the path must use the other hub"
