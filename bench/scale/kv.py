#!/usr/bin/env python3
"""Measures the key-value store's commits on both backends against etcd's own, and its watch latency.

Run it in a new network namespace: unshare -n bench/scale/kv.py
"""
import contextlib
import http.client
import json
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent))
from reporting import argument_parser, parse_options, ratio, save, spread, table, verdict  # noqa: E402
from testbed import execute, prepare_host, start_hubs, start_worker  # noqa: E402

JOIN_BATCH = 10
VALUE_BYTES = 100  # as in kv_worker.cc
UPDATES = 20


def start_network(options, nodes, processes, stack, backend="SQLite"):
    """Returns the workers. Only the hub uses the disk."""
    disk, memory = (stack.enter_context(tempfile.TemporaryDirectory(prefix="kv-", dir=parent))
                    for parent in (options.dir, "/dev/shm"))
    settings = {"hub.etcd": '["http://127.0.0.1:2379"]'} if backend == "etcd" else {}
    hub, = start_hubs(f"{options.build}/ginnel", disk, stack, count=1, settings=settings)
    if backend == "etcd":
        hub.run("kv", "move", "etcd")
    token = hub.run("invite", "--uses", str(nodes)).strip()
    bounds = [nodes * index // processes for index in range(processes + 1)]
    workers = [start_worker([options.build / "kv_worker", memory, str(first), str(end - first)], token, stack)
               for first, end in zip(bounds, bounds[1:])]
    for text in (f"join {JOIN_BATCH}", "hubs 1", f"members {nodes + 1}"):
        execute(workers, text)
    return workers


class Etcd:
    """One member with default settings. h2load calls its native gRPC API at little cost in CPU time."""

    def __init__(self, parent, stack):
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="etcd-", dir=parent))
        process = stack.enter_context(subprocess.Popen(["etcd", "--data-dir", directory], stderr=subprocess.DEVNULL))
        stack.callback(process.kill)
        message = b"\x0a\x03key\x12" + bytes([VALUE_BYTES]) + bytes(VALUE_BYTES)  # etcdserverpb.PutRequest
        self.request = stack.enter_context(tempfile.NamedTemporaryFile(buffering=0))
        self.request.write(struct.pack(">BI", 0, len(message)) + message)
        for _ in range(300):
            with contextlib.suppress(OSError, KeyError):
                if self.status()["leader"]:
                    return
            time.sleep(0.1)
        sys.exit("etcd did not start")

    @staticmethod
    def status():
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 2379, timeout=30)) as connection:
            connection.request("POST", "/v3/maintenance/status", "{}")
            return json.load(connection.getresponse())

    def write(self, clients, seconds):
        """Returns the number of commits."""
        before = int(self.status()["header"]["revision"])
        subprocess.run(["h2load", f"--clients={clients}", "--max-concurrent-streams=1", f"--duration={seconds}",
                        f"--data={self.request.name}", "-H", "content-type: application/grpc", "-H", "te: trailers",
                        "http://127.0.0.1:2379/etcdserverpb.KV/Put"], check=True, stdout=subprocess.DEVNULL)
        return int(self.status()["header"]["revision"]) - before or sys.exit("etcd committed nothing")


def measure_writes(options, backend):
    with contextlib.ExitStack() as stack:
        etcd = Etcd(options.dir, stack)
        workers = start_network(options, options.clients, 1, stack, backend)
        rounds = [(int(execute(workers, f"write {options.seconds}")[0]), etcd.write(options.clients, options.seconds))
                  for _ in range(options.rounds)]
    ours, theirs = ([count / options.seconds for count in counts] for counts in zip(*rounds))
    target = f"0.2: {verdict(ratio(ours, theirs) >= 0.2)}" if backend == "etcd" else ""
    return [f"Commits/s on {backend}, {options.clients} clients, {options.rounds} rounds of {options.seconds} s",
            spread(ours), spread(theirs), f"{ratio(ours, theirs):.2f}", target]


def measure_watches(options):
    with contextlib.ExitStack() as stack:
        workers, delays = start_network(options, options.watchers, 2, stack), []
        execute(workers, "watch 0")
        for number in range(UPDATES):
            start = time.monotonic()
            execute(workers[:1], f"put {number}")
            execute(workers, f"seen {number}")
            delays.append(1000 * (time.monotonic() - start))
    return [f"Update reaches {options.watchers} watchers, ms", spread(delays), "", "",
            f"1 s: {verdict(statistics.median(delays) <= 1000)}"]


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--dir", default="/var/tmp", help="a directory on the disk that both stores use")
    parser.add_argument("--clients", type=int, default=32)
    parser.add_argument("--watchers", type=int, default=500)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=3)
    options = parse_options(parser, clients=4, watchers=8, rounds=1, seconds=1)
    prepare_host()
    save(options, table(["Measurement", "Ginnel", "etcd", "Ratio", "Target"],
                        [measure_writes(options, "SQLite"), measure_writes(options, "etcd"), measure_watches(options)]))


if __name__ == "__main__":
    main()
