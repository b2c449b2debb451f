#!/usr/bin/env python3
"""Compares TCP throughput and RTT through Ginnel, wireguard-go and Nebula.

Each round measures every tunnel for a few seconds, so that background load affects them equally.
"""
import argparse
import contextlib
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field

from tunnels import Baseline, Ginnel, Link, Nebula, WireguardGo

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from reporting import (argument_parser, parse_options, percentile, process_cpu, ratio, rotated, save,  # noqa: E402
                       spread, table)
from support.polling import wait_for  # noqa: E402

# Set explicitly because the kernel's default varies between machines.
CONGESTION = "cubic"
PORT = "5201"
IDLE_PINGS = 8
PING_INTERVAL = 0.05  # seconds; at 10 ms or less, ping busy-waits and takes a core from the tunnel
EQUAL_SHARE = 0.6  # of the slowest tunnel's throughput: the rate at which RTTs are compared


@dataclass
class Series:
    """One tunnel's measurements, with one value per round."""
    tunnel: object
    gbit: list = field(default_factory=list)
    tunnel_cpu: list = field(default_factory=list)  # CPU seconds per GB
    idle_rtt: list = field(default_factory=list)  # ms, one value per ping
    equal_rtt: list = field(default_factory=list)  # at the rate that all tunnels can carry
    loaded_rtt: list = field(default_factory=list)  # at its own highest rate
    loaded_pings: int = 0  # including lost ones


def ping(link, tunnel, *limit):
    """Returns the RTT of each reply in ms, by sequence number (from 1)."""
    output = link.near.run("ping", "-n", f"-i{PING_INTERVAL}", "-W1", *limit, tunnel.address, check=False)
    return {int(number): float(rtt) for number, rtt in re.findall(r"icmp_seq=(\d+) .*time=([\d.]+) ms", output)}


def start_iperf_server(link):
    link.start(link.far, "iperf3.log", "iperf3", "-s", "-p", PORT)
    wait_for("iperf3 listens", lambda: link.far.run("ss", "-Hltn", f"sport = {PORT}"))


def transfer(tunnel, seconds, *limit):
    """Returns iperf3's summary of what it received, and the replies to the pings that ran beside it."""
    link = tunnel.link
    command = link.near.command("iperf3", "-c", tunnel.address, "-p", PORT, "-C", CONGESTION, "-t", str(seconds), "-J", *limit)
    with subprocess.Popen(command, stdout=subprocess.PIPE) as iperf:
        replies = ping(link, tunnel, f"-w{seconds}")
        document = json.load(iperf.stdout)
    if "error" in document:
        raise RuntimeError(f"{tunnel.name}: iperf3: {document['error']}")
    return document["end"]["sum_received"], replies


def measure(series, seconds):
    tunnel = series.tunnel
    series.idle_rtt += ping(tunnel.link, tunnel, f"-c{IDLE_PINGS}").values()
    cpu = process_cpu(tunnel.pids)
    received, replies = transfer(tunnel, seconds)
    series.loaded_rtt += replies.values()
    series.loaded_pings += max(replies, default=0)  # later ones may still have been in flight
    series.gbit.append(received["bits_per_second"] / 1e9)
    series.tunnel_cpu.append((process_cpu(tunnel.pids) - cpu) / (received["bytes"] / 1e9))


def describe_rtt(values):
    return f"{statistics.median(values):.1f} ({percentile(values, 0.99):.1f})"


def report(all_series, equal_mbit, options):
    median = statistics.median
    rows = [[series.tunnel.name, spread(series.gbit, 2), f"{ratio(all_series[0].gbit, series.gbit):.2f}",
             f"{median(series.tunnel_cpu):.1f}", f"{median(series.idle_rtt):.2f}",
             describe_rtt(series.equal_rtt), describe_rtt(series.loaded_rtt),
             f"{1 - len(series.loaded_rtt) / series.loaded_pings:.1%}"] for series in all_series]
    header = [f"{options.rounds} rounds of {options.seconds} s", "Gbit/s", "Ratio", "CPU s/GB", "Idle RTT, ms",
              f"RTT at {equal_mbit} Mbit/s (p99), ms", "RTT at its own limit (p99), ms", "Pings lost at its limit"]
    plotted = {key: {series.tunnel.name: median(getattr(series, key)) for series in all_series}
               for key in ("gbit", "equal_rtt")}
    save(options, table(header, rows), plotted=plotted)


def program(name):
    path = shutil.which(name)
    if path is None:
        raise argparse.ArgumentTypeError(f"{name} is not an executable program")
    return os.path.abspath(path)


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--baseline", type=program, help="another ginnel binary to compare with")
    parser.add_argument("--wireguard-go", type=program, default="wireguard-go", help="the wireguard-go binary")
    parser.add_argument("--nebula", type=program, default="nebula", help="the nebula binary, next to its nebula-cert")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=3)
    options = parse_options(parser, rounds=1, seconds=1)
    with contextlib.ExitStack() as stack:
        workdir = stack.enter_context(tempfile.TemporaryDirectory(prefix=f"gl{os.getpid()}-"))
        binaries = {Ginnel: options.ginnel, Baseline: options.baseline,
                    WireguardGo: options.wireguard_go, Nebula: options.nebula}
        all_series = []
        for serial, (kind, binary) in enumerate(binaries.items()):
            if binary:
                link = stack.enter_context(Link(workdir, serial))
                all_series.append(Series(stack.enter_context(kind(link, binary))))
                start_iperf_server(link)
        for turn in range(options.rounds):
            for series in rotated(all_series, turn):
                measure(series, options.seconds)
        equal_mbit = round(EQUAL_SHARE * 1000 * min(statistics.median(series.gbit) for series in all_series))
        for turn in range(options.rounds):
            for series in rotated(all_series, turn):
                _, replies = transfer(series.tunnel, options.seconds, "-b", f"{equal_mbit}M")
                series.equal_rtt += replies.values()
    report(all_series, equal_mbit, options)


if __name__ == "__main__":
    main()
