"""Tests the daemon against wireguard-go clients, with WireGuard's standard timers.

A hub has three clients. `phone`, behind a NAT, initiates handshakes and rekeys; for `office`, the hub
does; `tablet` is configured by `ginnel wg export`. While ping and iperf3 run, the NAT rebinds and
handshake floods make both sides demand cookies. Only pings in flight during a rebinding may be lost,
and those that the kernel drops while a process waits for a CPU.
"""
import contextlib
import json
import os
import re
import time

import pytest

from support.lab import World
from support.load import PING_INTERVAL, Ping, Transfer, udp_receive_drops
from support.mesh import PORT, Node
from support.polling import wait_until
from support.wg_handshakes import Flood, Watcher
from support.wireguard_go import WireGuardGo

pytestmark = [pytest.mark.netns, pytest.mark.requires("iperf3", "wg", "wireguard-go")]

PHONE, PHONE6 = "10.66.250.1", "fd00:77::1"
OFFICE, OFFICE_RANGE = "10.77.5.1", "10.77.5.0/24"
SPOOFED = "10.99.0.1"  # outside every client's allowed IPs
SETUP_SECONDS = 25  # time reserved for the checks before and after the traffic
REKEY_SECONDS = 120
FLOOD_WINDOW = (REKEY_SECONDS - 30, REKEY_SECONDS + 18)  # around every second rekey
REBIND_INTERVAL, FIRST_REBIND = 75, 25
DELAY_SECONDS = 3  # allowed for scheduling; a failed handshake interrupts traffic for 5 s
MBIT = 20


def ping_replies(ns, target, *options, count=3):
    output = ns.run("ping", "-n", "-c", str(count), "-i", "0.2", "-W", "2", *options, target,
                    check=False)
    match = re.search(r"(\d+) received", output)
    return int(match[1]) if match else 0


def reaches(ns, target, *options):
    return wait_until(lambda: ping_replies(ns, target, *options, count=1), 10)


def queue_drops(ns):
    """Returns how many packets overflowed a UDP socket or the queue of a device."""
    links = json.loads(ns.run("ip", "-json", "-statistics", "link"))
    return udp_receive_drops(ns) + sum(link["stats64"]["tx"]["dropped"] for link in links)


def long_stalls(intervals):
    """Merges adjacent (start, end) intervals, and returns those that scheduling does not explain."""
    merged = []
    for start, end in intervals:
        if merged and start - merged[-1][1] < 0.5:
            start = merged.pop()[0]
        merged.append((start, end))
    return [(start, end) for start, end in merged if round(end - start) >= DELAY_SECONDS]


