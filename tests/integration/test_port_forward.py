"""TCP port forwarding with `serve` and `forward`: data transfer, backpressure, errors, resets and limits."""
import concurrent.futures
import contextlib
import ctypes
import fcntl
import hashlib
import os
import resource
import select
import signal
import socket
import struct
import subprocess
import threading
import time

import pytest

from support.polling import TIMEOUT, wait_for
from support.ports import free_port


class Command:
    """Runs `serve` or `forward` in the background and collects its stderr."""

    def __init__(self, peer, *args):
        self.process = subprocess.Popen(peer.command(*args), stderr=subprocess.PIPE, text=True)
        self.output = []
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()
        # Warnings about flags may precede the line that signals readiness.
        self.wait_for("serve: exposing " if args[0] == "serve" else " -> ")

    def read(self):
        for line in self.process.stderr:
            self.output.append(line.strip())

    def wait_for(self, text, seconds=TIMEOUT):
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            if any(text in line for line in self.output):
                return True
            time.sleep(0.02)
        return False

    def port(self):
        ready = next(line for line in self.output if line.startswith("forward: "))
        return int(ready.split(" -> ")[0].rsplit(":", 1)[1])

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGINT)
        self.process.wait(TIMEOUT)


class EchoServer:

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.echo, args=(connection,), daemon=True).start()

    @staticmethod
    def echo(connection):
        with connection, contextlib.suppress(ConnectionResetError):
            while data := connection.recv(65536):
                connection.sendall(data)


def round_trip(port, data, pause=0.0):
    return exchange(socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT), data, pause)


def exchange(connection, data, pause=0.0):
    """Sends `data` and half-closes. Starts reading after `pause` seconds, and returns the response."""
    with connection:
        sender = threading.Thread(target=lambda: (connection.sendall(data),
                                                  connection.shutdown(socket.SHUT_WR)))
        sender.start()
        time.sleep(pause)
        received = bytearray()
        while result := connection.recv(65536):
            received += result
        sender.join()
    return bytes(received)


