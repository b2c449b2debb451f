"""`ginnel doctor` and `ginnel netcheck` on a host with injected faults.

The peer is enrolled but its daemon is stopped, so doctor runs all probes itself. Each fault is a context
manager that yields the code of the check that must fail, and substrings of its text and its suggested fix. All
other checks must still pass.
"""
import contextlib
import json
import os
import socket

import pytest

from support.mesh import PORT, lab_network
from support.polling import TIMEOUT, wait_for

pytestmark = pytest.mark.netns

RMEM_MAX_PATH = "/proc/sys/net/core/rmem_max"
LARGE_BUFFER, SMALL_BUFFER = 8 << 20, 212992
BLACK_HOLE_MTU = 1400  # bytes, including the IP header
SKEW = 3600  # seconds


class PeerHost:
    """The peer's host. Mounts are visible only to the command under test."""

    def __init__(self, world, mesh, skew):
        self.world, self.skew = world, skew
        self.hub, self.node = mesh.hubs[0], mesh.peers[0]
        self.hub_ns, self.ns = self.hub.ns, self.node.ns
        self.mounts, self.prefix, self.environment = [], [], {}
        self.set_rmem_max(LARGE_BUFFER)

    def set_rmem_max(self, value):
        path = self.node.dir + ".rmem_max"
        with open(path, "w", encoding="ascii") as file:
            file.write(f"{value}\n")
        self.mounts = [f"mount --bind {path} {RMEM_MAX_PATH}"]

    @contextlib.contextmanager
    def mounted(self, *commands):
        before = list(self.mounts)
        self.mounts += commands
        yield
        self.mounts = before

    def run_json(self, *args):
        """Runs a command with the current faults and returns (exit code, JSON output)."""
        binary, directory = self.node.binary, self.node.dir
        script = " && ".join([f"mount --bind {self.node.hosts} /etc/hosts", *self.mounts,
                              'exec "$@"'])
        args = [*self.prefix, "env", *[f"{k}={v}" for k, v in self.environment.items()], binary,
                "--dir", directory, "--json", *args]
        before, self.node.command = self.node.command, lambda *_: self.ns.command(
            "sh", "-c", script, "sh", *args)
        try:
            process = self.node.start(stdout=-1, stderr=-1, text=True)
            out, err = process.communicate(timeout=TIMEOUT)
        finally:
            self.node.command = before
        try:
            return process.returncode, json.loads(out)
        except ValueError:
            raise AssertionError(f"exit {process.returncode}: {out}{err}") from None

    def checks(self, *args):
        code, document = self.run_json("doctor", *args)
        checks = {check["code"]: check for check in document["checks"]}
        failing = {c for c, check in checks.items() if check["severity"] != "ok"}
        assert code == (8 if failing else 0), f"exit {code} with {failing or 'no fault'}"
        return checks, failing, document

    @contextlib.contextmanager
    def rule(self, ns, chain, text):
        """Temporarily installs an nftables rule in a separate table."""
        ns.run("nft", "-f", "-", text=f"table inet doctor {{\n chain c {{\n  {chain};\n"
               f"  {text}\n }}\n}}\n")
        try:
            yield
        finally:
            ns.run("nft", "delete", "table", "inet", "doctor")


@contextlib.contextmanager
def no_tun(host):
    with host.mounted("mount -t tmpfs none /dev/net"):
        yield "E_NO_TUN", ["/dev/net/tun"], ["modprobe tun"]


@contextlib.contextmanager
def rp_filter(host):
    host.ns.sysctl({"net/ipv4/conf/all/rp_filter": 1})
    yield "E_RP_FILTER", ["strict"], ["rp_filter=2"]
    host.ns.sysctl({"net/ipv4/conf/all/rp_filter": 0})


