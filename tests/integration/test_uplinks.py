"""Failover between a host's uplinks. `bench/run uplinks` measures the pause."""
import contextlib
import os
import shutil
import socket
import tempfile

import pytest

from support.checker import CheckerPair
from support.mesh import DIRECT
from support.numbered_udp import NumberedUdp
from support.polling import wait_for
from support.tcp_flow import Flow, connect
from support.uplink_lab import SWITCH_SECONDS, UplinkLab, uplink_lab

pytestmark = pytest.mark.netns

NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
SAMPLE_BYTES = 500_000


@contextlib.contextmanager
def tcp_traffic(lab):
    """Fails if the connection is reset or corrupted."""
    near, far = connect(lab.alice, lab.bob)
    with near, far:
        # After losses, the kernel's BBR can hold one direction at a few kB/s for many seconds, even without a tunnel.
        for end in (near, far):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"cubic")
        flows = [Flow(near, far), Flow(far, near)]
        yield flows
        for flow in flows:
            flow.finish(lab.ns)


def assert_carries(lab, flows, uplink):
    """Waits until both directions use `uplink`, and the other one carries under 1% as much."""
    def sample():
        for name in lab.sites:
            lab.take_bytes(name)
        goals = [flow.received + SAMPLE_BYTES for flow in flows]
        wait_for("traffic", lambda: all(flow.received > goal for flow, goal in zip(flows, goals)))
        carried = {name: lab.take_bytes(name) for name in lab.sites}
        return carried[uplink] > 0.99 * sum(carried.values())
    wait_for(f"traffic on {uplink}", sample, SWITCH_SECONDS)


def configure(node, key, value):
    node.cli("config", "set", key, value)
    node.cli("config", "reload")


def wait_for_hub(node, online=True):
    wait_for(f"hub online: {online}", lambda: (node.status()["hubs"][0]["state"] == "online") == online)


def can_ping(lab):
    return " 1 received" in lab.ns.run("ping", "-c1", "-W1", lab.bob.addresses[0], check=False)


def backup_only_in_own_table(lab):
    lab.add_source_rules()
    lab.ns.ip(["route del default metric 200"])
    lab.ns.sysctl({"net/ipv4/conf/all/rp_filter": 1})


LABS = {
    "punched": {},
    "relayed": {"near": "symmetric", "far": "symmetric"},
    "tcp": {"near": "udpblocked"},
    "backup_without_udp": {"prepare": lambda lab: lab.fail("eth1", "meta l4proto udp")},
    "source_rules": {"prepare": backup_only_in_own_table},
}


@pytest.mark.parametrize("kind", LABS)
def test_connection_survives_silent_failure_and_returns(ginnel, kind):
    with uplink_lab(ginnel, **LABS[kind]) as lab, tcp_traffic(lab) as flows:
        assert_carries(lab, flows, "eth0")
        lab.fail("eth0")
        assert_carries(lab, flows, "eth1")
        lab.wait_for_states(eth0="down", eth1="active")
        wait_for_hub(lab.alice)
        if kind == "punched":
            wait_for("a direct path", lambda: lab.alice.path_kind(lab.bob) in DIRECT)
        lab.repair("eth0")
        assert_carries(lab, flows, "eth0")
        assert [lab.take_bytes(name, "spoofed") for name in lab.sites] == [0, 0]


@pytest.mark.parametrize("kind, is_to_hub", [("punched", False), ("relayed", False), ("punched", True)])
def test_copies_bridge_a_cut(ginnel, kind, is_to_hub):
    with uplink_lab(ginnel, **LABS[kind]) as lab:
        peer = lab.mesh.hubs[0] if is_to_hub else lab.bob
        configure(lab.alice, "uplinks.copies", "true")
        with NumberedUdp(lab.alice, peer) as udp:
            wait_for("copies", lambda: "copied over eth1" in lab.alice.cli("why", peer.name))
            wait_for("the peer's copies", lambda: peer.json("why", lab.alice.name).get("copies", {}).get("sent"))
            first = udp.sent
            lab.fail("eth0")
            lab.wait_for_states(eth0="down", eth1="active")
            udp.assert_delivered_once(range(first, udp.wait_for_packets(50).stop))
        assert lab.alice.json("why", peer.name)["copies"]["came_first"] > 0
        assert [lab.take_bytes(name, "spoofed") for name in lab.sites] == [0, 0]


