"""The metadata store in real processes: standalone members, hubs and the library."""
import asyncio
import contextlib
import functools
import json
import os
import signal
import sqlite3
import subprocess
import time

import pytest

from support.daemon import Daemon, start_hub, start_peer
from support.polling import TIMEOUT, wait_for, wait_until
from support.ports import free_port

ANY_PORT = "127.0.0.1:0"


class Member:
    def __init__(self, program, workdir, name, *args):
        self.program = program
        self.dir = os.path.join(workdir, name)
        self.address = f"127.0.0.1:{free_port()}"
        self.process = subprocess.Popen(
            [self.program, "gossip", "--bind", self.address, "--dir", self.dir, "--name", name,
             "--preset", "lan", *args], stdout=subprocess.DEVNULL)
        self.call("wait", "--for", "members=1", retry=True)

    def call(self, *args, stdin=b"", retry=False):
        deadline = time.monotonic() + TIMEOUT
        while True:
            result = subprocess.run([self.program, *args, "--dir", self.dir], input=stdin,
                                    capture_output=True, timeout=60)
            if not (retry and result.returncode and time.monotonic() < deadline):
                return result
            time.sleep(0.1)

    def ok(self, *args, **options):
        result = self.call(*args, **options)
        assert result.returncode == 0, f"{args}: {result.returncode} {result.stderr.decode()}"
        return result.stdout

    def fails(self, code, exit_code, *args):
        result = self.call(*args)
        assert result.returncode == exit_code and f"[{code}]" in result.stderr.decode() and not result.stdout, \
            f"{args}: {result.returncode} {result.stderr.decode()}"


@pytest.fixture(scope="module")
def start_member(ginnel, module_workdir):
    return functools.partial(Member, ginnel, module_workdir)


@pytest.fixture(scope="module")
def members(start_member):
    a = start_member("a", "--app", "ginnel")
    b = start_member("b", "--join", a.address)  # the default, --app auto, adopts the cluster's app
    c = start_member("c", "--join", b.address)
    for member in (a, b, c):
        member.ok("wait", "--for", "members=3", "--timeout", "50")
    return a, b, c


def test_values_replicate(members):
    a, b, c = members
    raw = bytes(range(256)) * 40
    a.ok("metadata", "put", "raw", "-", stdin=raw)
    assert c.ok("metadata", "get", "raw", retry=True) == raw
    big = os.urandom(1 << 20)
    b.ok("metadata", "put", "big", "-", stdin=big)
    assert a.ok("metadata", "get", "big", retry=True) == big, "a value of 1 MiB is fetched"
    a.fails("E_UNKNOWN_KEY", 5, "metadata", "get", "nothing")
    a.fails("E_UNKNOWN_KEY", 5, "metadata", "get", "--published")
    b.ok("metadata", "put", "--published", "hello")
    assert c.ok("metadata", "get", "--published", retry=True) == b"hello"
    assert c.ok("metadata", "ls", "--watch", "--published", "-n", "1") == b"put hello\n"
    keys = json.loads(a.ok("metadata", "ls", "--json"))["keys"]
    assert [k["key"] for k in keys] == ["big", "raw"], keys
    b.ok("metadata", "del", "raw")
    assert wait_until(lambda: c.call("metadata", "get", "raw").returncode == 5), "the deletion replicates"


def test_per_node_keys_and_long_tags(members):
    a, b, _ = members
    a.ok("metadata", "put", "rack", "r7", "--own")
    assert b.ok("metadata", "get", "rack", "--node", "a", retry=True) == b"r7"
    b.fails("E_UNKNOWN_KEY", 5, "metadata", "get", "rack")
    long = "x" * 2000
    a.ok("tags", f"long={long}", "role=web")
    deadline = time.monotonic() + TIMEOUT
    while True:
        entries = json.loads(b.ok("members", "--json"))["members"]
        tags = next(r["tags"] for r in entries if r["name"] == "a")
        if tags == {"long": long, "role": "web"}:
            return
        assert time.monotonic() < deadline, f"tags beyond 512 bytes: {sorted(tags)}"
        time.sleep(0.1)


def test_watch_reports_matching_keys(members):
    a, b, _ = members
    b.ok("metadata", "put", "w/1", "one")
    watch = subprocess.Popen([b.program, "metadata", "ls", "--watch", "w/", "-n", "3", "--dir", b.dir],
                             stdout=subprocess.PIPE, text=True)
    first = watch.stdout.readline()
    a.ok("metadata", "put", "other", "-", stdin=b"ignored")
    a.ok("metadata", "put", "w/1", "two")
    second = watch.stdout.readline()
    a.ok("metadata", "del", "w/1")
    third = watch.stdout.readline()
    assert (first, second, third) == ("put w/1 one\n", "put w/1 two\n", "del w/1\n"), (first, second, third)
    assert watch.wait(20) == 0


