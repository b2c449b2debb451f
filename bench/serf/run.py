#!/usr/bin/env python3
"""Compares Ginnel's gossip agent with serf. Requires root.

Both clusters run simultaneously in separate namespaces, so that background load affects them
equally. They start, stay idle, and then lose members at the same times.
"""
import json
import os
import random
import statistics
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, ".."))
from reporting import argument_parser, parse_options, save, table  # noqa: E402

KINDS = ("ginnel", "serf")


class ClusterProcess:
    def __init__(self, kind, ginnel, members):
        command = ["unshare", "-n", sys.executable, os.path.join(HERE, "cluster.py"), kind, ginnel,
                   str(members)]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True)

    def send(self, *args):
        self.process.stdin.write(" ".join(map(str, args)) + "\n")
        self.process.stdin.flush()

    def receive(self):
        line = self.process.stdout.readline()
        if not line:
            sys.exit("a cluster process exited unexpectedly")
        return json.loads(line)


def run_on_all(clusters, *args):
    for cluster in clusters.values():
        cluster.send(*args)
    return {kind: cluster.receive() for kind, cluster in clusters.items()}


def measure(options):
    clusters = {kind: ClusterProcess(kind, os.path.abspath(options.ginnel), options.members) for kind in KINDS}
    results = {"join": run_on_all(clusters, "join")}
    if not all(join["converged"] for join in results["join"].values()):
        sys.exit(f"a cluster did not converge: {results['join']}")
    run_on_all(clusters, "measure", options.idle)  # until the joins have been gossiped
    results["idle"] = run_on_all(clusters, "measure", options.idle)
    rng = random.Random(options.seed)
    results["kills"] = {kind: [] for kind in KINDS}
    for victim in rng.sample(range(1, options.members), options.kills):
        time.sleep(rng.random())
        for kind, times in run_on_all(clusters, "kill", victim).items():
            results["kills"][kind].append(times)
            print(f"  kill m{victim} {kind}: first {times['first']:.2f} last {times['last']:.2f}",
                  file=sys.stderr, flush=True)
    run_on_all(clusters, "stop")
    return results


def summarize(results, kind):
    idle, kills = results["idle"][kind], results["kills"][kind]
    return {"Idle CPU per member, ms/s": 10 * idle["cpu_percent"],
            "Memory per member (PSS), MiB": idle["pss_kib"] / 1024,
            "Idle datagrams/s per member": idle["datagrams"],
            "All detect a failure, s": statistics.median(kill["last"] for kill in kills)}


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--members", type=int, default=50)
    parser.add_argument("--kills", type=int, default=5)
    parser.add_argument("--idle", type=int, default=10, help="seconds")
    parser.add_argument("--seed", type=int, default=1)
    options = parse_options(parser, members=5, kills=1, idle=2)
    results = measure(options)
    ours, theirs = (summarize(results, kind) for kind in KINDS)
    rows = [[label, *(f"{value:.2f}" for value in (ours[label], theirs[label], ours[label] / theirs[label]))]
            for label in ours]
    save(options, table([f"{options.members} members, {options.kills} failures", "Ginnel", "serf", "Ratio"], rows))


if __name__ == "__main__":
    main()
