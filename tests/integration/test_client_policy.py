"""The policy's routes and DNS for WireGuard clients, and `policy test`, on a real kernel.

The laptop is the router of an office with a DNS server, and also an exit node. The hub is the gateway of two
clients, and has no route to the office unless a test assigns one.
"""
import json
import random
import re

import pytest

from support import state_db
from support.daemon import start_hub
from support.host_lab import EVERYTHING, EXIT_ANSWER, WEB, Lab, assert_reaches, in_mounts_of
from support.mesh import NodeFailed
from support.polling import wait_for
from support.probes import can_ping, query_dns
from support.wireguard_go import WireGuardGo

pytestmark = [pytest.mark.netns, pytest.mark.requires("dnsmasq", "wg", "wireguard-go")]

OFFICE, SERVER = "10.2.0.0/24", "10.2.0.2"
OPEN = 'allow = "all"\n'
DNS = f"""
dns.records = {{files = "{SERVER}", "*.apps.example" = "{SERVER}"}}
dns.aliases = {{share = "files", router = "ROUTER"}}
dns.split."corp.example" = "{SERVER}"
"""


class Office:
    def __init__(self, ginnel, stack):
        self.lab = lab = Lab(ginnel, stack)
        self.hub, self.router = lab.hub, lab.laptop
        self.server = lab.attach(self.router, 2)
        self.server.ip(["link set lo up"])
        lab.start_dnsmasq(self.server, SERVER)
        self.router.cli("route", "add", OFFICE)
        self.hosts = {"hub": self.hub.ns, "phone": lab.attach(self.hub, 3), "tablet": lab.attach(self.hub, 4)}
        self.tunnels = {}

    def apply(self, text):
        base = "".join(line for line in self.hub.cli("policy", "show").splitlines(True) if "policy-id" in line)
        return self.hub.cli("policy", "apply", "-", "--confirm",
                            text=base + text + DNS.replace("ROUTER", self.router.name))

    def route(self, nodes, subnet=OFFICE):
        return f'route = [{{nodes = {list(nodes)}, ranges = ["{subnet}"], via = ["{self.router.name}"]}}]\n'

    def export(self, name, allowed=None):
        """Exports and connects a client, and returns its AllowedIPs. `allowed` overrides them."""
        old = self.tunnels.get(name)
        if old:
            old.__exit__()
        ns = self.hosts[name]
        endpoint = f"10.{3 if name == 'phone' else 4}.0.1:7700"
        config = self.hub.cli("wg", "export", name, "--endpoint", endpoint, *(["--replace"] if old else []))
        values = {k: v.split(", ") for k, v in re.findall(r"^(\w+) = (.*)", config, re.M)}
        ranges = allowed or values["AllowedIPs"]
        tunnel = self.tunnels[name] = self.lab.stack.enter_context(WireGuardGo(ns, self.lab.dir, name))
        tunnel.load(re.sub(r"(?m)^(Address|DNS|MTU|AllowedIPs) .*", "", config) + f"AllowedIPs = {','.join(ranges)}\n")
        # Without a default route, the client has nothing but its tunnel.
        ns.run("ip", "route", "del", "default", check=False)
        ns.run("ip", "-6", "route", "del", "default", check=False)
        tunnel.up(values["Address"], ranges, int(values["MTU"][0]))
        wait_for("the tunnel is up", lambda: self.resolve(name, "hub.lab.ginnel.internal") == self.hub.addresses[0])
        return values["AllowedIPs"]

    def resolve(self, client, name, tcp=False):
        return query_dns(self.hosts[client], self.hub.addresses[0], name, tcp)

    def test(self, source, target, what="icmp"):
        return json.loads(self.hub.cli("policy", "test", source, target, what, "--json", check=False))


@pytest.fixture
def office(ginnel, exit_stack):
    return Office(ginnel, exit_stack)


