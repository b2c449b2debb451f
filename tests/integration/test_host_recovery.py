"""The host's protections let through what the tunnel needs to come up, and nothing else."""
import contextlib
import select
import time

import pytest

from support.host_lab import CAFE, EVERYTHING, EXIT_ANSWER, HUB, LAPTOP, WEB, Lab, assert_reaches, configure, in_mounts_of
from support.polling import wait_for
from support.probes import TIMEOUT, can_ping, family_of, observed_source, query_dns

pytestmark = [pytest.mark.netns, pytest.mark.requires("dnsmasq")]

HUB_NAME = "hub.vpn.example.org"
NTP_REQUEST = b"\x23" + bytes(47)


@pytest.fixture
def lab(ginnel, exit_stack):
    lab = Lab(ginnel, exit_stack)
    lab.dns_log = lab.start_dnsmasq(lab.cafe, HUB[0])
    lab.laptop.stop()
    lab.laptop.cli("config", "set", "network.hubs", f'["{HUB[0]}:7700", "{HUB_NAME}:7700"]')
    lab.laptop.cli("config", "set", "routes.kill_switch", "true")
    lab.laptop.up()
    return lab


def assert_resolves(lab, name, server=CAFE[0]):
    wait_for(f"{server} resolves {name}", lambda: query_dns(lab.laptop.ns, server, name) == HUB[0])


def assert_dns_is_blocked(lab, server=CAFE[0]):
    assert not query_dns(lab.laptop.ns, server, "secret.example")
    assert "secret" not in lab.dns_log.read_text()


def answers_arp(lab):
    can_ping(lab.cafe, LAPTOP[0])
    return "REACHABLE" in lab.cafe.run("ip", "neighbor", "show", LAPTOP[0])


def ntp_source(lab, address, request=NTP_REQUEST):
    """Returns the source address that the server saw, if its response arrived."""
    with lab.web.socket(family_of(address)) as server, lab.laptop.ns.socket(family_of(address)) as client, \
            contextlib.suppress(OSError):
        server.bind((address, 123))
        server.settimeout(0.3)
        client.settimeout(0.3)
        client.sendto(request, (address, 123))
        source = server.recvfrom(100)[1]
        server.sendto(bytes(48), source)
        client.recv(100)
        return source[0]
    return None


def test_wrong_clock_lets_only_ntp_through(lab, skew_library):
    laptop, skew = lab.laptop, lab.dir / "skew"
    laptop.ns.sysctl({"net/ipv4/conf/all/rp_filter": 1})
    lab.route(*EVERYTHING)
    laptop.stop()
    skew.write_text(str(365 * 86400))
    laptop.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(skew)}
    laptop.up()
    in_mounts_of(laptop.process, "mount -t tmpfs none /etc/systemd; echo NTP=time.example > /etc/systemd/timesyncd.conf")
    assert_resolves(lab, "time.example")
    for address in WEB:
        assert wait_for(f"{address} tells the time", lambda: ntp_source(lab, address)) not in HUB
    assert "NTP bypasses" in str(laptop.status()["health"])
    assert not lab.leaks(*WEB) and not ntp_source(lab, WEB[0], bytes(48))
    assert_dns_is_blocked(lab)
    with lab.web.socket(family_of(WEB[0])) as server:
        server.bind((WEB[0], 123))
        server.settimeout(TIMEOUT)
        for user in ("1000", "100"):
            laptop.ns.run("setpriv", "--reuid", user, "bash", "-c", f"printf '#%47s' {user} > /dev/udp/{WEB[0]}/123")
        assert server.recv(100).endswith(b" 100"), "only system users qualify"

    skew.write_text("0")
    wait_for("NTP uses the exit node", lambda: ntp_source(lab, WEB[0]) == HUB[0])
    lab.hub.stop()
    laptop.stop()
    laptop.up()
    assert not ntp_source(lab, WEB[0]) and not query_dns(laptop.ns, CAFE[0], "time.example")


def test_clock_in_1970_is_set_through_the_tunnel(lab, skew_library):
    laptop, skew = lab.laptop, lab.dir / "skew"
    lab.route(*EVERYTHING)
    laptop.stop()
    skew.write_text(str(-int(time.time())))
    laptop.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(skew)}
    laptop.up()
    wait_for("NTP uses the exit node", lambda: ntp_source(lab, WEB[0]) == HUB[0])
    assert "its date is 1970-01-01" in str(laptop.status()["health"])
    skew.write_text("0")
    wait_for("the warning clears", lambda: "E_CLOCK" not in str(laptop.status()["health"]))
    wait_for("NTP still uses the exit node", lambda: ntp_source(lab, WEB[0]) == HUB[0])


