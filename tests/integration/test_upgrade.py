"""Upgrades a running network from the real previous release, and rolls it back. Run it with `./dev nightly upgrade`."""
import collections
import contextlib
import itertools
import json
import queue
import random
import re
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support import releases
from support.daemon import Daemon, start_hub
from support.host_lab import assert_reaches
from support.hub_cluster import drop_packets_from
from support.mesh import RELAYED
from support.numbered_udp import NumberedUdp
from support.polling import TIMEOUT, wait_until
from support.probes import query_dns
from support.program import Program
from support.upgrade.gossip import Gossip, start_agents
from support.upgrade.jobs import Jobs
from support.upgrade.network import Build, Network, eventually
from support.upgrade.ports import PublishedPorts
from support.upgrade.steps import Steps
from support.upgrade.workloads import Kv, Lock, Messaging, Tcp, start_phone, worker_command
from support.uplink_lab import uplink_lab
from support.wireguard_go import WireGuardGo

pytestmark = [pytest.mark.netns, pytest.mark.slow, pytest.mark.requires("wg", "wireguard-go")]

ALLOW_MEMBERS = '[[allow]]\nfrom = ["*"]\nto = ["*"]\nwhat = ["*"]\n'


@pytest.fixture
def old(previous_build):
    return Build("old", previous_build)


@pytest.fixture
def new(build_dir):
    return Build("new", build_dir)


def python_environment(build):
    return {"PYTHONPATH": str(build.dir / "python")}


def direction(build):
    return {"new": "upgrade", "old": "rollback"}[build.name]


class Rollout:
    """Changes the version of one node at a time, and requires everything to work again after each."""

    def __init__(self, network, seed, exit_stack):
        self.network, self.rng = network, random.Random(seed)
        self.identities = {node: node.identity() for node in network.daemons}
        hub, alice, bob = network.hub, network.alice, network.bob
        self.messaging = Messaging(network, random.Random(seed), exit_stack)
        self.jobs = Jobs(alice, bob, exit_stack, network.workdir)
        workloads = [Tcp(bob, alice, exit_stack, "relayed TCP"), Tcp(alice, network.hubs[-1], exit_stack, "direct TCP"),
                     Tcp(start_phone(network, exit_stack), bob, exit_stack, "WireGuard client's TCP", [hub.name]),
                     PublishedPorts(bob, alice, hub, exit_stack), Gossip(network.daemons, exit_stack), self.messaging, self.jobs]
        if not network.uses_shared_secret:  # such a network has no election, locks or kv
            workloads += [Lock([alice, bob], exit_stack, network.workdir), Kv([alice, bob], hub, exit_stack)]
        self.steps = Steps(workloads, exit_stack)
        self.verify("the start")

    @contextlib.contextmanager
    def step(self, description, restarted=None):
        with self.steps.step(description, restarted):
            yield
            self.steps.wait_for_progress(description)
            assert {node: node.identity() for node in self.network.daemons} == self.identities
            eventually("alice and bob use a relay", lambda: self.network.alice.path_kind(self.network.bob) in RELAYED)
            self.verify_hubs()

    def verify(self, occasion):
        with self.step(f"nothing, after {occasion}"):
            pass

    def role(self, node):
        if node not in self.network.hubs:
            return "peer" if node in self.network.daemons else "embedded node"
        return "Master" if not self.network.uses_shared_secret and node.json("master")["here"] else "hub"

    def install(self, build):
        """Installs the build everywhere, in random order. Yields each node once it has changed."""
        for node in self.rng.sample(self.network.members, len(self.network.members)):
            with self.step(f"{direction(build)} of the {self.role(node)} {node.name}", node.name):
                with self.messaging.stopped(node.name):
                    node.install(build)
                    if node in self.network.daemons:
                        node.stop()
                        assert node.process.returncode == 0
                        node.up()
            # A package restarts only the daemon, so an attached program keeps its library until it is restarted too.
            if node in self.jobs.roles:
                with self.step(f"{direction(build)} of the {self.jobs.roles[node]} on {node.name}", self.jobs.roles[node]):
                    self.jobs.restart(node)
            yield node

    def verify_hubs(self):
        """With several hubs, the workloads would not notice that one of them is cut off."""
        hubs = {hub.name for hub in self.network.hubs}
        for node in self.network.daemons:
            eventually(f"{node.name} is connected to every hub", lambda: hubs - {node.name} <= {
                row["name"] for row in node.status()["hubs"] if row["state"] == "online"})

        def has_one_master():
            views = [hub.json("master", check=False) for hub in self.network.hubs]
            return all(view["state"] == "online" for view in views) and sum(view["here"] for view in views) == 1

        if not self.network.uses_shared_secret:
            eventually("the hubs agree on a Master", has_one_master)

    def finish(self):
        self.steps.finish()