class Scenario:
    """A hub and its three clients."""

    def __init__(self, ginnel, world, workdir):
        self.world, self.workdir = world, workdir
        self.nat, self.office_site, self.third_site = world.sites
        host = world.hubs[0]
        self.hub_ns, self.hub_address = host.ns, host.addresses[0]
        self.hub = Node(ginnel, host.ns, workdir, "hub")
        self.phone = WireGuardGo(self.nat.peers[0].ns, workdir, "phone")
        self.office = WireGuardGo(self.office_site.peers[0].ns, workdir, "office")
        self.tablet = WireGuardGo(self.third_site.peers[0].ns, workdir, "tablet")
        self.rebind_windows = []  # Unix (start, end) times in which loss is tolerated

    @property
    def endpoint(self):
        return f"{self.hub_address}:{PORT}"

    def entry(self, name):
        return next((r for r in self.hub.json("peers")["peers"] if r["name"] == name), {})

    def start_hub(self):
        self.hub.cli("init", "--hub", "--network", "lab", "--cidr", "10.66.0.0/16", "--name",
                     "hub", "--public", self.endpoint)
        self.psk = self.phone.ns.run("wg", "genpsk").strip()
        with open(os.open(os.path.join(self.hub.dir, "phone.psk"), os.O_WRONLY | os.O_CREAT,
                          0o600), "w", encoding="ascii") as file:
            file.write(self.psk + "\n")
        with open(os.path.join(self.hub.dir, "ginnel.toml"), "a", encoding="utf-8") as file:
            file.write(f'''
[[wireguard.peer]]
name = "phone"
public_key = "{self.phone.public}"
psk_file = "phone.psk"
allowed_ips = ["{PHONE}/32", "{PHONE6}/128"]

[[wireguard.peer]]
name = "office"
public_key = "{self.office.public}"
endpoint = "{self.office_site.external}:51820"
allowed_ips = ["{OFFICE_RANGE}"]
''')
        self.hub.up()
        self.key = self.hub.json("key", "ls")["session"]["public_key"]
        self.v4, self.v6 = self.hub.addresses

    def start_peers(self):
        self.phone.configure(self.key, [f"{self.v4}/32", f"{self.v6}/128"],
                             endpoint=self.endpoint, preshared=self.psk)
        self.phone.up([f"{PHONE}/32", f"{PHONE6}/128"], [f"{self.v4}/32", f"{self.v6}/128"])
        # No endpoint: office learns it from the hub's handshake.
        self.office.configure(self.key, [f"{self.v4}/32"], port=51820)
        self.office.up([f"{OFFICE}/32"], [f"{self.v4}/32"])

    def check_export(self):
        """The output of `wg export` must be a working configuration."""
        config = self.hub.cli("wg", "export", "tablet")
        address = re.search(r"Address = ([\d.]+)/32, (\S+)", config)
        self.tablet.load("".join(line + "\n" for line in config.splitlines()
                                 if not line.startswith(("Address", "DNS", "MTU"))))
        mtu = int(re.search(r"MTU = (\d+)", config)[1])
        self.tablet.up([f"{address[1]}/32", address[2]], [f"{self.v4}/32", f"{self.v6}/128"], mtu)
        assert reaches(self.tablet.ns, self.v4), "the exported client cannot reach the hub"
        assert reaches(self.tablet.ns, self.v6), "the exported client cannot reach the hub over IPv6"
        assert reaches(self.hub_ns, address[1]), "the hub cannot reach the exported client"
        # Restart, so that check_restarted() verifies that the client was persisted.
        self.hub.stop()
        self.hub.up()

    def check_restarted(self):
        assert reaches(self.tablet.ns, self.v4), "the exported client cannot reach the restarted hub"

    def check_sessions(self):
        assert reaches(self.phone.ns, self.v4), "phone cannot reach the hub"
        assert reaches(self.hub_ns, OFFICE), "the hub cannot reach office"
        assert reaches(self.phone.ns, self.v6), "phone cannot reach the hub over IPv6"
        entry = self.entry("phone")
        path = entry.get("path") or {}
        assert (entry.get("state") == "online" and entry.get("id", "") is None
                and path.get("kind") == "direct"
                and path.get("endpoint", "").startswith(self.nat.external + ":")), \
            f"unexpected status of phone: {entry.get('state')}, {path}"

    def check_sources(self):
        self.office.ns.run("ip", "address", "add", f"{SPOOFED}/32", "dev", "lo")
        self.hub_ns.run("ip", "route", "add", f"{SPOOFED}/32", "via", "203.0.113.1", "dev", "wan")
        assert reaches(self.office.ns, self.v4, "-I", OFFICE), "an allowed source was dropped"
        assert ping_replies(self.office.ns, self.v4, "-I", SPOOFED, count=2) == 0, "a spoofed source was accepted"

    def rebind(self, number):
        """Drops the NAT's mappings, alternating between random and preserved ports."""
        random = number % 2 == 0
        before, start = self.phone_endpoint(), time.time()
        self.world.set_nat_kind(self.nat, "symmetric" if random else "portrestricted")
        self.rebind_windows.append((start - DELAY_SECONDS, time.time() + DELAY_SECONDS))
        if random:
            assert wait_until(lambda: self.phone_endpoint() != before, 10), \
                f"phone's endpoint is still {before}"

    def phone_endpoint(self):
        return (self.entry("phone").get("path") or {}).get("endpoint")

    def events(self, seconds):
        """Returns a sorted list of (offset in seconds, callback)."""
        rebinds = range(FIRST_REBIND, int(seconds) - 10, REBIND_INTERVAL)
        out = [(at, lambda n=n: self.rebind(n)) for n, at in enumerate(rebinds)]
        for base in range(0, int(seconds), 2 * REKEY_SECONDS + 10):
            if base + FLOOD_WINDOW[1] < seconds:
                out.append((base + FLOOD_WINDOW[0], self.start_floods))
                out.append((base + FLOOD_WINDOW[1], self.stop_floods))
        return sorted(out, key=lambda event: event[0])

    def start_floods(self):
        third = self.third_site
        self.floods = [Flood(third.peers[0].ns, third.external, (self.hub_address, PORT), self.key),
                       Flood(third.peers[0].ns, third.external,
                             (self.office_site.external, 51820), self.office.public)]
        for flood in self.floods:
            flood.__enter__()

    def stop_floods(self):
        for flood in self.floods:
            flood.__exit__()
        sent, cookies = ([f.sent for f in self.floods], [f.cookies for f in self.floods])
        assert all(cookies), (
            f"floods of {sent} initiations were answered by {cookies} "
            "cookies (hub, office)")
        self.floods = []

    def check_traffic(self, seconds):
        path = lambda name: os.path.join(self.workdir, name + ".ping")  # noqa: E731
        pings = [Ping("phone to hub", self.phone.ns, self.v4, path("phone")),
                 Ping("hub to phone", self.hub_ns, PHONE, path("hub-phone")),
                 Ping("office to hub", self.office.ns, self.v4, path("office")),
                 Ping("hub to office", self.hub_ns, OFFICE, path("hub-office"))]
        namespaces = (self.hub_ns, self.phone.ns, self.office.ns)
        drops_before = sum(map(queue_drops, namespaces))
        duration = int(seconds) - 2
        transfers = [Transfer("TCP phone to hub", self.phone.ns, self.hub_ns, self.v4, duration, MBIT,
                              5201),
                     Transfer("TCP hub to office", self.hub_ns, self.office.ns, OFFICE, duration, MBIT,
                              5202)]
        start = time.monotonic()
        for ping in pings:
            ping.start()
        events = self.events(seconds)
        while (now := time.monotonic() - start) < seconds:
            while events and events[0][0] <= now:
                events.pop(0)[1]()
            time.sleep(0.1)
        for ping in pings:
            ping.stop()
            self.check_ping(ping, sum(map(queue_drops, namespaces)) - drops_before)
        for transfer in transfers:
            transfer.finish()
            self.check_transfer(transfer)

    def during_rebind(self, start, end):
        return any(start < w[1] and end > w[0] for w in self.rebind_windows)

    def check_ping(self, ping, drops):
        lost = [at for at in ping.lost if not self.during_rebind(at, at)]
        tolerated = len(ping.lost) - len(lost)
        when = sorted({round(at - ping.started) for at in lost})[:10]
        assert ping.sent > 0 and len(lost) <= min(drops, DELAY_SECONDS / PING_INTERVAL) and not ping.duplicates, (
            f"{ping.label}: {ping.sent} pings, {len(lost)} lost (at {when} s), "
            f"{tolerated} lost during rebinding, {drops} queue drops, {ping.duplicates} duplicates")

    def check_transfer(self, transfer):
        stalls = long_stalls(s for s in transfer.stalls if not self.during_rebind(*s))
        when = [round(start - transfer.started) for start, _ in stalls]
        assert not transfer.error and transfer.bytes > 0 and not stalls, (
            f"{transfer.label}: {transfer.bytes / 1e6:.0f} MB at {MBIT} Mbit/s, "
            f"stalled at {when} s, {transfer.retransmits} segments "
            f"retransmitted {transfer.error}")

    def check_handshakes(self, watcher, seconds):
        hub, office, nat = self.hub_address, self.office_site.external, self.nat.external
        expected = 1 + int(seconds / (REKEY_SECONDS + 8))
        for name, a, b in (("hub to office", hub, office), ("phone to hub", nat, hub)):
            responses = watcher.seen["response", b, a]
            assert responses >= expected, f"{name}: {responses} handshakes, expected at least {expected}"
            if seconds > FLOOD_WINDOW[1]:
                cookies = watcher.seen["cookie", b, a]
                with_cookie = watcher.with_cookie["initiation", a, b]
                assert cookies and with_cookie, \
                    f"{cookies} cookie replies, {with_cookie} initiations with a cookie"
        invalid = self.phone.count("invalid IP version") + self.office.count("invalid IP version")
        assert invalid == 0, "a client received a payload that is not an IP packet"


@pytest.fixture
def high_priority():
    """The hub demands cookies only if it gets enough CPU time to process 1000 handshakes in a second."""
    before = os.getpriority(os.PRIO_PROCESS, 0)
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, -10)  # inherited by new threads and processes
    yield
    os.setpriority(os.PRIO_PROCESS, 0, before)


@pytest.mark.parametrize("minutes", [
    1.25,  # reaches the first rebinding, but no rekey
    pytest.param(4, marks=pytest.mark.nightly),
    pytest.param(15, marks=pytest.mark.soak),
])
def test_wireguard_go_clients(ginnel, workdir, high_priority, minutes):
    seconds = minutes * 60 - SETUP_SECONDS
    with World(["portrestricted", "open", "open"]) as world:
        scenario = Scenario(ginnel, world, workdir)
        scenario.start_hub()
        with scenario.phone, scenario.office, scenario.tablet, \
                Watcher(scenario.hub_ns, "wan", scenario.third_site.external) as watcher:
            scenario.check_export()
            scenario.start_peers()
            scenario.check_sessions()
            scenario.check_sources()
            scenario.check_traffic(seconds)
            scenario.check_restarted()
            scenario.check_handshakes(watcher, seconds)
        scenario.hub.stop()
