"""Ordinary sockets over a node: identities, endings and resources, and existing servers and clients."""
import asyncio
import ctypes
import contextlib
import gc
import os
import resource
import select
import socket
import stat
import struct
import subprocess
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor

import aiohttp
import httpx
import pytest
from aiohttp import web

from support.daemon import start_peer
from support.lab import World
from support.polling import TIMEOUT, wait_for
from support.program import Program

PORT = 80


@pytest.fixture(scope="module")
def join(api, shared_hub, module_workdir):
    """Returns a new embedded node, given its name and the flags of its invitation."""
    def start(name, *flags, **options):
        token = shared_hub.run("invite", *flags).strip()
        node = stack.enter_context(api.Node.join(token, name, f"{module_workdir}/{name}", **options))
        assert node.wait_online(TIMEOUT)
        return node

    with contextlib.ExitStack() as stack:
        yield start


@pytest.fixture(scope="module", params=["embedded", "attached"])
def nodes(request, api, join, ginnel, shared_hub, module_workdir):
    """A server's node and a client's, which has a tag and an owner."""
    flags = "--tag", "team=ops", "--owner", "carol"
    if request.param == "embedded":
        yield join("server"), join("client", *flags)
        return
    daemons = [start_peer(ginnel, module_workdir, name, shared_hub.run("invite", *options))
               for name, options in (("server-d", ()), ("client-d", flags))]
    with api.Node.attach(daemons[0].dir) as server, api.Node.attach(daemons[1].dir) as client:
        assert server.wait_online(TIMEOUT) and client.wait_online(TIMEOUT)
        yield server, client
    for daemon in daemons:
        daemon.shut_down()


def connect(client, name, listener):
    """Returns the dialed and the accepted socket."""
    dialed = client.dial(name, PORT, TIMEOUT)
    accepted = listener.accept()[0]
    for end in (dialed, accepted):
        end.settimeout(TIMEOUT)
    return dialed, accepted


@pytest.fixture
def connection(nodes):
    server, client = nodes
    with server.listen(PORT) as listener:
        dialed, accepted = connect(client, server.name, listener)
    with dialed, accepted:
        yield dialed, accepted


def read_all(connection):
    """Returns the data, and "end" or "reset"."""
    data = bytearray()
    try:
        while chunk := connection.recv(1 << 16):
            data += chunk
    except ConnectionResetError:
        return data, "reset"
    return data, "end"


def error_of(call, *arguments):
    with pytest.raises(Exception) as caught:
        call(*arguments)
    return f"{caught.value.name}: {caught.value.text}"


def test_half_close_and_backpressure(connection):
    dialed, accepted = connection
    data, sent = os.urandom(24 << 20), 0
    dialed.settimeout(0.3)
    with pytest.raises(TimeoutError):
        while sent < len(data):
            sent += dialed.send(data[sent:sent + (1 << 16)])
    dialed.shutdown(socket.SHUT_WR)
    assert read_all(accepted) == (data[:sent], "end")
    accepted.sendall(b"done")
    accepted.close()
    dialed.settimeout(TIMEOUT)
    assert read_all(dialed) == (b"done", "end")


def test_truncation_is_not_an_end(nodes):
    server, client = nodes
    with server.listen(PORT) as listener:
        dialed, accepted = connect(client, server.name, listener)
        with dialed, accepted:
            dialed.sendall(b"unread")
            accepted.recv(1)
            accepted.sendall(b"partial")
            accepted.close()
            assert read_all(dialed) == (b"partial", "reset")
        dialed, accepted = connect(client, server.name, listener)
        with dialed, accepted:
            dialed.shutdown(socket.SHUT_WR)
            assert read_all(accepted) == (b"", "end") and server.whois(accepted)
        dialed, accepted = connect(client, server.name, listener)
        with dialed, accepted:
            dialed.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            dialed.close()
            assert read_all(accepted) == (b"", "reset")
            assert error_of(server.whois, accepted).startswith("E_UNKNOWN_PEER")


