"""Ephemeral nodes, replacement, removal and readmission from the command line.

src/node/tests/hubs/lifecycle_test.cc covers what takes minutes or months.
"""
import json
import os
import pathlib
import signal
import subprocess
import threading
import time

import pytest

from support.daemon import Daemon, disable_tun, join, start_peer
from support.polling import wait_until
from support.ports import free_port

DAY = 86400
EXPORT = ("wg", "export", "--endpoint", "vpn.example.org:7700")


def nodes(hub, *filters):
    return [node for node in json.loads(hub.run("nodes", "--json", *filters))["nodes"] if node["role"] == "peer"]


def names(hub, *filters):
    return [node["name"] for node in nodes(hub, *filters)]


def test_ephemeral_daemons_share_a_name_and_store_nothing(hub, exit_stack):
    token = pathlib.Path(hub.workdir, "token")
    token.write_text(hub.run("invite", "--ephemeral", "--uses", "2"), encoding="ascii")
    flags = ("--token-file", str(token), "--name", "ci", "--no-tun")
    first, second = (Daemon(hub.program, os.path.join(hub.workdir, name)) for name in "ab")
    assert " up --token-file" in first.call("join", *flags).stderr
    exit_stack.callback(first.call, "down")
    assert [json.loads(first.run("up", "--json", *flags))["changed"] for _ in range(2)] == [True, False]
    second.process = subprocess.Popen(second.command("up", "--foreground", *flags))
    assert wait_until(lambda: len(names(hub, "--state", "online")) == 2)
    plain, suffixed = nodes(hub)
    assert plain["name"] == "ci" and suffixed["name"].startswith("ci-") and suffixed["ephemeral"]
    first.run("wait", "--peer", suffixed["name"], "--timeout", "30")
    assert wait_until(lambda: second.call("status").returncode == 0)
    assert wait_until(lambda: second.is_registered() and not second.status()["health"]), second.status()["health"]
    second.shut_down()
    assert os.listdir(second.dir) == ["ginnel.sock.lock"]
    assert os.listdir(os.path.join(first.dir, "state")) == ["daemon.log"]
    assert "E_TOKEN_USED" in second.call("up", *flags).stderr


def start_job(hub, exit_stack, directory, token):
    """Starts an ephemeral daemon and returns once it has begun to join."""
    job = Daemon(hub.program, os.path.join(hub.workdir, directory))
    command = job.command("up", "--foreground", "--name", "runner", "--no-tun", "--timeout", "60")
    job.process = exit_stack.enter_context(
        subprocess.Popen(command, env=os.environ | {"GINNEL_TOKEN": token}, stderr=subprocess.PIPE, text=True))
    exit_stack.callback(job.process.kill)
    assert any("contacting the hub" in line for line in job.process.stderr)
    return job


def test_simultaneous_jobs_share_the_name_of_their_token(hub, exit_stack):
    token = hub.run("invite", "--ephemeral", "--uses", "4", "--name", "ci")
    hub.stop(signal.SIGSTOP)
    jobs = [start_job(hub, exit_stack, directory, token) for directory in "abcd"]
    # Taking turns makes the hub offer the same name to several jobs before one claims it.
    for paused, running in [([hub], jobs), (jobs, [hub])] * 4 + [([], jobs)]:
        for node in paused:
            node.stop(signal.SIGSTOP)
        for node in running:
            node.stop(signal.SIGCONT)
        time.sleep(0.1)
    assert wait_until(lambda: len(names(hub, "--name", "ci*")) == 4)


def test_ephemeral_daemon_owns_its_directory(hub, exit_stack):
    job = start_job(hub, exit_stack, "job", hub.run("invite", "--ephemeral"))
    assert wait_until(lambda: job.call("status").returncode == 0)
    for command in ("up", "join"):
        assert "E_ALREADY_RUNNING" in job.call(command, "--token-file", "-", input=hub.run("invite")).stderr


def test_down_waits_for_an_ephemeral_daemon_that_is_joining(hub, exit_stack):
    token = hub.run("invite", "--ephemeral")
    hub.stop(signal.SIGSTOP)
    job = start_job(hub, exit_stack, "job", token)
    threading.Timer(1, hub.stop, [signal.SIGCONT]).start()
    assert json.loads(job.run("down", "--json"))["changed"]


