"""TCP fallback on networks that block or throttle UDP, or allow only a proxy.

Times and rates are printed. The assertions are much looser, so that they hold on a loaded host.
"""
import contextlib
import filecmp
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import SANITIZED
from support.mesh import PORT
from support.polling import wait_until
from support.tcp_lab import HUB_NAME, iperf, tcp_lab, time_until

pytestmark = [pytest.mark.netns, pytest.mark.requires("iperf3", "tinyproxy")]

LINE_MBIT = 40


class Pinger:
    """Pings through the tunnel 50 times per second."""

    def __init__(self, a, b):
        self.replies = {}  # sequence number -> arrival time
        self.process = subprocess.Popen(a.ns.command("ping", "-i", "0.02", b.addresses[0]),
                                        stdout=subprocess.PIPE, text=True)
        threading.Thread(target=self.read, daemon=True).start()
        self.wait_for_replies()

    def read(self):
        for line in self.process.stdout:
            if found := re.search(r"bytes from .* icmp_seq=(\d+)", line):
                self.replies[int(found[1])] = time.monotonic()

    def wait_for_replies(self, count=10):
        """Waits for `count` more replies, and returns the highest sequence number."""
        before = len(self.replies)
        time_until(lambda: len(self.replies) >= before + count, "ping replies arrive")
        return max(list(self.replies))

    def longest_pause(self, since):
        times = sorted(when for seq, when in list(self.replies.items()) if seq >= since)
        return max(b - a for a, b in zip(times, times[1:]))


def wait_for_path(a, b, *kinds):
    return time_until(lambda: a.path_kind(b) in kinds, f"{a.name} reaches {b.name} by {kinds}")


def reasons(a, b):
    return {attempt["reason"] for attempt in a.json("why", b.name)["attempts"]}


