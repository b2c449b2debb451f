#!/usr/bin/env python3
"""Compares the goodput and latency of transports on emulated lossy links.

docs/benchmarks.md explains the profile names. The transports take turns on each link.
"""
import contextlib
import os
import statistics
import sys
import time

from flows import Pings
from testbed import LinkProfile, map_links, testbed, wire_bytes
from transports import Kcptun, Plain, Stream, Tun, wireguard_bbr

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from reporting import argument_parser, parse_options, percentile, rotated, save, table  # noqa: E402

IDLE_BYTES = 20_000  # the link is idle if it carries less than this in 0.2 s
DRAIN_TIMEOUT = 15.0
LAG_US_MAX = 5000  # results are unreliable if the emulator's p99 lag is higher
PROFILES = ["100/20/0", "100/20/1", "100/20/5", "100/20/10", "satellite"]


def drain(link):
    """Waits until the previous transfer's packets have left the link."""
    end = time.monotonic() + DRAIN_TIMEOUT
    while time.monotonic() < end:
        time.sleep(0.2)
        report = link.report()
        if wire_bytes(report) < IDLE_BYTES:
            return


def measure_bulk(link, sink, transport, options):
    """Returns the goodput in Mbit/s, and the emulator's p99 lag in microseconds."""
    drain(link)
    with transport, contextlib.closing(transport.start(link, sink)) as stream:
        time.sleep(options.warmup)
        link.report()
        start, before = time.monotonic(), stream.received()
        time.sleep(options.seconds)
        return (stream.received() - before) * 8e-6 / (time.monotonic() - start), link.report()["late_us"]["p99"]


def measure_messages(link, transports, seconds):
    """Returns the p99 RTTs. The transports run concurrently, since their messages add negligible load."""
    flows = {each.name: Pings(link.near, each.address, each.congestion) for each in transports}
    time.sleep(seconds)
    return {name: percentile(flow.stop(), 0.99) for name, flow in flows.items()}


def measure(name, options):
    """Returns {transport: (median goodput, highest lag, message RTT)}."""
    profile = LinkProfile(name)
    with testbed(profile, options) as (link, mesh, sink), wireguard_bbr(link) as wireguard:
        transports = [Tun(mesh), Stream(mesh), wireguard, Kcptun(link, profile, 0), Kcptun(link, profile, 3),
                      Plain("bbr"), Plain("cubic")]
        with contextlib.ExitStack() as stack:
            for transport in transports:
                stack.enter_context(transport)
            measure_messages(link, transports, options.warmup / 2)  # the first losses enable link repair
            rtts = measure_messages(link, transports, 1.5 * options.seconds)
        # Each link has its own order, so that the transports that need most CPU time do not coincide.
        rates, lags = {each: [] for each in rtts}, {each: [] for each in rtts}
        for turn in range(options.rounds):
            for transport in rotated(transports, options.profiles.index(name) + turn):
                rate, lag = measure_bulk(link, sink, transport, options)
                rates[transport.name].append(rate)
                lags[transport.name].append(lag)
    return {each: (statistics.median(rates[each]), max(lags[each]), rtt) for each, rtt in rtts.items()}


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--profiles", nargs="+", default=PROFILES)
    parser.add_argument("--warmup", type=float, default=10, help="seconds")
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--rounds", type=int, default=3)
    options = parse_options(parser, warmup=2, seconds=1, rounds=1)
    sys.setswitchinterval(0.0005)  # keeps sender threads from delaying RTT measurements
    rows, plotted, notes = [], {}, []
    for name, results in zip(options.profiles, map_links(measure, options.profiles, options)):
        rates = {transport: mbit for transport, (mbit, _, _) in results.items()}
        plotted[name] = {"Ginnel": rates["Ginnel"], "TCP BBR": rates["TCP BBR"],
                         "WireGuard\nwith BBR": rates["WireGuard with BBR"],
                         "kcptun": max(rates["kcptun"], rates["kcptun FEC"]), "TCP CUBIC": rates["TCP CUBIC"]}
        ours, *others = plotted[name].values()
        rows.append([name, *(f"{mbit:.1f} ({rtt:.0f})" for mbit, _, rtt in results.values()), f"{ours / max(others):.2f}"])
        if (lag := max(lag for _, lag, _ in results.values())) > LAG_US_MAX:
            notes.append(f"On {name}, the emulator's p99 lag reached {lag / 1000:.0f} ms.")
    method = (f"Each rate is the median of {options.rounds} runs of {options.seconds} s, each on a new connection "
              f"and after a warm-up of {options.warmup} s. "
              "The rivals start afresh, but Ginnel's session has already measured the loss during the RTT test.")
    save(options, table(["Link", *results, "Ratio to best rival"], rows), " ".join([method, *notes]), plotted=plotted)


if __name__ == "__main__":
    main()
