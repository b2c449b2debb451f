"""A packet for the overlay, an accepted subnet or an accepted exit node enters the tunnel or is dropped.

That holds in every state of the daemon, and without the kill switch. The lab's `cafe` is the listening gateway.
"""
import contextlib
import json
import random
import re
import select
import socket
import threading
from pathlib import Path

import pytest

from support.host_lab import (CAFE, EVERYTHING, HUB, LAPTOP, OFFICE, PRINTER, WEB, Lab, assert_reaches, configure,
                              host_state, in_mounts_of)
from support.isolation import mount_namespace
from support.mesh import NodeFailed
from support.netns import call
from support.polling import wait_for
from support.probes import TIMEOUT, family_of, observed_source, query_dns

pytestmark = pytest.mark.netns

EVENTS = 30


@pytest.fixture
def lab(ginnel, exit_stack):
    return Lab(ginnel, exit_stack)


class Sender:
    """Keeps sending to the port that the gateway counts, from old and new sockets."""

    def __init__(self, lab, addresses):
        self.ns, self.addresses, self.errors = lab.laptop.ns, addresses, []
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopped.set()
        self.thread.join()

    def run(self):
        with self.ns.entered(), contextlib.ExitStack() as stack:
            old = {address: stack.enter_context(socket.socket(family_of(address), socket.SOCK_DGRAM))
                   for address in self.addresses}
            while not self.stopped.wait(0.005):
                for address in self.addresses:
                    with socket.socket(family_of(address), socket.SOCK_DGRAM) as new:
                        self.send(old[address], address)
                        self.send(new, address)

    def send(self, sender, address):
        try:
            sender.connect((address, 4444))
            sender.send(b"secret")
        except ConnectionRefusedError:
            pass  # from the destination, which has no server
        except OSError as error:
            self.errors.append(f"{address}: {error}")


def leaked(lab):
    return int(re.search(r"packets (\d+)", lab.cafe.run("nft", "list table inet leaks"))[1])


def unplug(node):
    node.ns.ip(["address flush eth0", "link set eth0 down"])


def plug_in(node, addresses=LAPTOP):
    node.ns.ip(["link set eth0 up", f"address add {addresses[0]}/24 dev eth0",
                f"address add {addresses[1]}/64 dev eth0 nodad", *(f"route replace default via {via}" for via in CAFE)])


def reboot(node):
    """Leaves the host as the boot unit does, with the daemon yet to start."""
    node.kill()
    unplug(node)
    node.ns.run("nft", "flush ruleset")
    node.ns.ip(["link del ginnel0"])
    for family in ("-4", "-6"):
        for priority in re.findall(r"(?m)^([1-9]\d*):", node.ns.run("ip", family, "rule")):
            if int(priority) < 32766:
                node.ns.run("ip", family, "rule", "del", "priority", priority)
    journal = Path(node.dir, "state/host-changes")
    if journal.exists():
        journal.write_text("earlier-" + journal.read_text())
    node.cli("up", "--block-only")
    plug_in(node)


def fail_to_start(node, name):
    path = Path(node.dir, name)
    original = path.read_bytes()
    path.write_text("[corrupt")
    with pytest.raises(NodeFailed, match="exited"):
        node.up()
    path.write_bytes(original)


