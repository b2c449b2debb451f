"""Health reflects what works on a host, reaches the hubs, and moves routes to a standby router."""
import re
import time
from pathlib import Path

import pytest

from support.host_lab import CAFE, LAPTOP, Lab, assert_reaches, configure, in_mounts_of
from support.lab import World
from support.mesh import Mesh
from support.netns import Namespace, call
from support.polling import wait_for
from support.probes import can_ping, route_states

pytestmark = [pytest.mark.netns, pytest.mark.requires("curl", "iptables")]

SUBNET, PRINTER = "10.1.0.0/24", "10.1.0.9"
# The commands that break and repair a router.
FAULTS = {
    "firewall": ("iptables -P FORWARD DROP", "iptables -P FORWARD ACCEPT"),
    "interface down": ("ip link set office down", "ip link set office up"),
    "no carrier": ("ip -n {switch} link set {port} down", "ip -n {switch} link set {port} up"),
    "dropped replies": ("iptables -A FORWARD -i office -j DROP", None),
}


@pytest.fixture
def lab(ginnel, exit_stack):
    return Lab(ginnel, exit_stack)


def wait_for_codes(hub, node, *codes):
    def matches():
        health = hub.json("nodes", "--name", node.name)["nodes"][0]["health"]
        return health is not None and {problem["code"] for problem in health} == set(codes)
    wait_for(f"the hub lists {codes} for {node.name}", matches)


def relayed_bytes(node):
    metrics = node.ns.run("curl", "-s", "--noproxy", "*", node.json("status", "--ui")["url"] + "metrics")
    return float(re.search(r"(?m)^ginnel_relayed_bytes_total (.*)", metrics)[1])


def connect_office(world, routers, stack):
    switch = Namespace(f"{world.prefix}office")
    call("ip", "netns", "add", switch.name)
    stack.callback(call, "ip", "netns", "del", switch.name)
    switch.ip(["link add lan up type bridge", f"address add {PRINTER}/24 dev lan"])
    for i, router in enumerate(routers):
        router.ns.ip([f"link add office up type veth peer name port{i} netns {switch.name}",
                      f"address add 10.1.0.{i + 1}/24 dev office"])
        switch.ip([f"link set port{i} master lan up"])
        configure(router, "tun.open_firewall", "no")
        router.cli("route", "add", SUBNET)
    return switch


def test_standby_takes_over_from_a_router_that_does_not_forward(ginnel, exit_stack):
    world = exit_stack.enter_context(World(["open"] * 3))
    mesh = exit_stack.enter_context(Mesh(ginnel, world))
    hub, (client, *routers) = mesh.hubs[0], mesh.peers
    switch = connect_office(world, routers, exit_stack)
    client.cli("route", "accept", SUBNET, "--via", routers[0].name, "--via", routers[1].name)
    client.cli("ping", routers[0].name, "-c", "1")
    assert relayed_bytes(hub) > 0, "the first packets between two nodes are relayed"
    for fault, (damage, repair) in FAULTS.items():
        wait_for("both routers work", lambda: sorted(route_states(client, SUBNET).values()) == ["active", "standby"])
        assert_reaches(client.ns, PRINTER)
        states = route_states(client, SUBNET)
        active, standby = sorted(routers, key=lambda router: states[router.name])
        names = {"switch": switch.name, "port": f"port{routers.index(active)}"}
        start = time.monotonic()
        active.ns.run(*damage.format(**names).split())
        assert_reaches(client.ns, PRINTER)
        print(f"{fault}: the standby took over after {time.monotonic() - start:.1f} s")
        assert route_states(client, SUBNET) == {active.name: "blocked", standby.name: "active"}
        wait_for_codes(hub, active, "E_FORWARDING")
        assert route_states(hub, SUBNET)[active.name] == "blocked"
        assert f"a problem with router {active.name} ({SUBNET})" in hub.cli("nodes")
        if repair:
            active.ns.run(*repair.format(**names).split())
    wait_for_codes(hub, standby)


