"""Attacks on `ginnel gossip` by an unauthenticated sender.

The member must count the drops, stay responsive, and keep its memory use and log size bounded.
"""
import contextlib
import multiprocessing
import os
import re
import select
import socket
import subprocess
import threading
import time
import urllib.request

import pytest

from support import SANITIZED
from support.memberlist_wire import (ALIVE, COMPRESS, DEAD, ENCRYPT, LABEL, PING, SUSPECT, USER, compound, compressed,
                                     message, node, push_pull)
from support.polling import wait_for, wait_until
from support.ports import free_port
from support.process_stats import ProcessStats

MAX_GROWTH_KIB = 8 << 10    # allows for buffers that stay at their peak size
MAX_PING_SECONDS = 0.5    # of the victim's CPU time
MAX_LOG_BYTES = 32 << 10
BURST = 64  # small datagrams that fit in a default socket buffer


class Member:
    def __init__(self, program, workdir, name, *args):
        self.program = program
        self.name, self.port, self.http = name, free_port(), free_port()
        self.dir = os.path.join(workdir, name)
        self.log = open(self.dir + ".log", "w+b")
        self.process = subprocess.Popen(
            [self.program, "gossip", "--bind", f"127.0.0.1:{self.port}", "--dir", self.dir, "--name",
             name, "--json", "--http", f"127.0.0.1:{self.http}", *args],
            stdout=subprocess.PIPE, stderr=self.log)
        assert b'"ready"' in self.process.stdout.readline(), f"{name} is not ready"
        threading.Thread(target=lambda: [None for _ in self.process.stdout], daemon=True).start()

    def cli(self, *args):
        return subprocess.run([self.program, *args, "--dir", self.dir], capture_output=True, text=True,
                              timeout=30)

    def dropped(self):
        text = urllib.request.urlopen(f"http://127.0.0.1:{self.http}/metrics", timeout=10).read()
        found = re.findall(r'dropped_total{why="(.*)"} (\d+)', text.decode())
        return {reason: int(count) for reason, count in found}

    def rss_kib(self):
        with open(f"/proc/{self.process.pid}/status") as status:
            return int(re.search(r"RssAnon:\s+(\d+)", status.read()).group(1))


def ping(victim):
    """Returns the CPU seconds that the victim uses before it responds. An attack may displace a request."""
    used = 0.0
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        for _ in range(25):  # in total, less than the timeout of a stream that might block the victim
            sock.sendto(message(PING, SeqNo=1, Node="victim"), ("127.0.0.1", victim.port))
            used += ProcessStats(victim.process.pid).cpu_until_readable(sock, 0.2)
            if select.select([sock], [], [], 0)[0]:
                return used
    raise AssertionError("a ping timed out")


class Pinger:
    """Continuously pings the victim over UDP and records the worst result.

    Runs in a separate process, because a thread would contend with the attack for the GIL.
    """

    def __init__(self, victim):
        self.out, out = multiprocessing.Pipe(duplex=False)
        self.stopping = multiprocessing.Event()
        self.process = multiprocessing.Process(target=self.run, args=(victim, out), daemon=True)
        self.process.start()

    def run(self, victim, out):
        worst, count = 0.0, 0
        while not self.stopping.wait(0.02):
            worst = max(worst, ping(victim))
            count += 1
        out.send((worst, count))

    def stop(self):
        """Returns (worst CPU seconds, number of pings)."""
        self.stopping.set()
        assert self.out.poll(15), "a ping timed out"
        result = self.out.recv()
        self.process.join()
        return result


def send_datagrams(victim, *payloads):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as out:
        for start in range(0, len(payloads), BURST):
            for payload in payloads[start:start + BURST]:
                out.sendto(payload, ("127.0.0.1", victim.port))
            ping(victim)  # waits until it has read them


def send_stream(victim, data):
    """Sends `data` over TCP and returns the response, or b"" if the connection is reset."""
    with socket.create_connection(("127.0.0.1", victim.port), timeout=20) as sock:
        try:
            sock.sendall(data)
            sock.shutdown(socket.SHUT_WR)
            return sock.recv(1 << 20)
        except (ConnectionError, BrokenPipeError):
            return b""


def short_vsn(victim):
    send_stream(victim, push_pull([node("short", 9, vsn=b"\x01\x05\x02")]))
    send_datagrams(victim, message(ALIVE, Incarnation=1, Node="shorter", Addr=b"\x7f\0\0\1", Port=9, Meta=b"",
                                   Vsn=b"\x01\x05\x02"))


def compression_bomb(victim):
    send_datagrams(victim, *[compressed(b"\0" * (8 << 20))] * 3)
    send_stream(victim, compressed(bytes([USER]) + b"\0" * (41 << 20)))


def nested(victim):
    inner = message(PING, SeqNo=1, Node="victim")
    for _ in range(6):
        inner = compressed(inner)
    send_datagrams(victim, inner)
    inner = message(PING, SeqNo=1, Node="victim")
    for _ in range(200):
        inner = compound([inner])
    send_datagrams(victim, inner)


def wrong_label(victim):
    send_datagrams(victim, bytes([LABEL, 3]) + b"red" + message(PING, SeqNo=1, Node="victim"))
    response = send_stream(victim, bytes([LABEL, 3]) + b"red" + push_pull([]))
    assert b"ginnel: key or label mismatch" in response, response


