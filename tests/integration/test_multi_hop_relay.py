"""A hub that cannot be reached directly, and the peers behind it, are reached through another hub or a peer relay."""
import subprocess
import sys

import pytest

from support.hub_cluster import HubCluster
from support.mesh import PORT
from support.polling import wait_until
from support.probes import can_ping

pytestmark = pytest.mark.netns

TCP_BYTES = 5_000_000


def start(node):
    node.up()
    wait_until(lambda: node.start("status", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).wait() == 0)


def bootstrap(cluster):
    hub1, hub2, alice, bob = cluster.hubs
    hub1.run("init", "--hub", "--name", hub1.name, "--listen", f"{hub1.address}:{PORT}",
             "--public", f"{hub1.address}:{PORT}")
    start(hub1)
    hub2.run("join", "--token-file", "-", "--name", hub2.name, "--no-tun", "--hub", "--listen",
             f"{hub2.address}:{PORT}", "--public", f"{hub2.address}:{PORT}",
             text=hub1.run("invite", "--hub", "--name", hub2.name))
    start(hub2)
    for peer in (alice, bob):
        peer.run("join", "--token-file", "-", "--name", peer.name, text=hub1.run("invite"))
        start(peer)
    both = {hub1.name, hub2.name}
    for peer in (alice, bob):
        wait_until(lambda peer=peer: {hub["name"] for hub in peer.json("hubs")["hubs"]
                                      if hub["state"] == "online"} == both)


def start_tcp_sink(node, port):
    """Starts a process that reads a TCP connection until EOF and prints the byte count."""
    program = ("import socket; s = socket.create_server(('::', {0}), family=socket.AF_INET6, dualstack_ipv6=True);"
               "print('ready', flush=True); c = s.accept()[0]; n = 0\n"
               "while d := c.recv(65536): n += len(d)\nprint(n)").format(port)
    return subprocess.Popen(node.ns.command(sys.executable, "-c", program), stdout=subprocess.PIPE, text=True)


@pytest.fixture
def cluster(ginnel, workdir):
    with HubCluster(ginnel, workdir, 4) as cluster:
        yield cluster


def test_traffic_crosses_two_hubs(cluster):
    bootstrap(cluster)
    hub1, hub2, alice, bob = cluster.hubs
    alice.cut([hub2, bob])
    bob.cut([hub1, alice])

    def hub_entry(peer, hub):
        return next((entry for entry in peer.json("hubs")["hubs"] if entry["name"] == hub.name), {})
    assert wait_until(lambda: hub_entry(alice, hub2).get("via") == hub1.name
                      and hub_entry(alice, hub2)["state"] == "online"), \
        "the second hub is reached through the first"
    assert wait_until(lambda: hub_entry(bob, hub1).get("via") == hub2.name
                      and hub_entry(bob, hub1)["state"] == "online"), \
        "the first hub is reached through the second"
    subscriber = bob.start("sub", "--consume", "news", "-n", "1", stdout=subprocess.PIPE, text=True)
    alice.run("msg", bob.name, "over two hubs", "--channel", "news", "--ack")
    assert "over two hubs" in subscriber.communicate(timeout=60)[0], "a message arrives"
    address = bob.status()["self"]["addresses"][0]
    assert wait_until(lambda: can_ping(alice.ns, address, "-s1200")), "packets of 1200 bytes arrive"
    reader = start_tcp_sink(bob, 9000)
    reader.stdout.readline()
    send = f"import socket; s = socket.create_connection(('{address}', 9000)); s.sendall(bytes({TCP_BYTES}))"
    alice.ns.run("timeout", "60", sys.executable, "-c", send, check=False)
    assert reader.communicate(timeout=90)[0].strip() == str(TCP_BYTES), "a TCP connection carries 5 MB"
    alice.cut([])
    assert wait_until(lambda: hub_entry(alice, hub2).get("via") is None
                      and hub_entry(alice, hub2)["state"] == "online"), \
        "the direct path to the second hub is restored"


def test_blocked_hub_is_reached_through_a_peer_relay_after_a_restart(cluster):
    hub, relay, alice, _ = cluster.hubs
    hub.run("init", "--hub", "--name", hub.name, "--public", f"{hub.address}:{PORT}")
    start(hub)
    for peer in (relay, alice):
        peer.run("join", "--token-file", "-", "--name", peer.name, text=hub.run("invite"))
    relay.run("config", "set", "relay.enable", "true")
    for peer in (relay, alice):
        start(peer)
    alice.run("wait", "--peer", relay.name, "--timeout", "30")
    alice.stop()
    alice.cut([hub])
    start(alice)
    address = hub.status()["self"]["addresses"][0]
    assert wait_until(lambda: can_ping(alice.ns, address, "-s1200")), "the hub responds"
    assert alice.json("hubs")["hubs"][0]["via"] == relay.name
