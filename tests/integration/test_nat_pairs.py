"""NAT traversal for every pair of NAT kinds: always connected, direct where possible, and lossless.

Each run builds a new lab, connects all pairs concurrently and measures the time to a direct path. Pairs that
must be direct then exchange 100 packets/s in both directions, after which their paths are checked again.
"""
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

import pytest

from support import SANITIZED, traffic
from support.lab import World
from support.mesh import DIRECT, PINGS, RELAYED, Mesh, NodeFailed
from support.polling import wait_until

pytestmark = pytest.mark.netns

# The expected outcome for each pair of kinds. Columns are in the same order as rows.
#   ok     plain hole punching works          } must become direct
#   ttl    needs low-TTL priming              }
#   may    needs a port search (see test_hard_nats.py) or TCP: direct or relayed, but connected
#   relay  no direct path is possible
MATRIX = """
open            ok  ok  ok  ok  ok  ok   ok    ok    ok   ok    may
firewall            ok  ok  ok  ok  ttl  may   may   ok   may   relay
fullcone                ok  ok  ok  ok   ok    ok    ok   ok    may
restricted                  ok  ok  ok   ok    ok    ok   ok    relay
portrestricted                  ok  ttl  may   may   ok   may   relay
linuxclash                          ttl  may   may   ttl  may   relay
symmetric                                relay may   may  relay relay
symseq                                         may   may  may   relay
cgnat                                                ok   may   relay
cgnatsym                                                  relay relay
udpblocked                                                      relay
"""
# Two peers of one site.
SAME_SITE = {"samelan": "ok", "samelanhp": "ok", "cgnatpair": "relay"}

COMMON_KINDS = ["open", "firewall", "fullcone", "restricted", "portrestricted", "linuxclash", "samelan", "cgnat"]

TRAFFIC_SECONDS = 60
DISCOVERY_SECONDS = 40  # time limit for a started node to discover its peers
RELAY_PINGS = 20  # for pairs that need not become direct
PACKETS_PER_SECOND = 10 if SANITIZED else 100  # more would overload two cores
STATUS_SECONDS = 10  # time limit for both ends to report the expected path


def read_matrix():
    path_kinds = [line.split() for line in MATRIX.strip().splitlines()]
    kinds = [row[0] for row in path_kinds]
    cells = {}
    for i, (kind, *values) in enumerate(path_kinds):
        if len(values) != len(kinds) - i:
            raise ValueError(f"row {kind} has {len(values)} cells")
        for other, value in zip(kinds[i:], values):
            cells[kind, other] = cells[other, kind] = value
    return kinds, cells


KINDS, CELLS = read_matrix()


@dataclass
class Pair:
    """One cell in one run."""
    a: object
    b: object
    label: tuple
    expect: str
    direct: float = None
    kind: str = "none"
    sent: int = 0
    lost: int = 0
    gap: float = 0.0
    why: str = ""
    failures: list = field(default_factory=list)

    @property
    def must_be_direct(self):
        return self.expect in ("ok", "ttl")


def sites_for(kinds):
    """Returns two sites per kind, so that it can be paired with itself, or one if its peers share a site."""
    return [kind for kind in kinds for _ in range(1 if kind in SAME_SITE else 2)]


def pairs_for(kinds, mesh):
    pairs = [Pair(mesh.node(f"{kind}-1a"), mesh.node(f"{kind}-1b"), (kind, kind), SAME_SITE[kind])
             for kind in kinds if kind in SAME_SITE]
    cross_site = [kind for kind in kinds if kind not in SAME_SITE]
    for i, kind in enumerate(cross_site):
        for other in cross_site[i:]:
            rank = 2 if other == kind else 1
            pairs.append(Pair(mesh.node(f"{kind}-1"), mesh.node(f"{other}-{rank}"), (kind, other),
                              CELLS[kind, other]))
    return pairs


def run_once(ginnel, kinds, overlap):
    with World(sites_for(kinds), overlap=overlap) as world:
        world.delay_by_kind()
        with Mesh(ginnel, world) as mesh:
            pairs = pairs_for(kinds, mesh)
            alive = [pair for pair in pairs if not (pair.a.failure or pair.b.failure)]
            for pair in pairs:
                if pair not in alive:
                    pair.failures.append(pair.a.failure or pair.b.failure)
            with ThreadPoolExecutor(max(1, len(alive))) as pool:
                list(pool.map(connect, alive))
            check_kinds(alive, "after connecting")
            direct_pairs = [pair for pair in alive if pair.must_be_direct and not pair.failures]
            if direct_pairs:
                send_traffic(direct_pairs, TRAFFIC_SECONDS)
                check_kinds(direct_pairs, f"after {TRAFFIC_SECONDS:g} s of traffic")
            print_diagnostics(mesh, world, [pair for pair in pairs if pair.failures])
    return pairs


