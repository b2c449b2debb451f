"""Hosts with several addresses: floating IPs, endpoint lists, routers without hairpinning, NAT64 and changing names."""
import fcntl
import ipaddress
import os
import select
import socket
import threading

import pytest

from support.lab import World
from support.mesh import PORT, Node, lab_network
from support.polling import TIMEOUT, wait_until
from support.sites import CORE
from support.wireguard_go import WireGuardGo

pytestmark = pytest.mark.netns

FLOATING_V6 = "2001:db8:ff00::3"
NAT64_PREFIX = ipaddress.ip_address("2001:db8:64::")
CLIENT = "10.99.0.7"


class Network:
    """Starts nodes without TCP fallback, which would hide a UDP failure."""

    def __init__(self, ginnel, workdir, stack):
        self.ginnel, self.workdir, self.stack = ginnel, workdir, stack

    def world(self, *kinds, **options):
        return self.stack.enter_context(World(list(kinds), **options))

    def node(self, host, name, config="", hosts=""):
        node = Node(self.ginnel, host.ns, self.workdir, name)
        os.mkdir(node.dir, 0o700)
        with open(node.dir + "/ginnel.toml", "w", encoding="ascii") as file:
            file.write('[link]\ntcp = "off"\n' + config)
        set_hosts(node, hosts)
        self.stack.callback(lambda: print(node.tail()))
        self.stack.callback(lambda: node.process and node.kill())
        return node

    def hub(self, host, *public, **options):
        hub = self.node(host, "hub", **options)
        hub.cli("init", "--hub", "--name", "hub", "--cidr", "10.66.0.0/16",
                *(f"--public={address}:{PORT}" for address in public))
        hub.up()
        return hub

    def peer(self, host, name, hub, **options):
        peer = self.node(host, name, **options)
        peer.cli("join", "--token-file", "-", "--name", name, text=hub.cli("invite"))
        peer.up()
        peer.cli("wait", "--timeout", "15")
        return peer


@pytest.fixture
def network(ginnel, workdir, exit_stack):
    return Network(ginnel, workdir, exit_stack)


def set_hosts(node, lines):
    """The daemon edits and reads the file too, so this takes its lock, and never leaves the file empty."""
    with open(node.hosts, "r+", encoding="ascii") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.write(f"127.0.0.1 localhost\n{lines}\n")
        file.truncate()


def assert_pings(source, address):
    """Needs several replies in a row, since only the first packets of a session bypass the data plane."""
    def ping():
        return source.ns.run("ping", "-qc3", "-i0.1", "-W1", address, check=False)
    assert wait_until(lambda: " 3 received" in ping()), ping().split("\n")[-3:]


def online_endpoints(node):
    return [hub["endpoint"] for hub in node.status()["hubs"] if hub["state"] == "online"]


def wireguard_peer(client, extra=""):
    return f'[[wireguard.peer]]\nname = "phone"\npublic_key = "{client.public}"\nallowed_ips = ["{CLIENT}/32"]\n{extra}\n'


@pytest.mark.requires("wireguard-go", "wg")
@pytest.mark.parametrize("family", [socket.AF_INET, socket.AF_INET6], ids=["ipv4", "ipv6"])
def test_hub_replies_from_floating_address(network, family):
    world = network.world(*["portrestricted+v6"] * 3)
    host = world.hubs[0]
    host.ns.ip([f"address add {FLOATING_V6}/128 dev wan nodad"])
    world.core.ip([f"route add {FLOATING_V6}/128 via fe80::2 dev {host.up}"])
    world.block(*world.sites[:2])
    address = host.addresses[1] if family == socket.AF_INET else FLOATING_V6
    public = address if family == socket.AF_INET else f"[{address}]"
    phone = network.stack.enter_context(WireGuardGo(world.peers[2].ns, network.workdir, "phone"))
    # The name resolves only for peers, so the hub has nothing to go by but the packets.
    hub = network.hub(host, "hub.lab", config=wireguard_peer(phone))
    alice, bob = (network.peer(peer, name, hub, hosts=f"{address} hub.lab")
                  for peer, name in zip(world.peers, ("alice", "bob")))
    assert_pings(alice, hub.addresses[0])
    assert_pings(alice, bob.addresses[0])
    assert wait_until(lambda: alice.path_kind(bob) == "relay-udp")

    phone.configure(hub.json("key", "ls")["session"]["public_key"], hub.addresses[:1], endpoint=f"{public}:{PORT}")
    phone.up([CLIENT + "/32"], routes=hub.addresses[:1])
    assert_pings(phone, hub.addresses[0])

    for port in (PORT, PORT + 1):
        with alice.ns.socket(family) as stun:
            stun.settimeout(TIMEOUT)
            stun.sendto(bytes.fromhex("000100002112a442") + os.urandom(12), (address, port))
            assert stun.recvfrom(1500)[1][:2] == (address, port)


