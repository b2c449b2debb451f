"""A node keeps working while nft, systemd-resolved or the reader of its log hangs.

Each fault lasts until the test ends it. A debug build also aborts if its control thread waits.
"""
import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess

import pytest

from support.host_lab import CAFE, EVERYTHING, OFFICE, PRINTER, WEB, Lab, assert_reaches, configure, in_mounts_of
from support.mesh import NodeFailed
from support.polling import wait_for
from support.probes import can_ping, query_dns, route_states
from support.resolved import Resolved

pytestmark = pytest.mark.netns

SPLIT_POLICY = f"""allow = "all"
dns.split."corp.example" = "{PRINTER[0]}"
"""


@pytest.fixture
def lab(ginnel, exit_stack):
    return Lab(ginnel, exit_stack)


class SlowNft:
    """Makes each of a daemon's calls to nft hang until steps() or release() lets it go on."""

    def __init__(self, lab, node):
        real, script = shutil.copy("/usr/sbin/nft", lab.dir), lab.dir / "slow-nft"
        self.real, self.waiting, self.released = real, lab.dir / "nft-waits", lab.dir / "nft-released"
        script.write_text(f"#!/bin/sh\n: > {self.waiting}\n"
                          f"while [ -e {self.waiting} -a ! -e {self.released} ]; do sleep 0.05; done\n"
                          f'exec {real} "$@"\n')
        script.chmod(0o755)
        in_mounts_of(node.process, f"mount --bind {script} /usr/sbin/nft")
        lab.stack.callback(self.release)

    def wait(self):
        wait_for("nft hangs", self.waiting.exists)

    def steps(self, command):
        """Yields while nft hangs, once for each call until the command has succeeded."""
        self.wait()
        while command.poll() is None:
            yield
            self.waiting.unlink()
            wait_for("the next step", lambda: self.waiting.exists() or command.poll() is not None)
        assert command.returncode == 0

    def release(self):
        self.released.touch()

    def fail(self):
        shutil.copy("/bin/false", self.real)
        self.release()


def start(lab, node, *arguments):
    process = lab.stack.enter_context(node.start(*arguments, stdout=subprocess.DEVNULL))
    lab.stack.callback(process.kill)
    return process


def assert_control_threads_run(lab):
    lab.hub.cli("ping", lab.laptop.name, "-c", "1")


def longest_turn(node):
    configure(node, "http.public", "true")
    with node.ns.socket(socket.AF_INET, socket.SOCK_STREAM) as client:
        client.connect(("127.0.0.1", 7780))
        client.sendall(b"GET /metrics HTTP/1.1\r\nHost: 127.0.0.1:7780\r\nConnection: close\r\n\r\n")
        return float(re.search(r"(?m)^ginnel_longest_turn_seconds (\S+)", client.makefile().read())[1])


@pytest.mark.parametrize("is_ephemeral", [False, True])
def test_routes_and_commands_wait_for_a_slow_firewall(lab, is_ephemeral):
    laptop = lab.laptop
    if is_ephemeral:
        laptop.cli("leave")
        shutil.rmtree(f"{laptop.dir}/state")
        laptop.name = "visitor"
        laptop.environment["GINNEL_TOKEN"] = lab.hub.cli("invite", "--ephemeral", "--name", laptop.name).strip()
        laptop.up()
    lab.hub.cli("route", "add", OFFICE[0])
    lab.wait_for_state(OFFICE[0], "offered")
    nft = SlowNft(lab, laptop)
    accept = start(lab, laptop, "route", "accept", OFFICE[0], "--via", "hub")
    nft.wait()
    assert_control_threads_run(lab)
    assert route_states(laptop, OFFICE[0]) == {"hub": "waiting"}
    assert "ginnel0" not in laptop.ns.run("ip", "route", "get", PRINTER[0])
    assert not lab.leaks(PRINTER[0], source=laptop.addresses[0]), "a reply to the subnet"
    assert accept.poll() is None
    nft.release()
    assert accept.wait() == 0
    assert not lab.leaks(PRINTER[0], device="eth0")
    assert_reaches(laptop.ns, PRINTER[0])
    assert longest_turn(laptop) > 0


