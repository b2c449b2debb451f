"""A hub whose firewall opens only the main UDP port."""
import pytest

from support.lab import World
from support.mesh import Mesh
from support.polling import wait_for

pytestmark = pytest.mark.netns


def test_why_and_doctor_name_the_closed_port(ginnel):
    with World(["symmetric", "symmetric"]) as world:
        hub = world.hubs[0]
        hub.ns.run("nft", "-f", "-", text="""table inet closed {
            chain input { type filter hook input priority 0; udp dport 7701 drop; }
        }""")
        port = f"{hub.addresses[0]}:7701"
        with Mesh(ginnel, world) as mesh:
            alice, bob = mesh.peers
            alice.cli("wait", "--peer", bob.name, "--timeout", "30")
            alice.cli("ping", bob.name, "-c", "1")
            wait_for("the port in `why`", lambda: port in alice.cli("why", bob.name))
            assert port in alice.cli("doctor", check=False)
            hub.ns.run("nft", "delete table inet closed")
            assert port not in alice.cli("doctor", check=False)