def test_only_system_users_query_public_resolvers_directly(lab):
    """Otherwise any user could reveal the host's address, by sending a hub's name to its own server."""
    def query(user, address, source=""):
        message = b"\0\7\1\0\0\1" + bytes(6) + b"\x08ipv4only\x04arpa\0\0\1\0\1"
        lab.laptop.ns.run("setpriv", "--reuid", str(user), "/usr/bin/python3", "-Sc", (
            f"import socket; s = socket.socket({int(family_of(address))}, socket.SOCK_DGRAM); "
            f"s.bind(({source!r}, 0)); s.sendto({message!r}, ({address!r}, 53))"), check=False)

    def is_direct(user, address, source):
        with lab.web.socket(family_of(address)) as server:
            server.bind((address, 53))
            query(user, address, source)
            return select.select([server], [], [], 0.5)[0] and server.recvfrom(99)[1][0] not in HUB

    lab.route(*EVERYTHING)
    for change in (lambda: None, lab.laptop.stop):
        change()
        for address, source in zip(WEB, LAPTOP):
            wait_for("a system user's query passes", lambda: is_direct(100, address, source))
            assert not is_direct(65534, address, source) and not is_direct(1000, address, "")
        logged = lab.dns_log.read_text().count("ipv4only")
        query(65534, CAFE[0])  # as NetworkManager's dnsmasq does
        wait_for("the LAN's resolver is asked", lambda: lab.dns_log.read_text().count("ipv4only") > logged)


def test_laptop_on_an_accepted_subnet(lab):
    laptop = lab.laptop
    laptop.ns.sysctl({"net/ipv4/conf/eth0/rp_filter": 1, "net/ipv4/conf/all/rp_filter": 1})
    configure(laptop, "routes.accept", "192.168.10.0/24 via hub")  # as if accepted elsewhere
    lab.route("192.168.10.0/24")
    lab.cafe.ip(["neighbor flush all"])
    wait_for("the laptop answers ARP", lambda: answers_arp(lab))
    assert "rp_filter on eth0" in str(laptop.json("route", "ls"))
    lab.hub.stop()
    assert "blocks direct access to 192.168.10.0/24 on eth0" in str(laptop.status()["health"])
    assert_resolves(lab, HUB_NAME)
    assert_dns_is_blocked(lab)
    lab.cafe.ip(["address add 192.168.10.9 dev lo"])
    configure(laptop, "routes.local", CAFE[0])
    assert_resolves(lab, "web.example")
    assert not lab.leaks("192.168.10.9")
    for key, value in (("routes.local", "192.168.10.0/24"), ("tun.trusted_interfaces", "eth0")):
        configure(laptop, key, value)
        assert_reaches(laptop.ns, "192.168.10.9")
        assert "blocks direct access" not in str(laptop.status()["health"])
        assert laptop.ns.run("cat", "/proc/sys/net/ipv4/conf/eth0/rp_filter").strip() != "2"
        configure(laptop, key, "[]")
        assert not lab.leaks("192.168.10.9")


def test_resolver_behind_a_dead_router(lab):
    resolver = "172.20.0.1"
    lab.cafe.ip([f"address add {resolver} dev lo"])
    configure(lab.laptop, "routes.kill_switch", "false")
    lab.route("172.20.0.0/24")
    assert not query_dns(lab.laptop.ns, resolver, HUB_NAME)
    lab.hub.stop()
    assert_resolves(lab, HUB_NAME, resolver)
    assert_dns_is_blocked(lab, resolver)
    lab.hub.up()
    lab.wait_for_state("172.20.0.0/24", "active")
    assert not query_dns(lab.laptop.ns, resolver, HUB_NAME)


def test_local_exceptions_to_an_exit_node(lab):
    laptop = lab.laptop
    lab.route(*EVERYTHING)
    laptop.ns.ip([f"route add {WEB[0]} via {CAFE[0]} proto dhcp"])
    wait_for("the overridden route is reported", lambda: "instead of eth0" in str(laptop.json("route", "ls")))
    configure(laptop, "routes.local", ",".join((WEB[0], CAFE[0], *lab.hub.addresses)))
    assert "instead of eth0" not in str(laptop.json("route", "ls"))
    assert_reaches(laptop.ns, *WEB, *lab.hub.addresses)
    for change in (lambda: None, laptop.kill):
        change()
        assert lab.leaks(*WEB, *lab.hub.addresses) == WEB[:1]
        assert_resolves(lab, "web.example")