def connect(pair):
    # Start measuring only when both nodes have discovered each other.
    for node, other in ((pair.a, pair.b), (pair.b, pair.a)):
        node.cli("wait", "--peer", other.name, "--timeout", str(DISCOVERY_SECONDS), check=False)
    result = Mesh.ping_until_direct(pair.a, pair.b, PINGS if pair.must_be_direct else RELAY_PINGS)
    pair.direct, pair.kind = result.direct, result.kind
    if result.first is None:
        pair.failures.append(f"never connected: {' | '.join(result.lines[-3:])}")
    elif pair.must_be_direct and result.direct is None:
        pair.failures.append(f"not direct: {' | '.join(result.lines[-2:])}")
    elif (result.code == 0) != (result.kind in (*DIRECT, "direct-tcp")):
        pair.failures.append(f"ping --until-direct exited with {result.code} on a {result.kind} path")


def check_kinds(pairs, when):
    if not wait_until(lambda: not list(unexpected_kinds(pairs)), STATUS_SECONDS):
        for pair, node, kind in unexpected_kinds(pairs):
            pair.failures.append(f"{when} {node.name} reports {kind}, expected {pair.expect}")


def unexpected_kinds(pairs):
    """Yields (pair, node, kind) for each end that reports the wrong path kind, querying each node once."""
    nodes = {node.name: node for pair in pairs for node in (pair.a, pair.b)}

    def path_kinds(node):
        try:
            return {row["name"]: row["path"]["kind"] for row in node.status()["peers"]}
        except (NodeFailed, KeyError, TypeError) as error:
            return {"": str(error)}
    with ThreadPoolExecutor(4) as pool:
        known = dict(zip(nodes, pool.map(path_kinds, nodes.values())))
    for pair in pairs:
        for node, other in ((pair.a, pair.b), (pair.b, pair.a)):
            kind = known[node.name].get(other.name, "none")
            if node is pair.a:
                pair.kind = kind
            if kind not in allowed_kinds(pair):
                yield pair, node, kind


def allowed_kinds(pair):
    if pair.must_be_direct:
        return DIRECT
    return (*RELAYED, "direct-tcp", *(() if pair.expect == "relay" else DIRECT))


def send_traffic(pairs, seconds):
    both_ways = [ends for pair in pairs for ends in ((pair.a, pair.b), (pair.b, pair.a))]
    flows = traffic.run(both_ways, PACKETS_PER_SECOND, seconds)
    for i, pair in enumerate(pairs):
        pair_flows = flows[2 * i:2 * i + 2]
        pair.sent, pair.lost = sum(f.sent for f in pair_flows), sum(f.lost for f in pair_flows)
        pair.gap = max(f.longest_gap for f in pair_flows)
        for flow in pair_flows:
            if flow.lost or flow.duplicates:
                pair.failures.append(
                    f"{flow.source.name} -> {flow.target.name}: {flow.lost} of {flow.sent} lost, "
                    f"{flow.duplicates} duplicated, longest gap {flow.longest_gap:.2f} s")


def print_diagnostics(mesh, world, failed):
    """Prints path details, logs and NAT tables for failed pairs. The nodes must still be running."""
    shown = set()
    for pair in failed:
        mesh.failed = True
        print(f"FAILED {pair.a.name} x {pair.b.name}: {'; '.join(pair.failures)}")
        try:
            print(pair.a.cli("why", pair.b.name, check=False))
        except NodeFailed as error:
            print(error)
        nodes = [node for node in (pair.a, pair.b) if node.name not in shown]
        mesh.show_logs(nodes)
        shown |= {node.name for node in nodes}
        for site in world.sites:
            if any(peer.name in (pair.a.name, pair.b.name) for peer in site.peers):
                print(world.conntrack(site))


def print_matrix(runs):
    """Prints the slowest time to a direct path for each pair, or the number of failed runs."""
    cells = {}
    for pairs in runs:
        for pair in pairs:
            cells.setdefault(pair.label, []).append(pair)
    columns = list(dict.fromkeys(label[1] for label in cells))
    print(f"\n{'slowest seconds':16}" + "".join(f"{name[:9]:>10}" for name in columns))
    for row in dict.fromkeys(label[0] for label in cells):
        print(f"{row:16}" + "".join(f"{cell_text(cells.get((row, c))):>10}" for c in columns))


def cell_text(pairs):
    if not pairs:
        return ""
    failed = sum(bool(pair.failures) for pair in pairs)
    if failed:
        return f"{failed}/{len(pairs)} BAD"
    if all(pair.kind in DIRECT for pair in pairs):
        return f"{max(pair.direct or 0 for pair in pairs):.2f}"
    kinds = {"direct" if pair.kind in DIRECT else pair.kind for pair in pairs}
    return "mixed" if len(kinds) > 1 else kinds.pop()


@pytest.mark.parametrize("kinds, repeat, overlap", [
    pytest.param(COMMON_KINDS, 1, False, id="common"),
    pytest.param(COMMON_KINDS, 2, False, id="twice_more", marks=pytest.mark.nightly),
    pytest.param(COMMON_KINDS, 20, False, id="repeated", marks=pytest.mark.soak),
    pytest.param(COMMON_KINDS, 1, True, id="overlapping_lans", marks=pytest.mark.slow),
    pytest.param([*KINDS, *SAME_SITE], 1, False, id="all_kinds", marks=pytest.mark.slow),
])
def test_nat_traversal(ginnel, kinds, repeat, overlap):
    runs = [run_once(ginnel, kinds, overlap) for _ in range(repeat)]
    print_matrix(runs)
    assert [(pair.label, pair.failures) for pairs in runs for pair in pairs if pair.failures] == []
