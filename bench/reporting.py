"""Options and output that the benchmarks share. Each saves its result, and bench/run publishes them."""
import argparse
import json
import os
import statistics
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
HOST_CONGESTION = "cubic"  # of every TCP connection that does not choose its own
CONGESTION_SYSCTL = Path("/proc/sys/net/ipv4/tcp_congestion_control")


def argument_parser(description):
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=lambda text: Path(text).resolve(), default=ROOT / "build/bench")
    parser.add_argument("--quick", action="store_true", help="only check that the benchmark runs")
    parser.add_argument("--out", type=Path, help="save the result as JSON")
    return parser


def parse_options(parser, **quick):
    """`quick` holds the defaults that apply with --quick."""
    if parser.parse_args().quick:
        parser.set_defaults(**quick)
    options = parser.parse_args()
    if (congestion := CONGESTION_SYSCTL.read_text(encoding="ascii").strip()) != HOST_CONGESTION:
        print(f"warning: TCP defaults to {congestion} here, but to {HOST_CONGESTION} under bench/run", file=sys.stderr)
    options.ginnel, options.link = str(options.build / "ginnel"), str(options.build / "ginnel-link")
    return options


def save(options, *paragraphs, plotted=None):
    """`paragraphs` are Markdown, and `plotted` holds the values that plots.py needs."""
    text = "\n\n".join(paragraphs)
    print(text)
    if options.out:
        options.out.write_text(json.dumps({"text": text, "plotted": plotted}), encoding="utf-8")


def process_cpu(pids):
    """Returns the total user and system CPU seconds of the processes."""
    ticks = 0
    for pid in pids:
        fields = Path(f"/proc/{pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def rotated(items, turn):
    """Returns the order of a round, in which a different item goes first each time."""
    first = turn % len(items)
    return items[first:] + items[:first]


def percentile(values, fraction):
    return sorted(values)[int(fraction * len(values))]


def spread(values, digits=0):
    return f"{statistics.median(values):,.{digits}f} [{min(values):,.{digits}f}-{max(values):,.{digits}f}]"


def ratio(ours, theirs):
    """Returns the median ratio over the rounds."""
    return statistics.median(a / b for a, b in zip(ours, theirs, strict=True))


def verdict(is_met):
    return "met" if is_met else "**missed**"


def table(header, rows):
    lines = [f"| {' | '.join(cells)} |" for cells in [header, *rows]]
    lines.insert(1, "|" + "---|" * len(header))
    return "\n".join(lines)