def unexpected_cipher(victim):
    response = send_stream(victim, bytes([ENCRYPT, 0, 0, 0, 60]) + os.urandom(60))
    assert response, "expected an error response"


def replay(victim):
    old = [message(SUSPECT, Incarnation=0, Node="friend", From="x"),
           message(DEAD, Incarnation=0, Node="friend", From="friend"),
           message(DEAD, Incarnation=0, Node="friend", From="x"),
           message(ALIVE, Incarnation=0, Node="friend", Addr=b"\x7f\0\0\1", Port=9, Meta=b"old",
                   Vsn=b"\x01\x05\x02\0\0\0")]
    send_datagrams(victim, *old * 200, *[message(2, SeqNo=77, Payload=b"")] * 200)


def max_size_datagrams(victim):
    # 0xc1 is invalid in msgpack. A random byte could start a map, which would give a different error.
    send_datagrams(victim, bytes([USER]) + b"x" * 65506, bytes([COMPRESS, 0xc1]) + os.urandom(65505),
                   bytes([7, 255]) + os.urandom(65505))


def million_nodes(victim):
    entry = node("a", 9)
    send_stream(victim, push_pull([], count=1_000_000) + entry * 1_000_000)
    send_stream(victim, push_pull([], count=4_000_000_000 % (1 << 32)))
    send_stream(victim, push_pull([], count=1, user_state=2_000_000_000))


def half_open_and_slow(victim):
    """A new member can join while 200 connections are idle or send one byte per second."""
    connections = [socket.create_connection(("127.0.0.1", victim.port)) for _ in range(200)]
    request = push_pull([node("slow", 9)])
    for sock in connections[:100]:
        sock.send(request[:1])
    newcomer = Member(victim.program, os.path.dirname(victim.dir), "newcomer", "--join", f"127.0.0.1:{victim.port}")
    result = newcomer.cli("wait", "--for", "members=3", "--timeout", "8")  # the streams time out after 10 s
    assert result.returncode == 0, result.stderr
    newcomer.cli("leave")
    newcomer.process.wait(30)
    for byte in request[1:20]:
        if select.select(connections[:1], [], [], 1)[0]:
            break
        for sock in connections[:100]:
            with contextlib.suppress(ConnectionError):
                sock.send(bytes([byte]))
    else:
        raise AssertionError("a slow stream must time out even though it makes progress")
    with contextlib.suppress(ConnectionResetError):
        assert connections[0].recv(100) == b"", "a slow stream must be closed"
    for sock in connections:
        sock.close()


# Each attack with its expected drop reasons. Attacks without any are handled without a drop.
ATTACKS = [(short_vsn, []), (compression_bomb, ["too large"]), (nested, ["nested"]),
           (wrong_label, ["wrong label"]), (unexpected_cipher, ["encrypted"]),
           (replay, ["unmatched"]), (max_size_datagrams, ["malformed"]), (million_nodes, ["too large"]),
           (half_open_and_slow, [])]


@pytest.fixture(scope="module")
def victim(ginnel, module_workdir):
    """The member under attack. Teardown checks the cumulative effect of the attacks."""
    victim = Member(ginnel, module_workdir, "victim", "--app", "none")
    Member(ginnel, module_workdir, "friend", "--app", "none", "--join", f"127.0.0.1:{victim.port}")
    assert victim.cli("wait", "--for", "members=2", "--timeout", "10").returncode == 0
    for attack, _ in ATTACKS[:-1]:
        attack(victim)  # warm up the buffers
    time.sleep(0.5)
    baseline = victim.rss_kib()
    yield victim
    assert SANITIZED or wait_until(lambda: victim.rss_kib() - baseline < MAX_GROWTH_KIB, 10), \
        f"RSS grew from {baseline} to {victim.rss_kib()} KiB"
    size = os.fstat(victim.log.fileno()).st_size
    assert size < MAX_LOG_BYTES, f"the log grew to {size} bytes"
    assert victim.cli("wait", "--for", "members=2", "--timeout", "40").returncode == 0, \
        "the legitimate member was lost"


@pytest.mark.parametrize("attack, counters", ATTACKS, ids=[attack.__name__ for attack, _ in ATTACKS])
def test_attack(victim, attack, counters):
    before = victim.dropped()
    pinger = Pinger(victim)
    start = time.monotonic()
    try:
        attack(victim)
        for reason in counters:
            wait_for(f"a drop is counted as {reason}", lambda: any(
                reason in name and count > before[name] for name, count in victim.dropped().items()))
        time.sleep(0.3)  # let the pings cover the cleanup too
    finally:
        worst, count = pinger.stop()
    after = victim.dropped()
    increases = {reason: after[reason] - before[reason] for reason in after if after[reason] != before[reason]}
    print(f"  {attack.__name__}: {time.monotonic() - start:.1f} s, {count} pings, worst "
          f"{1000 * worst:.0f} ms, rss {victim.rss_kib()} KiB, counted {increases}", flush=True)
    assert worst < MAX_PING_SECONDS, f"{attack.__name__}: a ping took {worst} s"
    assert victim.process.poll() is None, "the victim exited"
