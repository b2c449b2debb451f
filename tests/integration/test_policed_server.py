"""The documented tc command keeps a server from flooding its provider's policer."""
import pathlib
import re

import pytest

from support.emulated_link import EmulatedLink
from support.mesh import Mesh
from support.tcp_lab import iperf

pytestmark = [pytest.mark.netns, pytest.mark.requires("iperf3")]

REFERENCE = pathlib.Path(__file__).parents[2] / "docs/reference/connectivity.md"


def test_shaped_uplink_does_not_flood_policer(ginnel, artifact):
    shape = re.search(r"^vps\$ (tc qdisc .*)$", REFERENCE.read_text(encoding="utf-8"), re.MULTILINE)[1]
    with EmulatedLink(artifact("ginnel-link"), "delay=40 police=5:50") as link, Mesh(ginnel, link) as mesh:
        server, client = mesh.hubs[0], mesh.peers[0]
        client.cli("wait", "--peer", server.name)

        def policed_ratio():
            link.report()
            assert max(iperf(client, server, server.addresses[0], 4, "-R", "-C", "cubic", "-P", "4")) > 0
            counts = link.report()["downlink"]
            return counts["policed"] / counts["offered"]

        unshaped = policed_ratio()
        server.ns.run(*shape.split())
        assert policed_ratio() < unshaped / 4
