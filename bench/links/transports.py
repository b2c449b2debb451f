"""The transports that are compared on the emulated link.

Each is a context manager. start() returns a bulk transfer whose received() counts delivered bytes.
`address` is where the near end connects to reach the sink.
`congestion` is the congestion control algorithm of that TCP connection.
"""
import contextlib
import os
import socket
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tests"))
from support.emulated_link import FAR  # noqa: E402
from support.polling import wait_for  # noqa: E402
from support.wireguard_go import WireGuardGo  # noqa: E402

from flows import HEADER, MESSAGE_BYTES, PORT, SOCKET_TIMEOUT, Bulk, Download  # noqa: E402
from testbed import ipv4_address  # noqa: E402

KCPTUN_PORT = 29900
KCPTUN_MTU = 1350
KCPTUN_BUFFER = 16 << 20
KCPTUN_RATE_SHARE = 0.96  # leaves room for the IP and UDP headers
KCPTUN_WINDOW_BDPS = 6  # with loss, smaller windows stall while a retransmission is pending
WIREGUARD_NEAR, WIREGUARD_FAR, WIREGUARD_PORT = "10.98.0.1", "10.98.0.2", 51820
WIREGUARD_KEEPALIVE = 25  # seconds; renews the session between turns, because a lost handshake costs 5 s


def wait_for_listener(ns, port):
    wait_for(f"a listener on port {port}", lambda: ns.run("ss", "-Hltun", f"sport = {port}"))


class Transport:
    congestion = "cubic"
    address = (FAR, PORT)

    def __init__(self, name):
        self.name = name
        self.processes = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.terminate()
        for process in self.processes:
            process.wait()

    def start(self, link, sink, is_download=False):
        if is_download:
            return Download(link.near, self.address, self.congestion)
        return Bulk(link.near, self.address, self.congestion, sink)

    def run(self, ns, *command):
        quiet = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL,
                 "stderr": subprocess.DEVNULL}
        self.processes.append(subprocess.Popen(ns.command(*command), **quiet))


class Plain(Transport):
    """TCP without a tunnel."""

    def __init__(self, congestion):
        super().__init__(f"TCP {congestion.upper()}")
        self.congestion = congestion


@contextlib.contextmanager
def wireguard_bbr(link):
    """Yields TCP BBR through wireguard-go. The tunnel outlasts the turns, so that Ginnel sees no interfaces change."""
    with (tempfile.TemporaryDirectory() as workdir, WireGuardGo(link.near, workdir, "near") as near,
          WireGuardGo(link.far, workdir, "far") as far):
        for end in (near, far):  # Ginnel must not find a path through the other tunnel
            end.ns.run("nft", "-f", "-", text=f"""table inet bench {{
                chain out {{ type filter hook output priority 0; oifname {end.interface} meta l4proto udp drop; }}
            }}""")
        far.configure(near.public, [f"{WIREGUARD_NEAR}/32"], port=WIREGUARD_PORT)
        far.up([f"{WIREGUARD_FAR}/24"], routes=[])
        near.configure(far.public, [f"{WIREGUARD_FAR}/32"], f"{FAR}:{WIREGUARD_PORT}", keepalive=WIREGUARD_KEEPALIVE)
        near.up([f"{WIREGUARD_NEAR}/24"], routes=[])
        wait_for("WireGuard's handshake", near.latest_handshake)
        transport = Transport("WireGuard with BBR")
        transport.address, transport.congestion = (WIREGUARD_FAR, PORT), "bbr"
        yield transport


class Kcptun(Transport):
    """The settings of kcptun's README. It has no congestion control, so it is told the link's rate and RTT."""

    def __init__(self, link, profile, parity):
        super().__init__("kcptun FEC" if parity else "kcptun")
        self.link, self.parity = link, parity
        self.port = KCPTUN_PORT + 10 * parity
        self.address = ("127.0.0.1", self.port + 1)
        rate = profile.rate * 1e6 / 8
        self.rate_limit = round(KCPTUN_RATE_SHARE * rate)
        self.window = round(KCPTUN_WINDOW_BDPS * rate * profile.rtt / 1000 / KCPTUN_MTU)

    def __enter__(self):
        common = (f"--key bench --crypt aes-128-gcm --mode fast3 --nocomp --mtu {KCPTUN_MTU} "
                  f"--sockbuf {KCPTUN_BUFFER} --smuxbuf {KCPTUN_BUFFER} --streambuf {KCPTUN_BUFFER} "
                  f"--sndwnd {self.window} --rcvwnd {self.window} --ratelimit {self.rate_limit} "
                  f"--datashard {10 if self.parity else 0} --parityshard {self.parity}").split()
        self.run(self.link.far, "kcptun-server", "-l", f":{self.port}", "-t", f"127.0.0.1:{PORT}",
                 *common)
        self.run(self.link.near, "kcptun-client", "-l", f"127.0.0.1:{self.address[1]}", "-r",
                 f"{FAR}:{self.port}", *common)
        wait_for_listener(self.link.far, self.port)
        wait_for_listener(self.link.near, self.address[1])
        return self


class Tun(Transport):
    """TCP CUBIC through Ginnel's TUN device."""

    def __init__(self, mesh):
        super().__init__("Ginnel")
        self.address = (ipv4_address(mesh.far), PORT)


class Stream(Transport):
    """`ginnel forward` and `serve`."""

    def __init__(self, mesh, local_port=PORT + 1):
        super().__init__("Ginnel stream")
        self.mesh, self.address = mesh, ("127.0.0.1", local_port)

    def __enter__(self):
        far, near = self.mesh.far, self.mesh.near
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        # The sink has its own port on all addresses, so that one cannot be published.
        port = str(self.address[1])
        self.processes.append(far.start("serve", port, "--to", f"127.0.0.1:{PORT}", **quiet))
        self.processes.append(near.start("forward", port, f"{far.name}:{port}", **quiet))
        wait_for("the stream connects", self._echoes)
        return self

    def _echoes(self):
        with self.mesh.near.ns.socket(socket.AF_INET, socket.SOCK_STREAM) as connection:
            connection.settimeout(SOCKET_TIMEOUT)
            try:
                connection.connect(self.address)
                connection.sendall(HEADER.pack(b"p", 0) + bytes(MESSAGE_BYTES))
                return bool(connection.recv(MESSAGE_BYTES))
            except ConnectionError:
                return False
