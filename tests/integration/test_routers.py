"""Routers work for the hosts behind them, and health names the remedy where they cannot."""
import pytest

from support.host_lab import (CAFE, EVERYTHING, EXIT_ANSWER, FORWARDING, HUB, LAPTOP, OFFICE, PRINTER, WEB, Lab,
                              assert_reaches, configure)
from support.mesh import Node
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
    wait_for("health names the firewall", lambda: not can_ping(lan, WEB[0])
             and "allow forwarding from the LAN to ginnel0" in health(router))
    router.ns.run("nft", "add rule inet home transit oifname ginnel0 accept")

    def assert_uses_exit():
        assert_reaches(lan, *WEB)
        assert tuple(observed_source(lan, lab.web, address, 1 << 16) for address in WEB) == HUB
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
    hub.cli("revoke", "gw")
    router.stop()
    wait_for("the route is withdrawn", lambda: "active" not in route_states(laptop, subnet).values())
    router = start_router("second")
    remedy = f"ginnel route accept {subnet} --via gw"
    wait_for("health names the remedy", lambda: f"its router gw was revoked -> {remedy}" in health(laptop))
    laptop.cli(*remedy.split()[1:])
    assert_reaches(laptop.ns, address)
    wait_for("the network is healthy", lambda: is_healthy(laptop) and is_healthy(hub))

    router.stop()
    wait_for("the hub reports the outage", lambda: "error E_NO_ROUTER" in health(hub))
    assert not is_healthy(hub) and "all of its routers are offline" in hub.cli("nodes", "--search", "E_NO_ROUTER")
    laptop.stop()
    wait_for("a route that no node uses is not missed", lambda: is_healthy(hub))