def test_kill_switch_holds_between_all_calls_to_nft(lab):
    configure(lab.laptop, "routes.kill_switch", "true")
    lab.route(*EVERYTHING)
    nft = SlowNft(lab, lab.laptop)
    for change in (["accept", OFFICE[0], "--via", "hub"], ["rm", OFFICE[0]]):
        for _ in nft.steps(start(lab, lab.laptop, "route", *change)):
            lab.assert_blocked()
            assert_control_threads_run(lab)


def test_public_subnet_never_counts_as_the_internet_while_it_is_added_or_removed(lab):
    lab.route(EVERYTHING[0])
    lab.hub.cli("policy", "apply", "-", "--confirm", text='allow = [{from = ["*"], to = ["internet"], what = ["*"]}]')
    assert_reaches(lab.laptop.ns, WEB[0])
    nft = SlowNft(lab, lab.hub)
    for change in ("add", "rm"):
        for _ in nft.steps(start(lab, lab.hub, "route", change, f"{WEB[0]}/32")):
            assert not can_ping(lab.laptop.ns, WEB[0])
    assert_reaches(lab.laptop.ns, WEB[0])


def test_removal_of_a_route_reports_that_nft_has_failed(lab):
    lab.hub.cli("route", "add", OFFICE[0])
    in_mounts_of(lab.hub.process, "mount --bind /bin/false /usr/sbin/nft")
    with pytest.raises(NodeFailed, match="the firewall may still allow it"):
        lab.hub.cli("route", "rm", OFFICE[0])


@pytest.mark.parametrize("is_edited", [False, True])
def test_failed_route_change_is_undone_unless_the_file_was_edited(lab, is_edited):
    hub, other = lab.hub, "10.99.0.0/24"
    nft = SlowNft(lab, hub)
    add = start(lab, hub, "route", "add", OFFICE[0])
    nft.wait()
    if is_edited:
        hub.cli("config", "set", "routes.advertise", other)
    nft.fail()
    assert add.wait() != 0
    advertised = hub.cli("config", "get", "routes.advertise")
    assert OFFICE[0] not in advertised and (other in advertised) == is_edited


def test_kill_switch_that_is_turned_on_just_before_a_stop(lab, artifact):
    laptop, disk = lab.laptop, lab.dir / "disk"
    laptop.stop()
    laptop.environment.update(LD_PRELOAD=artifact("lib/libslow_disk.so"), GINNEL_SLOW_DISK=str(disk))
    laptop.up()
    lab.stack.callback(disk.unlink, missing_ok=True)
    lab.route(*EVERYTHING)
    lab.hub.cli("route", "add", OFFICE[0])
    nft = SlowNft(lab, laptop)
    start(lab, laptop, "route", "accept", OFFICE[0], "--via", "hub")
    nft.wait()
    laptop.cli("config", "set", "routes.kill_switch", "true")
    disk.write_text("hung")
    laptop.cli("tags", "rack=unsaved")
    laptop.process.send_signal(signal.SIGHUP)
    laptop.process.terminate()
    wait_for("it leaves", lambda: lab.hub.peer_status(laptop).get("state") != "online")
    with pytest.raises(subprocess.TimeoutExpired):
        laptop.process.wait(0.5)
    nft.release()
    wait_for("the kill switch, despite the disk", lambda: "kill_switch" in laptop.ns.run("nft", "list tables"))
    disk.unlink()
    assert laptop.process.wait() == 0
    lab.assert_blocked()


def test_kill_switch_blocks_after_a_stop_although_nft_hangs(lab):
    laptop = lab.laptop
    lab.route(*EVERYTHING)
    nft = SlowNft(lab, laptop)
    laptop.cli("config", "set", "routes.kill_switch", "true")
    laptop.process.send_signal(signal.SIGHUP)
    nft.wait()
    laptop.process.terminate()
    assert laptop.process.wait() == 0
    assert not lab.leaks(*WEB)


