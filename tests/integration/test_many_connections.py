"""Thousands of connections between two nodes: their memory, and the refusal of further ones."""
import contextlib
import os
import re
import resource
import socket
import sys
from pathlib import Path

import pytest

from support.polling import TIMEOUT, wait_for
from support.program import Program


@pytest.fixture
def start(api, artifact, shared_hub, workdir, exit_stack):
    """A function that starts an echo server with the given limit on descriptors, or a client's node."""
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    exit_stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limit)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit[1], limit[1]))

    def start(name, descriptors=None):
        arguments = shared_hub.run("invite").strip(), name, f"{workdir}/{name}"
        if not descriptors:
            return exit_stack.enter_context(api.Node.join(*arguments, linger=0))
        server = Program([sys.executable, Path(__file__).parent / "programs/echo_server.py", str(descriptors), *arguments],
                         os.environ | {"PYTHONPATH": artifact("python")})
        exit_stack.callback(server.wait)
        server.wait_for("ready", TIMEOUT)
        return server

    return start


def connect(path, stack):
    out = stack.enter_context(socket.socket(socket.AF_UNIX))
    out.connect(path)
    out.settimeout(TIMEOUT)
    return out


def echoes(connection, data=b"x"):
    with contextlib.suppress(ConnectionError), connection.makefile("rb") as reader:
        connection.sendall(data)
        return reader.read(len(data)) == data
    return False


def test_a_full_port_refuses_at_once_and_leaves_room_for_others(api, start, exit_stack):
    start("busy", descriptors=2560)
    client, other = start("greedy"), start("modest")
    path = client.forward("@any", 80, TIMEOUT).path
    burst = [connect(path, exit_stack) for _ in range(1000)]
    served = [connection for connection in burst if echoes(connection)]
    assert 600 < len(served) < 1000
    with pytest.raises(api.GinnelError, match="connection limit"):
        for _ in range(1000):
            exit_stack.enter_context(client.dial("busy", 80, 3600))
    for node, port in (client, 81), (other, 80):
        with node.dial("busy", port, TIMEOUT) as connection:
            assert echoes(connection)
    assert echoes(served[-1], os.urandom(50_000))
    for connection in served:
        connection.close()
    wait_for("closed connections make room", lambda: echoes(connect(path, exit_stack)))


def resident_megabytes(pid):
    return int(re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) * 1024 / 1e6


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:the node was closed")
@pytest.mark.parametrize("method", ["dial", "forward"])
def test_memory_of_5000_idle_connections(start, exit_stack, method):
    """Each has carried data, so any buffer that it keeps is resident. Python's socket objects count too."""
    name = f"holder-{method}"
    server, client = start(name, descriptors=18_000), start(f"caller-{method}")
    path = client.forward(name, 80, TIMEOUT).path
    pids = os.getpid(), server.process.pid
    before = [resident_megabytes(pid) for pid in pids]
    connections = []
    for _ in range(5000):
        connections.append(exit_stack.enter_context(client.dial(name, 80, TIMEOUT)) if method == "dial"
                           else connect(path, exit_stack))
        assert echoes(connections[-1], bytes(20_000))
    growth = [round(resident_megabytes(pid) - start, 1) for pid, start in zip(pids, before)]
    print(f"{method}: the client grew by {growth[0]} MB, and the server by {growth[1]} MB from {before[1]:.1f} MB")
    assert max(growth) < 100 and all(map(echoes, connections[::10]))
