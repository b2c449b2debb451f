"""Routers work for the hosts behind them, and health names the remedy where they cannot."""
import socket

import pytest

from support.host_lab import (CAFE, EVERYTHING, EXIT_ANSWER, FORWARDING, HUB, LAPTOP, OFFICE, PRINTER, WEB, Lab,
                              assert_reaches, configure, in_mounts_of)
from support.mesh import Node, NodeFailed
from support.polling import wait_for
from support.probes import can_ping, observed_source, query_dns, route_states

pytestmark = [pytest.mark.netns, pytest.mark.requires("dnsmasq")]

HOME_ROUTER = """table inet home {
  chain outbound { type nat hook postrouting priority 100; oifname eth0 masquerade; }
  chain transit { type filter hook forward priority 0; policy drop; ct state established accept; oifname eth0 accept; }
}"""


@pytest.fixture
def lab(ginnel, exit_stack):
    return Lab(ginnel, exit_stack)


def health(node):
    return "\n".join("{severity} {code} {text} -> {fix}".format(**entry) for entry in node.status()["health"])


def enroll(lab, ns, directory, name):
    node = Node(lab.hub.binary, ns, lab.dir, directory)
    node.name = name
    lab.stack.callback(node.stop)
    node.cli("join", "--token-file", "-", "--name", name, text=lab.hub.cli("invite", "--name", name))
    node.up()
    return node


def test_home_router_shares_its_exit_node(lab):
    router, lan, delegated = lab.laptop, lab.attach(lab.laptop, 7), "2001:db8:77::"
    router.ns.sysctl(FORWARDING)
    router.ns.run("nft", "-f", "-", text=HOME_ROUTER)
    router.ns.ip([f"address add {delegated}1/64 dev net7 nodad valid_lft 9999 preferred_lft 9999"])
    lan.ip([f"address add {delegated}2/64 dev eth0 nodad"])
    assert_reaches(lan, WEB[0])
    lab.start_hub_resolver()
    lab.route(*EVERYTHING)
    assert "add net7 to tun.trusted_interfaces" in str(router.json("route", "ls"))
    remedy = "nft insert rule inet home transit oifname ginnel0 accept"
    wait_for("health names the firewall", lambda: not can_ping(lan, WEB[0]) and remedy in health(router))
    router.ns.run(*remedy.split())
    wait_for("health names the setting", lambda: not can_ping(lan, WEB[0]) and "add net7 to" in health(router))
    configure(router, "tun.trusted_interfaces", "net7")

    def assert_uses_exit():
        assert_reaches(lan, *WEB)
        assert tuple(observed_source(lan, lab.web, address, 1 << 16) for address in WEB) == HUB
        assert_reaches(router.ns, f"{delegated}2")
        wait_for("a ULA works, too", lambda: can_ping(lan, WEB[1], "-I", "fd07::2"))
        wait_for("the exit node resolves names", lambda: query_dns(lan, CAFE[0], "example.org") == EXIT_ANSWER)

    assert_uses_exit()
    wait_for("the warning clears", lambda: "E_FORWARDING" not in health(router))
    router.cli("route", "add", "10.7.0.0/24")
    configure(router, "routes.kill_switch", "true")
    assert_uses_exit()

    lab.hub.cli("route", "add", OFFICE[0])
    assert not can_ping(lan, PRINTER[0]) and not can_ping(lan, lab.hub.addresses[0]), "only the internet is shared"
    lab.cafe.ip([f"route add {WEB[0]} via {LAPTOP[0]}"])
    assert not can_ping(lab.cafe, WEB[0]), "it is not shared with the uplink"


def test_exit_node_is_shared_only_with_trusted_interfaces(lab):
    """A DHCP server that omits the router and grants an infinite lease makes its LAN look like a downlink."""
    laptop = lab.laptop
    laptop.ns.sysctl(FORWARDING)
    neighbor = lab.attach(laptop, 7, "eth1")
    lab.cafe.ip(["address add 192.168.10.254/24 dev lan"])
    lab.start_hub_resolver()
    lab.route(*EVERYTHING)
    assert_reaches(laptop.ns, WEB[0])
    assert not any(can_ping(neighbor, WEB[0]) for _ in range(3))
    assert not query_dns(neighbor, CAFE[0], "hub.lab.ginnel.internal")

    laptop.ns.ip([f"route replace default nexthop via {CAFE[0]} dev eth0 nexthop via 192.168.10.254 dev eth0"])
    wait_for("health names the remedy", lambda: not can_ping(neighbor, WEB[0]) and "add eth1 to" in health(laptop))
    configure(laptop, "tun.trusted_interfaces", "eth1")
    assert_reaches(neighbor, WEB[0])
    assert "E_FORWARDING" not in health(laptop)