def is_rejected(port):
    """Whether a new connection is reset, which can happen before connect() returns."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT) as connection:
            connection.recv(1)
    except ConnectionResetError:
        return True
    return False


@pytest.fixture(scope="module")
def echo():
    return EchoServer()


# Runs before the tests that inflate the RTT, which extends the timeout.
def test_connection_waits_for_a_busy_peer(alice, bob, echo):
    with Command(bob, "serve", str(echo.port)), Command(alice, "forward", "0", f"bob:{echo.port}") as forward:
        alice.run("ping", "bob", "--until-direct")
        bob.stop(signal.SIGSTOP)
        threading.Timer(2.5, bob.stop, [signal.SIGCONT]).start()  # longer than the timeout for an unreachable peer
        assert round_trip(forward.port(), b"x") == b"x", forward.output


def test_early_data_reaches_only_an_allowed_server(alice, bob):
    data = os.urandom(300_000)  # more than the early data

    def send_before_the_acceptance(port):
        bob.stop(signal.SIGSTOP)
        threading.Timer(0.3, bob.stop, [signal.SIGCONT]).start()
        connection = socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT)
        connection.sendall(data[:1000])
        return connection

    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        with Command(alice, "forward", "0", f"bob:{port}") as forward:
            with Command(bob, "serve", str(port), "--allow", "carol"), send_before_the_acceptance(forward.port()):
                assert forward.wait_for("does not allow this node"), forward.output
            assert not select.select([server], [], [], 0)[0]

            with Command(bob, "serve", str(port)):
                threading.Thread(target=lambda: EchoServer.echo(server.accept()[0]), daemon=True).start()
                assert exchange(send_before_the_acceptance(forward.port()), data[1000:]) == data


def test_bidirectional_transfer(alice, bob, echo):
    data = os.urandom(4 << 20)
    with Command(bob, "serve", str(echo.port)), Command(alice, "forward", "0", f"bob:{echo.port}") as forward:
        port = forward.port()
        received = round_trip(port, data)
        assert received == data, \
            f"the echo differs: {len(received)} {hashlib.sha256(received).hexdigest()} {forward.output}"
        bob.process.send_signal(signal.SIGSTOP)  # simulates a high RTT, so that all opens are pending at once
        connections = [socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT) for _ in range(100)]
        time.sleep(0.2)
        bob.process.send_signal(signal.SIGCONT)
        for connection in connections:  # opens have a deadline, so they complete before the load starts
            connection.sendall(b"x")
            assert connection.recv(1) == b"x", forward.output
        payloads = [bytes([n]) * 100_000 for n in range(100)]
        with concurrent.futures.ThreadPoolExecutor(100) as pool:
            intact = list(pool.map(exchange, connections, payloads)) == payloads
        assert intact, forward.output
        assert round_trip(port, data, pause=1.0) == data, "a slow reader receives everything"


def test_rejections_are_reported(alice, bob, echo):
    closed_port = free_port()
    with Command(alice, "forward", "0", f"bob:{echo.port}") as forward:
        assert is_rejected(forward.port())
        assert forward.wait_for("[E_NOT_SERVED]"), forward.output
        assert forward.wait_for("-> on bob: ginnel serve "), forward.output
        with Command(bob, "serve", str(echo.port), "--allow", "carol") as serve:
            assert is_rejected(forward.port())
            assert forward.wait_for("[E_REFUSED]"), forward.output
            assert serve.wait_for("rejected alice: not on the allow list"), serve.output
        with Command(bob, "serve", str(echo.port), "--allow", "alice"):
            assert round_trip(forward.port(), b"hello") == b"hello", f"`forward` survives rejections: {forward.output}"
    with Command(bob, "serve", str(closed_port)), Command(alice, "forward", "0", f"bob:{closed_port}") as forward:
        assert is_rejected(forward.port())
        for _ in range(40):
            assert is_rejected(forward.port())
        assert (forward.wait_for("nothing is listening on the target [E_REFUSED]")
                and not forward.wait_for("reset the stream", 0.1)), set(forward.output)
    with Command(bob, "serve", "2", "--to", "224.0.0.1:1") as serve, Command(alice, "forward", "0", "bob:2") as forward:
        assert is_rejected(forward.port())  # TCP cannot connect to a multicast address
        assert forward.wait_for("cannot reach") and serve.wait_for("unreachable"), f"{forward.output} {serve.output}"
    with Command(bob, "serve", "1", "--to", f"127.0.0.1:{echo.port}"), \
            Command(alice, "forward", "localhost:0", "bob:1") as forward:
        assert round_trip(forward.port(), b"x") == b"x", forward.output


def connect_until_refused(port, stack):
    """Returns the connections that reached an echo server."""
    out = []
    with contextlib.suppress(ConnectionError):
        while True:
            client = stack.enter_context(socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT))
            client.sendall(b"x")
            if not client.recv(1):
                break
            out.append(client)
    return out


def is_served(port):
    with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT) as client:
        client.sendall(b"y")
        return client.recv(1) == b"y"
    return False


@pytest.mark.parametrize("limited", ["forward", "serve"])
def test_connection_is_refused_at_the_limit(alice, bob, echo, limited):
    with (Command(bob, "serve", str(echo.port)) as serve, Command(alice, "forward", "0", f"bob:{echo.port}") as forward,
          contextlib.ExitStack() as stack):
        resource.prlimit((forward if limited == "forward" else serve).process.pid, resource.RLIMIT_NOFILE, (128, 128))
        clients = connect_until_refused(forward.port(), stack)
        assert 32 < len(clients) < 96 and forward.wait_for("connection limit"), forward.output
        for client in clients[-3:]:
            client.close()
        wait_for("closed connections make room", lambda: is_served(forward.port()))


@pytest.mark.slow
def test_vanished_clients_release_their_streams(alice, bob, echo):
    attach_filter, drop_all = 26, ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))
    with (Command(bob, "serve", str(echo.port)), Command(alice, "forward", "0", f"bob:{echo.port}") as forward,
          contextlib.ExitStack() as stack):
        resource.prlimit(forward.process.pid, resource.RLIMIT_NOFILE, (128, 128))
        for client in connect_until_refused(forward.port(), stack):
            client.setsockopt(socket.SOL_SOCKET, attach_filter, struct.pack("HP", 1, ctypes.addressof(drop_all)))
        deadline = time.monotonic() + 300
        while not is_served(forward.port()):
            assert time.monotonic() < deadline, forward.output
            time.sleep(1)


def test_a_connection_waits_for_descriptors(alice, bob, echo):
    with Command(bob, "serve", str(echo.port)), Command(alice, "forward", "0", f"bob:{echo.port}") as forward:
        round_trip(forward.port(), b"x")
        limit = resource.prlimit(forward.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(forward.process.pid, resource.RLIMIT_NOFILE, (5, limit[1]))
        with socket.create_connection(("127.0.0.1", forward.port()), timeout=TIMEOUT) as connection:
            warned = forward.wait_for("out of file descriptors")
            resource.prlimit(forward.process.pid, resource.RLIMIT_NOFILE, limit)
            connection.sendall(b"x")
            assert warned and connection.recv(1) == b"x", forward.output


# The reset takes 20 s to arrive, so this starts first and the other tests run in the meantime.
@pytest.fixture(scope="module", autouse=True)
def stall_early(request):
    if any("stalled_connection" in item.fixturenames for item in request.session.items):
        request.getfixturevalue("stalled_connection")


@pytest.fixture(scope="module")
def stalled_connection(api, alice, bob):
    """The server side of a connection whose client node filled all buffers and then restarted."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        with Command(bob, "serve", str(port)):
            with api.Node.attach(alice.dir) as client:
                stream = client.open_stream("bob", f"tcp:{port}")
                stream.timeout = 3
                with pytest.raises(api.GinnelError, match="the stream was reset"):
                    stream.write(bytes(64 << 20))
            alice.stop()
            alice.up(wait_online=True)
            alice.capture("wait", "--peer", "bob", "--timeout", "20")
            with listener.accept()[0] as connection:
                yield connection


