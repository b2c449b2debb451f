"""Measures video and control packets on two uplinks: failover, copies, and WireGuard on each link alone.

The row `recorded` needs the mahimahi files ATT-LTE-driving-2016 and TMobile-LTE-short, each as .up and .down,
in --traces. The columns of a row run at the same time, each in a lab of its own.
"""
import concurrent.futures
import contextlib
import random
import statistics
import sys
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "bench"), str(ROOT / "bench/links"), str(ROOT / "tests")]
import flows  # noqa: E402
import reporting  # noqa: E402
from streams import Stream  # noqa: E402
from support.emulated_link import FAR, LinkEmulator  # noqa: E402
from support.lab import World  # noqa: E402
from support.netns import Namespace, call  # noqa: E402
from support.polling import wait_for  # noqa: E402
from support.sites import COMMON_SYSCTLS, CORE, ROUTER_SYSCTLS, wan_lines  # noqa: E402
from support.uplink_lab import UplinkLab, uplink_lab  # noqa: E402
from support.wireguard_go import WireGuardGo  # noqa: E402

WIREGUARD_UPLINKS = {"wireguard-1": "eth0", "wireguard-2": "eth1"}
COLUMNS = {"wireguard-1": "WireGuard, first link", "wireguard-2": "WireGuard, second link", "failover": "Failover",
           "copies": "Copies"}
TRACES = {"eth0": "ATT-LTE-driving-2016", "eth1": "TMobile-LTE-short"}
EVEN_LINKS = {"eth0": "delay=25 rate=20", "eth1": "delay=35 rate=20"}
UNEVEN_LINKS = {"eth0": "delay=50 rate=20", "eth1": "delay=15 rate=2"}
WARM_UP_SECONDS = 3
SLOW_START_SECONDS = 5
READY_SECONDS = 30
WIREGUARD_PORT, DISCARD_PORT = 51820, 9


@contextlib.contextmanager
def emulate(lab, uplink, settings, options):
    """Puts an emulated link between the uplink's NAT and the core, and yields it."""
    site = lab.sites[uplink]
    # The emulator needs the device name `wan` at both ends, so each link ends at a router of its own.
    carrier = Namespace(f"{site.edge.name}-carrier")
    call("ip", "netns", "add", carrier.name)
    try:
        carrier.sysctl(COMMON_SYSCTLS | ROUTER_SYSCTLS)
        site.edge.ip(["link set wan down", "link set wan name core", f"link set core netns {carrier.name}"])
        with LinkEmulator(options.link, [(site.edge, site.external), (carrier, FAR)], settings, real_time=True) as link:
            site.edge.ip(["route add default dev wan"])
            carrier.ip([*wan_lines(FAR, dev="core"), f"route add {site.external} dev wan"])
            lab.world.core.ip([f"route replace {site.external} via {FAR} dev {site.up} onlink"])
            link.ends = {"uplink": (site.edge, CORE), "downlink": (carrier, site.external)}
            yield link
    finally:
        call("ip", "netns", "del", carrier.name)


def start_wireguard(stack, uplink, prepare):
    world = stack.enter_context(World(["portrestricted", "portrestricted", "open"]))
    lab = UplinkLab(world)
    prepare(lab)
    lab.ns.ip([f"route add default via {lab.gateway(uplink)} metric 1"])
    server, workdir = world.peers[1], stack.enter_context(tempfile.TemporaryDirectory())
    vehicle, station = (stack.enter_context(WireGuardGo(ns, workdir, ns.name)) for ns in (lab.ns, server.ns))
    station.configure(vehicle.public, ["10.77.0.1/32"], port=WIREGUARD_PORT)
    station.up(["10.77.0.2/24"], [])
    vehicle.configure(station.public, ["10.77.0.2/32"], endpoint=f"{server.address}:{WIREGUARD_PORT}")
    vehicle.up(["10.77.0.1/24"], [])
    return vehicle, station


def start_ginnel(stack, has_copies, prepare, options):
    lab = stack.enter_context(uplink_lab(options.ginnel, far="open", prepare=prepare))
    if has_copies:
        lab.alice.cli("config", "set", "uplinks.copies", "true")
        lab.alice.cli("config", "reload")
    if lab.mesh.ping_until_direct(lab.alice, lab.bob).direct is None:
        raise RuntimeError("no direct path")
    lab.wait_for_states(eth0="active", eth1="standby")
    return lab.alice, lab.bob


def cut(bed, seconds, _options):
    before = seconds / 2 + random.uniform(-0.5, 0.5)  # a random phase of every timer
    time.sleep(before)
    bed.links["eth0"].configure("loss=100")
    time.sleep(seconds - before)


def replay(bed, seconds, options):
    for uplink, link in bed.links.items():
        for direction, suffix in (("uplink", "up"), ("downlink", "down")):
            link.configure(f"{direction} trace={options.traces.resolve() / TRACES[uplink]}.{suffix} queue=500")
            # A trace starts with the next packet, and an idle standby may send none for a long time.
            ns, address = link.ends[direction]
            with ns.socket() as sock:
                sock.sendto(b"", (address, DISCARD_PORT))
    time.sleep(seconds)


