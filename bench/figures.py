#!/usr/bin/python3
"""Copies figures from the tables of docs/benchmarks.md into README.md and docs/comparison.md.

Each of those pages has a block between `<!-- figures begin -->` and `<!-- figures end -->`, whose wording is in this
file. bench/run rewrites the blocks, and tools/docs checks them.
"""
import argparse
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SOURCE = "docs/benchmarks.md"
NUMBER = r"\d[\d,]*(?:\.\d+)?"


class FigureError(Exception):
    """A page lacks something that the figures need."""


def find_block(text: str, name: str, page: str) -> re.Match[str]:
    """Returns a match of the text between a pair of markers."""
    matches = list(re.finditer(f"(?<=<!-- {name} begin -->).*?(?=<!-- {name} end -->)", text, re.DOTALL))
    if len(matches) != 1:
        raise FigureError(f"{page}: expected one block `{name}`, found {len(matches)}")
    return matches[0]


def table_rows(text: str) -> Iterator[list[tuple[str, str]]]:
    """Yields each row of each Markdown table, as pairs of a column's heading and a cell."""
    for table in re.findall(r"(?:^\|.*\n)+", text, re.MULTILINE):
        header, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines())
        for cells in rows:
            yield list(zip(header, cells))


@dataclass(frozen=True)
class Row:
    location: str  # for error messages
    cells: dict[str, str]

    def __getitem__(self, column: str) -> str:
        """Returns the number that starts a cell, such as 2.97 of `2.97 [2.71-3.79]`."""
        return self._number(column, rf"({NUMBER})(?: |$)")

    def rtt(self, column: str) -> str:
        """Returns the number in parentheses, such as 108 of `16.4 (108)`."""
        return self._number(column, rf"{NUMBER} \(({NUMBER})\)")

    def _number(self, column: str, pattern: str) -> str:
        if match := re.match(pattern, self.cells.get(column, "")):
            return match[1]
        raise FigureError(f"{self.location} has no figure in the column `{column}`")


@dataclass(frozen=True)
class Results:
    """The text of the benchmarks' page."""

    text: str

    def row(self, benchmark: str, *first_cells: str) -> Row:
        name = ", ".join(first_cells)
        rows = [row for row in table_rows(find_block(self.text, benchmark, SOURCE)[0])
                if tuple(cell for _, cell in row[:len(first_cells)]) == first_cells]
        if len(rows) != 1:
            raise FigureError(f"{SOURCE}: expected one row `{name}` in `{benchmark}`, found {len(rows)}")
        return Row(f"{SOURCE}: the row `{name}` in `{benchmark}`", dict(rows[0]))

    def setup(self) -> str:
        """Returns the release and the machine that were measured."""
        provenance = find_block(self.text, "provenance", SOURCE)[0]
        if match := re.search(r"(Ginnel \S+) \(.*?\) (on .*?), Linux", provenance):
            return f"{match[1]} {match[2]}"
        raise FigureError(f"{SOURCE}: `provenance` names no release and machine")


@dataclass(frozen=True)
class Comparison:
    subject: str
    section: str  # the anchor of the method and the full results
    ours: str
    theirs: str
    is_headline: bool = False  # the README shows it too


def strengths(results: Results) -> list[Comparison]:
    lossy = results.row("links", "100/20/5")
    pause = results.row("copies", "Cut: pause, s")
    control = results.row("copies", "Recorded: late control packets, %")
    ginnel, wireguard = (results.row("forward", tunnel) for tunnel in ("Ginnel", "wireguard-go"))
    return [
        Comparison("A TCP transfer on a 20 Mbit/s link with a 100 ms RTT and 5% loss", "lossy-links",
                   f"{lossy['Ginnel']} Mbit/s with CUBIC",
                   f"{lossy['WireGuard with BBR']} for wireguard-go with BBR, and {lossy['TCP CUBIC']} for plain CUBIC",
                   is_headline=True),
        Comparison("The RTT of small messages on that link while it is idle, 99th percentile", "lossy-links",
                   f"{lossy.rtt('Ginnel')} ms", f"{lossy.rtt('WireGuard with BBR')} for wireguard-go with BBR",
                   is_headline=True),
        Comparison("The pause in real-time UDP when one of two uplinks fails", "copies-over-the-standby-uplink",
                   f"{pause['Copies']} s with copies over both", f"{pause['Failover']} for Ginnel without copies",
                   is_headline=True),
        Comparison("Late control packets on two recorded LTE links", "copies-over-the-standby-uplink",
                   f"{control['Copies']}% with copies",
                   f"{control['WireGuard, second link']}% for wireguard-go on the better link"),
        Comparison("VPN throughput", "ip-forwarding",
                   f"{ginnel['Gbit/s']} Gbit/s", f"{wireguard['Gbit/s']} for wireguard-go", is_headline=True),
    ]


