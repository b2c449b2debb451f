"""Traffic to published ports."""
import contextlib
import os
import socket
import socketserver
import subprocess
import threading

from support.upgrade.network import RECOVERY_SECONDS
from support.upgrade.workloads import Activity, Repeater, Workload

SETTING_PORT, COMMAND_PORT, FORWARDED_PORT = 8080, 8081, 8082
KEEPALIVE_SECONDS = CONNECT_SECONDS = 5


class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            while data := self.request.recv(1 << 16):
                self.request.sendall(data)


class Client:
    """Has data echoed over one connection for as long as that lasts, or over a new one each time."""

    def __init__(self, node, address, keeps_connection, exit_stack):
        self.node, self.address, self.keeps_connection = node, address, keeps_connection
        self.connection, self.echoes, self.breaks = None, 0, []
        exit_stack.callback(self._disconnect)
        self.repeater = Repeater(exit_stack, 0.4, self._step)

    def _step(self):
        is_established = bool(self.connection)
        try:
            if not is_established:
                self.connection = self.node.ns.socket(kind=socket.SOCK_STREAM)
                self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"cubic")
                # When a daemon stops, no reset reaches the plain TCP clients of its published ports. One whose request
                # has been acknowledged sends nothing more, so without keepalives it would wait forever.
                self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                for option in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL):
                    self.connection.setsockopt(socket.IPPROTO_TCP, option, KEEPALIVE_SECONDS)
                # While the client's daemon is down, a new connection takes the default route and its address, and never completes.
                self.connection.settimeout(CONNECT_SECONDS)
                self.connection.connect(self.address)
                self.connection.settimeout(RECOVERY_SECONDS)
            self._echo(os.urandom(2000))
            if self.keeps_connection:
                return
        except OSError as error:
            if is_established:
                self.breaks.append(error)
        self._disconnect()

    def _echo(self, data):
        self.connection.sendall(data)
        while data:
            if not (received := self.connection.recv(len(data))):
                raise ConnectionError("end of file")
            assert data.startswith(received), f"corrupt data from {self.address}"
            data = data[len(received):]
        self.echoes += 1

    def _disconnect(self):
        if self.connection:
            self.connection.close()
        self.connection = None


class PublishedPorts(Workload):
    """The server publishes one port with `ports.serve`, and one with `ginnel serve`, which must outlast its daemon.

    One node reaches both with plain TCP, and another through `ports.forward`. A connection may end only if a daemon
    that terminates it restarts: the server's or the forwarder's, but not the plain caller's.
    """

    def __init__(self, server, caller, forwarder, exit_stack):
        for port in (SETTING_PORT, COMMAND_PORT):
            with server.ns.entered():
                echo = exit_stack.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", port), Echo))
            echo.daemon_threads = True
            threading.Thread(target=echo.serve_forever, daemon=True).start()
            exit_stack.callback(echo.shutdown)
        for node, *setting in ((server, "ports.serve", str(SETTING_PORT)),
                               (forwarder, "ports.forward", f"127.0.0.1:{FORWARDED_PORT} to {server.name}:{SETTING_PORT}")):
            node.cli("config", "set", *setting)
            node.cli("config", "reload")
        with open(f"{server.dir}-serve.log", "wb") as log:
            self.command = server.start("serve", str(COMMAND_PORT), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        exit_stack.callback(self.command.kill)
        self.terminators = {server.name, forwarder.name}
        self.clients = {
            Activity(f"{age} connection to {name}", (node.name, server.name)): Client(node, address, age == "open", exit_stack)
            for name, node, address in (("ports.serve", caller, (server.addresses[0], SETTING_PORT)),
                                        ("ginnel serve", caller, (server.addresses[0], COMMAND_PORT)),
                                        ("ports.forward", forwarder, ("127.0.0.1", FORWARDED_PORT)))
            for age in ("open", "new")}

    @contextlib.contextmanager
    def during(self, step):
        yield
        for activity, client in self.clients.items():
            while client.breaks:
                error = client.breaks.pop()
                assert step.restarted in self.terminators & set(activity.nodes) and not isinstance(error, TimeoutError), \
                    f"{activity} ended with {error!r} in: {step.description}"
                step.incidents.append(f"{activity} ended: {error}")

    def progress(self):
        assert self.command.poll() is None, "ginnel serve has exited"
        for client in self.clients.values():
            client.repeater.check()
        return {activity: client.echoes for activity, client in self.clients.items()}

    def finish(self):
        for activity, client in self.clients.items():
            client.repeater.stop()
            assert not client.breaks, activity
