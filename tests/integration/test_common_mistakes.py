"""Mistakes that new users commonly make."""
import os
import re
import subprocess

import pytest

from support.daemon import Daemon, disable_tun, join
from support.polling import TIMEOUT, wait_until
from support.ports import free_port


@pytest.fixture(scope="module")
def alice(ginnel, module_workdir):
    """A peer in a different network from that of the `hub` fixture."""
    hub, address = Daemon(ginnel, os.path.join(module_workdir, "hub")), f"127.0.0.1:{free_port()}"
    # Two generated network names could be equal.
    hub.run("init", "--hub", "--name", "hub-a", "--network", "other", "--listen", address, "--public", address)
    disable_tun(hub)
    hub.up()
    node = join(hub, "alice")
    node.up(wait_online=True)
    return node


def test_setup_commands_report_outcome_and_next_step(ginnel, workdir):
    hub, peer = (Daemon(ginnel, os.path.join(workdir, name)) for name in ("first", "second"))

    def expect(node, result, outcome, next_command):
        assert result.returncode == 0, result.stderr
        assert re.match(outcome.format(rf"{node.name} \(10\.[\d.]+\)") + r" in network home\.\n", result.stderr)
        assert result.stderr.endswith(f"Next: ginnel --dir {node.dir} {next_command}\n")

    address = f"127.0.0.1:{free_port()}"
    result = hub.call("init", "--hub", "--name", hub.name, "--network", "home", "--listen", address, "--public", address)
    expect(hub, result, "Initialized node {}", "up")
    disable_tun(hub)
    try:
        expect(hub, hub.call("up"), "Node {} is running", "invite")
        result = peer.call("join", "--token-file", "-", "--name", peer.name, "--no-tun", input=hub.invite(1))
        expect(peer, result, "(?s).*Joined as {}", "up")
        expect(peer, peer.call("up"), "Node {} is running", "status")
    finally:
        peer.call("down")
        hub.call("down")


def test_hub_without_admin_key_does_not_suggest_inviting(ginnel, workdir):
    desk, hub = (Daemon(ginnel, os.path.join(workdir, name)) for name in ("desk", "vps"))
    file = os.path.join(workdir, "vps.node")
    desk.run("init", "--first-hub", file, "--public", f"127.0.0.1:{free_port()}", "--name", desk.name)
    hub.run("init", "--from", file)
    disable_tun(hub)
    try:
        assert hub.call("up").stderr.endswith(" status\n")
    finally:
        hub.call("down")


def test_background_daemon_releases_inherited_file_lock(hub, workdir):
    node, lock = join(hub, "locked"), os.path.join(workdir, "lock")
    subprocess.run(["flock", lock, *node.command("up")], check=True, timeout=TIMEOUT)
    try:
        assert subprocess.run(["flock", "-n", lock, "true"], check=False).returncode == 0
    finally:
        node.call("down")


def test_query_rejects_repeated_tag_filter(alice):
    result = alice.call("query", "q", "--tag", "role=a", "--tag", "role=b")
    assert result.returncode == 2 and "more than once" in result.stderr, result.stderr


def test_name_in_another_network_is_rejected(alice, hub):
    """Both networks have a hub-a. Traffic addressed to one must not reach the other."""
    own_network, other_network = alice.status()["network"], hub.status()["network"]
    assert alice.call("ping", "-c", "1", f"hub-a.{own_network}.ginnel.internal").returncode == 0
    for command in (["msg"], ["msg", "--ack"], ["ping"], ["why"], ["status"], ["wait", "--peer"], ["send", __file__]):
        peer = f"hub-a.{other_network}.ginnel.internal"
        result = alice.call(*command, peer, *(["secret"] if command[0] == "msg" else []))
        assert result.returncode == 5 and "E_UNKNOWN_PEER" in result.stderr, f"{' '.join(command[:1])}: {result.stderr}"
        assert f"--dir {hub.dir}" in result.stderr, "the hint must point to the other network's node"
    result = alice.call("recv", "--allow", "hub-a.example.com")
    assert result.returncode == 5, result.stderr


def test_hub_settings_are_rejected_on_a_peer(alice):
    result = alice.call("init", "--hub", "--public", "127.0.0.1:9")
    assert result.returncode == 1 and "invite --hub" in result.stderr, f"init --hub on a peer: {result.stderr}"
    result = alice.call("config", "set", "hub.public", "127.0.0.1:9")
    assert result.returncode == 1 and "invite --hub" in result.stderr, f"config set hub.public: {result.stderr}"
    alice.stop()
    alice.up()
    assert wait_until(alice.is_registered), "the rejected commands must leave the configuration usable"


def test_hub_without_public_address_warns(ginnel, workdir):
    hub = Daemon(ginnel, os.path.join(workdir, "hidden"))
    result = hub.call("init", "--hub", "--name", "hidden", "--listen", "127.0.0.1:0")
    assert result.returncode == 0 and "config set hub.public" in result.stderr, result.stderr
    hub.run("config", "set", "tun.enable", "no")
    hub.up()
    assert hub.health("E_HUB_PUBLIC")


def test_message_to_self_is_rejected(alice):
    for args in (["msg", "alice", "x"], ["msg", "alice", "x", "--ack"]):
        result = alice.call(*args)
        assert result.returncode == 2, f"{' '.join(args)}: {result.stderr}"


def test_streaming_commands_exit_on_broken_pipe(alice):
    for args in (["events", "-f"], ["log", "-f"], ["sub"]):
        with subprocess.Popen([alice.program, "--dir", alice.dir, *args], stdout=subprocess.PIPE) as process:
            if args[0] == "events":
                process.stdout.readline()
            process.stdout.close()
            try:
                code = process.wait(TIMEOUT)
            except subprocess.TimeoutExpired:
                process.kill()
                code = "still running"
        assert code == 141, f"{' '.join(args)}: {code}"