def losses(results: Results) -> list[Comparison]:
    def wire_bytes(workload: str) -> tuple[str, str]:
        ours, theirs = (results.row("everyday", workload, tunnel)["Wire bytes per byte"]
                        for tunnel in ("Ginnel", "wireguard-go"))
        return ours, f"{theirs} for wireguard-go"

    video = results.row("copies", "Recorded: late video packets, %")
    lte = results.row("recorded", "TMobile-LTE-short", "0%")
    pause = results.row("uplinks", "Download")
    idle, nebula = (results.row("fleet", network, "100")["Probe idle, B/s"] for network in ("Ginnel", "Nebula"))
    embedded, client, nats = (results.row("messaging", name)["Median request on two cores, µs"]
                              for name in ("Ginnel, embedded", "Ginnel, daemon client", "NATS, unencrypted"))
    return [
        Comparison("Late video packets on two recorded LTE links", "copies-over-the-standby-uplink",
                   f"{video['Copies']}% with copies",
                   f"{video['WireGuard, second link']}% for wireguard-go on the better link, "
                   f"and {video['WireGuard, first link']}% on the other"),
        Comparison("A download on that better link, and the RTT beside it, 95th percentile", "recorded-links",
                   f"{lte['Ginnel']} Mbit/s, {lte.rtt('Ginnel')} ms",
                   f"{lte['TCP BBR']} Mbit/s and {lte.rtt('TCP BBR')} ms for plain BBR"),
        Comparison("The pause in a download when an uplink fails", "uplink-failover",
                   f"{pause['Ginnel, s']} s", f"{pause['MPTCP, s']} for MPTCP"),
        Comparison("Bytes on the wire per byte of a voice call", "ordinary-traffic",
                   *wire_bytes("Voice"), is_headline=True),
        Comparison("Bytes on the wire per byte of 4-byte readings, one per second to each of 12 peers",
                   "ordinary-traffic", *wire_bytes("Telemetry to 12 peers")),
        Comparison("The traffic of an idle node with one hub", "fleet", f"{idle} B/s", f"{nebula} for Nebula"),
        Comparison("A request and its reply", "messaging",
                   f"{embedded} µs, or {client} through the daemon", f"{nats} for NATS without encryption",
                   is_headline=True),
    ]


def figure_table(results: Results, link: str, *, only_headlines: bool) -> str:
    """`link` leads from the table's page to the benchmarks."""
    def lines(comparisons: list[Comparison]) -> list[str]:
        return [f"| [{each.subject}]({link}#{each.section}) | {each.ours} | {each.theirs} |"
                for each in comparisons if each.is_headline or not only_headlines]

    return "\n".join([f"| Measured with {results.setup()} | Ginnel | Compared with |", "|---|---|---|",
                      *lines(strengths(results)), "| **Where Ginnel loses** | | |", *lines(losses(results))])


def stale_pages(root: Path) -> dict[str, str]:
    """Returns the new text of each page whose figures differ from the benchmarks."""
    results = Results((root / SOURCE).read_text(encoding="utf-8"))
    tables = {"README.md": figure_table(results, SOURCE, only_headlines=True),
              "docs/comparison.md": figure_table(results, "benchmarks.md", only_headlines=False)}
    stale = {}
    for page, table in tables.items():
        old = (root / page).read_text(encoding="utf-8")
        block = find_block(old, "figures", page)
        new = f"{old[:block.start()]}\n\n{table}\n\n{old[block.end():]}"
        if new != old:
            stale[page] = new
    return stale


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--check", action="store_true", help="change nothing, and fail if a page is stale")
    parser.add_argument("--root", type=Path, default=ROOT, help="the checkout (default: this one)")
    options = parser.parse_args()
    try:
        stale = stale_pages(options.root)
    except (FigureError, OSError) as error:
        sys.exit(str(error))
    if options.check and stale:
        sys.exit("\n".join(f"{page}: the figures differ from {SOURCE}; run bench/figures.py" for page in stale))
    for page, text in stale.items():
        (options.root / page).write_text(text, encoding="utf-8")
        print(f"wrote the figures of {page}; check that its wins and losses still hold")


if __name__ == "__main__":
    main()
