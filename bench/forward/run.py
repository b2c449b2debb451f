#!/usr/bin/env python3
"""Compares TCP throughput through Ginnel, wireguard-go and Nebula.

Each round measures every tunnel for a few seconds, so that background load affects them equally.
The medians are written to docs/benchmarks.md.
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
import time
from dataclasses import dataclass, field

from tunnels import Baseline, Ginnel, Link, Nebula, Plain, WireguardGo

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from reporting import environment, table, write_section  # noqa: E402

# Set explicitly because the kernel's default varies between machines.
CONGESTION = "cubic"
PORT = "5201"
PINGS = 200
TICKS = os.sysconf("SC_CLK_TCK")
# Background CPU utilization above this ratio is mentioned in the report.
IDLE_UTILIZATION_MAX = 0.1


@dataclass
class Series:
    """One tunnel's measurements, with one value per round."""
    tunnel: object
    gbit: list = field(default_factory=list)
    tunnel_cpu: list = field(default_factory=list)  # CPU seconds per GB
    machine_cpu: list = field(default_factory=list)
    rtt: list = field(default_factory=list)  # microseconds, the median of one round's pings
    retransmits: list = field(default_factory=list)


def process_cpu(pids):
    """Returns the total user and system CPU seconds of the processes."""
    total = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat", encoding="ascii") as file:
            fields = file.read().rpartition(")")[2].split()
        total += int(fields[11]) + int(fields[12])
    return total / TICKS


def machine_cpu():
    """Returns the total busy seconds of all cores."""
    with open("/proc/stat", encoding="ascii") as file:
        values = [int(value) for value in file.readline().split()[1:9]]
    return (sum(values) - values[3] - values[4]) / TICKS  # all but idle and iowait


def measure_tcp(link, series, seconds):
    pids = series.tunnel.pids
    tunnel, machine = process_cpu(pids), machine_cpu()
    output = subprocess.run(
        link.near.command("iperf3", "-c", series.tunnel.address, "-p", PORT, "-C", CONGESTION,
                          "-t", str(seconds), "-J"),
        capture_output=True, text=True, timeout=seconds + 20, check=False).stdout
    tunnel, machine = process_cpu(pids) - tunnel, machine_cpu() - machine
    document = json.loads(output)
    if "error" in document:
        raise RuntimeError(f"{series.tunnel.name}: iperf3: {document['error']}")
    received = document["end"]["sum_received"]
    gigabytes = received["bytes"] / 1e9
    series.gbit.append(received["bits_per_second"] / 1e9)
    series.tunnel_cpu.append(tunnel / gigabytes)
    series.machine_cpu.append(machine / gigabytes)
    series.retransmits.append(document["end"]["sum_sent"]["retransmits"])


def measure_rtt(link, series):
    output = link.near.run("ping", "-n", f"-c{PINGS}", "-i0.002", "-W1", series.tunnel.address,
                           check=False)
    times = [float(text) * 1000 for text in re.findall(r"time=([\d.]+) ms", output)]
    if times:
        series.rtt.append(statistics.median(times))


def measure(link, tunnels, rounds, seconds):
    all_series = [Series(tunnel) for tunnel in tunnels]
    for i in range(rounds):
        # Rotate the order in each round to reduce ordering bias.
        for series in all_series[i % len(tunnels):] + all_series[:i % len(tunnels)]:
            measure_rtt(link, series)
            measure_tcp(link, series, seconds)
            print(f"round {i + 1} {series.tunnel.name:14} {series.gbit[-1]:7.2f} Gbit/s "
                  f"{series.tunnel_cpu[-1]:7.2f} s/GB (machine: {series.machine_cpu[-1]:.2f}), "
                  f"{series.retransmits[-1]} retransmits", file=sys.stderr, flush=True)
    return all_series


def spread(values, digits):
    if not values:
        return "-"
    low, high = min(values), max(values)
    return f"{statistics.median(values):.{digits}f} [{low:.{digits}f}-{high:.{digits}f}]"


def report(all_series, options, utilization):
    text = f"Measured on {environment()}, in {options.rounds} interleaved rounds of {options.seconds} s."
    if utilization > IDLE_UTILIZATION_MAX:
        text += f"\nThe machine was already {utilization:.0%} busy."
    rows = [[series.tunnel.name, series.tunnel.version, str(series.tunnel.mtu), spread(series.gbit, 2),
             spread(series.tunnel_cpu, 2) if series.tunnel.pids else "-", spread(series.rtt, 0)]
            for series in all_series]
    return text + "\n\n" + table(["Tunnel", "Version", "MTU", "Gbit/s", "CPU s/GB", "RTT, µs"], rows)


def cpu_utilization(seconds=1.0):
    before = machine_cpu()
    time.sleep(seconds)
    return (machine_cpu() - before) / seconds / os.cpu_count()


def program(name):
    path = shutil.which(name)
    if path is None:
        raise argparse.ArgumentTypeError(f"{name} is not an executable program")
    return os.path.abspath(path)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--ginnel", type=program, help="the ginnel binary; omit it to measure only the other tunnels")
    parser.add_argument("--baseline", type=program, help="another ginnel binary to compare with")
    parser.add_argument("--wireguard-go", type=program, default="wireguard-go", help="the wireguard-go binary")
    parser.add_argument("--nebula", type=program, default="nebula", help="the nebula binary, next to its nebula-cert")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=4)
    parser.add_argument("--print", action="store_true", help="do not update docs/benchmarks.md")
    parser.add_argument("--two-addresses", action="store_true",
                        help="give each host a second address, so that Ginnel sets the source of each packet")
    options = parser.parse_args()
    busy = cpu_utilization()
    with contextlib.ExitStack() as stack:
        workdir = stack.enter_context(tempfile.TemporaryDirectory(prefix=f"gl{os.getpid()}-"))
        link = stack.enter_context(Link(workdir))
        if options.two_addresses:
            link.near.ip(["address add 10.99.1.1/32 dev lo"])
            link.far.ip(["address add 10.99.1.2/32 dev lo"])
        binaries = {Ginnel: options.ginnel, Baseline: options.baseline, WireguardGo: options.wireguard_go,
                    Nebula: options.nebula}
        tunnels = [Plain(link)] + [kind(link, binary) for kind, binary in binaries.items() if binary]
        for tunnel in tunnels:
            stack.enter_context(tunnel)
        link.start(link.far, "iperf3.log", "iperf3", "-s", "-p", PORT)
        time.sleep(0.5)
        text = report(measure(link, tunnels, options.rounds, options.seconds), options, busy)
    print(text)
    if not options.print:
        write_section("forward", text)
    return 0


if __name__ == "__main__":
    sys.exit(main())
