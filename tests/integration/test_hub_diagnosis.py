"""When a node cannot register with its hub, status, why, doctor, events, log and wait report the same cause."""
import contextlib
import json
import os
import signal
import subprocess

import pytest

from support.daemon import Daemon, join
from support.polling import TIMEOUT, wait_until
from support.ports import free_port

YEAR = 365 * 86400
EXIT_CODES = {"E_HUB_UNREACHABLE": 6, "E_HUB_NAME": 6, "E_CLOCK": 6, "E_REVOKED": 4, "E_CERTIFICATE": 4,
              "E_DENIED": 1}


def online_hubs(node):
    """Checks both lists in the status, since hubs also appear as peers."""
    status = node.status()
    return [row["name"] for row in status["hubs"] + status["peers"]
            if row["state"] == "online" and (row["id"] or "").startswith("S")]


def assert_consistent_diagnosis(node, code):
    """Asserts that every diagnostic command reports `code`, and that status, events and log use the same text."""
    problem = wait_until(lambda: node.health(code))
    assert problem, f"status does not report {code}: {node.status()['health']}"
    assert wait_until(lambda: {h["code"] for h in node.status()["health"]} == {code}, 10), node.status()["health"]
    udp = {"E_HUB_UNREACHABLE": "silent", "E_HUB_NAME": "unknown"}.get(code, "ok")
    assert wait_until(lambda: node.status()["self"]["udp"] == udp), f"expected UDP state {udp}"
    assert wait_until(lambda: not online_hubs(node)), "the hub is still shown as online"
    text = problem["text"].split("; it is ")[0]  # strips the timestamps, which vary
    assert wait_until(lambda: any(event["text"].startswith(text) for event in node.events(code))), node.events(code)
    assert wait_until(lambda: any(text in line and f"[{code}]" in line for line in node.run("log").splitlines())), \
        f"the log does not report {code}"
    doctor = json.loads(node.call("doctor", "--json").stdout)["checks"]
    found = [check for check in doctor if check["code"] == code and check["severity"] != "ok"]
    assert found and found[0]["fix"], found
    wait_result = node.call("wait", "--timeout", "0.2")
    assert wait_result.returncode == EXIT_CODES[code] and f"[{code}]" in wait_result.stderr, \
        f"{wait_result.returncode}: {wait_result.stderr.strip()}"
    help_text = node.run("help", code)
    assert f"(exit {EXIT_CODES[code]})" in help_text, code


def assert_why_reports_hub_error(node, code):
    """While the hub is unavailable, `why` selects no path and gives the hub's error as the reason."""
    attempts = json.loads(node.run("why", "bob", "--json"))["attempts"]
    results = [attempt["result"] for attempt in attempts]
    reasons = [attempt["reason"] for attempt in attempts]
    assert "selected" not in results and code in reasons, attempts


@pytest.fixture
def node(hub):
    return join(hub, "alice")


def test_unresponsive_hub(hub, node):
    node.up()
    wait_until(node.is_registered)
    token = hub.run("invite")
    hub.stop(signal.SIGSTOP)
    assert_consistent_diagnosis(node, "E_HUB_UNREACHABLE")
    rejoin = node.call("join", "--token-file", "-", "--timeout", "0.2", input=token)
    assert rejoin.returncode == 0 and "already enrolled" in rejoin.stderr, rejoin.stderr
    hub.stop(signal.SIGCONT)


def test_clock_skew(node, skew_library):
    node.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(YEAR)}
    node.up()
    assert_consistent_diagnosis(node, "E_CLOCK")


def test_join_with_clock_skew(hub, skew_library):
    """The joining node cannot tell which clock is wrong. The failed attempt does not consume the token."""
    bob, token = Daemon(hub.program, hub.dir + "-bob"), hub.run("invite")
    args = ("join", "--token-file", "-", "--name", "bob", "--no-tun")
    bob.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(YEAR)}
    rejected = bob.call(*args, input=token)
    assert rejected.returncode == 6 and "[E_CLOCK]" in rejected.stderr, f"join: {rejected.stderr}"
    assert " here, and " in rejected.stderr and "the incorrect clock" in rejected.stderr, \
        "the error must show both times without blaming either clock"
    bob.environment = {}
    assert bob.call(*args, input=token).returncode == 0


