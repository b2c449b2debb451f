#!/usr/bin/env python3
"""Compares Ginnel's messaging with ZeroMQ (CURVE) and NATS between two namespaces. Requires root.

Each system has a client process and one server process, or eight for fan-out. Each prints `ready`.
A client then reads lines of `COMMAND BYTES LIMIT` and answers each with a number:

  send, publish  deliveries per second over LIMIT seconds, timed until every message was received
  request        the median round trip in seconds, over LIMIT seconds
  durable        like send, through an outbox under /var/tmp, timed until that is empty again
  slow           like send, for LIMIT messages to a slow handler

The systems take turns within each round, so that a change in the machine's load affects them all.
"""
import argparse
import collections
import contextlib
import os
import select
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parent.parent / "tests")]
import reporting  # noqa: E402
from support.netns import Namespace, call  # noqa: E402
from support.polling import wait_for  # noqa: E402

CLIENT_ADDRESS, SERVER_ADDRESS = "192.0.2.1", "192.0.2.2"
STEP_SECONDS = 90
SYSTEMS = {"embedded": "Ginnel, embedded", "attached": "Ginnel, daemon client", "python": "Ginnel, Python",
           "zeromq": "ZeroMQ with CURVE", "pyzmq": "pyzmq with CURVE", "nats": "NATS, unencrypted"}
FANOUT_SYSTEMS, FANOUT = ("embedded", "zeromq", "nats"), 8
Test = collections.namedtuple("Test", "title command size scale systems", defaults=[SYSTEMS])
TESTS = {"64": Test("64 B, k msg/s", "send", 64, 1e-3),
         "1k": Test("1 KiB, k msg/s", "send", 1024, 1e-3),
         "64k": Test("64 KiB, MB/s", "send", 65536, 65536e-6),
         "request": Test("Median request, µs", "request", 64, 1e6),
         "fanout": Test("64 B to 8 peers, k deliveries/s", "publish", 64, 1e-3, FANOUT_SYSTEMS),
         "durable": Test("Durable 256 B, k msg/s", "durable", 256, 1e-3, ("embedded", "attached"))}
DURABLE_TARGET = 20  # k msg/s
# (system, baseline): the minimum ratio for each test, or the maximum for requests.
TARGETS = {("embedded", "zeromq"): {"64": 2, "1k": 1.4, "64k": 0.8, "fanout": 1.5},
           ("embedded", "nats"): {"request": 1},
           ("attached", "zeromq"): {"64": 0.4, "1k": 0.4, "64k": 0.4},
           ("attached", "nats"): {"request": 2},
           ("python", "pyzmq"): {"64": 0.5, "1k": 0.5, "64k": 0.5, "request": 2}}


def has_output(process, seconds):
    return bool(select.select([process.stdout], [], [], seconds)[0])


def read_line(process):
    if not has_output(process, STEP_SECONDS) or not (line := process.stdout.readline()):
        sys.exit(f"no response from {' '.join(process.args)}")
    return line


