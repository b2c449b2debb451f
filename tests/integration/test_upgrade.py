"""Upgrades a running network from the real previous release, and rolls it back. Run it with `./dev nightly upgrade`."""
import contextlib
import itertools
import queue
import random
import select
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest

from support.daemon import Daemon, start_hub, start_peer
from support.hub_cluster import drop_packets_from
from support.mesh import RELAYED, NodeFailed
from support.polling import TIMEOUT, wait_until
from support.program import Program
from support.upgrade.network import RECOVERY_SECONDS, Build, Network, eventually
from support.upgrade.workloads import Kv, Lock, Messaging, Tcp, start_phone, worker_command

pytestmark = [pytest.mark.netns, pytest.mark.slow, pytest.mark.requires("wg", "wireguard-go")]

ALLOW_MEMBERS = '[[allow]]\nfrom = ["*"]\nto = ["*"]\nwhat = ["*"]\n'
# Only the newest level can express this rule.
ALLOW_OWNERS = '[[allow]]\nfrom = ["owner:*"]\nto = ["owner:self"]\nwhat = ["tcp/22"]\n'


@pytest.fixture
def old(previous_build):
    return Build("old", previous_build)


@pytest.fixture
def new(build_dir):
    return Build("new", build_dir)


class Rollout:
    """Changes the version of one node at a time, and requires everything to work again after each."""

    def __init__(self, network, seed, exit_stack):
        self.network, self.rng, self.steps = network, random.Random(seed), itertools.count()
        self.identities = {node: node.identity() for node in network.daemons}
        peers = [network.alice, network.bob]
        self.messaging = Messaging(network, random.Random(seed), exit_stack)
        self.workloads = [Tcp(network.bob, network.alice, exit_stack), Tcp(network.alice, network.hubs[-1], exit_stack),
                          Tcp(start_phone(network, exit_stack), network.bob, exit_stack), self.messaging]
        if not network.uses_shared_secret:  # such a network has no election, locks or kv
            self.workloads += [Lock(peers, exit_stack, network.workdir), Kv(peers, exit_stack)]
        self.verify("the start")

    def install(self, build):
        """Installs the build everywhere, in random order. Yields each node once it has changed."""
        for node in self.rng.sample(self.network.members, len(self.network.members)):
            with self.messaging.stopped(node.name):
                node.install(build)
                if node in self.network.daemons:
                    node.stop()
                    assert node.process.returncode == 0
                    node.up()
            self.verify(f"installing the {build.name} version on {node.name}")
            yield node

    def progress(self):
        return {name: count for workload in self.workloads for name, count in workload.progress().items()}

    def verify(self, occasion):
        network, start, before = self.network, time.monotonic(), self.progress()

        def stalled():
            return [name for name, count in self.progress().items() if count == before[name]]

        assert wait_until(lambda: not stalled(), RECOVERY_SECONDS), f"stalled after {occasion}: {stalled()}"
        assert {node: node.identity() for node in network.daemons} == self.identities
        eventually("alice and bob use a relay", lambda: network.alice.path_kind(network.bob) in RELAYED)
        self.verify_hubs()
        self.verify_gossip()
        print(f"everything works {time.monotonic() - start:.0f} s after {occasion}", flush=True)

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

    def verify_gossip(self):
        step, names = str(next(self.steps)), {node.name for node in self.network.daemons}
        for node in self.network.daemons:
            node.cli("tags", f"step={step}")
        for node in self.network.daemons:
            eventually(f"{node.name} learns the new tags", lambda: names == {
                row["name"] for row in node.json("members")["members"] if row["tags"].get("step") == step})

    def finish(self):
        for workload in self.workloads:
            workload.finish()


class Administration:
    """Joins, revocations and policies. The first two hubs are admins."""

    def __init__(self, network, old, new):
        self.network, self.builds, self.admins = network, (old, new), network.hubs[:2]
        self.numbers, self.revoked, self.policy_marker = itertools.count(1), set(), None
        self.admins[1].cli("wait", "--timeout", "50")
        self.admins[1].cli("admin", "add", "--root-key", f"{network.hub.dir}/state/root.key")
        self.apply_policy(network.hub)

    def apply_policy(self, admin, rules=ALLOW_MEMBERS):
        marker = f"192.0.{next(self.numbers)}.0/24"
        admin.cli("policy", "apply", "-", "--confirm",
                  text=f'{rules}[[allow]]\nfrom = ["{marker}"]\nto = ["*"]\nwhat = ["tcp/22"]\n')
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
        admin.cli("revoke", guest.name)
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