@pytest.mark.parametrize("is_cut", [False, True])
def test_server_in_c_tells_a_cut_from_an_end(api, nodes, is_cut):
    server, client = nodes
    receive, buffer, size = api._native.lib.ginnel_receive, ctypes.create_string_buffer(9), ctypes.c_size_t()
    with server.listen(PORT) as listener:
        dialed, accepted = connect(client, server.name, listener)
        with dialed, accepted:
            os.set_blocking(accepted.fileno(), True)
            dialed.sendall(b"x")
            assert receive(None, accepted.fileno(), buffer, 9, size, None) == 0 and size.value == 1
            dialed.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", is_cut, 0))
            dialed.close()
            code = receive(None, accepted.fileno(), buffer, 9, size, None)
            assert code == api.Code.UNREACHABLE if is_cut else (code, size.value) == (0, 0)


RECEIVERS = [lambda s: s.recv(9), lambda s: s.recv_into(bytearray(9)), lambda s: s.recvfrom(9), lambda s: s.recvmsg(9),
             lambda s: s.recvfrom_into(bytearray(9)), lambda s: s.recvmsg_into([bytearray(9)]),
             lambda s: s.makefile("rb").read(), lambda s: s.dup().recv(9)]


def test_a_server_sees_the_address_and_the_reset_even_if_it_accepts_late(nodes):
    server, client = nodes
    with server.listen(PORT) as listener:
        for _ in range(2):
            with client.dial(server.name, PORT, TIMEOUT) as dialed:
                dialed.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        [peer] = [peer for peer in server.diagnostics().peers() if peer.id == client.id]
        ports = set()
        for _ in range(2):
            accepted, address = listener.accept()
            with accepted:
                assert address == accepted.getpeername() and address[0] == peer.address
                ports.add(address[1])
                for receive in RECEIVERS:
                    with pytest.raises(ConnectionResetError):
                        receive(accepted)
        assert len(ports) == 2


READ_ONLY_SERVER = """
import os, sys, ginnel
with ginnel.Node.join(sys.argv[1], sys.argv[2], sys.argv[3]) as node, node.listen(80) as listener:
    assert os.path.realpath(listener.getsockname()).startswith(sys.argv[3])
    print("listening", flush=True)
    with listener.accept()[0] as connection:
        assert connection.recv(1) == b""
        connection.sendall(ginnel.whois(connection).name.encode())
"""


@pytest.mark.root
@pytest.mark.parametrize("name", ["short", "long" * 15])
def test_listen_needs_only_the_state_directory(api, alice, shared_hub, shared_tmp, name):
    """As in a container whose root is read-only. The long path does not fit in a socket's address."""
    script = f'mount --bind /tmp /tmp && mount -o remount,bind,ro /tmp && mount -t tmpfs state {shared_tmp} && exec "$@"'
    server = Program(["unshare", "--mount", "sh", "-c", script, "sh", sys.executable, "-c", READ_ONLY_SERVER,
                      shared_hub.run("invite").strip(), name, f"{shared_tmp}/{name}"],
                     {"PATH": os.environ["PATH"], "PYTHONPATH": os.path.dirname(api.__path__[0])})
    try:
        server.wait_for("listening")
        with api.Node.attach(alice.dir) as client, client.dial(name, PORT, TIMEOUT) as dialed:
            dialed.shutdown(socket.SHUT_WR)
            assert read_all(dialed) == (b"alice", "end")
        server.assert_success()
    finally:
        server.process.kill()


def connect_unix(path):
    out = socket.socket(socket.AF_UNIX)
    out.connect(path)
    return out


def test_a_complete_upload_keeps_its_identity(nodes):
    server, client = nodes
    with server.listen(PORT) as listener, client.forward(server.name, PORT) as forwarded:
        with connect_unix(forwarded.path) as sender:
            sender.sendall(b"all")
        with listener.accept()[0] as accepted:
            assert read_all(accepted) == (b"all", "end")
            wait_for("the connection has ended", lambda: has_hung_up(accepted))
            assert server.whois(accepted).name == client.name


def has_hung_up(connection):
    poller = select.poll()
    poller.register(connection, 0)
    return bool(poller.poll(0))


def test_closed_clients_of_a_silent_server_release_their_streams(nodes):
    server, client = nodes
    with server.listen(PORT) as silent, client.forward(server.name, PORT) as forwarded:
        with connect_unix(forwarded.path):
            accepted = silent.accept()[0]
        with accepted:
            wait_for("the connection has ended", lambda: has_hung_up(accepted))


