#!/usr/bin/env python3
"""The plots and the tables of docs/bad-links.md.

    bench/links/report.py NAME     # from results/NAME.json

A plot needs three rows that differ only in their loss, as 100/20/0 to 100/20/10.
"""
import json
import os
import statistics
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "../gossip"))
sys.path.append(os.path.join(HERE, ".."))
from page import write_section  # noqa: E402
from svg import Axis, Chart  # noqa: E402
from targets import median, targets  # noqa: E402

DOCS = os.path.join(HERE, "../../docs")
SHOWN = {"ginnel TUN": "ginnel TUN", "TCP bbr": "TCP bbr", "TCP cubic": "TCP cubic",
         "ginnel stream": "ginnel stream", "kcptun fast3 10+3": "kcptun"}
CHARTS = [("goodput", "mbit", "goodput, Mbit/s"),
          ("messages", "alone_p99", "99 % of small messages are back after, ms"),
          ("beside", "beside_p99", "the same beside a stream, ms")]


def series(rows, carrier, key):
    """(loss, median) for each row that has it."""
    points = []
    for loss, row in sorted(rows.items()):
        values = [r[key] for r in row["carriers"].get(carrier, []) if r.get(key) is not None]
        if values:
            points.append((loss, statistics.median(values)))
    return points


def cell(results):
    """Goodput, bytes on the wire for each of payload, and the p99 of small messages."""
    wire, late = median(results, "wire_per_payload"), median(results, "alone_p99")
    parts = [f"**{median(results, 'mbit'):.1f}**", wire and f"{wire:.2f}", late and f"{late:.0f}"]
    return " / ".join(part for part in parts if part)


def table(head, lines):
    return "\n".join(f"| {' | '.join(line)} |" for line in [head, ["---"] * len(head), *lines])


def rows_table(rows):
    names = sorted({name for row in rows.values() for name in row["carriers"]}, key=str.lower)
    lines = []
    for link, row in rows.items():
        found = row["carriers"]
        late = median([r for results in found.values() for r in results], "late_p99_us")
        lines.append([link, *(cell(found[name]) if name in found else "" for name in names),
                      f"{late / 1000:.1f} ms"])
    return table(["link", *names, "emulator late"], lines)


def plot(document):
    links = {}  # "100/100": {loss: row}
    for name, row in document["rows"].items():
        link, _, loss = name.rpartition("/")
        if link and loss.isdigit():
            links.setdefault(link, {})[float(loss)] = row
    for link, rows in links.items():
        if len(rows) < 3:
            continue
        rtt, rate = link.split("/")
        for what, key, label in CHARTS:
            chart = Chart(f"A link of {rate} Mbit/s and {rtt} ms that loses packets",
                          Axis("loss, percent", ticks=sorted(rows)), Axis(label))
            for carrier, name in SHOWN.items():
                chart.line(name, series(rows, carrier, key))
            path = os.path.join(DOCS, "plots", f"links-{rtt}-{rate}-{what}.svg")
            chart.write(path)


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with open(os.path.join(HERE, "results", f"{sys.argv[1]}.json"), encoding="utf-8") as file:
        document = json.load(file)
    plot(document)
    for name, text in (("rows", rows_table(document["rows"])),
                       ("targets", table(["target", "link", "measured", "holds"], targets(document)))):
        write_section(f"<!-- {name} begin -->", f"<!-- {name} end -->", "", text,
                      os.path.join(DOCS, "bad-links.md"))
    return 0


if __name__ == "__main__":
    sys.exit(main())
