"""Coexistence with containers, firewalls, VPNs and DNS servers, and defenses against a hostile LAN."""
import contextlib
import json
import re
import select
import shlex
import shutil
import socket
from pathlib import Path

import pytest

from support.host_lab import (CAFE, CONTAINER, EVERYTHING, EXIT_ANSWER, FORWARDING, HUB, LAPTOP, OFFICE, PRINTER, WEB,
                              Lab, assert_reaches, configure, in_mounts_of)
from support.isolation import mount_namespace
from support.lab import World
from support.mesh import Mesh, NodeFailed
from support.netns import call
from support.polling import wait_for
from support.probes import TIMEOUT, can_ping, family_of, observed_source, query_dns, route_states
from support.resolved import Resolved
from support.wireguard_go import WireGuardGo

pytestmark = pytest.mark.netns

# Some DHCP clients, such as udhcpc, set no lifetime.
LIFETIMES = pytest.mark.parametrize("lifetime", ["600", "forever"])


@pytest.fixture
def lab(ginnel, exit_stack):
    return Lab(ginnel, exit_stack)


def can_connect(ns, address, port):
    with ns.socket(family_of(address), socket.SOCK_STREAM) as client:
        client.settimeout(0.3)
        return client.connect_ex((address, port)) == 0


def problems(node):
    return [entry for entry in node.status()["health"] if entry["code"] == "E_FORWARDING"]


def doctor_severity(node):
    checks = json.loads(node.cli("--json", "doctor", check=False))["checks"]
    return next(check["severity"] for check in checks if check["code"] == "E_FORWARDING")


def unused_addresses_near_hub(lab):
    """Returns at least two addresses in the /24 of the hub's overlay address, which is random."""
    used = (lab.hub.addresses[0], lab.laptop.addresses[0])
    candidates = (f"{used[0].rsplit('.', 1)[0]}.{host}" for host in range(250, 254))
    return [address for address in candidates if address not in used]


def delete_rules(ns):
    for family in ("-4", "-6"):
        for priority in re.findall(r"(?m)^(\d+):.* 77\d{7}", ns.run("ip", family, "rule")):
            ns.run("ip", family, "rule", "del", "priority", priority, check=False)


@pytest.mark.parametrize("docker_first", [True, False])
def test_containers_on_a_router(lab, docker_first):
    if not docker_first:
        lab.route(*OFFICE)
    container = lab.start_container(lab.hub)
    if docker_first:
        lab.route(*OFFICE)
    for client, addresses in ((lab.laptop.ns, lab.hub.addresses), (lab.web, HUB)):
        for address in addresses:
            wait_for(f"the port is published at {address}", lambda: can_connect(client, address, 8080))
    assert_reaches(container, *lab.laptop.addresses, *WEB)
    assert_reaches(lab.laptop.ns, *PRINTER)


def test_only_containers_reach_the_overlay_address_of_their_host(lab):
    for number, name in enumerate(("docker0", "br-0123456789ab"), 17):
        assert_reaches(lab.attach(lab.hub, number, name), *lab.hub.addresses)
    neighbor = lab.attach(lab.hub, 19, "br-lan")
    assert_reaches(neighbor, "10.19.0.1", "fd19::1")
    lab.hub.cli("config", "reload")
    assert not any(can_ping(neighbor, address) for address in lab.hub.addresses)


def test_containers_on_the_user_of_an_exit_node(lab):
    lab.laptop.ns.sysctl({"net/ipv4/conf/all/rp_filter": 1})
    lab.route(*EVERYTHING)
    container = lab.start_container(lab.laptop)
    assert_reaches(container, *WEB)
    assert tuple(observed_source(container, lab.web, address) for address in WEB) == HUB
    assert_reaches(lab.laptop.ns, *CONTAINER, *HUB)
    lab.cafe.run("nft", "flush ruleset")
    lab.world.core.ip(["route add 192.168.10.0/24 via 203.0.113.10"])
    for address in LAPTOP:
        wait_for(f"replies from {address} bypass the exit node", lambda: can_connect(lab.web, address, 8080))
    assert_reaches(lab.web, *LAPTOP)


@pytest.mark.parametrize("vpn_first", [True, False])
def test_another_full_tunnel(lab, vpn_first):
    if not vpn_first:
        lab.route(OFFICE[0], EVERYTHING[0])
    # The routes and rules of wg-quick and Tailscale.
    lab.laptop.ns.ip(["tuntap add wg0 mode tun", "link set wg0 up", "route add default dev wg0 table 51820",
                      "rule add not fwmark 51820 table 51820", "rule add table main suppress_prefixlength 0",
                      "route add 100.100.1.1 dev wg0 table 52", "rule add priority 5270 table 52"])
    if vpn_first:
        lab.route(OFFICE[0], EVERYTHING[0])
    assert_reaches(lab.laptop.ns, PRINTER[0], WEB[0])
    assert "dev wg0" in lab.laptop.ns.run("ip", "route", "get", "100.100.1.1")
    lab.laptop.ns.ip([f"rule add priority 100 to {OFFICE[0]} table 51820"])
    lab.wait_for_state(OFFICE[0], "blocked")
    assert "to wg0 instead of ginnel0" in problems(lab.laptop)[0]["text"]
    assert "routed to wg0, outside the tunnel" in lab.laptop.cli("why", PRINTER[0])