@contextlib.contextmanager
def address_conflict(host):
    host.ns.run("ip", "link", "add", "clash0", "type", "veth", "peer", "name", "clash1")
    host.ns.run("ip", "address", "add", "10.66.7.1/24", "dev", "clash0")
    host.ns.run("ip", "link", "set", "clash0", "up")
    yield "E_ADDRESS_IN_USE", ["may hide", "10.66.7.0/24", "clash0", "10.66.0.0/16"], ["clash0"]
    host.ns.run("ip", "link", "delete", "clash0")


@contextlib.contextmanager
def tiny_buffers(host):
    host.set_rmem_max(SMALL_BUFFER)
    yield "E_UDP_BUFFERS", ["rmem_max", "208 KiB"], ["net.core.rmem_max="]
    host.set_rmem_max(LARGE_BUFFER)


@contextlib.contextmanager
def port_in_use(host):
    path = os.path.join(host.node.dir, "ginnel.toml")
    with open(path, encoding="utf-8") as file:
        before = file.read()
    with open(path, "w", encoding="utf-8") as file:
        file.write(before.replace("[node]\n", '[node]\nlisten = ["udp://[::]:7711"]\n', 1))
    with host.ns.socket(socket.AF_INET6) as sock:
        sock.bind(("::", 7711))
        yield "E_PORT_BUSY", ["7711", f"(pid {os.getpid()})"], ["node.listen"]
    with open(path, "w", encoding="utf-8") as file:
        file.write(before)


@contextlib.contextmanager
def clock_skew(host):
    host.environment = {"LD_PRELOAD": host.skew, "GINNEL_SKEW": str(SKEW)}
    yield "E_CLOCK", ["60 min ahead of the hub:"], ["timedatectl"]
    host.environment = {}


@contextlib.contextmanager
def mtu_black_hole(host):
    chain = "type filter hook input priority 0"
    with host.rule(host.hub_ns, chain, f"meta l4proto udp meta length > {BLACK_HOLE_MTU} drop"):
        yield "E_MTU_BLACK_HOLE", [f"above {BLACK_HOLE_MTU} bytes", host.hub.name], ["ICMP"]


@contextlib.contextmanager
def hub_firewall(host):
    with host.rule(host.hub_ns, "type filter hook input priority 0", "meta l4proto udp drop"):
        yield "E_HUB_UNREACHABLE", [host.hub.name, str(PORT)], ["firewall"]


@contextlib.contextmanager
def local_firewall(host):
    with host.rule(host.ns, "type filter hook output priority 0", f"udp dport {PORT} drop"):
        yield "E_HUB_UNREACHABLE", ["host firewall"], ["allow outbound UDP"]


@contextlib.contextmanager
def no_capability(host):
    host.prefix = ["setpriv", "--bounding-set=-net_admin"]
    yield "E_CAPABILITY", ["CAP_NET_ADMIN"], ["setcap"]
    host.prefix = []


@contextlib.contextmanager
def hosts_read_only(host):
    with host.mounted("mount -o remount,bind,ro /etc/hosts"):
        yield "E_HOSTS_READ_ONLY", ["/etc/hosts"], ["dns.names"]


# Other checks that may fail as a consequence of a fault.
SECONDARY_FAILURES = {"no_capability": {"E_NO_TUN"}, "hub_firewall": set(), "local_firewall": set()}
FAULTS = (no_tun, rp_filter, address_conflict, tiny_buffers, port_in_use, clock_skew, mtu_black_hole,
          hub_firewall, local_firewall, no_capability, hosts_read_only)


def assert_healthy(host):
    checks, failing, _ = host.checks()
    assert not failing, "; ".join(f"{c}: {checks[c]['text']}" for c in sorted(failing))
    assert len(checks) >= 8, f"only {sorted(checks)}"


@pytest.fixture(scope="module")
def host(ginnel, skew_library):
    with lab_network(ginnel, ["open"]) as (world, mesh):
        mesh.peers[0].stop()
        host = PeerHost(world, mesh, skew_library)
        host.ns.sysctl({"net/ipv4/conf/all/rp_filter": 0, "net/ipv4/conf/default/rp_filter": 0})
        yield host