@pytest.mark.parametrize("accepted", ["named", "any", "assigned", "exit"])
def test_random_events(lab, seed, accepted):
    laptop, hub = lab.laptop, lab.hub
    ranges = OFFICE + (EVERYTHING if accepted == "exit" else ())
    for subnet in ranges:
        hub.cli("route", "add", subnet)
    if accepted == "assigned":
        hub.cli("policy", "apply", "-", "--confirm",
                text=f'allow = "all"\n[[route]]\nnodes = ["*"]\nranges = {json.dumps(ranges)}\nvia = ["hub"]')
    else:
        rules = ["any"] if accepted == "any" else ranges
        configure(laptop, "routes.accept", ",".join(f"{to} via hub" for to in rules))
    for subnet in ranges:
        lab.wait_for_state(subnet, "active")
    wait_for("the disk has caught up", lambda: all(
        f"subnet {subnet}" in Path(laptop.dir, "state/tunnel-scope").read_text() for subnet in OFFICE))
    targets = [*hub.addresses, *PRINTER, *(WEB if accepted == "exit" else ())]
    carrier = next(f"{hub.addresses[0].rsplit('.', 1)[0]}.{host}/24" for host in (250, 251, 252)
                   if not any(node.addresses[0].endswith(f".{host}") for node in (hub, laptop)))

    def is_running(node):
        return node.process.poll() is None

    def ip(*commands):
        for command in commands:
            laptop.ns.run("ip", *command.split(), check=False)

    def restart_hub():
        hub.stop() if is_running(hub) else hub.up()

    def set_offer(action):
        if is_running(hub):
            for subnet in ranges:
                hub.cli("route", action, subnet, check=False)

    def reconnect():
        unplug(laptop)
        plug_in(laptop)

    def visit_office():
        """The daemon learns that the subnets are local, and stops before the laptop leaves."""
        if not is_running(laptop):
            return
        laptop.ns.ip(["link add office0 up type veth peer name office1", "link set office1 up",
                      "address add 10.1.0.50/24 dev office0", "address add fd01::50/64 dev office0 nodad"])
        laptop.cli("config", "reload")
        laptop.kill()
        laptop.ns.ip(["link del office0"])

    always = {"reboot": lambda: reboot(laptop), "hub": restart_hub, "reconnect": reconnect,
              "withdraw": lambda: set_offer("rm"), "offer": lambda: set_offer("add"),
              "visit the office": visit_office,
              "overlap": lambda: ip(f"address add {carrier} dev eth0"),
              "dhcp routes": lambda: ip(*(f"route add {to} via {CAFE[':' in to]} proto dhcp" for to in targets)),
              "down, keeping": lambda: laptop.cli("down", "--device", "keep"),
              "doctor": lambda: laptop.cli("doctor", "--fix", check=False)}
    if accepted == "exit":
        del always["doctor"]  # it would wait for the hub
    else:
        always["down"] = lambda: laptop.cli("down")
    running = {"stop": laptop.stop, "kill": laptop.kill}
    stopped = {"start": laptop.up, "start again": laptop.up, "boot unit": lambda: laptop.cli("up", "--block-only"),
               "bad key": lambda: fail_to_start(laptop, "state/identity.key"),
               "bad configuration": lambda: fail_to_start(laptop, "ginnel.toml")}
    generator, history = random.Random(f"{seed} {accepted}"), []
    with Sender(lab, targets):
        for _ in range(EVENTS):
            events = generator.choice([always, running if is_running(laptop) else stopped])
            history.append(generator.choice(sorted(events)))
            events[history[-1]]()
            assert not lab.leaks(*targets) and not lab.leaks(*targets, device="eth0") and not leaked(lab), history
        for node in (hub, laptop):
            if not is_running(node):
                node.up()
        set_offer("add")
        assert_reaches(laptop.ns, *targets)
    assert not leaked(lab), history


@pytest.mark.parametrize("end", ["stop", "kill", "keep"])
def test_programs_only_wait_during_a_restart(lab, end):
    laptop = lab.laptop
    lab.route(*OFFICE, *EVERYTHING)
    servers = {**dict.fromkeys(lab.hub.addresses, lab.hub.ns), **dict.fromkeys(PRINTER, lab.printer),
               **dict.fromkeys(WEB, lab.web)}
    assert_reaches(laptop.ns, *servers)
    wait_for("the hub has a name", lambda: "hub" in Path(laptop.hosts).read_text().split())
    before, names = host_state(laptop), Path(laptop.hosts).read_text()
    with Sender(lab, list(servers)) as sender:
        {"stop": laptop.stop, "kill": laptop.kill, "keep": lambda: laptop.cli("down", "--device", "keep")}[end]()
        assert (host_state(laptop), Path(laptop.hosts).read_text()) == (before, names)
        waiting = []
        for address, ns in servers.items():
            listener = lab.stack.enter_context(ns.socket(family_of(address), socket.SOCK_STREAM))
            listener.bind((address, 0))
            listener.listen()
            client = lab.stack.enter_context(laptop.ns.socket(family_of(address), socket.SOCK_STREAM))
            client.setblocking(False)
            client.connect_ex(listener.getsockname())
            waiting.append(client)
        with laptop.ns.entered():
            monitor = lab.stack.enter_context(socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK))
        addresses_of_both_families, deleted_address = 0x110, 21  # see rtnetlink(7)
        monitor.bind((0, addresses_of_both_families))
        laptop.up()
        for client, address in zip(waiting, servers, strict=True):
            assert select.select([], [client], [], TIMEOUT)[1], address
            assert client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0, (address, sender.errors)
    assert not sender.errors and not leaked(lab)
    with contextlib.suppress(BlockingIOError):
        while message := monitor.recv(4096):
            assert message[4] != deleted_address


