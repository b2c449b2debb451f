"""tun.open_firewall lets through the host's firewall what Ginnel serves, and nothing else."""
import contextlib
import itertools
import json
import random
import re
import shutil
import socket
import sqlite3
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.host_lab import EVERYTHING, OFFICE, PRINTER, WEB, Lab, assert_reaches, configure, in_mounts_of
from support.isolation import mount_namespace
from support.netns import call
from support.polling import wait_for
from support.probes import can_ping, family_of, query_dns
from support.wireguard_go import WireGuardGo

pytestmark = [pytest.mark.netns, pytest.mark.requires("iptables-nft")]

SERVED, OWN_SERVER, TARGET = 8000, 2222, 9000
HUB_NAME = "hub.lab.ginnel.internal"
OPT_IN = "ginnel config set tun.open_firewall yes && ginnel config reload"
IPTABLES = ("iptables-nft", "ip6tables-nft")
# The capabilities of ginnel.service.
AS_SERVICE = ("setpriv", "--no-new-privs", "--securebits=+noroot",
              *(f"--{name}=-all,+net_admin,+net_bind_service" for name in ("bounding-set", "inh-caps", "ambient-caps")))
REJECT_TUNNEL = """*filter
-A INPUT -i ginnel0 -j REJECT
-A FORWARD -j REJECT
COMMIT
"""


@pytest.fixture
def lab(ginnel, exit_stack):
    lab = Lab(ginnel, exit_stack)
    listen(lab, lab.hub.ns, "::", OWN_SERVER)
    listen(lab, lab.hub.ns, "127.0.0.1", TARGET)
    return lab


def listen(lab, ns, address, port):
    listener = lab.stack.enter_context(ns.socket(family_of(address), socket.SOCK_STREAM))
    listener.bind((address, port))
    listener.listen(1024)


def can_connect(ns, address, port):
    with ns.socket(family_of(address), socket.SOCK_STREAM) as client:
        client.settimeout(0.3)
        return client.connect_ex((address, port)) == 0


def serve(node, *ports):
    node.cli("config", "set", "ports.serve", json.dumps([f"{port} to {TARGET}" for port in ports]))
    node.cli("config", "reload")


def rules(node, are_own=True):
    lines = [line for program in IPTABLES for line in node.ns.run(program, "-S").splitlines()]
    return [line for line in lines if ("managed-by-ginnel" in line) == are_own]


def reject_tunnel(node):
    for program in IPTABLES:
        node.ns.run(f"{program}-restore", text=REJECT_TUNNEL)


def firewall_check(node):
    """Runs in the daemon's mounts, which may have another /etc/ufw."""
    output = in_mounts_of(node.process, f"{node.binary} --dir {node.dir} --json doctor", check=False)
    return next(check for check in json.loads(output)["checks"] if check["code"] == "E_FORWARDING")


def problems(node):
    return [entry for entry in node.status()["health"] if entry["code"] == "E_FORWARDING"]


def run_fix(node, fix):
    in_mounts_of(node.process, f'ginnel() {{ {node.binary} --dir {node.dir} "$@"; }}; {fix}')


def start_phone(lab):
    config = lab.hub.cli("wg", "export", "phone")
    values = {key: value.split(", ") for key, value in re.findall(r"^(\w+) = (.*)", config, re.M)}
    phone = lab.stack.enter_context(WireGuardGo(lab.web, lab.dir, "phone"))
    phone.load(re.sub(r"(?m)^(Address|DNS|MTU) .*", "", config))
    phone.up(values["Address"], values["AllowedIPs"])


