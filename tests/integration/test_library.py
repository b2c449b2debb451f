"""The C++ library in each of its modes (programs/conformance.cc), and the daemon's side of attached mode."""
import concurrent.futures
import json
import os
import pathlib
import signal
import socket
import struct
import subprocess

import pytest

from support.broker_frames import CONSUMER, NO_HEADERS, NOT_DURABLE
from support.daemon import join
from support.polling import TIMEOUT, wait_for

MODES = ["embedded", "external", "attached", "attached-external"]
# "n*" covers the numbered channels and those that are named after a node.
CHANNELS = ["order", "slow", "jobs", "inner", "outer", "mutex", "bulk", "other", "throw", "defer", "close", "n*"]
SETTLED, UNDELIVERED, COMPLETED = range(3)  # frame types
STREAM_COMMAND = 6
LISTEN, WRITE, CONSUMED, CLOSE = range(4)


@pytest.fixture(scope="module")
def start_suite(shared_hub, artifact, module_workdir):
    """A function that runs the selected tests on two new nodes."""
    rules = os.path.join(module_workdir, "rules.toml")
    with open(rules, "w", encoding="utf-8") as file:
        services = json.dumps([f"channel/{name}" for name in CHANNELS] +
                              ["kv/n*", "lock/*", "metadata/*", "query/load", "channel/ginnel.endpoints"])
        file.write(f'[[allow]]\nfrom = ["*"]\nto = ["*"]\nwhat = {services}\n')
    shared_hub.run("policy", "apply", rules)
    shared_hub.run("policy", "confirm")

    def run(mode, suite, program=None):
        node, peer = (join(shared_hub, f"{role}-{suite.lower()}-{mode}") for role in ("node", "peer"))
        if mode.startswith("attached"):
            node.up(wait_online=True)
        program = program or [artifact("conformance")]
        command = ["timeout", "280", *program, mode, node.dir, peer.dir, f"--gtest_filter={suite}.*"]
        output = ""
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            for line in process.stdout:
                output += line
                if line == "restart the daemon\n":
                    node.stop(signal.SIGKILL)
                    node.up()
        print(output)
        assert process.returncode == 0 and "[       OK ]" in output, output
        assert not node.stop(), "the daemon must exit cleanly"

    # The suites mostly wait, so they run concurrently.
    with concurrent.futures.ThreadPoolExecutor(len(MODES)) as pool:
        yield lambda *arguments: pool.submit(run, *arguments)


@pytest.fixture(scope="module")
def conformance_runs(start_suite):
    return {mode: start_suite(mode, "Conformance") for mode in MODES}


@pytest.mark.parametrize("mode", MODES)
def test_conformance(conformance_runs, mode):
    conformance_runs[mode].result()


@pytest.mark.parametrize("mode", ["embedded", "attached"])
def test_stress(start_suite, mode):
    start_suite(mode, "Stress").result()


def test_daemon_restart(start_suite):
    start_suite("attached", "Restart").result()


