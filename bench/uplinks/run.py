"""Measures the pause after a silent uplink failure, beside kernel MPTCP, and the cost of a standby uplink."""
import argparse
import contextlib
import os
import random
import socket
import statistics
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "bench"), str(ROOT / "tests")]
import reporting  # noqa: E402
from support.tcp_flow import PORT, Flow, connect, measure_stall  # noqa: E402
from support.uplink_lab import uplink_lab  # noqa: E402

IPPROTO_MPTCP = 262
RATE_MBIT = 20


def connect_mptcp(lab):
    """The server is on the hub's host, because MPTCP cannot traverse bob's NAT."""
    server = lab.world.hubs[0]
    # A socket uses only the endpoints that exist when it is created.
    lab.ns.ip([f"mptcp endpoint add {lab.address('eth1')} dev eth1 subflow"])
    sockets = []
    for ns in (lab.ns, server.ns):
        ns.ip(["mptcp limits set subflows 2 add_addr_accepted 2"])
        with ns.entered():
            sockets.append(socket.socket(proto=IPPROTO_MPTCP))
    near, listener = sockets
    with listener:
        listener.bind((server.addresses[0], PORT))
        listener.listen()
        near.connect(listener.getsockname())
        return near, listener.accept()[0], listener.dup()  # further subflows need the listener


def measure_pauses(ginnel, far, is_upload):
    """Returns the longest gap in seconds of a tunneled TCP connection and of MPTCP, during the same failure."""
    with uplink_lab(ginnel, far=far) as lab, contextlib.ExitStack() as stack:
        for site in lab.sites.values():
            lab.world.rate(site, RATE_MBIT)
        flows = []
        for ends in (connect(lab.alice, lab.bob), connect_mptcp(lab)):
            near, remote, *_ = [stack.enter_context(end) for end in ends]
            flows.append(Flow(near, remote) if is_upload else Flow(remote, near))
        time.sleep(random.uniform(4, 6))  # a random phase of every timer
        measure_stall(flows, lambda: lab.fail("eth0"))
        pauses = [max(flow.gap, time.monotonic() - flow.last) for flow in flows]
        for flow in flows:
            flow.stopping.set()
        return pauses


def measure_standby(ginnel, seconds):
    """Returns the megabytes per day on the standby uplink of an idle and of a busy node."""
    with uplink_lab(ginnel) as idle, uplink_lab(ginnel) as busy:
        flow = Flow(*connect(busy.alice, busy.bob))
        time.sleep(70)  # until the first node is idle
        for lab in (idle, busy):
            lab.take_bytes("eth1")
        time.sleep(seconds)
        costs = [lab.take_bytes("eth1") / seconds * 86_400 / 1e6 for lab in (idle, busy)]
        flow.finish(busy.ns)
        return costs


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ginnel", required=True, type=os.path.abspath)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--standby-seconds", type=int, default=240)
    options = parser.parse_args()
    rows = []
    for peer, far in (("public", "open"), ("behind a NAT", "portrestricted")):
        for direction in ("upload", "download"):
            runs = [measure_pauses(options.ginnel, far, direction == "upload") for _ in range(options.rounds)]
            rows.append([peer, direction, *(f"{statistics.median(pauses):.2f} ({min(pauses):.2f}-{max(pauses):.2f})"
                                            for pauses in zip(*runs))])
            print(rows[-1], flush=True)
    idle, busy = measure_standby(options.ginnel, options.standby_seconds)
    standby = (f"The standby uplink carries {idle:.2f} MB per day on an idle node and {busy:.2f} MB on a busy one "
               f"(IP bytes in both\ndirections, extrapolated from {options.standby_seconds} s).")
    print(standby)
    reporting.write_section("uplinks", reporting.table(["Peer", "Direction", "Ginnel (s)", "MPTCP (s)"], rows),
                            f"Median and range of {options.rounds} failures; {reporting.environment()}.", standby)


if __name__ == "__main__":
    main()