def test_ipv6_forwarding_that_another_program_enables_during_a_pass(lab):
    hub, setting = lab.hub, "net/ipv6/conf/all/forwarding"
    hub.ns.sysctl({setting: 0})
    lab.route(OFFICE[1])
    nft = SlowNft(lab, hub)
    command = start(lab, hub, "route", "add", OFFICE[0])
    nft.wait()
    hub.ns.sysctl({setting: 1})
    nft.release()
    assert command.wait() == 0
    hub.cli("leave")
    assert hub.ns.run("sysctl", "-n", setting).strip() == "1"


def test_down_gives_up_on_a_hung_nft(lab):
    laptop = lab.laptop
    lab.hub.cli("route", "add", OFFICE[0])
    nft = SlowNft(lab, laptop)
    start(lab, laptop, "route", "accept", OFFICE[0], "--via", "hub")
    nft.wait()
    laptop.cli("down")
    assert laptop.process.wait() == 0
    assert not lab.leaks(*lab.hub.addresses)


@pytest.mark.requires("dnsmasq")
def test_split_dns_does_not_use_a_route_before_it_is_installed(lab):
    laptop = lab.laptop
    lab.cafe.ip([f"address add {PRINTER[0]}/32 dev lo"])
    overheard = lab.start_dnsmasq(lab.cafe, "192.0.2.1")
    lab.printer.ip(["link set lo up"])
    lab.start_dnsmasq(lab.printer, "10.1.0.8")
    lab.hub.cli("policy", "apply", "-", "--confirm", text=SPLIT_POLICY)
    lab.hub.cli("route", "add", OFFICE[0])
    lab.wait_for_state(OFFICE[0], "offered")
    lab.attach(laptop, 17, "docker0")  # starts the overlay's DNS server

    def query(name):
        return query_dns(laptop.ns, laptop.addresses[0], name, port=7653)

    wait_for("the server runs", lambda: query("hub.lab.ginnel.internal"))
    laptop.cli("config", "reload")
    nft = SlowNft(lab, laptop)
    start(lab, laptop, "route", "accept", OFFICE[0], "--via", "hub")
    lab.wait_for_state(OFFICE[0], "waiting")
    query("secret.corp.example")
    nft.release()
    wait_for("the name resolves", lambda: query("secret.corp.example") == "10.1.0.8")
    assert "secret" not in overheard.read_text()


@pytest.mark.requires("dbus-daemon", "busctl")
def test_hung_resolved(lab):
    laptop = lab.laptop
    laptop.stop()
    host = Resolved(lab.stack, laptop.ns, CAFE[0])
    laptop.command = lambda *arguments: host.command(laptop.binary, "--dir", laptop.dir, *arguments)
    laptop.up()
    host.process.send_signal(signal.SIGSTOP)
    lab.hub.cli("policy", "apply", "-", "--confirm", text=SPLIT_POLICY)
    laptop.ns.run("nft", "flush ruleset")
    wait_for("the firewall is repaired", lambda: "ginnel0_main" in laptop.ns.run("nft", "list tables"))
    assert_control_threads_run(lab)
    wait_for("the failure is reported", lambda: "resolved is out of date" in str(laptop.status()["health"]))
    host.process.send_signal(signal.SIGCONT)
    wait_for("the latest domains are set", lambda: "corp.example" in host.run(
        "busctl", "get-property", "org.freedesktop.resolve1", "/org/freedesktop/resolve1",
        "org.freedesktop.resolve1.Manager", "Domains"))


def test_blocked_log_pipe(lab):
    laptop = lab.laptop
    laptop.stop()
    os.mkfifo(lab.dir / "log")
    pipe = os.open(lab.dir / "log", os.O_RDWR | os.O_NONBLOCK)
    lab.stack.callback(os.close, pipe)

    def fill():
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(pipe, b"\n")

    def read():
        with contextlib.suppress(BlockingIOError):
            return os.read(pipe, 1 << 20)
        return b""

    fill()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(laptop, "log", lab.dir / "log")
        laptop.up()
    laptop.cli("route", "accept", OFFICE[0], "--via", "hub")
    assert_control_threads_run(lab)
    assert "/v1/route/accept" in laptop.cli("log")
    wait_for("the queued lines arrive", lambda: b"/v1/route/accept" in read())
    fill()
    laptop.cli("route", "rm", OFFICE[0])
    laptop.stop()
    assert laptop.process.returncode == 0