@pytest.mark.parametrize("kill_switch", [False, True])
@pytest.mark.parametrize("crashes", [False, True])
def test_what_each_command_gives_back(lab, kill_switch, crashes):
    laptop = lab.laptop
    laptop.cli("down", "--device", "remove")
    untouched = host_state(laptop), Path(laptop.hosts).read_text()
    assert "ginnel" not in str(untouched)
    laptop.cli("config", "set", "routes.kill_switch", str(kill_switch).lower())
    laptop.up()
    lab.route(*OFFICE, *EVERYTHING)

    def run(*command):
        if laptop.process.poll() is not None:
            laptop.up()
        wait_for("the hub has a name", lambda: "hub" in Path(laptop.hosts).read_text().split())
        if crashes:
            laptop.kill()
        laptop.cli(*command)
        laptop.process.wait(TIMEOUT)

    for command, has_internet in ((["down"], not kill_switch), (["down", "--unblock"], True)):
        run(*command)
        assert not lab.leaks(*lab.hub.addresses, *PRINTER) and "hub" in Path(laptop.hosts).read_text().split()
        assert lab.leaks(*WEB) == (WEB if has_internet else ())
    for command in (["down", "--device", "remove"], ["leave"]):
        run(*command)
        assert (host_state(laptop), Path(laptop.hosts).read_text()) == untouched
        laptop.cli("down")
        assert host_state(laptop) == untouched[0], "`down` builds nothing"


def test_host_stays_reachable_on_a_new_address(lab):
    laptop, moved = lab.laptop, ("192.168.10.77", "2001:db8:a:1::77")
    lab.route(*EVERYTHING)
    lab.cafe.run("nft", "insert rule inet lab forward meta nfproto ipv6 accept")
    for change in (laptop.stop, lambda: reboot(laptop)):
        change()
        unplug(laptop)
        plug_in(laptop, moved)
        for client, address in ((lab.cafe, moved[0]), (lab.cafe, moved[1]), (lab.web, moved[1])):
            assert observed_source(client, laptop.ns, address, 100_000)
        lab.assert_blocked()


def test_earlier_connections_end_when_an_exit_node_is_accepted(lab):
    lab.cafe.run("nft", "insert rule inet lab forward meta nfproto ipv6 accept")
    outgoing, web_server = lab.connect(lab.laptop.ns, lab.web, WEB[0])
    visitor, own_server = lab.connect(lab.web, lab.laptop.ns, LAPTOP[1])
    lab.route(*EVERYTHING)
    outgoing.send(b"secret")
    own_server.send(b"reply")
    assert visitor.recv(5) == b"reply"
    web_server.settimeout(0.5)
    with pytest.raises(TimeoutError):
        web_server.recv(6)


@pytest.mark.parametrize("rule", [OFFICE[0], "any"])
def test_subnet_without_a_router(lab, rule):
    laptop = lab.laptop
    lab.hub.cli("route", "add", OFFICE[0])
    laptop.cli("route", "accept", rule, "--via", "hub")
    lab.wait_for_state(OFFICE[0], "active")
    lab.hub.cli("route", "rm", OFFICE[0])
    lab.wait_for_state(OFFICE[0], "waiting")
    laptop.stop()
    laptop.up()
    wait_for("status says so", lambda: re.search(rf"{OFFICE[0]}.* router", laptop.cli("status")))
    assert not lab.leaks(PRINTER[0])
    laptop.ns.ip(["address add 10.1.0.50/24 dev eth0"])
    wait_for("the laptop is in the office", lambda: "dev eth0" in laptop.ns.run("ip", "route", "get", PRINTER[0]))
    laptop.ns.ip(["address del 10.1.0.50/24 dev eth0"])
    wait_for("it has left", lambda: "dev ginnel0" in laptop.ns.run("ip", "route", "get", PRINTER[0]))
    laptop.cli("route", "rm", rule)
    assert lab.leaks(PRINTER[0])


def test_node_that_has_lost_its_tun_device(lab):
    laptop = lab.laptop
    lab.route(*OFFICE, *EVERYTHING)
    laptop.stop()
    laptop.cli("config", "set", "tun.enable", "auto")
    with mount_namespace():
        call("mount", "--bind", "/dev/null", "/dev/net/tun")
        laptop.up()
    laptop.cli("ping", "hub", "-c", "1")
    assert not lab.leaks(*lab.hub.addresses, *PRINTER, *WEB)
    laptop.cli("route", "rm", EVERYTHING[0])
    assert lab.leaks(*lab.hub.addresses, *PRINTER, *WEB) == WEB


def test_node_replaces_the_one_whose_directory_was_deleted(lab):
    laptop = lab.laptop
    lab.route(*OFFICE, *EVERYTHING)
    laptop.stop()
    Path(laptop.dir).rename(laptop.dir + ".old")
    laptop.cli("join", "--name", "successor", "--token-file", "-", text=lab.hub.cli("invite"))
    laptop.up()
    assert_reaches(laptop.ns, *lab.hub.addresses, HUB[0])
    assert lab.leaks(*PRINTER, *WEB) == PRINTER + WEB
    wait_for("one block has the names", lambda: Path(laptop.hosts).read_text().count(" begin ") == 1)