@pytest.mark.requires("dnsmasq", "wg", "wireguard-go")
def test_wg_client_gateway(lab):
    """A gateway shares port 53 with dnsmasq and, although its host forwards, exposes no subnet."""
    config = lab.hub.cli("wg", "export", "phone")
    values = {k: v.split(", ") for k, v in re.findall(r"^(\w+) = (.*)", config, re.M)}
    server, domain = values["DNS"]
    phone = lab.stack.enter_context(WireGuardGo(lab.web, lab.dir, "phone"))
    routes = [*values["AllowedIPs"], *OFFICE]
    config = re.sub(r"(?m)^(Address|DNS|MTU) .*", "", config)
    phone.load(re.sub(r"AllowedIPs = .*", f"AllowedIPs = {', '.join(routes)}", config))
    phone.up(values["Address"], routes)
    lab.start_hub_resolver()
    lab.hub.ns.sysctl(FORWARDING)
    for tcp in (False, True):
        wait_for("the gateway responds", lambda: query_dns(lab.web, server, f"hub.{domain}", tcp) == server)
    wait_for("members reach dnsmasq", lambda: query_dns(lab.laptop.ns, server, f"hub.{domain}") == EXIT_ANSWER)
    assert not [address for address in (*PRINTER, "10.1.0.1") if can_ping(lab.web, address)]
    assert lab.hub.ns.run("conntrack", "-C").strip() == "0" and "lookup 77" not in lab.hub.ns.run("ip", "rule")
    lab.hub.cli("route", "add", OFFICE[0])
    assert_reaches(lab.web, PRINTER[0])
    lab.hub.stop()
    lab.hub.up()
    wait_for("the node also starts after dnsmasq", lambda: lab.hub.status()["health"] == [])


def assert_fix_works(lab, text, program):
    lab.hub.cli("config", "reload")  # checks at once
    problem, = wait_for("the firewall is reported", lambda: problems(lab.hub))
    assert text in problem["text"] and problem["fix"].startswith(program), problem
    in_mounts_of(lab.hub.process, problem["fix"])


@pytest.mark.requires("ufw", "iptables-legacy")
@pytest.mark.parametrize("program, family, script", [
    ("ufw", 0, "mount --bind /usr/sbin/xtables-legacy-multi /usr/sbin/xtables-nft-multi; "
               "ufw allow 7700; ufw allow in on ginnel0; ufw --force enable"),
    ("iptables-legacy", 0, "iptables-legacy -P FORWARD DROP"),
    ("ip6tables-legacy", 1, "ip6tables-legacy -A FORWARD -j REJECT"),
], ids=["ufw", "legacy", "reject"])
def test_legacy_firewall_is_reported_with_a_fix(lab, program, family, script):
    """The daemon lacks the privileges to change iptables-legacy."""
    shutil.copytree("/etc/ufw", lab.dir / "ufw")
    (lab.dir / "ufw/ufw.conf").write_text("ENABLED=no\nLOGLEVEL=off\n")
    in_mounts_of(lab.hub.process, f"mount --bind {lab.dir}/ufw /etc/ufw")
    lab.route(OFFICE[family])
    assert not problems(lab.hub)
    in_mounts_of(lab.hub.process, script)
    lab.hub.cli("config", "reload")
    lab.wait_for_state(OFFICE[family], "blocked")
    assert doctor_severity(lab.hub) == "warning"
    assert_fix_works(lab, f"packets forwarded to {OFFICE[family]}", program)
    assert observed_source(lab.laptop.ns, lab.printer, PRINTER[family])
    lab.hub.cli("config", "reload")
    lab.wait_for_state(OFFICE[family], "active")


def test_partial_firewalls(lab):
    def set_firewall(hook, rules):
        lab.hub.ns.run("nft", f"add table inet own; delete table inet own; table inet own {{ chain rules {{ "
                              f"type filter hook {hook} priority 0; {rules}; }}; }}")

    def problems_after(traffic, *arguments):
        traffic(lab.laptop.ns, *arguments)
        lab.hub.cli("config", "reload")
        return problems(lab.hub)

    in_mounts_of(lab.hub.process, "[ ! -d /etc/ufw ] || mount -t tmpfs none /etc/ufw")
    lab.route(EVERYTHING[0])
    set_firewall("forward", "iifname != ginnel0 drop")
    wait_for("dropped replies are reported", lambda: problems_after(can_ping, WEB[0]))
    assert_fix_works(lab, "replies from", "nft insert")
    wait_for("replies pass", lambda: not problems_after(can_ping, WEB[0]))
    set_firewall("forward", "meta l4proto != icmp drop")
    wait_for("the probe fails", lambda: problems_after(can_connect, WEB[0], 80))
    wait_for("a selective firewall is accepted", lambda: not problems_after(can_ping, WEB[0]))
    set_firewall("input", "iifname ginnel0 drop")
    name = "hub.lab.ginnel.internal"
    wait_for("dropped queries are reported", lambda: problems_after(query_dns, CAFE[0], name))
    assert_fix_works(lab, "DNS queries", "nft insert")
    wait_for("queries pass", lambda: not problems_after(query_dns, CAFE[0], name))


def test_status_and_why(lab):
    lab.hub.cli("route", "add", OFFICE[0])
    lab.wait_for_state(OFFICE[0], "offered")
    assert f"eth0, outside the tunnel\nroute {OFFICE[0]} via hub: offered" in lab.laptop.cli("why", PRINTER[0])
    lab.route(OFFICE[0], EVERYTHING[0])
    for address, subnet in ((PRINTER[0], OFFICE[0]), (WEB[0], EVERYTHING[0])):
        assert f"routed to ginnel0\nroute {subnet} via hub: active\nhub " in lab.laptop.cli("why", address)
    assert "\nexit hub  active\n" in lab.laptop.cli("status")
    lab.hub.stop()
    wait_for("the hub is down", lambda: lab.laptop.status()["hubs"][0]["state"] == "down")
    assert "UDP ok" not in lab.laptop.cli("status")
    wait_for("the exit node is not active", lambda: lab.laptop.status()["exit"]["state"] != "active")


