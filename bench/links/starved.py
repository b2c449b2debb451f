#!/usr/bin/env python3
"""Measures the goodput of a download while one daemon is repeatedly stopped, as on an oversold server."""
import contextlib
import itertools
import os
import signal
import sys
import time

from testbed import LinkProfile, disable_repair, map_links, testbed
from transports import Stream, Tun

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from reporting import argument_parser, parse_options, save, table  # noqa: E402

PAUSES = [("Sender", 30, 60), ("Sender", 100, 200), ("Receiver", 30, 60)]  # length and period in ms
SETTINGS = {"Ginnel": (Tun, True), "Ginnel stream": (Stream, True), "Link repair off": (Tun, False)}


def starve(process, length, period, seconds):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        process.send_signal(signal.SIGSTOP)
        try:
            time.sleep(length / 1000)
        finally:
            process.send_signal(signal.SIGCONT)
        time.sleep((period - length) / 1000)


def measure(case, options):
    """Returns the goodput in Mbit/s."""
    (end, length, period), (make_transport, has_repair) = case
    with testbed(LinkProfile(options.profile), options) as (link, mesh, sink):
        if not has_repair:
            disable_repair(mesh.far, mesh.near)
            mesh.near.cli("ping", mesh.far.name, "-c", "3", check=False)
        process = (mesh.far if end == "Sender" else mesh.near).process
        with make_transport(mesh) as transport, contextlib.closing(transport.start(link, sink, is_download=True)) as flow:
            starve(process, length, period, options.warmup)
            start, before = time.monotonic(), flow.received()
            starve(process, length, period, options.seconds)
            return (flow.received() - before) * 8e-6 / (time.monotonic() - start)


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--profile", default="150/20/0")
    parser.add_argument("--warmup", type=float, default=10, help="seconds")
    parser.add_argument("--seconds", type=float, default=20)
    options = parse_options(parser, warmup=1, seconds=1)
    rows = []
    for pause in PAUSES:
        rates = map_links(measure, itertools.product([pause], SETTINGS.values()), options)
        rows.append(["{} stopped for {} ms of every {}".format(*pause), *(f"{rate:.1f}" for rate in rates)])
    save(options, table([f"Mbit/s on {options.profile}, one run of {options.seconds} s", *SETTINGS], rows))


if __name__ == "__main__":
    main()