class Testbed:
    """Two namespaces joined by veth. The hub and the NATS server run beside the servers."""

    def __init__(self, build, stack):
        self.build, self.stack = build, stack
        # /tmp may be in memory, where an outbox would sync for free.
        self.workdir = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="ginnel-bench-", dir="/var/tmp")))
        self.clients, self.servers = (Namespace(f"gbm{os.getpid()}-{side}") for side in "cs")
        for ns in (self.clients, self.servers):
            call("ip", "netns", "add", ns.name)
            stack.callback(call, "ip", "netns", "delete", ns.name)
        self.clients.ip([f"link add wan type veth peer name wan netns {self.servers.name}"])
        for ns, address in ((self.clients, CLIENT_ADDRESS), (self.servers, SERVER_ADDRESS)):
            ns.ip([f"address add {address}/24 dev wan", "link set wan up", "link set lo up"])
        self.servers.run(*self._ginnel("hub", "init", "--hub", "--name", "hub", "--public", f"{SERVER_ADDRESS}:7700"))
        self.servers.run(*self._ginnel("hub", "config", "set", "tun.enable", "no"))
        self._start_daemon(self.servers, "hub")
        self.token = call(*self._ginnel("hub", "invite", "--uses", "100"))

    def start(self, system, count):
        """Returns the client and the first of `count` servers."""
        if system == "nats":
            config = self.workdir / "nats.conf"
            config.write_text("max_pending: 1GB\n")  # the server disconnects subscribers that exceed it
            self._spawn(self.servers, "/usr/sbin/nats-server", "-c", config, stderr=subprocess.DEVNULL)
        servers = [self._endpoint(self.servers, system, "server", index) for index in range(count)]
        return self._endpoint(self.clients, system, "client", count), servers[0]

    def _ginnel(self, name, *arguments):
        return str(self.build / "ginnel"), "--dir", str(self.workdir / name), *arguments

    def _spawn(self, ns, *command, **options):
        process = self.stack.enter_context(subprocess.Popen(ns.command(*map(str, command)), text=True, **options))
        self.stack.callback(process.kill)
        return process

    def _start_daemon(self, ns, name):
        self._spawn(ns, *self._ginnel(name, "up", "--foreground"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for(f"{name} starts", lambda: call(*self._ginnel(name, "status"), check=False))

    def _endpoint(self, ns, system, role, number):
        name, target = f"{system}-{number}", SERVER_ADDRESS
        if system in ("embedded", "attached", "python"):
            ns.run(*self._ginnel(name, "join", "--token-file", "-", "--name", name, "--no-tun"), text=self.token)
            target = self.workdir / name
        if system == "attached":
            self._start_daemon(ns, name)
        program = [self.build / "bench/messaging_bench"]
        if system in ("python", "pyzmq"):
            program = ["env", f"PYTHONPATH={reporting.ROOT}/python", f"GINNEL_LIBRARY={self.build}/lib/libginnel.so.2",
                       sys.executable, HERE / "endpoint.py"]
        process = self._spawn(ns, *program, system, target, role, number, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        read_line(process)
        return process


def resident_mib(process):
    return int(Path(f"/proc/{process.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 2**20


def slow_consumer(client, server, messages):
    print("slow", 64, messages, file=client.stdin, flush=True)
    samples, deadline = [], time.monotonic() + STEP_SECONDS
    while not samples or not has_output(client, 0.1) and time.monotonic() < deadline:
        samples.append((resident_mib(client), resident_mib(server)))
    rate = float(read_line(client))
    sender, receiver = (f"{max(series[:len(series) // 4 + 1]):.1f} and {max(series):.1f} MiB" for series in zip(*samples))
    return (f"A slow handler consumed {messages:,} messages at {rate:,.0f} per second. Peak resident memory in the first\n"
            f"quarter and in the whole run was {sender} for the sender, and {receiver} for the receiver.")


def measure(clients, tests, rounds, seconds):
    """Returns the median for each (system, test)."""
    samples = collections.defaultdict(list)
    for name in tests * rounds:
        test = TESTS[name]
        for system, client in clients.items():
            if system in test.systems:
                print(test.command, test.size, seconds, file=client.stdin, flush=True)
                samples[system, name].append(float(read_line(client)) * test.scale)
                print(f"{system}: {test.title}: {samples[system, name][-1]:,.0f}", file=sys.stderr)
    return {key: statistics.median(values) for key, values in samples.items()}


def target_rows(results):
    for (system, baseline), targets in TARGETS.items():
        for test, target in targets.items():
            if (system, test) in results and (baseline, test) in results:
                ratio = results[system, test] / results[baseline, test]
                sign, met = ("≤", ratio <= target) if test == "request" else ("≥", ratio >= target)
                yield [f"{system} / {baseline}", test, f"{ratio:.2f}", f"{sign} {target}", "yes" if met else "no"]
    for (system, test), rate in results.items():
        if test == "durable":
            yield [f"{system} / {DURABLE_TARGET} k msg/s", test, f"{rate / DURABLE_TARGET:.2f}", "≥ 1",
                   "yes" if rate >= DURABLE_TARGET else "no"]


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=reporting.ROOT / "build/bench")
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    parser.add_argument("--tests", nargs="+", choices=[*TESTS, "memory"], default=[*TESTS, "memory"])
    parser.add_argument("--quick", action="store_true", help="one short round, and 10^5 messages instead of 10^7")
    parser.add_argument("--write", action="store_true", help="update docs/benchmarks.md")
    return parser.parse_args()


def main(options):
    rounds, seconds, messages = (1, 0.3, 10**5) if options.quick else (3, 1, 10**7)
    tests, memory = [test for test in options.tests if test in TESTS], []
    with contextlib.ExitStack() as stack:
        testbed = Testbed(options.build.resolve(), stack)
        pairs = {system: testbed.start(system, FANOUT if "fanout" in tests and system in FANOUT_SYSTEMS else 1)
                 for system in options.systems}
        # This comes first, because memory that other tests have freed could hide growth.
        if "memory" in options.tests and "embedded" in pairs:
            memory.append(slow_consumer(*pairs["embedded"], messages))
        results = measure({system: client for system, (client, _) in pairs.items()}, tests, rounds, seconds)
    rows = [[SYSTEMS[system], *(f"{results[system, test]:,.0f}" if (system, test) in results else "" for test in tests)]
            for system in options.systems]
    report = [f"Median of {rounds} × {seconds} s ({reporting.environment()}).",
              reporting.table(["Library", *(TESTS[test].title for test in tests)], rows), *memory]
    print(*report, reporting.table(["Systems", "Test", "Ratio", "Target", "Met"], target_rows(results)), sep="\n\n")
    if options.write:
        reporting.write_section("messaging", *report)


if __name__ == "__main__":
    main(parse_arguments())