def send_file(lab, a, b, megabytes):
    source, inbox = os.path.join(lab.mesh.workdir, "file"), b.dir + ".inbox"
    with open(source, "wb") as file:
        file.write(os.urandom(megabytes * 1_000_000))
    receiver = b.start("recv", inbox, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    start = time.monotonic()
    a.cli("send", source, b.name, timeout=300)
    print(f"  {megabytes} MB from {a.name} to {b.name} in {time.monotonic() - start:.1f} s")
    receiver.terminate()
    receiver.wait()
    assert filecmp.cmp(source, os.path.join(inbox, "file"), shallow=False)


@pytest.fixture(params=[5, pytest.param(100, marks=pytest.mark.soak)])
def megabytes(request):
    return request.param


def test_restricted_sites(ginnel, megabytes):
    """Nodes work without UDP, with only port 443, and with only a proxy and no DNS."""
    with tcp_lab(ginnel, "udpblocked", "tcp443", "portrestricted", public=HUB_NAME) as lab:
        plain, https, proxied = lab.nodes
        for node in (plain, https):
            lab.add_hub_name(node.hosts)
        lab.require_proxy(proxied, "se%2Ecret")
        lab.join()
        for a, b in ((plain, https), (https, proxied), (proxied, plain)):
            lab.message(a, b)
            a.ns.run("ping", "-c", "1", "-w", "10", "-s", "1300", b.addresses[0])
            send_file(lab, a, b, megabytes)
            wait_for_path(a, b, "relay-tcp")
            time_until(lambda: a.status()["self"]["udp"] == "blocked" and "R_UDP_BLOCKED" in reasons(a, lab.hub),
                       "UDP is reported as blocked")
        proxied.cli("wait", "--for", "members=4")
        checks = [node.start("--json", "netcheck", stdout=subprocess.PIPE) for node in lab.nodes]
        working = [{method for method, found in json.loads(check.communicate()[0])["tcp"].items()
                    if found and found["ok"]} for check in checks]
        assert working == [{"port", "443"}, {"443"}, {"proxy"}], working
        pings = Pinger(https, proxied)
        before, port = pings.wait_for_replies(), https.status()["self"]["listen"][0].rsplit(":", 1)[1]
        lab.filter(https, f"tcp sport {port} drop")
        pings.wait_for_replies(30)
        print(f"  a middlebox drops this one flow: a pause of {pings.longest_pause(before):.2f} s")
        before = pings.wait_for_replies()
        lab.hub.kill()
        lab.hub.up()
        pings.wait_for_replies()
        print(f"  the hub was killed and started: a pause of {pings.longest_pause(before):.2f} s")


@pytest.mark.soak
def test_reconnect_after_hub_timeout(ginnel):
    """The node times out its hub and reconnects while the hub still holds the old connection."""
    with tcp_lab(ginnel, "tcp443") as lab:
        node, = lab.join()
        pings, port = Pinger(node, lab.hub), node.status()["self"]["listen"][0].rsplit(":", 1)[1]
        lab.filter(node, "meta l4proto tcp drop")
        time_until(lambda: "hub_lost" in node.cli("events"), "the hub times out")
        lab.filter(node, f"tcp sport {port} drop")
        pings.wait_for_replies()


def test_wrong_password(ginnel):
    """`join` reports the proxy's rejection without revealing the password."""
    with tcp_lab(ginnel, "portrestricted") as lab:
        node = lab.nodes[0]
        lab.require_proxy(node, "hunter2")
        join = node.start("join", "--token-file", "-", "--timeout", "4", stdin=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True)
        output = join.communicate(lab.hub.cli("invite"))[1]
        assert "proxy authentication failed" in output and "hunter2" not in output, output


def test_udp_comes_and_goes(ginnel):
    """Traffic moves to UDP without loss when it is unblocked, and back to TCP when it is blocked."""
    only_443 = ("tcp dport 443 accept", "tcp sport 443 accept", "drop")
    with tcp_lab(ginnel, "portrestricted", "portrestricted") as lab:
        lab.filter(lab.nodes[0], *only_443)
        a, b = lab.join()
        pings = Pinger(b, a)
        wait_for_path(a, b, "relay-tcp")
        first = pings.wait_for_replies()
        lab.filter(a)
        elapsed = wait_for_path(a, lab.hub, "direct") + wait_for_path(a, b, "punched")
        last = pings.wait_for_replies(50)
        lost = lambda: [seq for seq in range(first, last) if seq not in pings.replies]
        assert wait_until(lambda: not lost()), lost()  # replies over the relay may be overtaken
        print(f"  UDP opens: punched after {elapsed:.2f} s, none of {last - first} echoes lost")
        lab.filter(a, *only_443)
        wait_for_path(a, b, "relay-tcp")
        pings.wait_for_replies()
        print(f"  UDP closes: a pause of {pings.longest_pause(last):.2f} s")


def test_direct_tcp(ginnel, megabytes):
    """Peers connect to an open port, or through two NATs by simultaneous open, and fall back to the relay."""
    with tcp_lab(ginnel, "udpblocked", "udpblocked", "open") as lab:
        a, b, public = lab.join()
        _, pings = Pinger(a, public), Pinger(a, b)
        for other in (b, public):
            wait_for_path(a, other, "direct-tcp")
            wait_for_path(other, a, "direct-tcp")
        send_file(lab, b, a, megabytes)
        before = pings.wait_for_replies()
        lab.world.block(*lab.world.sites[:2])
        wait_for_path(a, b, "relay-tcp")
        pings.wait_for_replies()
        print(f"  the connection is cut: a pause of {pings.longest_pause(before):.2f} s")


def test_connections_use_bbr(ginnel):
    """Both ends override the host's default, unless the kernel has no BBR."""
    expected = "bbr"
    with socket.socket() as probe:
        try:
            probe.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"bbr")
        except OSError:
            expected = "reno"
    with tcp_lab(ginnel, "udpblocked") as lab:
        ends = [lab.hub, *lab.nodes]
        for end in ends:
            end.ns.sysctl({"net/ipv4/tcp_congestion_control": "reno"})
        lab.hub.kill()  # a listener keeps the default that it has started with
        lab.hub.up()
        wait_for_path(*lab.join(), lab.hub, "direct-tcp")
        for end in ends:
            assert set(re.findall(r"\b(bbr|reno) ", end.ns.run("ss", "-tinH", "state", "established"))) == {expected}
        assert ("refuses BBR" in lab.nodes[0].cli("doctor", check=False)) == (expected != "bbr")


def check_throttled(ginnel, kinds, *flags):
    """TCP takes over when UDP is policed to 5% of the link rate."""
    with tcp_lab(ginnel, *kinds) as lab:
        a, b = lab.join()
        lab.world.rate(lab.world.sites[0], LINE_MBIT)
        lab.filter(a, f"meta l4proto udp limit rate over {LINE_MBIT * 125 // 20} kbytes/second drop")
        plain = iperf(a, lab.hub, lab.hub_address, 2, *flags)[-1]
        rates = iperf(a, b, b.addresses[0], 10, *flags)
        print(f"  plain TCP {plain:.1f} Mbit/s; in the tunnel, each second: {' '.join(f'{r:.1f}' for r in rates)}"
              f"; {rates[-1] / plain:.2f} of it by {a.path_kind(b)}")

        def uses_tcp():
            return a.peer_status(b)["path"]["reason"] == "R_UDP_SLOW"
        time_until(lambda: uses_tcp() or (iperf(a, b, b.addresses[0], 10, *flags) and uses_tcp()), "TCP is selected",
                   timeout=150)  # a trial that loses on a busy host is repeated only after a backoff


def test_throttled_upload(ginnel):
    check_throttled(ginnel, ("portrestricted", "open"))


@pytest.mark.soak
def test_throttled_download(ginnel):
    check_throttled(ginnel, ("portrestricted", "portrestricted"), "-R", "-C", "cubic")