def test_a_port_has_one_listener(nodes):
    server, client = nodes
    with server.listen(PORT):
        assert error_of(server.listen, PORT).startswith("E_PORT_BUSY")
    server.listen(PORT)
    gc.collect()
    with server.listen(PORT) as listener:
        for end in connect(client, server.name, listener):
            end.close()


def test_identity_follows_the_admins_and_not_the_peer(api, nodes, connection, shared_hub):
    (server, client), (dialed, accepted) = nodes, connection
    client.gossip().change_tags({"claimed": "yes"})
    assert server.whois(accepted) == (client.id, client.name, {"team": "ops"}, "carol")
    assert server.whois(accepted.getpeername()) == server.whois(accepted)

    def tags():
        dialed.sendall(b"x")
        accepted.recv(1)
        return server.whois(accepted).tags

    with api.Node.attach(shared_hub.dir) as hub:
        hub.admin().tag(client.name, {"team": "dev"})
    wait_for("the open connection has the new tag", lambda: tags() == {"team": "dev"})
    assert server.whois(accepted.getpeername()[0]).tags == {"team": "dev"}


def test_whois_forgets_the_address_of_a_peer_without_a_connection(nodes, join):
    server, client = nodes[0], join(f"{nodes[0].name}-visitor")
    with server.listen(PORT) as listener:
        dialed, accepted = connect(client, server.name, listener)
        with dialed, accepted:
            address = accepted.getpeername()
        assert server.whois(address).name == client.name

        def is_forgotten():
            with contextlib.suppress(Exception):
                return not server.whois(address)
            return True

        wait_for("the address is forgotten", is_forgotten)


def test_whois_fails_closed(api, nodes):
    server, client = nodes
    with server.listen(PORT) as listener, contextlib.ExitStack() as stack:
        directory = os.path.dirname(listener.getsockname())
        assert stat.S_IMODE(os.stat(directory).st_mode) == 0o700
        dialed, accepted = map(stack.enter_context, connect(client, server.name, listener))
        address = socket.socket.getpeername(accepted)
        impostor = "import socket, sys; s = socket.socket(socket.AF_UNIX); s.bind(sys.argv[1]); s.connect(sys.argv[2])"
        subprocess.run([sys.executable, "-c", impostor, address, listener.getsockname()], check=True)
        os.unlink(address)
        stack.enter_context(socket.socket(socket.AF_UNIX)).connect(listener.getsockname())
        forged, unnamed = (stack.enter_context(listener.accept()[0]) for _ in range(2))
        assert socket.socket.getpeername(forged) == address
        for other in (forged, unnamed, dialed, listener, -1, None, "", b"\0a", "unix:", address + "0", directory,
                      "192.0.2.1", ("127.0.0.1", 80)):
            assert error_of(server.whois, other).startswith("E_UNKNOWN_PEER"), other
        assert api.whois(accepted) == server.whois(accepted)
        for other in (forged, unnamed, dialed, listener, -1):
            assert error_of(api.whois, other).startswith("E_UNKNOWN_PEER"), other
        assert error_of(client.whois, accepted).startswith("E_UNKNOWN_PEER"), "another node's connection"

        dialed.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        dialed.close()
        read_all(accepted)
        later = [stack.enter_context(end) for end in connect(client, server.name, listener)]
        assert socket.socket.getpeername(later[1]) != address
        assert error_of(server.whois, address).startswith("E_UNKNOWN_PEER")
    wait_for("the directory is removed", lambda: not os.path.exists(directory))


def test_whois_outlasts_the_listener_and_tells_a_failure_from_a_stranger(api, nodes, connection):
    (_, client), (_, accepted) = nodes, connection
    assert not os.path.exists(accepted.getsockname()) and api.whois(accepted).name == client.name
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (3, limit[1]))
    try:
        error = error_of(api.whois, accepted)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limit)
    assert error.startswith("E_UNREACHABLE")