class Administration:
    """Joins, revocations and policies. The first two hubs are admins."""

    def __init__(self, network, old, new):
        self.network, self.builds, self.admins = network, (old, new), network.hubs[:2]
        self.numbers, self.revoked, self.policy_marker = itertools.count(1), set(), None
        self.admins[1].cli("wait", "--timeout", "50")
        self.admins[1].cli("admin", "add", "--root-key", f"{network.hub.dir}/state/root.key")
        self.apply_policy(network.hub)

    def apply_policy(self, admin):
        marker = f"192.0.{next(self.numbers)}.0/24"
        admin.cli("policy", "apply", "-", "--confirm",
                  text=f'{ALLOW_MEMBERS}[[allow]]\nfrom = ["{marker}"]\nto = ["*"]\nwhat = ["tcp/22"]\n')
        self.policy_marker = marker
        self.verify_records()

    def verify_records(self):
        for node in self.network.daemons:
            eventually(f"{node.name} has the latest policy", lambda: self.policy_marker in node.cli("policy", "show"))
        for node in self.network.hubs:
            eventually(f"{node.name} has every revocation", lambda: self.revoked <= {
                row["id"] for row in node.json("nodes", "--all")["nodes"] if row["state"] == "revoked"})

    def guest(self, build, is_hub=False):
        return self.network.guest(build, f"{build.name}-{next(self.numbers)}", is_hub)

    def enroll(self, guest, token, hub):
        """Enrolls the guest at this hub, and starts it."""
        drop_packets_from(guest.ns, [other.public_address for other in self.network.hubs if other is not hub])
        guest.join(token, "--no-tun")
        drop_packets_from(guest.ns, [])
        guest.up()
        assert_connected(guest, self.network)
        return guest

    def revoke(self, guest, admin):
        self.revoked.add(guest.identity()[0])
        admin.cli("revoke", "--yes", guest.name)
        self.verify_records()
        eventually(f"{guest.name} learns of its revocation", lambda: "E_REVOKED" in guest.health_codes())
        for node in (self.network.alice, self.network.bob):
            eventually(f"{node.name} drops {guest.name}", lambda: not node.reaches(guest))
        guest.stop()

    def exercise_mixed_admins(self):
        """Covers every combination of versions for the token's issuer, the enrolling hub and the joining peer."""
        for issuer, other in itertools.permutations(self.admins):
            self.apply_policy(issuer)
            cases = [(self.guest(build), hub) for build in self.builds for hub in self.admins]
            cases += [(self.guest(build, is_hub=True), other) for build in self.builds]
            for guest, hub in cases:
                print(f"{guest.name} joins at the {hub.build.name} hub with the {issuer.build.name} admin's token", flush=True)
                self.enroll(guest, self.network.invite(issuer, guest), hub)
                self.revoke(guest, other)


def assert_connected(guest, network):
    for node in network.daemons:
        eventually(f"{guest.name} reaches {node.name}", lambda: guest.reaches(node))


