#!/usr/bin/env python3
"""Compares the default settings with link repair turned off, on links of 1 Gbit/s.

    server --- emulated link --- router and hub --- peers

The server sends to every peer at once. Each setting has its own copy of this network, and they take turns.
"""
import contextlib
import os
import statistics
import sys
import time
from dataclasses import dataclass
from types import SimpleNamespace

from flows import PORT, Bulk, Sink
from testbed import SYSCTLS, EmulatedLink, LinkProfile, add_hosts, disable_repair, ipv4_address, start_mesh
from transports import Stream

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from reporting import argument_parser, parse_options, process_cpu, ratio, rotated, save, spread, table  # noqa: E402

DRAIN_SECONDS = 1


@dataclass
class Scenario:
    title: str
    profile: str
    peers: int
    congestion: str  # of the TCP connections
    is_stream: bool = False  # through `ginnel forward`; its control is TCP through the TUN device


SCENARIOS = {
    "clean": Scenario("8 peers, CUBIC", "50/1000/0", 8, "cubic"),
    "bbr": Scenario("8 peers, BBR", "50/1000/0.1", 8, "bbr"),
    "cubic": Scenario("8 peers, CUBIC", "50/1000/0.1", 8, "cubic"),
    "long": Scenario("1 peer, BBR", "150/1000/0.1", 1, "bbr"),
    "stream": Scenario("1 stream", "150/1000/0", 1, "bbr", is_stream=True),
}


@dataclass
class Sample:
    mbit: float
    server_cpu: float  # seconds per GB
    batch: float  # packets per send of the server
    emulator_cpu: float  # share of a core
    lag_ms: float  # the emulator's p99
    emulator_drops: int


class Network:
    """One copy of the network. `addresses` are where the server connects to reach each of the sinks."""

    def __init__(self, stack, scenario, has_repair, options):
        self.link = stack.enter_context(EmulatedLink(options.link, LinkProfile(scenario.profile).emulator_args,
                                                     real_time=True, offloads=True))
        self.hosts = add_hosts(stack, self.link, scenario.peers)
        for ns in (self.link.near, *(host.ns for host in self.hosts)):
            ns.sysctl(SYSCTLS)
        self.sinks = [stack.enter_context(contextlib.closing(Sink(host.ns))) for host in self.hosts]
        mesh = start_mesh(stack, self.link, self.hosts, options)
        self.server, *peers = mesh.peers
        if not has_repair:
            disable_repair(*mesh.peers)
            for peer in peers:
                mesh.ping_until_direct(self.server, peer)
        if scenario.is_stream and has_repair:
            self.addresses = [stack.enter_context(Stream(SimpleNamespace(near=self.server, far=peers[0]))).address]
        else:
            self.addresses = [(ipv4_address(peer), PORT) for peer in peers]

    def measure(self, addresses, congestion, options):
        with contextlib.ExitStack() as stack:
            flows = [stack.enter_context(contextlib.closing(Bulk(self.link.near, address, congestion, sink)))
                     for address, sink in zip(addresses, self.sinks)]

            def read_counters():
                return (time.monotonic(), sum(flow.received() for flow in flows),
                        process_cpu([self.server.process.pid]), process_cpu([self.link.emulator.pid]))

            time.sleep(options.warmup)
            self.link.report()
            before = read_counters()
            time.sleep(options.seconds)
            seconds, received, server_cpu, emulator_cpu = (b - a for a, b in zip(before, read_counters()))
            report = self.link.report()
        time.sleep(DRAIN_SECONDS)
        return Sample(received * 8e-6 / seconds, server_cpu / max(received, 1) * 1e9,
                      report["uplink"]["offered"] / max(report["uplink"]["reads"], 1), emulator_cpu / seconds,
                      report["late_us"]["p99"] / 1000, report["dropped_by_emulator"])


def measure(scenario, options):
    """Returns the samples with the default settings, those without repair, and one without a tunnel."""
    with contextlib.ExitStack() as stack:
        networks = [Network(stack, scenario, has_repair, options) for has_repair in (True, False)]
        samples = {network: [] for network in networks}
        for turn in range(options.rounds):
            for network in rotated(networks, turn):
                samples[network].append(network.measure(network.addresses, scenario.congestion, options))
        # BBR ignores the loss, so this shows what the emulator and the load generator can carry.
        bare = networks[0].measure([(host.addresses[0], PORT) for host in networks[0].hosts], "bbr", options)
    return *samples.values(), bare


def describe(scenario, default, control, bare):
    def both(field):
        return " / ".join(f"{statistics.median(getattr(each, field) for each in samples):.1f}" for samples in (default, control))

    rates = [[each.mbit for each in samples] for samples in (default, control)]
    return [scenario.title, scenario.profile, *map(spread, rates), f"{ratio(*rates):.2f}", both("server_cpu"), both("batch"),
            f"{bare.mbit:,.0f}"]


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--scenarios", nargs="+", default=list(SCENARIOS), choices=SCENARIOS)
    parser.add_argument("--warmup", type=float, default=6, help="seconds")
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    options = parse_options(parser, warmup=1, seconds=1, rounds=1)
    rows, samples = [], []
    for name in options.scenarios:
        default, control, bare = measure(SCENARIOS[name], options)
        rows.append(describe(SCENARIOS[name], default, control, bare))
        samples += [*default, *control, bare]
    header = [f"{options.rounds} rounds of {options.seconds:g} s", "Link", "Default, Mbit/s", "Repair off, Mbit/s", "Ratio",
              "Server CPU, s/GB", "Datagrams per send", "BBR without a tunnel, Mbit/s"]
    save(options, table(header, rows),
         f"Each round opens new connections, and waits {options.warmup:g} s. The emulator used at most "
         f"{max(each.emulator_cpu for each in samples):.0%} of a core, its p99 lag was at most "
         f"{max(each.lag_ms for each in samples):.1f} ms, and it dropped "
         f"{sum(each.emulator_drops for each in samples)} packets of its own accord.")


if __name__ == "__main__":
    main()
