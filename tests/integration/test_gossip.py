"""The `ginnel gossip` CLI on loopback: events, commands, exit codes, keys and HTTP endpoints."""
import base64
import functools
import json
import os
import re
import resource
import signal
import socket
import subprocess
import threading
import time
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from support.polling import wait_for
from support.ports import free_port
from support.process_stats import ProcessStats


def run(ginnel, *args, stdin=None):
    result = subprocess.run([ginnel, *args], capture_output=True, text=True, input=stdin, timeout=60)
    return result.returncode, result.stdout, result.stderr


class Member:
    def __init__(self, program, workdir, name, *args, port=None, dir=None, bind=None):
        self.program = program
        self.name, self.port = name, port or free_port()
        self.address = bind or f"127.0.0.1:{self.port}"
        self.dir = dir or os.path.join(workdir, name)
        self.events = []
        self.log = Path(self.dir + ".log")
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [self.program, "gossip", "--bind", self.address, "--dir", self.dir, "--name", name, "--json",
                 "--preset", "local", *args],
                stdout=subprocess.PIPE, stderr=log, text=True)
        self.thread = threading.Thread(target=self.read, daemon=True)
        self.thread.start()

    def read(self):
        for line in self.process.stdout:
            self.events.append(json.loads(line))

    def find_events(self, event, **kwargs):
        return [e for e in self.events if e["event"] == event and
                all(e.get(k) == v for k, v in kwargs.items())]

    def wait_event(self, event, **kwargs):
        return wait_for(f"{self.name} emits {event} {kwargs}; so far: {[e['event'] for e in self.events]}",
                        lambda: self.find_events(event, **kwargs))[0]

    def cli(self, *args, stdin=None):
        return run(self.program, *args, "--dir", self.dir, stdin=stdin)

    def ok(self, *args, stdin=None):
        code, out, err = self.cli(*args, stdin=stdin)
        assert code == 0, f"{args}: exit {code}: {err}"
        return out

    def members(self):
        return {r["name"]: r for r in json.loads(self.ok("members", "--json"))["members"]}

    def expect_exit(self, code):
        actual = self.process.wait(30)
        self.thread.join(30)
        err = self.log.read_text()
        assert actual == code, f"{self.name} exited with {actual}, expected {code}: {err}"
        return err


@pytest.fixture
def start_member(ginnel, workdir):
    return functools.partial(Member, ginnel, workdir)


def test_events_and_commands(start_member, ginnel):
    a = start_member("a")
    ready = a.wait_event("ready")
    assert (a.events[0] == ready and ready["app"] == "none" and ready["bind"] == a.address and
            ready["advertise"] == a.address), f"the first line is {a.events[0]}"
    b = start_member("b", "--meta", "hello", "--join", f"127.0.0.1:{free_port()},{a.address}")
    joined = b.wait_event("joined")
    assert joined["via"] == a.address and joined["members"] == 2, f"joined: {joined}"
    a.ok("wait", "--for", "members=2", "--timeout", "20")
    code, _, err = a.cli("wait", "--for", "members=9", "--timeout", "0.2")
    assert code == 6 and "E_TIMEOUT" in err, f"wait: {code} {err}"
    row = a.members()["b"]
    assert (row["address"] == b.address and row["state"] == "alive" and row["tags"] == {} and
            base64.b64decode(row["meta"]) == b"hello" and row["vsn"] == [1, 5, 2, 0, 0, 0] and
            row["suspected_by"] == []), row
    assert a.wait_event("join")["member"].keys() == row.keys(), "events must carry the full member record"
    assert list(a.members()) == ["a", "b"], "members must be sorted by name"
    code, _, err = run(ginnel, "gossip", "--bind", "127.0.0.1:0", "--dir", a.dir, "--name", "x")
    assert code == 1 and "E_ALREADY_RUNNING" in err, err

    a.ok("msg", "b", "to b")
    a.ok("msg", "--udp", "b", "by datagram")
    a.ok("msg", "--all", "to all")
    a.ok("msg", "b", "-", stdin="two\nlines\n")
    for text in ("to b", "by datagram", "to all", "two\nlines\n"):
        b.wait_event("user", data=base64.b64encode(text.encode()).decode())
    assert a.cli("msg", "nobody", "x")[0] == 5
    code, _, err = a.cli("event", "deploy")
    assert code == 1 and "E_WRONG_APP" in err and "--app serf" in err, err

    b.ok("tags", "role=web", "zone=a")
    b.ok("tags", "--del", "zone")
    wait_for("tags arrive", lambda: a.members()["b"]["tags"] == {"role": "web"})
    code, _, err = b.cli("tags", "k=" + "x" * 600)
    assert code == 2 and "512" in err, f"too many tags: {code} {err}"
    b.ok("leave")
    b.expect_exit(0)
    assert b.events[-1]["event"] == "left", b.events[-1]
    a.wait_event("leave")
    code, _, err = b.cli("leave")
    assert code == 0 and "nothing to do" in err, err
    assert len(a.cli("events", "-n", "1")[1].splitlines()) == 1
    assert a.cli("wait", "--peer", "b")[0] == 2

    follower = subprocess.Popen([ginnel, "events", "-f", "--json", "--dir", a.dir],
                                stdout=subprocess.PIPE, text=True)
    assert json.loads(follower.stdout.readline())["event"] == "ready"
    a.process.send_signal(signal.SIGTERM)
    a.expect_exit(0)
    rest = [json.loads(line)["event"] for line in follower.stdout]
    assert rest[-1] == "left", rest
    assert follower.wait(30) == 3, "`events -f` must report that the member has stopped"


