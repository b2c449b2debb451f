#!/usr/bin/env python3
"""Measures three hub daemons with many embedded nodes on loopback, and updates docs/benchmarks.md.

Run it in a new network namespace: unshare -n bench/scale/fleet.py
"""
import argparse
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
from processes import Node  # noqa: E402
from reporting import environment, table, write_section  # noqa: E402

HUBS = 3
JOIN_BATCH = 10
IDLE_AFTER_SECONDS = 65
SAMPLE_SECONDS = 30
SETTLE_SECONDS = 10
TIMEOUT_SECONDS = 300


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


def execute(workers, text):
    """Runs a command on all workers, and returns their replies."""
    for worker in workers:
        print(text, file=worker.stdin, flush=True)
    replies = []
    for worker in workers:
        if not select.select([worker.stdout], [], [], TIMEOUT_SECONDS)[0] or not (reply := worker.stdout.readline()):
            sys.exit(f"{text}: a worker failed or timed out")
        replies.append(reply)
    return replies


def command(workers, text, since):
    """Like execute(), but returns the time from `since` to the completion."""
    execute(workers, text)
    return f"{time.monotonic() - since:.1f} s"


def count_node_traffic():
    """Starts new nftables counters for the packets to and from the nodes."""
    rules = ("add table ip fleet; flush table ip fleet; "
             "table ip fleet { chain output { type filter hook output priority 0; "
             "ip saddr 127.1.0.0/16 counter; ip daddr 127.1.0.0/16 counter; }; }")
    subprocess.run(["nft", rules], check=True)


def node_bytes():
    listing = subprocess.check_output(["nft", "list", "table", "ip", "fleet"], text=True)
    return sum(map(int, re.findall(r"bytes (\d+)", listing)))


def memory(hubs, field):
    statuses = (Path(f"/proc/{hub.process.pid}/status").read_text(encoding="ascii") for hub in hubs)
    kib = max(int(re.search(field + r":\s+(\d+)", status).group(1)) for status in statuses)
    return f"{kib * 1024 / 1e6:.0f} MB"


def sample_load(hubs, nodes, label):
    cpu, traffic, start = [hub.cpu_seconds() for hub in hubs], node_bytes(), time.monotonic()
    time.sleep(SAMPLE_SECONDS)
    seconds = time.monotonic() - start
    busiest = max(hub.cpu_seconds() - before for hub, before in zip(hubs, cpu))
    yield f"CPU of the busiest hub, {label}", f"{100 * busiest / seconds:.1f}% of a core"
    yield f"Traffic per node, {label}", f"{(node_bytes() - traffic) / seconds / nodes * 86400 / 1e6:.1f} MB/day"


def cpu_seconds(processes):
    stats = (Path(f"/proc/{process.pid}/stat").read_text(encoding="ascii").split() for process in processes)
    return sum(int(stat[13]) + int(stat[14]) for stat in stats) / os.sysconf("SC_CLK_TCK")


def measure(hubs, workers, nodes, samples_load):
    start = time.monotonic()
    yield "All enrolled", command(workers, f"join {JOIN_BATCH}", start)
    yield "All registered with every hub", command(workers, f"hubs {HUBS}", start)
    idle_at = time.monotonic() + IDLE_AFTER_SECONDS
    yield "All see every member", command(workers, f"members {nodes + HUBS}", start)
    yield "CPU time until then, all hubs", f"{cpu_seconds(hub.process for hub in hubs):.1f} s"
    yield "CPU time until then, all nodes", f"{cpu_seconds(workers):.1f} s"
    yield "Traffic until then, per node", f"{node_bytes() / nodes / 1e6:.2f} MB"
    if samples_load:
        yield from sample_load(hubs, nodes, "just after joining")
        time.sleep(max(idle_at - time.monotonic(), 0))
        yield from sample_load(hubs, nodes, "idle")
        yield "Resident memory of the largest hub, idle", memory(hubs, "VmRSS")
    yield "Resident memory of the largest hub, peak", memory(hubs, "VmHWM")
    name = json.loads(hubs[0].run("master", "--json"))["name"]
    master = next(hub for hub in hubs if hub.name == name)
    master.kill()
    start = time.monotonic()
    yield "Master killed: all complete a request to a new peer", command(workers, f"request {nodes}", start)
    yield "Master killed: all report it offline", command(workers, f"hubs {HUBS - 1}", start)
    start, traffic = time.monotonic(), node_bytes()
    master.start()
    yield "Hub restarted: all registered again", command(workers, f"hubs {HUBS}", start)
    time.sleep(SETTLE_SECONDS)
    yield "Hub restarted: traffic per node", f"{(node_bytes() - traffic) / nodes / 1e6:.2f} MB"
    yield "Hub restarted: its peak resident memory", memory([master], "VmHWM")


def run_fleet(options, nodes):
    count_node_traffic()
    with contextlib.ExitStack() as stack:
        # In memory, since the nodes would otherwise wait for each other's writes to one disk.
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="ginnel-fleet-", dir="/dev/shm"))
        hubs = start_hubs(f"{options.build}/ginnel", directory, stack)
        token = hubs[0].run("invite", "--uses", str(nodes)).strip()
        workers = list(start_workers(options.build, options.workers, nodes, directory, token, stack))
        for label, value in measure(hubs, workers, nodes, options.load):
            print(f"{nodes} nodes: {label}: {value}", flush=True)
            yield label, value


def prepare_host():
    if subprocess.check_output(["ip", "link", "show", "up"]):
        sys.exit("run this in a new network namespace")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build/bench", help="directory of ginnel and fleet_worker")
    parser.add_argument("--nodes", type=int, nargs="+", default=[250, 500, 1000])
    parser.add_argument("--workers", type=int, default=4, help="processes that share the nodes")
    parser.add_argument("--load", action="store_true", help="also measure the load until the nodes are idle")
    parser.add_argument("--print", action="store_true", help="do not update docs/benchmarks.md")
    options = parser.parse_args()
    prepare_host()
    heading = f"Measured on {environment()}, with an initial load average of {os.getloadavg()[0]:.1f}."
    runs = [dict(run_fleet(options, nodes)) for nodes in options.nodes]
    if not options.print:
        rows = [(label, *(run[label] for run in runs)) for label in runs[0]]
        write_section("fleet", heading, table(["Nodes", *map(str, options.nodes)], rows))


if __name__ == "__main__":
    main()
