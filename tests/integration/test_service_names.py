"""A service's name with unmodified clients, while its members are replaced."""
import os
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.lab import World
from support.mesh import Mesh, Node
from support.polling import TIMEOUT, wait_for
from support.program import Program
from support.resolved import Resolved

pytestmark = [pytest.mark.netns, pytest.mark.requires("curl")]

POLICY = 'allow = "all"\ndns.aliases.api = "role=api"\n'
PROXY, FORWARDED = 1080, 8080
# Replies with the number of its version. The embedded node stops in an orderly way at the end of its input.
SERVER = """
import http.server, socket, sys, threading, ginnel
version = sys.argv[1].encode()

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"HTTP/1.0 200 OK\\r\\nContent-Length: %d\\r\\n\\r\\n%s" % (len(version), version))

def serve(server):
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print("ready", flush=True)
    sys.stdin.read()
    server.shutdown()
    server.server_close()

server = http.server.ThreadingHTTPServer(("", 80), Handler, bind_and_activate=False)
server.daemon_threads = False
if len(sys.argv) == 2:
    server.socket = socket.create_server(("", 80))
    serve(server)
else:
    with ginnel.Node.join(sys.argv[2], "api") as node:
        server.socket = node.listen(80)
        node.on_request("version", lambda request: version)
        node.on_message("jobs", lambda job: print(job.text, flush=True))
        node.wait_visible(30)
        serve(server)
"""


class Lab:
    """A client with a TUN device, and two hosts for servers."""

    def __init__(self, ginnel, python, stack):
        self.stack, self.environment = stack, os.environ | {"PYTHONPATH": python}
        self.world = stack.enter_context(World(["portrestricted"], hubs=3))
        self.mesh = stack.enter_context(Mesh(ginnel, self.world))
        self.hub, self.client = self.mesh.hubs[0], self.mesh.peers[0]
        self.hub.cli("policy", "apply", "-", "--confirm", text=POLICY)
        self.token = self.hub.cli("invite", "--ephemeral", "--uses", "100", "--tag", "role=api").strip()
        self.command = lambda *command: self.client.ns.command(*command, hosts=self.client.hosts)
        self.client.stop()
        self.client.cli("config", "set", "proxy.listen", str(PROXY))

    def start_client(self, resolver="hosts"):
        if resolver == "resolved":
            client, self.command = self.client, Resolved(self.stack, self.client.ns, "192.0.2.1").command
            client.command = lambda *arguments: self.command(client.binary, "--dir", client.dir, *arguments)
        self.client.up()
        wait_for("the policy arrives", lambda: "role=api" in self.client.cli("policy", "show"))
        forward = self.stack.enter_context(
            self.client.start("forward", str(FORWARDED), "api:80", stdin=subprocess.DEVNULL, stderr=subprocess.PIPE))
        self.stack.callback(forward.kill)
        assert b"-> api:80" in forward.stderr.readline()

    def start_program(self, version, *arguments):
        ns = self.world.hubs[1 + version % 2].ns
        program = Program(ns.command(sys.executable, "-c", SERVER, str(version), *arguments), self.environment)
        self.stack.callback(program.wait)
        program.wait_for("ready")
        return program

    def start_embedded(self, version):
        """Starts a server that publishes its port, and returns the function that stops it."""
        return self.start_program(version, self.token).assert_success

    def start_daemon(self, version):
        """Like start_embedded(), but the server is an ordinary one on the host of a daemon."""
        program = self.start_program(version)
        node = Node(self.client.binary, self.world.hubs[1 + version % 2].ns, self.mesh.workdir, f"api{version}")
        node.environment["GINNEL_TOKEN"] = self.token
        self.stack.callback(node.stop)
        node.up()
        return lambda: (program.assert_success(), node.stop())

    def curl(self, *arguments):
        """Returns the body, or the exit status and the error."""
        result = subprocess.run(self.command("curl", "-fsS", *arguments), capture_output=True, text=True, timeout=TIMEOUT,
                                env={"PATH": os.environ["PATH"]})
        return (result.returncode, result.stderr) if result.returncode else result.stdout

    def addresses(self):
        output = subprocess.run(self.command("getent", "ahostsv4", "api"), capture_output=True, text=True).stdout
        return {line.split()[0] for line in output.splitlines()}


@pytest.fixture
def lab(ginnel, artifact, exit_stack):
    return Lab(ginnel, artifact("python"), exit_stack)


ROUTES = {"dns": ["http://api/"],
          "proxy": ["--proxy", f"socks5h://127.0.0.1:{PROXY}", "http://api/"],
          "forward": [f"http://127.0.0.1:{FORWARDED}/"]}