def test_overlay_addresses_are_invalid_on_the_lan(lab):
    lab.laptop.ns.sysctl({"net/ipv4/conf/all/rp_filter": 2})
    for own, member, lan, attacker in zip(lab.laptop.addresses, lab.hub.addresses, LAPTOP, CAFE):
        lab.cafe.ip([f"route add {own} via {lan}", f"address add {member} dev lo nodad"])
        assert_reaches(lab.cafe, lan)
        with lab.laptop.ns.socket(socket.AF_INET6) as service:
            service.bind(("::", 5000))
            service.settimeout(TIMEOUT)
            for source, destination in ((attacker, own), (member, own), (member, lan), (attacker, lan)):
                with lab.cafe.socket(family_of(own)) as sender:
                    sender.bind((source, 0))
                    sender.sendto(f"{source} {destination}".encode(), (destination, 5000))
            assert service.recv(100).decode() == f"{attacker} {lan}"
        assert_reaches(lab.laptop.ns, own, member)


def test_a_neighbor_cannot_pose_as_a_container(lab):
    container = lab.start_container(lab.laptop)
    lab.laptop.ns.run("nft", "add rule inet docker outbound oifname ginnel0 masquerade")
    for member, lan, source in zip(lab.hub.addresses, LAPTOP, CONTAINER):
        assert_reaches(lab.cafe, lan)
        assert_reaches(container, member)
        lab.cafe.ip([f"route add {member} via {lan}", f"address add {source} dev lo nodad"])
        with lab.hub.ns.socket(family_of(member)) as service:
            service.bind((member, 5000))
            service.settimeout(TIMEOUT)
            for ns in (lab.cafe, container):
                with ns.socket(family_of(member)) as sender:
                    sender.bind((source, 0))
                    sender.sendto(ns.name.encode(), (member, 5000))
            assert service.recv(100).decode() == container.name


def test_running_without_a_firewall_needs_an_opt_out(lab):
    lab.hub.stop()
    with mount_namespace():
        call("mount", "--bind", "/bin/false", "/usr/sbin/nft")
        with pytest.raises(NodeFailed, match="exited"):
            lab.hub.up()
        lab.hub.cli("config", "set", "tun.require_firewall", "false")
        lab.hub.up()
    assert "not protected from the LAN" in str(problems(lab.hub))


def test_missing_nft_does_not_take_the_device_away(lab):
    lab.hub.stop()
    with mount_namespace():
        call("mount", "-t", "tmpfs", "none", "/usr/sbin")
        with pytest.raises(NodeFailed, match="exited"):
            lab.hub.up()
    assert "cannot protect the overlay" in Path(lab.hub.log).read_text()
    assert "ginnel0" in lab.hub.ns.run("ip", "link")


def test_firewall_precedes_the_addresses(lab):
    real, spy, seen = shutil.copy("/usr/sbin/nft", lab.dir), lab.dir / "spy-nft", lab.dir / "addresses"
    spy.write_text(f'#!/bin/sh\n[ -e {seen} ] || {shutil.which("ip")} address > {seen}\nexec {real} "$@"\n')
    spy.chmod(0o755)
    lab.hub.cli("down", "--device", "remove")
    with mount_namespace():
        call("mount", "--bind", str(spy), "/usr/sbin/nft")
        lab.hub.up()
    assert "ginnel0" in seen.read_text()
    assert not [address for address in lab.hub.addresses if address in seen.read_text()]


def test_acl_test_accepts_selectors(lab):
    def allows(to, what):
        return json.loads(lab.hub.cli("policy", "test", "hub", to, what, "--json", check=False))["allowed"]

    lab.hub.cli("policy", "apply", "-", "--confirm", text="""allow = [
        {from = ["hub"], to = ["internet"], what = ["tcp/80"]}, {from = ["hub"], to = ["*"], what = ["lock/x"]}]""")
    assert allows("internet", "tcp/80") and not allows("internet", "tcp/81")
    assert allows("*", "lock/x") and not allows("*", "lock/y")


@LIFETIMES
def test_routes_from_the_lan_do_not_divert_traffic(lab, lifetime):
    def inject(ranges, protocols=("dhcp", "ra")):
        lab.laptop.ns.ip([f"route add {to} via {via} proto {by}" for to, via, by in zip(ranges, CAFE, protocols)])

    wait_for("leaks are detected", lambda: lab.leaks(*WEB) == WEB)
    inject(lab.hub.addresses)
    assert not lab.leaks(*lab.hub.addresses)
    assert_reaches(lab.laptop.ns, *lab.hub.addresses)
    lab.laptop.stop()
    lab.laptop.up()
    inject(OFFICE, ("boot", "boot"))
    lab.route(*OFFICE, *EVERYTHING)
    inject(PRINTER)
    inject(("192.0.0.0/4", "2000::/4"))
    lab.laptop.ns.ip([f"address add {address} dev eth0 valid_lft {lifetime} preferred_lft 0"
                      for address in ("203.0.113.5/30", "2001:db8:ff01::5/64")])
    lab.laptop.stop()
    lab.laptop.up()
    assert_reaches(lab.laptop.ns, *lab.hub.addresses, *PRINTER, *WEB, *CAFE)
    assert not lab.leaks(*lab.hub.addresses, *PRINTER, *WEB)
    inject(WEB, ("static", "static"))
    wait_for("the administrator's routes apply", lambda: lab.leaks(*WEB) == WEB)