def test_expired_certificate(hub, node, skew_library):
    """After 100 days offline, following the hint in `status` restores the node with the same identity."""
    before = json.loads(node.run("key", "ls", "--json"))["id"]
    hub.stop()
    for daemon in (hub, node):
        daemon.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(100 * 86400)}
        daemon.up()
    assert_consistent_diagnosis(node, "E_CERTIFICATE")
    fix, token = node.health("E_CERTIFICATE")["fix"], hub.run("invite")
    assert fix.startswith("with an admin key: ginnel nodes readmit NAME; or here: ginnel down, then ginnel join "), fix
    while_running = node.call("join", "--token-file", "-", input=token)
    assert while_running.returncode == 4 and " join --token-file FILE with a new" in while_running.stderr, \
        while_running.stderr
    node.run("down")
    rejoin = node.call("join", "--token-file", "-", input=token)
    assert rejoin.returncode == 0 and "certificate was renewed" in rejoin.stderr, f"{rejoin.stderr}"
    node.up()
    assert wait_until(node.is_registered)
    assert node.status()["self"]["id"] == before and node.status()["self"]["name"] == "alice", "the identity changed"


def test_up_redeems_token_if_certificate_has_expired(hub, node, skew_library):
    hub.stop()
    hub.environment = node.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(100 * 86400)}
    hub.up()
    started = node.call("up", "--token-file", "-", input=hub.run("invite"))
    node.run("down")
    assert started.returncode == 0 and "certificate was renewed" in started.stderr, started.stderr


def test_unresolvable_hub_name(node):
    node.run("config", "set", "network.hubs", '["hub.invalid:7700"]')
    node.up()
    assert_consistent_diagnosis(node, "E_HUB_NAME")


def test_revoked(hub, node):
    node.up()
    wait_until(node.is_registered)
    wait_until(lambda: hub.call("revoke", "alice").returncode == 0)
    assert_consistent_diagnosis(node, "E_REVOKED")
    rejoin = node.call("join", "--token-file", "-", input=hub.run("invite"))
    assert rejoin.returncode == 4 and "[E_REVOKED]" in rejoin.stderr and "--new-identity" in rejoin.stderr, \
        rejoin.stderr


def has_socket(pid):
    with contextlib.suppress(FileNotFoundError):  # descriptors come and go during startup
        return any(os.readlink(entry).startswith("socket:") for entry in os.scandir(f"/proc/{pid}/fd"))
    return False


def test_hub_moved_is_interruptible(hub, node):
    node.up()
    wait_until(node.is_registered)
    hub.stop(signal.SIGSTOP)
    wait_until(lambda: node.health("E_HUB_UNREACHABLE"))
    process = subprocess.Popen([node.program, "--dir", node.dir, "hub", "moved", f"127.0.0.1:{free_port()}"],
                               stderr=subprocess.PIPE, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    wait_until(lambda: process.poll() is not None or has_socket(process.pid))
    process.send_signal(signal.SIGINT)
    process.wait(TIMEOUT)
    assert process.returncode in (130, -signal.SIGINT), f"{process.returncode}: {process.stderr.read()}"
    hub.stop(signal.SIGCONT)
    found = node.call("hub", "moved", hub.run("config", "get", "hub.public").strip())
    located = "hub-a is at" in found.stdout or "all hubs are already online" in found.stderr
    assert located, f"{found.stdout}: {found.stderr}"


def test_not_on_allowlist(hub, node):
    hub.run("config", "set", "network.allow", "[]")
    hub.run("config", "reload")
    node.up()
    assert_consistent_diagnosis(node, "E_DENIED")


def test_why_selects_no_path_to_dead_peer(hub, node):
    bob = join(hub, "bob")
    bob.up()
    node.up()
    wait_until(lambda: node.call("ping", "bob", "-c", "1").returncode == 0)
    bob.stop(signal.SIGKILL)
    state = lambda: next(p["state"] for p in node.status()["peers"] if p["name"] == "bob")
    assert wait_until(lambda: state() == "down")
    attempts = json.loads(node.run("why", "bob", "--json"))["attempts"]
    assert all(a["result"] != "selected" for a in attempts), attempts
    hub.stop(signal.SIGSTOP)
    wait_until(lambda: node.health("E_HUB_UNREACHABLE"))
    assert_why_reports_hub_error(node, "E_HUB_UNREACHABLE")
    hub.stop(signal.SIGCONT)
