"""Measures the pause after a silent uplink failure, beside kernel MPTCP."""
import contextlib
import random
import socket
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
TARGET_RATIO = 2


def connect_mptcp(lab):
    """The server is on the hub's host, because MPTCP cannot traverse bob's NAT."""
    server = lab.world.hubs[0]
    # A socket uses only the endpoints that exist when it is created.
    lab.ns.ip([f"mptcp endpoint add {lab.address('eth1')} dev eth1 subflow"])
    sockets = []
    for ns in (lab.ns, server.ns):
        ns.sysctl({"net/mptcp/enabled": 1})  # some kernels start each namespace with it off
        ns.ip(["mptcp limits set subflows 2 add_addr_accepted 2"])
        with ns.entered():
            sockets.append(socket.socket(proto=IPPROTO_MPTCP))
    near, listener = sockets
    with listener:
        listener.bind((server.addresses[0], PORT))
        listener.listen()
        near.connect(listener.getsockname())
        return near, listener.accept()[0], listener.dup()  # further subflows need the listener


def measure_pauses(ginnel, is_upload):
    """Returns the longest gap in seconds of a tunneled TCP connection and of MPTCP, during the same failure."""
    with uplink_lab(ginnel, far="open") as lab, contextlib.ExitStack() as stack:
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


def main():
    parser = reporting.argument_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    options = reporting.parse_options(parser, rounds=1)
    rows = []
    for direction in ("Upload", "Download"):
        ours, theirs = zip(*(measure_pauses(options.ginnel, direction == "Upload") for _ in range(options.rounds)))
        ratio = reporting.ratio(ours, theirs)
        rows.append([direction, reporting.spread(ours, 2), reporting.spread(theirs, 2), f"{ratio:.2f}",
                     reporting.verdict(ratio <= TARGET_RATIO)])
    header = [f"{options.rounds} failures", "Ginnel, s", "MPTCP, s", "Ratio", f"Target: at most {TARGET_RATIO}"]
    reporting.save(options, reporting.table(header, rows))


if __name__ == "__main__":
    main()
