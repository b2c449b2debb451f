"""`@any` with real processes: tags, turns, whom the caller reached, and a server that is killed."""
import asyncio
import collections
import contextlib
import os
import sys

import pytest

from support.daemon import start_peer
from support.polling import TIMEOUT, wait_for
from support.program import Program

SERVER = """
import sys, ginnel
with ginnel.Node.join(*sys.argv[1:]) as node, node.listen(80) as listener:
    print("listening", flush=True)
    connection = listener.accept()[0]
    connection.sendall(b"x")
    sys.stdin.read()
"""


@pytest.fixture(scope="module")
def join(api, shared_hub, module_workdir):
    """Returns a new embedded node, given its name and the flags of its invitation."""
    def start(name, *flags):
        token = shared_hub.run("invite", *flags).strip()
        node = stack.enter_context(api.Node.join(token, name, f"{module_workdir}/{name}"))
        assert node.wait_online(TIMEOUT)
        return node

    with contextlib.ExitStack() as stack:
        yield start


@pytest.fixture(scope="module")
def daemon(ginnel, shared_hub, module_workdir):
    out = start_peer(ginnel, module_workdir, "any-daemon", shared_hub.run("invite"))
    yield out
    out.shut_down()


@pytest.fixture(scope="module", params=["embedded", "attached"])
def client(request, api, join, daemon):
    if request.param == "embedded":
        yield join("any-client")
        return
    with api.Node.attach(daemon.dir) as node:
        assert node.wait_online(TIMEOUT)
        yield node


@pytest.fixture(scope="module")
def workers(join):
    """Two nodes with a tag, and a third that serves the same port and channel without it."""
    nodes = [join("any-1", "--tag", "role=web.v2"), join("any-2", "--tag", "role=web.v2"), join("any-3")]
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.enter_context(node.listen(81))
            stack.enter_context(node.on_message("any", lambda message: None))
            stack.enter_context(node.on_request("any", lambda request: "ok"))
        yield nodes


def reach(client, target, port=81):
    with client.dial(target, port, TIMEOUT) as connection:
        return connection.peer


def test_a_tag_narrows_every_kind_of_call(api, client, workers, tmp_path):
    target, tagged = "@any:role=web.v2", {node.id: 3 for node in workers[:2]}
    wait_for("all workers are known", lambda: len(client.diagnostics().responders("any")) == 3)
    for node in workers:
        assert reach(client, node.name) == node.id
    assert collections.Counter(reach(client, target) for _ in range(6)) == tagged
    assert collections.Counter(client.send_acked(target, "any", "").reached[0] for _ in range(6)) == tagged
    assert collections.Counter(client.request(target, "any", "").from_id for _ in range(6)) == tagged
    with client.open_outbox(tmp_path / "outbox") as outbox:
        outbox.send(target, "any", "")
        outbox.flush(TIMEOUT)
        for call in (lambda: outbox.send("@any:web", "any", ""), lambda: client.dial("@any:", 81),
                     lambda: client.forward("@any:web", 81)):
            with pytest.raises(api.GinnelError, match="E_USAGE"):
                call()


def test_asyncio_learns_whom_it_reached(api, daemon, workers):
    from ginnel import aio

    async def main():
        async with await aio.Node.attach(daemon.dir) as node:
            with await node.dial("@any:role=web.v2", 81, TIMEOUT) as connection:
                return {connection.peer, *(await node.send_acked("@any:role=web.v2", "any", "")).reached}

    assert asyncio.run(main()) <= {node.id for node in workers[:2]}


def test_programs_on_one_daemon_take_turns(api, daemon, workers):
    with api.Node.attach(daemon.dir) as one, api.Node.attach(daemon.dir) as two, \
            one.listen(82) as first, two.listen(82) as second:
        for _ in range(4):
            reach(workers[0], "any-daemon", 82)
        for listener in 2 * [first, second]:
            listener.settimeout(TIMEOUT)
            listener.accept()[0].close()


def test_a_killed_server_fails_new_dials(api, client, shared_hub, workdir):
    name = f"killed-{client.name}"
    environment = dict(os.environ, PYTHONPATH=os.path.dirname(api.__path__[0]))
    server = Program([sys.executable, "-c", SERVER, shared_hub.run("invite").strip(), name, f"{workdir}/{name}"],
                     environment)
    try:
        server.wait_for("listening")
        with client.dial(name, 80, TIMEOUT) as connection:
            connection.settimeout(TIMEOUT)
            assert connection.recv(1) == b"x"
            wait_for("a direct path", lambda: any(peer.name == name and not peer.path.startswith("relay")
                                                  for peer in client.diagnostics().peers()))
            server.process.kill()
            server.process.wait()
            with pytest.raises(api.GinnelError, match="no longer running"):
                client.dial(name, 80, TIMEOUT)
    finally:
        server.process.kill()
        server.wait()