def test_upgrade_and_roll_back(old, new, seed, workdir, exit_stack):
    network = Network(old, 3, exit_stack, workdir)
    network.start_with_tokens()
    administration = Administration(network, old, new)
    rollout = Rollout(network, seed, exit_stack)
    hub, admins = network.hub, administration.admins
    oldest_token = hub.cli("invite", "--ttl", "1d")

    for build in (new, old):
        token = hub.cli("invite", "--ttl", "1d")
        for node in rollout.install(build):
            administration.verify_records()
            if node in admins and admins[0].build != admins[1].build:
                administration.exercise_mixed_admins()
        # The token is from the version that no node runs any longer.
        administration.revoke(administration.enroll(administration.guest(build), token, hub), hub)
        administration.apply_policy(hub)

    straggler = administration.enroll(administration.guest(old), hub.cli("invite"), hub)
    for _ in rollout.install(new):
        administration.verify_records()
    assert_connected(straggler, network)
    administration.enroll(administration.guest(new), oldest_token, hub)
    rollout.verify("the last join")
    rollout.finish()


@pytest.mark.parametrize("release, first_level", [("0.3.0", 1), ("0.4.0", 2)])
def test_network_at_an_earlier_level(old, new, release, first_level, skew_library, private_network, workdir, exit_stack):
    """The previous release creates networks at level 3, so this one starts from the frozen state of an earlier release."""
    state = releases.restore(releases.RELEASES_DIR / release, Path(workdir, "network"))
    now = json.loads((state / "facts.json").read_text())["time"] + 3600
    networks = {build: releases.Network(str(build.dir / "ginnel"), skew_library, state, now) for build in (old, new)}
    numbers = itertools.count()

    def start(node):
        exit_stack.callback(node.shut_down)
        node.up(wait_online=True)
        return node

    for level in (first_level, 3):
        for hub_build, peer_build in ((old, new), (new, old), (old, new)):
            hub, alice = start(networks[hub_build].node("hub")), start(networks[peer_build].node("alice"))
            guest = start(networks[peer_build].join(f"guest-{next(numbers)}", hub.invite(1)))
            for node, other in ((guest, alice), (alice, hub)):
                eventually(f"{node.name} reaches {other.name}", lambda: not node.call("ping", other.name, "-c1").returncode)
            for node in (guest, alice, hub):
                assert json.loads(node.run("level", "--json"))["level"] == level
                node.shut_down()
        hub = start(networks[new].node("hub"))
        hub.run("level", "--raise")
        hub.shut_down()


def test_shared_secret_network(old, new, seed, workdir, exit_stack):
    """It has no admin and therefore no level, so nodes of either version can always join."""
    network = Network(old, 1, exit_stack, workdir)
    network.start_with_secret()
    rollout = Rollout(network, seed, exit_stack)
    for number, (build, other) in enumerate([(new, old), (old, new), (new, old)]):
        list(rollout.install(build))
        guest = network.guest(other, f"guest-{number}")
        network.init_with_secret(guest)
        guest.cli("config", "set", "tun.enable", "no")
        guest.up()
        assert_connected(guest, network)
        guest.stop()
    rollout.finish()


@pytest.mark.parametrize("seed_joins", [False, True])
def test_standalone_gossip_cluster(old, new, seed_joins, seed, private_network, workdir, exit_stack):
    """A seed that has no --join of its own depends on the others, or on the members that it has saved."""
    agents, rng = start_agents(old, seed_joins, workdir, exit_stack), random.Random(seed)
    steps = Steps([Gossip(agents, exit_stack)], exit_stack)
    for build in (new, old, new):
        for agent in rng.sample(agents, len(agents)):
            with steps.step(f"{direction(build)} of {agent.name}", agent.name):
                restart_with(agent, build)
    steps.finish()


def restart_with(node, build):
    node.stop()
    node.install(build)
    node.up()