@pytest.mark.requires("ufw", "wg", "wireguard-go")
def test_ufw(lab):
    hub, laptop = lab.hub, lab.laptop.ns
    shutil.copytree("/etc/ufw", lab.dir / "ufw")
    (lab.dir / "ufw/ufw.conf").write_text("ENABLED=no\nLOGLEVEL=off\n")

    def ufw(script):
        hub.ns.run("unshare", "-m", "sh", "-ec", f"mount --bind {lab.dir}/ufw /etc/ufw; {script}")

    def assert_works():
        for address in hub.addresses:
            for tcp in (False, True):
                wait_for("the phone resolves names",
                         lambda: query_dns(lab.web, address, HUB_NAME, tcp) == hub.addresses[0])
            wait_for("the port is served", lambda: can_connect(laptop, address, SERVED))
            assert not can_connect(laptop, address, OWN_SERVER)
        for address in PRINTER:
            wait_for("the office is reachable", lambda: can_connect(laptop, address, 631))

    listen(lab, lab.printer, "::", 631)
    lab.route(*OFFICE)
    start_phone(lab)
    serve(hub, SERVED, OWN_SERVER)
    wait_for("the host's server keeps its port", lambda: "E_PORT_BUSY" in str(hub.status()["health"]))
    assert not rules(hub) and " filter {" not in hub.ns.run("nft", "list tables"), "there is no firewall yet"
    ufw("ufw allow 7700; ufw --force enable")
    assert_works()
    ufw("ufw reload")
    assert_works()

    hub.kill()  # a power loss
    hub.ns.run("nft", "flush ruleset")
    hub.ns.ip(["link del ginnel0"])
    ufw("/lib/ufw/ufw-init start")
    hub.command = lambda *arguments: hub.ns.command(*AS_SERVICE, hub.binary, "--dir", hub.dir, *arguments,
                                                    hosts=hub.hosts)
    hub.up()
    assert_works()
    in_mounts_of(hub.process, f"mount --bind {lab.dir}/ufw /etc/ufw")
    assert "ufw (tun.open_firewall is on)" in firewall_check(hub)["text"]
    assert not problems(hub)


@pytest.mark.parametrize("rounds", [1, pytest.param(8, marks=pytest.mark.nightly)])
def test_exactly_what_is_served_is_open_through_random_changes(lab, seed, rounds):
    hub, laptop, rng = lab.hub, lab.laptop.ns, random.Random(seed)
    state = {"setting": True, "port": True, "route": True}
    lab.route(*OFFICE)
    serve(hub, SERVED)
    reject_tunnel(hub)
    foreign = rules(hub, are_own=False)

    def verify():
        port, route = (state["setting"] and state[name] for name in ("port", "route"))
        # The hub's own address in the office is part of the route.
        expected = [(address, SERVED, port) for address in hub.addresses]
        expected += [(address, OWN_SERVER, False) for address in (*hub.addresses, "10.1.0.1", "fd01::1")]
        expected += [(address, 631, route) for address in PRINTER]
        wait_for(f"the rules match {state}", lambda: (
            sum(f"--dport {SERVED}" in rule for rule in rules(hub)) == 2 * port
            and any("FORWARD" in rule for rule in rules(hub)) == route))
        for address, number, _ in filter(lambda entry: entry[2], expected):
            wait_for(f"{address} port {number} is open", lambda: can_connect(laptop, address, number))
        closed = [(address, number) for address, number, is_open in expected if not is_open]
        with ThreadPoolExecutor(len(closed)) as pool:
            assert not list(itertools.compress(closed, pool.map(lambda to: can_connect(laptop, *to), closed)))
        assert rules(hub, are_own=False) == foreign

    def toggle(name):
        state[name] = not state[name]
        if name == "setting":
            configure(hub, "tun.open_firewall", "auto" if state[name] else "no")
        elif name == "port":
            serve(hub, *[SERVED] * state[name])
        else:
            for subnet in OFFICE:
                hub.cli("route", "add" if state[name] else "rm", subnet)

    def reorder():
        for program in IPTABLES:
            hub.ns.run(f"{program}-restore", "--noflush", text=(
                "*filter\n-D INPUT -i ginnel0 -j REJECT\n-I INPUT -i ginnel0 -j REJECT\n"
                "-D FORWARD -j REJECT\n-I FORWARD -j REJECT\nCOMMIT\n"))

    def restore_saved():
        for program, text in saved.items():
            hub.ns.run(f"{program}-restore", text=text)

    def restart(stop):
        before = rules(hub)
        stop()
        assert rules(hub) == (before if "ginnel0" in hub.ns.run("ip", "link") else [])
        hub.up()

    def change_while_killed():
        hub.kill()
        state["port"] = False
        hub.cli("config", "set", "ports.serve", "[]")
        hub.up()
        verify()
        toggle("port")

    def toggle_twice(name):
        """Disturbs the firewall while something is not served."""
        toggle(name)
        verify()
        restore_saved()
        verify()
        toggle(name)

    listen(lab, lab.printer, "::", 631)
    verify()
    saved = {program: hub.ns.run(f"{program}-save") for program in IPTABLES}
    steps = [reorder, change_while_killed, lambda: reject_tunnel(hub), lambda: restart(hub.stop),
             lambda: restart(lambda: (hub.kill(), hub.cli("down", "--device", "remove"))),
             *(lambda name=name: toggle_twice(name) for name in state)] * rounds
    steps += [lambda: toggle(rng.choice(list(state)))] * 2 * (rounds - 1)
    for step in rng.sample(steps, len(steps)):
        step()
        verify()


