"""The `metadata` commands on three standalone gossip members."""
import functools
import json
import os
import subprocess
import time

import pytest

from support.polling import TIMEOUT, wait_until
from support.ports import free_port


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
    a.fails("E_UNKNOWN_KEY", 5, "metadata", "read")
    b.ok("metadata", "publish", "hello")
    assert c.ok("metadata", "read", retry=True) == b"hello"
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
    a.ok("tags", "set", f"long={long}", "role=web")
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
    watch = subprocess.Popen([b.program, "metadata", "watch", "w/", "-n", "3", "--dir", b.dir],
                             stdout=subprocess.PIPE, text=True)
    first = watch.stdout.readline()
    a.ok("metadata", "put", "other", "-", stdin=b"ignored")
    a.ok("metadata", "put", "w/1", "two")
    second = watch.stdout.readline()
    a.ok("metadata", "del", "w/1")
    third = watch.stdout.readline()
    assert (first, second, third) == ("put w/1 one\n", "put w/1 two\n", "del w/1\n"), (first, second, third)
    assert watch.wait(20) == 0


def test_metadata_requires_the_ginnel_app(start_member):
    other = start_member("plain", "--app", "none")
    other.fails("E_WRONG_APP", 1, "metadata", "put", "k", "v")
    assert "--app ginnel" in other.call("metadata", "read").stderr.decode()
