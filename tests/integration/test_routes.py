"""Subnet routes, exit nodes and WireGuard clients, behind real NATs.

    office  192.168.10.0/24, with two subnet routers
    shop    192.168.11.0/24, with one subnet router
    hub     also the exit node and the phone's gateway
    phone   wireguard-go behind a NAT
    web     a public host without Ginnel

Each site's NAT router doubles as a LAN host without Ginnel: the office's printer and the shop's till.
"""
import contextlib
import os
import re
import socket
import subprocess
import threading
import time

import pytest

from support.lab import World
from support.mesh import Mesh, NodeFailed
from support.probes import can_ping, observed_source, query_dns, route_states
from support.wireguard_go import WireGuardGo

pytestmark = [pytest.mark.netns, pytest.mark.requires("wg", "wireguard-go")]

TIMEOUT = 40  # seconds
OFFICE, SHOP, OFFICE6 = "192.168.10.0/24", "192.168.11.0/24", "2001:db8:a:1::/64"
PRINTER, TILL, PRINTER6 = "192.168.10.1", "192.168.11.1", "2001:db8:a:1::1"
HOST_STATE = """nft list ruleset; ip rule; ip -6 rule; ip route show table all; ip -6 route
cd /proc/sys/net; grep . ipv4/ip_forward ipv?/conf/*/forwarding ipv?/conf/*/accept_r[ae]* ipv4/conf/*/src_valid_mark"""


def eventually(condition, text, start=None):
    start = start or time.monotonic()
    while not (satisfied := condition()) and time.monotonic() < start + TIMEOUT:
        time.sleep(0.05)
    assert satisfied, text
    print(f"{text} ({time.monotonic() - start:.1f} s)")


def error_of(node, *args):
    try:
        node.cli(*args)
    except NodeFailed as error:
        return str(error)
    return ""


def start_resolver(ns, answer):
    """Starts a fake resolver on 127.0.0.1 that echoes each query with `answer` as its last four bytes."""
    udp, tcp = ns.socket(), ns.socket(kind=socket.SOCK_STREAM)
    udp.bind(("127.0.0.1", 53))
    tcp.bind(("127.0.0.1", 53))
    tcp.listen()

    def serve_udp():
        while True:
            query, client = udp.recvfrom(512)
            udp.sendto(query[:-4] + socket.inet_aton(answer), client)

    def serve_tcp():
        while True:
            with tcp.accept()[0] as client, contextlib.suppress(OSError):
                client.send(client.recv(512)[:-4] + socket.inet_aton(answer))
    for serve in (serve_udp, serve_tcp):
        threading.Thread(target=serve, daemon=True).start()


