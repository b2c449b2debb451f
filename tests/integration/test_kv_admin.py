"""`ginnel kv`, and moving, restoring and filling the store."""
import contextlib
import json
import shutil
import subprocess
import threading
from pathlib import Path

import pytest

from support.etcd import EtcdCluster
from support.hub_cluster import HubCluster
from support.mesh import NodeFailed
from support.polling import wait_for

pytestmark = pytest.mark.netns
LARGE = "x" * (128 << 10)


def fails(node, pattern, *arguments, **options):
    with pytest.raises(NodeFailed, match=pattern):
        node.cli(*arguments, **options)


def kv(node, *arguments, text=""):
    return node.cli("kv", *arguments, text=text, timeout=120).strip()


def contents(node):
    return {row["key"]: row["data"] for row in json.loads(kv(node, "ls", "--json"))["keys"]}


def mount_small_disk(hub):
    Path(hub.dir).mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m,mode=700", "none", hub.dir], check=True)


class Mirror:
    """The state that `kv ls --watch` reports."""

    def __init__(self, node):
        self.state = {}
        self.process = node.start("kv", "ls", "--watch", "--json", stdout=subprocess.PIPE, text=True)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for change in map(json.loads, self.process.stdout):
            if change["event"] == "del":
                del self.state[change["key"]]
            else:
                self.state[change["key"]] = change["data"]

    def expect(self, state):
        wait_for("the watch is current", lambda: self.state == state)


@pytest.fixture
def cluster(ginnel, workdir):
    with HubCluster(ginnel, workdir, 2, peers=1) as cluster:
        yield cluster


def test_conditional_fenced_and_repeated_writes(cluster):
    cluster.bootstrap()
    hub, peer = cluster.hubs[0], cluster.peers[0]
    assert "SQLite on hub-1 · does not survive" in peer.cli("status")
    revision = kv(peer, "put", "a", "1", "--expected-revision", "0")
    fails(hub, "E_CONFLICT", "kv", "put", "a", "2", "--expected-revision", "0")
    kv(hub, "put", "a", "2", "--expected-revision", revision, "--fence", "7")
    fails(peer, "E_FENCED", "kv", "del", "a", "--fence", "6")
    fails(peer, "E_USAGE", "kv", "del", "a", "--fence", "")
    fails(peer, "E_TOO_LARGE", "kv", "put", "a", "-", text=LARGE + "x")

    write = ("put", "b", "1", "--request-id", kv(peer, "request-id"))
    hub.cut([peer, cluster.hubs[1]])
    fails(peer, "exit 10(?s:.*)E_OUTCOME_UNKNOWN", "kv", *write, "--timeout", "0.2")
    hub.cut([])
    revision = kv(peer, *write)
    kv(peer, "del", "b")
    hub.kill()
    fails(peer, "E_UNAVAILABLE", "kv", "get", "a", "--timeout", "0.2")
    cluster.start(hub)
    assert kv(hub, *write) == revision
    assert contents(peer) == {"a": "2"}


@pytest.mark.requires("etcd", "openssl")
def test_data_moves_between_hubs_and_etcd(cluster, workdir):
    etcd = EtcdCluster(cluster, workdir, secure=True)
    cluster.settings = etcd.settings
    cluster.bootstrap()
    (first, second), (peer,) = cluster.hubs, cluster.peers
    mirror, state = Mirror(peer), {f"large/{n}": LARGE for n in range(3)}
    for key, value in state.items():
        revision = kv(peer, "put", key, "-", "--fence", "7", text=value)
    fails(peer, "E_DENIED", "kv", "move", "etcd")
    for place in ("etcd", "hub-2", "etcd"):
        kv(first, "move", place)
        fails(peer, "E_FENCED", "kv", "del", "large/0", "--fence", "6")
        state[place] = revision
        revision = kv(peer, "put", place, revision)
        assert int(revision) > int(state[place])
        assert contents(peer) == state
        mirror.expect(state)
    assert peer.status()["kv"]["survives_hub_loss"]

    second.run("hub", "backup", f"{workdir}/backup")
    etcd.destroy()
    etcd.start()
    wait_for("a warning", lambda: "missing" in str(second.status()["health"]))
    fails(peer, "E_UNAVAILABLE", "kv", "ls", "--timeout", "1")
    fails(first, "--force", "kv", "restore", f"{workdir}/backup")
    kv(first, "restore", f"{workdir}/backup", "--force")
    first.kill()
    kv(peer, "del", "etcd")
    del state["etcd"]
    mirror.expect(state)