def test_ephemeral_daemon_can_be_reconfigured(hub, exit_stack):
    job = start_job(hub, exit_stack, "job", hub.run("invite", "--ephemeral"))
    assert wait_until(lambda: job.call("status").returncode == 0)
    assert job.run("config", "get", "network.retain").strip() in job.run("config", "get")
    assert job.run("config", "reload") == ""
    job.run("config", "set", "network.retain", "1m")
    assert job.run("config", "reload") == "changed network.retain\n"


def test_replacement_does_not_undo_a_later_rename(hub):
    start_peer(hub.program, hub.workdir, "db", hub.run("invite"))
    token = hub.run("invite", "--replace", "db")
    hub.run("nodes", "set", "db", "--name", "archive")
    assert wait_until(lambda: names(hub) == ["archive"])
    new = Daemon(hub.program, os.path.join(hub.workdir, "new"))
    assert new.call("join", "--token-file", "-", "--name", "db", input=token).returncode != 0
    assert names(hub) == ["archive"]


def test_list_filter_and_remove(hub):
    for name in ("web-2", "mail", "web-1", "backup"):
        join(hub, name)
    db = start_peer(hub.program, hub.workdir, "db", hub.run("invite", "--tag", "role=db"))
    assert wait_until(lambda: names(hub, "--state", "online") == ["db"])
    assert names(hub) == ["backup", "db", "mail", "web-1", "web-2"]
    assert names(hub, "--name", "web-*") == ["web-1", "web-2"]
    assert hub.call("nodes", "--state", "asleep").returncode == 2

    rules = pathlib.Path(hub.workdir, "rules.toml")
    rules.write_text('[[allow]]\nfrom = ["mail"]\nto = ["*"]\nwhat = ["*"]\n', encoding="ascii")
    hub.run("policy", "apply", str(rules))
    assert hub.run("revoke", "--retire", "web-1", "mail").splitlines() == [
        "retired web-1", "retired mail; reusing its name takes `ginnel invite --name mail`"]

    db.shut_down()
    hub.stop()
    hub.up()
    assert names(hub) == ["backup", "db", "web-2"]
    entry, = nodes(hub, "--tag", "role=db")
    assert entry["version"] == json.loads(hub.run("version", "--json"))["version"]
    assert entry["since"] <= entry["last_seen"] < entry["until"]
    assert nodes(hub, "--name", "backup")[0]["last_seen"] is None


def test_replacement_keeps_addresses_and_permissions(hub):
    old = start_peer(hub.program, hub.workdir, "db", hub.run("invite", "--tag", "role=db"))
    before = old.status()["self"]
    old.shut_down()
    new = start_peer(hub.program, hub.workdir, "reinstalled", hub.run("invite", "--replace", "db"))
    after = new.status()["self"]
    assert after["addresses"] == before["addresses"] and after["id"] != before["id"]
    expected = [("db", after["id"], {"role": "db"})]
    assert wait_until(lambda: [(node["name"], node["id"], node["tags"]) for node in nodes(hub)] == expected), nodes(hub)
    with subprocess.Popen(hub.command("reply", "--allow", before["id"], "echo", "--", "cat")) as responder:
        is_allowed = wait_until(lambda: new.call("req", "hub-a", "echo", "hi").stdout.strip() == "hi")
        responder.terminate()
    assert is_allowed


def test_clients_of_a_replaced_gateway_can_be_exported_again(hub):
    old = start_peer(hub.program, hub.workdir, "db", hub.run("invite"))
    assert wait_until(lambda: hub.call(*EXPORT, "phone", "--via", "db").returncode == 0)
    hub.run(*EXPORT, "tablet")
    address = hub.run("ip", "phone").split()[0]
    invited = hub.call("invite", "--replace", old.status()["self"]["id"])
    assert "WireGuard client phone" in invited.stderr and "tablet" not in invited.stderr
    old.shut_down()
    start_peer(hub.program, hub.workdir, "reinstalled", invited.stdout)
    assert not hub.call("invite", "--replace", "db").stderr
    assert "orphaned" in hub.run("nodes")
    assert wait_until(lambda: f"Address = {address}/32" in hub.call(*EXPORT, "phone", "--via", "db", "--replace").stdout)
    assert "orphaned" not in hub.run("nodes") and "wg export phone --replace via db" in hub.run("audit")
    token = next(node["token"] for node in json.loads(hub.run("nodes", "--json"))["nodes"] if node["name"] == "db")
    hub.run("invite", "--cancel", token, "--revoke-nodes", "--yes")
    assert "orphaned" in hub.run("nodes")


