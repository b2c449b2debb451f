"""Restored and cloned state directories.

A node with stale or missing state rejoins its network. A clone does not disturb the original: both report the
duplicate identity until the clone runs `join --new-identity`.
"""
import hashlib
import json
import os
import pathlib
import shutil
import signal
import time

import pytest

from support import state_db
from support.daemon import Daemon, copy_state, join, start_hub
from support.polling import wait_until
from support.ports import free_port


def time_to_register(node):
    """Starts the node, and returns the seconds until it registers, or False on timeout."""
    node.up()
    start = time.monotonic()
    return wait_until(node.is_registered) and time.monotonic() - start


def start_and_stop(node, times):
    for _ in range(times):
        node.up()
        wait_until(node.is_registered)
        node.stop()


def test_peer_rejoins_with_stale_state(hub):
    alice = join(hub, "alice")
    start_and_stop(alice, 1)
    backup = alice.dir + ".backup"
    copy_state(alice, backup)
    start_and_stop(alice, 3)
    shutil.rmtree(alice.dir)
    shutil.copytree(backup, alice.dir)
    elapsed = time_to_register(alice)
    assert elapsed, "the node registers with state from three restarts ago"
    alice.stop(signal.SIGKILL)
    for name in os.listdir(os.path.join(alice.dir, "state")):
        if name not in ("identity.key", "session.key", "enrollment.json"):
            os.remove(os.path.join(alice.dir, "state", name))
    elapsed = time_to_register(alice)
    assert elapsed, "the node registers with only its keys and enrollment"
    assert wait_until(lambda: not alice.status()["health"]), alice.status()["health"]
    alice.stop()


def test_hub_recovers_with_stale_state(hub):
    bob = join(hub, "bob")
    bob.up()
    wait_until(bob.is_registered)
    hub.stop()
    backup = hub.dir + ".backup"
    copy_state(hub, backup)
    for _ in range(2):
        hub.up()
        wait_until(bob.is_registered)
        hub.stop(signal.SIGKILL)
    shutil.rmtree(hub.dir)
    shutil.copytree(backup, hub.dir)
    hub.up()
    knows_bob = lambda: any(p["state"] == "online" for p in hub.status()["peers"])
    assert wait_until(knows_bob) and wait_until(bob.is_registered), "the restored hub regains its peer"
    bob.stop()


@pytest.mark.parametrize("damage", [lambda node: state_db.corrupt(node.dir, state_db.find(node.dir, "policy")),
                                    lambda node: os.truncate(state_db.path(node.dir), 100),
                                    lambda node: os.remove(state_db.path(node.dir))], ids=["record", "file", "deleted"])
def test_corrupt_rules_fail_closed(ginnel, workdir, damage):
    def allows(port):
        return json.loads(frank.call("policy", "test", "192.0.2.1", "frank", f"tcp/{port}", "--json").stdout)["allowed"]

    hub = start_hub(ginnel, workdir)
    hub.run("policy", "apply", "-", "--confirm", input='[[allow]]\nfrom = ["192.0.2.0/24"]\nto = ["*"]\nwhat = ["tcp/22"]\n')
    frank = join(hub, "frank")
    frank.up()
    assert wait_until(lambda: allows(22) and not allows(23))
    frank.stop()
    hub.stop()
    damage(frank)
    for _ in range(2):
        frank.stop(signal.SIGKILL)
        frank.up()
        assert not allows(22) and not allows(23)
        assert "all traffic is denied" in frank.run("status")
    hub.up()
    assert wait_until(lambda: allows(22)) and not allows(23)
    assert wait_until(lambda: "all traffic is denied" not in frank.run("status"))
    frank.stop()
    hub.stop()