def test_client_gets_the_office_and_its_gateway_does_not(office):
    hub, phone = office.hub, office.hosts["phone"]
    office.export("phone")
    office.export("tablet", allowed=["10.0.0.0/8"])
    rules = f'allow = [{{from = ["phone", "tablet"], to = ["{OFFICE}"], what = ["*"]}}]\n'
    applied = office.apply(rules + office.route(["phone"]))
    assert f"phone needs a new export to add {OFFICE}: ginnel wg export phone --keep-key" in applied
    assert "tablet needs" not in applied
    assert f"unreachable: the AllowedIPs of phone lack {OFFICE}" in hub.cli(
        "policy", "test", "phone", "share", "icmp", check=False)

    assert OFFICE in office.export("phone")
    assert "needs a new export" not in hub.cli("policy", "show")
    assert_reaches(phone, SERVER)
    for tcp in (False, True):
        wait_for("the office's names resolve", lambda tcp=tcp: office.resolve("phone", "git.corp.example", tcp) == SERVER)
        assert office.resolve("tablet", "git.corp.example", tcp) != SERVER
    assert "do not resolve" not in hub.cli("status", check=False)
    for other in ("hub", "tablet"):
        assert not can_ping(office.hosts[other], SERVER), other
    assert hub.cli("policy", "test", "phone", "share", "tcp/445").splitlines() == [
        "allowed by network rule 1",
        f"name: share.lab.ginnel.internal, an alias of files.lab.ginnel.internal, is {SERVER}",
        f"route: {OFFICE} via {office.router.name}, through the gateway hub"]
    assert "cannot query a resolver" in office.test("tablet", "git.corp.example")["name_problem"]
    assert f"its route {OFFICE} via {office.router.name}" in hub.cli("why", "phone")
    assert f"is {SERVER}\n{SERVER} " in hub.cli("why", "a.apps.example")
    assert "access: no rule" in hub.cli("why", "router")
    assert f"route {OFFICE} via {office.router.name}: own" in office.router.cli("why", SERVER)
    # The gateway's own users must not borrow the phone's access to the resolver.
    with pytest.raises(NodeFailed, match=f"(?s)this node has no route or no rule.*run this test on {office.router.name}"):
        hub.cli("policy", "test", "phone", "git.corp.example", "icmp")
    for target, reason in (("phone", "is a WireGuard client"), ("a.apps.example", "is a DNS name"),
                           ("router", f"use {office.router.name}:PORT")):
        with pytest.raises(NodeFailed, match=reason):
            hub.cli("forward", "9000", f"{target}:80")
    with pytest.raises(NodeFailed, match="is reserved"):
        hub.cli("req", office.router.name, "ginnel.dns", "x")

    office.router.stop()
    wait_for("the router is missed", lambda: f"via {office.router.name}: the router is down" in hub.cli("why", "phone"))
    with pytest.raises(NodeFailed, match=f"their router {office.router.name} is down"):
        hub.cli("policy", "test", "phone", "git.corp.example", "icmp")


def test_gateways_own_route_does_not_narrow_an_assigned_range(office):
    office.apply(OPEN + office.route(["*"], "10.2.0.0/16"))
    assert_reaches(office.hub.ns, SERVER)
    assert office.export("phone")[2:] == ["10.2.0.0/16"]
    assert_reaches(office.hosts["phone"], SERVER)
    assert "new export" not in office.hub.cli("policy", "show")


def test_denial_cites_every_close_rule(office):
    office.apply(f'allow = [{{from = ["role=a"], to = ["{OFFICE}"], what = ["*"]}}, '
                 f'{{from = ["role=b"], to = ["{OFFICE}"], what = ["tcp/22"]}}, '
                 f'{{from = ["hub"], to = ["{OFFICE}"], what = ["icmp"]}}]\n')
    assert office.test("hub", SERVER, "tcp/22")["reason"].endswith(
        ": rule 3 allows only icmp; rule 1 allows it only from role=a; rule 2 allows it only from role=b")


