"""Runs ginnel hubs and peers in a lab World.

    with World(["open", "cgnat"]) as world, Mesh(binary, world) as mesh:
        a, b = mesh.peers
        print(mesh.ping_until_direct(a, b))

Nodes are driven only through the CLI. Each has its own --dir, log and /etc/hosts in a temporary
directory. If the `with` block raises, the directory is kept and the logs are printed.
"""
import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from support import FORCED_SETTINGS
from support.lab import World

COMMAND_SECONDS = 60
READY_SECONDS = 40  # from `up` until `status` answers
STOP_SECONDS = 20  # for a graceful shutdown
JOIN_SECONDS = 40
PORT = 7700
WORKDIR_PREFIX = f"gl{os.getpid()}-"
LOG_LINES_SHOWN = 40
PEER_LOGS_SHOWN = 8
DIRECT = ("lan", "direct", "punched")
RELAYED = ("relay-udp", "relay-tcp")
PINGS, PING_INTERVAL = 60, 0.2  # 12 s in total, enough to establish a direct path on a busy host


class NodeFailed(Exception):
    """A ginnel command failed or timed out."""


class Node:
    def __init__(self, binary, ns, workdir, name):
        self.binary, self.ns, self.name = binary, ns, name
        self.dir = os.path.join(workdir, name)
        self.log = self.dir + ".log"
        self.hosts = self.dir + ".hosts"
        with open(self.hosts, "w", encoding="ascii") as file:
            file.write(f"127.0.0.1 localhost {name}\n::1 localhost\n")
        self.addresses = []
        self.environment = {}  # extra variables for its commands
        self.process = None
        self.failure = ""  # the error, if it failed to join or start

    def command(self, *arguments):
        return self.ns.command(self.binary, "--dir", self.dir, *arguments, hosts=self.hosts)

    def start(self, *arguments, **options):
        """Starts a ginnel command and returns its Popen. Signals reach ginnel directly."""
        environment = {k: v for k, v in os.environ.items() if not k.startswith("GINNEL_")}
        environment |= {"NO_COLOR": "1", **self.environment}
        return subprocess.Popen(self.command(*arguments), env=environment, **options)

    def cli(self, *arguments, text="", check=True, timeout=COMMAND_SECONDS):
        process = self.start(*arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             stderr=subprocess.PIPE, text=True)
        try:
            out, err = process.communicate(text, timeout)
        except subprocess.TimeoutExpired:
            process.kill()
            out, err = process.communicate()
            raise NodeFailed(f"{self.name}: `{' '.join(arguments)}` timed out after {timeout} s: "
                             f"{out}{err}") from None
        if check and process.returncode != 0:
            raise NodeFailed(f"{self.name}: `{' '.join(arguments)}` exit {process.returncode}: "
                             f"{err.strip()}")
        return out

    def json(self, *arguments, **options):
        text = self.cli("--json", *arguments, **options)
        try:
            return json.loads(text)
        except ValueError as error:
            raise NodeFailed(f"{self.name}: `{' '.join(arguments)}`: {error}: {text[:400]}") \
                from None

    def status(self):
        return self.json("status")

    def peer_status(self, peer):
        """Returns the peer's entry in this node's status, or {} if it is unknown."""
        return next((row for row in self.status()["peers"] if row["name"] == peer.name), {})

    def path_kind(self, peer):
        return (self.peer_status(peer).get("path") or {}).get("kind", "none")

    def launch(self):
        """Starts the daemon."""
        for setting in FORCED_SETTINGS.items():
            self.cli("config", "set", *setting, check=False)
        with open(self.log, "ab") as log:
            self.process = self.start("up", "--foreground", stdin=subprocess.DEVNULL, stdout=log,
                                      stderr=log)

    def up(self):
        """Starts the daemon and waits until it is usable."""
        self.launch()
        deadline = time.monotonic() + READY_SECONDS
        while time.monotonic() < deadline:
            if self.process.poll() is not None:
                raise NodeFailed(f"{self.name}: `up` exited with {self.process.returncode}")
            with contextlib.suppress(NodeFailed):
                self.addresses = self.status()["self"]["addresses"]
                return
            time.sleep(0.05)
        raise NodeFailed(f"{self.name}: not ready after {READY_SECONDS} s")

    def stop(self):
        """Stops the daemon with SIGTERM."""
        if self.process and self.process.poll() is None:
            self.process.terminate()
            try:
                self.process.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
                raise NodeFailed(f"{self.name}: ignored SIGTERM for {STOP_SECONDS} s") from None

    def kill(self):
        self.process.kill()
        self.process.wait()

    def tail(self):
        with contextlib.suppress(OSError):
            with open(self.log, encoding="utf-8", errors="replace") as file:
                return "".join(file.readlines()[-LOG_LINES_SHOWN:])
        return "(no log)\n"


@dataclass
class PingResult:
    """The result of `ping --until-direct`."""
    first: float = None  # seconds until the first reply on any path
    direct: float = None  # seconds until the first reply on a direct path
    kind: str = "none"  # path kind of the last reply
    code: int = -1
    lines: list = field(default_factory=list)


def mesh_workdirs():
    """Returns the directories of this process's meshes that are running or have failed."""
    return list(Path(tempfile.gettempdir()).glob(WORKDIR_PREFIX + "*"))


