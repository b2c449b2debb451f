"""Ordinary sockets to and from peers."""
from __future__ import annotations

import ctypes as c
import errno
import os
import re
import socket
from collections.abc import Callable
from typing import Any, NamedTuple, Protocol, Union

from . import _native
from ._call import GinnelError, c_string, collect, create_handle, decode, from_string_array, milliseconds, new_struct
from ._handle import NodeHandle, Subscription
from ._native import lib


class _HasFileno(Protocol):
    def fileno(self) -> int: ...


Connection = Union[_HasFileno, int, str, bytes, tuple[str, int], None]
# The name of the Unix socket from which the node connects; see ginnel_listen.
_CONNECTOR_NAME = re.compile(r"(?:([0-9.]+)-)?([0-9]+)")


class Identity(NamedTuple):
    """Who a peer is, according to its certificate and the network's admins.

    - `id`: the peer's Id.
    - `name`: empty unless the access rules accept it as the peer's.
    - `tags`: a dict of its ACL tags, which it cannot set itself.
    - `owner`: empty if the node has none.
    """

    id: str
    name: str
    tags: dict[str, str]
    owner: str


class SocketPath(Subscription):
    """The file `path` of a Unix socket, in a directory that only this user can enter.

    Canceling it stops new connections and removes the file. Open connections continue.
    """

    def __init__(self, node: NodeHandle, handle: int, path: bytes) -> None:
        super().__init__(node, handle, None)
        self.path = os.fsdecode(path)


def _checks_end(name: str, size_of: Callable[[Any], int]) -> Any:
    """Overrides a method that receives. `size_of` extracts the number of bytes from its result."""
    receive = getattr(socket.socket, name)

    def checked(self: AcceptedSocket, *arguments: Any, **keywords: Any) -> Any:
        result = receive(self, *arguments, **keywords)
        if size_of(result) == 0 and self._is_truncated():
            raise ConnectionResetError(errno.ECONNRESET, os.strerror(errno.ECONNRESET))
        return result
    return checked


class AcceptedSocket(socket.socket):
    """A peer's connection, from `ListeningSocket.accept()`.

    Receiving raises `ConnectionResetError` at the end of a truncated connection. Its `family` is `AF_UNIX`, so TCP
    options do not apply.
    """

    _node: NodeHandle | None = None

    def getpeername(self) -> Any:
        """Returns the caller's overlay address, and a port that only tells connections apart."""
        path = super().getpeername()
        match = _CONNECTOR_NAME.fullmatch(os.path.basename(path))
        # The node may not know the caller's address.
        return (match[1], 1024 + int(match[2]) % (65536 - 1024)) if match and match[1] else path

    recv = _checks_end("recv", len)
    recv_into = _checks_end("recv_into", int)
    recvfrom = _checks_end("recvfrom", lambda result: len(result[0]))
    recvfrom_into = _checks_end("recvfrom_into", lambda result: result[0])
    if hasattr(socket.socket, "recvmsg"):  # not on Windows
        recvmsg = _checks_end("recvmsg", lambda result: len(result[0]))
        recvmsg_into = _checks_end("recvmsg_into", lambda result: result[0])

    def _is_truncated(self) -> bool:
        # A Unix socket cannot be reset, but the node forgets a connection that was truncated.
        try:
            if self._node and self._node._is_usable_here():
                node_whois(self._node, self)
            else:
                whois(self)
        except GinnelError:
            return True
        return False


class ListeningSocket(socket.socket):
    """The `socket.socket` that `Node.listen()` returns. Closing it also withdraws the port from the network."""

    _port: SocketPath | None = None
    _node: NodeHandle | None = None

    def accept(self) -> tuple[socket.socket, Any]:
        """Returns an `AcceptedSocket` and its `getpeername()`.

        If another program of this user has connected to the socket's file, it returns a plain Unix socket.
        """
        connection, path = super().accept()
        directory, name = os.path.split(os.fsdecode(path))
        if directory != os.path.dirname(connection.getsockname()) or not _CONNECTOR_NAME.fullmatch(name):
            return connection, path
        out = AcceptedSocket(fileno=connection.detach())
        out._node = self._node
        return out, out.getpeername()

    def close(self) -> None:
        """Closes the socket. Accepted connections continue."""
        if self._port:
            self._port.cancel()
        super().close()

    def __del__(self) -> None:
        if lib is not None and self.fileno() >= 0:  # a detached descriptor keeps the port
            self.close()


class DialedSocket(socket.socket):
    """The `socket.socket` that `Node.dial()` returns. `peer` is the Id of the node that was reached."""

    peer = ""


def to_dialed(result: Any) -> DialedSocket:
    out = DialedSocket(fileno=result.fd)
    out.peer = decode(result.text)
    return out


def listen_path(node: NodeHandle, port: int, fd: c.c_int | None = None) -> SocketPath:
    path = c.create_string_buffer(_native.SOCKET_PATH_SIZE)
    return SocketPath(node, create_handle(lib.ginnel_listen, node._checked_handle(), checked_port(port), fd, path),
                      path.value)


def listen(node: NodeHandle, port: int) -> ListeningSocket:
    fd = c.c_int()
    subscription = listen_path(node, port, fd)
    out = ListeningSocket(fileno=fd.value)
    out._port, out._node = subscription, node
    return out


def forward(node: NodeHandle, peer: str, port: int, timeout: float | None) -> SocketPath:
    path = c.create_string_buffer(_native.SOCKET_PATH_SIZE)
    options = new_struct(_native.ForwardOptions, timeout_ms=milliseconds(timeout) or 1)
    handle = create_handle(lib.ginnel_forward, node._checked_handle(), c_string(peer), checked_port(port), options, path)
    return SocketPath(node, handle, path.value)


def whois(connection: _HasFileno | int) -> Identity:
    """Like `Node.whois()` for an accepted socket, but needs no node, so it also works in a forked worker.

    It asks the node's process, which must belong to the same user, and fails with `Code.UNREACHABLE` if that
    does not answer. With `external=True`, the thread that polls must use `Node.whois()`.
    """
    fd = connection if isinstance(connection, int) else connection.fileno()
    return collect(_native.IdentityFn, _to_identity, lib.ginnel_whois, None, fd)[0]


def node_whois(node: NodeHandle, connection: Connection) -> Identity:
    if isinstance(connection, tuple):
        connection = connection[0]
    if isinstance(connection, (str, bytes)) or connection is None:
        address = os.fsencode(connection or "")
        # An abstract address starts with NUL, and is never one of the node's.
        function, argument = lib.ginnel_whois_address, b"" if 0 in address else address
        return node._collect(_native.IdentityFn, _to_identity, function, argument)[0]
    fd = connection if isinstance(connection, int) else connection.fileno()
    return node._collect(_native.IdentityFn, _to_identity, lib.ginnel_whois, fd)[0]


def checked_port(port: int) -> int:
    if not 0 < port < 1 << 16:  # ctypes would truncate it
        raise ValueError("a port must be from 1 to 65535")
    return port


def _to_identity(view: Any) -> Identity:
    peer = view[0]
    tags = from_string_array(peer.tags)
    return Identity(decode(peer.id), decode(peer.name), dict(zip(tags[::2], tags[1::2])), decode(peer.owner))
