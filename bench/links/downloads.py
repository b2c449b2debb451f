#!/usr/bin/env python3
"""Compares the time of a download on a new connection, on a cold and on a warm session."""
import itertools
import os
import sys
import time

from flows import fetch
from testbed import LinkProfile, map_links, testbed, wire_bytes
from transports import Kcptun, Stream, Tun

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from reporting import argument_parser, parse_options, save, spread, table  # noqa: E402

SIZES = {"100 kB": 10**5, "1 MB": 10**6, "10 MB": 10**7}
SETTLE_SECONDS = 1  # for the retransmissions that follow a download
TRANSPORTS = {"Ginnel": lambda link, mesh, profile: Tun(mesh),
              "Ginnel stream": lambda link, mesh, profile: Stream(mesh),
              "kcptun FEC": lambda link, mesh, profile: Kcptun(link, profile, 3)}


def measure(case, options):
    """Returns the seconds of the first download, those of the warm ones, and their wire bytes per byte.

    Each case has its own network.
    """
    name, size = case
    profile = LinkProfile(options.profile)
    with testbed(profile, options) as (link, mesh, _), TRANSPORTS[name](link, mesh, profile) as transport:
        cold = fetch(link.near, transport.address, size)
        fetch(link.near, transport.address, max(SIZES.values()))
        time.sleep(SETTLE_SECONDS)
        link.report()
        warm = []
        for _ in range(options.rounds):
            time.sleep(options.pause)
            warm.append(fetch(link.near, transport.address, size))
        time.sleep(SETTLE_SECONDS)
        return cold, warm, wire_bytes(link.report()) / (size * options.rounds)


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--profile", default="200/50/3")
    parser.add_argument("--transports", nargs="+", choices=TRANSPORTS, default=list(TRANSPORTS))
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--sizes", nargs="+", choices=SIZES, default=list(SIZES))
    parser.add_argument("--pause", type=float, default=5, help="idle seconds before each warm download")
    options = parse_options(parser, rounds=1, pause=0)
    rows = []
    for name in options.transports:
        results = map_links(measure, itertools.product([name], map(SIZES.get, options.sizes)), options)
        rows.append([f"{name}, cold", *(f"{cold:.2f}" for cold, _, _ in results)])
        rows.append([f"{name}, warm", *(spread(warm, 2) for _, warm, _ in results)])
        rows.append([f"{name}, wire bytes per byte", *(f"{overhead:.2f}" for _, _, overhead in results)])
    save(options, table([f"Seconds on {options.profile}", *options.sizes], rows),
         f"Each size has one cold download and {options.rounds} warm ones, {options.pause:g} s apart. "
         "The wire bytes are those of the warm ones, in both directions.")


if __name__ == "__main__":
    main()
