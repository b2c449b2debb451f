"""The voter set and the Master while a running network grows to five hubs and shrinks to one voter.

Two relay-only peers exchange messages throughout, and none may be lost.
"""
import json
import subprocess
import threading

import pytest

from support.hub_cluster import HubCluster
from support.mesh import NodeFailed
from support.polling import wait_until

pytestmark = pytest.mark.netns


def master_info(node, *args):
    """Returns the output of `master --json`, or {} on failure."""
    out = node.cli("master", "--json", *args, check=False)
    return json.loads(out) if out.strip() else {}


def exit_code(node, *args):
    return node.start(*args, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL).wait()


def master(node):
    info = master_info(node)
    return info.get("name") if info.get("state") == "online" else None


def voters(node):
    return {member["name"] for member in master_info(node).get("members", [])
            if member["role"] in ("voter", "witness")}


class Scenario:
    def __init__(self, cluster):
        self.cluster = cluster
        self.hubs, self.peer = cluster.hubs, cluster.peers[0]

    def expect_voters(self, names, nodes, text):
        """Waits until all `nodes` report exactly these voters and know a Master."""
        agreed = wait_until(lambda: all(voters(node) == set(names) and master(node) for node in nodes))
        assert agreed, f"{text}: {', '.join(sorted(voters(nodes[0])))}"

    def two_hubs(self):
        hub1, hub2 = self.hubs[:2]
        self.expect_voters({"hub-1"}, [hub1, hub2], "two hubs: only the first votes")
        assert "E_WITNESS" not in str(hub1.status()["health"]), "nothing has used the Master"
        hub1.run("lock", "job", "--", "true")
        checks = hub1.json("doctor", check=False)["checks"]
        assert any(c["code"] == "E_WITNESS" and c["severity"] == "warning" for c in checks), "doctor advises a witness"
        hub2.cut([hub1])
        hub1.cut([hub2])
        assert wait_until(lambda: master_info(hub2, "--allow-provisional").get("state") == "provisional"), \
            "the partitioned hub becomes a provisional Master"
        assert not master(hub2) and master_info(hub2)["here"] is False, "a provisional Master is hidden by default"
        assert hub2.status()["provisional"]["name"] == "hub-2"
        assert master(hub1) == "hub-1", "the first stays Master"
        command = "once", "--", "sh", "-c", "exit ${GINNEL_FENCE:+16}"  # 0 without a token
        assert exit_code(hub1, "lock", "--no-wait", *command) == 16, "the Master grants locks"
        assert exit_code(hub2, "lock", "--no-wait", *command) == 9, "a provisional Master does not by default"
        assert exit_code(hub2, "lock", "--no-wait", "--allow-provisional", *command) == 0, \
            "a provisional lock has no fencing token"
        hub2.cut([])
        hub1.cut([])
        assert wait_until(lambda: master(hub2) == "hub-1"), "the provisional Master steps down after the partition"

    def add_witness(self):
        hub1, hub2 = self.hubs[:2]
        hub1.run("hub", "promote", "peer-1")
        self.expect_voters({"hub-1", "hub-2", "peer-1"}, [hub1, hub2, self.peer], "two hubs and a witness")
        for victim, survivor in ((hub1, hub2), (hub2, hub1)):
            victim.kill()
            assert wait_until(lambda survivor=survivor: master(survivor) == master(self.peer) == survivor.name), \
                f"{victim.name} is killed: {survivor.name} is Master"
            self.cluster.start(victim)
            wait_until(lambda victim=victim: master(victim))

    def grow(self):
        hubs = self.hubs
        self.cluster.enroll(hubs[2])
        self.expect_voters({"hub-1", "hub-2", "hub-3"}, hubs[:3], "three hubs need no witness")
        self.cluster.enroll(hubs[3])
        self.cluster.enroll(hubs[4])
        self.expect_voters({hub.name for hub in hubs}, hubs, "five hubs")

    def shrink(self):
        hubs = self.hubs
        hubs[0].run("hub", "demote", "hub-5")
        hubs[0].run("hub", "demote", "hub-4")
        self.expect_voters({"hub-1", "hub-2", "hub-3"}, hubs, "two of five are demoted")
        hubs[0].run("hub", "demote", "hub-3")
        hubs[0].run("hub", "demote", "peer-1")
        hubs[0].run("hub", "demote", "hub-1")
        self.expect_voters({"hub-2"}, hubs, "the first hub is demoted too")
        try:
            hubs[0].run("hub", "demote", "hub-2")
            message = ""
        except NodeFailed as error:
            message = str(error)
        assert "the last hub" in message, "the last voter cannot be demoted"


@pytest.fixture
def cluster(ginnel, workdir):
    with HubCluster(ginnel, workdir, 5, peers=2) as cluster:
        yield cluster


def test_cluster_grows_and_shrinks(cluster):
    scenario = Scenario(cluster)
    cluster.enroll(scenario.hubs[0])
    cluster.enroll(scenario.hubs[1])
    for peer in cluster.peers:
        peer.join(scenario.hubs[0].run("invite"), relay_only=True)
    stop = threading.Event()
    cluster.start_ring_traffic(stop)
    for step in (scenario.two_hubs, scenario.add_witness, scenario.grow, scenario.shrink):
        step()
    stop.set()
    assert wait_until(lambda: not cluster.missing_messages()), f"lost messages: {cluster.missing_messages()}"
