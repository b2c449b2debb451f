"""The lab for tests of host networking.

    laptop   a node whose default gateway, `cafe`, is hostile
    hub      a node that serves as subnet router and exit node
    printer  a host in the office subnet behind the hub
    web      a public host without Ginnel
"""
import contextlib
import re
import socket
import subprocess
from pathlib import Path

from support.lab import World
from support.mesh import Mesh
from support.netns import Namespace, call
from support.polling import wait_for
from support.probes import TIMEOUT, can_ping, family_of, query_dns, route_states

# Each pair is (IPv4, IPv6).
EVERYTHING = ("0.0.0.0/0", "::/0")
OFFICE, PRINTER = ("10.1.0.0/24", "fd01::/64"), ("10.1.0.2", "fd01::2")
CAFE, LAPTOP = ("192.168.10.1", "2001:db8:a:1::1"), ("192.168.10.2", "2001:db8:a:1::2")
HUB, WEB = ("203.0.113.2", "2001:db8:ff00::2"), ("203.0.113.4", "2001:db8:ff01::2")
CONTAINER = ("10.17.0.2", "fd17::2")
FORWARDING = {"net/ipv4/ip_forward": 1, "net/ipv6/conf/all/forwarding": 1}
EXIT_ANSWER = "192.0.2.7"
DOCKER_NAT = """table inet docker {
  chain published {
    type nat hook prerouting priority -100
    fib daddr type local tcp dport 8080 dnat ip to 10.17.0.2
    fib daddr type local tcp dport 8080 dnat ip6 to fd17::2
  }
  chain outbound { type nat hook postrouting priority 100; iifname net17 masquerade; }
}"""
ROUTES = "ip rule; ip -6 rule; ip route show table all; ip -6 route show table all | grep 'table 77' || true"
LEAK_COUNTER = """table inet leaks {
  chain count { type filter hook prerouting priority -400; udp dport 4444 counter; }
}"""


class Lab:
    def __init__(self, ginnel, stack):
        self.stack = stack
        self.world = stack.enter_context(World(["portrestricted+v6"], hubs=2))
        for host in self.world.peers + self.world.hubs:
            host.ns.sysctl({"net/ipv4/ip_forward": 0})
        mesh = stack.enter_context(Mesh(ginnel, self.world))
        self.dir = Path(mesh.workdir)
        self.hub, self.laptop = mesh.hubs[0], mesh.peers[0]
        self.cafe, self.web = self.world.sites[0].edge, self.world.hubs[1].ns
        self.laptop.ns.ip(["route add 2001:db8:a:1::/64 dev eth0 proto static"])  # public, but trusted
        self.printer = self.attach(self.hub, 1)
        self.cafe.run("nft", "-f", "-", text=LEAK_COUNTER)
        assert_reaches(self.laptop.ns, *self.hub.addresses)

    def attach(self, node, number, name=None):
        """Returns a new host at 10.N.0.2 and fdNN::2, whose gateway is the node."""
        ns, v4, v6 = Namespace(f"{self.world.prefix}net{number}"), f"10.{number}.0.", f"fd{number:02}::"
        call("ip", "netns", "add", ns.name)
        self.stack.callback(call, "ip", "netns", "del", ns.name)
        name = name or f"net{number}"
        node.ns.ip([f"link add {name} up type veth peer name eth0 netns {ns.name}",
                    f"address add {v4}1/24 dev {name}", f"address add {v6}1/64 dev {name} nodad"])
        ns.ip(["link set eth0 up", f"address add {v4}2/24 dev eth0", f"address add {v6}2/64 dev eth0 nodad",
               f"route add default via {v4}1", f"route add ::/0 via {v6}1"])
        return ns

    def start_container(self, node):
        """Does what Docker does for a container that publishes port 8080."""
        node.ns.sysctl(FORWARDING)
        node.ns.run("nft", "-f", "-", text=DOCKER_NAT)
        container = self.attach(node, 17)
        listener = self.stack.enter_context(container.socket(socket.AF_INET6, socket.SOCK_STREAM))
        listener.bind(("::", 8080))
        listener.listen()
        return container

    def route(self, *ranges):
        for subnet in ranges:
            self.hub.cli("route", "add", subnet)
            self.laptop.cli("route", "accept", subnet, "--via", "hub")
        for subnet in ranges:
            self.wait_for_state(subnet, "active")

    def wait_for_state(self, subnet, state):
        wait_for(f"{subnet} is {state}", lambda: route_states(self.laptop, subnet) == {"hub": state})

    def leaks(self, *addresses, source="", device="", sender=None):
        """Returns the addresses for which the laptop's gateway sees a packet in the clear."""
        def leaks_to(address):
            before = self.cafe.run("nft", "list table inet leaks")
            with (sender or self.laptop.ns).socket(family_of(address)) as client, contextlib.suppress(OSError):
                client.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, device.encode())
                client.bind((source, 0))
                client.sendto(b"secret", (address, 4444))
            return self.cafe.run("nft", "list table inet leaks") != before
        return tuple(filter(leaks_to, addresses))

    def assert_blocked(self):
        """No kind of socket gets past the laptop's kill switch."""
        assert not self.leaks(*WEB) and not self.leaks(*WEB, device="eth0")
        for address, source in zip(WEB, LAPTOP):
            assert not self.leaks(address, source=source)

    def connect(self, ns, server_ns, address):
        """Returns the client's and the server's end of a new TCP connection."""
        listener = self.stack.enter_context(server_ns.socket(socket.AF_INET6, socket.SOCK_STREAM))
        listener.bind(("::", 0))
        listener.listen()
        with ns.entered():
            client = socket.create_connection((address, listener.getsockname()[1]), TIMEOUT)
        return self.stack.enter_context(client), self.stack.enter_context(listener.accept()[0])

    def spawn(self, ns, *command):
        process = self.stack.enter_context(subprocess.Popen(ns.command(*command)))
        self.stack.callback(process.kill)
        return process

    def start_dnsmasq(self, ns, answer, *options):
        """Starts a server on the wildcard address, and returns the path of its query log."""
        log = self.dir / f"{ns.name}.dns"
        self.spawn(ns, "dnsmasq", "-k", "--conf-file=/dev/null", "--pid-file=", "--no-resolv", "--no-hosts",
                   f"--address=/#/{answer}", "--log-queries", f"--log-facility={log}", *options)
        wait_for("dnsmasq starts", lambda: query_dns(ns, "127.0.0.1", "ready.example") == answer)
        return log

    def start_hub_resolver(self, *options):
        in_mounts_of(self.hub.process, "mount --bind /dev/null /etc/resolv.conf")  # selects 127.0.0.1
        self.start_dnsmasq(self.hub.ns, EXIT_ANSWER, *options)


def configure(node, key, value):
    node.cli("config", "set", key, value)
    node.cli("config", "reload")


def host_state(node):
    """Omits counters, set elements, the carrier and the order of tables."""
    rules = re.sub(r"\s*elements = {[^}]*}", "", node.ns.run("nft", "--stateless", "list ruleset"))
    routes = [" ".join(line.replace("linkdown", "").split())
              for line in node.ns.run("sh", "-c", ROUTES).splitlines() if "fe80" not in line]
    return sorted(re.split(r"(?m)^(?=table)", rules)), sorted(routes)


def in_mounts_of(process, script, check=True):
    return call("nsenter", "-m", "-n", "-t", str(process.pid), "sh", "-ec", script, check=check)


def assert_reaches(ns, *addresses):
    for address in addresses:
        wait_for(f"{ns.name} reaches {address}", lambda: can_ping(ns, address))