@LIFETIMES
def test_subnets_from_the_lan(lab, lifetime):
    """They are reported, and with the kill switch they divert nothing."""
    laptop, member = lab.laptop, lab.hub.addresses[0]
    lab.route(*OFFICE)
    neighbor = unused_addresses_near_hub(lab)[0] + "/24"
    laptop.ns.ip([f"address add {address} dev eth0 valid_lft {lifetime} preferred_lft 0"
                  for address in ("10.1.0.5/29", "fd01::5/64", neighbor)])
    for subnet in OFFICE:
        wait_for(f"{subnet} is reported", lambda: f"{subnet} out of the tunnel" in str(laptop.status()["health"]))
    laptop.cli("config", "set", "routes.kill_switch", "true")
    laptop.stop()
    laptop.up()
    assert_reaches(laptop.ns, member, *PRINTER)
    assert "out of the tunnel" not in str(laptop.status()["health"])
    lab.hub.cli("route", "rm", OFFICE[0])
    lab.wait_for_state(OFFICE[0], "waiting")
    assert "ginnel0" in laptop.ns.run("ip", "route", "get", PRINTER[0])


def test_being_in_the_office_is_not_a_fault(ginnel, exit_stack):
    world = exit_stack.enter_context(World(["samelan+v6"]))
    mesh = exit_stack.enter_context(Mesh(ginnel, world))
    (router, laptop), office = mesh.peers, ("192.168.10.0/24", "2001:db8:a:1::/64")
    for subnet in office:
        router.cli("route", "add", subnet)

    def warnings():
        return [entry for entry in laptop.status()["health"] if "out of the tunnel" in entry["text"]]

    # The router is first reachable only through the hub, as from another LAN with these addresses.
    router.ns.run("nft", "table inet far { chain c { type filter hook input priority 0; "
                         f"meta l4proto udp ip saddr != {world.hubs[0].addresses[0]} drop; "
                         "meta l4proto udp meta nfproto ipv6 drop; }; }")
    configure(laptop, "routes.accept", f"any via {router.name}")
    wait_for("both subnets are reported", lambda: len(warnings()) == 2)
    laptop.cli("ping", router.name, "-c", "1")
    assert len(warnings()) == 2 and not re.search("kill_switch|routes.local", str(warnings()))
    laptop.stop()
    router.ns.run("nft", "delete table inet far")
    laptop.up()  # and sends nothing to the router
    for subnet in office:
        wait_for("the route is known", lambda: route_states(laptop, subnet) == {router.name: "clash"})
    wait_for("the laptop is healthy", lambda: laptop.status()["health"] == [])
    assert "dev eth0" in laptop.ns.run("ip", "route", "get", "192.168.10.1")


@pytest.mark.parametrize("length", [24, 16, 8])
def test_lan_starts_to_overlap_the_overlay(lab, length):
    """The LAN works, but can neither capture nor use the address of a member."""
    laptop, member = lab.laptop, lab.hub.addresses[0]
    own = laptop.addresses[0]
    gateway, leased, *_ = unused_addresses_near_hub(lab)
    link = lab.cafe.run("ip", "route", "get", LAPTOP[0]).split()[2]
    lab.cafe.ip([f"address add {gateway}/{length} dev {link}", f"address add {member} dev lo",
                 f"route add {own} via {leased}"])
    laptop.ns.ip([f"address add {leased}/{length} dev eth0"])
    assert_reaches(lab.cafe, leased)
    assert observed_source(laptop.ns, lab.cafe, gateway) == leased
    assert observed_source(laptop.ns, lab.hub.ns, member) == own
    wait_for("the overlap is reported", lambda: "overlaps the overlay" in str(laptop.status()["health"]))
    wait_for("the routes are intact", lambda: not problems(laptop))
    with laptop.ns.socket(socket.AF_INET) as service:
        service.bind(("0.0.0.0", 5000))
        service.settimeout(TIMEOUT)
        for source, destination in ((gateway, own), (member, leased), (gateway, leased)):
            with lab.cafe.socket(socket.AF_INET) as sender:
                sender.bind((source, 0))
                sender.sendto(f"{source} {destination}".encode(), (destination, 5000))
        assert service.recv(100).decode() == f"{gateway} {leased}"
    phone = lab.hub.json("wg", "export", "phone")["addresses"][0]
    wait_for("a new member is protected", lambda: "eth0" not in laptop.ns.run("ip", "route", "get", phone))
    lab.hub.cli("revoke", "phone")
    lab.route(EVERYTHING[0])
    wait_for("the LAN also works with an exit node", lambda: lab.leaks(gateway))
    lab.hub.stop()
    laptop.cli("config", "reload")
    delete_rules(laptop.ns)
    assert not lab.leaks(member)
    laptop.cli("config", "set", "routes.kill_switch", "true")
    laptop.cli("config", "reload")
    assert not lab.leaks(gateway)


