"""Ephemeral nodes, replacement, removal and readmission from the command line.

src/node/lifecycle_test.cc covers what takes minutes or months.
"""
import json
import os
import pathlib
import subprocess

from support.daemon import Daemon, join, start_peer
from support.polling import wait_until

DAY = 86400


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
    assert not second.status()["health"]
    second.shut_down()
    assert os.listdir(second.dir) == ["ginnel.sock.lock"]
    assert os.listdir(os.path.join(first.dir, "state")) == ["daemon.log"]
    assert "E_TOKEN_USED" in second.call("up", *flags).stderr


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
    hub.run("acl", "set", str(rules))
    assert hub.run("nodes", "rm", "web-1", "mail").splitlines() == [
        "removed web-1", "removed mail; reusing its name takes `ginnel invite --name mail`"]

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
    assert [(node["name"], node["id"], node["tags"]) for node in nodes(hub)] == [("db", after["id"], {"role": "db"})]
    with subprocess.Popen(hub.command("reply", "--allow", before["id"], "echo", "--", "cat")) as responder:
        is_allowed = wait_until(lambda: new.call("req", "hub-a", "echo", "hi").stdout.strip() == "hi")
        responder.terminate()
    assert is_allowed


def test_warning_and_readmission(hub, skew_library):
    def start_on_day(node, day):
        node.stop()
        node.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": str(day * DAY)}
        node.up()

    laptop = start_peer(hub.program, hub.workdir, "laptop", hub.run("invite", "--tag", "role=staff"))
    assert not hub.health("E_EXPIRES_SOON")
    hub.stop()
    start_on_day(laptop, 80)
    assert "this node's certificate" in laptop.health("E_EXPIRES_SOON")["text"]
    laptop.stop()
    start_on_day(hub, 80)
    assert wait_until(lambda: "laptop" in hub.health("E_EXPIRES_SOON")["text"])

    start_on_day(hub, 100)
    start_on_day(laptop, 100)
    assert "nodes readmit" in wait_until(lambda: laptop.health("E_CERTIFICATE"))["fix"]
    assert names(hub, "--state", "expired") == ["laptop"]
    hub.run("nodes", "readmit", "laptop")
    assert wait_until(laptop.is_registered)
    assert names(hub, "--state", "online", "--tag", "role=staff") == ["laptop"]