def test_a_restored_hub_serves_nothing_until_the_store_is_restored(cluster, workdir):
    cluster.bootstrap()
    hub, peer, backup = cluster.hubs[0], cluster.peers[0], f"{workdir}/backup"
    mirror = Mirror(peer)
    kv(peer, "put", "early", "1")
    hub.run("hub", "backup", backup)
    revision = kv(peer, "put", "late", "2")
    mirror.expect({"early": "1", "late": "2"})
    fails(hub, "--yes", "kv", "restore", backup)
    hub.stop()
    shutil.rmtree(hub.dir)
    hub.run("hub", "restore", backup)
    cluster.start(hub)
    fails(hub, "kv restore", "kv", "ls", "--timeout", "1")
    fails(hub, "kv restore", "hub", "backup", backup)
    hub.run("wait", "--peer", "hub-2")
    kv(hub, "restore", backup)
    assert peer.json("kv", "get", "early")["revision"] > int(revision)
    mirror.expect({"early": "1"})


def test_a_restored_hub_whose_store_was_empty_can_be_backed_up(cluster, workdir):
    cluster.bootstrap()
    hub, backup, newer = cluster.hubs[0], f"{workdir}/backup", f"{workdir}/newer"
    hub.run("hub", "backup", backup)
    kv(hub, "put", "late", "1")
    hub.run("hub", "backup", newer)
    for _ in range(2):  # the second round restores a backup without a store
        hub.stop()
        shutil.rmtree(hub.dir)
        hub.run("hub", "restore", backup)
        cluster.start(hub)
        hub.run("hub", "backup", backup)
    fails(hub, "contains the key-value store", "hub", "backup", newer)
    hub.run("wait", "--peer", "hub-2")
    kv(hub, "restore", newer)
    assert kv(hub, "get", "late") == "1"


def test_retiring_a_hub_does_not_strand_the_store(cluster, workdir):
    cluster.bootstrap()
    first, second = cluster.hubs
    kv(first, "put", "a", "1")
    first.run("hub", "backup", f"{workdir}/backup")
    kv(first, "move", "hub-2")
    fails(first, "no longer serves", "hub", "backup", f"{workdir}/backup")
    assert kv(second, "get", "a") == "1"
    fails(first, "kv move", "revoke", "--retire", "--yes", "hub-2")
    fails(second, "kv move", "leave", "--forget")
    kv(first, "del", "a")
    first.run("revoke", "--retire", "--yes", "hub-2")
    assert contents(cluster.peers[0]) == {}


def test_a_full_disk_loses_nothing(private_mounts, cluster):
    hub, state = cluster.hubs[0], {}
    mount_small_disk(hub)
    cluster.enroll(hub)
    with contextlib.suppress(NodeFailed):
        for key in map(str, range(20)):
            kv(hub, "put", key, "-", text=LARGE)
            state[key] = LARGE
    fails(hub, "E_LIMIT", "kv", "put", "more", "-", text=LARGE)
    assert "store is full" in hub.cli("status")
    hub.kill()
    cluster.start(hub)
    assert state and contents(hub) == state
    subprocess.run(["mount", "-o", "remount,size=16m", hub.dir], check=True)
    kv(hub, "put", "more", "1")
    assert contents(hub) == state | {"more": "1"}


def test_a_failed_move_resumes_the_store(private_mounts, cluster):
    first, second = cluster.hubs
    mount_small_disk(second)
    cluster.bootstrap()
    for key in map(str, range(20)):
        kv(first, "put", key, "-", text=LARGE)
    fails(first, "stays on hub-1", "kv", "move", "hub-2", timeout=120)
    kv(cluster.peers[0], "put", "more", "1")
    assert len(contents(first)) == 21


def test_keys_cannot_collide_or_forge_output(cluster):
    hub = cluster.hubs[0]
    cluster.enroll(hub)
    for store in ("kv", "metadata"):
        fails(hub, "E_USAGE", store, "put", "p\udcff", "1")
    fails(hub, "E_USAGE", "kv", "put", "a\ndel b", "1")
    hub.run("metadata", "put", "a\ndel b", "1")
    assert len(hub.run("metadata", "ls", "--watch", "a", "-n", "1").splitlines()) == 1