def test_serf_commands(start_member, workdir):
    a = start_member("a2", "--tag", "role=db")
    assert a.wait_event("ready")["app"] == "serf", "--tag must imply --app serf"
    b = start_member("b2", "--join", a.address)
    b.wait_event("joined")
    assert json.loads(b.ok("members", "--json"))["app"] == "serf", "a new member must adopt the cluster's app"
    b.ok("event", "deploy", "v1")
    for member in (a, b):
        event = member.wait_event("event", name="deploy")
        assert base64.b64decode(event["data"]) == b"v1" and event["ltime"] >= 1, f"{event}"
    out = b.ok("query", "up", "--timeout", "2", "--json").splitlines()
    assert {json.loads(l)["from"] for l in out[:-1]} >= {"b2"}, f"query: {out}"
    code, _, err = b.cli("query", "up", "--tag", "role=(")
    assert code != 0 and "the pattern for tag role is invalid" in err, err
    code, _, err = b.cli("query", "up", "--tag", "role=a{1000}")
    assert code != 0 and "tag filters exceed the limits" in err, err
    code, _, err = b.cli("msg", "a2", "x")
    assert code == 1 and "E_WRONG_APP" in err, err
    duplicate = start_member("b2", "--join", a.address, dir=os.path.join(workdir, "impostor"))
    err = duplicate.expect_exit(1)
    assert "E_NAME_TAKEN" in err and duplicate.find_events("conflict"), err
    a.wait_event("conflict", other=duplicate.address)
    assert a.members()["b2"]["address"] == b.address, "the original member must keep the name"
    wrong_app = start_member("none", "--app", "none", "--join", a.address)
    failed = wrong_app.wait_event("join_failed", code="E_WRONG_APP")
    assert failed["text"].count("[") >= 1, f"{failed}"
    wrong_app.process.send_signal(signal.SIGINT)
    wrong_app.expect_exit(0)
    b.process.kill()
    b.process.wait()
    a.wait_event("suspect", by="a2")
    a.wait_event("fail", by="a2")
    assert a.members()["b2"]["state"] == "failed"
    start_member("b2", "--join", a.address, port=b.port, dir=os.path.join(workdir, "again")).wait_event("joined")
    wait_for("the restarted member is alive", lambda: a.members()["b2"]["state"] == "alive")