def test_guests_that_are_isolated_or_have_their_own_nat_are_no_problem(lab):
    laptop = lab.laptop
    translated, isolated = lab.start_container(laptop), lab.attach(laptop, 7, "docker0")
    laptop.ns.run("nft", "table inet d { chain f { type filter hook forward priority 0; iifname docker0 drop; }; }")
    lab.route(*EVERYTHING)
    assert not any(can_ping(isolated, WEB[0]) for _ in range(4))
    laptop.cli("config", "reload")  # reads the counters
    assert "E_FORWARDING" not in health(laptop)
    for _ in range(4):
        assert_reaches(translated, WEB[0])
    laptop.cli("config", "reload")
    assert "E_FORWARDING" not in health(laptop)


def connects(ns, address, port, source=""):
    with ns.socket(socket.AF_INET, socket.SOCK_STREAM) as client:
        client.bind((source, 0))
        client.settimeout(0.3)
        return client.connect_ex((address, port)) == 0


def test_client_in_an_accepted_subnet_that_connects_directly(lab):
    admin = "10.1.0.9"
    lab.cafe.ip([f"address add {admin} dev lo"])
    with lab.laptop.ns.entered():
        lab.stack.enter_context(socket.create_server(("", 22)))
    lab.route(OFFICE[0])
    wait_for("health names the remedy",
             lambda: not connects(lab.cafe, LAPTOP[0], 22, admin) and "routes.local" in health(lab.laptop))
    configure(lab.laptop, "routes.local", admin)
    wait_for("the client connects", lambda: connects(lab.cafe, LAPTOP[0], 22, admin))
    assert "routes.local" not in health(lab.laptop)


def test_dns_failures_with_an_exit_node_are_reported(lab):
    hub, laptop = lab.hub, lab.laptop
    in_mounts_of(hub.process, "mount --bind /dev/null /etc/resolv.conf")
    lab.route(EVERYTHING[0])
    wait_for("the exit node reports its resolver", lambda: query_dns(laptop.ns, CAFE[0], "example.com") != EXIT_ANSWER
             and "no resolver of the internet's names responds" in health(hub))
    lab.start_dnsmasq(hub.ns, EXIT_ANSWER)
    wait_for("the warning clears", lambda: "E_NAMES" not in health(hub))

    hub.ns.run("nft", "table inet f { chain i { type filter hook input priority 0; th dport 7653 drop; }; }")
    wait_for("the firewall is reported",
             lambda: not query_dns(laptop.ns, CAFE[0], "example.com", tcp=True) and "drops DNS" in health(hub))
    hub.ns.run("nft", "delete table inet f")
    wait_for("a query over TCP clears it",
             lambda: query_dns(laptop.ns, CAFE[0], "example.com", tcp=True) and "drops DNS" not in health(hub))

    wait_for("TLS is reported", lambda: not connects(laptop.ns, CAFE[0], 853) and "DNS over TLS" in health(laptop))


def test_resolver_in_the_overlay_range(lab):
    config = lab.dir / "resolv.conf"
    config.write_text(f"nameserver {lab.hub.addresses[0]}\nnameserver {lab.laptop.addresses[0]}\n")
    in_mounts_of(lab.laptop.process, f"mount --bind {config} /etc/resolv.conf")
    assert "hides" not in health(lab.laptop)
    config.write_text("nameserver 10.66.255.253\n")
    assert "the overlay hides this host's DNS server 10.66.255.253" in health(lab.laptop)


def test_ipv6_router_accepts_advertisements_on_later_interfaces(lab):
    def accept_ra():
        return lab.hub.ns.run("cat", "/proc/sys/net/ipv6/conf/net7/accept_ra").strip()

    lab.hub.ns.sysctl({"net/ipv6/conf/all/forwarding": 0, "net/ipv6/conf/default/accept_ra": 1})
    lab.route(OFFICE[1])
    lab.attach(lab.hub, 7)
    wait_for("the setting is changed", lambda: accept_ra() == "2")
    lab.hub.cli("leave")
    assert accept_ra() == "1"


def test_doctor_recognizes_the_device_after_a_crash(lab):
    lab.laptop.kill()
    assert "overlaps" not in lab.laptop.cli("doctor", check=False)


