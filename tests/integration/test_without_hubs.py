"""Peers that find each other while no hub is reachable."""
import pytest

from support.mesh import lab_network
from support.netns import call
from support.polling import wait_for

pytestmark = pytest.mark.netns


def can_ping(a, b):
    return " 1 received" in call(*a.ns.command("ping", "-c1", "-W1", b.name, hosts=a.hosts), check=False)


@pytest.mark.parametrize("renumbered", ["192.168.77.{}/24", "fd77::{}/64"], ids=["ipv4", "ipv6"])
def test_lan_works_without_the_internet(ginnel, renumbered):
    with lab_network(ginnel, ["samelan"]) as (world, mesh):
        a, b = mesh.peers
        a.cli("wait", "--peer", b.name, "--timeout", "30")
        b.cli("wait", "--peer", a.name, "--timeout", "30")
        world.cut(world.sites[0])
        wait_for("a reply", lambda: can_ping(a, b))
        for host, node in enumerate(mesh.peers, 1):
            node.kill()
            node.ns.ip(["address flush dev eth0 scope global", f"address add {renumbered.format(host)} dev eth0"])
        for node in mesh.peers:
            node.up()
        b.cli("wait", "--peer", a.name, "--timeout", "30")
        wait_for("a reply after the restart", lambda: can_ping(b, a))
        assert b.path_kind(a) == "lan"


@pytest.mark.parametrize("how", ["stop", "kill"])
def test_peer_is_remembered_right_after_a_ping(ginnel, how):
    with lab_network(ginnel, ["portrestricted", "open"]) as (_, mesh):
        a, b = mesh.peers
        a.cli("wait", "--peer", b.name, "--timeout", "30")
        # In its first second, the peer has not published an endpoint yet.
        a.cli("ping", b.name, "-c", "60", "-i", "0.2", "--until-direct")
        getattr(a, how)()
        mesh.hubs[0].kill()
        a.up()
        assert "pong" in a.cli("ping", b.name, "-c", "20", "--until-direct")