@pytest.mark.parametrize("uses_shared_secret", [False, True])
def test_files_of_the_previous_release_are_stale_only_after_a_move(old, new, uses_shared_secret, workdir, exit_stack):
    network = Network(old, 1, exit_stack, workdir)
    hub, bob = network.hub, network.bob
    if uses_shared_secret:
        network.start_with_secret()
    else:
        network.start_with_tokens()
        bob.cli("route", "add", "10.9.1.0/24")
        hub.cli("policy", "apply", "-", "--confirm",
                text='allow = "all"\nroute = [{nodes = ["phone"], ranges = ["10.9.0.0/16"], via = ["bob"]}]\n')
        eventually("the hub knows the subnet", lambda: "10.9.1.0/24" in hub.cli("route", "ls"))
    phone = start_phone(network, exit_stack)
    restart_with(hub, new)
    assert_reaches(phone.ns, bob.addresses[0])
    assert "new export" not in hub.cli("why", "phone")

    moved = f"{network.guest_host.addresses[0]}:7700"
    hub.cli("config", "set", "hub.public", moved)
    restart_with(hub, new)
    need = "may need" if uses_shared_secret else "needs"  # only an admin can record the settings of an export
    assert f"phone {need} a new export to set Endpoint = {moved}" in hub.cli("why", "phone")
    eventually("the hub warns", lambda: "E_NO_GATEWAY" in hub.health_codes())
    assert ("10.9.0.0/16" in hub.cli("wg", "export", "phone", "--keep-key")) != uses_shared_secret
    assert "new export" not in hub.cli("why", "phone")
    eventually("the warning ends", lambda: "E_NO_GATEWAY" not in hub.health_codes())
    restart_with(hub, old)
    assert_reaches(phone.ns, bob.addresses[0])


def test_gateway_with_a_thousand_clients(old, new, workdir, exit_stack):
    """bob runs the previous release throughout. One wireguard-go takes the part of each client in turn."""
    network = Network(old, 1, exit_stack, workdir)
    network.start_with_tokens()
    hub, alice, bob = network.hub, network.alice, network.bob
    for node in (hub, alice):
        restart_with(node, new)
    with ThreadPoolExecutor(8) as pool:
        files = list(pool.map(lambda number: hub.cli("wg", "export", f"phone-{number}"), range(1000)))
    assert "at most 1,000 clients" in hub.call("wg", "export", "extra").stderr
    phone = exit_stack.enter_context(WireGuardGo(network.phone_ns, workdir, "phone"))
    phone.up([], [f"{hub.addresses[0]}/32"])

    def use(file):
        phone.load(re.sub(r"^(Address|DNS|MTU) .*\n", "", file, flags=re.M))
        address, device = re.search(r"Address = (\S+),", file)[1], f"dev {phone.interface}"
        phone.ns.ip([f"address flush {device}", f"address add {address} {device}",
                     *(f"route replace {node.addresses[0]} {device}" for node in (hub, bob))])
        assert_reaches(phone.ns, bob.addresses[0])
        server, domain = re.search(r"DNS = (\S+), (\S+)", file).groups()
        eventually("the client resolves names", lambda: query_dns(phone.ns, server, f"bob.{domain}") == bob.addresses[0])

    def states(node):
        return collections.Counter(row["state"] for row in node.json("peers")["peers"] if row["name"].startswith("phone-"))

    for file in files[::-13]:
        use(file)
    assert states(hub)["online"] > 64
    for node in (alice, bob):
        eventually(f"{node.name} does not take the rest for offline", lambda: states(node) == {"online": 64, "connecting": 936})
    assert "known only to its gateway" in alice.cli("why", "phone-1")
    assert "new export" not in hub.cli("policy", "show")
    restart_with(hub, old)
    use(files[500])
    for node in (hub, alice, bob):
        assert "E_UNREADABLE" not in node.health_codes()


@pytest.fixture
def mixed(old, new, workdir, exit_stack):
    """An idle network in which only alice is new."""
    network = Network(old, 1, exit_stack, workdir)
    network.alice.install(new)
    network.start_with_tokens()
    eventually("alice reaches bob", lambda: network.alice.reaches(network.bob))
    return network


def test_attached_program_works(mixed, old, new, exit_stack):
    def attach(build, node, command):
        program = Program(worker_command(build, node.name, "attached", node), None)
        exit_stack.callback(program.process.kill)
        program.send_line(command)
        return program

    attach(old, mixed.hub, "on_request 1 inline work 0 0")
    for build, node in ((old, mixed.alice), (new, mixed.bob)):
        program = attach(build, node, f"request_waiting 2 hub work 32 {1000 * TIMEOUT}")
        eventually(f"the {build.name} program gets a reply", lambda: any("done 2 OK" in line for line in program.lines))