def test_client_resolves_through_its_assigned_exit_node(office):
    lab, router = office.lab, office.router
    lab.start_hub_resolver("--address=/web.example/192.0.2.99")
    in_mounts_of(router.process, "mount --bind /dev/null /etc/resolv.conf")  # selects 127.0.0.1
    lab.start_dnsmasq(router.ns, EXIT_ANSWER)
    router.cli("route", "add", EVERYTHING[0])
    office.export("tablet")
    office.apply('allow = [{from = ["phone"], to = ["internet"], what = ["*"]}]\n'
                 + office.route(["phone", "tablet"], EVERYTHING[0]))
    assert office.export("phone") == list(EVERYTHING)
    assert_reaches(office.hosts["phone"], WEB[0])
    wait_for("the exit node answers", lambda: office.resolve("phone", "web.example") == EXIT_ANSWER)
    assert office.resolve("tablet", "web.example") == "192.0.2.99", "its export has no default route"
    router.cli("route", "rm", EVERYTHING[0])
    wait_for("the exit node is gone", lambda: not office.test("phone", "internet")["reachable"])
    assert office.resolve("phone", "web.example") not in (EXIT_ANSWER, "192.0.2.99")
    assert re.search(r"phone needs a new export to add 10\.\S+, fd\S+ and to remove 0.0.0.0/0, ::/0", office.apply(OPEN))


def test_export_has_the_assigned_exit_node_only_from_level_2(ginnel, workdir):
    """Below it, the gateway cannot know that the client's queries belong to the exit node too."""
    hub = start_hub(ginnel, workdir)
    hub.stop()
    state_db.delete(hub.dir, "record/25/*")  # the level
    hub.up()
    policy = OPEN + f'route = [{{nodes = ["*"], ranges = ["{OFFICE}", "{EVERYTHING[0]}"], via = ["role=router"]}}]\n'
    assert hub.call("policy", "apply", "-", "--confirm", input=policy).returncode == 0
    exported = hub.call("wg", "export", "phone", "--endpoint", "192.0.2.1:7700")
    assert OFFICE in exported.stdout and EVERYTHING[0] not in exported.stdout
    assert "lacks the exit node" in exported.stderr


def test_one_route_connects_two_offices(office):
    lab, subnets = office.lab, [OFFICE, "10.1.0.0/24"]
    lab.hub.cli("route", "add", subnets[1])
    office.apply(OPEN + f'route = [{{nodes = ["*"], ranges = {subnets}, via = ["hub", "{office.router.name}"]}}]\n')
    assert_reaches(lab.printer, SERVER)
    assert_reaches(office.server, "10.1.0.2")
    assert office.test("10.1.0.2", "files")["reachable"]


def test_answers_match_the_traffic_under_random_policies(office):
    """src/node/tests has many more policies, but neither names nor the kernel."""
    def works(client, name):
        address = office.resolve(client, name)
        return address in (SERVER, office.router.addresses[0]) and can_ping(office.hosts[client], address)

    rng, members, outcomes = random.Random(85), ["hub", "phone", "tablet"], set()
    for client in members[1:]:
        office.export(client)
    for _ in range(4):
        rules = ", ".join(f'{{from = {rng.sample(members, 2)}, to = {rng.sample([OFFICE, SERVER, office.router.name], 2)}, '
                          f'what = {rng.choice([["*"], ["icmp"], ["udp/53", "tcp/53"]])}}}' for _ in range(2))
        policy = f"allow = [{rules}]\n" + office.route(rng.sample(members, rng.randint(1, 2)))
        for stale in re.findall(r"(\w+) needs a new export to add", office.apply(policy)):
            office.export(stale)
        for client in members[1:]:
            for name in ("share.lab.ginnel.internal", "router.lab.ginnel.internal", "a.apps.example", "git.corp.example"):
                # The router can always ask the office's resolver.
                def agrees(client=client, name=name):
                    answer = office.router.cli("policy", "test", client, name, "icmp", "--json", check=False)
                    reachable = json.loads(answer)["reachable"]
                    outcomes.add(reachable)
                    return reachable == works(client, name)
                wait_for(f"the answer for {client} to {name} is right under\n{policy}", agrees)
    assert outcomes == {False, True}