@pytest.mark.slow
def test_denied_connections_do_not_block_a_selective_router(lab):
    def is_blocked_after_ping(address):
        can_ping(lab.laptop.ns, address)
        return "E_FORWARDING" in str(lab.hub.status()["health"])

    allowed, denied = "10.1.0.2", "10.1.0.3"
    configure(lab.hub, "tun.open_firewall", "no")
    lab.route(SUBNET)
    for rule in ("-A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT", f"-A FORWARD -d {allowed} -j ACCEPT",
                 "-P FORWARD DROP"):
        lab.hub.ns.run("iptables", *rule.split())
    lab.wait_for_state(SUBNET, "blocked")
    wait_for("the firewall counts as selective", lambda: not is_blocked_after_ping(allowed))
    assert not any(is_blocked_after_ping(denied) for _ in range(30))
    lab.hub.ns.run("iptables", "-D", "FORWARD", "2")
    wait_for("the loss of allowed traffic is reported", lambda: is_blocked_after_ping(allowed))


def test_a_covering_route_may_disappear(lab):
    subnet = "172.20.1.0/24"
    lab.laptop.ns.ip([f"route add 172.20.0.0/16 via {CAFE[0]}"])
    lab.laptop.cli("route", "add", subnet)
    lab.laptop.stop()
    lab.laptop.up()  # has certainly seen the route
    lab.laptop.ns.ip(["route del 172.20.0.0/16"])
    guest = lab.attach(lab.laptop, 17, "cni0")
    assert_reaches(guest, lab.laptop.addresses[0])  # the daemon has seen both changes
    assert "has no route" not in str(lab.laptop.status()["health"])


def test_names_that_cannot_be_restored_are_reported(lab):
    replacement = lab.dir / "replacement"
    replacement.write_text("127.0.0.1 localhost\n")
    wait_for_codes(lab.hub, lab.laptop)
    in_mounts_of(lab.laptop.process, f"mount --bind -o ro {replacement} /etc/hosts")
    wait_for_codes(lab.hub, lab.laptop, "E_HOST_CHANGED", "E_NAMES")
    log = Path(lab.laptop.log)
    assert "cannot restore" in log.read_text() and "restored" not in log.read_text()
    in_mounts_of(lab.laptop.process, "mount -o remount,bind,rw /etc/hosts")
    wait_for("the names are restored", lambda: "restored" in log.read_text())
    assert lab.hub.addresses[0] in in_mounts_of(lab.laptop.process, "getent ahosts hub.lab.ginnel.internal")


@pytest.mark.slow
def test_a_resolver_that_ignores_the_hosts_file_is_reported(lab):
    config = lab.dir / "nsswitch.conf"
    config.write_text("hosts: dns\n")
    in_mounts_of(lab.laptop.process, f"mount --bind {config} /etc/nsswitch.conf")
    wait_for_codes(lab.hub, lab.laptop, "E_NAMES")
    assert "nsswitch.conf" in lab.laptop.cli("doctor", check=False)
    config.write_text("hosts: files dns\n")
    wait_for_codes(lab.hub, lab.laptop)


def test_why_counts_drops(lab):
    def count(node, peer, reason):
        return sum(drop["packets"] for drop in node.json("why", peer.name)["drops"] if drop["reason"] == reason)

    address = lab.laptop.addresses[0]
    lab.cafe.ip([f"route add {address} via {LAPTOP[0]}"])
    for expected in (1, 2):
        assert not can_ping(lab.cafe, address)
        lab.laptop.cli("route", "add", f"172.30.{expected}.0/24")  # replaces the firewall table
        assert count(lab.laptop, lab.hub, "lan_to_overlay") == expected
    assert "2 lan_to_overlay" in lab.laptop.cli("why", "198.51.100.1")

    assert not can_ping(lab.laptop.ns, lab.hub.addresses[0], "-I", LAPTOP[0])
    wait_for("the spoofed packet is counted", lambda: count(lab.hub, lab.laptop, "wrong_source") == 1)

    with open(f"{lab.hub.dir}/ginnel.toml", "a", encoding="ascii") as config:
        config.write('\n[[allow]]\nfrom = ["*"]\nto = ["*"]\nwhat = ["tcp/22"]\n')
    lab.hub.cli("config", "reload")
    for _ in range(5):
        assert not can_ping(lab.laptop.ns, lab.hub.addresses[0])
    wait_for("denied packets are counted", lambda: count(lab.hub, lab.laptop, "refused") == 5)
    wait_for("one line is logged", lambda: Path(lab.hub.log).read_text().count("allows icmp from") == 1)


