"""After any disturbance by another program, the host returns to the desired state.

A stopped daemon leaves nothing but the kill switch.
"""
import random
import re
import shutil
import signal

import pytest

from support.host_lab import CAFE, EVERYTHING, OFFICE, PRINTER, WEB, Lab, assert_reaches, configure
from support.polling import wait_for
from support.resolved import Resolved

pytestmark = pytest.mark.netns

ROUTES = "ip rule; ip -6 rule; ip route show table all; ip -6 route show table all | grep 'table 77' || true"


@pytest.fixture
def lab(ginnel, exit_stack):
    return Lab(ginnel, exit_stack)


def host_state(node):
    """Omits counters, set elements and the order of tables."""
    rules = re.sub(r"\s*elements = {[^}]*}", "", node.ns.run("nft", "--stateless", "list ruleset"))
    routes = [line for line in node.ns.run("sh", "-c", ROUTES).splitlines() if "fe80" not in line]
    return sorted(re.split(r"(?m)^(?=table)", rules)), sorted(routes)


def tables(node):
    return node.ns.run("nft", "list tables").splitlines()


def load(node, ruleset):
    node.ns.run("nft", "-f", "-", text=ruleset)


@pytest.mark.requires("dbus-daemon", "busctl")
def test_random_disturbances_are_repaired(lab):
    laptop, ns = lab.laptop, lab.laptop.ns
    laptop.cli("down")
    untouched = host_state(laptop)
    host = Resolved(lab.stack, ns, CAFE[0])
    laptop.command = lambda *arguments: host.command(laptop.binary, "--dir", laptop.dir, *arguments)
    laptop.up()
    stale = ns.run("nft", "list ruleset")
    configure(laptop, "routes.kill_switch", "true")
    lab.route(*OFFICE, *EVERYTHING)
    assert_reaches(ns, *PRINTER, *WEB)
    laptop.cli("config", "reload")
    desired = host_state(laptop)

    def backend():
        return laptop.json("policy", "show")["published_in"]

    def is_repaired():
        answer = host.run("getent", "ahosts", "hub.lab.ginnel.internal", check=False)
        return host_state(laptop) == desired and backend() == "systemd-resolved" and lab.hub.addresses[0] in answer

    def stop_resolved():
        host.process.kill()
        host.process.wait()

    def restart_resolved_with_tls():
        stop_resolved()
        host.run("sh", "-c", "echo DNSOverTLS=yes >> /etc/systemd/resolved.conf; rm -f /run/systemd/resolve/netif/*")
        host.start()

    def interrupt_resolved():
        stop_resolved()
        wait_for("names fall back to the hosts file", lambda: backend() == "/etc/hosts")
        host.start()

    def pause_resolved():
        host.process.send_signal(signal.SIGSTOP)
        laptop.cli("config", "reload")
        host.process.send_signal(signal.SIGCONT)

    # test_host_changes.py covers the main table. See docs/design/host-network.md for the local one.
    commands = ["nft flush ruleset", "nft flush chain inet ginnel0_main outbound",
                "nft add table inet ginnel0_main '{ flags dormant; }'",
                "for v in -4 -6; do ip $v route show table all dev ginnel0 | grep 'table 77' |"
                "  while read -r route; do ip $v route del $route dev ginnel0; done; done",
                "ip rule del priority 5200", "ip address flush ginnel0", "ip link set ginnel0 down"]
    disturbances = [lambda: load(laptop, stale), lambda: load(laptop, "flush ruleset\n" + stale),
                    restart_resolved_with_tls, interrupt_resolved, pause_resolved,
                    *(lambda command=command: ns.run("sh", "-c", command, check=False) for command in commands)]
    seed = random.randrange(1 << 32)
    print("seed", seed)
    generator = random.Random(seed)
    generator.shuffle(disturbances)
    while disturbances:
        for _ in range(min(generator.randint(1, 3), len(disturbances))):
            disturbances.pop()()
        wait_for("the host is repaired", is_repaired)
        assert laptop.status()["exit"]["kill_switch"]
        lab.assert_blocked()
    assert_reaches(ns, *PRINTER, *WEB)
    laptop.cli("down")
    assert [name.endswith("_kill_switch") for name in tables(laptop)] == [True]
    assert "ginnel" not in host.run("cat", "/etc/hosts")
    laptop.cli("down", "--unblock")
    assert host_state(laptop) == untouched


def test_saved_rulesets_load_without_the_device(lab):
    lab.laptop.cli("config", "set", "routes.kill_switch", "true")
    lab.route(*OFFICE, *EVERYTHING)
    for node in (lab.laptop, lab.hub):
        assert_reaches(lab.attach(node, 17 + (node is lab.hub), "docker0"), *node.addresses)
    assert_reaches(lab.laptop.ns, *PRINTER, *WEB)
    for node in (lab.laptop, lab.hub):
        saved = "flush ruleset\n" + node.ns.run("nft", "list ruleset")
        load(node, saved)
        node.cli("down", "--unblock")
        node.ns.ip(["link del docker0"])
        load(node, saved)
        node.cli("down", "--unblock")
        assert not tables(node), "`down` removes saved tables"
        load(node, saved)
        node.cli("config", "set", "routes.kill_switch", "false")
        node.up()
        assert not [name for name in tables(node) if name.endswith("_kill_switch")]
        assert "docker0" not in node.ns.run("nft", "list ruleset")
    assert_reaches(lab.laptop.ns, *PRINTER, *WEB)


def test_ephemeral_router_leaves_no_tables(lab):
    """Its state directory, after which the tables are named, does not exist when it starts."""
    laptop = lab.laptop
    laptop.cli("route", "add", "192.168.10.0/24")
    laptop.cli("down")
    shutil.rmtree(f"{laptop.dir}/state")
    laptop.environment["GINNEL_TOKEN"] = lab.hub.cli("invite", "--ephemeral", "--name", "visitor").strip()
    laptop.up()
    wait_for("it forwards", lambda: any(name.endswith("_forwarding") for name in tables(laptop)))
    laptop.stop()
    assert not tables(laptop)
