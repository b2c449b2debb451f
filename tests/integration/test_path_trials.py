"""A transfer leaves a thin relay, and a UDP flow that is throttled or blocked."""
import subprocess
import sys

import pytest

from support.lab import DELAY_TABLE, HERE
from support.tcp_lab import iperf, spawn, tcp_lab, time_until

pytestmark = [pytest.mark.netns, pytest.mark.requires("iperf3")]

THROTTLE, BLOCK = "limit rate over 100 kbytes/second drop", "drop"


def delay_between(lab, a, b, seconds):
    """Delays the packets between two (core interface, address) pairs, in each direction."""
    core = lab.world.core
    command = core.command(sys.executable, f"{HERE}/delay.py", "delay0", f"0.0.0.0/0={seconds}")
    assert subprocess.Popen(command, stdout=subprocess.PIPE).stdout.readline() == b"ready\n"
    core.ip([f"route replace default dev delay0 table {DELAY_TABLE}",
             *(f"rule add iif {source[0]} to {target[1]} lookup {DELAY_TABLE}" for source, target in ((a, b), (b, a)))])


def direct_ports(a, b):
    """Returns the ports of the direct UDP path, or None."""
    paths = [a.peer_status(b)["path"], b.peer_status(a)["path"]]
    if all(path["kind"] in ("direct", "punched") for path in paths):
        return [path["endpoint"].rsplit(":", 1)[1] for path in paths]
    return None


def download_until(a, b, condition, description, seconds=10):
    def attempt():
        rates = iperf(a, b, b.addresses[0], seconds, "-R", "-C", "cubic")
        print(f"  Mbit/s each second: {' '.join(f'{rate:.1f}' for rate in rates)}; {a.path_kind(b)}")
        return condition() and max(rates) > 2  # beyond what THROTTLE passes
    time_until(attempt, description)


@pytest.mark.parametrize("far, action, rounds", [
    ("portrestricted", THROTTLE, 1),
    ("hub", BLOCK, 1),
    pytest.param("hub", THROTTLE, 2, marks=pytest.mark.slow),
    pytest.param("open", BLOCK, 2, marks=pytest.mark.slow),
], ids=["throttled-peer", "blocked-hub", "throttled-hub", "blocked-peer"])
def test_policed_flow_moves_to_fresh_port(ginnel, far, action, rounds):
    with tcp_lab(ginnel, "portrestricted", *([] if far == "hub" else [far])) as lab:
        sites = [(site.up, site.external) for site in lab.world.sites] + [(lab.world.hubs[0].up, lab.hub_address)]
        delay_between(lab, *sites[:2], 0.01)
        lab.world.rate(lab.world.sites[0], 20)
        a, b, *_ = *lab.join(), lab.hub
        a.cli("config", "set", "paths.prefer", "direct")
        a.cli("config", "reload")
        spawn(a.ns.command("ping", "-c", "600", "-i", "0.3", b.addresses[0]))
        rules = []
        for _ in range(rounds):
            time_until(lambda: direct_ports(a, b), "the path is direct")
            old = direct_ports(a, b)
            rules += [f"udp sport {source} udp dport {target} {action}" for source, target in (old, old[::-1])]
            lab.filter(a, *rules)
            download_until(a, b, lambda old=old: direct_ports(a, b) not in (None, old), "a port changes")


@pytest.mark.slow
def test_download_leaves_thin_relay(ginnel):
    with tcp_lab(ginnel, "portrestricted", "open") as lab:
        delay_between(lab, *((site.up, site.external) for site in lab.world.sites), 0.075)
        lab.world.rate(lab.world.sites[0], 25)
        lab.world.core.run("tc", "qdisc", "replace", "dev", lab.world.hubs[0].up, "root", "tbf", "rate", "3mbit",
                           "burst", "16kb", "latency", "100ms")
        a, b = lab.join()
        spawn(a.ns.command("ping", "-c", "600", "-i", "0.3", b.addresses[0]))
        time_until(lambda: a.peer_status(b)["path"]["reason"] == "R_RELAY_BETTER", "pings take the relay")
        download_until(a, b, lambda: direct_ports(a, b), "the download takes the direct path", seconds=25)
