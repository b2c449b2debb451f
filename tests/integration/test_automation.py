"""What provisioning scripts rely on: repeatable commands that report changes, and predictable output."""
import concurrent.futures
import json
import os
import subprocess

import pytest

from support.daemon import Daemon, join, start_peer
from support.polling import TIMEOUT
from support.ports import free_port


@pytest.fixture
def node(hub, workdir):
    """A directory without an identity."""
    daemon = Daemon(hub.program, os.path.join(workdir, "server"))
    yield daemon
    daemon.run("down")


def changed(node, *arguments, **options):
    return json.loads(node.run("--json", *arguments, **options))["changed"]


def test_up_joins_once_and_every_step_can_be_repeated(hub, node):
    token, flags = hub.run("invite"), ("--token-file", "-", "--name", "server", "--no-tun")
    assert [changed(node, command, *flags, input=token) for command in ("up", "up", "join")] == [True, False, False]
    hub.run("wait", "--peer", "server")
    node.run("wait", "--peer", "server")
    assert hub.run("ip", "server") == node.run("ip") == node.status()["self"]["addresses"][0] + "\n"
    assert [changed(node, "down") for _ in range(2)] == [True, False]
    hub.stop()
    restarted = node.call("up", *flags, input=token)
    assert restarted.returncode == 0 and "contacting the hub" not in restarted.stderr, restarted.stderr
    assert not changed(node, "join", *flags, "--timeout", "0.1", input=token), "a member needs no hub"


def test_repeated_join_applies_only_new_settings(hub, node):
    token, command = hub.run("invite"), ("join", "--token-file", "-", "--name", "server")
    assert [changed(node, *command, input=token) for _ in range(2)] == [True, False]
    address = f"127.0.0.1:{free_port()}"
    assert [changed(node, *command, "--no-tun", "--listen", address, input="") for _ in range(2)] == [True, False]
    assert node.run("config", "get", "tun.enable") == "no\n" and address in node.run("config", "get", "node.listen")


def test_up_reads_token_from_environment(hub, node):
    os.mkdir(node.dir)
    with open(os.path.join(node.dir, "ginnel.toml"), "w", encoding="utf-8") as config:
        config.write('node.name = "server"\ntun.enable = "no"\n')
    node.environment = hub.environment = {"GINNEL_TOKEN": hub.invite(1)}
    assert changed(node, "up")
    assert not changed(hub, "up"), "an enrolled node does not use the variable"


def test_concurrent_up_starts_one_daemon(hub, node):
    join(hub, node.name)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert sorted(pool.map(lambda _: changed(node, "up"), range(3))) == [False, False, True]


def test_invalid_recipient_does_not_affect_the_others(alice, bob):
    with subprocess.Popen(bob.command("sub", "--consume", "mixed", "-n", "1"), stdout=subprocess.PIPE, text=True) as sub:
        try:
            sent = alice.call("msg", "--ack", "--json", "--channel", "mixed", "--timeout", "30", "alice", "bob", "hi")
            assert sent.returncode == 6 and [row["peer"] for row in json.loads(sent.stdout)["failed"]] == ["alice"]
            assert sub.communicate(timeout=TIMEOUT)[0] == "alice mixed hi\n"
        finally:
            sub.kill()


def test_lists_are_sorted(hub, workdir):
    tokens = {name: hub.run("invite", "--name", name, "--ttl", f"{ord(name)}h") for name in "dbeac"}
    for name, token in tokens.items():
        peer = start_peer(hub.program, workdir, name, token)
        hub.run("wait", "--peer", name)
        peer.stop()
    for command, key in ((["status"], "peers"), (["peers"], "peers"), (["invite", "--list"], "invites")):
        assert [row["name"] for row in json.loads(hub.run(*command, "--json"))[key]] == sorted(tokens)


def test_input_file_may_be_a_pipe(hub):
    rule = '[[allow]]\nfrom = ["hub-a"]\nto = ["hub-a"]\nwhat = ["icmp"]\n'
    assert "1 rule" in hub.run("policy", "apply", "/dev/stdin", input=rule)
