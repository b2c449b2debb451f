#!/usr/bin/env python3
"""Programs that carry data over bad links, side by side.

    bench/links/run.py --ginnel FILE --link FILE              # 30 s: one row, one run
    bench/links/run.py … --rows 100/100/1,200/20/10 --rounds 3 --out NAME
    bench/links/run.py … --all --rounds 3 --out NAME          # an hour

A row is a link: RTT in ms / Mbit/s / random loss in percent, both ways, with a queue of 50 ms.
Transfers go from a peer to its hub; with `-down` after the name, the other way; with
`-relayed`, through the hub to another peer.
Everything runs over the same emulated link, one after the other, and so again each round. All small
messages alone go at the same time, since 30 a second disturb nobody.

Prints a table. With --out it writes results/NAME.json, from which report.py makes plots; rows that
are there already and are not measured now stay. `--only ginnel` leaves the others out.
"""
import argparse
import contextlib
import os
import re
import sys
import time

from carriers import Files, Kcptun, Plain, Stream, Tun, version
from flows import Pings
from targets import median
from worlds import add_options, each_row, record, world

QUIET_BYTES = 20_000  # in a fifth of a second: what is left of the last stream is gone
QUIET_PATIENCE = 15.0
LATE_US = 5000  # what the emulator may add to 1 % of the packets, so that a figure is of use
# The fast links are far apart, so that --jobs does not run them at the same time.
ALL_ROWS = ("100/100/1", "100/20/0", "100/20/1", "100/20/5", "100/20/10", "200/20/10", "200/20/5",
            "100/20/3-down", "100/20/1-relayed", "200/20/10-relayed", "100/20/ge", "policer",
            "jitter", "satellite")


def load():
    """Programs that wanted to run in the last minute, per core."""
    return os.getloadavg()[0] / os.cpu_count()


def percentile(times, part):
    return times[min(len(times) - 1, int(part * len(times)))] if times else None


def settle(link):
    """Waits until the last stream's packets are gone."""
    end = time.monotonic() + QUIET_PATIENCE
    while time.monotonic() < end:
        time.sleep(0.2)
        report = link.report()
        if wire(report) < QUIET_BYTES:
            return


def wire(report):
    return report["forth"]["offered_bytes"] + report["back"]["offered_bytes"]


def resent_by_tcp(ns):
    """Segments that TCP at this host has sent again. Repair that works leaves it nothing to do."""
    names, values = (line.split() for line in ns.run("cat", "/proc/net/snmp").splitlines()
                     if line.startswith("Tcp:"))
    return int(dict(zip(names, values))["RetransSegs"])


def bulk(row, link, sink, carrier, options):
    """A stream as fast as it goes, and then small messages beside it through the same carrier."""
    settle(link)
    stream = carrier.begin(link, sink, row.is_down)
    time.sleep(options.warm + row.settles)
    link.report()
    resent = resent_by_tcp(link.near)
    start, before = time.monotonic(), stream.received()
    time.sleep(options.seconds * row.lasts)
    payload, seconds = stream.received() - before, time.monotonic() - start
    report = link.report()
    says = carrier.says() | {"resent_by_tcp": resent_by_tcp(link.near) - resent}
    times = messages_beside(link, carrier, options.pings) if carrier.place else []
    stream.close()
    forth = report["back" if row.is_down else "forth"]
    return {"mbit": payload * 8 / seconds / 1e6,
            "wire_per_payload": wire(report) / payload if payload else None,
            "queue_drops": forth["queue_full"] / max(1, forth["offered"]),
            "policed": forth["policed"] / max(1, forth["offered"]),
            "lost": forth["lost"] / max(1, forth["offered"]),
            "beside_p50": percentile(times, 0.5), "beside_p99": percentile(times, 0.99),
            "late_p99_us": report["late_us"]["p99"]} | says


def messages_beside(link, carrier, seconds):
    pings = Pings(link.near, carrier.place, carrier.congestion)
    time.sleep(seconds)
    return pings.stop()


def messages_alone(link, carriers, seconds):
    """Round trips of small messages through each carrier, all at the same time."""
    settle(link)
    all_pings = {c.name: Pings(link.near, c.place, c.congestion) for c in carriers if c.place}
    time.sleep(seconds)
    times = {name: pings.stop() for name, pings in all_pings.items()}
    return {name: {"alone_p50": percentile(t, 0.5), "alone_p99": percentile(t, 0.99),
                   "alone_count": len(t)} for name, t in times.items()}


def measure(row, options):
    """{carrier: [a result for each round]}"""
    found = {}
    with world(row, options) as (link, mesh, sink), contextlib.ExitStack() as stack:
        carriers = [Plain("cubic"), Plain("bbr"), Tun(mesh), Stream(mesh)]
        if not options.quick:
            megabytes = int(row.rate * (options.warm + row.settles + options.seconds * row.lasts) / 8 * 1.2) + 1
            carriers += [Files(mesh, megabytes), Kcptun(link, row, 3)]
        carriers = [carrier for carrier in carriers if re.search(options.only, carrier.name)]
        for carrier in carriers:
            stack.enter_context(carrier)
        messages_alone(link, carriers, options.warm / 2)  # repair begins when some have been lost
        for number in range(options.rounds):
            alone = messages_alone(link, carriers, options.pings)
            for i in range(len(carriers)):
                # Each round starts with another one, so that none always follows the same neighbour.
                carrier = carriers[(i + number) % len(carriers)]
                result = bulk(row, link, sink, carrier, options) | alone.get(carrier.name, {})
                found.setdefault(carrier.name, []).append(result)
                print(f"{row.name} {line(carrier.name, [result])}", file=sys.stderr, flush=True)
    return found


def line(name, results):
    def number(key, digits=1, factor=1):
        value = median(results, key)
        return "-" if value is None else f"{value * factor:.{digits}f}"
    return (f"| {name} | {number('mbit', 2)} | {number('wire_per_payload', 2)} | "
            f"{number('queue_drops', 2, 100)} % | {number('alone_p50', 0)}/"
            f"{number('alone_p99', 0)} | {number('beside_p50', 0)}/{number('beside_p99', 0)} |")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    add_options(parser)
    parser.add_argument("--rows", default="")
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--only", default="", help="those whose names match this")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--seconds", type=float, default=8)
    parser.add_argument("--warm", type=float, default=10, help="seconds before a stream is measured")
    parser.add_argument("--pings", type=float, default=10, help="seconds of small messages")
    options = parser.parse_args()
    options.quick = not options.rows and not options.all
    if options.quick:
        options.seconds, options.warm, options.pings = 2, 1, 2
    rows = ALL_ROWS if options.all else (options.rows or "100/20/3").split(",")
    sys.setswitchinterval(0.0005)  # whoever waits for a message is not to wait for a sender's thread

    print("| link, who | Mbit/s | wire/payload | queue drops | message alone p50/p99 ms | "
          "beside the stream |\n|---|---|---|---|---|---|")
    for name, found in each_row(measure, rows, options):
        record(options, "rows", name, {"ginnel": version(options.ginnel), "seed": options.seed,
                                       "load_per_core": round(load(), 1), "carriers": found})
        for carrier, results in found.items():
            print(line(f"{name} {carrier}", results), flush=True)
            if (late := median(results, "late_p99_us")) > LATE_US:
                print(f"{name} {carrier}: the machine was busy, and the link {late / 1000:.0f} ms "
                      "late: measure again, or with --real-time", file=sys.stderr)
    return 0


if __name__ == "__main__":
    sys.exit(main())