def test_undecodable_backup_is_rejected_before_anything_is_erased(hub):
    backup = pathlib.Path(hub.dir + ".undecodable")
    hub.run("hub", "backup", str(backup))
    document = json.loads(backup.read_text())
    del document["checksum"]
    document["records"]["pins"] = "not base64"
    canonical = json.dumps(document, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    backup.write_text(json.dumps({**document, "checksum": hashlib.blake2s(canonical.encode()).hexdigest()}))
    other = join(hub, "other")
    key = pathlib.Path(other.dir, "state", "identity.key")
    identity = key.read_bytes()
    assert "base64" in other.call("hub", "restore", str(backup), "--replace").stderr
    assert key.read_bytes() == identity


def test_restore_checks_its_target_and_the_backup(hub):
    backup, hub_id = pathlib.Path(hub.dir + ".backup"), hub.status()["self"]["id"]
    other = join(hub, "other")
    for _ in range(2):
        hub.run("hub", "backup", backup)
    assert "down, then retry" in hub.call("hub", "restore", backup).stderr
    hub.stop(signal.SIGKILL)
    shutil.rmtree(hub.dir)
    assert hub.run("hub", "restore", backup).strip() == hub_id
    hub.up()
    assert hub.run("invite"), "the backup includes the admin key"
    assert "--replace" in other.call("hub", "restore", backup).stderr
    backup.write_text(backup.read_text().replace("record/lease/", "record/other/"))
    assert "checksum" in other.call("hub", "restore", "--replace", backup).stderr


def test_hub_reports_corrupt_state(hub):
    hub.run("policy", "apply", "-", input='allow = "all"')
    hub.run("invite")
    hub.stop()
    database, record = state_db.path(hub.dir), state_db.find(hub.dir, "pending")
    state_db.corrupt(hub.dir, record)
    assert "is corrupt" in hub.call("hub", "backup", hub.dir + ".backup").stderr
    hub.up()
    assert record in wait_until(lambda: hub.health("E_FILE"))["text"]
    assert os.path.exists(database + ".damaged")
    hub.stop()
    state_db.corrupt(hub.dir, state_db.find(hub.dir, "invitation"))
    assert "E_FILE" in hub.call("up", "--foreground").stderr
    os.remove(database)
    os.mkdir(database)
    assert database in hub.call("up", "--foreground").stderr


def test_database_deleted_under_running_hub(ginnel, workdir):
    hub = start_hub(ginnel, workdir)
    os.remove(state_db.path(hub.dir))
    hub.run("invite")
    assert wait_until(lambda: os.path.exists(state_db.path(hub.dir)))
    assert "was deleted" in hub.call("hub", "backup", hub.dir + ".backup").stderr
    hub.stop()
    marker = pathlib.Path(state_db.path(hub.dir) + ".lost")
    refused = hub.call("up", "--foreground")
    assert refused.returncode != 0 and marker.name in refused.stderr
    marker.touch()
    hub.up()
    assert not marker.exists()
    assert "all traffic is denied" in hub.run("status")
    hub.run("policy", "apply", "-", "--confirm", input='allow = "all"')
    assert wait_until(lambda: "all traffic is denied" not in hub.run("status"))
    hub.stop()


def test_unsaved_changes_fail(ginnel, workdir):
    hub = start_hub(ginnel, workdir)
    join(hub, "lost")
    for command in ("invite", "policy apply - --confirm", "revoke lost"):
        with state_db.locked(hub.dir):
            result = hub.call(*command.split(), input='allow = "all"')
        assert result.returncode != 0 and "not saved" in result.stderr, command
        hub.run("invite")
    hub.stop()


def test_hub_moves(hub):
    """The hub moves with `hub backup` to an address that its running peers do not know."""
    erin = join(hub, "erin")
    erin.up()
    wait_until(erin.is_registered)
    hub.stop()
    hub.run("hub", "backup", hub.dir + ".node")
    moved = Daemon(hub.program, hub.dir + "-moved")
    moved.run("init", "--from", hub.dir + ".node")
    address = f"127.0.0.1:{free_port()}"
    moved.run("config", "set", "hub.public", address)
    moved.run("config", "set", "node.listen", address)
    moved.up()
    has_erin = lambda: any(peer["state"] == "online" for peer in moved.status()["peers"])
    assert wait_until(has_erin) and wait_until(erin.is_registered), "the moved hub regains its peer"
    erin.stop()
    erin.up()
    assert wait_until(erin.is_registered), "the peer persists the new address"


def test_duplicate_identity(hub):
    original = join(hub, "carol")
    original.up()
    wait_until(original.is_registered)
    clone = Daemon(original.program, original.dir + "-copy")
    copy_state(original, clone.dir)
    clone.up()
    code = "E_DUPLICATE_IDENTITY"
    for node, name in ((clone, "the clone"), (original, "the original"), (hub, "the hub")):
        seen = wait_until(lambda node=node: node.health(code))
        assert seen, f"{name} reports the duplicate identity"
        assert wait_until(lambda node=node: node.events(code)), f"{name} emits an event"
    assert "--new-identity" in original.health(code)["fix"]
    doctor = json.loads(clone.call("doctor", "--json").stdout)["checks"]
    assert any(c["code"] == code and c["severity"] == "error" for c in doctor), doctor
    for _ in range(20):  # one command each, because a reply that takes longer than the interval counts as lost
        assert "pong" in original.run("ping", "hub-a", "-c", "1", "-i", "20"), "the original is undisturbed"
        time.sleep(0.15)
    assert original.is_registered() and not clone.is_registered()
    token = hub.run("invite")
    running = clone.call("join", "--new-identity", "--name", "dave", "--token-file", "-", input=token)
    assert "E_ALREADY_RUNNING" in running.stderr, running.stderr.strip()
    clone.stop()
    before = json.loads(clone.run("key", "ls", "--json"))["id"]
    clone.run("join", "--new-identity", "--name", "dave", "--token-file", "-", input=token)
    assert json.loads(clone.run("key", "ls", "--json"))["id"] != before
    clone.up()
    assert wait_until(clone.is_registered), "the clone registers with its new identity"
    pong = wait_until(lambda: original.call("ping", "dave", "-c", "1").returncode == 0)
    assert pong, "the original reaches the clone by its new name"
    for node in (original, clone):
        node.stop()