def test_whois_believes_only_the_process_that_connected(api, nodes, shared_tmp):
    """Another program puts a query socket beside the server's other listener, and replays a true answer."""
    server, client = nodes
    replay = ("import socket, sys; s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind(sys.argv[1]); "
              "print('ready', flush=True); s.sendto(bytes.fromhex(sys.argv[2]), s.recvfrom(200)[1])")
    with server.listen(PORT) as listener, contextlib.ExitStack() as stack:
        _, accepted = map(stack.enter_context, connect(client, server.name, listener))
        query = stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        query.bind("")
        query.sendto(socket.socket.getpeername(accepted).encode(), os.path.dirname(listener.getsockname()) + "/query")
        answer = query.recv(1 << 16)
        assert client.name.encode() in answer
        forger = Program([sys.executable, "-c", replay, f"{shared_tmp}/query", answer.hex()], os.environ)
        forger.wait_for("ready", TIMEOUT)
        other, local = (stack.enter_context(socket.socket(socket.AF_UNIX)) for _ in range(2))
        other.bind(f"{shared_tmp}/socket")
        other.listen()
        local.bind(f"{shared_tmp}/1")
        local.connect(f"{shared_tmp}/socket")
        assert error_of(api.whois, stack.enter_context(other.accept()[0])).startswith("E_UNKNOWN_PEER")
        forger.assert_success()


@pytest.fixture
def shared_tmp(monkeypatch):
    """Makes nodes use a new directory that is like /tmp."""
    with tempfile.TemporaryDirectory(dir="/tmp") as path:
        os.chmod(path, 0o1777)
        monkeypatch.setenv("XDG_RUNTIME_DIR", path)
        yield path


def test_no_other_user_can_take_over_a_path(nodes, shared_tmp):
    server, client = nodes
    with client.forward(server.name, PORT) as forwarded:
        top = os.path.join(shared_tmp, os.path.relpath(forwarded.path, shared_tmp).split("/")[0])
    assert stat.S_IMODE(os.stat(top).st_mode) == 0o700, "it outlives the socket"
    os.chmod(shared_tmp, 0o777)  # others could rename its entries
    with client.forward(server.name, PORT) as forwarded:
        assert not forwarded.path.startswith(shared_tmp)


def give_away(path):
    os.mkdir(path, 0o700)
    try:
        os.chown(path, os.geteuid() + 1, -1)
    except OSError:
        os.chmod(path, 0o755)  # without a second user, this is the closest equivalent


@pytest.mark.parametrize("occupy", [give_away, os.mkfifo, lambda path: os.symlink("/nonexistent", path),
                                    lambda path: os.symlink(tempfile.mkdtemp(dir=os.path.dirname(path)), path)],
                         ids=["directory", "fifo", "dangling-link", "link"])
def test_no_other_user_can_block_the_directory(nodes, shared_tmp, occupy):
    server, client = nodes
    taken = [f"{shared_tmp}/ginnel-sockets-{os.geteuid()}{suffix}" for suffix in ("", ".000000")]
    for path in taken:
        occupy(path)
    with server.listen(PORT) as listener, client.forward(server.name, PORT) as forwarded:
        with connect_unix(forwarded.path), listener.accept()[0] as accepted:
            assert server.whois(accepted).name == client.name
        [parent] = {os.path.dirname(os.path.dirname(path)) for path in (listener.getsockname(), forwarded.path)}
    assert parent not in taken and os.lstat(parent).st_mode == stat.S_IFDIR | 0o700
    wait_for("the directories are removed", lambda: not os.listdir(parent))


def test_dial_says_why_it_failed(nodes):
    server, client = nodes
    assert error_of(client.dial, server.name, 81) == "E_NOT_SERVED: port 81 is not served"
    assert error_of(client.dial, "nobody", 81, 0.2).startswith("E_UNKNOWN_PEER")
    with server.listen_path(81):
        for peer in (server.name, "@any"):
            assert error_of(client.dial, peer, 81) == "E_REFUSED: the port is served, but nothing is listening on the target"


def test_any_skips_a_listener_whose_server_is_down(nodes, api, bob):
    server, client = nodes
    with api.Node.attach(bob.dir) as other, other.listen_path(82):
        wait_for("the dead listener is known", lambda: error_of(client.dial, "@any", 82).startswith("E_REFUSED"))
        with server.listen(82):
            wait_for("the server is known", lambda: can_dial(client, 82))
            for _ in range(4):
                client.dial("@any", 82, TIMEOUT).close()