@pytest.mark.parametrize("kind, resolver", [
    ("embedded", "hosts"), pytest.param("daemon", "resolved", marks=pytest.mark.requires("dbus-daemon", "busctl")),
    pytest.param("daemon", "hosts", marks=pytest.mark.nightly),
    pytest.param("embedded", "resolved", marks=[pytest.mark.nightly, pytest.mark.requires("dbus-daemon", "busctl")])])
def test_rolling_deployment_fails_no_request(lab, kind, resolver):
    start = getattr(lab, f"start_{kind}")
    lab.start_client(resolver)
    stop = start(0)
    for arguments in ROUTES.values():
        wait_for("the first version responds", lambda: lab.curl(*arguments) == "0")
    results, is_done = {route: [] for route in ROUTES}, threading.Event()

    def load(route):
        while not is_done.is_set():
            results[route].append(lab.curl("--retry", "3", "--retry-all-errors", *ROUTES[route]))

    with ThreadPoolExecutor(len(ROUTES)) as pool:
        clients = [pool.submit(load, route) for route in ROUTES]
        try:
            for version in range(1, 5):
                previous = lab.addresses()
                stop_previous, stop = stop, start(version)
                # curl resolves a name only once, even if it retries, so the two versions must overlap in DNS.
                wait_for("the name includes the successor", lambda: lab.addresses() - previous)
                finished = len(results["dns"])
                wait_for("the request with an earlier lookup ends", lambda: len(results["dns"]) > finished)
                stop_previous()
                wait_for("the name drops the predecessor", lambda: not lab.addresses() & previous)
                for route, bodies in results.items():
                    wait_for(f"version {version} responds by {route}", lambda: str(version) in bodies)
        finally:
            is_done.set()
        for client in clients:
            client.result()
    print({route: len(bodies) for route, bodies in results.items()})
    assert [(route, body) for route, bodies in results.items() for body in bodies if body not in list("01234")] == []


def test_every_kind_of_call_takes_the_name(lab, api, tmp_path):
    lab.start_client()
    servers = [lab.start_program(version, lab.token) for version in (0, 1)]
    lab.token = lab.hub.cli("invite", "--ephemeral").strip()
    impostor = lab.start_program(2, lab.token)
    wait_for("both members are listed", lambda: len(lab.addresses()) == 2)
    with api.Node.attach(lab.client.dir) as node:
        def dial():
            with node.dial("api", 80, TIMEOUT) as connection:
                connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                return connection.makefile().read()[-1]

        wait_for("all listeners are known", lambda: len(node.diagnostics().responders("version")) == 3)
        for call in (dial, lambda: node.request("api", "version", "").text, lambda: lab.client.cli("req", "api", "version", "x"),
                     lambda: lab.curl(*ROUTES["proxy"]), lambda: lab.curl(*ROUTES["forward"]),
                     lambda: lab.client.cli("nc", "api", "80", text="GET / HTTP/1.0\r\n\r\n")[-1]):
            assert {call() for _ in range(4)} == {"0", "1"}
        jobs = {f"job-{number}" for number in range(20)}
        with node.open_outbox(tmp_path / "outbox") as outbox:
            for job in jobs:
                outbox.send("api", "jobs", job)
            outbox.flush(TIMEOUT)
        lab.client.cli("msg", "--ack", "--channel", "jobs", "api", "shell")
        wait_for("all messages are handled", lambda: jobs | {"shell"} <= {*servers[0].lines, *servers[1].lines})
        assert impostor.lines == ["ready"]

        servers[0].process.kill()
        assert [dial(), lab.curl(*ROUTES["forward"]), lab.curl(*ROUTES["proxy"]), lab.curl(*ROUTES["proxy"])] == ["1"] * 4


def test_dial_skips_a_member_whose_host_has_no_server(lab):
    lab.start_client()
    lab.start_daemon(0)
    broken = Node(lab.client.binary, lab.world.hubs[2].ns, lab.mesh.workdir, "broken")
    broken.environment["GINNEL_TOKEN"] = lab.token
    lab.stack.callback(broken.stop)
    broken.up()
    wait_for("both members are listed", lambda: len(lab.addresses()) == 2)
    assert {lab.curl(*arguments) for arguments in ROUTES.values() for _ in range(4)} == {"0"}
    lab.hub.cli("nodes", "set", broken.status()["self"]["id"], "role=other")
    wait_for("the name follows the tags", lambda: len(lab.addresses()) == 1)
