"""Black-box scenarios that run on hashicorp/memberlist, on Ginnel's Memberlist, and on a mix of both.

Where the two differ, a scenario states both outcomes, and docs/features.md lists the difference.

Each member is a process that takes its options as a JSON argument, and reads calls as JSON arrays. It
prints its events, and a "result" or "error" for its start and for each call. Its log goes to standard error.
"""
import itertools
import json
import os
import queue
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

from support.polling import wait_for

pytestmark = [pytest.mark.root, pytest.mark.requires("ip", "nft", "go")]
HERE = Path(__file__).parent
GO_PATH = "/usr/share/gocode"  # of Debian's golang-github-hashicorp-memberlist-dev
# How long something must not happen. Ginnel's members redial every 0.2 s here.
QUIET_SECONDS = 2
unmixed = pytest.mark.parametrize("start", ["go", "ginnel"], indirect=True)


class CallFailed(Exception):
    pass


class Member:
    def __init__(self, kind, command, environment, log, options):
        self.kind, self.log, self.host = kind, log, options["host"]
        self.events, self.results = [], queue.Queue()
        with log.open("a") as errors:
            self.process = subprocess.Popen([*command, json.dumps(options)], env=environment, text=True, bufsize=1,
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
        threading.Thread(target=self.read, daemon=True).start()
        self.result()

    def read(self):
        for fields in map(json.loads, self.process.stdout):
            (self.results.put if fields[0] in ("result", "error") else self.events.append)(tuple(fields))
        self.results.put(("error", "the process has ended"))

    def result(self):
        kind, value = self.results.get(timeout=60)
        if kind == "error":
            raise CallFailed(value)
        return value

    def call(self, *call):
        print(json.dumps(call), file=self.process.stdin)
        return self.result()

    def names(self):
        return "".join(sorted(self.call("members")))

    def wait_event(self, *event):
        wait_for(f"{event} at {self.host}", lambda: event in self.events)

    def wait_log(self, **texts):
        wait_for(f"{texts} in the log", lambda: texts[self.kind] in self.log.read_text())

    def kill(self):
        self.process.kill()
        self.process.wait()


@pytest.fixture(scope="module")
def commands(build_dir):
    if not os.path.isdir(f"{GO_PATH}/src/github.com/hashicorp/memberlist"):
        pytest.skip("needs golang-github-hashicorp-memberlist-dev")
    program = build_dir / "tests/memberlist_member_go"
    subprocess.run(["go", "build", "-o", program, HERE / "memberlist_member.go"], check=True, env=os.environ | {
        "GO111MODULE": "off", "GOPATH": GO_PATH, "GOCACHE": str(build_dir / "go-cache"), "CGO_ENABLED": "0"})
    return {"go": [program], "ginnel": [sys.executable, HERE / "memberlist_member.py"]}


@pytest.fixture(params=["go", "ginnel", "mixed"])
def start(request, commands, artifact, workdir, private_network, exit_stack):
    """Starts the member "a", "b", ... at 127.0.0.1, 127.0.0.2, ... In a mix, every second one is Ginnel's."""
    kinds = itertools.cycle(["go", "ginnel"] if request.param == "mixed" else [request.param])

    def start(name, host=None, join=None, **options):
        kind = next(kinds)
        options |= {"name": name, "host": host or f"127.0.0.{ord(name) - ord('a') + 1}"}
        member = Member(kind, commands[kind], os.environ | {"PYTHONPATH": artifact("python")},
                        Path(workdir, f"{name}.log"), options)
        exit_stack.callback(member.kill)
        assert join is None or member.call("join", join.host) == 1
        return member
    return start


def converge(names, *members):
    wait_for(f"all see {names}", lambda: all(member.names() == names for member in members))


def start_pair(start):
    a = start("a")
    b = start("b", join=a)
    converge("ab", a, b)
    return a, b


def test_join_returns_with_the_members_and_their_state(start):
    a = start("a", state="of a")
    b = start("b", state="of b")
    assert b.call("join", "127.0.0.99", a.host) == 1
    assert {("join", "a"), ("state", "of a", True)} <= set(b.events) and b.names() == "ab"
    a.wait_event("state", "of b", True)
    with pytest.raises(CallFailed):
        b.call("join", "127.0.0.99")


def test_join_tries_all_addresses_of_a_name(start, workdir, private_mounts):
    a, b, c = start("a"), start("b"), start("c")
    Path(workdir, "hosts").write_text("".join(f"{host} seeds\n" for host in ("127.0.0.99", a.host, c.host)))
    subprocess.run(["mount", "--bind", f"{workdir}/hosts", "/etc/hosts"], check=True)
    d = start("d")
    assert d.call("join", "seeds") == 2
    assert d.names() == "acd" and b.names() == "b"


def test_events_include_the_local_member(start):
    a, b = start_pair(start)
    b.call("update_node", "new")
    a.wait_event("update", "b", "new")
    b.call("leave")
    a.wait_event("leave", "b")
    assert a.events == [("join", "a"), ("join", "b"), ("update", "b", "new"), ("leave", "b")]
    assert b.events == [("join", "b"), ("join", "a"), ("update", "b", "new"), ("leave", "b")]
    assert a.names() == b.names() == "a"


def test_messages(start):
    a, b = start_pair(start)
    for sender, name, receiver in ((a, "b", b), (b, "a", a)):
        sender.call("send_best_effort", name, "datagram")
        sender.call("send_reliable", name, "stream")
        sender.call("broadcast", f"for {name}")
        for text in ("datagram", "stream", f"for {name}"):
            receiver.wait_event("message", text)
        assert {event[1] for event in receiver.events if event[0] == "message"} == {"datagram", "stream", f"for {name}"}


def test_crash_and_restart(start):
    a, b = start_pair(start)
    b.kill()
    a.wait_event("leave", "b")
    converge("ab", a, start("b", join=a))


def test_shutdown_releases_the_ports(start):
    start("a").call("shutdown")
    start("a")


@unmixed
def test_busy_application_stays_alive(start):
    a = start("a")
    b = start("b", join=a, delay=0.02)
    converge("ab", a, b)
    for number in range(300):
        a.call("send_best_effort", "b", str(number))
    wait_for("all messages", lambda: sum(event[0] == "message" for event in b.events) == 300)
    assert [event for event in a.events + b.events if event[0] == "leave"] == []


@unmixed
def test_blocked_udp_is_logged(start):
    a, b = start_pair(start)
    subprocess.run(["nft", "add table inet test { chain in { type filter hook input priority 0; udp dport 7946 drop; }; }"],
                   check=True)
    a.wait_log(go="other probes failed", ginnel="over TCP but not over UDP")
    assert a.names() == b.names() == "ab"


def test_wrong_key_is_logged(start):
    a = start("a", key="k" * 16)
    with pytest.raises(CallFailed):
        start("b", key="x" * 16, join=a)
    a.wait_log(go="No installed keys could decrypt", ginnel="no matching key")
    start("c", key="k" * 16, join=a)


def test_merge_can_be_rejected(start):
    a, b = start("a", reject="b"), start("b", reject="a")
    with pytest.raises(CallFailed):
        b.call("join", a.host)
    assert (a.names(), b.names()) == ("a", "b")


@unmixed
def test_member_that_left_can_join_another_cluster(start):
    a, b = start_pair(start)
    b.call("leave")
    b.kill()
    converge("a", a)
    c = start("c")
    start("b", join=c)
    time.sleep(QUIET_SECONDS)
    assert (a.names(), c.names()) == ("a", "bc")


# ---- differences


@unmixed
@pytest.mark.parametrize("departure", ["failed", "seed left"])
def test_only_ginnel_finds_a_member_that_returns_without_joining(start, departure):
    a, b = start_pair(start)
    if departure == "seed left":
        a.call("leave")
    a.kill()
    converge("b", b)
    time.sleep(QUIET_SECONDS)  # until the gossip to the dead has ended
    a = start("a")
    if a.kind == "go":
        time.sleep(QUIET_SECONDS)
    converge({"go": "b", "ginnel": "ab"}[a.kind], b)


@unmixed
def test_only_ginnel_rejoins_after_leave(start):
    a, b = start_pair(start)
    b.call("leave")
    converge("a", a)
    b.call("join", a.host)
    if a.kind == "go":
        time.sleep(QUIET_SECONDS)
    converge({"go": "a", "ginnel": "ab"}[a.kind], a)


@unmixed
def test_only_ginnel_fails_a_join_under_a_taken_name(start):
    a, _ = start_pair(start)
    twin = start("b", host="127.0.0.9")
    if a.kind == "go":
        assert twin.call("join", a.host) == 1
    else:
        with pytest.raises(CallFailed, match="E_NAME_TAKEN"):
            twin.call("join", a.host)


@unmixed
def test_only_go_lists_members_after_shutdown(start):
    a = start("a")
    a.call("shutdown")
    assert a.names() == {"go": "a", "ginnel": ""}[a.kind]


@unmixed
def test_only_go_panics_on_oversized_metadata(start):
    a = start("a")
    with pytest.raises(CallFailed, match={"go": "the process has ended", "ginnel": "E_TOO_LARGE"}[a.kind]):
        a.call("update_node", "x" * 513)