def can_dial(client, port):
    with contextlib.suppress(Exception), client.dial("@any", port):
        return True
    return False


def test_a_forked_child_holds_no_connection_open(nodes):
    server, client = nodes
    with server.listen(PORT) as listener:
        dialed, accepted = connect(client, server.name, listener)
        release, hold = os.pipe()
        if (child := os.fork()) == 0:
            try:
                accepted.close()
                listener.close()
                os.close(hold)
                os.read(release, 1)
                os._exit(not error_of(client.dial, "@any", PORT).startswith("E_CLOSED"))
            finally:
                os._exit(2)
        with dialed, accepted, open(release), open(hold, "w"):
            dialed.sendall(b"unread")
            accepted.recv(1)
            accepted.close()
            assert read_all(dialed) == (b"", "reset")
        assert os.waitpid(child, 0)[1] == 0
        assert os.path.exists(listener.getsockname())


def test_running_out_of_descriptors_fails_only_new_calls(nodes, connection):
    (server, client), (dialed, accepted) = nodes, connection
    with server.listen(PORT) as listener:
        limit = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (3, limit[1]))
        try:
            errors = error_of(client.dial, server.name, PORT), error_of(server.listen, 81)
            dialed.sendall(b"x")
            received = accepted.recv(1)
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, limit)
        assert "connection limit" in errors[0] and "Too many open files" in errors[1] and received == b"x"
        for end in connect(client, server.name, listener):
            end.close()


def test_peers_cannot_use_up_the_descriptors(nodes):
    server, client = nodes
    with server.listen(PORT), contextlib.ExitStack() as stack:
        limit = resource.getrlimit(resource.RLIMIT_NOFILE)
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limit)
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(map(int, os.listdir("/proc/self/fd"))) + 100, limit[1]))
        with pytest.raises(Exception, match="connection limit"):
            while True:
                stack.enter_context(client.dial(server.name, PORT, TIMEOUT))
        for _ in range(20):
            stack.enter_context(socket.socket())


def test_close_delivers_what_was_written(nodes, join):
    server, _ = nodes
    leaving, data = join(f"leaving-{server.name}"), os.urandom(3 << 20)
    with server.listen(PORT) as listener, ThreadPoolExecutor() as pool:
        dialed, accepted = connect(leaving, server.name, listener)
        path = leaving.forward(server.name, PORT).path
        with dialed, accepted:
            received = pool.submit(read_all, accepted)
            dialed.sendall(data)
            dialed.close()
            assert leaving.close(TIMEOUT) == 0
            assert received.result() == (data, "end")
    assert not os.path.exists(os.path.dirname(path))


def test_close_lets_a_request_finish(nodes, join):
    _, client = nodes
    leaving = join(f"draining-{client.name}")
    with leaving.listen(PORT) as listener, leaving.listen_path(81), ThreadPoolExecutor() as pool:
        dialed, accepted = connect(client, leaving.name, listener)
        with dialed, accepted:
            name, closed = leaving.name, pool.submit(leaving.close, TIMEOUT)
            wait_for("the node is closing", lambda: error_of(client.dial, name, 81).startswith("E_NOT_SERVED"))
            dialed.sendall(b"request")
            dialed.shutdown(socket.SHUT_WR)
            accepted.sendall(read_all(accepted)[0].upper())
            accepted.close()
            assert read_all(dialed) == (b"REQUEST", "end")
        assert closed.result() == 0


def test_close_ends_an_idle_connection(nodes, join):
    _, client = nodes
    leaving = join(f"idle-{client.name}")
    with leaving.listen(PORT) as listener:
        dialed, accepted = connect(client, leaving.name, listener)
        with dialed, accepted:
            leaving.close(1)
            assert read_all(accepted)[0] == b"" and read_all(dialed) == (b"", "reset")