def test_hub_shows_assignments_that_nothing_serves(ginnel, exit_stack):
    world = exit_stack.enter_context(World(["open"] * 3))
    mesh = exit_stack.enter_context(Mesh(ginnel, world))
    hub, (client, *routers) = mesh.hubs[0], mesh.peers
    names = [router.name for router in routers]

    def assign(*ranges):
        route = f'route = [{{nodes = ["{client.name}"], ranges = {list(ranges)}, via = {names}}}]'
        hub.cli("policy", "apply", "-", "--confirm", text=f'allow = "all"\n{route}')

    def wait_for_warning(text):
        wait_for(text, lambda: text in str(hub.json("nodes", "--name", client.name)["nodes"][0]["health"]))

    assign(SUBNET)
    wait_for_warning("none of its routers advertises it")
    connect_office(world, routers, exit_stack)
    wait_for_codes(hub, client)
    wait_for("routers do not clash", lambda: route_states(routers[0], SUBNET).get(names[1]) == "offered")
    for router in routers:
        router.stop()
    wait_for_warning(f"the routers {', '.join(sorted(names))} are offline")

    def causes():
        return [(group["subject"], sorted(group["nodes"])) for group in hub.json("nodes").get("problems", [])]
    subject = f"routers {', '.join(sorted(names))} ({SUBNET})"
    wait_for("the outage is listed once", lambda: causes() == [(subject, sorted([hub.name, client.name]))])
    assert [problem["subject"] for problem in hub.status()["health"]] == [subject]
    assert set(route_states(client, SUBNET).values()) == {"blocked"}
    for node in (hub, client):
        node.stop()
    for node in (hub, client):
        node.up()
    wait_for("nodes that start during the outage agree",
             lambda: causes() == [(subject, sorted([hub.name, client.name]))])
    client.cli("route", "rm", SUBNET)
    wait_for_codes(hub, client)

    configure(client, "routes.kill_switch", "true")
    assert "does not cover internet traffic" in str(client.json("route", "ls"))
    assign("0.0.0.0/0", "10.2.0.0/24")
    wait_for_warning("assigns 10.2.0.0/24")
    assign("10.2.0.0/24")
    wait_for_warning("traffic leaves directly")
    wait_for("the warning is logged", lambda: "traffic leaves directly" in Path(client.log).read_text())
    client.stop()
    client.up()
    wait_for("a restart keeps the warning", lambda: "traffic leaves directly" in str(client.status()["health"]))


def test_admins_node_lists_health_and_listings_page(ginnel, exit_stack):
    world = exit_stack.enter_context(World(["open"] * 2))
    mesh = exit_stack.enter_context(Mesh(ginnel, world))
    hub, (admin, other) = mesh.hubs[0], mesh.peers
    admin.cli("admin", "add", "--root-key", f"{hub.dir}/state/root.key")

    def reports(node):
        return {row["name"]: (row["state"], row["version"], row["health"]) for row in node.json("nodes")["nodes"]}
    wait_for("every node has reported", lambda: all(row[2] is not None for row in reports(hub).values()))
    wait_for("the admin's node agrees with the hub", lambda: reports(admin) == reports(hub))

    for command, key in (("nodes", "nodes"), ("members", "members"), ("peers", "peers"), ("status", "peers")):
        names = [row["name"] for row in hub.json(command)[key]]
        page = hub.json(command, "--offset", "1", "--limit", "1")
        assert [row["name"] for row in page[key]] == names[1:2]
        assert page["omitted"]["count"] == len(names) - 1
        assert [row["name"] for row in hub.json(command, "--search", other.name.upper())[key]] == [other.name]
        assert f"1 of {len(names)} shown" in hub.cli(command, "--limit", "1")