def test_new_gateways_do_not_resolve_to_the_tunnel(lab):
    laptop = lab.laptop
    configure(laptop, "routes.kill_switch", "true")
    lab.route(OFFICE[0], EVERYTHING[0])
    for network in ("10.1.0", "198.51.100"):  # an accepted subnet, and a public one
        laptop.ns.ip([f"address add {network}.77/24 dev eth0", f"route add default via {network}.1 metric 9"])
        assert "dev eth0" in laptop.ns.run("ip", "route", "show", "default", "metric", "9")
        laptop.ns.ip(["route del default metric 9"])


def test_restart_without_a_hub_does_not_leak(lab):
    lab.route(*OFFICE)
    lab.laptop.stop()
    lab.hub.stop()
    lab.laptop.up()
    assert_reaches(lab.laptop.ns, *CAFE)
    assert not lab.leaks(*PRINTER)


def test_removed_rules_never_leak(lab):
    lab.route(*OFFICE, *EVERYTHING)
    for _ in range(3):
        delete_rules(lab.laptop.ns)
        assert not lab.leaks(*WEB, *PRINTER)
        lab.laptop.cli("config", "reload")
        assert "ginnel0" in lab.laptop.ns.run("ip", "route", "get", WEB[0])
    lab.laptop.kill()
    delete_rules(lab.laptop.ns)
    assert not lab.leaks(*WEB, *PRINTER)
    lab.laptop.cli("down")
    wait_for("without a kill switch, direct access returns", lambda: lab.leaks(*WEB) == WEB)


def test_kill_switch(lab):
    laptop = lab.laptop
    laptop.cli("config", "set", "routes.kill_switch", "true")
    lab.route(*EVERYTHING)
    laptop.kill()
    lab.assert_blocked()
    assert "E_ADDRESS_IN_USE" not in laptop.cli("doctor", check=False), "its own device is no conflict"
    laptop.cli("down")
    lab.assert_blocked()
    laptop.ns.run("nft", "flush ruleset")
    assert not lab.leaks(*WEB), "the routes suffice"
    laptop.ns.run("nft", "-f", f"{laptop.dir}/state/kill-switch.nft")
    lab.assert_blocked()
    assert_reaches(laptop.ns, *CAFE)
    laptop.up()
    assert_reaches(laptop.ns, *WEB)
    laptop.stop()
    delete_rules(laptop.ns)
    assert not lab.leaks(*WEB), "the firewall suffices"
    lab.assert_blocked()
    assert doctor_severity(laptop) == "warning"
    laptop.cli("down", "--unblock")
    wait_for("direct access returns", lambda: lab.leaks(*WEB) == WEB)
    assert "kill_switch" not in laptop.ns.run("nft", "list", "ruleset")
    assert "table 77" not in laptop.ns.run("ip", "route", "show", "table", "all")


def test_blocking_routes_survive_networkd_and_a_start(lab):
    """Without a TUN device, they are the only protection if nft fails."""
    laptop = lab.laptop
    configure(laptop, "routes.kill_switch", "true")
    lab.route(EVERYTHING[0])
    laptop.cli("down", "--device", "remove")
    with mount_namespace():
        call("mount", "--bind", "/dev/null", "/dev/net/tun")
        laptop.cli("up", "--block-only")
    routes = laptop.ns.run("ip", "-4", "route", "show", "table", "all", "type", "unreachable")
    assert "proto kernel" in routes, "systemd-networkd deletes the others when it configures a link"

    with laptop.ns.entered():
        monitor = lab.stack.enter_context(socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE))
    ipv4_routes_and_rules, del_route, new_rule, unreachable = 0xc0, 25, 32, 7  # see rtnetlink(7)
    monitor.bind((0, ipv4_routes_and_rules))
    monitor.settimeout(TIMEOUT)
    laptop.up()
    while (message := monitor.recv(4096))[4] != new_rule:
        assert (message[4], message[23]) != (del_route, unreachable), "its replacement has no rule yet"


def test_start_without_a_firewall_does_not_leak(lab):
    laptop = lab.laptop
    configure(laptop, "routes.kill_switch", "true")
    lab.route(EVERYTHING[0])
    laptop.cli("down", "--unblock", "--device", "remove")
    with mount_namespace():
        call("mount", "--bind", "/bin/false", "/usr/sbin/nft")
        laptop.cli("up", "--block-only", check=False)
        laptop.launch()
    while laptop.process.poll() is None:
        for address, source in zip(WEB, LAPTOP):
            with laptop.ns.socket(family_of(address)) as sender, contextlib.suppress(OSError):
                sender.connect((address, 4444))
                assert sender.getsockname()[0] != source
    assert "cannot protect the overlay" in laptop.tail()


def test_kill_switch_that_fails_to_load_is_reported(lab):
    laptop = lab.laptop
    configure(laptop, "routes.kill_switch", "true")
    lab.route(*EVERYTHING)
    assert laptop.status()["exit"]["kill_switch"]
    in_mounts_of(laptop.process, "mount --bind /bin/false /usr/sbin/nft")
    laptop.ns.run("nft", "flush ruleset")
    assert not laptop.status()["exit"]["kill_switch"]
    wait_for("the failure is reported", lambda: "nft failed" in str(laptop.status()["health"]))
    laptop.cli("down", "--unblock")
    wait_for("direct access returns", lambda: lab.leaks(*WEB) == WEB)
    command = shlex.join(laptop.command("up", "--block-only"))
    output = call("unshare", "-m", "sh", "-c", f"mount --bind /bin/false /usr/sbin/nft && ! {command} 2>&1")
    assert "nft failed" in output
    assert not lab.leaks(*WEB), "the routes do not depend on nft"
    laptop.ns.sysctl(FORWARDING)
    assert not lab.leaks(*WEB, sender=lab.attach(laptop, 17))
    assert_reaches(laptop.ns, *CAFE)
    assert lab.leaks(WEB[0], source=LAPTOP[0]), "IPv4 servers can still reply"
    assert not Path(laptop.dir, "state/kill-switch.nft").exists(), "nft would reject a ruleset that includes it"