@pytest.mark.nightly
def test_exit_node_and_address_translation(lab):
    """NAT may stand for an advertised range, but a port that it publishes on the host stays closed."""
    hub, laptop = lab.hub, lab.laptop.ns
    lab.start_container(hub)
    hub.ns.run("iptables-nft", *"-t nat -A PREROUTING -d 10.10.0.0/24 -j NETMAP --to 10.1.0.0/24".split())
    lab.route(*EVERYTHING, OFFICE[0], "10.10.0.0/24")
    published = (*hub.addresses, "10.1.0.1")
    for address in published:
        wait_for("the container is reachable", lambda: can_connect(laptop, address, 8080))
    reject_tunnel(hub)
    assert_reaches(laptop, *WEB, "10.10.0.2")
    wait_for("the exit node answers queries", lambda: query_dns(laptop, "192.168.10.1", HUB_NAME))
    assert not any(can_connect(laptop, address, 8080) for address in published)


def test_rules_of_any_prefix_length_are_removed(lab):
    """They are deleted by the text that iptables prints for them."""
    hub = lab.hub
    reject_tunnel(hub)
    for subnet in ("10.11.0.3/32", "10.12.0.2/31", "10.13.0.0/17", "fd11::3/128", "fd12::/63"):
        hub.cli("route", "add", subnet)
        wait_for(f"{subnet} is open", lambda subnet=subnet: any(f"-d {subnet}" in rule for rule in rules(hub)))
    hub.cli("leave")
    assert not rules(hub)


def make_upgraded(node):
    with contextlib.closing(sqlite3.connect(f"{node.dir}/state/state.db")) as database, database:
        assert database.execute("DELETE FROM records WHERE name = 'open-firewall'").rowcount == 1


@pytest.mark.nightly
@pytest.mark.parametrize("is_upgraded", [False, True])
def test_new_identity_keeps_the_default(lab, is_upgraded):
    laptop = lab.laptop
    laptop.stop()
    if is_upgraded:
        make_upgraded(laptop)
    laptop.cli("join", "--new-identity", "--name", "other", "--token-file", "-", text=lab.hub.cli("invite"))
    reject_tunnel(laptop)
    laptop.up()
    assert ("tun.open_firewall is on" in firewall_check(laptop)["text"]) != is_upgraded


def test_upgraded_node_opts_in(lab):
    hub = lab.hub
    assert "open_firewall" not in (lab.dir / "hub/ginnel.toml").read_text(), "the default is in the database"
    lab.route(OFFICE[0])
    hub.stop()
    make_upgraded(hub)
    hub.ns.run("iptables-nft", "-P", "FORWARD", "DROP")
    hub.up()
    problem, = wait_for("the firewall is reported", lambda: problems(hub))
    assert problem["fix"] == OPT_IN and not rules(hub)
    assert f"iptables (to allow what Ginnel serves: {OPT_IN})" in firewall_check(hub)["text"]
    run_fix(hub, problem["fix"])
    assert_reaches(lab.laptop.ns, PRINTER[0])


