"""The network level and unreadable records, with real processes of this release alone."""
import base64
import ctypes
import ctypes.util
import hashlib
import json
import re
import time
from pathlib import Path

from support import state_db
from support.daemon import Daemon, start_hub, start_peer
from support.polling import wait_for

OWN_DEVICES = '[[allow]]\nfrom = ["*"]\nto = ["owner:@same"]\nwhat = ["*"]\n'


def level(node):
    return json.loads(node.run("level", "--json"))["level"]


def leb128(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + leb128(number >> 7)


def store_unknown_record(hub):
    """Leaves on the disk of the stopped hub what a later release could have signed with its admin key."""
    sodium = ctypes.CDLL(ctypes.util.find_library("sodium"))
    seed = base64.b64decode(Path(hub.dir, "state", "admin.key").read_text().split()[-1])
    public, secret, signature = (ctypes.create_string_buffer(size) for size in (32, 64, 64))
    sodium.crypto_sign_seed_keypair(public, secret, seed)
    network = state_db.read(hub.dir, state_db.find(hub.dir, "appointment"))[:32]
    now, kind = int(time.time()), 99
    record = public.raw + leb128(now * 10**6) + leb128(now) + b"\0" + leb128(kind) + b"a newer body"
    message = b"ginnel record v1" + network + record
    sodium.crypto_sign_detached(signature, None, message, ctypes.c_ulonglong(len(message)), secret)
    record += signature.raw
    state_db.write(hub.dir, f"record/{kind}/{hashlib.blake2s(record).hexdigest()[:40]}", record)


def test_new_network_starts_at_the_newest_level(ginnel, workdir):
    hub = start_hub(ginnel, workdir)
    alice = start_peer(ginnel, workdir, "alice", hub.run("invite"))
    wait_for("the level", lambda: level(alice) == 3)
    assert not hub.health("E_LEVEL")


def test_raising_the_level(ginnel, workdir):
    hub = start_hub(ginnel, workdir)
    hub.stop()
    state_db.delete(hub.dir, "record/25/*")
    hub.up()
    alice = start_peer(ginnel, workdir, "alice", hub.run("invite"))
    wait_for("the reminder", lambda: hub.health("E_LEVEL"))
    policy = Path(workdir, "policy.toml")
    policy.write_text(OWN_DEVICES)
    assert "ginnel level --raise" in hub.call("policy", "apply", str(policy), "--confirm").stderr

    Daemon(ginnel, f"{workdir}/bob").call("join", "--token-file", "-", "--name", "bob", input=hub.run("invite"))
    refused = hub.call("level", "--raise")
    assert refused.returncode == 1 and "bob: not seen" in refused.stdout and "alice" not in refused.stdout
    assert not hub.health("E_LEVEL")
    assert level(hub) == 1

    assert "can still reach each other" in hub.run("level", "--raise", "--force")
    wait_for("the level on the peer's disk", lambda: state_db.find(alice.dir, "25"))
    hub.run("policy", "apply", str(policy), "--confirm")


def test_hub_that_is_rolled_back_onto_a_newer_record_starts_and_fails_closed(ginnel, workdir):
    hub = start_hub(ginnel, workdir)
    alice = start_peer(ginnel, workdir, "alice", hub.run("invite"))
    wait_for("the registration", alice.is_registered)
    hub.stop()
    store_unknown_record(hub)
    hub.up()
    problem = wait_for("the record on the peer", lambda: alice.health("E_UNREADABLE"))
    assert problem["severity"] == "error"
    wait_for("the peer's report", lambda: "E_UNREADABLE" in hub.run("nodes", "--json", "--name", "alice"))
    assert "unreadable" in hub.run("audit")

    def allows_ssh():
        return alice.call("policy", "test", "hub-a", "alice", "tcp/22").returncode == 0

    assert not allows_ssh()
    alice.run("config", "set", "network.ignore_unreadable", re.search(r"override code (\w+)", problem["text"])[1])
    assert "[[allow]]" in alice.call("config", "reload").stderr
    assert not allows_ssh()
    with open(Path(alice.dir, "ginnel.toml"), "a") as config:
        config.write('\n[[allow]]\nfrom = ["hub-a"]\nto = ["alice"]\nwhat = ["tcp/22"]\n')
    alice.run("config", "reload")
    wait_for("access", allows_ssh)
    assert alice.health("E_UNREADABLE")["severity"] == "warning"
