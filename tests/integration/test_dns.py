"""Peer name resolution through /etc/hosts, on a host without systemd-resolved.

Peers resolve by their short names, except those named `wpad` or after a host in the DNS search domain. These
resolve only by their fully qualified names.
"""
import contextlib
import json
import os
import signal
import socket
import struct
import subprocess
import threading
import time

import pytest

from support.host import HOSTS, LocalHost, hosts, resolve

pytestmark = [pytest.mark.root, pytest.mark.requires("tun", "ip")]

CORPORATE_RECORDS = {"intranet.corp.example": "192.0.2.80"}


def build_response(query):
    """Returns an A record, NODATA or NXDOMAIN."""
    labels, offset = [], 12
    while query[offset]:
        labels.append(query[offset + 1:offset + 1 + query[offset]].decode())
        offset += 1 + query[offset]
    question, qtype = query[12:offset + 5], struct.unpack(">H", query[offset + 1:offset + 3])[0]
    address = CORPORATE_RECORDS.get(".".join(labels).lower())
    found = address is not None and qtype == 1
    header = query[:2] + struct.pack(">5H", 0x8180 | (0 if address else 3), 1, int(found), 0, 0)
    record = b"\xc0\x0c" + struct.pack(">HHIH", 1, 1, 5, 4) + socket.inet_aton(address or "0.0.0.0")
    return header + question + (record if found else b"")


class CorporateDns:
    """A DNS server that binds the wildcard address on port 53, as dnsmasq does."""

    delay = 0.0

    def __init__(self):
        self.queries = []
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("0.0.0.0", 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with contextlib.suppress(OSError):  # the test closes the socket
            while True:
                query, client = self.socket.recvfrom(512)
                self.queries.append(query)
                time.sleep(self.delay)
                self.socket.sendto(build_response(query), client)


def addresses_of(machine, name):
    return json.loads(machine.ginnel(name, "status", "--json"))["self"]["addresses"]


def join(machine, name, *invite_options):
    token = os.path.join(machine.workdir, "token")
    with open(token, "w", encoding="utf-8") as file:
        file.write(machine.ginnel("hub", "invite", *invite_options))
    machine.ginnel(name, "join", "--no-tun", "--name", name, "--token-file", token)
    return machine.up(name)


def check_wait_covers_name_resolution(machine, dns):
    machine.ginnel("hub", "config", "set", "tun.enable", "no")
    machine.ginnel("alice", "config", "set", "tun.enable", "yes")
    running = [machine.up("hub"), join(machine, "bob")]
    dns.delay = 0.4  # checking bob's short name takes longer than 2 s
    running.append(machine.up("alice"))
    machine.ginnel("alice", "wait", "--peer", "bob")
    assert resolve("bob") == sorted(addresses_of(machine, "bob")), "bob must resolve once `wait` returns"
    machine.ginnel("alice", "down")
    dns.delay = 0
    subprocess.run(["mount", "-o", "remount,bind,ro", os.path.realpath("/etc/hosts")], check=True)
    running.append(machine.up("alice"))
    wait = [machine.program, "--dir", os.path.join(machine.workdir, "alice"), "wait", "--peer", "bob", "--timeout", "1"]
    machine.eventually(lambda: b"is online, but does not resolve" in subprocess.run(
        wait, capture_output=True, check=False).stderr, "`wait` fails if the name cannot be published")
    for node in running:
        node.send_signal(signal.SIGTERM)
        node.wait(20)


def mount_resolver_files(directory):
    """Replaces /etc/hosts and /etc/resolv.conf in this mount namespace."""
    for name, text in (("hosts", HOSTS), ("resolv.conf", "nameserver 127.0.0.1\nsearch corp.example\n")):
        path = os.path.join(directory, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        subprocess.run(["mount", "--bind", path, os.path.realpath("/etc/" + name)], check=True)


@pytest.fixture
def machine(ginnel, workdir, private_network, private_mounts):
    mount_resolver_files(workdir)
    return LocalHost(ginnel, workdir)


def test_name_resolution(machine):
    machine.ginnel("hub", "init", "--hub", "--name", "hub-a", "--network", "lab", "--listen",
                   "127.0.0.1:7700", "--public", "127.0.0.1:7700", "--cidr", "10.66.0.0/16")
    hub = machine.up("hub")
    dns = CorporateDns()  # fails if the node occupies port 53
    peers = {name: join(machine, name) for name in ("alice", "intranet")}
    peers |= {name: join(machine, name, "--name", name) for name in ("payroll", "wpad")}
    alice_addresses = addresses_of(machine, "alice")
    machine.eventually(lambda: resolve("alice") == sorted(alice_addresses), "alice resolves")
    machine.eventually(lambda: all(resolve(f"{name}.lab.ginnel.internal") ==
                                   sorted(addresses_of(machine, name)) for name in peers),
                       "all fully qualified names resolve")
    assert resolve("intranet") == ["192.0.2.80"], "a peer must not shadow a corporate host"
    assert resolve("wpad") == [], "a peer must not hijack proxy discovery"
    assert resolve("payroll") == sorted(addresses_of(machine, "payroll"))
    assert not any(b"payroll" in query for query in dns.queries), "an assigned name needs no check"
    assert hosts().startswith(HOSTS + "# ginnel S"), "the block must follow the existing entries"

    machine.ginnel("hub", "config", "set", "dns.names", "off")
    assert machine.ginnel("hub", "config", "reload") == "changed dns.names"
    assert hosts() == HOSTS
    dns.queries.clear()
    machine.ginnel("hub", "config", "set", "dns.names", "auto")
    hub.send_signal(signal.SIGHUP)
    machine.eventually(lambda: "alice" in hosts().split(), "SIGHUP enables names again")
    assert resolve("alice") == sorted(alice_addresses)
    assert not any(b"alice" in query for query in dns.queries), "a name is checked only once"

    machine.ginnel("hub", "down")
    assert hosts() == HOSTS, "`down` must restore the file"
    assert hub.wait(20) == 0
    for name, peer in peers.items():
        peer.send_signal(signal.SIGTERM)
        assert peer.wait(20) == 0, name
    check_wait_covers_name_resolution(machine, dns)
    dns.socket.close()