def test_keys(start_member, ginnel, workdir):
    old, new = (base64.b64encode(bytes([n] * 16)).decode() for n in (1, 2))
    path = os.path.join(workdir, "keys")
    with open(path, "w") as out:
        out.write(old + "\n")
    os.chmod(path, 0o644)
    code, _, err = run(ginnel, "gossip", "--bind", "127.0.0.1:0", "--dir", path + ".d", "--key-file", path)
    assert code == 4 and "E_KEY_FILE_MODE" in err, err
    os.chmod(path, 0o600)
    a = start_member("k", "--app", "serf", "--key-file", path)
    a.wait_event("ready")
    a.ok("keyring", "--install", "-", stdin=new)
    a.ok("keyring", "--use", "-", stdin=new)
    keys = json.loads(a.ok("key", "ls", "--json"))["keys"]
    assert len(keys) == 2 and sum(key["primary"] for key in keys) == 1, keys
    code, out, _ = a.cli("keyring", "--remove", "-", stdin=new)
    assert code == 1 and "primary" in out, f"removing the primary: {code} {out}"
    a.ok("keyring", "--remove", "-", stdin=old)
    assert open(path).read() == new + "\n", "the key file must match the keyring"
    assert a.wait_event("key", op="rm")["fingerprint"]
    assert not any(new in json.dumps(e) for e in a.events), "an event contains the key"
    plain = start_member("p", "--join", a.address)
    plain.wait_event("join_failed", code="E_DENIED")
    once = start_member("o", "--join", f"127.0.0.1:{free_port()}", "--join-once")
    once.expect_exit(6)
    assert once.find_events("join_failed")[0]["code"] == "E_UNREACHABLE"


def test_http(start_member):
    port = free_port()
    a = start_member("h", "--http", f"127.0.0.1:{port}", "--tag", "x=y")
    a.wait_event("ready")

    def get(path, **kwargs):
        return urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=10, **kwargs)
    assert json.load(get("/members"))["members"][0]["name"] == "h", "GET /members"
    assert json.load(get("/meta"))["tags"] == {"x": "y"}, "GET /meta"
    metrics = get("/metrics")
    assert metrics.headers["Content-Type"].startswith("text/plain")
    assert 'ginnel_gossip_members{state="alive"} 1' in metrics.read().decode(), "GET /metrics"
    stream = get("/events")
    a.ok("event", "ping")
    assert json.loads(stream.readline())["event"] == "event", "GET /events"
    for path, kwargs in (("/members", {"data": b"x"}), ("/v1/leave", {})):
        try:
            get(path, **kwargs)
            raise AssertionError(f"{path} was not rejected")
        except urllib.error.HTTPError as error:
            assert error.code in (404, 405), f"{path}: {error.code}"


def test_file_descriptor_exhaustion(start_member):
    """A member that runs out of descriptors does not busy-loop, and accepts joins again afterwards."""
    a = start_member("fd")
    a.wait_event("ready")
    open_fds = len(os.listdir(f"/proc/{a.process.pid}/fd"))
    resource.prlimit(a.process.pid, resource.RLIMIT_NOFILE, (open_fds + 4, open_fds + 4))
    connections = [socket.create_connection(("127.0.0.1", a.port)) for _ in range(12)]
    time.sleep(0.3)
    assert ProcessStats(a.process.pid).cpu_usage(0.5) < 0.4
    for connection in connections:
        connection.close()
    b = start_member("fe", "--join", a.address)
    b.wait_event("joined")