@pytest.mark.parametrize("rule", ["10.0.0.0/8", OFFICE[0], "10.1.0.0/30"])
def test_laptop_that_leaves_the_office_while_it_is_stopped(lab, rule):
    laptop = lab.laptop
    laptop.cli("route", "accept", rule, "--via", "hub")
    link = lab.cafe.run("ip", "route", "get", LAPTOP[0]).split()[2]
    lab.cafe.ip([f"address add {PRINTER[0]}/24 dev {link}"])
    laptop.ns.ip(["address add 10.1.0.50/24 dev eth0"])
    wait_for("the office is local", lambda: lab.leaks(PRINTER[0]))
    laptop.stop()
    assert lab.leaks(PRINTER[0])
    laptop.ns.ip(["address del 10.1.0.50/24 dev eth0"])
    assert not lab.leaks(PRINTER[0])


def test_local_exceptions_survive_an_invalid_configuration(lab):
    configure(lab.laptop, "routes.local", WEB[0])
    lab.route(*EVERYTHING)
    lab.laptop.stop()
    fail_to_start(lab.laptop, "ginnel.toml")
    assert lab.leaks(*WEB) == WEB[:1]


def test_routes_alone_protect_a_node_without_nft(lab):
    laptop = lab.laptop
    lab.route(*OFFICE)
    configure(laptop, "tun.require_firewall", "false")
    laptop.stop()
    laptop.ns.run("nft", "flush ruleset")
    with mount_namespace(), Sender(lab, [*lab.hub.addresses, *PRINTER]):
        call("mount", "--bind", "/bin/false", "/usr/sbin/nft")
        fail_to_start(laptop, "state/identity.key")
        laptop.up()
    assert not leaked(lab)


def test_ephemeral_node_leaves_nothing(lab):
    laptop = lab.laptop
    laptop.cli("leave", "--forget")
    untouched = host_state(laptop), Path(laptop.hosts).read_text()
    laptop.environment["GINNEL_TOKEN"] = lab.hub.cli("invite", "--ephemeral", "--name", "visitor").strip()
    laptop.up()
    lab.route(*OFFICE, *EVERYTHING)
    wait_for("the hub has a name", lambda: "hub" in Path(laptop.hosts).read_text().split())
    laptop.stop()
    assert (host_state(laptop), Path(laptop.hosts).read_text()) == untouched


@pytest.mark.requires("dnsmasq")
def test_carrier_has_its_lease_and_dns_server_in_the_overlay(lab):
    laptop, members = lab.laptop, [node.addresses[0] for node in (lab.hub, lab.laptop)]
    lease, far, *_ = (f"10.66.{part}" for part in range(4) if not any(a.startswith(f"10.66.{part}.") for a in members))
    link = lab.cafe.run("ip", "route", "get", LAPTOP[0]).split()[2]
    lab.cafe.ip([f"address add {lease}.1/30 dev {link}", f"address add {far}.53 dev lo"])
    lab.cafe.sysctl({"net/ipv4/conf/all/arp_ignore": 1})
    lab.start_dnsmasq(lab.cafe, HUB[0])
    (lab.dir / "resolv.conf").write_text(f"nameserver {far}.53\n")
    in_mounts_of(laptop.process, f"mount --bind {lab.dir}/resolv.conf /etc/resolv.conf")
    laptop.ns.ip([f"address add {lease}.2/30 dev eth0", f"route replace default via {lease}.1 src {LAPTOP[0]}"])
    for change in (lambda: None, laptop.kill):
        change()
        wait_for("the DNS server responds", lambda: query_dns(laptop.ns, f"{far}.53", "www.example") == HUB[0])
        assert not lab.leaks(members[0], f"{far}.54")


def test_up_replaces_a_daemon_that_is_stopping(lab):
    laptop = lab.laptop
    lab.hub.kill()  # the laptop's stop then waits for a timeout
    laptop.process.terminate()
    lab.stack.callback(laptop.cli, "down")
    laptop.cli("up")
    assert laptop.process.wait(TIMEOUT) == 0
    assert laptop.status()


def test_stopped_nodes_do_not_take_the_overlay_from_a_running_one(lab):
    laptop = lab.laptop
    for name in ("second", "third"):
        laptop.stop()
        laptop.dir = str(lab.dir / name)
        laptop.cli("join", "--name", name, "--token-file", "-", text=lab.hub.cli("invite"))
        laptop.up()
        assert_reaches(laptop.ns, *lab.hub.addresses)
        assert "is the device of a stopped ginnel node in" in laptop.cli("status")