class Scenario:
    def __init__(self, world, mesh, phone, before):
        self.world, self.mesh, self.phone, self.before = world, mesh, phone, before
        self.hub, self.web = mesh.hubs[0], world.hubs[1]
        *self.routers, self.shop = mesh.peers
        self.printer, self.till = world.sites[0].edge, world.sites[1].edge

    def site_to_site(self):
        shop, first = self.shop, self.routers[0]
        for router in self.routers:
            router.cli("route", "add", OFFICE)
        shop.ns.run("nft", "add table ip own; add chain ip own rules "
                    "{ type filter hook forward priority 0; policy drop; }")
        assert "firewall drops packets forwarded" in shop.cli("route", "add", SHOP, "--no-masquerade"), \
            "a firewall that Ginnel does not open causes a warning"
        shop.ns.run("nft", "delete table ip own")
        eventually(lambda: list(route_states(shop, OFFICE).values()) == ["offered"] * 2, "the advertisements arrive")
        assert "ginnel" not in shop.ns.run("ip", "route", "get", PRINTER), "a route is not used until accepted"
        assert "multiple nodes advertise" in error_of(shop, "route", "accept", OFFICE), \
            "an ambiguous route requires --via"
        assert (f"conflicts with the local range {OFFICE} on eth0" in error_of(first, "route", "accept", OFFICE)
                and "proto" not in first.ns.run("ip", "rule")), \
            "a conflicting route is rejected without side effects"
        shop.cli("route", "accept", "any", *(f"--via={router.name}" for router in self.routers))
        for router in self.routers:
            router.cli("route", "accept", SHOP, "--via", shop.name)
        self.till.ip([f"route add {to} via 192.168.11.2" for to in (OFFICE, "10.66.0.0/16")])
        eventually(lambda: can_ping(self.till, PRINTER), "the shop's LAN reaches the office's")
        assert observed_source(self.till, self.printer, PRINTER, 1 << 20) in ("192.168.10.2", "192.168.10.3"), \
            "TCP is masqueraded"
        for gateway in ("192.168.10.2", "192.168.10.3"):
            self.printer.ip([f"route replace {SHOP} via {gateway}"])
            eventually(lambda: can_ping(self.printer, TILL), f"the office's LAN reaches the shop's via {gateway}")
            assert observed_source(self.printer, self.till, TILL) == PRINTER, "--no-masquerade preserves the source"
        first.cli("route", "add", OFFICE6)
        eventually(lambda: "ginnel" in shop.ns.run("ip", "route", "get", PRINTER6, check=False)
                   and can_ping(shop.ns, PRINTER6), "the IPv6 route works")

    def reconciliation(self):
        self.shop.ns.run("sh", "-c", "nft flush ruleset; ip rule del not fwmark 0x67/0xff")
        eventually(lambda: "_forwarding" in self.shop.ns.run("nft", "list", "tables") and can_ping(self.till, PRINTER),
                   "deleted firewall and routing rules are restored")

    def spoofing_neighbor(self):
        """The exit node's upstream router sends into the overlay, from its own and from a spoofed address."""
        shop, hub, core, subnet = self.shop, self.hub, self.world.core, "10.9.9.0/24"
        hub.ns.sysctl({"net/ipv4/ip_forward": 1})
        hub.ns.ip(["link add inner up type veth peer name outer", "link set outer up",
                   f"route add {subnet} dev inner"])
        hub.cli("route", "add", subnet)
        core.ip([f"route add 10.66.0.0/16 via 203.0.113.2 dev {self.world.hubs[0].up}"])
        with shop.ns.socket() as listener:
            listener.bind((shop.addresses[0], 0))
            listener.settimeout(TIMEOUT)
            for ns, source in ((core, "203.0.113.1"), (core, "10.9.9.9"), (hub.ns, hub.addresses[0])):
                with ns.socket() as sender:
                    sender.bind((source, 0))
                    sender.sendto(b"x", listener.getsockname())
            assert listener.recvfrom(1)[1][0] == hub.addresses[0], "only the hub's own packet arrives"
        hub.ns.ip(["link del inner"])
        hub.ns.sysctl({"net/ipv4/ip_forward": 0})
        hub.cli("route", "rm", subnet)

    def exit_node(self):
        shop, hub, web = self.shop, self.hub, self.web.addresses[0]
        hub.cli("route", "add", "0.0.0.0/0")
        shop.ns.sysctl({"net/ipv4/conf/all/rp_filter": 1})
        shop.cli("route", "accept", "0.0.0.0/0", "--via", hub.name)
        assert not can_ping(shop.ns, self.web.address6), "IPv6 does not bypass an IPv4-only exit node"
        eventually(lambda: can_ping(shop.ns, web), "the internet is reached, with strict rp_filter")
        assert observed_source(shop.ns, self.web.ns, web, 1 << 20) == "203.0.113.2", \
            "the server sees the exit node's address"
        assert observed_source(shop.ns, self.till, TILL) == "192.168.11.2", "the LAN stays local"
        self.world.core.ip(["address add 10.9.9.9/32 dev lo"])
        eventually(lambda: can_ping(hub.ns, "10.9.9.9"), "the exit node reaches a private address")
        assert not can_ping(shop.ns, "10.9.9.9"), "clients cannot reach that private address"
        assert not can_ping(shop.ns, "203.0.113.1"), "clients cannot reach the exit node's public LAN"
        eventually(lambda: can_ping(shop.ns, "203.0.113.3"), "clients reach the exit node's public address")
        self.spoofing_neighbor()
        self.till.run("nft", "add table inet tcp_only; add chain inet tcp_only forward "
                      "{ type filter hook forward priority -1; }; "
                      "add rule inet tcp_only forward meta l4proto udp drop")
        shop.kill()
        shop.up()
        eventually(lambda: can_ping(shop.ns, web) and "tcp" in shop.path_kind(hub),
                   "the exit node works over the TCP transport after a crash")
        self.till.run("nft", "delete table inet tcp_only")
        eventually(lambda: can_ping(self.till, PRINTER), "the subnet route is restored")
        hub.cli("route", "rm", "0.0.0.0/0")
        eventually(lambda: "no internet" in shop.cli("route", "ls"), "the loss of the exit node is reported")
        assert not can_ping(shop.ns, web), "no traffic leaks through the local network"
        shop.cli("route", "rm", "0.0.0.0/0")
        eventually(lambda: can_ping(shop.ns, web), "the internet is reached again")
        assert observed_source(shop.ns, self.web.ns, web) == "203.0.113.11", "local internet access is restored"

    def export(self):
        shop, hub = self.shop, self.hub
        assert "has no public address" in error_of(shop, "wg", "export", "phone"), "no endpoint behind a NAT"
        export = ("wg", "export", "phone", "--via", hub.name, "--tag", "role=mobile")
        assert "E_DENIED" in error_of(shop, *export), "exporting requires an admin key"
        hub.cli("route", "accept", SHOP)
        config = hub.cli(*export)
        values = {k: v.split(", ") for k, v in re.findall(r"^(\w+) = (.*)", config, re.M)}
        self.phone.load(re.sub(r"(?m)^(Address|DNS|MTU) .*", "", config))
        self.phone.up(values["Address"], values["AllowedIPs"], values["MTU"][0])
        self.dns, self.domain = values["DNS"]

    def can_ping_by_name(self, *args):
        resolv = os.path.join(self.mesh.workdir, "resolv.conf")
        with open(resolv, "w", encoding="ascii") as file:
            file.write(f"nameserver {self.dns}\nsearch {self.domain}\noptions timeout:1\n")
        script = 'mount --bind "$0" /etc/resolv.conf && ping -nc1 -W0.5 "$@"'
        return subprocess.run(self.phone.ns.command("sh", "-c", script, resolv, *args, hosts="/dev/null"),
                              capture_output=True, check=False).returncode == 0

    def wg_client(self):
        phone, shop = self.phone, self.shop
        for node in self.mesh.hubs + self.mesh.peers:
            eventually(lambda: all(self.can_ping_by_name(family, node.name) for family in ("-4", "-6")),
                       f"the phone pings {node.name} by name, with IPv4 and IPv6")
        assert observed_source(phone.ns, self.till, TILL, 1 << 20) == phone.addresses[0], "the phone reaches a subnet"
        eventually(lambda: shop.peer_status(phone).get("state") == "online", "other nodes list the phone")
        eventually(lambda: re.search(r"phone +- .* online", self.hub.cli("nodes")), "the hub lists it as online")
        eventually(lambda: "phone" in shop.ns.run("cat", shop.hosts) and can_ping(shop.ns, phone.addresses[0]),
                   "other nodes resolve and reach the phone")
        phone.ns.ip([f"address add 10.66.0.0/32 dev {phone.interface}"])
        lost = self.hub.peer_status(phone)["losses"]["ip_packets"]
        eventually(lambda: not can_ping(phone.ns, shop.addresses[0], "-I", "10.66.0.0")
                   and self.hub.peer_status(phone)["losses"]["ip_packets"] > lost, "a spoofed source is dropped")

    def dns_service(self):
        self.hub.ns.run("nsenter", "-m", "-t", str(self.hub.process.pid),
                        "mount", "--bind", self.hub.hosts, "/etc/resolv.conf")  # no nameserver, so 127.0.0.1 is used
        start_resolver(self.hub.ns, "192.0.2.7")
        fqdn = f"{self.shop.name}.{self.domain}"
        for name, address in ((fqdn, self.shop.addresses[0]), ("example.org", "192.0.2.7")):
            eventually(lambda: all(query_dns(self.phone.ns, self.dns, name, tcp) == address for tcp in (0, 1)),
                       f"{name} resolves over UDP and TCP")
        assert not any(query_dns(self.shop.ns, self.dns, "example.org", port=port) for port in (53, 7653)), \
            "only WireGuard clients may use the resolver"

    def acl(self):
        """The shop's local ACL applies to the phone, which it knows only from its record."""
        shop, phone = self.shop, self.phone
        with open(os.path.join(shop.dir, "ginnel.toml"), "a", encoding="ascii") as file:
            for source, to in (("role=mobile", SHOP), (SHOP, OFFICE), (OFFICE, SHOP)):
                file.write(f'[[allow]]\nfrom = ["{source}"]\nto = ["{to}"]\nwhat = ["icmp"]\n')
        shop.cli("config", "reload")
        eventually(lambda: not can_ping(phone.ns, shop.addresses[0]) and "phone" in shop.cli("events"),
                   "the ACL denies the phone and emits an event")
        eventually(lambda: can_ping(phone.ns, TILL) and not can_ping(self.hub.ns, TILL),
                   "the phone's tag grants subnet access")

    def revoke(self):
        first = self.routers[0]
        assert "E_DENIED" in error_of(first, "revoke", "phone"), "revoking a client requires permission"
        start = time.monotonic()
        self.hub.cli("revoke", "phone")
        eventually(lambda: not first.peer_status(self.phone), "revoked, and no longer listed", start)
        assert not any(can_ping(self.phone.ns, node.addresses[0]) for node in (self.hub, first)), \
            "the revoked phone has no access"
        config = self.hub.cli("wg", "export", "tablet", "--via", first.name, "--endpoint", "vpn.example.org:7700")
        assert OFFICE in config and f"DNS = {first.addresses[0]}" in config, "the gateway supplies its settings"
        eventually(lambda: "tablet" in first.cli("peers"), "the gateway opens the tunnel")
        self.hub.cli("revoke", "tablet")
        eventually(lambda: "tablet" not in first.cli("peers"), "the gateway applies the revocation")

    def failover(self):
        used = route_states(self.shop, OFFICE)
        self.dead, survivor = sorted(self.routers, key=lambda router: used[router.name])
        start = time.monotonic()
        self.dead.kill()
        eventually(lambda: can_ping(self.till, PRINTER), "the standby router takes over", start)
        self.printer.ip([f"route replace {SHOP} via 192.168.10.{2 + self.routers.index(survivor)}"])  # VRRP
        eventually(lambda: can_ping(self.printer, TILL), "the reverse direction works")

    def rename(self):
        survivor = next(router for router in self.routers if router is not self.dead)
        self.hub.cli("nodes", "set", survivor.name, "--name", "office")
        eventually(lambda: route_states(self.shop, OFFICE).get("office") == "active", "a renamed router stays in use")

    def cleanup(self):
        self.dead.up()
        self.shop.kill()
        assert self.shop.ns.run("sh", "-c", HOST_STATE) != self.before[self.shop.ns], "kill -9 leaves changes behind"
        nodes = self.mesh.peers + self.mesh.hubs
        for down in [node.start("down", "--device", "remove", stderr=subprocess.DEVNULL) for node in nodes]:
            down.wait()
        for node in nodes:
            now = node.ns.run("sh", "-c", HOST_STATE)
            changed = set(now.splitlines()) ^ set(self.before[node.ns].splitlines())
            changed = [line for line in changed if not re.search("fe80:|ff00:", line)]  # added asynchronously
            assert not changed, f"`down --device remove` did not restore the host state of {node.name}: {changed}"


STEPS = (Scenario.site_to_site, Scenario.reconciliation, Scenario.exit_node, Scenario.export, Scenario.wg_client,
         Scenario.dns_service, Scenario.acl, Scenario.revoke, Scenario.failover, Scenario.rename, Scenario.cleanup)


def test_routes_exit_nodes_and_wg_clients(ginnel):
    with World(["samelan+v6", "portrestricted+v6", "portrestricted"], hubs=2) as world:
        outside = world.peers.pop()
        before = {}
        for host in world.peers + world.hubs:
            host.ns.sysctl({"net/ipv4/ip_forward": 0})
            before[host.ns] = host.ns.run("sh", "-c", HOST_STATE)
        with Mesh(ginnel, world) as mesh, WireGuardGo(outside.ns, mesh.workdir, "phone") as phone:
            scenario = Scenario(world, mesh, phone, before)
            for step in STEPS:
                step(scenario)