@pytest.mark.parametrize("hub_release", ["old", "new"])
def test_previous_release_finds_a_visible_subscription(api, old, new, hub_release, workdir, exit_stack):
    hub = start_hub(str(old.dir / "ginnel"), workdir)
    if hub_release == "new":
        hub.shut_down()
        hub = Daemon(str(new.dir / "ginnel"), hub.dir)
        hub.up()
    exit_stack.callback(hub.shut_down)
    script = ("import ginnel, sys\n"
              "with ginnel.Node.join(sys.argv[1], 'publisher', sys.argv[2]) as node:\n"
              "    node.wait_online()\n"
              "    print('online', flush=True)\n"
              "    for channel in sys.stdin:\n"
              "        node.publish(channel.strip(), channel.strip())")
    publisher = Program([sys.executable, "-B", "-c", script, hub.run("invite").strip(), f"{workdir}/publisher"],
                        python_environment(old))
    exit_stack.callback(publisher.process.kill)
    publisher.wait_for("online")
    node = exit_stack.enter_context(api.Node.join(hub.run("invite").strip(), "app", f"{workdir}/app"))
    received = queue.Queue()
    for channel in ("first", "second", "third"):
        node.on_message(channel, received.put)
        node.wait_visible(TIMEOUT)
        publisher.send_line(channel)
        assert received.get(timeout=TIMEOUT).text == channel


@pytest.mark.parametrize("client_name, server_name", [("alice", "bob"), ("bob", "alice")])
def test_forwarded_port_works(mixed, client_name, server_name, exit_stack):
    def log_of(node):
        return Path(f"{node.dir}-command.log")

    def start(node, *arguments):
        with log_of(node).open("w") as log:
            exit_stack.callback(node.start(*arguments, stdin=subprocess.DEVNULL, stderr=log).kill)
        eventually(f"{arguments[0]} is ready", lambda: f"{arguments[0]}: " in log_of(node).read_text())

    client, server = getattr(mixed, client_name), getattr(mixed, server_name)
    with server.ns.entered():
        listener = exit_stack.enter_context(socket.create_server(("127.0.0.1", 8000)))
    start(server, "serve", "8000")
    start(client, "forward", "8001", f"{server.name}:8000")
    with client.ns.entered():
        near = exit_stack.enter_context(socket.create_connection(("127.0.0.1", 8001), TIMEOUT))
    listener.settimeout(TIMEOUT)
    far = exit_stack.enter_context(listener.accept()[0])
    far.settimeout(TIMEOUT)
    for source, target in ((near, far), (far, near)):
        source.sendall(b"x")
        assert target.recv(1) == b"x"


@pytest.mark.parametrize("client_name, server_name", [("alice", "bob"), ("bob", "alice")])
def test_servers_of_the_host_and_published_ports_are_reached(mixed, client_name, server_name, exit_stack):
    def start(node, *arguments):
        process = exit_stack.enter_context(node.start(*arguments, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE))
        exit_stack.callback(process.kill)
        assert f"{arguments[0]}: ".encode() in process.stderr.readline()

    client, server = getattr(mixed, client_name), getattr(mixed, server_name)
    start(server, "serve", "8011")
    start(client, "forward", "8012", f"{server.name}:8010")
    for bound, dialed in ((("", 8010), ("127.0.0.1", 8012)), (("127.0.0.1", 8011), (server.addresses[0], 8011))):
        with server.ns.entered():
            listener = exit_stack.enter_context(socket.create_server(bound))
        with client.ns.entered():
            exit_stack.enter_context(socket.create_connection(dialed, TIMEOUT)).sendall(b"early")
        listener.settimeout(TIMEOUT)
        far, (caller, _) = listener.accept()
        exit_stack.enter_context(far).settimeout(TIMEOUT)
        assert far.recv(5) == b"early" and caller == (bound[0] or client.addresses[0])


TRACE = {"traceparent": "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"}