@pytest.mark.soak
def test_throttled_relay(ginnel):
    check_throttled(ginnel, ("symmetric", "symmetric"))


@pytest.mark.soak
def test_slow_link_stays_on_udp(ginnel):
    with tcp_lab(ginnel, "portrestricted", "open") as lab:
        a, b = lab.join()
        lab.world.rate(lab.world.sites[0], 10)
        iperf(a, b, b.addresses[0], 90, "-C", "cubic")
        assert "R_UDP_SLOW" not in reasons(a, b) | reasons(b, a)
        assert a.path_kind(b) in ("direct", "punched")


@pytest.mark.soak
@pytest.mark.parametrize("starved", [0, 1], ids=["sender", "receiver"])
def test_overloaded_host_stays_on_udp(ginnel, starved):
    """One daemon may run for only 2 ms in every 100, as under a CPU quota."""
    with tcp_lab(ginnel, "portrestricted", "open") as lab, ThreadPoolExecutor() as pool:
        a, b = lab.join()
        Pinger(a, b)
        wait_for_path(a, b, "direct", "punched")
        transfer = pool.submit(iperf, a, b, b.addresses[0], 20, "-C", "cubic")
        while not transfer.done():
            for action, seconds in ((signal.SIGSTOP, 0.098), (signal.SIGCONT, 0.002)):
                lab.nodes[starved].process.send_signal(action)
                time.sleep(seconds)
        print(f"  {max(transfer.result()):.1f} Mbit/s at best")
        assert "R_UDP_SLOW" not in reasons(a, b) | reasons(b, a)


def test_shared_secret_network(ginnel):
    """A peer fetches the hub's public key over TCP."""
    with tcp_lab(ginnel, "open", "udpblocked") as lab:
        hub, peer = lab.nodes
        secret, endpoint = os.path.join(lab.mesh.workdir, "secret"), f"{lab.world.sites[0].external}:{PORT}"
        with open(os.open(secret, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as file:
            file.write(hub.cli("key", "new"))
        for node, flags in ((hub, ("--hub", "--public", endpoint)), (peer, ())):
            os.makedirs(node.dir, exist_ok=True)
            with open(os.path.join(node.dir, "ginnel.toml"), "w", encoding="ascii") as file:
                file.write(f'[network]\nsecret_file = "{secret}"\n' + ("" if flags else f'hubs = ["{endpoint}"]\n'))
            node.cli("init", "--name", node.name, *flags)
            node.up()
        lab.message(peer, hub)


def rss_mib(node):
    with open(f"/proc/{node.process.pid}/status", encoding="ascii") as file:
        return int(re.search(r"RssAnon:\s+(\d+)", file.read())[1]) / 1024


def test_connection_flood(ginnel):
    """Unauthenticated connections to port 443 and a peer that stops reading do not block other nodes."""
    preface = b"\x89ginnel\x01\x00"
    payloads = [b"", b"\x16\x03\x01\x40\x00\x01", b"GET / HTTP/1.1\r\n" + b"a" * 8000, os.urandom(999),
                preface, preface + b"b" * 16 + b"\xff\xff\x00\x08" + bytes(60000),
                preface + b"c" * 16 + b"\xff\xff\x01\x00" + bytes(65535)]
    with tcp_lab(ginnel, "tcp443", "tcp443", "tcp443", "open") as lab:
        a, stalled, late, attacker = lab.nodes
        lab.join(a, stalled)
        Pinger(a, stalled)
        before, sockets = rss_mib(lab.hub), []
        for i in range(700):
            sockets.append(attacker.ns.socket(kind=socket.SOCK_STREAM))
            sockets[-1].settimeout(5)
            with contextlib.suppress(OSError):
                sockets[-1].connect((lab.hub_address, 443))
                sockets[-1].sendall(payloads[i % len(payloads)])
        subprocess.run(["kill", "-STOP", str(stalled.process.pid)], check=True)
        with a.ns.socket() as flood:
            for _ in range(60_000):
                flood.sendto(bytes(1200), (stalled.addresses[0], 9))
        lab.join(late)
        lab.message(a, late)
        growth, descriptors = rss_mib(lab.hub) - before, len(os.listdir(f"/proc/{lab.hub.process.pid}/fd"))
        stalled.kill()
        print(f"  the hub has grown by {growth:.1f} MiB, and has {descriptors} descriptors")
        assert SANITIZED or growth < 40
        assert descriptors < 320
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with context.wrap_socket(late.ns.socket(kind=socket.SOCK_STREAM)) as browser:
            browser.connect((lab.hub_address, 443))
            browser.sendall(b"GET / HTTP/1.1\r\nHost: hub\r\n\r\n")
            assert browser.version() == "TLSv1.3" and browser.recv(99).startswith(b"HTTP/1.1 426")
