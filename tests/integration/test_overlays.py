"""Coexistence with other networks on the same host: a second Ginnel network, and conflicting address ranges."""
import contextlib
import json
import re

import pytest

from support.lab import World
from support.mesh import PORT, Mesh
from support.polling import wait_for, wait_until
from support.probes import can_ping

pytestmark = pytest.mark.netns

PINGS = 100
SECOND_PORT = PORT + 100


@contextlib.contextmanager
def networks(ginnel, *ports):
    """Starts one network per port on the same hosts, with automatically chosen ranges and names."""
    with contextlib.ExitStack() as stack:
        world = stack.enter_context(World(["open", "portrestricted"]))
        meshes = [Mesh(ginnel, world, network=None, port=port) for port in ports]
        for mesh in meshes[1:]:  # the host has one /etc/hosts
            for node in mesh.hubs + mesh.peers:
                node.hosts = meshes[0].node(node.name).hosts
        for mesh in meshes:
            stack.enter_context(mesh)
            a, b = mesh.peers
            assert not a.failure and not b.failure
            wait_for("the short name is claimed", lambda: addresses_of(a, b.name))
        yield meshes


def lost_pings(node, address):
    """Returns the sequence numbers of the pings that are lost once the session is established."""
    wait_for(f"{address} responds", lambda: can_ping(node.ns, address))
    # With a deadline, ping waits for late replies. The extra ones allow for reordering.
    output = node.ns.run("ping", "-n", "-i0.02", "-w20", f"-c{PINGS + 5}", address, check=False)
    return set(range(1, PINGS + 1)) - set(map(int, re.findall(r"bytes from .* icmp_seq=(\d+)", output)))


def device_of(node):
    """The interface that has the node's addresses."""
    interfaces = json.loads(node.ns.run("ip", "-json", "address"))
    return next(entry["ifname"] for entry in interfaces
                if any(a["local"] in node.addresses for a in entry["addr_info"]))


def addresses_of(node, name):
    """Looks up `name` in the node's /etc/hosts."""
    with open(node.hosts, encoding="utf-8") as file:
        return {line.split()[0] for line in file if name in line.split()[1:]}


def assert_becomes_healthy(node, ignored_code=None):
    node.cli("wait", "--timeout", "15")
    problems = lambda: [entry for entry in node.status()["health"] if entry["code"] != ignored_code]
    assert wait_until(lambda: not problems()), problems()


def check_first_network_keeps_short_names(first, second):
    a, b = first.peers
    second_a, second_b = second.peers
    entry = wait_for("the name conflict is reported", lambda: [
        entry for entry in second_a.status()["health"] if entry["code"] == "E_NAME_CLASH" and b.name in entry["text"]])[0]
    assert_becomes_healthy(a)
    wait_for("the short name resolves", lambda: addresses_of(a, b.name) == set(b.addresses))
    fqdn = f"{b.name}.{second_a.status()['network']}.ginnel.internal"
    wait_for("the full name resolves", lambda: addresses_of(second_a, fqdn) == set(second_b.addresses))
    print(f"  {entry['text']}; {entry['fix']}")


def test_two_networks_coexist(ginnel):
    """Neither network advertises the other's overlay addresses as endpoints, so no packets are lost."""
    with networks(ginnel, PORT, SECOND_PORT) as (first, second):
        statuses = [mesh.peers[0].status() for mesh in (first, second)]
        names = [status["network"] for status in statuses]
        assert names[0] != names[1], names[0]
        for mesh in (first, second):
            a, b = mesh.peers
            found = mesh.ping_until_direct(a, b)
            assert found.direct is not None, f"never direct: {found.lines[-2:]}"
            for address in b.addresses:
                assert not lost_pings(a, address), f"packets to {address} are lost: {a.cli('why', b.name)}"
            assert_becomes_healthy(a, ignored_code="E_NAME_CLASH")
        print(f"  {' and '.join(names)}: nothing is lost")
        check_first_network_keeps_short_names(first, second)
        restarted = second.peers[0]
        device = device_of(restarted)
        first.peers[0].stop()
        restarted.stop()
        restarted.up()
        assert device_of(restarted) == device, "the device name changed after a restart"


def test_range_in_use(ginnel):
    """A subnet that is in the overlay's range at the start takes neither IPv4 nor a member's address away."""
    with networks(ginnel, PORT) as (mesh,):
        a, b = mesh.peers
        a.cli("ping", b.name, "-c", "1")
        a.cli("down", "--device", "remove")
        prefix = b.addresses[0].rsplit(".", 1)[0]
        used = [node.addresses[0] for node in mesh.hubs + mesh.peers]
        own, neighbor, *_ = (f"{prefix}.{host}" for host in range(1, 6) if f"{prefix}.{host}" not in used)
        a.ns.ip(["link add office0 type veth peer name office1", f"address add {own}/24 dev office0",
                 "link set office0 up", "link set office1 up"])
        a.up()
        health = [entry for entry in a.status()["health"] if entry["code"] == "E_ADDRESS_IN_USE"]
        assert len(health) == 1 and "overlaps the overlay" in health[0]["text"], a.status()["health"]
        for address in b.addresses:
            assert not lost_pings(a, address), f"packets to {address} are lost"
        assert "dev office0" in a.ns.run("ip", "route", "get", neighbor)


def test_wider_route(ginnel):
    """A less specific route, such as an office's 10.0.0.0/8, is not a conflict."""
    with networks(ginnel, PORT) as (mesh,):
        a, b = mesh.peers
        a.stop()
        a.ns.ip(["link add office0 type veth peer name office1", "link set office0 up",
                 "route add 10.0.0.0/8 dev office0"])
        a.up()
        assert_becomes_healthy(a)
        assert not lost_pings(a, b.addresses[0]), "IPv4 packets are lost"
