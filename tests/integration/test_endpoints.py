"""Endpoint discovery: NAT classification, roaming, blocked UDP and hubs configured by DNS name."""
import json
import os
import re
import time

import pytest

from support.mesh import PORT, lab_network
from support.polling import wait_for

pytestmark = pytest.mark.netns

CLASSIFY_SECONDS = 45  # a round of probes that times out is repeated after 30 s
CONNTRACK_EXPIRY_SECONDS = 75  # for an unsolicited packet's entry to expire, plus another probe
ROAM_SECONDS = 20  # test_faults.py measures the recovery time
BLOCKED_SECONDS = 30  # three heartbeats, then three probes
NAMED_HUB_SECONDS = 30  # less than the 60 s after which the name would be resolved anyway

# A single hub cannot distinguish endpoint-independent from address-dependent filtering.
NAT_TYPES = {
    "open": ("none", "unknown"),
    "firewall": ("none", "apdf"),
    "fullcone": ("eim", "unknown"),
    "restricted": ("eim", "unknown"),
    "portrestricted": ("eim", "apdf"),
    "symmetric": ("apdm", "apdf"),
    "symseq": ("apdm", "apdf"),
    "cgnat": ("eim", "apdf"),
}


def wait_for_value(seconds, get_value, expected):
    """Polls until `get_value` returns `expected`, and returns the elapsed seconds."""
    start, actual = time.monotonic(), None
    while time.monotonic() - start < seconds:
        actual = get_value()
        if actual == expected:
            return time.monotonic() - start
        time.sleep(0.05)
    raise AssertionError(f"expected {expected}, got {actual} after {seconds} s")


def nat_of(node):
    nat = node.status()["self"]["nat"]
    return nat["mapping"], nat["filtering"]


def check_endpoints(asker, behind_nat):
    """The two nodes have not exchanged traffic before."""
    found = json.loads(asker.cli("ip", "--endpoints", behind_nat.name, "--json"))
    assert found["public"] and found["lan"] and not set(found["public"]) & set(found["lan"]), found
    assert behind_nat.cli("ip", "--endpoints").splitlines() == \
        [f"{kind} {address}" for kind in ("public", "lan") for address in found[kind]]


def test_nat_classification(ginnel):
    with lab_network(ginnel, list(NAT_TYPES)) as (world, mesh):
        kinds = [site.spec.kind for site in world.sites]
        for kind, peer in zip(kinds, mesh.peers):
            elapsed = wait_for_value(CLASSIFY_SECONDS, lambda node=peer: nat_of(node), NAT_TYPES[kind])
            print(f"  {kind}: {'/'.join(NAT_TYPES[kind])} ({elapsed:.1f} s)")
        text = mesh.peers[kinds.index("portrestricted")].cli("status")
        assert "NAT port-restricted" in text, text
        check_endpoints(mesh.peers[kinds.index("symmetric")], mesh.peers[kinds.index("portrestricted")])


@pytest.mark.slow
def test_classification_recovers_from_conntrack_clash(ginnel):
    """A clashing conntrack entry makes a Linux cone NAT appear symmetric until the entry expires."""
    with lab_network(ginnel, ["linuxclash"]) as (_, mesh):
        elapsed = wait_for_value(CONNTRACK_EXPIRY_SECONDS, lambda: nat_of(mesh.peers[0]), ("eim", "apdf"))
        print(f"  linuxclash: eim/apdf after {elapsed:.1f} s")


def observed_address(hub, peer):
    return ((hub.peer_status(peer).get("path") or {}).get("endpoint") or "").rsplit(":", 1)[0]


def test_roam(ginnel):
    """The host's address changes, which the daemon learns only from the kernel."""
    with lab_network(ginnel, ["open", "portrestricted"]) as (world, mesh):
        hub, roamer, other = mesh.hubs[0], *mesh.peers
        wait_for("the peers know each other", lambda: roamer.peer_status(other))
        assert mesh.ping_until_direct(roamer, other, count=200).direct is not None, "no direct path"
        site = world.sites[0]
        wait_for_value(CLASSIFY_SECONDS, lambda: nat_of(roamer), NAT_TYPES["open"])
        hub.ns.run("nft", "table inet probes { chain in { type filter hook input priority 0; "
                          f"ip saddr {site.addresses[1]} udp dport {PORT + 1} counter; }}; }}")
        world.roam(site)
        elapsed = wait_for_value(ROAM_SECONDS, lambda: observed_address(hub, roamer), site.external)
        print(f"  the hub sees the new address after {elapsed:.2f} s")
        elapsed = wait_for_value(ROAM_SECONDS, lambda: observed_address(other, roamer), site.external)
        print(f"  the peer switched to it after another {elapsed:.2f} s")
        # Heartbeats alone would also repair the paths, but would not make the new address a local one.
        wait_for("NAT discovery restarts", lambda: "packets 0 " not in hub.ns.run("nft", "list table inet probes"))
        wait_for_value(CLASSIFY_SECONDS, lambda: nat_of(roamer), NAT_TYPES["open"])


@pytest.mark.slow
def test_udp_blocked(ginnel):
    with lab_network(ginnel, ["portrestricted"]) as (world, mesh):
        peer = mesh.peers[0]
        wait_for_value(CLASSIFY_SECONDS, lambda: peer.status()["self"]["udp"], "ok")
        world.set_nat_kind(world.sites[0], "udpblocked")
        elapsed = wait_for_value(BLOCKED_SECONDS, lambda: peer.status()["self"]["udp"], "blocked")
        print(f"  reported as blocked after {elapsed:.1f} s")


def edit_config(node, pattern, text):
    path = os.path.join(node.dir, "ginnel.toml")
    with open(path, encoding="utf-8") as file:
        before = file.read()
    after, count = re.subn(pattern, text, before, flags=re.M)
    assert count == 1, f"{path} has no line {pattern}:\n{before}"
    with open(path, "w", encoding="utf-8") as file:
        file.write(after)


def set_hub_host_entry(node, address):
    with open(node.hosts, "w", encoding="ascii") as file:
        file.write(f"127.0.0.1 localhost {node.name}\n{address} hub.lab\n")


def hub_state(node):
    hubs = node.status()["hubs"]
    return [(hub["name"], hub["state"]) for hub in hubs]


def test_hub_by_name(ginnel):
    """A peer that has only the hub's DNS name, without a pinned key, follows the hub to a new address."""
    with lab_network(ginnel, ["portrestricted"]) as (world, mesh):
        hub, peer = mesh.hubs[0], mesh.peers[0]
        first, second = world.hubs[0].addresses
        peer.stop()
        edit_config(peer, r"^hubs\s*=.*$", f'hubs = ["hub.lab:{PORT}"]')
        set_hub_host_entry(peer, first)
        peer.up()
        elapsed = wait_for_value(NAMED_HUB_SECONDS, lambda: hub_state(peer), [(hub.name, "online")])
        print(f"  hub online after {elapsed:.1f} s")
        hub.stop()
        edit_config(hub, r"^public\s*=.*$", f'public = "{second}:{PORT}"')
        edit_config(hub, r"^listen\s*=.*$", f'listen = ["udp://{second}:{PORT}"]')
        set_hub_host_entry(peer, second)
        hub.up()
        elapsed = wait_for_value(NAMED_HUB_SECONDS, lambda: hub_state(peer), [(hub.name, "online")])
        print(f"  hub online {elapsed:.1f} s after restarting at the new address")
