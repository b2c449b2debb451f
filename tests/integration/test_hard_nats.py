"""Port searches through the kernel's NATs. The simulator measures their speed and checks their limits."""
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.mesh import DIRECT, lab_network

pytestmark = pytest.mark.netns

# One birthday search in 400 fails by chance, so this allows for four attempts and their backoff.
SEARCH_SECONDS = 200


def becomes_direct(a, b, seconds=SEARCH_SECONDS):
    """Waits for a UDP path. `ping --until-direct` would stop at direct TCP, which some of these pairs find first."""
    a.cli("wait", "--peer", b.name, "--timeout", "15")
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        a.cli("ping", b.name, "-c", "5", "-i", "0.2", check=False)
        if a.path_kind(b) in DIRECT:
            return True
    print(a.cli("why", b.name, check=False))
    return False


def set_search(node, value):
    node.cli("config", "set", "punch.search", value)
    node.cli("config", "reload")


def test_punched_sockets_carry_ip_packets_without_the_hub(ginnel):
    kinds = ["symmetric", "portrestricted", "linuxclash", "cgnatsym", "symseq", "cgnat", "symseq", "symseq"]
    with lab_network(ginnel, kinds) as (_, mesh):
        pairs = list(zip(mesh.peers[::2], mesh.peers[1::2]))
        for node, queues in zip(pairs[0], ("3", "1")):
            node.stop()
            node.cli("config", "set", "tun.queues", queues)
            node.up()
        with ThreadPoolExecutor(len(pairs)) as pool:
            assert all(pool.map(lambda pair: becomes_direct(*pair), pairs))
        for a, b in pairs:
            assert mesh.wait_for_kind(b, a, DIRECT, 30) is not None
        mesh.hubs[0].kill()
        for a, b in pairs:
            a.ns.run("ping", "-c", "20", "-i", "0.01", "-w", "15", "-s", "1100", b.addresses[0])


def test_search_reaches_an_embedded_node_only_when_switched_on(ginnel, artifact):
    with lab_network(ginnel, ["symseq", "firewall"]) as (_, mesh):
        a, b = mesh.peers
        set_search(a, "false")
        b.stop()
        b.process = subprocess.Popen(b.ns.command(artifact("checker"), "check", "--dir", b.dir, b.name, a.name))
        assert not becomes_direct(a, b, 6)
        set_search(a, "true")
        assert becomes_direct(a, b)