def test_kill_switch_that_cannot_be_turned_on_is_an_error(lab):
    laptop = lab.laptop
    lab.route(*EVERYTHING)
    in_mounts_of(laptop.process, "mount --bind /bin/false /usr/sbin/nft")
    with pytest.raises(NodeFailed, match="cannot apply routes.kill_switch: nft failed"):
        configure(laptop, "routes.kill_switch", "true")
    errors = wait_for("an error", lambda: [entry for entry in laptop.status()["health"] if entry["severity"] == "error"])
    assert "kill switch" in errors[0]["text"] and "nft failed" in errors[0]["text"]
    in_mounts_of(laptop.process, "umount --lazy /usr/sbin/nft")  # it is busy during each of the daemon's retries
    wait_for("it recovers", lambda: "kill switch" not in str(laptop.status()["health"]))
    assert laptop.status()["exit"]["kill_switch"]
    laptop.cli("config", "reload")


def test_kill_switch_has_no_loopholes(lab):
    def raw_socket(ns, address):
        with ns.entered():
            out = lab.stack.enter_context(socket.socket(socket.AF_INET6, socket.SOCK_RAW, 253))
        out.bind((address, 0))
        out.settimeout(TIMEOUT)
        return out

    def arrives(receiver):
        return bool(select.select([receiver], [], [], 0.3)[0])

    laptop = lab.laptop
    lab.cafe.run("nft", "insert rule inet lab forward meta nfproto ipv6 accept")
    assert_reaches(laptop.ns, WEB[1])
    local, remote = raw_socket(laptop.ns, LAPTOP[1]), raw_socket(lab.web, WEB[1])
    configure(laptop, "routes.kill_switch", "true")
    lab.route(*EVERYTHING)
    remote.sendto(b"x", (LAPTOP[1], 0))
    local.recv(1)
    with contextlib.suppress(PermissionError):
        local.sendto(b"secret", (WEB[1], 0))
    assert not arrives(remote), "a flow of another protocol that predates the kill switch"

    container = lab.start_container(laptop)
    laptop.stop()
    with lab.web.socket(socket.AF_INET6) as server, container.socket(socket.AF_INET6) as client:
        server.bind((WEB[1], 547))
        client.bind(("", 546))
        assert_reaches(container, "fd17::1")
        client.sendto(b"secret", (WEB[1], 547))
        assert not arrives(server), "a container that uses the ports of DHCP"
    with lab.cafe.socket(socket.AF_INET) as server, laptop.ns.socket(socket.AF_INET) as client:
        lab.cafe.ip(["address add 198.51.100.67 dev lo"])
        server.bind(("198.51.100.67", 67))
        server.settimeout(TIMEOUT)
        client.bind((LAPTOP[0], 68))
        client.sendto(b"renew", server.getsockname())
        assert server.recv(5) == b"renew"


@pytest.mark.requires("dnsmasq")
@pytest.mark.skipif(not Path("/proc/sys/net/bridge").exists(), reason="needs br_netfilter")
def test_bridged_guests_keep_their_own_gateway(lab):
    laptop = lab.laptop
    guest, routed = lab.attach(laptop, 17), lab.attach(laptop, 18)
    laptop.ns.sysctl({"net/bridge/bridge-nf-call-iptables": 1, "net/ipv4/ip_forward": 1})
    laptop.stop()
    laptop.ns.ip(["link add br0 up type bridge",
                  *(f"{command} {port}{rest}" for port in ("eth0", "net17", "net18")
                    for command, rest in (("address flush", ""), ("link set", " master br0"))),
                  f"address add {LAPTOP[0]}/24 dev br0", f"route add default via {CAFE[0]}"])
    lab.cafe.ip(["neighbor flush all"])
    for ns, host, gateway in ((guest, 50, CAFE[0]), (routed, 51, LAPTOP[0])):
        ns.ip(["address flush eth0", f"address add 192.168.10.{host}/24 dev eth0", f"route add default via {gateway}"])
        ns.sysctl({"net/ipv4/conf/all/accept_redirects": 0, "net/ipv4/conf/eth0/accept_redirects": 0})
    lab.start_dnsmasq(lab.cafe, HUB[0])
    laptop.cli("config", "set", "routes.kill_switch", "true")
    laptop.up()
    lab.route(OFFICE[0], EVERYTHING[0])
    assert_reaches(guest, WEB[0])
    assert observed_source(guest, lab.web, WEB[0]) != HUB[0]
    wait_for("the guest's resolver responds", lambda: query_dns(guest, CAFE[0], "web.example") == HUB[0])
    assert lab.leaks(PRINTER[0], sender=guest)
    assert_reaches(routed, LAPTOP[0])
    assert not lab.leaks(WEB[0], PRINTER[0], sender=routed) and not lab.leaks(WEB[0], device="br0")
    laptop.kill()
    laptop.cli("down", "--device", "remove")
    assert not laptop.ns.run("nft", "list ruleset")