def test_direct_path_to_second_address_of_peer(network):
    world = network.world("symmetric", hubs=2)
    first, second = world.hubs[1].addresses
    world.core.run("nft", f"add element inet core blocked {{ {first} . {world.sites[0].external} }}")
    hub = network.hub(world.hubs[0], world.hubs[0].addresses[0])
    server = network.peer(world.hubs[1], "server", hub)
    alice = network.peer(world.peers[0], "alice", hub)
    assert wait_until(lambda: alice.peer_status(server))
    alice.cli("ping", "server", "--until-direct")
    assert_pings(alice, server.addresses[0])
    assert wait_until(lambda: (alice.peer_status(server)["path"]["endpoint"] or "").startswith(second + ":"))


@pytest.mark.parametrize("routed", [False, True])
def test_public_server_probes_private_addresses_only_if_routed(ginnel, routed):
    with lab_network(ginnel, ["open", "portrestricted"]) as (world, mesh):
        server, laptop = mesh.peers
        world.block(*world.sites)
        server.ns.run("nft", "add table ip watch; add chain ip watch out { type filter hook output priority 0; };"
                      "add rule ip watch out ip daddr 192.168.0.0/16 counter")
        if routed:
            server.ns.ip([f"route add 192.168.0.0/16 via {CORE}"])
        server.cli("wait", "--peer", laptop.name, "--timeout", "15")
        server.cli("ping", laptop.name, "-c", "30", "-i", "0.2", check=False)  # a round over UDP, then TCP
        assert ("packets 0 " not in server.ns.run("nft", "list table ip watch")) == routed


def test_nodes_use_whichever_endpoint_works(network):
    world = network.world("portrestricted", "firewall+v6")
    host = world.hubs[0]
    world.peers[1].ns.ip(["route del default"])
    hub = network.hub(host, "198.51.100.200", f"[{host.address6}]", "hub.lab")
    by_name = network.peer(world.peers[0], "alice", hub, hosts=f"{host.addresses[1]} hub.lab")
    by_ipv6 = network.peer(world.peers[1], "bob", hub)
    assert online_endpoints(by_name) == [f"{host.addresses[1]}:{PORT}"]
    assert online_endpoints(by_ipv6) == [f"[{host.address6}]:{PORT}"]
    assert_pings(by_name, by_ipv6.addresses[0])


def hub_behind_router(network, site, port=PORT, hairpin=False):
    """Forwards only the main port. A hairpinned packet gets the router's LAN address as its source."""
    interface = "" if hairpin else "iifname wan"
    site.edge.run("nft", "add chain inet lab forwarded { type nat hook prerouting priority dstnat; };"
                  f"add rule inet lab forwarded {interface} ip daddr {site.external} udp dport {port} "
                  f"dnat ip to {site.peers[0].address}:{PORT};"
                  "add rule inet lab postrouting iifname lan oifname lan masquerade")
    hub = network.node(site.peers[0], "hub")
    hub.cli("init", "--hub", "--name", "hub", f"--public={site.external}:{port}", f"--listen={PORT}")
    hub.up()
    return hub


def public_check(hub):
    return next(check for check in hub.json("doctor", check=False)["checks"] if check["code"] == "E_HUB_PUBLIC")


def assert_punches(source, target):
    source.cli("wait", "--peer", target.name, "--timeout", "15")
    assert wait_until(lambda: "punched" in source.cli("ping", target.name, "-c", "3", "-i", "0.2", check=False), 30), \
        source.cli("why", target.name, check=False)
    assert_pings(source, target.addresses[0])


@pytest.mark.parametrize("router", ["plain", "hairpin", "changes-ports", "hides-sources"])
def test_node_beside_home_hub_connects_directly(network, router):
    world = network.world("samelan", "portrestricted")
    home = world.sites[0]
    hub = hub_behind_router(network, home, hairpin=router == "hairpin")
    if router == "changes-ports":
        home.edge.run("nft", f"insert rule inet lab postrouting oifname wan udp sport 7800 snat ip to {home.external}:23456")
    if router == "hides-sources":  # as a userspace port proxy does
        home.edge.run("nft", "add rule inet lab postrouting ct status dnat masquerade fully-random")
    if router in ("changes-ports", "hides-sources"):
        network.peer(world.hubs[0], "observer", hub)
    inside = network.peer(home.peers[1], "inside", hub, config='[node]\nlisten = ["udp://0.0.0.0:7800"]\n')
    assert_punches(network.peer(world.peers[2], "outside", hub), inside)


def test_doctor_judges_public_address_behind_nat(network):
    world = network.world("portrestricted", "portrestricted")
    address = world.sites[0].external
    hub = hub_behind_router(network, world.sites[0], port=21000)
    assert "not checked" in public_check(hub)["text"]
    network.peer(world.peers[1], "outside", hub)
    assert public_check(hub)["text"] == f"nodes reach this hub at {address}:21000"
    hub.stop()
    hub.cli("config", "set", "hub.public", f"{address}:{PORT}")
    hub.up()
    assert wait_until(lambda: any(problem["code"] == "E_HUB_PUBLIC" for problem in hub.status()["health"]))
    assert f"outside reports {address}:21000" in public_check(hub)["text"]


