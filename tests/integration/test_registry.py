"""The hub's registry: tokens, revocation, releasing names, and recovery after restoring an old backup."""
import json
import os
import re
import shutil

import pytest

from support.daemon import Daemon, start_hub
from support.polling import wait_until

KEY = "B6N8vBQgk8i3VdwbEOhstCY3StFqqFPtC9/AsrhtHHw="
WAIT_SECONDS = 40


def registry(hub):
    nodes = json.loads(hub.run("nodes", "--json"))["nodes"]
    return {entry["name"]: entry for entry in nodes}


def state(hub, name):
    return registry(hub).get(name, {}).get("state")


def states(hub, name):
    """Returns the state of every node that has had this name, oldest first."""
    nodes = json.loads(hub.run("nodes", "--json"))["nodes"]
    return [entry["state"] for entry in sorted(nodes, key=lambda entry: entry["serial"])
            if entry["name"] == name]


def try_join(hub, name, token, *flags):
    node = Daemon(hub.program, os.path.join(hub.workdir, name))
    joined = node.call("join", "--token-file", "-", "--no-tun", "--name", name, *flags,
                       input=token)
    return node, joined


@pytest.fixture
def hub(ginnel, workdir):
    daemon = start_hub(ginnel, workdir, "hub")
    yield daemon
    daemon.shut_down()


def test_tokens_and_offline_revocation(hub):
    started = hub.run("log").splitlines()[0]
    assert " started as hub hub S" in started and "udp://127.0.0.1:" in started, started
    token = hub.run("invite", "--name", "alice")
    canceled = hub.run("invite", "--uses", "2")
    tokens = json.loads(hub.run("invite", "--list", "--json"))["invites"]
    assert [entry["state"] for entry in tokens] == ["open", "open"], tokens
    token_id = next(entry["id"] for entry in tokens if entry["uses"] == 2)
    assert hub.run("invite", "--cancel", token_id) == f"cancelled {token_id}\n"
    _, rejected = try_join(hub, "nobody", canceled)
    assert rejected.returncode == 4 and "E_TOKEN_REVOKED" in rejected.stderr, rejected.stderr
    alice, joined = try_join(hub, "alicia", token)
    assert joined.returncode == 0, joined.stderr
    assert registry(hub)["alice"]["token"] is not None, "the token determines the name"
    alice.up()
    assert wait_until(lambda: state(hub, "alice") == "online", WAIT_SECONDS), "alice is online"

    alice.stop()
    assert wait_until(lambda: state(hub, "alice") == "offline", WAIT_SECONDS), "alice is offline"
    hub.stop()
    hub.up()
    assert state(hub, "alice") == "offline", "the entry survives a hub restart"
    output = hub.run("revoke", "alice")
    assert output.startswith("revoked alice C") and "--cancel" not in output, output.strip()
    alice.up()
    rejected = wait_until(lambda: "revoked" in alice.run("log"), WAIT_SECONDS)
    assert rejected and state(hub, "alice") == "revoked"
    alice.stop()


def test_restore_without_other_nodes_keeps_revocations(hub):
    export = ("wg", "export", "phone", "--public-key", KEY, "--endpoint", "vpn.example.org:7700")
    hub.run(*export)
    try_join(hub, "laptop", hub.run("invite"))
    hub.run("hub", "backup", hub.dir + ".backup")
    assert hub.run("revoke", "phone") == "revoked phone\n"
    assert "phone" not in hub.run("peers")
    hub.run("revoke", "laptop")
    for line in (r"enrolled laptop C\S+ with token \w+", r"revoked laptop C\S+, signed by hub",
                 "enrolled WireGuard client phone", "revoked WireGuard client phone"):
        assert wait_until(lambda line=line: re.search(line, hub.run("log"))), line
    hub.stop()
    hub.run("hub", "restore", hub.dir + ".backup")
    hub.up()
    assert "phone" not in hub.run("peers")
    assert state(hub, "phone") == state(hub, "laptop") == "revoked"
    assert "its key was revoked" in hub.call(*export).stderr


def test_leave_frees_the_name(hub):
    for attempt in ("first", "second"):
        node, joined = try_join(hub, "eve", hub.run("invite"))
        assert joined.returncode == 0, f"the {attempt} eve joins {joined.stderr}"
        node.up()
        assert wait_until(lambda: states(hub, "eve")[-1] == "online", WAIT_SECONDS), "eve is online"
        result = node.call("leave", "--forget")
        assert result.returncode == 0 and result.stderr == "", result.stderr
        assert states(hub, "eve")[-1] == "left"
    node, joined = try_join(hub, "eve", hub.run("invite"))
    result = node.call("leave", "--forget")
    assert result.returncode == 0 and "ginnel revoke eve" in result.stderr, \
        f"without a daemon, the name is not released: {result.stderr}"
    hub.run("revoke", "eve")
    _, joined = try_join(hub, "eve", hub.run("invite", "--name", "eve"))
    assert joined.returncode == 0, f"the suggested command releases the name: {joined.stderr}"


def test_restore_keeps_revocations(hub):
    bob, joined = try_join(hub, "bob", hub.run("invite"))
    assert joined.returncode == 0, joined.stderr
    mallory, joined = try_join(hub, "mallory", hub.run("invite", "--uses", "2"))
    assert joined.returncode == 0, joined.stderr
    for node in (bob, mallory):
        node.up()
    token = hub.run("invite")
    assert wait_until(lambda: state(hub, "mallory") == "online", WAIT_SECONDS), "mallory is online"
    hub.stop()
    shutil.copytree(hub.dir, hub.dir + ".backup", ignore=shutil.ignore_patterns("*.sock"))
    hub.up()

    carol, joined = try_join(hub, "carol", token)
    assert joined.returncode == 0, joined.stderr
    carol.up()
    assert wait_until(lambda: "carol" in bob.run("peers"), WAIT_SECONDS), "bob discovers carol"
    output = hub.run("revoke", "mallory")
    token_id = re.search(r"still valid \(1 use left\): `ginnel invite --cancel (\w+)`", output)
    assert token_id and hub.call("invite", "--cancel", token_id[1]).returncode == 0, output.strip()
    assert wait_until(lambda: "mallory" not in bob.run("peers"), WAIT_SECONDS), "bob receives the revocation"
    carol.stop()  # the restored hub can learn about carol only from bob

    hub.stop()
    shutil.rmtree(hub.dir)
    os.rename(hub.dir + ".backup", hub.dir)
    hub.up()
    _, rejected = try_join(hub, "dave", token)
    assert "E_TOKEN_USED" in rejected.stderr, rejected.stderr
    _, rejected = try_join(hub, "carol-2", hub.run("invite", "--name", "carol"))
    assert "E_NAME_TAKEN" in rejected.stderr, rejected.stderr
    assert state(hub, "mallory") == "revoked"