def test_ipv6_path_moves_to_the_backup(ginnel):
    with uplink_lab(ginnel, near="symmetric+v6", far="symmetric+v6") as lab, tcp_traffic(lab) as flows:
        for uplink in lab.sites:
            prefix = "[" + lab.sites[uplink].v6(1, "")
            wait_for(prefix, lambda prefix=prefix: prefix in str(lab.bob.peer_status(lab.alice)["path"]["endpoint"]))
            assert_carries(lab, flows, uplink)
            lab.fail("eth0")


@pytest.mark.parametrize("prepare", [None, UplinkLab.add_source_rules], ids=["metrics", "source_rules"])
def test_traffic_follows_a_better_route(ginnel, prepare):
    with uplink_lab(ginnel, far="open", prepare=prepare) as lab:
        lab.ns.ip(["route del default metric 100"])
        with tcp_traffic(lab) as flows:
            wait_for("a direct path", lambda: lab.alice.path_kind(lab.bob) in DIRECT)
            assert_carries(lab, flows, "eth1")
            lab.ns.ip([f"route add default via {lab.gateway('eth0')} metric 100"])
            assert_carries(lab, flows, "eth0")
            lab.take_bytes("eth0", "spoofed")
            assert_carries(lab, flows, "eth0")
            assert lab.take_bytes("eth0", "spoofed") == 0


def test_multipath_route_survives_either_failure(ginnel):
    with uplink_lab(ginnel) as lab, tcp_traffic(lab) as flows:
        lab.ns.ip([f"route add default nexthop via {lab.gateway('eth0')} nexthop via {lab.gateway('eth1')}",
                   "route del default metric 100", "route del default metric 200"])
        for failed, other in (("eth0", "eth1"), ("eth1", "eth0")):
            lab.fail(failed)
            assert_carries(lab, flows, other)
            lab.repair(failed)


def test_node_starts_while_the_preferred_uplink_is_dead(ginnel):
    with uplink_lab(ginnel) as lab:
        lab.alice.stop()
        lab.fail("eth0")
        lab.alice.up()
        wait_for("a reply", lambda: can_ping(lab))
        assert "uplink eth1  active" in lab.alice.cli("status")
        wait_for("a warning", lambda: "E_UPLINK" in str(lab.alice.status()["health"]))
        diagnosis = lab.alice.cli("doctor", check=False)
        assert "uplink eth0 is down" in diagnosis and "not responding" not in diagnosis


def test_node_starts_while_the_dead_uplink_keeps_its_hub_from_resolving(ginnel):
    with uplink_lab(ginnel) as lab:
        lab.alice.stop()
        lab.alice.cli("config", "set", "network.hubs", '["hub.example.test:7700"]')
        lab.fail("eth0")
        lab.alice.up()
        wait_for("a reply", lambda: can_ping(lab))


def test_node_enrolls_while_the_preferred_uplink_is_dead(ginnel):
    with uplink_lab(ginnel, prepare=lambda lab: lab.fail("eth0")) as lab:
        wait_for("a reply", lambda: can_ping(lab))