def test_canceled_and_abandoned_dials_leave_nothing_behind(api, nodes):
    server, client = nodes

    def serve():
        while True:
            with listener.accept()[0] as accepted:
                if read_all(accepted)[0]:
                    return

    def descriptors():
        return len(os.listdir("/proc/self/fd"))

    with server.listen(PORT) as listener, ThreadPoolExecutor() as pool:
        listener.settimeout(TIMEOUT)
        served = pool.submit(serve)
        client.dial(server.name, PORT, TIMEOUT).close()
        before = descriptors()
        for number in range(600):
            call = api.start(client.dial, server.name, PORT, TIMEOUT)
            if number % 3 == 0:  # so that some have progressed further
                client.dial(server.name, PORT, TIMEOUT).close()
            if number % 2 == 0:
                call.cancel()
        del call
        wait_for("their descriptors are closed", lambda: descriptors() <= before)
        with client.dial(server.name, PORT, TIMEOUT) as last:
            last.sendall(b"stop")
        served.result()


def test_the_next_listener_removes_the_directory_of_a_killed_program(api, bob, artifact):
    code = "import ginnel, os, sys; print(ginnel.Node.attach(sys.argv[1]).listen_path(1).path, flush=True); os._exit(0)"
    path = subprocess.check_output([sys.executable, "-c", code, bob.dir], text=True,
                                   env=os.environ | {"PYTHONPATH": artifact("python")})
    with api.Node.attach(bob.dir) as node, node.listen(2) as first, node.listen(3):
        assert not os.path.exists(os.path.dirname(path)) and os.path.exists(first.getsockname())


def test_a_blocked_handler_does_not_stall_sockets(nodes):
    server, client = nodes

    def accept_and_read(_):
        with listener.accept()[0] as accepted:
            return read_all(accepted)[0]

    with server.listen(PORT) as listener, server.on_request("accept", accept_and_read), ThreadPoolExecutor() as pool:
        reply = pool.submit(client.request, server.name, "accept", "", TIMEOUT)
        with client.dial(server.name, PORT, TIMEOUT) as dialed:
            dialed.sendall(b"hello")
        assert reply.result().data == b"hello"


def test_external_loop(nodes, join):
    server, _ = nodes
    polled = join(f"polled-{server.name}", external=True)
    with server.listen(PORT) as listener:
        dialed, accepted = connect(polled, server.name, listener)
        with dialed, accepted:
            dialed.sendall(b"hello")
            dialed.close()
            assert polled.close(TIMEOUT) == 0
            assert read_all(accepted) == (b"hello", "end")


@pytest.mark.parametrize("is_canceled", [False, True])
def test_connections_in_the_backlog_of_a_forward_are_delivered(nodes, join, is_canceled):
    server, _ = nodes
    polled = join(f"backlog-{is_canceled:d}-{server.name}", external=True)
    with server.listen(PORT) as listener:
        listener.settimeout(TIMEOUT)
        forwarded = polled.forward(server.name, PORT, TIMEOUT)
        with connect_unix(forwarded.path) as sender:
            sender.sendall(b"hello")
        if is_canceled:
            forwarded.cancel()
        assert polled.close(TIMEOUT) == 0
        with listener.accept()[0] as accepted:
            assert read_all(accepted) == (b"hello", "end")


def test_asyncio_streams(api, alice, bob):
    async def main():
        async with await api.aio.Node.attach(bob.dir) as server, await api.aio.Node.attach(alice.dir) as client:
            async def greet(reader, writer):
                writer.write(await reader.read() + server.whois(writer.get_extra_info("socket")).name.encode())
                writer.close()

            async with await asyncio.start_server(greet, sock=server.listen(PORT)):
                threads = threading.active_count()
                waits = [asyncio.create_task(client.dial("nobody", PORT)) for _ in range(20)]
                reader, writer = await asyncio.open_connection(sock=await client.dial("bob", PORT, TIMEOUT))
                assert threading.active_count() < threads + len(waits) / 2
                for wait in waits:
                    wait.cancel()
                writer.write(b"hello, ")
                writer.write_eof()
                assert await reader.read() == b"hello, alice"
                writer.close()

    asyncio.run(asyncio.wait_for(main(), TIMEOUT))


def test_beast(artifact, alice, bob):
    program = artifact("beast_peer")
    server = Program([program, "serve", bob.dir, "83"], os.environ)
    server.wait_for("ready", TIMEOUT)
    assert subprocess.check_output([program, "get", alice.dir, "83"], text=True) == "hello, alice\n"
    server.assert_success()