def test_startup_errors(alice, echo):
    code, _, err = alice.capture("forward", str(echo.port), "bob:80")
    assert code == 1 and "[E_PORT_BUSY]" in err, err
    code, _, err = alice.capture("forward", "0", "nobody:80")
    assert code == 5 and "[E_UNKNOWN_PEER]" in err, err
    code, _, err = alice.capture("forward", "0", "bob")
    assert code == 2 and "[E_USAGE]" in err, err


def test_serve_restart(alice, bob, echo):
    with Command(alice, "forward", "0", f"bob:{echo.port}") as forward:
        with Command(bob, "serve", str(echo.port)) as serve:
            with socket.create_connection(("127.0.0.1", forward.port()), timeout=TIMEOUT) as connection:
                connection.sendall(b"x")
                connection.recv(1)
                serve.process.kill()
                try:
                    outcome = connection.recv(1) == b""
                except ConnectionResetError:
                    outcome = "reset"
            assert outcome == "reset", f"killing `serve` resets its connections: {outcome}"
            assert forward.wait_for("connection broken: "), forward.output
        with Command(bob, "serve", str(echo.port)):
            assert round_trip(forward.port(), b"y") == b"y", forward.output


def test_aborted_download_closes_server_connection(alice, bob):
    def send_forever(listener):
        with listener.accept()[0] as connection, contextlib.suppress(OSError):
            while True:
                connection.sendall(bytes(65536))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        server = threading.Thread(target=send_forever, args=(listener,), daemon=True)
        server.start()
        with Command(bob, "serve", str(port)), Command(alice, "forward", "0", f"bob:{port}") as forward:
            with socket.create_connection(("127.0.0.1", forward.port()), timeout=TIMEOUT) as connection:
                connection.shutdown(socket.SHUT_WR)
                for _ in range(20):  # gives the half-close time to reach the server
                    connection.recv(65536)
                    time.sleep(0.02)
                reset(connection)
            server.join(TIMEOUT)
            assert not server.is_alive()


def read_all(connection):
    """Returns the number of bytes received, and "end" or "reset"."""
    count = 0
    try:
        while result := connection.recv(65536):
            count += len(result)
    except ConnectionResetError:
        return count, "reset"
    return count, "end"