def test_warnings_name_only_the_node_concerned(hub):
    laptop = start_peer(hub.program, hub.workdir, "laptop", hub.run("invite"))
    start_peer(hub.program, hub.workdir, "db", hub.run("invite"))
    laptop.run("admin", "add", "--root-key", f"{hub.dir}/state/root.key")
    assert "the name db is in use" in hub.call("invite", "--name", "db").stderr
    assert wait_until(lambda: "admin key laptop" in hub.call("invite", "--replace", "laptop").stderr)
    assert "holds an admin key" in hub.run("revoke", "laptop", "--yes")
    assert "admin key" not in hub.run("revoke", "db")


def test_open_token_holds_its_address_in_a_full_range(ginnel, workdir):
    hub, address = Daemon(ginnel, f"{workdir}/hub"), f"127.0.0.1:{free_port()}"
    hub.run("init", "--hub", "--listen", address, "--public", address, "--cidr", "10.9.0.0/30")
    disable_tun(hub)
    hub.up()
    last, = {"10.9.0.1", "10.9.0.2"} - set(hub.run("ip").split())
    token = hub.run("invite", "--address", last)
    assert "reserved for the token" in hub.call("invite", "--address", last).stderr
    assert "no free address" in hub.call(*EXPORT, "phone").stderr
    other = Daemon(ginnel, f"{workdir}/other").call("join", "--token-file", "-", "--name", "other", input=hub.run("invite"))
    assert "no free address" in other.stderr
    assert last in start_peer(ginnel, workdir, "db", token).run("ip").split()


def test_warning_and_readmission(hub, skew_library):
    def start_on_day(node, day):
        node.stop()
        node.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(day * DAY)}
        node.up()

    laptop = start_peer(hub.program, hub.workdir, "laptop", hub.run("invite", "--tag", "role=staff"))
    assert not hub.health("E_EXPIRES_SOON")
    hub.stop()
    start_on_day(laptop, 80)
    assert "this node's certificate" in wait_until(lambda: laptop.health("E_EXPIRES_SOON"))["text"]
    laptop.stop()
    start_on_day(hub, 80)
    assert wait_until(lambda: (warning := hub.health("E_EXPIRES_SOON")) and "laptop" in warning["text"])

    start_on_day(hub, 100)
    start_on_day(laptop, 100)
    assert "nodes readmit" in wait_until(lambda: laptop.health("E_CERTIFICATE"))["fix"]
    assert names(hub, "--state", "expired") == ["laptop"]
    hub.run("nodes", "readmit", "laptop")
    assert wait_until(laptop.is_registered)
    assert wait_until(lambda: names(hub, "--state", "online", "--tag", "role=staff") == ["laptop"])


@pytest.fixture(name="runner")
def runner_fixture(hub, exit_stack):
    runner = Daemon(hub.program, os.path.join(hub.workdir, "runner"))
    exit_stack.callback(runner.call, "down")
    runner.call("up", "--token-file", "-", "--name", "ci", "--no-tun", input=hub.run("invite", "--ephemeral"))
    runner.run("wait", "--peer", hub.status()["self"]["name"], "--timeout", "30")
    return runner


def test_ephemeral_node_accepts_routes_without_a_config_file(runner):
    runner.run("route", "accept", "10.251.7.0/24", "--via", "role=router")
    assert "10.251.7.0/24" in runner.run("config", "get", "routes.accept")


def test_diagnostics_probe_the_hubs_of_an_ephemeral_node(runner):
    assert runner.status()["hubs"][0]["endpoint"] in runner.call("netcheck", "--json").stdout
    assert "no hub is known" not in runner.call("doctor").stdout