def test_command_answers_a_memberlists_query(api, members):
    a = members[0]
    command = [a.program, "reply", "--dir", a.dir, "--query", "greet*", "--", "sh", "-c", 'echo "$(cat) $GINNEL_FROM_NAME"']
    with subprocess.Popen(command) as responder, api.Memberlist("asker", ANY_PORT) as asker:
        try:
            asker.join(a.address)
            asker.on_query("greeting", lambda query: query.data)
            wait_for("both responses", lambda: asker.query("greeting", "hi", 2, max_responses=2).responses ==
                     {"a": b"hi asker\n", "asker": b"hi"})
        finally:
            responder.terminate()


def test_metadata_requires_the_ginnel_app(start_member):
    other = start_member("plain", "--app", "none")
    other.fails("E_WRONG_APP", 1, "metadata", "put", "k", "v")
    assert "--app ginnel" in other.call("metadata", "get", "--published").stderr.decode()


def connect(directory):
    return contextlib.closing(sqlite3.connect(f"file:{directory}/metadata.db?mode=rw", uri=True))


def wait_until_saved(directory, rows):
    def is_saved():
        with connect(directory) as db:
            return db.execute("SELECT count(*) FROM records").fetchone()[0] == rows

    wait_for("the saved entries", lambda: os.path.exists(f"{directory}/metadata.db") and is_saved())


def test_agent_with_a_directory_survives_a_kill(start_member):
    member = start_member("saved", "--app", "ginnel")
    member.ok("metadata", "put", "k", "shared")
    member.ok("metadata", "put", "k", "own", "--own")
    member.process.kill()
    member.process.wait()
    member = start_member("saved", "--app", "ginnel")
    assert member.ok("metadata", "get", "k") == b"shared"
    assert member.ok("metadata", "get", "k", "--node", "saved") == b"own"


def test_memberlist_saves_and_watches(api, workdir):
    with api.Memberlist("a", ANY_PORT, dir=workdir) as member:
        with pytest.raises(api.GinnelError) as caught:
            api.Memberlist("b", ANY_PORT, dir=workdir)
        assert caught.value.name == "E_ALREADY_RUNNING"
        member.publish("blob")
        for key in ("kept", "deleted"):
            member.metadata.put(key, "v")
        member.metadata.delete("deleted")
    with api.Memberlist("b", ANY_PORT, dir=workdir) as member:
        assert isinstance(member.metadata, api.Metadata) and member.read() == b"blob"
        seen = []
        member.metadata.watch("", lambda value: seen.append((value.key, value.writer, value.deleted)))
        wait_for("the current value", lambda: seen)
        member.metadata.delete("kept")
        wait_for("the deletion", lambda: len(seen) == 2)
        assert seen == [("kept", "a", False), ("kept", "b", True)]


def test_memberlist_saves_in_a_private_directory(api, workdir):
    state = f"{workdir}/memberlist"
    os.mkdir(state)
    os.chmod(state, 0o777)
    with api.Memberlist("a", ANY_PORT, dir=workdir) as member:
        member.metadata.put("k", "v")
    assert "metadata.db" in os.listdir(state) and os.stat(state).st_mode & 0o777 == 0o700


def test_damaged_and_blocked_file_is_reported(api, workdir):
    log, state = [], f"{workdir}/memberlist"
    os.mkdir(state)
    with open(f"{state}/metadata.db", "wb") as file:
        file.write(b"damaged" * 1000)
    with api.Memberlist("a", ANY_PORT, dir=workdir, log=lambda _, text: log.append(text)) as member:
        assert "metadata.db.damaged" in wait_for("the first line", lambda: log)[0]
        member.metadata.put("first", "v")
        with connect(state) as db:
            db.execute("BEGIN EXCLUSIVE")
            for key, value in (("second", "v"), ("third", "old"), ("third", "new")):
                with pytest.raises(api.GinnelError, match="in effect, but not saved.*E_FILE"):
                    member.metadata.put(key, value)
            wait_for("the report", lambda: any("metadata is not saved" in line for line in log))
        wait_until_saved(state, 3)
    with api.Memberlist("a", ANY_PORT, dir=workdir) as member:
        assert member.metadata.get("third").text == "new"


