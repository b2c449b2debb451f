"""The daemon's HTTP server (content, access control, listen addresses) and `ginnel top`, without a browser."""
import contextlib
import http.client
import json
import os
import pty
import re
import select
import signal
import socket
import subprocess
import termios
import time
from pathlib import Path

import pytest

from support import SOURCE_DIR
from support.daemon import Daemon, join, start_hub
from support.isolation import network_namespace
from support.polling import TIMEOUT, wait_until

pytestmark = [pytest.mark.root, pytest.mark.requires("ip")]

MONITORING = SOURCE_DIR / "packaging/monitoring"


def http_address(node):
    return (node.status()["self"]["page"] or "").removeprefix("http://")


def admin_address(node):
    """Includes the path prefix with the token."""
    return node.run("status", "--ui").strip().removeprefix("http://").removesuffix("/")


def request(address, path, method="GET", **headers):
    host, slash, prefix = address.partition("/")
    connection = http.client.HTTPConnection(host, timeout=TIMEOUT)
    connection.request(method, slash + prefix + path, headers={"Connection": "close", **headers})
    return connection.getresponse()


def samples(address):
    lines = request(address, "/metrics").read().decode().splitlines()
    return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line[0] != "#")}


def wait_for_event(stream, topic, condition):
    """Returns the next document on `topic` that satisfies `condition`, or None on timeout."""
    deadline = time.monotonic() + TIMEOUT
    while time.monotonic() < deadline and (line := stream.readline()):
        if line == f"event: {topic}\n".encode():
            document = json.loads(stream.readline().removeprefix(b"data: "))
            if condition(document):
                return document
    return None


def configure(node, key, value):
    node.run("config", "set", key, value)
    node.run("config", "reload")


@pytest.fixture(scope="module")
def nodes(ginnel, module_workdir):
    with network_namespace(), socket.create_server(("127.0.0.1", 7780)):  # occupies the default port
        hub = start_hub(ginnel, module_workdir)
        alice, bob = join(hub, "alice"), join(hub, "bob")
        for node in (alice, bob):
            node.up()
            wait_until(node.is_registered)
        for node in (hub, alice):
            configure(node, "http.public", "true")
        yield hub, alice, bob


@pytest.fixture
def hub(nodes):
    return nodes[0]


@pytest.fixture
def alice(nodes):
    return nodes[1]


@pytest.fixture
def bob(nodes):
    return nodes[2]


def test_default_ports(hub, alice, bob):
    assert ([http_address(node) for node in (hub, alice, bob)] == [f"127.0.0.1:778{i}" for i in (1, 2, 3)]
            and not bob.health("E_PORT_BUSY")), "nodes on one host take the next free ports, and stay healthy"


def test_metrics(hub, alice):
    address = http_address(hub)
    for name, minimum in (('ginnel_peer_up{peer="alice"}', 1), ('ginnel_members{state="alive"}', 3),
                          ('ginnel_handshakes_total{result="completed"}', 2), ("ginnel_master_present", 1),
                          ("ginnel_certificate_expiry_timestamp_seconds", time.time() + 30 * 86400)):
        assert wait_until(lambda: samples(address).get(name, 0) >= minimum), name
    alice.run("ping", "hub-a", "-c", "1", "-i", "20")
    received = next(peer["rx_bytes"] for peer in hub.status()["peers"] if peer["name"] == "alice")
    assert 0 < received <= samples(address)['ginnel_peer_received_bytes_total{peer="alice"}']
    port = int(hub.status()["self"]["listen"][0].rsplit(":", 1)[1])
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        for reason, datagram in (("wrong_mac1", b"\1" + bytes(147)), ("reserved_outer", b"\xff" * 64),
                                 ("unknown_receiver", b"\4" + bytes(31)), ("unknown_type", b"\x70")):
            udp.sendto(datagram, ("127.0.0.1", port))
            name = f'ginnel_dropped_packets_total{{reason="{reason}"}}'
            assert wait_until(lambda: samples(address)[name] > 0), name


def test_metric_names(hub):
    def names(text):
        return set(re.findall(r"\bginnel_\w+", text))
    served = names(request(http_address(hub), "/metrics").read().decode())
    assert names((SOURCE_DIR / "docs/reference/metrics.md").read_text()) == served
    for file in ("alerts.yml", "dashboard.json"):
        assert set() < names((MONITORING / file).read_text()) <= served, f"{file} uses only existing metrics"


def test_files_and_documents(alice):
    address = http_address(alice)
    page = request(address, "/?x=1")
    assert "default-src 'none'" in page.headers["Content-Security-Policy"]
    links = re.findall(r'(?:src|href)="([^"]+)"', page.read().decode())
    assert "page.js" in links and all(request(address, "/" + link).status == 200 for link in links), \
        "all linked resources are served"
    assert json.load(request(address, "/v1/why/hub-a"))["peer"]["name"] == "hub-a"
    table = json.load(request(address, "/v1/table?search=hub-a&limit=50"))
    assert [[row["name"] for row in table[key]] for key in ("nodes", "peers")] == [["hub-a"]] * 2
    assert request(address, "/v1/down", "POST").status == 405, "the server is read-only"
    head = request(address, "/", "HEAD")
    assert head.status == 200 and head.headers["Content-Length"] == page.headers["Content-Length"]
    for path in ("/v1/invites", "/v1/log", "/v1/silent", "/../ginnel.toml"):
        assert request(address, path).status == 404, f"{path} is not served"