def raise_level(network, administration, straggler, old, new):
    hub, identity = network.hub, straggler.identity()
    level = hub.json("level")
    assert level["level"] < level["newest"]
    with pytest.raises(NodeFailed, match="level"):
        administration.apply_policy(hub, ALLOW_MEMBERS + ALLOW_OWNERS)
    eventually("only the straggler is too old", lambda: [(straggler.name, "too old")] == [
        (row["name"], row["state"]) for row in hub.json("level")["nodes"]])
    refusal = hub.call("level", "--raise")
    assert refusal.returncode != 0 and straggler.name in refusal.stdout + refusal.stderr
    assert hub.json("level")["level"] == level["level"]

    token = hub.cli("invite")
    hub.cli("level", "--raise", "--force")
    for node in network.daemons:
        eventually(f"{node.name} is at the new level", lambda: node.json("level")["level"] == level["newest"])
    administration.apply_policy(hub, ALLOW_MEMBERS + ALLOW_OWNERS)
    eventually("the straggler reports a version error", lambda: "E_VERSION" in straggler.health_codes())
    assert not straggler.reaches(hub) and not straggler.reaches(network.alice)
    latecomer = administration.guest(old)
    with pytest.raises(NodeFailed, match="upgrade this node"):  # 0.3.0 shows the hub's text, but with E_DENIED
        latecomer.join(token, "--no-tun")

    latecomer.install(new)
    administration.enroll(latecomer, token, hub)
    straggler.stop()
    straggler.install(new)
    straggler.up()
    assert_connected(straggler, network)
    assert straggler.identity() == identity
    eventually("the straggler has the new policy", lambda: "owner:self" in straggler.cli("policy", "show"))


def test_upgrade_roll_back_and_raise_the_level(old, new, seed, workdir, exit_stack):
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
    raise_level(network, administration, straggler, old, new)
    administration.enroll(administration.guest(new), oldest_token, hub)
    rollout.verify("raising the level")
    rollout.finish()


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


@pytest.fixture
def mixed(old, new, workdir, exit_stack):
    """An idle network in which only alice is new."""
    network = Network(old, 1, exit_stack, workdir)
    network.alice.install(new)
    network.start_with_tokens()
    eventually("alice reaches bob", lambda: network.alice.reaches(network.bob))
    return network


def test_attached_program_works_or_gets_a_version_error(mixed, old, new, exit_stack):
    def attach(build, node, command):
        program = Program(worker_command(build, node.name, "attached", node), None)
        exit_stack.callback(program.process.kill)
        with contextlib.suppress(BrokenPipeError):  # it has already been refused
            program.send_line(command)
        return program

    attach(old, mixed.hub, "on_request 1 inline work 0 0")
    for build, node in ((old, mixed.alice), (new, mixed.bob)):
        program = attach(build, node, f"request_waiting 2 hub work 32 {1000 * TIMEOUT}")
        outcome = eventually(f"the {build.name} program gets a reply or a version error", lambda: [
            line for line in program.lines + program.errors if "done 2 OK" in line or "E_VERSION" in line])
        print(f"{build.name} program, {node.build.name} daemon: {outcome[0]}")


@pytest.mark.parametrize("hub_release", ["old", "new"])
def test_previous_release_finds_a_visible_subscription(api, old, new, hub_release, workdir, exit_stack):
    hub = start_hub(str(old.dir / "ginnel"), workdir)  # a network of this release would refuse the previous one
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
    environment = {"PYTHONPATH": str(old.dir.parents[1] / "python"), "GINNEL_LIBRARY": str(old.dir / "lib/libginnel.so")}
    publisher = Program([sys.executable, "-B", "-c", script, hub.run("invite").strip(), f"{workdir}/publisher"], environment)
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
def test_forwarded_port_works_or_gets_a_version_error(mixed, client_name, server_name, exit_stack):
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
    # Either the connection arrives, or it is closed.
    ready, _, _ = select.select([listener, near], [], [], TIMEOUT)
    assert ready, "the connection hangs"
    if near in ready:
        # An incoming connection is refused by the daemon, before `serve` sees it.
        log = log_of(client) if client is mixed.alice else Path(server.log)
        eventually("the new side reports a version error", lambda: "E_VERSION" in log.read_text())
        return
    far = exit_stack.enter_context(listener.accept()[0])
    far.settimeout(TIMEOUT)
    for source, target in ((near, far), (far, near)):
        source.sendall(b"x")
        assert target.recv(1) == b"x"


TRACE = {"traceparent": "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"}