def test_member_behind_a_router_that_does_not_masquerade(lab):
    for subnet in OFFICE:
        lab.hub.cli("route", "add", subnet, "--no-masquerade")
        lab.laptop.cli("route", "accept", subnet, "--via", "hub")
    assert_reaches(lab.laptop.ns, *PRINTER)
    server = enroll(lab, lab.printer, "server", "server")
    for address, length in zip(PRINTER, (32, 128)):
        remedy = f"ginnel route add {address}/{length}"
        wait_for("health names the remedy", lambda: not can_ping(lab.laptop.ns, address) and remedy in health(server))
        lab.hub.cli(*remedy.split()[1:])
        assert_reaches(lab.laptop.ns, address)
        wait_for("the warning clears", lambda: "masquerade" not in health(server))


def test_router_that_is_revoked_or_down(lab):
    hub, laptop, subnet, address = lab.hub, lab.laptop, "10.2.0.0/24", "10.2.0.2"

    def start_router(directory):
        node = enroll(lab, lab.printer, directory, "gw")
        node.cli("route", "add", subnet)
        wait_for("the route is advertised", lambda: "offered" in laptop.cli("route", "ls"))
        return node

    def is_healthy(node):
        return node.start("status", "--check").wait() == 0

    router = start_router("first")
    lab.attach(router, 2)
    laptop.cli("route", "accept", subnet)
    assert_reaches(laptop.ns, address)
    with pytest.raises(NodeFailed, match="gw is a router for: "):
        hub.cli("revoke", "gw")
    hub.cli("revoke", "--yes", "gw")
    router.stop()
    wait_for("the route is withdrawn", lambda: "active" not in route_states(laptop, subnet).values())
    router = start_router("second")
    remedy = f"ginnel route accept {subnet} --via gw"
    wait_for("health names the remedy", lambda: f"its router gw was revoked -> {remedy}" in health(laptop))
    laptop.cli(*remedy.split()[1:])
    assert_reaches(laptop.ns, address)
    wait_for("the network is healthy", lambda: is_healthy(laptop) and is_healthy(hub))

    router.stop()
    wait_for("the hub reports the outage", lambda: "warning E_NO_ROUTER" in health(hub))
    assert "error" not in health(hub), "a member's report must not raise an error on the hub"
    assert not is_healthy(hub) and "the router gw is offline" in hub.cli("nodes", "--search", "E_NO_ROUTER")
    laptop.stop()
    wait_for("a route that no node uses is not missed", lambda: is_healthy(hub))


def test_hub_watches_assigned_routes_without_their_users(lab):
    hub, subnet = lab.hub, "10.2.0.0/24"
    router = enroll(lab, lab.printer, "gw", "gw")
    lab.attach(router, 2)
    router.cli("route", "add", subnet)
    lab.laptop.stop()
    hub.cli("policy", "apply", "-", "--confirm",
            text=f'allow = "all"\nroute = [{{nodes = ["{lab.laptop.name}"], ranges = ["{subnet}"], via = ["gw"]}}]')
    outage = f"error E_NO_ROUTER {subnet} is unreachable"
    router.ns.ip(["link set net2 down"])
    wait_for("a router without its LAN does not count", lambda: outage in health(hub))
    router.ns.ip(["link set net2 up"])
    wait_for("the error clears", lambda: "E_NO_ROUTER" not in health(hub))
    router.stop()
    wait_for("an offline router does not count", lambda: outage in health(hub))


def test_stale_rules_are_warnings_of_their_node(lab):
    hub, laptop = lab.hub, lab.laptop
    standby = enroll(lab, lab.printer, "standby", "standby")
    for router in (hub, standby):
        router.cli("route", "add", OFFICE[0])
    wait_for("both advertise", lambda: len(route_states(laptop, OFFICE[0])) == 2)
    laptop.cli("route", "accept", OFFICE[0], "--via", "hub", "--via", "standby")
    laptop.cli("route", "accept", "10.99.0.0/24", "--via", "hub")
    hub.cli("revoke", "--yes", "standby")
    wait_for("both rules are reported", lambda: "accepts 10.99.0.0/24" in health(laptop)
             and f"standby was revoked -> ginnel route accept {OFFICE[0]} --via standby --via " in health(laptop))
    wait_for("the hub has the report", lambda: "10.99.0.0/24" in hub.cli("nodes"))
    assert "error" not in health(laptop) and "E_NO_ROUTER" not in health(hub)
