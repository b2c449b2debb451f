"""Peer name resolution through /etc/hosts, on a host without systemd-resolved.

A member's name resolves to that member, whatever the host's DNS server says, and that server is never asked.
"""
import contextlib
import json
import os
import signal
import socket
import struct
import subprocess
import threading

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
                self.socket.sendto(build_response(query), client)


def addresses_of(machine, name):
    return json.loads(machine.ginnel(name, "status", "--json"))["self"]["addresses"]


def join(machine, name, *invite_options):
    token = os.path.join(machine.workdir, "token")
    with open(token, "w", encoding="utf-8") as file:
        file.write(machine.ginnel("hub", "invite", *invite_options))
    machine.ginnel(name, "join", "--no-tun", "--name", name, "--token-file", token)
    return machine.up(name)


def check_wait_covers_name_resolution(machine):
    machine.ginnel("hub", "config", "set", "tun.enable", "no")
    machine.ginnel("alice", "config", "set", "tun.enable", "yes")
    running = [machine.up("hub"), join(machine, "bob")]
    running.append(machine.up("alice"))
    machine.ginnel("alice", "wait", "--peer", "bob")
    assert resolve("bob") == sorted(addresses_of(machine, "bob")), "bob must resolve once `wait` returns"
    machine.ginnel("alice", "down", "--device", "remove")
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
    assert resolve("intranet") == sorted(addresses_of(machine, "intranet"))
    assert resolve("wpad") == [], "a peer must not hijack proxy discovery"
    assert resolve("payroll") == sorted(addresses_of(machine, "payroll"))
    assert not any(name in query for query in dns.queries for name in (b"payroll", b"intranet"))
    assert hosts().startswith(HOSTS + "# ginnel S"), "the block must follow the existing entries"

    machine.ginnel("hub", "config", "set", "dns.names", "off")
    assert machine.ginnel("hub", "config", "reload") == "changed dns.names"
    assert hosts() == HOSTS
    machine.ginnel("hub", "config", "set", "dns.names", "auto")
    hub.send_signal(signal.SIGHUP)
    machine.eventually(lambda: "alice" in hosts().split(), "SIGHUP enables names again")
    assert resolve("alice") == sorted(alice_addresses)

    machine.ginnel("hub", "down", "--device", "remove")
    assert hosts() == HOSTS, "the file must be restored"
    assert hub.wait(20) == 0
    for name, peer in peers.items():
        peer.send_signal(signal.SIGTERM)
        assert peer.wait(20) == 0, name
    check_wait_covers_name_resolution(machine)
    dns.socket.close()


def start_hub(machine, *rules):
    machine.ginnel("hub", "init", "--hub", "--name", "hub-a", "--network", "lab", "--listen",
                   "127.0.0.1:7700", "--public", "127.0.0.1:7700", "--cidr", "10.66.0.0/16")
    hub = machine.up("hub")
    if rules:
        policy = os.path.join(machine.workdir, "policy.toml")
        with open(policy, "w", encoding="utf-8") as file:
            file.write(f"allow = [{', '.join(rules)}]")
        machine.ginnel("hub", "policy", "apply", policy, "--confirm")
    return hub


def test_offline_members_keep_their_names_across_a_restart(machine):
    hub = start_hub(machine, '{from = ["hub-a"], to = ["role=van"], what = ["tcp/22"]}',
                    '{from = ["*"], to = ["*"], what = ["lock/x"]}')
    members = {"van": ("--tag", "role=van"), "unrelated": (), "assigned": ("--name", "assigned")}
    addresses = {}
    for name, options in members.items():
        member = join(machine, name, *options)
        machine.ginnel("hub", "wait", "--peer", name)
        addresses[name] = sorted(addresses_of(machine, name))
        member.terminate()
        member.wait(20)

    def check():
        for name in members:
            assert resolve(f"{name}.lab.ginnel.internal") == addresses[name]
            assert resolve(name) == ([] if name == "unrelated" else addresses[name]), "the rules decide"

    check()
    machine.ginnel("hub", "down")
    hub.wait(20)
    check()
    machine.ginnel("hub", "down", "--device", "remove")
    hub = machine.up("hub")
    machine.eventually(lambda: resolve("assigned"), "the names are back")
    check()
    machine.ginnel("hub", "revoke", "van", "--yes")
    machine.eventually(lambda: not resolve("van.lab.ginnel.internal"), "a revoked member has no name")
    hub.terminate()
    hub.wait(20)


def test_names_that_the_host_needs_are_never_shadowed(machine):
    with open("/etc/hosts", "a", encoding="ascii") as file:
        file.write("192.0.2.9 nas\n")
    hub = start_hub(machine)
    machine.ginnel("hub", "down")
    hub.wait(20)
    machine.ginnel("hub", "config", "set", "network.proxy", "http://intranet:3128")
    running = [machine.up("hub"), join(machine, "nas", "--name", "nas"), join(machine, "intranet", "--name", "intranet")]
    with CorporateDns().socket:
        for name, address in (("nas", "192.0.2.9"), ("intranet", "192.0.2.80")):
            machine.ginnel("hub", "wait", "--peer", name)
            assert resolve(name) == [address]
            assert resolve(f"{name}.lab.ginnel.internal") == sorted(addresses_of(machine, name))
    for node in running:
        node.terminate()
        node.wait(20)


def test_many_members_of_one_token_have_short_names(machine):
    hub = start_hub(machine)
    token = os.path.join(machine.workdir, "token")
    with open(token, "w", encoding="utf-8") as file:
        file.write(machine.ginnel("hub", "invite", "--uses", "40"))
    names = [f"van-{number}" for number in range(40)]
    for name in names:
        machine.ginnel(name, "join", "--no-tun", "--name", name, "--token-file", token)
    machine.eventually(lambda: set(names) <= set(hosts().split()), "all short names resolve")
    hub.terminate()
    hub.wait(20)