def test_headers_fail_only_for_the_previous_release(api, old, new, workdir, exit_stack):
    def start(daemon, *arguments):
        process = exit_stack.enter_context(subprocess.Popen(daemon.command(*arguments), stdout=subprocess.PIPE, text=True))
        exit_stack.callback(process.kill)
        return process

    def read(count):
        return [subscriber.stdout.readline().split()[-1] for _ in range(count)]

    def answer(request):
        with pytest.raises(api.GinnelError, match="E_VERSION"):
            request.reply("with", headers=TRACE)
        return "without"

    hub = start_hub(str(old.dir / "ginnel"), workdir)
    exit_stack.callback(hub.shut_down)
    peer = start_peer(str(old.dir / "ginnel"), workdir, "peer", hub.run("invite"))
    exit_stack.callback(peer.shut_down)
    subscriber = start(peer, "sub", "jobs", "--consume")
    start(peer, "reply", "work", "--", "echo", "old")
    node = exit_stack.enter_context(api.Node.join(hub.run("invite").strip(), "app", f"{workdir}/app"))
    lost, published = queue.Queue(), queue.Queue()
    node.on_undelivered(lost.put)

    for number in range(100):  # before there is a session, and thus a known version
        node.send("peer", "jobs", str(number), headers=TRACE if number % 2 else None)
    assert read(50) == [str(number) for number in range(0, 100, 2)]
    reports = [lost.get(timeout=TIMEOUT) for _ in range(50)]
    assert [(int(report.data), report.error.code, report.sent, report.headers) for report in reports] == [
        (number, api.Code.VERSION, False, TRACE) for number in range(1, 100, 2)]

    with node.on_message("jobs", published.put):
        eventually("both subscribers are known", lambda: len(node.diagnostics().subscribers("jobs")) == 2)
        node.publish("jobs", "news", headers=TRACE)
        assert published.get(timeout=TIMEOUT).headers == TRACE
        assert lost.get(timeout=TIMEOUT).error.code == api.Code.VERSION
    assert [failure.error.code for failure in node.send_acked("peer", "jobs", "x", headers=TRACE)] == [api.Code.VERSION]

    assert node.request("peer", "work", "", wait_for_responder=True).text == "old\n"
    for target in ("peer", "@any"):
        with pytest.raises(api.GinnelError, match="E_VERSION"):
            node.request(target, "work", "", headers=TRACE)
    with node.on_request("work", lambda _: "new"):
        assert {node.request("@any", "work", "", headers=TRACE).text for _ in range(10)} == {"new"}
    node.on_request("answer", answer)
    assert peer.run("req", "app", "answer", "") == "without"

    outbox = node.open_outbox()
    ids = [outbox.send("peer", "jobs", f"durable-{number}", headers=TRACE if number == 1 else None) for number in range(3)]
    outbox.flush(TIMEOUT)
    assert read(2) == ["durable-0", "durable-2"]
    [letter] = outbox.dead_letters()
    assert (letter.id, letter.delivery_count, letter.headers) == (ids[1], 0, TRACE) and "E_VERSION" in letter.reason

    for number in range(40):
        outbox.send("@any", "jobs", f"job-{number}", headers=TRACE if number < 20 else None)
    assert sorted(read(20)) == [f"job-{number}" for number in range(20, 40)]
    with pytest.raises(TimeoutError, match="cannot receive headers"):
        outbox.flush(0.1)
    # The new consumer is busy while the old one has free slots.
    with node.on_message("jobs", lambda message: (time.sleep(0.1), published.put(message))):
        outbox.flush(TIMEOUT)
    assert [message.headers for message in published.queue] == [TRACE] * 20

    peer.shut_down()
    node.send("peer", "jobs", "queued", headers=TRACE)
    upgraded = Daemon(str(new.dir / "ginnel"), peer.dir)
    upgraded.up()
    exit_stack.callback(upgraded.shut_down)
    subscriber = start(upgraded, "sub", "jobs", "--consume")
    assert read(1) == ["queued"]
    outbox.retry_dead_letter(ids[1])
    assert read(1) == ["durable-1"]

    upgraded.shut_down()
    node.send("peer", "jobs", "rolled back", headers=TRACE)
    peer.up()
    assert lost.get(timeout=TIMEOUT).error.code == api.Code.VERSION
    assert node.close() == 52  # all that was reported above


def test_previous_release_opens_an_outbox_unless_it_has_held_headers(api, old, workdir):
    path = Path(workdir, "outbox.db")

    def send_with_previous_release():
        script = ("import ginnel, sys\n"
                  "with ginnel.Node.create('old', sys.argv[1], '127.0.0.1:0') as node:\n"
                  "    node.open_outbox(sys.argv[2]).send('nobody', 'jobs', 'old')")
        environment = {"PYTHONPATH": str(old.dir.parents[1] / "python"), "GINNEL_LIBRARY": str(old.dir / "lib/libginnel.so")}
        return subprocess.run([sys.executable, "-B", "-c", script, f"{workdir}/old", path], env=environment,
                              capture_output=True, text=True, timeout=TIMEOUT, check=False).stderr

    with api.Node.create("new", f"{workdir}/new", "127.0.0.1:0") as node:
        for count, headers in ((2, None), (4, TRACE)):
            assert send_with_previous_release() == ""
            with node.open_outbox(path) as outbox:
                outbox.send("nobody", "jobs", "new", headers=headers)
                assert outbox.pending == count
        before = path.read_bytes()
        assert "E_VERSION" in send_with_previous_release()
        assert path.read_bytes() == before