def test_hub_behind_one_to_one_nat(network):
    """As in a cloud, all ports of the public address lead to the hub, but not from its own subnet."""
    world = network.world("samelan", "portrestricted", "portrestricted")
    cloud = world.sites[0]
    cloud.edge.run("nft", "add chain inet lab forwarded { type nat hook prerouting priority dstnat; };"
                   f"add rule inet lab forwarded iifname wan dnat ip to {cloud.peers[0].address}")
    hub = network.hub(cloud.peers[0], cloud.external)
    alice, bob = (network.peer(peer, name, hub) for peer, name in zip(world.peers[2:], ("alice", "bob")))
    assert public_check(hub)["text"] == f"nodes reach this hub at {cloud.external}:{PORT}"
    assert_punches(alice, bob)
    assert_pings(network.peer(cloud.peers[1], "inside", hub), alice.addresses[0])


def test_hub_with_relay_off_only_introduces(network):
    world = network.world(*["portrestricted"] * 3)
    world.block(world.sites[0], world.sites[2])
    hub = network.hub(world.hubs[0], world.hubs[0].addresses[0], config='[hub]\nrelay_rate = "off"\n')
    alice, bob, carol = (network.peer(peer, name, hub) for peer, name in zip(world.peers, ("alice", "bob", "carol")))
    assert_punches(alice, bob)
    assert_pings(alice, hub.addresses[0])
    assert " 0 received" in alice.ns.run("ping", "-c3", "-i0.1", "-W1", carol.addresses[0], check=False)
    assert wait_until(lambda: "hub.relay_rate" in alice.cli("why", "carol"))
    hub.cli("config", "set", "hub.relay_rate", "unlimited")
    hub.cli("config", "reload")
    assert_pings(alice, carol.addresses[0])


def synthesize(address):
    return str(NAT64_PREFIX + int(ipaddress.ip_address(address)))


def start_nat64(ns, address, port, stack):
    """Translates UDP for one IPv4 endpoint, with a mapping per client."""
    ns.ip([f"address replace {synthesize(address)}/128 dev lo nodad"])
    inside = stack.enter_context(ns.socket(socket.AF_INET6))
    inside.bind((synthesize(address), port))
    stopped, mappings = threading.Event(), {}

    def translate():
        while not stopped.is_set():
            for ready in select.select([inside, *mappings.values()], [], [], 0.1)[0]:
                data, source = ready.recvfrom(65535)
                if ready is not inside:
                    if source == (address, port):  # a packet from elsewhere would get the wrong source
                        inside.sendto(data, next(client for client in mappings if mappings[client] is ready))
                    continue
                if source not in mappings:
                    mappings[source] = ns.socket()
                mappings[source].sendto(data, (address, port))
        for outside in mappings.values():
            outside.close()
    thread = threading.Thread(target=translate)
    thread.start()
    stack.callback(thread.join)
    stack.callback(stopped.set)


def test_ipv6_only_host_reaches_ipv4_hubs_through_nat64(network):
    world = network.world("firewall+v6", hubs=2)
    world.peers[0].ns.ip(["route del default"])
    first, second = (host.addresses[0] for host in world.hubs)
    for address in (first, second):
        for port in (PORT, PORT + 1):
            start_nat64(world.core, address, port, network.stack)
    hub = network.hub(world.hubs[0], first)
    alice = network.peer(world.peers[0], "alice", hub, hosts=synthesize("192.0.0.170") + " ipv4only.arpa")
    assert_pings(alice, hub.addresses[0])
    later = network.node(world.hubs[1], "later")
    later.cli("join", "--hub", "--token-file", "-", "--name", "later", "--public", f"{second}:{PORT}",
              text=hub.cli("invite", "--hub", "--name", "later"))
    later.up()
    assert wait_until(lambda: f"[{synthesize(second)}]:{PORT}" in online_endpoints(alice))
    assert "all hubs are reachable" in alice.cli("doctor", "--json", check=False)


@pytest.mark.requires("wireguard-go", "wg")
def test_wireguard_peer_follows_its_name(network):
    world = network.world("open")
    site = network.stack.enter_context(WireGuardGo(world.peers[0].ns, network.workdir, "site"))
    hub = network.hub(world.hubs[0], world.hubs[0].addresses[0], hosts="198.51.100.200 site.lab",
                      config=wireguard_peer(site, 'endpoint = "site.lab:51820"'))
    site.configure(hub.json("key", "ls")["session"]["public_key"], hub.addresses[:1], port=51820)
    site.up([CLIENT + "/32"], routes=hub.addresses[:1])
    set_hosts(hub, f"{world.peers[0].address} site.lab")
    assert_pings(hub, CLIENT)
