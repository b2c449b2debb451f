"""Tests the hub's STUN server with Debian's `stun` client (RFC 3489) from behind NATs.

The mapped address must match the NAT's conntrack entry, and a request to change the port must be
answered from the probe port.
"""
import re
import struct
import subprocess

import pytest

from support.lab import World
from support.mesh import PORT, Mesh

pytestmark = [pytest.mark.netns, pytest.mark.requires("stun")]

# A NAT that preserves ports, one that randomizes them, and no NAT.
KINDS = ["portrestricted", "symmetric", "open"]
SOURCE_PORT = 41000
CLIENT_SECONDS = 20
RESPONSE_SECONDS = 20
SERVER = "{}:" + str(PORT)
# RFC 3489 section 11.2.4: a Binding request of 8 bytes, CHANGE-REQUEST with bit 1, *change port*.
CHANGE_PORT = struct.pack("!HH16sHHI", 1, 8, b"ginnel interop 3", 3, 4, 2)


def run_stun(peer, hub, test, port):
    """Runs one of the client's numbered tests and returns its output."""
    command = peer.ns.command("stun", SERVER.format(hub.addresses[0]), str(test), "-v",
                              "-p", str(port), "-i", peer.address)
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False, timeout=CLIENT_SECONDS).stdout


def parse_mapped_address(text):
    match = re.search(r"[Mm]appedAddr(?:ess)?\s*=\s*([0-9.]+):(\d+)", text)
    return (match[1], int(match[2])) if match else None


def conntrack_mapping(site, peer, hub, port):
    """Returns the public (address, port) of the peer's flow to the hub."""
    listed = site.edge.run("conntrack", "-L", "-p", "udp", "--orig-src", peer.address,
                           "--orig-dst", hub.addresses[0], check=False)
    for line in listed.splitlines():
        if f"sport={port} dport={PORT}" in line:
            reply = re.findall(r"dst=([0-9.]+) sport=\d+ dport=(\d+)", line)[1]
            return reply[0], int(reply[1])
    return None


def change_port_source(peer, hub, port):
    """Repeats the client's test 3 and returns the response's source, which `stun` does not print."""
    with peer.ns.socket() as sock:
        sock.bind((peer.address, port))
        sock.settimeout(RESPONSE_SECONDS)
        sock.sendto(CHANGE_PORT, (hub.addresses[0], PORT))
        try:
            return sock.recvfrom(2048)[1]
        except TimeoutError:
            return "nowhere", 0


@pytest.fixture(scope="module")
def world(ginnel):
    with World(KINDS) as world, Mesh(ginnel, world, peers=False):
        yield world


@pytest.mark.parametrize("number", range(len(KINDS)), ids=KINDS)
def test_mapped_address(world, number):
    hub, site = world.hubs[0], world.sites[number]
    peer, port = site.peers[0], SOURCE_PORT + 10 * number
    text = run_stun(peer, hub, 1, port)
    mapped = parse_mapped_address(text)
    expected = conntrack_mapping(site, peer, hub, port) if site.kind.nat else (peer.address, port)
    assert mapped is not None and mapped == expected, text


def test_change_port(world):
    hub = world.hubs[0]
    # A NAT or firewall would drop a response from a different port.
    open_peer = next(site for site in world.sites if site.spec.kind == "open").peers[0]
    mapped = parse_mapped_address(run_stun(open_peer, hub, 3, SOURCE_PORT + 100))
    source = change_port_source(open_peer, hub, SOURCE_PORT + 110)
    assert mapped == (open_peer.address, SOURCE_PORT + 100)
    assert source[1] == PORT + 1
