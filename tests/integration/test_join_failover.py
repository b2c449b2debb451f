"""If a hub crashes during a join, the token still works at another hub.

The joining node reaches the hub through a UDP proxy that tracks the progress of the join: the first datagram
is the handshake, and the second carries the request.
"""
import json
import os
import select
import signal
import socket
import threading

from support.daemon import Daemon, add_hub, disable_tun, online_hubs
from support.polling import wait_until
from support.ports import free_port


class UdpProxy(threading.Thread):
    """Forwards datagrams to and from a hub, and drops those for which `filter(direction, client)` is false."""

    def __init__(self, port, hub_port):
        super().__init__(daemon=True)
        self.listener = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.listener.bind(("127.0.0.1", port))
        self.hub_address, self.upstreams, self.filter = ("127.0.0.1", hub_port), {}, None

    def run(self):
        while True:
            ready = select.select([self.listener, *self.upstreams.values()], [], [])[0]
            for sock in ready:
                try:
                    data, source = sock.recvfrom(65536)
                except OSError:  # the hub is gone
                    continue
                if sock is self.listener:
                    self.forward_to_hub(data, source)
                else:
                    client = next(client for client, other in self.upstreams.items() if other is sock)
                    if not self.filter or self.filter("from_hub", client):
                        self.listener.sendto(data, client)

    def forward_to_hub(self, data, client):
        if client not in self.upstreams:
            self.upstreams[client] = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            self.upstreams[client].bind(("127.0.0.1", 0))
        if not self.filter or self.filter("to_hub", client):
            self.upstreams[client].sendto(data, self.hub_address)


class CrashTrigger:
    """Kills the hub at the `count`-th datagram of a new client in the given direction."""

    def __init__(self, hub, proxy, direction, count):
        self.hub, self.direction, self.remaining = hub, direction, count
        self.known, self.is_dead = set(proxy.upstreams), False
        proxy.filter = self

    def __call__(self, direction, client):
        if self.is_dead:
            return False
        if client in self.known or direction != self.direction:
            return True
        self.remaining -= 1
        if self.remaining == 0:
            self.hub.stop(signal.SIGKILL)
            self.is_dead = True
        return not self.is_dead


def start_proxied_hub(program, directory):
    hub, inner, outer = Daemon(program, os.path.join(directory, "hub-a")), free_port(), free_port()
    proxy = UdpProxy(outer, inner)
    proxy.start()
    hub.run("init", "--hub", "--name", "hub-a", "--listen", f"127.0.0.1:{inner}", "--public", f"127.0.0.1:{outer}")
    disable_tun(hub)
    hub.up()
    return hub, proxy


def registry_entries(hub, name):
    return [entry for entry in json.loads(hub.run("nodes", "--json"))["nodes"] if entry["name"] == name]


def test_token_survives_hub_crash_during_join(ginnel, workdir):
    first, proxy = start_proxied_hub(ginnel, workdir)
    second = add_hub(first, "hub-b")
    hubs_connected = lambda: all(online_hubs(hub) == {"hub-a", "hub-b"} for hub in (first, second))
    assert wait_until(hubs_connected), "two hubs are connected"
    for name, direction, count, when in (("alice", "to_hub", 2, "before it receives the request"),
                                         ("bob", "from_hub", 2, "before its response is delivered")):
        token = first.run("invite")
        node = Daemon(first.program, os.path.join(workdir, name))
        args = ("join", "--token-file", "-", "--name", name, "--no-tun")
        trigger = CrashTrigger(first, proxy, direction, count)
        result = node.call(*args, input=token)
        assert wait_until(lambda: trigger.is_dead), f"the hub is killed {when}"
        if result.returncode:
            print("       ", result.stderr.strip())
            result = node.call(*args, input=token)
        assert result.returncode == 0, f"the token works at the other hub: {result.stderr.strip()}"
        node.up()
        assert wait_until(node.is_registered), f"{name} registers"
        proxy.filter = None
        first.up()
        wait_until(hubs_connected)
        known = lambda name=name: [len(registry_entries(hub, name)) for hub in (first, second)] == [1, 1]
        assert wait_until(known), f"both hubs list {name} exactly once"
        intruder = Daemon(first.program, os.path.join(workdir, name + "-2"))
        result = intruder.call(*args[:4], "mallory", "--no-tun", input=token)
        assert "E_TOKEN_USED" in result.stderr, result.stderr.strip()