def attach(daemon, stack, version=6):
    """Returns the socket and the daemon's response to the upgrade."""
    client = stack.enter_context(socket.socket(socket.AF_UNIX))
    client.settimeout(TIMEOUT)
    client.connect(os.path.join(daemon.dir, "ginnel.sock"))
    body = json.dumps({"version": version})
    client.sendall(f"POST /v1/attach HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    return client, client.recv(4096)


def sized(data):
    return struct.pack("<I", len(data)) + data


def call(number, kind=0, channel=b""):
    return sized(struct.pack("<BQB", 1, number, kind) + sized(b"hub") + sized(channel) + bytes(8) + sized(b"") + NOT_DURABLE
                 + NO_HEADERS)


def test_calls_are_pipelined(shared_hub, exit_stack):
    client, response = attach(shared_hub, exit_stack)
    assert response.startswith(b"HTTP/1.1 101")
    client.sendall(b"".join(call(number) for number in range(100)))
    expected = b"".join(sized(struct.pack("<BQB", COMPLETED, number, 0) + b"C" + bytes(26) + NO_HEADERS + bytes(8))
                        for number in range(100))
    with client.makefile("rb") as frames:
        assert frames.read(len(expected)) == expected


def send(peer, batch):
    return sized(bytes(10) + sized(peer.encode()) + sized(b"bulk") + sized(batch) + bytes(8))


def read_until(client, last_type):
    """Returns the frames that precede the first one of `last_type`."""
    frames = []
    with client.makefile("rb") as file:
        while (frame := file.read(*struct.unpack("<I", file.read(4))))[0] != last_type:
            frames.append(frame)
    return frames


def test_failed_batch_is_reported_in_one_frame(shared_hub, exit_stack):
    client, _ = attach(shared_hub, exit_stack)
    batch = sized(b"") * 2000
    client.sendall(send("nobody", batch))
    reports = read_until(client, SETTLED)
    assert len(reports) == 1 and reports[0].endswith(sized(batch))


def test_exited_programs_do_not_exhaust_the_send_queue(shared_hub, exit_stack):
    node = join(shared_hub, "unread")
    node.up()
    exit_stack.callback(node.stop)
    size = 15 << 20
    commands = send("unread", sized(bytes(size))) + call(1)
    for _ in range(20):
        with attach(node, exit_stack)[0] as client:
            client.sendall(commands)
            assert UNDELIVERED not in [frame[0] for frame in read_until(client, COMPLETED)]


def test_many_subscriptions_do_not_multiply_the_daemons_memory(shared_hub, exit_stack):
    node = join(shared_hub, "copies")
    node.up()
    exit_stack.callback(node.stop)
    client, _ = attach(node, exit_stack)
    client.sendall(b"".join(sized(struct.pack("<BQB", 2, number, 0) + sized(b"bulk") + CONSUMER) for number in range(2000)))
    client.sendall(send("copies", sized(bytes(1 << 20))))
    while client.recv(1 << 20):
        pass
    proc = pathlib.Path(f"/proc/{node.process.pid}")
    if "libtsan" not in (proc / "maps").read_text():  # its shadow memory is several times the daemon's own
        assert int((proc / "status").read_text().split("VmHWM:")[1].split()[0]) < 1 << 20, "KiB"


def test_half_closed_client_does_not_make_the_daemon_spin(shared_hub, exit_stack):
    def is_asleep():
        tasks = pathlib.Path(f"/proc/{shared_hub.process.pid}/task").glob("*/stat")
        return all(task.read_text().rpartition(") ")[2][0] != "R" for task in tasks)

    client, _ = attach(shared_hub, exit_stack)
    client.sendall(call(1) * 30_000)  # the responses fill the socket
    client.shutdown(socket.SHUT_RD)
    while client.recv(1 << 20):
        pass
    wait_for("the daemon to become idle", is_asleep)


def stream_command(kind, number, fields):
    return sized(struct.pack("<BBQ", STREAM_COMMAND, kind, number) + fields)


def test_stream_belongs_to_its_connection(shared_hub, artifact, exit_stack, monkeypatch):
    monkeypatch.syspath_prepend(artifact("python"))
    import ginnel
    writer = exit_stack.enter_context(ginnel.Node.open(dir=join(shared_hub, "writer").dir))
    owner, intruder = (attach(shared_hub, exit_stack)[0] for _ in range(2))
    owner.sendall(stream_command(LISTEN, 1, sized(b"bulk") + b"\x01") + call(1))
    read_until(owner, COMPLETED)
    stream = writer.open_stream("hub", "bulk", TIMEOUT)
    stream.timeout = TIMEOUT
    kind, number = struct.unpack_from("<BQ", owner.recv(4096), 5)
    assert kind == 5, "StreamAccepted"
    intruder.sendall(stream_command(WRITE, number, sized(b"forged")) + stream_command(CLOSE, number, bytes(9)) + call(1))
    assert read_until(intruder, COMPLETED) == []
    owner.sendall(stream_command(WRITE, number, sized(b"genuine")))
    assert stream.read(100) == b"genuine"

    stream.write("never read")
    writer.flush(TIMEOUT)
    owner.close()  # as if the program had been killed
    for report in (stream.read, lambda: writer.flush(TIMEOUT)):
        with pytest.raises(ginnel.GinnelError) as failure:
            report()
        assert failure.value.code == ginnel.Code.CANCELLED


def test_watch_commands(shared_hub):
    node = join(shared_hub, "watcher")
    node.up(wait_online=True)
    node.run("metadata", "put", "w/1", "one")
    stored = json.loads(node.run("metadata", "get", "w/1", "--json"))
    assert json.loads(node.run("metadata", "ls", "--watch", "w/", "-n", "1", "--json")) == stored | {"event": "put"}
    node.run("metadata", "put", "w/1", "mine", "--own")
    assert node.run("metadata", "ls", "--watch", "w/", "-n", "1", "--node", "watcher").split() == ["put", "w/1", "mine"]
    with subprocess.Popen(node.command("metadata", "ls", "--watch", "w/"), stdout=subprocess.PIPE, text=True) as watch:
        try:
            assert watch.stdout.readline() == "put w/1 one\n"
            node.run("metadata", "del", "w/1")
            assert watch.stdout.readline() == "del w/1\n"
        finally:
            node.stop()
        assert watch.wait(TIMEOUT) == 3


VIOLATIONS = {
    "stream listener on the reserved channel": stream_command(LISTEN, 1, sized(b"ginnel.wg") + b"\x01"),
    "oversized frame": b"\xff\xff\xff\xff",
    "unknown type": sized(b"\x63"),
    "truncated message in a batch": send("hub", struct.pack("<I", 9)),
    "settlement of nothing": sized(struct.pack("<BQBQQ", 4, 1, 0, 0, 0)),
    "request on the reserved channel": call(1, 2, b"ginnel.wg"),
    "request on a channel of the store": call(1, 2, b"ginnel.kv"),
    "responder on a channel of the store": sized(struct.pack("<BQB", 2, 1, 1) + sized(b"ginnel.kv.pages") + CONSUMER),
    "responder on the reserved channel": sized(struct.pack("<BQB", 2, 1, 1) + sized(b"ginnel.wg") + CONSUMER),
}


@pytest.mark.parametrize("name", VIOLATIONS)
def test_violation_ends_the_connection(shared_hub, exit_stack, name):
    client, _ = attach(shared_hub, exit_stack)
    client.sendall(VIOLATIONS[name])
    assert client.recv(1) == b""
    assert shared_hub.status()


def test_rejections_have_their_own_errors(shared_hub, exit_stack):
    assert b"E_VERSION" in attach(shared_hub, exit_stack, version=5)[1]  # of release 0.4
    with open(shared_hub.log, encoding="utf-8") as log:
        wait_for("the daemon logs the refusal", lambda: "incompatible library" in log.read())
    responses = [attach(shared_hub, exit_stack)[1] for _ in range(129)]
    assert responses[127].startswith(b"HTTP/1.1 101") and b"E_LIMIT" in responses[128]
