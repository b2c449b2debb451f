#!/usr/bin/env python3
"""Compares transports on recorded links.

--traces has mahimahi rate files named NAME.down or NAME.rate, with optional NAME.up and NAME.delay
(see sim/world/link_trace.h). Every transport downloads from the hub over the same section of a trace. The
section starts in the middle, because the first half is the simulator's tuning set.
"""
import itertools
import os
import pathlib
import re
import statistics
import subprocess
import sys

from testbed import LinkProfile, map_links, testbed
from transports import Plain, Tun

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from reporting import ROOT, argument_parser, parse_options, percentile, save, table  # noqa: E402

LOSS_PERCENTAGES = (0, 1)
TRANSPORTS = {"Ginnel": Tun, "TCP BBR": lambda mesh: Plain("bbr"), "TCP CUBIC": lambda mesh: Plain("cubic")}


def replay(link, trace, loss):
    """Uses the same delay and queue as the simulator's scores."""
    upward = trace.with_suffix(".up")
    middle_ms = int(trace.read_text(encoding="ascii").split()[-1]) // 2
    path = "delay=0 queue=125" if trace.with_suffix(".delay").exists() else "delay=25 queue=500"
    for direction, file in (("uplink", upward if upward.exists() else trace), ("downlink", trace)):
        link.configure(f"{direction} trace={file} trace_start={middle_ms} {path} loss={loss}")


def measure(case, options):
    trace, loss, name = case
    with testbed(LinkProfile("50/100/0"), options) as (link, mesh, sink), TRANSPORTS[name](mesh) as transport:
        target = transport.address[0]
        replay(link, trace, loss)
        download = transport.start(link, sink, is_download=True)
        ping = subprocess.run(link.near.command("ping", "-n", "-i", "0.033", "-w", str(options.seconds), target),
                              capture_output=True, text=True, check=False)
        received = download.received()
        download.close()
    rtts = sorted(map(float, re.findall(r"time=([\d.]+)", ping.stdout)))
    return received * 8e-6 / options.seconds, percentile(rtts or [float("inf")], 0.95)


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--traces", type=pathlib.Path, default=ROOT / "build/traces", help="a directory")
    parser.add_argument("--seconds", type=int, default=30)
    parser.add_argument("--rounds", type=int, default=3)
    options = parse_options(parser, seconds=2, rounds=1)
    traces = sorted(file for file in options.traces.resolve().glob("*") if file.suffix in (".down", ".rate"))
    if not traces:
        save(options, "Not measured, because there were no recordings.")
        return
    cases = list(itertools.product(traces, LOSS_PERCENTAGES, TRANSPORTS))
    rounds = [map_links(measure, cases, options) for _ in range(options.rounds)]
    results = ([statistics.median(values) for values in zip(*runs)] for runs in zip(*rounds))
    rows = []
    for trace, loss in itertools.product(traces, LOSS_PERCENTAGES):
        cells = list(itertools.islice(results, len(TRANSPORTS)))
        ours, *others = (mbit for mbit, _ in cells)
        rows.append([trace.stem, f"{loss}%", *(f"{mbit:.1f} ({rtt:.0f})" for mbit, rtt in cells), f"{ours / max(others):.2f}"])
    save(options, table([f"Median of {options.rounds} runs of {options.seconds} s", "Added loss", *TRANSPORTS,
                         "Ratio to best rival"], rows))


if __name__ == "__main__":
    main()
