"""After any disturbance by another program, the host returns to the desired state."""
import contextlib
import os
import random
import re
import shlex
import shutil
import signal

import pytest

from support.host_lab import CAFE, EVERYTHING, OFFICE, PRINTER, WEB, Lab, assert_reaches, configure, host_state
from support.mesh import NodeFailed
from support.netns import call
from support.polling import wait_for
from support.resolved import Resolved

pytestmark = pytest.mark.netns


@pytest.fixture
def lab(ginnel, exit_stack):
    return Lab(ginnel, exit_stack)


def tables(node):
    return node.ns.run("nft", "list tables").splitlines()


def load(node, ruleset):
    node.ns.run("nft", "-f", "-", text=ruleset)


@pytest.mark.requires("dbus-daemon", "busctl")
def test_random_disturbances_are_repaired(lab, seed):
    laptop, ns = lab.laptop, lab.laptop.ns
    laptop.cli("down", "--device", "remove")
    untouched = host_state(laptop)
    host = Resolved(lab.stack, ns, CAFE[0])
    laptop.command = lambda *arguments: host.command(laptop.binary, "--dir", laptop.dir, *arguments)
    laptop.up()
    stale = ns.run("nft", "list ruleset")
    configure(laptop, "routes.kill_switch", "true")
    lab.route(*OFFICE, *EVERYTHING)
    laptop.stop()  # the kill switch lists the TCP servers when it starts, as it will after delete_device()
    laptop.up()
    assert_reaches(ns, *PRINTER, *WEB)
    laptop.cli("config", "reload")
    desired = host_state(laptop)

    def backend():
        return laptop.json("policy", "show")["published_in"]

    def is_repaired():
        answer = host.run("getent", "ahosts", "hub.lab.ginnel.internal", check=False)
        return host_state(laptop) == desired and backend() == "systemd-resolved" and lab.hub.addresses[0] in answer

    def delete_device():
        ns.ip(["link del ginnel0"])
        lab.assert_blocked()
        wait_for("the device is back", lambda: "ginnel0" in ns.run("ip", "link"))
        wait_for("the daemon responds", responds)

    def responds():
        with contextlib.suppress(NodeFailed):
            return laptop.status()
        return None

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
                "nft flush chain inet $(nft list tables | grep -o 'ginnel.*_kill_switch') outbound",
                "nft add table inet ginnel0_main '{ flags dormant; }'",
                "for v in -4 -6; do ip $v route show table all dev ginnel0 | grep 'table 77' |"
                "  while read -r route; do ip $v route del $route dev ginnel0; done; done",
                "ip rule del priority 5200", "ip address flush ginnel0", "ip link set ginnel0 down"]
    disturbances = [lambda: load(laptop, stale), lambda: load(laptop, "flush ruleset\n" + stale),
                    restart_resolved_with_tls, interrupt_resolved, pause_resolved,
                    *(lambda command=command: ns.run("sh", "-c", command, check=False) for command in commands)]
    generator = random.Random(seed)
    generator.shuffle(disturbances)
    bursts = [[delete_device]]  # alone, because it checks that the kill switch covers the restart
    while disturbances:
        bursts.append([disturbances.pop() for _ in range(min(generator.randint(1, 3), len(disturbances)))])
    generator.shuffle(bursts)
    for burst in bursts:
        for disturb in burst:
            disturb()
        wait_for("the host is repaired", is_repaired)
        assert laptop.status()["exit"]["kill_switch"]
        lab.assert_blocked()
    assert_reaches(ns, *PRINTER, *WEB)
    laptop.cli("down")
    assert host_state(laptop) == desired
    assert lab.hub.addresses[0] in host.run("getent", "ahosts", "hub")
    laptop.cli("down", "--device", "remove")
    assert "ginnel" not in host.run("cat", "/etc/hosts")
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
        node.cli("down", "--device", "remove")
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


def test_kill_switch_of_a_restored_state_directory(lab):
    laptop, state = lab.laptop, f"{lab.laptop.dir}/state"
    configure(laptop, "routes.kill_switch", "true")
    lab.route(*EVERYTHING)
    saved = laptop.ns.run("nft", "list ruleset")
    laptop.stop()
    shutil.copytree(state, f"{laptop.dir}-clone/state")
    laptop.ns.run(laptop.binary, "--dir", f"{laptop.dir}-clone", "down", "--unblock")
    lab.assert_blocked()
    laptop.cli("down", "--device", "remove")
    shutil.move(state, state + ".old")
    shutil.copytree(state + ".old", state)
    load(laptop, saved)
    laptop.cli("down", "--unblock")
    assert not tables(laptop)

    load(laptop, re.sub(r"ginnel_\d+_", "ginnel_1_", saved))  # as saved before a reinstallation
    remedy = "nft delete table inet ginnel_1_kill_switch"
    assert remedy in laptop.cli("doctor", check=False)
    assert remedy in call("sh", "-c", shlex.join(laptop.command("down", "--unblock")) + " 2>&1")
    laptop.ns.run(*remedy.split())
    assert not tables(laptop)


def test_kill_switch_of_a_deleted_state_directory(lab):
    laptop = lab.laptop
    configure(laptop, "routes.kill_switch", "true")
    lab.route(*EVERYTHING)
    laptop.stop()
    os.rename(f"{laptop.dir}/state", f"{laptop.dir}/state.old")
    note = call("sh", "-c", shlex.join(laptop.command("down", "--unblock")) + " 2>&1")
    unprivileged = laptop.ns.command("setpriv", "--bounding-set=-net_admin", laptop.binary, "--dir", laptop.dir, "doctor")
    report = call("sh", "-c", shlex.join(unprivileged) + " 2>&1 || true")
    assert "CAP_NET_ADMIN" in report and "route flush" not in report
    lab.assert_blocked()
    laptop.ns.run("sh", "-ec", re.search("unless a node uses it: (.*)", note)[1])
    wait_for("direct access returns", lambda: lab.leaks(*WEB) == WEB)


def test_boot_lifts_a_kill_switch_that_was_turned_off(lab):
    laptop = lab.laptop
    configure(laptop, "routes.kill_switch", "true")
    lab.route(*EVERYTHING)
    assert "kill switch blocks" not in laptop.cli("doctor", check=False)
    laptop.cli("down")
    laptop.cli("config", "set", "routes.kill_switch", "false")
    laptop.cli("up", "--block-only")
    assert "kill_switch" not in str(tables(laptop)) and not os.path.exists(f"{laptop.dir}/state/kill-switch.nft")
    laptop.cli("down")
    wait_for("direct access returns", lambda: lab.leaks(*WEB) == WEB)


def test_ephemeral_router_leaves_no_tables(lab):
    """Its state directory, which stores the number in the tables' names, does not exist when it starts."""
    laptop = lab.laptop
    laptop.cli("route", "add", "192.168.10.0/24")
    laptop.cli("leave")
    shutil.rmtree(f"{laptop.dir}/state")
    laptop.environment["GINNEL_TOKEN"] = lab.hub.cli("invite", "--ephemeral", "--name", "visitor").strip()
    laptop.up()
    wait_for("it forwards", lambda: any(name.endswith("_forwarding") for name in tables(laptop)))
    laptop.stop()
    assert not tables(laptop)
