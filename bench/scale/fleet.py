#!/usr/bin/env python3
"""Measures three hub daemons with many embedded nodes on loopback.

Run it in a new network namespace: unshare -n bench/scale/fleet.py
"""
import contextlib
import json
import os
import re
import resource
import select
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent))
from reporting import argument_parser, parse_options, save, table  # noqa: E402

HUBS = 3
JOIN_BATCH = 10
TIMEOUT_SECONDS = 120
COLUMNS = ["All enrolled", "All see every member", "Peak hub memory", "Master killed: all reach a new peer",
           "Hub restarted: all registered"]


class Node:
    def __init__(self, ginnel, directory, name):
        self.ginnel, self.name, self.dir = ginnel, name, os.path.join(directory, name)
        self.process = None

    def run(self, *args):
        return subprocess.run([self.ginnel, "--dir", self.dir, *args], capture_output=True,
                              text=True, check=True).stdout

    def start(self):
        with open(self.dir + ".log", "a", encoding="utf-8") as log:
            self.process = subprocess.Popen([self.ginnel, "--dir", self.dir, "up", "--foreground"],
                                            stdout=log, stderr=log)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()


def start_hubs(ginnel, directory, stack, count=HUBS):
    hubs = [Node(ginnel, directory, f"hub{number}") for number in range(count)]
    for number, hub in enumerate(hubs):
        address = f"127.0.0.{number + 1}:{7700 + 10 * number}"
        flags = ["--hub", "--name", hub.name, "--listen", address, "--public", address]
        if number == 0:
            hub.run("init", *flags)
        else:
            token = Path(directory, "token")
            token.write_text(hubs[0].run("invite", "--hub"), encoding="ascii")
            hub.run("join", *flags, "--token-file", token)
        hub.run("config", "set", "tun.enable", "no")
        stack.callback(hub.kill)
        hub.start()
        hub.run("wait", "--timeout", "20")
    return hubs


def start_workers(build, count, nodes, directory, token, stack):
    bounds = [nodes * index // count for index in range(count + 1)]
    for first, end in zip(bounds, bounds[1:]):
        worker = stack.enter_context(subprocess.Popen(
            [f"{build}/fleet_worker", directory, str(first), str(end - first)], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={**os.environ, "GINNEL_TOKEN": token}))
        stack.callback(worker.kill)
        yield worker


def execute(workers, text, deadline=None):
    """Runs a command on all workers, and returns their replies."""
    deadline = deadline or time.monotonic() + TIMEOUT_SECONDS
    for worker in workers:
        print(text, file=worker.stdin, flush=True)
    replies = []
    for worker in workers:
        if not select.select([worker.stdout], [], [], max(deadline - time.monotonic(), 0))[0]:
            raise TimeoutError(text)
        if not (reply := worker.stdout.readline()):
            sys.exit(f"{text}: a worker failed")
        replies.append(reply)
    return replies


def peak_memory(hubs):
    statuses = (Path(f"/proc/{hub.process.pid}/status").read_text(encoding="ascii") for hub in hubs)
    kib = max(int(re.search(r"VmHWM:\s+(\d+)", status).group(1)) for status in statuses)
    return f"{kib * 1024 / 1e6:.0f} MB"


def measure(hubs, workers, nodes, limit):
    """Yields the values of COLUMNS, up to the first phase that exceeds `limit` seconds."""
    has_timed_out = False

    def time_until(since, *commands):
        nonlocal has_timed_out
        try:
            for text in commands:
                if not has_timed_out:
                    execute(workers, text, since + limit)
        except TimeoutError:
            has_timed_out = True
        return f"**over {limit} s**" if has_timed_out else f"{time.monotonic() - since:.1f} s"

    start = time.monotonic()
    yield time_until(start, f"join {JOIN_BATCH}")
    yield time_until(start, f"hubs {HUBS}", f"members {nodes + HUBS}")
    yield ("at least " if has_timed_out else "") + peak_memory(hubs)
    if has_timed_out:
        return
    name = json.loads(hubs[0].run("master", "--json"))["name"]
    master = next(hub for hub in hubs if hub.name == name)
    master.kill()
    yield time_until(time.monotonic(), f"request {nodes}")
    if has_timed_out:
        return
    execute(workers, f"hubs {HUBS - 1}")
    master.start()
    yield time_until(time.monotonic(), f"hubs {HUBS}")


def run_fleet(options, nodes):
    with contextlib.ExitStack() as stack:
        # In memory, since the nodes would otherwise wait for each other's writes to one disk.
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="ginnel-fleet-", dir="/dev/shm"))
        hubs = start_hubs(f"{options.build}/ginnel", directory, stack)
        token = hubs[0].run("invite", "--uses", str(nodes)).strip()
        workers = list(start_workers(options.build, options.workers, nodes, directory, token, stack))
        cells = list(measure(hubs, workers, nodes, options.limit))
    return [f"{nodes:,}", *cells, *["-"] * (len(COLUMNS) - len(cells))]


def prepare_host():
    if subprocess.check_output(["ip", "link", "show", "up"]):
        sys.exit("run this in a new network namespace")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--nodes", type=int, nargs="+", default=[250, 500, 1000])
    parser.add_argument("--workers", type=int, default=4, help="processes that share the nodes")
    parser.add_argument("--limit", type=int, default=100, help="seconds after which a phase is abandoned")
    options = parse_options(parser, nodes=[12])
    prepare_host()
    save(options, table(["Nodes", *COLUMNS], [run_fleet(options, nodes) for nodes in options.nodes]))


if __name__ == "__main__":
    main()