def test_unprivileged_embedded_node_loses_no_message(ginnel, artifact):
    with uplink_lab(ginnel) as lab, tempfile.TemporaryDirectory() as home:
        lab.alice.stop()
        shutil.chown(home, 65534)
        token = lab.mesh.hubs[0].cli("invite", "--uses", "2").strip()

        def command(ns, role, name, peer):
            return ns.command(*NOBODY, artifact("checker"), role, "--dir", f"{home}/{name}", "--count", "400",
                              "--rate", "50", name, peer)
        with CheckerPair(command(lab.bob.ns, "check", "receiver", "sender"), command(lab.ns, "send", "sender", "receiver"),
                         env=os.environ | {"GINNEL_TOKEN": token}) as run:
            run.wait_for_acked(100, 60)
            lab.fail("eth0")
            print(run.finish(120))
        assert lab.take_bytes("eth1") > SAMPLE_BYTES


@pytest.mark.parametrize("near", ["portrestricted", "udpblocked"])
@pytest.mark.parametrize("excluded, other", [("eth0", "eth1"), ("eth1", "eth0")])
def test_excluded_interface_carries_nothing(ginnel, near, excluded, other):
    with uplink_lab(ginnel, near=near) as lab:
        configure(lab.alice, "uplinks.exclude", f'["wwan*", "{excluded}*"]')
        lab.wait_for_states(**{excluded: "unused", other: "active"})
        with tcp_traffic(lab) as flows:
            assert_carries(lab, flows, other)
        lab.fail(excluded, "iifname wan")  # count only what alice sends
        lab.fail(other)
        wait_for_hub(lab.alice, online=False)
        lab.ns.ip([f"link set {other} down"])
        wait_for("the uplink to disappear", lambda: other not in lab.states())
        assert not can_ping(lab)
        lab.take_bytes(excluded)
        lab.alice.stop()
        lab.alice.up()
        assert not can_ping(lab)
        assert lab.take_bytes(excluded) == 0


def test_metering_is_reloaded_and_bytes_are_counted(ginnel):
    with uplink_lab(ginnel) as lab:
        def column(key):
            return {uplink["name"]: uplink[key] for uplink in lab.alice.status()["uplinks"]}

        assert column("metered") == {"eth0": False, "eth1": False}
        configure(lab.alice, "network.metered", "true")
        assert column("metered") == {"eth0": True, "eth1": True}
        configure(lab.alice, "network.metered", "false")
        configure(lab.alice, "uplinks.metered", '["wwan*", "eth1*"]')
        wait_for("one metered uplink", lambda: column("metered") == {"eth0": False, "eth1": True})

        lab.fail("eth0")
        lab.wait_for_states(eth1="active")
        near, far = connect(lab.alice, lab.bob)
        with near, far:
            near.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"cubic")
            upload = Flow(near, far)
            wait_for("traffic", lambda: upload.received > SAMPLE_BYTES)
            upload.finish(lab.ns)
        sent, received = column("tx_bytes"), column("rx_bytes")
        assert sent["eth1"] > upload.received > max(received["eth1"], sent["eth0"])
        assert received["eth1"] > 0


def test_nothing_leaks_to_an_excluded_interface_while_routes_change(ginnel):
    with uplink_lab(ginnel) as lab, tcp_traffic(lab) as flows:
        configure(lab.alice, "uplinks.exclude", '["eth1"]')
        lab.wait_for_states(eth1="unused")
        lab.fail("eth1", "iifname wan")  # count only what alice sends
        assert_carries(lab, flows, "eth0")
        lab.ns.ip(["route del default metric 100"])
        wait_for("the uplink to disappear", lambda: "eth0" not in lab.states())
        assert lab.take_bytes("eth1") == 0
        lab.ns.ip([f"route add default via {lab.gateway('eth0')} metric 100"])


def test_backup_in_its_own_table_works_as_the_last_uplink(ginnel):
    with uplink_lab(ginnel, prepare=backup_only_in_own_table) as lab:
        with tcp_traffic(lab) as flows:
            lab.ns.ip(["link set eth0 down"])
            assert_carries(lab, flows, "eth1")
        lab.ns.ip(["route add unreachable default"])  # another VPN's kill switch
        wait_for("the uplink to disappear", lambda: not lab.states())