def test_hub_keeps_a_departed_writers_keys_through_kill_and_restore(api, ginnel, workdir):
    hub = start_hub(ginnel, workdir)
    with api.Node.join(hub.invite(1), "writer", f"{workdir}/writer") as writer:
        for number in range(500):
            writer.metadata.put(str(number), "v")
    wait_until_saved(f"{hub.dir}/state", 500)
    hub.stop(signal.SIGKILL)
    hub.up()
    assert hub.run("metadata", "get", "499") == "v"
    hub.run("hub", "backup", f"{workdir}/backup")
    hub.stop()
    restored = Daemon(ginnel, f"{workdir}/restored")
    restored.run("hub", "restore", f"{workdir}/backup")
    restored.up()
    assert len(json.loads(restored.run("metadata", "ls", "--json"))["keys"]) == 500


@pytest.mark.parametrize("external", [False, True])
def test_embedded_hub_saves_on_close(api, workdir, external):
    with api.Node.create("hub", workdir, ANY_PORT, external=external) as node:
        node.metadata.put("k", "v")
        node.metadata.publish("blob")

    async def read():
        async with await api.aio.Node.open("hub", workdir) as node:
            return (await node.metadata.get("k")).text, (await anext(node.metadata.watch_published())).text

    assert asyncio.run(read()) == ("v", "blob")


def test_tombstone_limit_is_named(api, workdir):
    # An ephemeral node does not wait for the disk.
    with api.Node.create("hub", workdir, ANY_PORT) as hub, \
            api.Node.join(hub.admin().invite(ephemeral=True), "writer", external=True) as node:
        node.metadata.wait_synced(TIMEOUT)
        hub.close()
        for number in range(16_384):
            node.metadata.put(str(number), "v")
            node.metadata.delete(str(number))
        with pytest.raises(api.GinnelError, match="tombstones") as caught:
            node.metadata.put("one more", "v")
        assert caught.value.name == "E_LIMIT"


def test_write_without_a_hub_survives_a_kill(ginnel, workdir):
    hub = start_hub(ginnel, workdir)
    peer = start_peer(ginnel, workdir, "peer", hub.invite(1))
    hub.stop()
    peer.stop()
    peer.up()
    peer.run("metadata", "put", "k", "v")
    peer.stop(signal.SIGKILL)
    peer.up()
    hub.up()
    wait_for("the key", lambda: hub.call("metadata", "get", "k").stdout == "v")


def test_peer_reads_its_cache_until_the_first_sync(ginnel, workdir):
    hub = start_hub(ginnel, workdir)
    for key in "kept", "deleted":
        hub.run("metadata", "put", key, "old")
    peer = start_peer(ginnel, workdir, "peer", hub.invite(1))
    wait_for("the sync", lambda: "E_UNKNOWN_KEY" in peer.call("metadata", "get", "absent").stderr)
    peer.stop()
    hub.stop()
    os.remove(os.path.join(hub.dir, "state", "metadata.db"))  # so that no tombstone hides a key that the peer offers
    peer.up()
    assert [peer.run("metadata", "get", key) for key in ("kept", "deleted")] == ["old"] * 2
    assert peer.run("metadata", "ls", "--watch", "-n", "1", "kept") == "put kept old\n"
    for command in ("get", "absent"), ("ls", "absent"):
        assert "E_UNAVAILABLE" in peer.call("metadata", *command).stderr
    peer.run("metadata", "put", "kept", "own")
    assert peer.run("metadata", "get", "kept") == "own"

    hub.up()
    wait_for("the write", lambda: hub.call("metadata", "get", "kept").stdout == "own")
    for node in hub, peer:
        wait_for("the sync", lambda: "E_UNKNOWN_KEY" in node.call("metadata", "get", "deleted").stderr)
    hub.stop()
    peer.stop()
    peer.up()
    assert [row["key"] for row in json.loads(peer.run("metadata", "ls", "--json"))["keys"]] == ["kept"]


def test_wait_synced_reports_a_slow_clock(api, ginnel, skew_library, workdir):
    hub = start_hub(ginnel, workdir)
    peer = start_peer(ginnel, workdir, "peer", hub.invite(1))
    peer.stop()
    hub.stop()
    # The hub moves ahead instead, so that the certificates are older than the peer's clock.
    with open(f"{workdir}/skew", "w", encoding="ascii") as file:
        file.write("600")
    hub.environment = {"LD_PRELOAD": skew_library, "GINNEL_SKEW": f"{workdir}/skew"}
    hub.up()
    hub.run("metadata", "put", "recent", "v")
    peer.up()
    with api.Node.attach(peer.dir) as client, pytest.raises(api.GinnelError) as caught:
        client.metadata.wait_synced(TIMEOUT)
    assert caught.value.name == "E_CLOCK"