def test_feed_describes_machines_on_hubs_and_peers(hub, alice):
    bob_id = json.loads(hub.run("nodes", "set", "bob", "role=db", "--json"))["id"]
    for node in (hub, alice):
        with request(http_address(node), "/v1/live") as stream:
            listed = wait_for_event(stream, "nodes", lambda document: any(
                row["id"] == bob_id and row["tags"] == {"role": "db"} and row["until"] for row in document["nodes"]))
        assert listed and node.status()["self"]["id"] in [row["id"] for row in listed["nodes"]]


def test_access_control(alice):
    address = http_address(alice)
    assert request(address, "/v1/status", Host="page.example").status == 421, "an unknown Host is rejected"
    configure(alice, "http.names", '["page.example"]')
    assert request(address, "/v1/status", Host="page.example").status == 200


def test_only_the_token_grants_admin_access(hub, bob):
    """This test runs as root, like a forwarder that exposes the port to others."""
    def statuses(address):
        return {request(address, path).status for path in ("/v1/policy", "/v1/audit", "/v1/audit?x")}
    assert [request(address(bob), "/metrics").status for address in (http_address, admin_address)] == [403, 200]
    before = admin_address(hub)
    assert statuses(http_address(hub)) == {403} and statuses(before) == {200}
    assert request(http_address(hub), "/v1/ui").status == 404
    assert before.rsplit("/", 1)[1] not in "".join(hub.run(command, "--json") for command in ("status", "log", "events"))
    for listen in ("off", "auto"):
        configure(hub, "http.listen", listen)
    assert statuses(before) == {403} and statuses(admin_address(hub)) == {200}, "a token ends with its listener"


def test_ephemeral_nodes_have_no_series_of_their_own(hub):
    job = Daemon(hub.program, os.path.join(hub.workdir, "job"))
    token = Path(job.dir + ".token")
    token.touch(0o600)
    token.write_text(hub.run("invite", "--ephemeral"))
    job.up("--token-file", token, "--name", "job-1", "--no-tun")
    assert wait_until(lambda: samples(http_address(hub)).get('ginnel_node_healthy{node="(ephemeral)"}'))
    assert not [name for name in samples(http_address(hub)) if "job-1" in name]
    assert job.status()["self"]["id"] not in "".join(samples(admin_address(job)))
    job.stop()


def test_listen_addresses(alice):
    with socket.create_server(("127.0.0.1", 9000)):
        configure(alice, "http.listen", "9000")
        assert alice.health("E_PORT_BUSY") and not http_address(alice), "a busy port is reported"
    assert wait_until(lambda: http_address(alice) == "127.0.0.1:9000") and not alice.health("E_PORT_BUSY"), \
        "the port is bound once it is free"
    configure(alice, "http.listen", "[::1]:9001")
    assert request(admin_address(alice), "/v1/policy").status == 200
    configure(alice, "http.listen", "0.0.0.0:9002")
    assert request("127.0.0.1:9002", "/", Host="alice:9002").status == 200, \
        "a non-loopback listener accepts the node's name as Host"
    configure(alice, "http.listen", "off")
    with socket.socket() as probe:
        assert probe.connect_ex(("127.0.0.1", 9002)) != 0 and not http_address(alice)
    configure(alice, "http.listen", "auto")


def test_slow_clients(alice):
    def drops():
        with request(address, "/metrics") as response:
            return int(re.search(rb'reason="http_limit"} (\d+)', response.read())[1])

    address = http_address(alice)
    host, port = address.split(":")
    with contextlib.ExitStack() as stack:
        for _ in range(300):
            with contextlib.suppress(ConnectionError):
                stack.enter_context(socket.create_connection((host, port))).send(b"GET / HT")
        assert request(address, "/metrics").status == 200, "stalled clients do not block others"
    evictions = drops()
    assert evictions > 0
    with contextlib.ExitStack() as stack:
        statuses = [stack.enter_context(request(address, "/v1/live")).status for _ in range(17)]
        assert statuses == [200] * 16 + [503], "the number of event streams is limited"
        assert drops() > evictions
    assert wait_until(lambda: request(address, "/v1/live").status == 200), "closed streams free their slots"


def test_top(alice):
    assert re.search(r"(?m)^hub-a +online", alice.run("top")), "without a terminal, `top` prints a table"
    for method, quit_top in (("q", lambda: os.write(keys, b"q")), ("SIGTERM", lambda: process.terminate()),
                             ("^C", lambda: process.send_signal(signal.SIGINT))):
        keys, terminal = pty.openpty()
        before, shown = termios.tcgetattr(terminal), b""
        process = subprocess.Popen([alice.program, "--dir", alice.dir, "top"], stdin=terminal,
                                   stdout=terminal, env={**os.environ, "TERM": "xterm"})
        while b"q quit" not in shown and select.select([keys], [], [], TIMEOUT)[0]:
            shown += os.read(keys, 65536)
        is_active = termios.tcgetattr(terminal) != before and b"hub-a" in shown
        quit_top()
        assert process.wait(TIMEOUT) == 0 and is_active and termios.tcgetattr(terminal) == before, \
            f"`top` restores the terminal after {method}"


def test_event_stream(hub, bob):
    stream = request(http_address(hub), "/v1/live")
    assert stream.headers["Content-Type"] == "text/event-stream"
    status = wait_for_event(stream, "status", bool)
    assert status["self"]["id"] == hub.status()["self"]["id"]
    assert wait_for_event(stream, "map", lambda links: len(links["nodes"]) == 3)
    hub.run("event", "deploy", "a secret")
    event = wait_for_event(stream, "event", lambda event: event.get("name") == "deploy")
    assert event and "data" not in event, "event payloads are omitted"
    bob.stop(signal.SIGKILL)
    assert wait_for_event(stream, "event", lambda event: event["event"] == "peer_down"), "a killed peer is down"
    hub.stop()
    assert hub.process.returncode == 0, "the daemon exits cleanly with an open stream"
