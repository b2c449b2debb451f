#!/usr/bin/env python3
"""Compares Ginnel with wireguard-go for ordinary traffic, on links that lose little or nothing.

    client --- emulated link --- router and hub --- servers

The two tunnels run at the same time, each on its own copy of this network. The bystander is a TCP upload from the
client to the router, outside the tunnel.
"""
import contextlib
import os
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial

from flows import Sink
from testbed import EmulatedLink, add_hosts, ipv4_address, map_links, start_mesh
from workloads import Media, Pages, Server, Transfer

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from reporting import argument_parser, parse_options, save, table  # noqa: E402
from support.emulated_link import FAR  # noqa: E402
from support.wireguard_go import WireGuardGo  # noqa: E402

WIREGUARD_PORT = 51820


@dataclass
class Scenario:
    link: str  # arguments of the emulator
    workload: object  # runs once for each server
    servers: int = 1
    has_bystander: bool = False


UPLINK = "rate=10 delay=25 queue=50"
SCENARIOS = {
    "Camera": Scenario("rate=10 delay=30 jitter=8 queue=200",
                       partial(Media, rate=25, sizes=[130_000] + [5000] * 24, deadline=0.25)),
    "Game stream": Scenario("rate=50 delay=20 loss=0.5", partial(Media, rate=60, sizes=[16_000], deadline=0.05, parity=0.2)),
    "Voice": Scenario(UPLINK + " jitter=8", partial(Media, rate=50, sizes=[172], deadline=0.1)),
    "Page loads": Scenario(UPLINK, Pages),
    "Telemetry to 12 peers": Scenario("rate=0.128 delay=25 queue=500", partial(Media, rate=1, sizes=[4], deadline=0.5), 12),
    "3 uploads and a bystander": Scenario(UPLINK, Transfer, 3, has_bystander=True),
    "8 uploads": Scenario(UPLINK, Transfer, 8),
    "8 downloads": Scenario(UPLINK, partial(Transfer, is_download=True), 8),
}


def start_ginnel(stack, link, hosts, options):
    """Returns the addresses of the hosts in the tunnel."""
    return [ipv4_address(server) for server in start_mesh(stack, link, hosts, options).peers[1:]]


def start_wireguard(stack, link, hosts, _options):
    """Returns the addresses of the hosts in the tunnel."""
    workdir = stack.enter_context(tempfile.TemporaryDirectory())
    client = stack.enter_context(WireGuardGo(link.near, workdir, "client"))
    config = f"[Interface]\nPrivateKey = {client.private}\n"
    addresses = [f"10.98.0.{2 + index}" for index in range(len(hosts))]
    for host, address in zip(hosts, addresses):
        server = stack.enter_context(WireGuardGo(host.ns, workdir, host.name))
        server.configure(client.public, ["10.98.0.1/32"], port=WIREGUARD_PORT)
        server.up([f"{address}/24"], routes=[])
        config += (f"[Peer]\nPublicKey = {server.public}\nAllowedIPs = {address}/32\n"
                   f"Endpoint = {host.addresses[0]}:{WIREGUARD_PORT}\n")
    client.load(config)
    client.up(["10.98.0.1/24"], routes=[])
    return addresses


def describe(workloads, results, report, seconds):
    """Returns the cells for the score, the traffic on the link, and the drops in its queues."""
    kind = type(workloads[0])
    directions = [report["uplink"], report["downlink"]]
    wire_rate = sum(counts["offered_bytes"] for counts in directions) / seconds
    return [f"{kind.combine(result.score for result in results[:len(workloads)]):.2f} {kind.unit}",
            f"{wire_rate / sum(result.payload_bytes for result in results):.2f}",
            f"{max(counts['queue_full'] / max(counts['offered'], 1) for counts in directions):.1%}"]


def measure(case, options):
    name, start_tunnel = case
    scenario = SCENARIOS[name]
    with contextlib.ExitStack() as stack:
        def serve(ns, address):
            return Server(ns, address, stack.enter_context(contextlib.closing(Sink(ns))))

        link = stack.enter_context(EmulatedLink(options.link, scenario.link, real_time=True))
        hosts = add_hosts(stack, link, scenario.servers)
        workloads = [scenario.workload(link.near, serve(host.ns, address))
                     for host, address in zip(hosts, start_tunnel(stack, link, hosts, options))]
        flows = workloads + ([Transfer(link.near, serve(link.far, FAR))] if scenario.has_bystander else [])

        time.sleep(options.warmup)
        link.report()
        for flow in flows:
            flow.mark()
        time.sleep(options.seconds)
        report = link.report()
        with ThreadPoolExecutor(len(flows)) as pool:
            results = list(pool.map(lambda flow: flow.result(), flows))
    bystander = f"{results[-1].score:.2f} Mbit/s, {flows[-1].loss:.1%} lost" if scenario.has_bystander else ""
    return [*describe(workloads, results, report, options.seconds), bystander]


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--scenarios", nargs="+", default=list(SCENARIOS), choices=SCENARIOS)
    # The measurement starts and ends between two key frames or pages, so that it covers whole ones.
    parser.add_argument("--warmup", type=float, default=5.5, help="seconds")
    parser.add_argument("--seconds", type=float, default=24)
    options = parse_options(parser, warmup=1.5, seconds=2)
    sys.setswitchinterval(0.0005)  # keeps sender threads from delaying the receivers
    tunnels = {"Ginnel": start_ginnel, "wireguard-go": start_wireguard}
    rows = []
    for name in options.scenarios:
        results = map_links(measure, [(name, start) for start in tunnels.values()], options)
        rows += [[name, tunnel, *cells] for tunnel, cells in zip(tunnels, results)]
    save(options, table([f"One run of {options.seconds:g} s", "Tunnel", "Result", "Wire bytes per byte", "Dropped by the link's queue",
                         "Bystander"], rows))


if __name__ == "__main__":
    main()
