"""`ginnel gossip --transport tcp` in a network namespace that drops all UDP packets."""
import base64
import functools
import json
import os
import subprocess
import time

import pytest

from support.polling import wait_for, wait_until

pytestmark = [pytest.mark.root, pytest.mark.requires("ip", "nft")]

NO_UDP = """table inet no_udp {
  counter dropped {}
  chain out { type filter hook output priority 0; meta l4proto udp counter name dropped drop; }
}
"""


class Member:
    def __init__(self, program, workdir, name, port, *args):
        self.program = program
        self.name, self.dir = name, os.path.join(workdir, name)
        self.address = f"127.0.0.1:{port}"
        self.log = os.path.join(workdir, name + ".events")
        with open(self.log, "w") as out:
            self.process = subprocess.Popen(
                [self.program, "gossip", "--bind", self.address, "--dir", self.dir, "--name", name,
                 "--preset", "local", "--app", "ginnel", "--json", *args], stdout=out)
        wait_for(f"{name} is ready", lambda: self.find_events("ready"))

    def find_events(self, event, **fields):
        with open(self.log) as lines:
            events = [json.loads(line) for line in lines if line.endswith("\n")]
        return [e for e in events if e["event"] == event and
                all(e.get(k) == v for k, v in fields.items())]

    def received(self, text):
        return self.find_events("user", data=base64.b64encode(text.encode()).decode())

    def call(self, *args):
        return subprocess.run([self.program, *args, "--dir", self.dir], capture_output=True, text=True,
                              timeout=60)

    def ok(self, *args):
        result = self.call(*args)
        assert result.returncode == 0, f"{self.name} {args}: {result.returncode} {result.stderr}"
        return result.stdout

    def state(self, name):
        rows = json.loads(self.ok("members", "--json"))["members"]
        return next((r["state"] for r in rows if r["name"] == name), None)

    def sockets(self, kind):
        out = subprocess.run(["ss", "-Hanp", kind], capture_output=True, text=True, check=True)
        return [line for line in out.stdout.splitlines() if f"pid={self.process.pid}," in line]


def udp_dropped():
    out = subprocess.run(["nft", "-j", "list", "counter", "inet", "no_udp", "dropped"],
                         capture_output=True, text=True, check=True).stdout
    return next(o["counter"]["packets"] for o in json.loads(out)["nftables"] if "counter" in o)


def probes_succeed(*members):
    """Whether several rounds of probes raise no suspicion. A delayed process can spoil one such period."""
    before = [member.find_events("suspect") for member in members]
    time.sleep(5)
    return (before == [member.find_events("suspect") for member in members]
            and all(member.state(other.name) == "alive" for member in members for other in members))


@pytest.fixture
def start_member(ginnel, workdir):
    return functools.partial(Member, ginnel, workdir)


def test_gossip_without_udp(start_member, private_network):
    subprocess.run(["nft", "-f", "-"], input=NO_UDP, text=True, check=True)
    tcp = ("--transport", "tcp")
    a = start_member("a", 7001, *tcp)
    b = start_member("b", 7002, *tcp, "--join", a.address)
    c = start_member("c", 7003, *tcp, "--join", a.address)
    for member in (a, b, c):
        member.ok("wait", "--for", "members=3", "--timeout", "50")
        assert not member.sockets("-u"), f"{member.name} has a UDP socket"

    def broadcast_arrives(text):
        a.ok("msg", "--all", text)
        return wait_until(lambda: b.received(text) and c.received(text), 3)

    # A broadcast is sent twice and not forwarded, so one member may get both copies.
    assert any(broadcast_arrives(f"hello {attempt}") for attempt in range(8))
    a.ok("msg", "--udp", "c", "a datagram")
    wait_for("c receives the datagram", lambda: c.received("a datagram"))  # duplicates are allowed
    b.ok("metadata", "put", "color", "blue")
    for member in (a, c):
        wait_for(f"{member.name} has the value",
                 lambda m=member: m.call("metadata", "get", "color").stdout.strip() == "blue")
    wait_for("probes succeed", lambda: probes_succeed(a, b, c), 15)
    for member in (a, b, c):
        assert len(member.sockets("-t")) <= 1 + 2 * 2 * 2, "connections must be reused"

    c.process.kill()
    for member in (a, b):
        wait_for(f"{member.name} sees c failed", lambda m=member: m.state("c") == "failed")
    b.ok("leave")
    assert b.process.wait(20) == 0
    wait_for("a sees b left", lambda: a.state("b") == "left")
    assert udp_dropped() == 0, "a member sent UDP"

    # Control: members that use UDP do hit the drop rule.
    d = start_member("d", 7004)
    e = start_member("e", 7005, "--join", d.address)
    e.ok("wait", "--for", "members=2", "--timeout", "50")
    wait_for("UDP packets are dropped", udp_dropped)

    # A UDP member and a TCP-only member can join and probe each other over TCP.
    f = start_member("f", 7006, "--join", a.address)
    wait_for("f joined a", lambda: f.find_events("joined", via=a.address))
    wait_for("TCP probes succeed", lambda: probes_succeed(a, f), 15)
