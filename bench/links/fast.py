#!/usr/bin/env python3
"""How much does repair carry where the processor is the limit, and not the link?

    bench/links/fast.py --ginnel FILE --link FILE [--beside OTHER_GINNEL]

TCP cubic goes through TUN, in one connection and in eight. Both nodes, the connections' programs and
the emulator share this machine's cores. Each run has new nodes, and a first connection that turns
repair on. That one is not measured: it has met losses, and cubic needs 15 s to recover from them.
Plain bbr shows what the emulator itself can carry. Medians of --rounds runs, which take turns.
"""
import argparse
import collections
import copy
import statistics
import sys
import time

from carriers import Plain, Tun
from worlds import Row, add_options, record, world

FIRST, WARM, SECONDS = 3, 5, 5


def megabits(row, options, make_carrier, connections):
    with world(row, options) as (link, mesh, sink):
        carrier = make_carrier(mesh)
        first = carrier.begin(link, sink)
        time.sleep(FIRST)
        first.close()
        streams = [carrier.begin(link, sink) for _ in range(connections)]
        time.sleep(WARM)
        before, start = sum(stream.received() for stream in streams), time.monotonic()
        time.sleep(SECONDS)
        got, end = sum(stream.received() for stream in streams) - before, time.monotonic()
        said = carrier.says()
        for stream in streams:
            stream.close()
    if said and (said["repair"] or {}).get("mode") != "on":
        raise SystemExit(f"repair was not on: {said}")
    return got * 8 / (end - start) / 1e6


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    add_options(parser)
    parser.add_argument("--beside", help="another build of ginnel")
    parser.add_argument("--row", type=Row, default="10/2000/1")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    other = copy.copy(options)
    other.ginnel = options.beside
    ways = {"TCP bbr": (options, lambda mesh: Plain("bbr"), 1)}
    for connections in (1, 8):
        ways[f"ginnel TUN x{connections}"] = (options, Tun, connections)
        if options.beside:
            ways[f"the other build x{connections}"] = (other, Tun, connections)
    runs = collections.defaultdict(list)
    for _ in range(options.rounds):
        for name, way in ways.items():
            runs[name].append(megabits(options.row, *way))
    record(options, "fast", options.row.name, runs)
    print("| who | Mbit/s | over bbr's | runs |\n|---|---|---|---|")
    bbr = statistics.median(runs["TCP bbr"])
    for name, found in runs.items():
        median = statistics.median(found)
        print(f"| {name} | {median:.0f} | {median / bbr:.2f} | {', '.join(f'{one:.0f}' for one in found)} |")
    return 0


if __name__ == "__main__":
    sys.exit(main())