def test_native_ipv6_bypasses_the_exit_node_except_for_dns(lab):
    laptop, nat64 = lab.laptop, "64:ff9b::" + WEB[0]
    lab.start_hub_resolver()
    lab.route(EVERYTHING[0])
    lab.assert_blocked()
    configure(laptop, "routes.native_ipv6", "true")
    assert_reaches(laptop.ns, *WEB)
    assert [observed_source(laptop.ns, lab.web, address) for address in WEB] == [HUB[0], LAPTOP[1]]
    assert "IPv6 internet traffic bypasses" in str(laptop.json("route", "ls"))
    for server in (*CAFE, WEB[1]):
        wait_for(f"the exit node answers for {server}", lambda: query_dns(laptop.ns, server, "secret.example") == EXIT_ANSWER)
    assert lab.leaks(*WEB, nat64) == WEB[1:]

    laptop.kill()
    assert lab.leaks(*WEB, nat64) == WEB[1:]
    for server in CAFE:
        assert_dns_is_blocked(lab, server)
    laptop.up()
    configure(laptop, "routes.native_ipv6", "false")
    lab.assert_blocked()


def test_native_ipv6_exposes_no_accepted_subnet_and_no_dns(lab):
    laptop, office, server = lab.laptop, "2001:db8:77::/48", "2001:db8:77::53"
    configure(laptop, "routes.native_ipv6", "true")
    lab.route(EVERYTHING[0], office)
    assert lab.leaks(WEB[1], server) == WEB[1:]

    # Another VPN takes a part of the IPv6 internet, as wg-quick does with a table of its own.
    laptop.ns.ip(["tuntap add vpn0 mode tun", "link set vpn0 up", "route add ::/0 dev vpn0 table 99"])
    laptop.ns.run("ip", "-6", "rule", "add", "to", "2001:db8:99::/48", "table", "99", "priority", "100")
    with laptop.ns.socket(family_of(server)) as client:
        client.sendto(b"data", ("2001:db8:99::1", 4444))
        with pytest.raises(PermissionError):
            client.sendto(b"query", ("2001:db8:99::1", 53))

    laptop.cli("down", "--unblock")
    laptop.cli("up", "--block-only")
    assert not lab.leaks(server)


def test_kill_switch_covers_boot(lab):
    laptop, link_local = lab.laptop, "169.254.169.254"
    lab.route(*EVERYTHING)
    laptop.cli("down", "--device", "remove")
    lab.cafe.ip([f"address add {link_local} dev lo"])
    laptop.ns.ip(["address flush eth0", "link set eth0 down"])
    assert laptop.json("up", "--block-only")["changed"]
    laptop.ns.ip(["link set eth0 up", f"address add {LAPTOP[0]}/24 dev eth0", f"address add {LAPTOP[1]}/64 dev eth0 nodad",
                  *(f"route add default via {gateway}" for gateway in CAFE)])
    assert_reaches(lab.cafe, *LAPTOP)
    lab.assert_blocked()
    for server in (CAFE[0], link_local):
        assert_resolves(lab, HUB_NAME, server)
        assert_dns_is_blocked(lab, server)
    laptop.cli("up", "--block-only")  # as every start does first
    assert_reaches(laptop.ns, CAFE[0])
    laptop.up()
    assert_reaches(laptop.ns, WEB[0])
    assert observed_source(laptop.ns, lab.web, WEB[0]) == HUB[0]
    assert not laptop.json("up", "--block-only")["changed"]
    configure(laptop, "routes.kill_switch", "false")
    laptop.cli("down")
    laptop.cli("config", "set", "tun.enable", "no")
    laptop.up()
    laptop.stop()
    assert not laptop.json("up", "--block-only")["changed"] and not laptop.ns.run("nft", "list ruleset")
    wait_for("no process remains", lambda: not laptop.ns.pids())


def test_enrollment_behind_the_boot_kill_switch(lab, skew_library):
    laptop, skew = lab.laptop, lab.dir / "skew"
    lab.route(*EVERYTHING)
    laptop.cli("down", "--unblock")
    laptop.cli("config", "set", "network.proxy", "http://proxy.example:3128")
    laptop.cli("up", "--block-only")
    assert_resolves(lab, "proxy.example")
    laptop.cli("config", "set", "network.proxy", "none")
    assert not ntp_source(lab, WEB[0])
    skew.write_text(str(365 * 86400))
    laptop.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(skew)}
    join, token = ("join", "--new-identity", "--name", "new", "--token-file", "-"), lab.hub.cli("invite")
    laptop.cli(*join, "--timeout", "3", text=token, check=False)
    wait_for("NTP passes", lambda: ntp_source(lab, WEB[0]))
    assert not lab.leaks(*WEB)
    assert_dns_is_blocked(lab)
    skew.write_text("0")
    laptop.cli(*join, text=token)
    assert not ntp_source(lab, WEB[0])
