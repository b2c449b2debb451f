"""Containers, VMs and whatever else other programs build on a node's device."""
import json
import random
import socket

import pytest

from support.host_lab import CAFE, EXIT_ANSWER, LAPTOP, Lab, assert_reaches, configure
from support.polling import wait_for
from support.probes import TIMEOUT, can_ping, family_of, query_dns

pytestmark = pytest.mark.netns

NAME = "portrestricted-1.lab.ginnel.internal"


@pytest.fixture
def lab(ginnel, exit_stack):
    return Lab(ginnel, exit_stack)


def indexes(node):
    return {link["ifname"]: link["ifindex"] for link in json.loads(node.ns.run("ip", "-json", "link"))}


def assert_isolated_from_lan(lab):
    laptop = lab.laptop
    for own, lan in zip(laptop.addresses, LAPTOP):
        lab.cafe.ip([f"route replace {own} via {lan}"])
        with laptop.ns.socket(socket.AF_INET6) as service, lab.cafe.socket(family_of(own)) as sender:
            service.bind(("::", 5000))
            service.settimeout(TIMEOUT)
            for destination in (own, lan):
                sender.sendto(destination.encode(), (destination, 5000))
            assert service.recv(100).decode() == lan
    for own, member in zip(laptop.addresses, lab.hub.addresses):
        assert not lab.leaks(member, source=own)


@pytest.mark.parametrize("queues", [1, 2])
def test_stacked_devices_and_routes_survive_every_restart(lab, queues):
    laptop = lab.laptop
    laptop.cli("config", "set", "tun.queues", str(queues))
    laptop.cli("down", "--device", "remove")
    assert "ginnel0" not in indexes(laptop)
    laptop.up()
    unused = indexes(laptop)
    laptop.stop()
    laptop.cli("down", "--device", "keep")  # as the systemd unit does
    laptop.up()
    assert indexes(laptop) == unused
    for host, (node, remote) in enumerate(((laptop, lab.hub), (lab.hub, laptop)), 1):
        node.ns.ip([f"link add vx0 up type vxlan id 1 dev ginnel0 dstport 4789 local {node.addresses[0]} "
                    f"remote {remote.addresses[0]}", f"address add 172.30.0.{host}/24 dev vx0"])
    assert_reaches(laptop.ns, *CAFE)
    before = indexes(laptop)
    for stop in random.Random(queues).sample([laptop.stop, laptop.kill, lambda: laptop.cli("down")], 3):
        stop()
        assert_isolated_from_lan(lab)
        queues = 3 - queues
        laptop.cli("config", "set", "tun.queues", str(queues))
        laptop.up()
        assert indexes(laptop) == before
        assert_reaches(laptop.ns, "172.30.0.2", *lab.hub.addresses)
    laptop.ns.ip(["link del vx0", "route add 172.31.0.0/24 dev ginnel0 proto static"])
    laptop.cli("down")
    assert "172.31.0.0/24" in laptop.ns.run("ip", "route")
    assert "user root" in laptop.ns.run("ip", "-details", "link", "show", "ginnel0"), "other users cannot attach"
    laptop.cli("join", "--new-identity", "--name", "found", "--token-file", "-", text=lab.hub.cli("invite"))
    laptop.up()
    device, = json.loads(laptop.ns.run("ip", "-json", "address", "show", "ginnel0"))
    assert [entry["local"] for entry in device["addr_info"]] == laptop.addresses
    laptop.ns.ip(["route add 172.29.0.0/24 dev ginnel0"])
    laptop.cli("down", "--device", "remove")
    assert "ginnel0" not in indexes(laptop) and not laptop.ns.run("nft", "list ruleset")


@pytest.mark.requires("dnsmasq")
def test_guests_reach_their_host_and_resolve_names(lab):
    hub, member = lab.hub, lab.laptop.addresses[0]

    def assert_served(guest, is_listed=False):
        assert_reaches(guest, *hub.addresses)
        for server in hub.addresses:
            for tcp in (False, True):
                wait_for(f"{server} resolves members", lambda: query_dns(guest, server, NAME, tcp) == member)
        if is_listed:
            wait_for("other names resolve", lambda: query_dns(guest, hub.addresses[0], "web.example") == EXIT_ANSWER)
        else:
            assert query_dns(guest, hub.addresses[0], "web.example") != EXIT_ANSWER, "the bridge may be isolated"

    lab.start_hub_resolver("--bind-interfaces", "--listen-address=127.0.0.1")
    for number, name in enumerate(("cni0", "virbr0", "lxdbr0", "cali0123456789a"), 17):
        assert_served(lab.attach(hub, number, name))
    wait_for("the host is a client", lambda: query_dns(hub.ns, hub.addresses[0], NAME, port=7653) == member)
    assert not query_dns(lab.laptop.ns, hub.addresses[0], NAME, port=7653)

    guest = lab.attach(hub, 21, "port0")
    hub.ns.ip(["address flush port0", "link add virbr1 up type bridge", "link set port0 master virbr1",
               "address add 10.21.0.1/24 dev virbr1", "address add fd21::1/64 dev virbr1 nodad"])
    assert_served(guest)
    hub.ns.ip(["link add remote0 master virbr1 type vxlan id 2 dstport 4789"])
    wait_for("a bridge that leaves the host is a LAN", lambda: not can_ping(guest, hub.addresses[0]))
    guest.ip(["neighbor flush all"])
    assert_reaches(guest, "10.21.0.1")
    assert not query_dns(guest, hub.addresses[0], NAME)
    configure(hub, "tun.trusted_interfaces", "virbr*")
    assert_served(guest, is_listed=True)
    assert not can_ping(lab.printer, hub.addresses[0])

    guest.ip([f"address add {member} dev eth0"])
    with hub.ns.socket(socket.AF_INET) as service:
        service.bind((hub.addresses[0], 5000))
        service.settimeout(TIMEOUT)
        for source in (member, "10.21.0.2"):
            with guest.socket(socket.AF_INET) as sender:
                sender.bind((source, 0))
                sender.sendto(b"hello", service.getsockname())
        assert service.recvfrom(100)[1][0] == "10.21.0.2", "a guest cannot pose as a member"


@pytest.mark.requires("dnsmasq")
def test_another_dns_server_keeps_its_guests(lab):
    guest, server = lab.attach(lab.hub, 17, "cni0"), lab.hub.addresses[0]
    wait_for("the daemon answers", lambda: query_dns(guest, server, NAME) == lab.laptop.addresses[0])
    lab.start_hub_resolver()
    wait_for("dnsmasq answers", lambda: query_dns(guest, server, NAME) == EXIT_ANSWER)
    assert "another DNS server" in str(lab.hub.json("route", "ls"))


def test_guest_cannot_forge_its_source(lab):
    lab.laptop.ns.sysctl({"net/ipv4/conf/all/rp_filter": 2})
    lab.route("10.1.0.0/24")
    guest, host = lab.attach(lab.laptop, 17, "cni0"), lab.laptop.addresses[0]
    assert_reaches(guest, host)
    forged = ("10.1.0.7", lab.hub.addresses[0], CAFE[0])
    guest.ip([f"address add {address} dev eth0" for address in forged])
    with lab.laptop.ns.socket(socket.AF_INET) as service:
        service.bind((host, 5000))
        service.settimeout(TIMEOUT)
        for change in (lambda: None, lab.laptop.kill):
            change()
            for source in (*forged, "10.17.0.2"):
                with guest.socket(socket.AF_INET) as sender:
                    sender.bind((source, 0))
                    sender.sendto(b"hello", (host, 5000))
            assert service.recvfrom(100)[1][0] == "10.17.0.2"