def test_key_and_label_mismatches_are_logged(start_member, workdir):
    path = os.path.join(workdir, "fault-keys")
    key_files = {}
    for number in (3, 4):
        key_files[number] = f"{path}{number}"
        with open(key_files[number], "w") as out:
            out.write(base64.b64encode(bytes([number] * 32)).decode() + "\n")
        os.chmod(key_files[number], 0o600)
    a = start_member("la", "--key-file", key_files[3], "--label", "blue")
    a.wait_event("ready")
    key_a = json.loads(a.ok("key", "ls", "--json"))["keys"][0]["fingerprint"]
    other_key = start_member("lb", "--key-file", key_files[4], "--label", "blue", "--join", a.address)
    failed = other_key.wait_event("join_failed")
    key_b = json.loads(other_key.ok("key", "ls", "--json"))["keys"][0]["fingerprint"]
    assert failed["code"] in ("E_DENIED", "E_TIMEOUT", "E_UNREACHABLE"), f"{failed}"
    other_label = start_member("lc", "--key-file", key_files[3], "--label", "red", "--join", a.address)
    other_label.wait_event("join_failed")
    for member, text in ((a, f"no matching key; our keys: {key_a}"),
                         (a, 'wrong label; our label: "blue"'),
                         (other_key, f"no matching key; our keys: {key_b}"),
                         (other_label, "cannot decode the response")):
        wait_for(f"{member.name} logs {text}", lambda: text in member.log.read_text())
    logs = {}
    for member in (other_key, other_label, a):
        member.process.send_signal(signal.SIGTERM)
        logs[member] = member.expect_exit(0)
    # The joining member logs the keys and labels of both sides.
    outbound = [line for line in logs[other_key].splitlines() if "cannot decode the response" in line]
    assert outbound and key_a in outbound[0] and key_b in outbound[0] and a.address in outbound[0], \
        logs[other_key]
    assert len(outbound) <= 2, f"logged too often: {outbound}"
    outbound = [line for line in logs[other_label].splitlines() if "cannot decode the response" in line]
    assert outbound and '"red"' in outbound[0] and '"blue"' in outbound[0] and outbound[0].count(key_a) == 2, \
        logs[other_label]
    inbound = [line for line in logs[a].splitlines() if "cannot decode the request" in line]
    assert inbound and key_a in inbound[0] and "127.0.0.1:" in inbound[0], f"{logs[a]}"


def test_plain_text_output(start_member, ginnel, workdir):
    a = start_member("pa", "--tag", "role=db")
    a.wait_event("ready")
    address = f"127.0.0.1:{free_port()}"
    b = subprocess.Popen(
        [ginnel, "gossip", "--bind", address, "--dir", os.path.join(workdir, "pb"), "--name", "pb",
         "--preset", "local", "--join", a.address], stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL, text=True)
    lines = []
    while not lines or " joined " not in lines[-1]:
        lines.append(b.stdout.readline())
        assert lines[-1], f"exited early: {lines}"
    timestamp = r"\d\d:\d\d:\d\d\.\d{3} "
    for pattern in (f"ready pb on {address} as {address}, app none", f"join pa {a.address}",
                    f"joined via {a.address}, members 2"):
        assert any(re.fullmatch(timestamp + re.escape(pattern) + "\n", line) for line in lines), \
            f"no line {pattern} in {lines}"
    b.terminate()
    assert b.communicate(timeout=20)[0].endswith(" left\n") and b.returncode == 0


def test_signals(start_member):
    """The first signal starts a graceful leave; the second exits immediately."""
    a = start_member("sa", "--app", "serf")
    a.wait_event("ready")
    b = start_member("sb", "--app", "serf", "--join", a.address)
    b.wait_event("joined")
    # Both arrive before the leave can complete. They differ, because equal pending signals are merged.
    for signum in (signal.SIGSTOP, signal.SIGINT, signal.SIGTERM, signal.SIGCONT):
        b.process.send_signal(signum)
    b.expect_exit(130)
    a.process.send_signal(signal.SIGINT)
    a.expect_exit(0)


def test_busy_port(start_member, ginnel, workdir):
    a = start_member("ba")
    a.wait_event("ready")
    code, out, err = run(ginnel, "gossip", "--bind", a.address, "--dir", os.path.join(workdir, "bb"))
    assert code == 1 and out == "" and "E_PORT_BUSY" in err, err
    assert "--bind" in err and "node.listen" not in err, err
    code, _, err = run(ginnel, "gossip", "--bind", "192.0.2.1", "--insecure", "--dir", os.path.join(workdir, "bc"))
    assert code == 7 and "--bind" in err and "node.listen" not in err, err


def test_addresses(start_member):
    """An address with and without a port, IPv6 in brackets, and a list with spaces."""
    port = free_port()
    a = start_member("v6", "--advertise", "[::1]", bind=f"[::1]:{port}")
    ready = a.wait_event("ready")
    assert ready["advertise"] == f"[::1]:{port}", f"the port must default to that of --bind: {ready}"
    closed_port = free_port()
    b = start_member("v6b", "--join", f"127.0.0.1:{closed_port}, [::1]:{port}", bind=f"[::1]:{free_port()}")
    assert b.wait_event("joined")["via"] == f"[::1]:{port}"
    bare = start_member("v6c", "--join", "[::1]")
    failed = bare.wait_event("join_failed")
    assert failed["address"] == "[::1]" and "resolve" not in failed["text"], \
        f"an IPv6 literal must not be resolved: {failed}"