def test_headers_and_jobs_reach_the_previous_release(api, old, workdir, exit_stack):
    hub = start_hub(str(old.dir / "ginnel"), workdir)
    exit_stack.callback(hub.shut_down)
    script = ("import ginnel, sys\n"
              "with ginnel.Node.attach(sys.argv[1]) as node:\n"
              "    node.on_message('jobs', lambda job: print(job.text, job.headers['traceparent'], flush=True))\n"
              "    node.on_request('work', lambda request: request.reply('done', headers=request.headers))\n"
              "    print('ready', flush=True)\n"
              "    sys.stdin.read()")
    consumer = Program([sys.executable, "-B", "-c", script, hub.dir], python_environment(old))
    exit_stack.callback(consumer.process.kill)
    consumer.wait_for("ready")
    node = exit_stack.enter_context(api.Node.join(hub.run("invite").strip(), "app", f"{workdir}/app"))
    assert node.request("hub-a", "work", "", headers=TRACE, wait_for_responder=True).headers == TRACE
    outbox = node.open_outbox()
    for number in range(40):
        outbox.send("@any", "jobs", f"job-{number}", headers=TRACE)
    outbox.flush(TIMEOUT)
    expected = {f"job-{number} {TRACE['traceparent']}" for number in range(40)}
    eventually("every job has arrived", lambda: expected <= set(consumer.lines))


def test_both_releases_open_an_outbox(api, old, workdir):
    """The previous release creates the file without the columns for headers."""
    path = Path(workdir, "outbox.db")
    script = ("import ginnel, sys\n"
              "with ginnel.Node.create('old', sys.argv[1], '127.0.0.1:0') as node:\n"
              "    node.open_outbox(sys.argv[2]).send('nobody', 'jobs', 'old')")
    with api.Node.create("new", f"{workdir}/new", "127.0.0.1:0") as node:
        for count, headers in ((2, None), (4, TRACE), (6, None)):
            subprocess.run([sys.executable, "-B", "-c", script, f"{workdir}/old", path], env=python_environment(old),
                           timeout=TIMEOUT, check=True)
            with node.open_outbox(path) as outbox:
                outbox.send("nobody", "jobs", "new", headers=headers)
                assert outbox.pending == count


@pytest.mark.parametrize("old_role", ["hub", "peer"])
def test_copies_reach_the_previous_release(old, new, old_role):
    with uplink_lab(str(old.dir / "ginnel")) as lab:
        for node in (lab.bob if old_role == "hub" else lab.mesh.hubs[0], lab.alice):
            node.stop()
            node.binary = str(new.dir / "ginnel")
            if node is lab.alice:
                node.cli("config", "set", "uplinks.copies", "true")
            node.up()
        with NumberedUdp(lab.alice, lab.bob) as udp:
            udp.wait_for_packets(100)
            assert wait_until(lambda: "real-time packets are copied" in lab.alice.cli("why", lab.bob.name))
            lab.fail("eth0")
            lab.wait_for_states(eth0="down", eth1="active")
            udp.wait_for_packets(10)
            udp.assert_delivered_once(udp.wait_for_packets(50))


@pytest.mark.parametrize("hub_release", ["old", "new"])
def test_peer_in_1970_reaches_the_previous_release(old, new, hub_release, skew_library, private_network, workdir, exit_stack):
    hub = start_hub(str(old.dir / "ginnel"), workdir)
    exit_stack.callback(hub.shut_down)
    nodes = []
    for build in (old, new):
        node = Daemon(str(build.dir / "ginnel"), f"{hub.dir}-{build.name}")
        exit_stack.callback(node.shut_down)
        node.run("join", "--token-file", "-", "--name", build.name, "--no-tun", input=hub.run("invite"))
        nodes.append(node)
    if hub_release == "new":
        hub.stop()
        hub.program = str(new.dir / "ginnel")
        hub.up()
    nodes[1].environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(-int(time.time()))}
    for node in nodes:
        node.up(wait_online=True)
    for node, other in zip(nodes, ("new", "old")):
        eventually(f"{other} responds", lambda: not node.call("ping", other, "-c1").returncode)