def download(bed, seconds, _options):
    """Returns the goodput in Mbit/s."""
    with contextlib.closing(flows.Sink(bed.station.ns)), \
            contextlib.closing(flows.Download(bed.vehicle.ns, (bed.station.addresses[0], flows.PORT), "cubic")) as flow:
        time.sleep(SLOW_START_SECONDS)
        before, start = flow.received(), time.monotonic()
        time.sleep(seconds)
        return (flow.received() - before) * 8e-6 / (time.monotonic() - start)


ROWS = {"cut": SimpleNamespace(links=EVEN_LINKS, run=cut, seconds=30),
        "recorded": SimpleNamespace(links=EVEN_LINKS, run=replay, seconds=120),
        "download": SimpleNamespace(links=UNEVEN_LINKS, run=download, seconds=20)}
# Each line is (row, figure, label, decimals, upper limit for the column "Copies").
LINES = [("cut", "pause", "pause, s", 2, 0.15),
         ("cut", "control", "late control packets, %", 1, None),
         ("cut", "video", "late video packets, %", 1, None),
         ("recorded", "control", "late control packets, %", 1, 1),
         ("recorded", "video", "late video packets, %", 1, 1.5),
         ("download", "control", "late control packets, %", 1, None),
         ("download", "mbit", "Mbit/s", 1, None)]
DOWNLOAD_RATIO_MIN = 0.9


def measure(row, column, options):
    """Returns the figures of one run."""
    with contextlib.ExitStack() as stack:
        bed = SimpleNamespace(links={})
        # The nodes need the links until they have stopped, so the links are removed last.
        emulators = stack.enter_context(contextlib.ExitStack())

        def prepare(lab):
            for uplink, settings in ROWS[row].links.items():
                bed.links[uplink] = emulators.enter_context(emulate(lab, uplink, settings, options))

        if column in WIREGUARD_UPLINKS:
            bed.vehicle, bed.station = start_wireguard(stack, WIREGUARD_UPLINKS[column], prepare)
        else:
            bed.vehicle, bed.station = start_ginnel(stack, column == "copies", prepare, options)
        video = stack.enter_context(Stream(bed.vehicle, bed.station, per_second=30, burst=2, size=1040))
        control = stack.enter_context(Stream(bed.station, bed.vehicle, per_second=50, burst=1, size=160))
        wait_for("both streams", lambda: video.arrivals and control.arrivals, READY_SECONDS)
        time.sleep(WARM_UP_SECONDS)
        if column == "copies":
            wait_for("copies", lambda: "copied over" in bed.vehicle.cli("why", bed.station.name), READY_SECONDS)
        start = time.monotonic()
        mbit = ROWS[row].run(bed, options.seconds or ROWS[row].seconds, options)
        end = time.monotonic()
        time.sleep(1)  # for the packets in flight
    if duplicates := video.duplicates() + control.duplicates():
        raise RuntimeError(f"{row}, {column}: the application received {duplicates} duplicates")
    return {"video": video.late_percent(start, end), "control": control.late_percent(start, end),
            "pause": max(video.pause(start, end), control.pause(start, end)), "mbit": mbit}


def measure_row(row, options):
    """Returns {column: the figures of each round}."""
    results = {column: [] for column in options.columns}
    for _ in range(options.rounds):
        with concurrent.futures.ProcessPoolExecutor(len(results)) as pool:
            runs = {column: pool.submit(measure, row, column, options) for column in results}
        for column, run in runs.items():
            results[column].append(run.result())
    return results


def format_line(results, row, figure, label, decimals, limit):
    values = {column: [run[figure] for run in runs] for column, runs in results[row].items()}
    target = ""
    if limit and "copies" in values:
        target = f"At most {limit}: {reporting.verdict(statistics.median(values['copies']) <= limit)}"
    if figure == "mbit" and {"copies", "failover"} <= values.keys():
        ratio = reporting.ratio(values["copies"], values["failover"])
        target = f"At least {DOWNLOAD_RATIO_MIN} of failover: {ratio:.2f}, {reporting.verdict(ratio >= DOWNLOAD_RATIO_MIN)}"
    return [f"{row.capitalize()}: {label}", *(reporting.spread(cell, decimals) for cell in values.values()), target]


def main():
    parser = reporting.argument_parser(__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--columns", nargs="+", choices=COLUMNS, default=list(COLUMNS))
    parser.add_argument("--traces", type=Path, default=ROOT / "build/traces", help="a directory")
    parser.add_argument("--seconds", type=int, help="replaces each row's own duration")
    parser.add_argument("--rounds", type=int, default=3)
    options = reporting.parse_options(parser, seconds=3, rounds=1)
    notes = []
    has_traces = all((options.traces / f"{name}.{suffix}").exists() for name in TRACES.values() for suffix in ("up", "down"))
    if "recorded" in options.rows and not has_traces:
        options.rows.remove("recorded")
        notes.append("The recorded links were not measured, because there were no recordings.")
    results = {row: measure_row(row, options) for row in options.rows}
    durations = ", ".join(f"{row} {options.seconds or ROWS[row].seconds} s" for row in results)
    header = [f"{options.rounds} runs ({durations})", *(COLUMNS[column] for column in options.columns), "Target for copies"]
    lines = [format_line(results, *line) for line in LINES if line[0] in results]
    reporting.save(options, reporting.table(header, lines), *notes)


if __name__ == "__main__":
    main()