@pytest.mark.nightly
def test_iptables_is_missing_or_fails(lab):
    hub = lab.hub
    lab.route(OFFICE[0])
    hub.stop()
    hub.ns.run("iptables-nft", "-P", "FORWARD", "DROP")
    nft = shutil.copy("/usr/sbin/nft", lab.dir)
    with mount_namespace():
        call("mount", "-t", "tmpfs", "none", "/usr/sbin")
        shutil.copy(nft, "/usr/sbin")
        call("ln", "-s", "/bin/ip", "/usr/sbin")
        hub.up()
    problem, = wait_for("the firewall is reported", lambda: problems(hub))
    assert problem["fix"].startswith("nft insert rule ip filter FORWARD")
    in_mounts_of(hub.process, "ln -s /bin/false /usr/sbin/iptables-nft")
    hub.ns.run("nft", "add table inet unrelated")
    wait_for("the failure is reported", lambda: "iptables-nft failed" in str(problems(hub)))
    in_mounts_of(hub.process, "umount --lazy /usr/sbin")
    assert_reaches(lab.laptop.ns, PRINTER[0])
    wait_for("it recovers", lambda: not problems(hub))


def start_service(lab, script):
    """Runs a daemon in the hub's network, with a /run and an /etc of its own."""
    etc = lab.dir / "etc"
    for directory in (etc / "upper", etc / "work"):
        directory.mkdir(parents=True, exist_ok=True)
    process = subprocess.Popen([
        "nsenter", f"--net=/run/netns/{lab.hub.ns.name}", "unshare", "-m", "sh", "-ec",
        f"mount -t overlay -o lowerdir=/etc,upperdir={etc}/upper,workdir={etc}/work none /etc; "
        f"mount -t tmpfs none /run; {script}"])
    lab.stack.callback(stop_service, process)
    return process


def stop_service(process):
    process.terminate()
    process.wait()


@pytest.mark.slow
@pytest.mark.requires("dockerd")
def test_docker(lab):
    hub = lab.hub

    def start_docker():
        process = start_service(lab, f"exec dockerd --data-root {lab.dir}/docker --storage-driver vfs "
                                     f"--host unix://{lab.dir}/docker.sock")
        wait_for("Docker starts", lambda: hub.ns.run(
            "curl", "-s", "--unix-socket", f"{lab.dir}/docker.sock", "http://docker/_ping", check=False) == "OK")
        assert "-P FORWARD DROP" in rules(hub, are_own=False)
        return process

    lab.route(OFFICE[0])
    docker = start_docker()
    assert_reaches(lab.laptop.ns, PRINTER[0])
    assert "Docker (tun.open_firewall is on)" in firewall_check(hub)["text"]
    stop_service(docker)
    docker = start_docker()
    wait_for("Ginnel's rules come first", lambda: "managed-by" in hub.ns.run("iptables-nft", "-S", "FORWARD", "1"))
    assert_reaches(lab.laptop.ns, PRINTER[0])

    stop_service(docker)  # a reboot, after which Docker starts first
    hub.stop()
    hub.ns.run("nft", "flush ruleset")
    hub.ns.sysctl({"net/ipv4/ip_forward": 0})
    start_docker()
    hub.up()
    assert_reaches(lab.laptop.ns, PRINTER[0])
    configure(hub, "tun.open_firewall", "no")
    assert not can_ping(lab.laptop.ns, PRINTER[0])


@pytest.mark.slow
@pytest.mark.requires("firewalld", "dbus-daemon", "wg", "wireguard-go")
def test_firewalld(lab):
    hub = lab.hub

    def start_firewalld():
        process = start_service(
            lab, "mkdir /run/dbus; setpriv --pdeathsig TERM dbus-daemon --system --nofork --nosyslog & "
                 "until [ -S /run/dbus/system_bus_socket ]; do sleep 0.1; done; "
                 "exec firewalld --nofork --nopid --log-target console")
        wait_for("firewalld starts",
                 lambda: in_mounts_of(process, "firewall-cmd --state", check=False).strip() == "running")
        return process

    def resolves():
        return query_dns(lab.web, hub.addresses[0], HUB_NAME) == hub.addresses[0]

    start_phone(lab)
    wait_for("the phone resolves names", resolves)
    firewalld = start_firewalld()
    in_mounts_of(firewalld, "firewall-cmd --permanent --add-port 7700/udp && firewall-cmd --reload")
    assert not resolves()
    in_mounts_of(firewalld, re.search("firewall-cmd.*--reload", firewall_check(hub)["text"])[0])
    lab.route(*OFFICE)
    stop_service(firewalld)
    start_firewalld()
    wait_for("the phone resolves names", resolves)
    assert_reaches(lab.laptop.ns, *PRINTER)
