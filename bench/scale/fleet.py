#!/usr/bin/python3
"""Measures what a hub and a node cost as the network grows.

The hubs have one core to themselves. On another, fleet_generator runs the crowd, and five daemons
serve as probes. Run it in a new network namespace: unshare -n bench/scale/fleet.py
"""
import contextlib
import os
import shutil
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent))
from networks import PROBE_PREFIX, PROBES, Ginnel, Nebula, seconds_for  # noqa: E402
from reporting import argument_parser, parse_options, save, table, verdict  # noqa: E402
from testbed import TrafficCounter, cpu_seconds, kill, prepare_host, resident_megabytes  # noqa: E402

# key: (heading, decimal places)
FIGURES = {"join": ("All joined, s", 1), "probe_start": ("Probe restart, kB", 1),
           "probe_traffic": ("Probe idle, B/s", 0), "probe_memory": ("Probe memory, MB", 1),
           "hub_memory": ("Hub memory, MB", 0), "hub_cpu": ("Hub idle CPU, % of a core", 1),
           "first_contact": ("First contact, ms", 1), "restart": ("All back after a hub restart, s", 1),
           "elections": ("Elections", 0)}
ONE_HUB, THREE_HUBS = "Ginnel", "Ginnel, three hubs"
# (network, nodes, figure, highest value)
LIMITS = [(ONE_HUB, 1000, "join", 60), (ONE_HUB, 10_000, "hub_memory", 400), (ONE_HUB, 10_000, "hub_cpu", 25),
          (ONE_HUB, 10_000, "restart", 60), (THREE_HUBS, 3000, "elections", 0)]
PROBE_GROWTH_MAX = 1.25  # from 500 to 10,000 nodes


class GeneratorError(Exception):
    """The generator did not keep up, so the hub had less work than it should."""


def measure(network, options):
    """Yields (key of FIGURES, value). Values are means over the probes, and maxima over the hubs."""
    yield "join", seconds_for(network.join)
    network.add_probes()
    time.sleep(options.start_seconds)
    for probe in network.probes:
        kill(probe)
    traffic = TrafficCounter(PROBE_PREFIX)
    network.start_probes()
    time.sleep(options.start_seconds)
    yield "probe_start", traffic.bytes() / PROBES / 1000

    time.sleep(options.settle_seconds)
    network.generator_problem()  # lag only lengthens the times to join and to return
    traffic, cpu_before = TrafficCounter(PROBE_PREFIX), list(map(cpu_seconds, network.hubs))
    time.sleep(options.idle_seconds)
    yield "probe_traffic", traffic.bytes() / PROBES / options.idle_seconds
    cpu = max(cpu_seconds(hub) - before for hub, before in zip(network.hubs, cpu_before))
    yield "hub_cpu", 100 * cpu / options.idle_seconds
    if problem := network.generator_problem():
        raise GeneratorError(problem)
    yield "hub_memory", max(map(resident_megabytes, network.hubs))
    yield "probe_memory", statistics.mean(map(resident_megabytes, network.probes))

    delays = network.first_contact_seconds()
    yield "first_contact", delays and 1000 * statistics.median(delays)
    yield "restart", seconds_for(network.restart_hub)
    yield "elections", network.elections()


def run(kind, options, nodes, hubs):
    """Returns the figures, and why some are missing if they are. Those from before a timeout are valid."""
    figures, problem = {}, None
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="fleet-", dir=options.dir))
        network = kind(options, nodes, hubs, directory, stack)
        try:
            for key, value in measure(network, options):
                if value is not None:
                    figures[key] = value
        except GeneratorError as error:
            figures, problem = {}, str(error)
        except TimeoutError as error:
            problem = f"{error} took over {options.limit} s"
    print(f"{kind.__name__}, {hubs} hubs, {nodes} nodes: {problem or figures}", file=sys.stderr)
    return figures, problem


def format_figure(figures, key):
    return f"{figures[key]:,.{FIGURES[key][1]}f}" if key in figures else "-"


def target_rows(results):
    for name, nodes, key, limit in LIMITS:
        if key in (figures := results.get((name, nodes), {})):
            yield [f"{name}, {nodes:,} nodes", FIGURES[key][0], format_figure(figures, key),
                   f"{limit}: {verdict(figures[key] <= limit)}"]
    small, large = (results.get((ONE_HUB, nodes), {}) for nodes in (500, 10_000))
    for key in ("probe_start", "probe_traffic", "probe_memory"):
        if key not in small or key not in large:
            continue
        growth = large[key] / small[key]
        yield ["10,000 nodes against 500", FIGURES[key][0], f"{growth:.2f}",
               f"{PROBE_GROWTH_MAX}: {verdict(growth <= PROBE_GROWTH_MAX)}"]


def parse_arguments():
    parser = argument_parser(__doc__)
    add = parser.add_argument
    add("--nodes", type=int, nargs="*", default=[100, 500, 1000, 10_000], help="sizes with one hub")
    add("--three-hubs", type=int, nargs="*", default=[3000], help="sizes with three hubs")
    add("--nebula", type=int, nargs="*", default=[100], help="sizes for Nebula, which must be in PATH")
    add("--dir", default="/var/tmp", help="a directory on the disk that the daemons use")
    add("--start-seconds", type=float, default=10, help="how long a probe's start is taken to last")
    add("--settle-seconds", type=float, default=60, help="until every node counts as idle")
    add("--idle-seconds", type=float, default=240, help="the default covers two rekey periods")
    add("--limit", type=int, default=300, help="seconds after which a phase fails")
    add("--lag-max", type=int, default=500, help="ms; a later heartbeat would be retransmitted")
    add("--plot", type=Path, help="draw the costs against the size into this SVG file")
    options = parse_options(parser, nodes=[12], three_hubs=[12], nebula=[6] if shutil.which("nebula") else [],
                            start_seconds=1, settle_seconds=0, idle_seconds=2, lag_max=60_000)
    cores = sorted(os.sched_getaffinity(0))
    if len(cores) < 2 and not options.quick:
        parser.error("this benchmark needs two cores")
    options.hub_cores, options.other_cores = cores[:1], cores[-1:]
    return options


def main():
    options = parse_arguments()
    prepare_host()
    os.sched_setaffinity(0, options.other_cores)
    results, problems, plotted = {}, [], {}
    for name, kind, hubs, sizes in [(ONE_HUB, Ginnel, 1, options.nodes), (THREE_HUBS, Ginnel, 3, options.three_hubs),
                                    ("Nebula", Nebula, 1, options.nebula)]:
        for nodes in sizes:
            results[name, nodes], problem = run(kind, options, nodes, hubs)
            if problem:
                problems.append(f"**Incomplete:** {name} with {nodes:,} nodes, because {problem}.")
            for key, value in results[name, nodes].items():
                plotted.setdefault(FIGURES[key][0], {}).setdefault(name, []).append((nodes, value))
    plotted.pop(FIGURES["elections"][0], None)
    rows = [[name, f"{nodes:,}", *(format_figure(figures, key) for key in FIGURES)]
            for (name, nodes), figures in results.items()]
    save(options, "![Cost against the size of the network](fleet.svg)",
         table(["Network", "Nodes", *(heading for heading, _ in FIGURES.values())], rows), *problems,
         table(["Run", "Figure", "Result", "Target"], list(target_rows(results))), plotted=plotted)
    if options.plot:
        from plots import draw_fleet  # only the plot needs matplotlib
        draw_fleet(plotted, options.plot)


if __name__ == "__main__":
    main()