def reset(connection):
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


def is_reset(connection):
    errors = select.poll()
    errors.register(connection, select.POLLERR)
    return bool(errors.poll(TIMEOUT * 1000))


def test_resets_propagate(alice, bob):
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        port = listener.getsockname()[1]
        serve = stack.enter_context(Command(bob, "serve", str(port)))
        forward = stack.enter_context(Command(alice, "forward", "0", f"bob:{port}"))

        def connect():
            client = stack.enter_context(socket.create_connection(("127.0.0.1", forward.port()), timeout=TIMEOUT))
            server = stack.enter_context(listener.accept()[0])
            server.settimeout(TIMEOUT)
            server.sendall(b"x")
            client.recv(1)
            return client, server

        client, server = connect()
        bob.process.send_signal(signal.SIGSTOP)  # simulates a high RTT, so that the response is still in flight
        server.sendall(bytes(20_000))
        reset(server)
        time.sleep(0.2)
        bob.process.send_signal(signal.SIGCONT)
        result = read_all(client)
        assert result == (20_000, "reset"), f"data sent before a reset is delivered: {result}"

        client, server = connect()
        client.shutdown(socket.SHUT_WR)
        read_all(server)
        reset(client)
        assert is_reset(server), "a reset after a half-close reaches an idle server"

        client, server = connect()
        server.close()
        read_all(client)
        client.sendall(bytes(5000))
        assert is_reset(client), "writing to a closed server causes a reset"

        client, server = connect()
        serve.process.kill()
        result = read_all(server)
        assert result == (0, "reset"), f"killing `serve` resets the server's connection: {result}"


def test_serve_does_not_block_on_stderr(alice, bob, echo):
    reader, writer = os.pipe()
    with subprocess.Popen(bob.command("serve", str(echo.port), "--allow", "bob"), stderr=writer) as serve, \
            open(reader, "rb", 0) as output, open(writer, "wb", 0) as filler:
        try:
            assert any(b"exposing" in line for line in output)
            filler.write(bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
            with Command(alice, "forward", "0", f"bob:{echo.port}") as forward:
                assert is_rejected(forward.port())
                assert forward.wait_for("does not allow this node"), forward.output
        finally:
            serve.kill()


@pytest.mark.parametrize("size", [12_000, 250_000], ids=["in_kernel", "in_serve"])
def test_lingering_connections_count_toward_the_limit(alice, bob, size):
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 256)  # the sender's buffer stays small, too
        port = listener.getsockname()[1]
        serve = stack.enter_context(Command(bob, "serve", str(port)))
        resource.prlimit(serve.process.pid, resource.RLIMIT_NOFILE, (128, 128))
        forward = stack.enter_context(Command(alice, "forward", "0", f"bob:{port}"))
        with contextlib.suppress(ConnectionResetError):  # the rejection can arrive before connect() returns
            for count in range(400):
                with socket.create_connection(("127.0.0.1", forward.port()), timeout=TIMEOUT) as client:
                    if listener not in select.select([listener, client], [], [], TIMEOUT)[0]:
                        break
                    stack.enter_context(listener.accept()[0]).shutdown(socket.SHUT_WR)  # the server never reads
                    client.sendall(bytes(size))
        assert 32 < count < 96, f"a peer leaves only its share of connections in `serve`: {count} {forward.output}"


@pytest.mark.slow
def test_unaccepted_streams_count_toward_the_limit(api, alice, bob):
    with api.Node.attach(alice.dir) as client, api.Node.attach(bob.dir, external=True) as never_polled, \
            never_polled.on_stream("stuck", lambda stream: None):
        with pytest.raises(api.GinnelError) as refusal:
            for count in range(32_768):
                client.open_stream("bob", "stuck").reset()
        assert count > 256 and refusal.value.code == api.Code.REFUSED, \
            f"a peer cannot fill the daemon with streams that it has reset: {count} {refusal.value}"


def test_reset_reaches_a_server_that_does_not_read(stalled_connection):
    assert is_reset(stalled_connection)