def test_seed_list_may_include_self(start_member):
    """All members share one --join list. The first to start retries until the others are up."""
    ports = [free_port() for _ in range(3)]
    seeds = ",".join(f"127.0.0.1:{port}" for port in ports)
    first = start_member("l0", "--join", seeds, port=ports[0])
    first.wait_event("join_failed")
    assert not first.find_events("joined"), "the member joined itself"
    others = [start_member(f"l{i}", "--join", seeds, port=ports[i]) for i in (1, 2)]
    for member in (first, *others):
        member.wait_event("joined")
        wait_for(f"{member.name} sees all", lambda m=member: len(m.members()) == 3)


def test_restart_at_new_address(start_member, workdir):
    """A crashed member immediately rejoins under the same name from a different address."""
    a = start_member("ma")
    a.wait_event("ready")
    b = start_member("mb", "--join", a.address)
    b.wait_event("joined")
    b.process.kill()
    b.process.wait()
    restarted = start_member("mb", "--join", a.address, dir=os.path.join(workdir, "mb-again"))
    restarted.wait_event("joined")
    wait_for("the address is updated", lambda: a.members()["mb"]["address"] == restarted.address)
    wait_for("the member is alive", lambda: a.members()["mb"]["state"] == "alive")
    assert restarted.process.poll() is None


def test_force_leave(start_member):
    a = start_member("a")
    b = start_member("b", "--join", a.address)
    a.wait_event("join")
    for name, code in (("b", "E_CONFLICT"), ("nobody", "E_UNKNOWN_PEER")):
        assert code in a.cli("members", "--force-leave", name)[2]
    b.process.kill()
    a.wait_event("fail")
    a.ok("members", "--force-leave", "b")
    assert a.members()["b"]["state"] == "left"


def start_saved_cluster(start_member):
    """Returns a seed and two members, each of which has saved the other two."""
    seed = start_member("seed")
    members = [seed] + [start_member(name, "--join", seed.address) for name in "ab"]
    for file in (Path(member.dir, "gossip.members") for member in members):
        wait_for(f"{file} is complete", lambda: file.exists() and file.read_text().count("member ") == 2)
    return members


@pytest.mark.parametrize("signum", [signal.SIGKILL, signal.SIGTERM])
def test_full_restart_without_the_seed(start_member, signum):
    seed, *members = start_saved_cluster(start_member)
    for member in (seed, *members):
        member.process.send_signal(signum)
        member.process.wait(30)
    for member in [start_member(old.name, "--join", seed.address, port=old.port) for old in members]:
        member.wait_event("join")
        assert member.members().keys() == {"a", "b"}


@pytest.mark.parametrize("how", ["leave", "other seed"])
def test_saved_members_are_not_carried_into_another_cluster(start_member, how):
    seed, a, _ = start_saved_cluster(start_member)
    a.ok("leave" if how == "leave" else "down")
    a.expect_exit(0)
    file = Path(a.dir, "gossip.members")
    assert ("member " in file.read_text()) == (how != "leave")
    a = start_member("a", "--join", f"127.0.0.1:{free_port()}", port=a.port)
    wait_for("the first save", lambda: file.read_text().startswith("seed ") and seed.address not in file.read_text())
    assert a.members().keys() == {"a"}


def test_usage(ginnel, workdir):
    for args in (["--tag", "k"], ["--tag", "k=v", "--meta", "x"], ["--meta", "x" * 513],
                 ["--app", "consul"], ["--preset", "fast"], ["--bind", "nowhere"],
                 ["--join", "a:b:c"], ["--join", "[fd09::1"], ["--advertise", "a b"]):
        code, out, err = run(ginnel, "gossip", "--dir", os.path.join(workdir, "u"), *args)
        assert code == 2 and out == "" and "E_USAGE" in err, f"{args}: {code} {err}"