def test_marks_affect_only_strict_reverse_path_filters(lab):
    """Elsewhere, src_valid_mark would only break transparent proxies."""
    def uses_marks():
        lab.laptop.cli("config", "reload")
        return lab.laptop.ns.run("sysctl", "-n", "net.ipv4.conf.eth0.src_valid_mark").strip() == "1"

    lab.laptop.ns.sysctl({"net/ipv4/conf/all/rp_filter": 2})
    lab.route(EVERYTHING[0])
    assert not uses_marks()
    lab.laptop.ns.sysctl({"net/ipv4/conf/all/rp_filter": 1, "net/ipv4/conf/eth0/rp_filter": 1})
    assert uses_marks()
    lab.laptop.cli("route", "rm", EVERYTHING[0])
    assert not uses_marks()


def test_kill_switch_keeps_only_incoming_connections(lab):
    def carries(sender, receiver, timeout=TIMEOUT):
        sender.send(b"x")
        return bool(select.select([receiver], [], [], timeout)[0])

    laptop = lab.laptop
    lab.cafe.run("nft", "insert rule inet lab forward meta nfproto ipv6 accept")
    laptop.ns.sysctl(FORWARDING)
    guest = lab.attach(laptop, 17)  # routed without NAT
    lab.cafe.ip([f"route add {CONTAINER[0]} via {LAPTOP[0]}"])
    outgoing = [lab.connect(guest, lab.web, WEB[0]), *(lab.connect(laptop.ns, lab.web, address) for address in 2 * WEB)]
    with laptop.ns.entered():  # a loopback listener must not exempt its port
        lab.stack.enter_context(socket.create_server(("127.0.0.1", outgoing[2][0].getsockname()[1])))
    incoming = [lab.connect(lab.web, laptop.ns, LAPTOP[1])]
    configure(laptop, "routes.kill_switch", "true")
    lab.route(*EVERYTHING)
    incoming += [lab.connect(lab.web, laptop.ns, LAPTOP[1]), lab.connect(lab.cafe, guest, CONTAINER[0])]
    for client, server in outgoing[:3]:
        assert carries(server, client)  # connection tracking now takes the server for the client
    assert not any(carries(client, server, 0.1) for client, server in outgoing)
    assert all(carries(server, client) for client, server in incoming)


def test_kill_switch_lets_only_listed_udp_ports_reply(lab):
    def open_flow(local_address, remote_address, port=0, connect=False):
        local, remote = (lab.stack.enter_context(ns.socket(family_of(local_address), socket.SOCK_DGRAM))
                         for ns in (lab.laptop.ns, lab.web))
        local.bind((local_address, port))
        remote.bind((remote_address, 0))
        local.settimeout(TIMEOUT)
        remote.settimeout(TIMEOUT)
        if connect:
            local.connect(remote.getsockname())
        return local, remote

    def is_answered(local, remote, timeout):
        remote.send(b"x")
        with contextlib.suppress(PermissionError):
            local.sendto(*local.recvfrom(1))
        return bool(select.select([remote], [], [], timeout)[0])

    lab.cafe.run("nft", "insert rule inet lab forward meta nfproto ipv6 accept")
    lab.laptop.cli("config", "set", "routes.udp_servers", "1194,60000-60010")
    outgoing = [open_flow(*addresses, port, connect) for addresses in zip(LAPTOP, WEB)
                for port, connect in ((0, False), (0, True), (4500, False))]
    for local, remote in outgoing:
        local.sendto(b"x", remote.getsockname())
        remote.connect(remote.recvfrom(1)[1])
    incoming = [open_flow(LAPTOP[1], WEB[1], port) for port in (1194, 60001)]
    configure(lab.laptop, "routes.kill_switch", "true")
    lab.route(*EVERYTHING)
    incoming.append(open_flow(LAPTOP[1], WEB[1], 60010))
    for local, remote in incoming:
        remote.connect(local.getsockname())
    assert not any(is_answered(*flow, 0.1) for flow in outgoing)
    assert all(is_answered(*flow, TIMEOUT) for flow in incoming)
    for step in (lab.laptop.kill, lab.laptop.up):
        step()
        assert not any(is_answered(*flow, 0.1) for flow in outgoing)
        assert all(is_answered(*flow, TIMEOUT) for flow in incoming)


def test_ipv6_forwarding_stays_on_only_for_other_programs(lab):
    lab.hub.ns.sysctl({"net/ipv6/conf/all/forwarding": 0})
    lab.route(OFFICE[1])
    for settings, expected in (({}, "0"), (FORWARDING, "1")):
        assert_reaches(lab.laptop.ns, PRINTER[1])
        lab.hub.ns.sysctl(settings)
        lab.hub.stop()
        lab.hub.up()  # continues the journal
        lab.hub.cli("down", "--device", "remove")
        assert lab.hub.ns.run("sysctl", "-n", "net.ipv6.conf.all.forwarding").strip() == expected
        lab.hub.up()


def test_kill_switch_without_a_tun_device(lab):
    laptop = lab.laptop
    lab.route(*EVERYTHING)
    laptop.stop()
    laptop.cli("config", "set", "routes.kill_switch", "true")
    laptop.cli("config", "set", "tun.enable", "auto")
    with mount_namespace():
        call("mount", "--bind", "/dev/null", "/dev/net/tun")
        laptop.up()
    assert not lab.leaks(*WEB)
    assert_reaches(laptop.ns, *CAFE)
    for command in ("flush ruleset", f"flush chain inet {laptop.ns.run('nft', 'list tables').split()[-1]} outbound"):
        laptop.ns.run("nft", command)
        wait_for("the kill switch is repaired", lambda: laptop.status()["exit"]["kill_switch"])
        lab.assert_blocked()
    configure(laptop, "routes.kill_switch", "false")
    assert not laptop.status()["exit"]["kill_switch"]
    configure(laptop, "routes.kill_switch", "true")
    assert laptop.status()["exit"]["kill_switch"], "it is on again when the reload returns"
    laptop.stop()
    laptop.cli("down", "--unblock")
    wait_for("direct access returns", lambda: lab.leaks(*WEB) == WEB)


