#!/usr/bin/env python3
"""Measures how a Ginnel stream shares a loss-free link with TCP or another tunnel.

Both flows start together, and are measured after a warm-up.
"""
import contextlib
import itertools
import os
import sys
import time

from flows import PORT
from testbed import LinkProfile, Mesh, map_links, testbed
from transports import Plain, Stream

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from reporting import argument_parser, parse_options, save, table  # noqa: E402

# BBR keeps two BDPs in flight. The 50 ms queue absorbs that at a 20 ms RTT, but not from 40 ms up.
PROFILES = ("20/20/0", "40/20/0", "100/20/0")
COMPETITORS = {"TCP CUBIC": "cubic", "TCP BBR": "bbr", "Another tunnel": None}


@contextlib.contextmanager
def other_tunnel(link, options):
    """Yields a stream in a second Ginnel network between the same hosts."""
    with Mesh(options.ginnel, link, network=None, port=7710) as mesh:
        mesh.near, mesh.far = mesh.peers[0], mesh.hubs[0]
        with Stream(mesh, PORT + 2) as stream:
            yield stream


def measure(case, options):
    """Returns the stream's share of the goodput."""
    profile, congestion = case
    with (testbed(LinkProfile(profile), options) as (link, mesh, sink), Stream(mesh) as stream,
          Plain(congestion) if congestion else other_tunnel(link, options) as competitor):
        flows = [transport.start(link, sink) for transport in (stream, competitor)]
        time.sleep(options.seconds)
        before = [flow.received() for flow in flows]
        time.sleep(options.seconds)
        received = [flow.received() - start for flow, start in zip(flows, before)]
        for flow in flows:
            flow.close()
    return f"{received[0] / sum(received):.0%}"


def main():
    parser = argument_parser(__doc__)
    parser.add_argument("--seconds", type=float, default=10, help="of both the warm-up and the measurement")
    options = parse_options(parser, seconds=1)
    cells = iter(map_links(measure, itertools.product(PROFILES, COMPETITORS.values()), options))
    rows = [[profile, *itertools.islice(cells, len(COMPETITORS))] for profile in PROFILES]
    save(options, table([f"One run of {options.seconds} s", *COMPETITORS], rows))


if __name__ == "__main__":
    main()
