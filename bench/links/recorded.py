#!/usr/bin/env python3
"""Compares transports on recorded links, and updates the table in docs/benchmarks.md.

    ./dev bench recorded DIRECTORY --real-time

DIRECTORY has mahimahi rate files named NAME.down or NAME.rate, with optional NAME.up and NAME.delay
(see sim/link_trace.h). Every transport downloads from the hub over the same section of a trace. The
section starts in the middle, because the first half is the simulator's tuning set.
"""
import argparse
import concurrent.futures
import itertools
import os
import pathlib
import re
import subprocess
import sys

from run import percentile
from testbed import LinkProfile, add_options, record, testbed
from transports import Plain, Stream, Tun

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from reporting import environment, table, write_section  # noqa: E402

LOSS_PERCENTAGES = (0, 1)
TRANSPORTS = {"TCP bbr": lambda mesh: Plain("bbr"), "TCP cubic": lambda mesh: Plain("cubic"),
              "ginnel TUN": Tun, "ginnel stream": Stream}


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
        target = (transport if isinstance(transport, Plain) else Tun(mesh)).address[0]
        replay(link, trace, loss)
        download = transport.start(link, sink, is_download=True)
        ping = subprocess.run(link.near.command("ping", "-n", "-i", "0.033", "-w", str(options.seconds), target),
                              capture_output=True, text=True, check=False)
        received = download.received()
        download.close()
    rtts = sorted(map(float, re.findall(r"time=([\d.]+)", ping.stdout)))
    result = {"mbit": received * 8e-6 / options.seconds, "p95": percentile(rtts, 0.95) or float("inf")}
    record(options, "recorded", f"{trace.stem} {loss} {name}", result)
    return f"**{result['mbit']:.1f}**, {result['p95']:.0f}"


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    add_options(parser)
    parser.add_argument("directory", type=pathlib.Path)
    parser.add_argument("--seconds", type=int, default=40)
    options = parser.parse_args()
    traces = sorted(file for file in options.directory.resolve().iterdir() if file.suffix in (".down", ".rate"))
    if not traces:
        parser.error(f"no .down or .rate files in {options.directory}")
    with concurrent.futures.ProcessPoolExecutor(options.jobs) as pool:
        cells = pool.map(measure, itertools.product(traces, LOSS_PERCENTAGES, TRANSPORTS), itertools.repeat(options))
        rows = [[trace.stem, f"{loss}%", *itertools.islice(cells, len(TRANSPORTS))]
                for trace, loss in itertools.product(traces, LOSS_PERCENTAGES)]
    text = table(["Recording", "Added loss", *TRANSPORTS], rows)
    print(text)
    write_section("recorded", f"Measured on {environment()}, in one run of {options.seconds} s per cell.", text)


if __name__ == "__main__":
    main()