def test_kill_switch_after_a_failed_start(lab):
    laptop = lab.laptop
    config, key, journal = (Path(laptop.dir, name) for name in ("ginnel.toml", "state/identity.key", "state/host-changes"))

    def reboot():
        laptop.ns.run("nft", "flush ruleset")
        laptop.ns.ip(["link del ginnel0"])
        delete_rules(laptop.ns)
        journal.write_text("earlier-" + journal.read_text())
        wait_for("nothing is blocked", lambda: lab.leaks(*WEB) == WEB)

    def leaks_after_failed_start(path, text):
        original = path.read_bytes()
        path.write_text(text)
        with pytest.raises(NodeFailed, match="exited"):
            laptop.up()
        path.write_bytes(original)
        return lab.leaks(*WEB)

    lab.route(*EVERYTHING)
    laptop.stop()
    laptop.cli("config", "set", "routes.kill_switch", "true")
    assert not leaks_after_failed_start(key, "corrupt")
    reboot()
    assert not leaks_after_failed_start(config, "[syntax error")
    laptop.ns.run("nft", "flush ruleset")
    with laptop.ns.socket(socket.AF_INET) as occupant:
        occupant.bind(("0.0.0.0", 7800))
        laptop.cli("config", "set", "node.listen", "0.0.0.0:7800")
        assert not leaks_after_failed_start(config, config.read_text())
    laptop.up()
    assert_reaches(laptop.ns, *WEB)
    laptop.stop()
    reboot()
    laptop.cli("config", "set", "routes.kill_switch", "false")
    laptop.up()
    laptop.stop()
    assert not leaks_after_failed_start(config, "[syntax error")
    laptop.cli("down")
    assert lab.leaks(*WEB) == WEB, "the kill switch was last off"


def test_kill_switch_can_be_lifted_after_a_change_of_identity(lab):
    laptop = lab.laptop
    laptop.cli("config", "set", "routes.kill_switch", "true")
    lab.route(*EVERYTHING)
    laptop.stop()
    laptop.cli("join", "--new-identity", "--name", "found", "--token-file", "-", text=lab.hub.cli("invite"))
    assert not lab.leaks(*WEB)
    laptop.up()
    laptop.stop()
    laptop.cli("down", "--unblock")
    wait_for("direct access returns", lambda: lab.leaks(*WEB) == WEB)


@pytest.mark.requires("dnsmasq")
def test_dns_goes_through_the_exit_node(lab):
    """The access rules allow only the internet, which includes the resolver but not the office."""
    private, private6 = "10.53.0.1", "fd53::1"
    lab.cafe.ip([f"address add {address} dev lo" for address in (private, private6)])
    log = lab.start_dnsmasq(lab.cafe, HUB[0])
    lab.start_hub_resolver()
    container = lab.start_container(lab.laptop)
    lab.laptop.ns.sysctl({"net/ipv4/conf/all/rp_filter": 1})
    lab.laptop.stop()
    lab.laptop.cli("config", "set", "network.hubs", f'["{HUB[0]}:7700", "hub.vpn.example.org:7700"]')
    lab.laptop.up()
    for node in (lab.hub, lab.laptop):
        with open(Path(node.dir, "ginnel.toml"), "a", encoding="ascii") as file:
            file.write('[[allow]]\nfrom = ["*"]\nto = ["internet"]\nwhat = ["tcp/443", "icmp"]\n')
    lab.route(OFFICE[0], EVERYTHING[0])
    assert_reaches(lab.laptop.ns, WEB[0], HUB[0])
    assert not can_ping(lab.laptop.ns, PRINTER[0])
    for server in (*CAFE, private, private6):
        for ns, tcp in ((lab.laptop.ns, False), (lab.laptop.ns, True), (container, False)):
            wait_for(f"{ns.name} queries {server}", lambda: query_dns(ns, server, "secret.example", tcp) == EXIT_ANSWER)
    lab.hub.stop()
    assert not query_dns(lab.laptop.ns, CAFE[0], "secret.example")
    for server in (*CAFE, private):
        wait_for(f"{server} resolves the hub", lambda: query_dns(lab.laptop.ns, server, "Hub.vpn.example.org") == HUB[0])
    assert "secret" not in log.read_text() and "vpn.example.org" in log.read_text()


@pytest.mark.requires("dnsmasq", "dbus-daemon", "busctl")
def test_systemd_resolved_does_not_leak(lab):
    log = lab.start_dnsmasq(lab.cafe, HUB[0])
    lab.start_hub_resolver()
    # A server that belongs to a link, as one from DHCP does, makes resolved bypass the routing rules.
    Resolved(lab.stack, lab.laptop.ns, CAFE[0])
    wait_for("resolved uses the LAN", lambda: query_dns(lab.laptop.ns, "127.0.0.53", "before.example") == HUB[0])
    lab.route(EVERYTHING[0])
    wait_for("resolved uses the exit", lambda: query_dns(lab.laptop.ns, "127.0.0.53", "secret.example") == EXIT_ANSWER)
    assert "before" in log.read_text() and "secret" not in log.read_text()