VPN_DEVICE = ["tuntap add vpn0 mode tun", "address add 10.8.0.2/24 dev vpn0", "link set vpn0 up"]
VPN_ROUTES = {
    "metric": ["route add default dev vpn0 metric 50"],
    "split": ["route add 0.0.0.0/1 dev vpn0", "route add 128.0.0.0/1 dev vpn0"],
    "fwmark": ["route add default dev vpn0 table 51820", "rule add not fwmark 51820 table 51820",
               "rule add table main suppress_prefixlength 0"],
}


@pytest.mark.parametrize("style", VPN_ROUTES)
def test_dead_vpn_is_bypassed_only_on_request(ginnel, style):
    with uplink_lab(ginnel) as lab:
        lab.ns.ip([*VPN_DEVICE, *VPN_ROUTES[style]])
        lab.wait_for_states(eth0="unused", eth1="unused")
        for name in lab.sites:
            lab.fail(name, "iifname wan")  # count only what alice sends
            lab.take_bytes(name)
        wait_for_hub(lab.alice, online=False)
        assert not can_ping(lab)
        assert [lab.take_bytes(name) for name in lab.sites] == [0, 0]
        lab.repair("eth0")
        configure(lab.alice, "uplinks.bypass_vpn", "true")
        wait_for("a reply", lambda: can_ping(lab))


def test_ipv4_vpn_prevents_failover_over_ipv6(ginnel):
    with uplink_lab(ginnel, near="portrestricted+v6") as lab:
        lab.ns.ip([*VPN_DEVICE, *VPN_ROUTES["split"]])
        lab.wait_for_states(eth0="unused", eth1="unused")


def test_bound_tcp_connection_yields_to_a_new_vpn_route(ginnel):
    with uplink_lab(ginnel, near="udpblocked") as lab:
        configure(lab.alice, "uplinks.exclude", '["eth0"]')
        sockets = ("ss", "-Htn", "state", "established", "dst", lab.world.hubs[0].addresses[0])
        wait_for("a bound connection", lambda: "%eth1" in lab.ns.run(*sockets) and can_ping(lab))
        lab.ns.ip([*VPN_DEVICE, "route add 203.0.113.0/24 dev vpn0"])
        wait_for("its end", lambda: "%eth1" not in lab.ns.run(*sockets))


def test_ipv6_does_not_draw_traffic_to_the_standby(ginnel):
    def prepare(lab):
        lab.ns.sysctl({"net/ipv6/conf/eth0/disable_ipv6": 1})
    with uplink_lab(ginnel, "symmetric+v6", "symmetric+v6", prepare) as lab, tcp_traffic(lab) as flows:
        assert lab.mesh.ping_until_direct(lab.alice, lab.bob, count=20).direct is None
        assert_carries(lab, flows, "eth0")


def test_second_ipv6_address_avoids_the_excluded_interface(ginnel):
    with uplink_lab(ginnel, "symmetric+v6", "open+v6") as lab:
        backup = lab.sites["eth1"]
        backup.edge.run("nft", "insert rule inet lab forward meta nfproto ipv6 accept")
        lab.ns.ip([f"address add {backup.v6(1, 10)}/64 dev eth1 nodad"])
        configure(lab.alice, "uplinks.exclude", '["eth0"]')
        lab.wait_for_states(eth0="unused")
        lab.alice.cli("ping", lab.bob.name, "-c", "20", "-i", "0.2")
        assert lab.take_bytes("eth0", "spoofed") == 0


def test_doctor_names_the_uplink_that_rp_filter_blocks(ginnel):
    with uplink_lab(ginnel) as lab:
        lab.ns.sysctl({"net/ipv4/conf/all/rp_filter": 1})
        assert "prevents failover to the uplink eth1" in lab.alice.cli("doctor", "--json", check=False)
        lab.add_source_rules()
        assert "prevents failover" not in lab.alice.cli("doctor", "--json", check=False)
