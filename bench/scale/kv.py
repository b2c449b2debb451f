#!/usr/bin/env python3
"""Measures the key-value store's commits against etcd's, and its watch latency. Updates docs/benchmarks.md.

Run it in a new network namespace: unshare -n bench/scale/kv.py
"""
import argparse
import contextlib
import http.client
import json
import os
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent))
from fleet import JOIN_BATCH, execute, prepare_host, start_hubs, start_workers  # noqa: E402
from reporting import environment, table, write_section  # noqa: E402

VALUE_BYTES = 100  # as in fleet_worker.cc
UPDATES = 20


def start_network(options, nodes, processes, stack):
    """Returns the workers. Only the hub uses the disk."""
    disk, memory = (stack.enter_context(tempfile.TemporaryDirectory(prefix="kv-", dir=parent))
                    for parent in (options.dir, "/dev/shm"))
    hub, = start_hubs(f"{options.build}/ginnel", disk, stack, count=1)
    token = hub.run("invite", "--uses", str(nodes)).strip()
    workers = list(start_workers(options.build, processes, nodes, memory, token, stack))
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
                self.version = self.status()["version"]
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


def spread(values):
    return f"{statistics.median(values):,.0f} [{min(values):,.0f}-{max(values):,.0f}]"


def measure_writes(options):
    with contextlib.ExitStack() as stack:
        workers, etcd = start_network(options, options.clients, 1, stack), Etcd(options.dir, stack)
        rounds = [(int(execute(workers, f"write {options.seconds}")[0]), etcd.write(options.clients, options.seconds))
                  for _ in range(options.rounds)]
    for name, counts in zip(("Ginnel on SQLite", f"etcd {etcd.version}"), zip(*rounds)):
        yield f"Commits per second with {options.clients} clients, {name}", spread([n / options.seconds for n in counts])


def measure_watches(options):
    with contextlib.ExitStack() as stack:
        workers, delays = start_network(options, options.watchers, 2, stack), []
        execute(workers, "watch 0")
        for number in range(UPDATES):
            start = time.monotonic()
            execute(workers[:1], f"put {number}")
            execute(workers, f"seen {number}")
            delays.append(1000 * (time.monotonic() - start))
    yield f"Milliseconds from a put until all {options.watchers} watchers have it", spread(delays)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build/bench", help="directory of ginnel and fleet_worker")
    parser.add_argument("--dir", default="/var/tmp", help="a directory on the disk that both stores use")
    parser.add_argument("--clients", type=int, default=32)
    parser.add_argument("--watchers", type=int, default=500)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--print", action="store_true", help="do not update docs/benchmarks.md")
    options = parser.parse_args()
    prepare_host()
    heading = (f"Measured on {environment()}, with an initial load average of {os.getloadavg()[0]:.1f}, in "
               f"{options.rounds} interleaved rounds of {options.seconds} s and with {UPDATES} updates.")
    results = table(["Measurement", "Median [range]"], [*measure_writes(options), *measure_watches(options)])
    print(heading, results, sep="\n")
    if not options.print:
        write_section("kv", heading, results)


if __name__ == "__main__":
    main()