def test_healthy_host(host):
    assert_healthy(host)


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_is_diagnosed(host, fault):
    with fault(host) as (code, texts, fixes):
        checks, failing, _ = host.checks()
    check = checks[code]
    assert check["severity"] != "ok", f"{code} is ok: {check['text']}"
    missing = [t for t in texts if t not in check["text"]]
    missing += [t for t in fixes if t not in (check["fix"] or "")]
    assert not missing, f"{missing} is not in {check}"
    others = failing - {code} - SECONDARY_FAILURES.get(fault.__name__, set())
    assert not others, "; ".join(f"{c}: {checks[c]['text']}" for c in sorted(others))
    print(f"  {check['severity']}: {check['text']} -> {check['fix']}")


def test_fix(host):
    """--fix applies and reports the safe fixes, after which all checks pass."""
    host.ns.sysctl({"net/ipv4/conf/all/rp_filter": 1})
    key = os.path.join(host.node.dir, "state", "identity.key")
    os.chmod(key, 0o644)
    checks, failing, _ = host.checks()
    assert failing >= {"E_RP_FILTER", "E_KEY_FILE_MODE"}, f"only {failing}"
    checks, failing, document = host.checks("--fix")
    applied = "\n".join(document["fixed"])
    assert not failing and "rp_filter = 2" in applied and "identity.key" in applied, \
        f"{[checks[c] for c in failing]} {applied}"
    assert os.stat(key).st_mode & 0o777 == 0o600
    print("  " + applied.replace("\n", "\n  "))
    host.ns.sysctl({"net/ipv4/conf/all/rp_filter": 0})


def test_netcheck(host):
    code, document = host.run_json("netcheck")
    hub = document["hubs"][0]
    actual = (code, document["udp"], document["nat"]["mapping"], document["mtu"], hub["state"])
    assert actual == (0, True, "none", 1500, "online"), f"{actual}: {document}"
    assert 0 < hub["rtt"] < 1 and abs(document["clock_offset"]) <= 1, f"{document}"
    with hub_firewall(host):
        code, document = host.run_json("netcheck")
        assert code == 0 and document["udp"] is False and document["tcp"]["port"]["ok"], f"exit {code}: {document}"
    with host.rule(host.hub_ns, "type filter hook input priority 0", "meta l4proto { udp, tcp } drop"):
        code, document = host.run_json("netcheck")
        assert code == 6 and document["udp"] is False, f"exit {code}: {document}"


def check_events_and_bugreport(node):
    """Expects a daemon that has just started and is online."""
    events = [json.loads(line) for line in node.cli("--json", "events").splitlines()]
    names = [event["event"] for event in events]
    assert names[0] == "started" and "hub_attached" in names, f"{events}"
    node.cli("log")
    path = node.dir + ".tar"
    node.cli("bugreport", "-o", path)
    with open(path, "rb") as file:
        archive = file.read()
    with open(os.path.join(node.dir, "state", "identity.key"), "rb") as file:
        assert file.read().strip() not in archive, "the report contains the private key"
    assert os.stat(path).st_mode & 0o777 == 0o600
    assert b"hub_attached" in archive and b"E_HUB_UNREACHABLE" in archive


def test_with_daemon(host):
    """The running daemon's own device, port and address range are not reported as conflicts."""
    host.node.up()
    try:
        host.node.cli("wait", "--timeout", "15")
        wait_for("the daemon has probed the hub", lambda: host.node.status()["self"]["nat"]["mapping"] == "none")
        assert_healthy(host)
        code, document = host.run_json("netcheck")
        assert code == 0 and document["nat"]["of"] == "daemon", f"exit {code}: {document}"
        check_events_and_bugreport(host.node)
        with address_conflict(host):
            text = host.checks()[0]["E_ADDRESS_IN_USE"]["text"]
        assert "clash0" in text
    finally:
        host.node.stop()
