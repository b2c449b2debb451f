"""Port searches through the kernel's NATs. The simulator measures their speed and checks their limits."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.mesh import DIRECT, lab_network

pytestmark = pytest.mark.netns

# One birthday search in 400 fails by chance, so this allows for three attempts.
SEARCH_SECONDS = 80
PACE = 0.2


def becomes_direct(mesh, a, b, seconds=SEARCH_SECONDS):
    a.cli("wait", "--peer", b.name, "--timeout", "15")
    result = mesh.ping_until_direct(a, b, int(seconds / PACE), PACE)
    assert result.first is not None, result.lines[-3:]
    print(f"{a.name} x {b.name}: direct after {result.direct} s")
    return result.direct is not None and mesh.wait_for_kind(b, a, DIRECT, 10) is not None


def test_punched_sockets_carry_ip_packets_without_the_hub(ginnel):
    kinds = ["symmetric", "portrestricted", "linuxclash", "cgnatsym", "symseq", "cgnat", "symseq", "symseq"]
    with lab_network(ginnel, kinds) as (_, mesh):
        pairs = list(zip(mesh.peers[::2], mesh.peers[1::2]))
        with ThreadPoolExecutor(len(pairs)) as pool:
            assert all(pool.map(lambda pair: becomes_direct(mesh, *pair), pairs))
        mesh.hubs[0].kill()
        for a, b in pairs:
            a.ns.run("ping", "-c", "20", "-i", "0.01", "-w", "15", "-s", "1100", b.addresses[0])


def test_search_can_be_switched_off_and_on(ginnel):
    with lab_network(ginnel, ["symseq", "firewall"]) as (_, mesh):
        a, b = mesh.peers
        a.cli("config", "set", "punch.search", "false")
        a.cli("config", "reload")
        assert not becomes_direct(mesh, a, b, 6)
        a.cli("config", "set", "punch.search", "true")
        a.cli("config", "reload")
        assert becomes_direct(mesh, a, b)
