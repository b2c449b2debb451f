#!/usr/bin/env python3
"""Compares Ginnel's messaging with ZeroMQ and NATS between two namespaces. Requires root.

Each system has a client process and one server process, or eight for fan-out. Each prints `ready`.
A client then reads lines of `COMMAND BYTES LIMIT` and answers each with a number:

  send, publish  deliveries per second over LIMIT seconds, timed until every message was received
  request        the median round trip in seconds, over LIMIT seconds
  durable        like send, through an outbox under /var/tmp, timed until that is empty again
  stream, socket writes per second to a raw stream, or through dial and listen, timed until all were read

The systems take turns within each round, so that a change in the machine's load affects them all.
Waking an idle core dominates a round trip, so requests are measured on one core and on two. All processes of both
ends start on those cores, because some of them choose their number of threads at startup.
"""
import collections
import contextlib
import itertools
import os
import select
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parent.parent / "tests")]
import reporting  # noqa: E402
from support.netns import Namespace, call  # noqa: E402
from support.polling import wait_for  # noqa: E402

CLIENT_ADDRESS, SERVER_ADDRESS = "192.0.2.1", "192.0.2.2"
STEP_SECONDS = 90
SYSTEMS = {"embedded": "Ginnel, embedded", "attached": "Ginnel, daemon client", "python": "Ginnel, Python",
           "zeromq": "ZeroMQ with CURVE", "pyzmq": "pyzmq with CURVE", "zeromq-plain": "ZeroMQ, unencrypted",
           "nats": "NATS, unencrypted"}
FANOUT_SYSTEMS, FANOUT = ("embedded", "zeromq", "zeromq-plain", "nats"), 8
Test = collections.namedtuple("Test", "title command size scale systems cores", defaults=[SYSTEMS, None])
TESTS = {"64": Test("64 B, k msg/s", "send", 64, 1e-3),
         "1k": Test("1 KiB, k msg/s", "send", 1024, 1e-3),
         "64k": Test("64 KiB, MB/s", "send", 65536, 65536e-6),
         "request-1": Test("Median request on one core, µs", "request", 64, 1e6, cores=1),
         "request-2": Test("Median request on two cores, µs", "request", 64, 1e6, cores=2),
         "fanout": Test("64 B to 8 peers, k deliveries/s", "publish", 64, 1e-3, FANOUT_SYSTEMS),
         "durable": Test("Durable 256 B, k msg/s", "durable", 256, 1e-3, ("embedded", "attached")),
         "stream": Test("Stream, MB/s", "stream", 65536, 65536e-6, ("embedded", "attached")),
         "socket": Test("Socket, MB/s", "socket", 65536, 65536e-6, ("embedded", "attached"))}
SOCKET_TARGET = 0.7  # of the same system's raw stream
# (system, rival): the minimum ratio for each test.
TARGETS = {("embedded", "zeromq"): {"64": 2, "1k": 1.4, "64k": 0.8, "fanout": 1.5},
           ("embedded", "nats"): {},
           ("attached", "zeromq"): {"64": 0.4, "1k": 0.4, "64k": 0.4},
           ("attached", "nats"): {},
           ("python", "pyzmq"): {"64": 0.5, "1k": 0.5, "64k": 0.5}}
SHORT_NAMES = {"embedded": "Embedded", "attached": "Client", "python": "Python", "zeromq": "ZeroMQ with CURVE",
               "pyzmq": "pyzmq", "nats": "NATS"}
PLOTTED = {"embedded": "Ginnel", "zeromq": "ZeroMQ\n(CURVE)", "zeromq-plain": "ZeroMQ\n(unencrypted)",
           "nats": "NATS\n(unencrypted)"}


def read_line(process):
    if not select.select([process.stdout], [], [], STEP_SECONDS)[0] or not (line := process.stdout.readline()):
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
        """Starts `count` servers, and returns their client."""
        if system == "nats":
            config = self.workdir / "nats.conf"
            config.write_text("max_pending: 1GB\n")  # the server disconnects subscribers that exceed it
            self._spawn(self.servers, "nats-server", "-c", config, stderr=subprocess.DEVNULL)
        for index in range(count):
            self._endpoint(self.servers, system, "server", index)
        return self._endpoint(self.clients, system, "client", count)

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
            program = ["env", f"PYTHONPATH={reporting.ROOT}/python", f"GINNEL_LIBRARY={self.build}/lib/libginnel.so",
                       sys.executable, HERE / "endpoint.py"]
        process = self._spawn(ns, *program, system, target, role, number, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        read_line(process)
        return process


def measure(names, options):
    """Runs the tests in a new testbed, and returns one value per round for each (system, test)."""
    samples = {}
    with contextlib.ExitStack() as stack:
        testbed = Testbed(options.build, stack)
        clients = {system: testbed.start(system, FANOUT if "fanout" in names and system in FANOUT_SYSTEMS else 1)
                   for system in options.systems}
        for turn, name in itertools.product(range(options.rounds), names):
            test = TESTS[name]
            for system in reporting.rotated(options.systems, turn):
                if system in test.systems:
                    print(test.command, test.size, options.seconds, file=clients[system].stdin, flush=True)
                    samples.setdefault((system, name), []).append(float(read_line(clients[system])) * test.scale)
    return samples


def ratio_cell(samples, system, rival, test):
    if (system, test) not in samples or (rival, test) not in samples:
        return ""
    ratio = reporting.ratio(samples[system, test], samples[rival, test])
    target = TARGETS[system, rival].get(test, ratio)
    return f"{ratio:.2f}" if ratio >= target else f"{ratio:.2f} (**target {target}**)"


def socket_row(samples, system, tests):
    ratio = reporting.ratio(samples[system, "socket"], samples[system, "stream"])
    cell = f"{ratio:.2f}" if ratio >= SOCKET_TARGET else f"{ratio:.2f} (**target {SOCKET_TARGET}**)"
    return [f"{SHORT_NAMES[system]}, socket/stream", *(cell if test == "socket" else "" for test in tests)]


def report(samples, options):
    medians = {key: statistics.median(values) for key, values in samples.items()}
    tests = options.tests
    rows = [[SYSTEMS[system], *(reporting.spread(samples[system, test]) if (system, test) in samples else "" for test in tests)]
            for system in options.systems]
    rows += [[f"{SHORT_NAMES[system]}/{SHORT_NAMES[rival]}", *(ratio_cell(samples, system, rival, test) for test in tests)]
             for system, rival in TARGETS]
    rows += [socket_row(samples, system, tests) for system in options.systems
             if (system, "socket") in samples and (system, "stream") in samples]
    header = [f"{options.rounds} rounds of {options.seconds} s", *(TESTS[test].title for test in tests)]
    plotted = {test: {label: medians.get((system, test)) for system, label in PLOTTED.items()} for test in tests}
    reporting.save(options, reporting.table(header, rows), plotted=plotted)


def main():
    parser = reporting.argument_parser(__doc__)
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    parser.add_argument("--tests", nargs="+", choices=TESTS, default=list(TESTS))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=1)
    options = reporting.parse_options(parser, rounds=1, seconds=0.05)
    cores, samples = sorted(os.sched_getaffinity(0)), {}
    if len(cores) < 2 and "request-2" in options.tests:
        parser.error("request-2 needs two cores")
    for count in dict.fromkeys(TESTS[name].cores for name in options.tests):
        os.sched_setaffinity(0, cores[:count])
        samples |= measure([name for name in options.tests if TESTS[name].cores == count], options)
    report(samples, options)


if __name__ == "__main__":
    main()