class Mesh:
    """A Ginnel network in a World. Starts the hubs, then the peers unless `peers` is false.

    A second Mesh on the same hosts needs a different `port`. If `network` is empty, `ginnel init`
    chooses the name and address range.
    """

    def __init__(self, binary, world, hubs=1, peers=True, network="lab", port=PORT):
        self.world, self.port = world, port
        self.network = ["--network", network, "--cidr", "10.66.0.0/16"] if network else []
        self.workdir = tempfile.mkdtemp(prefix=WORKDIR_PREFIX)
        self.hubs = [Node(binary, hub.ns, self.workdir, hub.name) for hub in world.hubs[:hubs]]
        self.peers = [Node(binary, peer.ns, self.workdir, peer.name)
                      for peer in (world.peers if peers else [])]
        self.failed = False  # a test can set this to keep the directory

    def node(self, name):
        return next(n for n in self.hubs + self.peers if n.name == name)

    def __enter__(self):
        try:
            self._start_hubs()
            uses = max(1, len(self.peers))
            token = self.token_file("peers", "--uses", str(uses))
            with ThreadPoolExecutor(8) as pool:
                list(pool.map(lambda peer: self._enroll(peer, token), self.peers))
        except BaseException:
            self.show_logs(self.hubs)
            self.failed = True
            self.__exit__(None, None, None)
            raise
        return self

    def _start_hubs(self):
        for node, host in zip(self.hubs, self.world.hubs):
            public = f"{host.addresses[0]}:{self.port}"
            if node is self.hubs[0]:
                node.cli("init", "--hub", *self.network, "--name", node.name,
                         "--listen", f"[::]:{self.port}", "--public", public)
            else:
                token = self.token_file(node.name, "--hub", "--name", node.name)
                node.cli("join", "--hub", "--token-file", token, "--name", node.name,
                         "--listen", f"0.0.0.0:{self.port}", "--public", public)
            node.up()

    def token_file(self, name, *options):
        path = os.path.join(self.workdir, f"{name}.token")
        with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as file:
            file.write(self.hubs[0].cli("invite", *options))
        return path

    def _enroll(self, peer, token):
        """Enrolls and starts a peer. Records errors, so that only this peer's tests fail."""
        try:
            peer.cli("join", "--token-file", token, "--name", peer.name,
                     "--timeout", str(JOIN_SECONDS), timeout=JOIN_SECONDS + 5)
            peer.up()
        except NodeFailed as error:
            peer.failure = str(error)

    def __exit__(self, _type, error, _traceback):
        if isinstance(error, Exception):
            self.failed = True
            self.show_logs(self.hubs + self.peers[:PEER_LOGS_SHOWN])

        def stop(node):
            try:
                node.stop()
            except NodeFailed as error:
                print(error)
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(stop, self.peers))
            list(pool.map(stop, self.hubs))
        if self.failed:
            print(f"state and logs are kept in {self.workdir}")
        else:
            shutil.rmtree(self.workdir, ignore_errors=True)

    def show_logs(self, nodes):
        for node in nodes:
            print(f"--- log of {node.name} {node.failure}\n{node.tail()}", end="")
            for args in (["events", "-n", "40"], ["status"]):
                with contextlib.suppress(NodeFailed):
                    output = node.cli(*args, check=False)
                    print(f"--- {node.name}: {' '.join(args)}\n{output}", end="")

    @staticmethod
    def ping_until_direct(a, b, count=PINGS, pace=PING_INTERVAL):
        result, start = PingResult(), time.monotonic()
        process = a.start("ping", b.name, "-c", str(count), "-i", str(pace), "--until-direct",
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True)
        watchdog = threading.Timer(count * pace + COMMAND_SECONDS, process.kill)
        watchdog.start()
        for line in process.stdout:
            now = time.monotonic() - start
            result.lines.append(line.rstrip())
            if pong := re.match(r"pong from .* via (\S+)", line):
                result.kind = pong[1]
                result.first = result.first or now
                if result.kind in DIRECT:
                    result.direct = result.direct or now
        result.code = process.wait()
        process.stdout.close()
        watchdog.cancel()
        return result

    @staticmethod
    def wait_for_kind(a, b, kinds, seconds):
        """Returns the seconds until `a`'s path to `b` is one of `kinds`, or None on timeout."""
        start = time.monotonic()
        while (now := time.monotonic() - start) < seconds:
            if a.path_kind(b) in kinds:
                return now
            time.sleep(0.05)
        return None


@contextlib.contextmanager
def lab_network(ginnel, kinds, hubs=1):
    """Yields (world, mesh) with one site per NAT kind, after all peers have joined."""
    with World(kinds, hubs=hubs) as world, Mesh(ginnel, world, hubs=hubs) as mesh:
        assert not [peer.failure for peer in mesh.peers if peer.failure]
        yield world, mesh


@contextlib.contextmanager
def direct_pair(ginnel, kinds=("portrestricted", "portrestricted")):
    with lab_network(ginnel, list(kinds)) as (world, mesh):
        a, b = mesh.peers
        result = mesh.ping_until_direct(a, b)
        assert result.direct is not None, f"no direct path: {result.lines[-2:]}"
        yield world, mesh, a, b