@contextlib.asynccontextmanager
async def aiohttp_server(node):
    async def hello(request):
        return web.Response(text=f"{node.name} greets {node.whois(request.remote).name}")

    app = web.Application()
    app.router.add_get("/", hello)
    runner = web.AppRunner(app)
    await runner.setup()
    site = web.SockSite(runner, node.listen(PORT))
    await site.start()
    try:
        yield site
    finally:
        await runner.cleanup()


@contextlib.contextmanager
def grpc_call(server_node, client_node):
    """Yields a function that sends one message on a streaming call, and returns the reply."""
    import grpc

    def greet(requests, context):
        return (request + server_node.whois(context.peer()).name.encode() for request in requests)

    server = grpc.server(ThreadPoolExecutor(1), [grpc.method_handlers_generic_handler(
        "Greeter", {"Greet": grpc.stream_stream_rpc_method_handler(greet)})])
    with server_node.listen_path(50051) as served, client_node.forward(server_node.name, 50051, TIMEOUT) as forwarded:
        server.add_insecure_port(f"unix:{served.path}")
        server.start()
        with grpc.insecure_channel(f"unix:{forwarded.path}") as channel:
            permits = threading.Semaphore(0)
            requests = iter(lambda: permits.acquire(timeout=TIMEOUT) and b"hello, ", False)
            replies = channel.stream_stream("/Greeter/Greet")(requests)
            try:
                yield lambda: permits.release() or next(replies)
            finally:
                replies.cancel()
                permits.release()
        server.stop(0).wait()


@pytest.fixture
def behind_nats(api, workdir, exit_stack):
    """The lab, and a function that starts or restarts a node at one of its sites."""
    world = exit_stack.enter_context(World(["portrestricted", "portrestricted", "symmetric"]))
    with world.hubs[0].ns.entered():  # a node's threads inherit the namespace
        hub = exit_stack.enter_context(api.Node.create("hub", f"{workdir}/hub", f"{world.hubs[0].addresses[0]}:7700"))

    def start(name, site):
        with world.sites[site].peers[0].ns.entered():
            node = exit_stack.enter_context(api.Node.join(hub.admin().invite(), name, f"{workdir}/{name}"))
        assert node.wait_online(TIMEOUT)
        return node

    return world, start


@pytest.mark.netns
def test_grpc_call_survives_an_address_change(behind_nats):
    world, start = behind_nats
    with grpc_call(start("web", 1), start("client", 0)) as greet:
        assert greet() == b"hello, client"
        world.roam(world.sites[0])
        assert greet() == b"hello, client"


@pytest.mark.netns
def test_http_clients_survive_a_rolling_restart_and_an_address_change(behind_nats):
    world, start = behind_nats
    client = start("client", 0)
    path = client.forward("@any", PORT, TIMEOUT).path

    def new_httpx():
        return httpx.AsyncClient(transport=httpx.AsyncHTTPTransport(uds=path), timeout=TIMEOUT, trust_env=False)

    async def greeters():
        """Makes new connections with both clients."""
        async with new_httpx() as first, aiohttp.ClientSession(connector=aiohttp.UnixConnector(path)) as second:
            texts = (await first.get("http://web/")).text, await (await second.get("http://web/")).text()
        return {text.removesuffix(" greets client") for text in texts}

    listeners = {}

    async def serve(name, site):
        stack = contextlib.AsyncExitStack()
        node = await asyncio.to_thread(start, name, site)
        stack.push_async_callback(asyncio.to_thread, node.close)
        listeners[name] = await stack.enter_async_context(aiohttp_server(node))
        while name not in await greeters():
            await asyncio.sleep(0.05)
        return stack

    async def main():
        sites = {"web1": 1, "web2": 2}
        servers = {name: await serve(name, site) for name, site in sites.items()}
        for name, site in sites.items():
            await listeners[name].stop()
            stopping = asyncio.create_task(servers[name].aclose())
            while not stopping.done():
                assert await greeters() == sites.keys() - {name}
            await stopping
            servers[name] = await serve(name, site)
        async with new_httpx() as persistent:
            before = (await persistent.get("http://web/")).content
            await asyncio.to_thread(world.roam, world.sites[0])
            assert (await persistent.get("http://web/")).content == before
        for server in servers.values():
            await server.aclose()

    asyncio.run(asyncio.wait_for(main(), 3 * TIMEOUT))
