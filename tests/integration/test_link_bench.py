"""`ginnel bench` measures an emulated link with and without link repair."""
import signal
import subprocess

import pytest

from support.emulated_link import EmulatedLink
from support.mesh import Mesh

pytestmark = pytest.mark.netns

LOSSY, CLEAN, HIGH_RTT = "delay=20 rate=50 loss=2", "delay=20 rate=50 loss=0", "delay=70 rate=50 loss=0"
VERY_HIGH_RTT = "delay=400 rate=50 loss=0"
TIMEOUT = 90  # seconds; the four transfers take about 9 s


def measure(node, peer):
    return node.json("bench", peer.name, "--seconds", "2", timeout=TIMEOUT)


@pytest.fixture(scope="module")
def link(artifact):
    with EmulatedLink(artifact("ginnel-link"), LOSSY) as link:
        for ns in (link.near, link.far):  # some hosts default to BBR, which does not back off on loss
            ns.sysctl({"net/ipv4/tcp_congestion_control": "reno"})
        yield link


@pytest.fixture(scope="module")
def mesh(ginnel, link):
    with Mesh(ginnel, link) as mesh:
        assert not mesh.peers[0].failure
        mesh.peers[0].cli("wait", "--peer", mesh.hubs[0].name)
        yield mesh


@pytest.fixture
def hub(mesh):
    return mesh.hubs[0]


@pytest.fixture
def peer(mesh):
    return mesh.peers[0]


def test_lossy_link_is_repaired(hub, peer):
    report = measure(peer, hub)
    assert report["rtt"] >= 0.04
    for direction in ("to", "from"):
        stats = report[direction]
        assert stats["decision"] == "repaired", f"{direction}: {stats}"
        assert 0.005 < stats["loss"] < 0.1, f"{direction}: {stats}"  # a sample of a few hundred packets
        assert stats["repaired_rate"] > stats["rate"], f"{direction}: {stats}"
    assert peer.peer_status(hub)["repair"]["mode"] == "on"


def test_clean_link_reports_no_loss(link, hub, peer):
    link.configure(CLEAN)
    report = measure(hub, peer)
    assert report["to"]["rate"] > 0 and report["from"]["rate"] > 0, report
    for direction in ("to", "from"):  # TCP causes a little loss by filling the queue
        assert report[direction]["loss"] < 0.005, f"{direction}: {report[direction]}"


def test_one_measurement_at_a_time(hub, peer):
    first = peer.start("bench", hub.name, "--seconds", "30", stdout=subprocess.PIPE,
                       stderr=subprocess.PIPE, text=True)
    output = first.stderr.readline()
    assert "without repair" in output, output
    for node, other in ((hub, peer), (peer, hub)):
        second = node.start("bench", other.name, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                            text=True)
        _, output = second.communicate(timeout=TIMEOUT)
        assert second.returncode == 1 and "benchmark" in output, output
    first.send_signal(signal.SIGINT)
    first.communicate(timeout=TIMEOUT)
    assert first.returncode == 130, f"exit {first.returncode} after ^C"


def test_falls_back_to_stream_without_tun(link, hub, peer):
    link.configure(HIGH_RTT)  # the second benchmark starts while packets of the first are in flight
    peer.cli("config", "set", "tun.enable", "no")
    peer.stop()
    peer.up()
    peer.cli("wait", "--timeout", "20", timeout=TIMEOUT)
    for node, other in ((peer, hub), (hub, peer)):
        report = measure(node, other)
        assert report["by"] == "stream" and report["rtt"] >= 0.04, report
        assert report["to"]["rate"] > 0 and report["from"]["rate"] > 0, report


def test_ping_with_rtt_above_interval(link, hub, peer):
    link.configure(HIGH_RTT)
    output = peer.cli("ping", hub.name, "-c", "8", "-i", "0.02")
    assert output.count("pong from") >= 2, output


def test_command_after_startup_waits_for_distant_hub(link, hub, peer):
    link.configure(VERY_HIGH_RTT)
    peer.stop()
    peer.up()
    output = peer.cli("ping", hub.name, "--until-direct", check=False, timeout=TIMEOUT)
    assert "pong from" in output, output
