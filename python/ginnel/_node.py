"""The Node class."""
from __future__ import annotations

import atexit
import ctypes as c
import os
import socket
import threading
import warnings
import weakref
from collections.abc import Callable, Iterable
from typing import Any

from . import _native, _socket, _types
from ._admin import Admin
from ._call import (SLICE_SECONDS, ApplicationError, CFunction, Code, Data, GinnelError, GinnelTimeoutError, Handler,
                    Headers, LogHandler, StrPath, c_callback, c_string, check_in_slices, decode, get_string, log_callback,
                    milliseconds, new_struct, reject_async, retired_callbacks, to_bytes, to_string_array, with_headers)
from ._diagnostics import Diagnostics
from ._future import Future, ThreadFuture, blocking, to_none
from ._gossip import Gossip
from ._handle import NodeHandle, Subscription
from ._kv import Kv
from ._lock import Lock, lost_callback
from ._message import (ConcurrentSubscription, Inbox, Message, MessageSubscription, ReplyQueue, Request,
                       consumer, to_reply)
from ._native import lib
from ._outbox import Expired, Outbox, open_outbox, report_to
from ._metadata import Metadata
from ._socket import Connection, DialedSocket, Identity, ListeningSocket, SocketPath, checked_port
from ._stream import Stream
from ._types import AckResult, Master, Undelivered

_open_nodes: weakref.WeakSet[Node] = weakref.WeakSet()


@atexit.register
def _close_all() -> None:
    """Closes all nodes at interpreter exit, which stops their handlers and notifies their peers."""
    ThreadFuture.end_all()
    for node in list(_open_nodes):
        _warn_undelivered(node._close(None).result())
        node._mark_closed()  # in case another close() is still running


def _invalidate_after_fork() -> None:
    """Marks all nodes as closed in a forked child, which has neither their threads nor their sockets."""
    ThreadFuture.unfinished.clear()
    for node in list(_open_nodes):
        node._handle = node._allocation = None  # never freed: see ginnel_c.h
        for subscription in node._subscriptions:
            subscription._handle = None
        node._stopped = threading.Event()  # a parent thread may have held the old event's lock
        node._stopped.set()
        _open_nodes.discard(node)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_invalidate_after_fork)


class Node(NodeHandle):
    """A network node, either embedded in this process or provided by the local daemon.

    Create one with `create()`, `join()`, `open()` or `attach()`. Leaving a `with` block closes it.
    """

    def __init__(self, handle: int, external: bool, linger: float, log: object = None) -> None:
        super().__init__(handle, external)
        self._allocation: int | None = handle  # freed last, since other threads may be inside a call
        self._linger, self._log = linger, log
        self._replies = ReplyQueue()
        _open_nodes.add(self)

    @classmethod
    @blocking
    def join(cls, token: str | None = None, name: str | None = None, dir: StrPath | None = None,
             listen: str | None = None, timeout: float = 15, external: bool = False, *, hub: bool = False,
             public_address: str | None = None, control_socket: bool = False, log: LogHandler | None = None,
             receive_buffer_bytes: int = 0, linger: float = 10, via: str | Iterable[str] = ()) -> Future[Node]:
        """Starts and returns a node, first enrolling it if the state directory has no identity.

        The node connects in the background; see `wait_online()`. A canceled call can be repeated with the same token,
        unless that is ephemeral: the identity is then lost, and may have taken one of its uses.

        - `token`: a token from `Admin.invite()`; only needed to enroll.
        - `name`: the node name. Defaults to the host name.
        - `dir`: the state directory. Defaults to `$XDG_STATE_HOME/ginnel/NAME`.
        - `listen`: the `ADDR:PORT` to bind. Defaults to the port saved in the state directory.
        - `timeout`: the time limit for enrollment.
        - `external`: if true, no threads are started and the application calls `poll()`.
        - `hub`: enroll as a hub, with a token from `Admin.invite(hub=True, name=name)`.
        - `public_address`: the `HOST:PORT` at which others reach a new hub. Defaults to `listen`.
        - `control_socket`: serve `ginnel --dir DIR status`, `peers` and `hubs`.
        - `log`: a handler that takes a `logging` level and a line, such as `logging.getLogger().log`.
        - `receive_buffer_bytes`: the size of the UDP receive queue. Defaults to 8 MiB.
        - `linger`: how long `close()` waits for queued messages.
        - `via`: the `HOST:PORT` of one or more hubs at which to enroll, besides those in the token.
        """
        return cls._start(lib.ginnel_join, name, dir, listen, external, control_socket, log, receive_buffer_bytes,
                          linger, token=c_string(token), timeout_ms=max(1, milliseconds(timeout)), hub=hub,
                          public_address=c_string(public_address),
                          via=to_string_array([via] if isinstance(via, str) else via))

    @classmethod
    @blocking
    def create(cls, name: str | None = None, dir: StrPath | None = None, listen: str | None = None,
               external: bool = False, *, network: str | None = None, public_address: str | None = None,
               control_socket: bool = False, log: LogHandler | None = None, receive_buffer_bytes: int = 0,
               linger: float = 10) -> Future[Node]:
        """Like `join()`, but starts a hub, and creates `network` if the state directory has no identity."""
        return cls._start(lib.ginnel_create, name, dir, listen, external, control_socket, log, receive_buffer_bytes,
                          linger, network=c_string(network), public_address=c_string(public_address))

    @classmethod
    @blocking
    def open(cls, name: str | None = None, dir: StrPath | None = None, listen: str | None = None,
             external: bool = False, *, control_socket: bool = False, log: LogHandler | None = None,
             receive_buffer_bytes: int = 0, linger: float = 10) -> Future[Node]:
        """Like `join()`, but never enrolls: the state directory must already have an identity."""
        return cls._start(lib.ginnel_open, name, dir, listen, external, control_socket, log, receive_buffer_bytes,
                          linger)

    @classmethod
    @blocking
    def attach(cls, dir: StrPath | None = None, external: bool = False, *, timeout: float | None = 0,
               linger: float = 10) -> Future[Node]:
        """Connects to the local daemon and returns its node.

        `dir` is the daemon's state directory, with the same default as the CLI. Fails with
        `Code.NOT_RUNNING` if it has not started within `timeout` (None: no limit).
        """
        options = new_struct(_native.AttachOptions, dir=c_string(dir), loop=_loop(external),
                             timeout_ms=milliseconds(timeout), linger_ms=max(1, milliseconds(linger)))
        return cls._adopt(lib.ginnel_attach(options), external, linger)

    @classmethod
    def _start(cls, function: CFunction, name: str | None, dir: StrPath | None, listen: str | None, external: bool,
               control_socket: bool, log: LogHandler | None, receive_buffer_bytes: int, linger: float,
               **fields: object) -> Future[Node]:
        callback = log_callback(log)
        options = _native.Options(
            size=c.sizeof(_native.Options), name=c_string(name), dir=c_string(dir), listen=c_string(listen),
            loop=_loop(external), control_socket=control_socket, log=callback, receive_buffer_bytes=receive_buffer_bytes,
            linger_ms=max(1, milliseconds(linger)), **fields)
        return cls._adopt(function(options), external, linger, callback)

    @classmethod
    def _adopt(cls, call: int, external: bool, linger: float, log: object = None) -> Future[Node]:
        return ThreadFuture(call, lambda result: cls(result.node, external, linger, log), lambda node: node._close(0).result())

    @blocking
    def close(self, linger: float | None = None) -> Future[int]:
        """Closes the node, and returns 0. Fails with `Code.UNREACHABLE` if messages were not delivered.

        Their number is in the error's `undelivered`, and excludes those that `flush()` has reported. The node is closed
        either way. A `with` block that ends with another exception only issues a `RuntimeWarning`.

        Waits up to `linger` (default: as given to `join()`) for sent messages to be handled, for received ones,
        unanswered requests and accepted streams.
        Reports unconfirmed messages to `on_undelivered()`, and takes up to 3 seconds
        to notify the other nodes. Inside a handler, returns 0 immediately and closes in the background.

        Handlers get half of the time for the messages already received. The others go to the node's next
        subscriber or back to their senders, and a `RuntimeWarning` gives their number. Canceling the call, as
        Ctrl-C does, ends the linger time.
        """
        return self._close(linger, _check_delivered)

    def _close(self, linger: float | None, convert: Callable[[int], int] = int) -> Future[int]:
        """`convert` gets the number of undelivered messages."""
        handle = self._handle
        if not handle:
            return _nothing_undelivered()
        for subscription in list(self._subscriptions):
            if isinstance(subscription, Inbox) and not subscription.is_read_during_close:
                subscription.abandon()
            elif isinstance(subscription, ConcurrentSubscription):
                subscription.abort_own_delivery()
        if not lib.ginnel_in_callback(handle):
            return self._shut_down(handle, linger, convert)
        self._mark_closed(in_background=not self._external)
        if self._external:
            self._free()  # deferred by poll() until the handler returns
        else:
            threading.Thread(target=lambda: _warn_undelivered(self._shut_down(handle, linger, int).result()),
                             daemon=False).start()
        return _nothing_undelivered()

    def _shut_down(self, handle: int | None, linger: float | None, convert: Callable[[int], int]) -> Future[int]:
        def finish(result: Any) -> int:
            if result.error:
                return 0  # another call is closing the node, and still needs the handlers
            self._mark_closed()
            if result.unhandled:
                warnings.warn(f"the node was closed with {result.unhandled} unhandled messages", RuntimeWarning)
            return convert(result.count)

        linger = self._linger if linger is None else linger
        linger_ms = milliseconds(linger)
        call = lib.ginnel_shutdown(handle, new_struct(_native.ShutdownOptions, linger_ms=linger_ms, no_linger=linger_ms == 0))
        return _CloseFuture(call, finish, _warn_undelivered, tolerate=lambda _: True, linger=linger)

    def _mark_closed(self, in_background: bool = False) -> None:
        self._handle = None
        for subscription in list(self._subscriptions):
            if not (in_background and subscription._is_needed_by_close):
                subscription.cancel()
        self._stopped.set()

    def _free(self) -> None:
        allocation, self._allocation = self._allocation, None
        retired_callbacks.append(self._log)
        lib.ginnel_close(allocation)

    def __enter__(self) -> Node:
        return self

    def __exit__(self, exc_type: object = None, *_: object) -> None:
        if exc_type is None:
            self.close()
        else:
            _warn_undelivered(self._close(None).result())

    def __del__(self) -> None:
        if lib is not None and self._allocation:
            self._mark_closed()
            self._free()

    @property
    def id(self) -> str:
        """The node's Id, as a string."""
        return get_string(lib.ginnel_id, self._checked_handle())

    @property
    def name(self) -> str:
        """The node's name."""
        return get_string(lib.ginnel_name, self._checked_handle())

    @blocking
    def wait_online(self, timeout: float | None = None) -> Future[bool]:
        """Returns True once the node has registered with a hub.

        After `timeout`, raises a `GinnelTimeoutError` whose code is the reason, such as `Code.HUB_UNREACHABLE`.
        """

        def finish(result: Any) -> bool:
            if result.error:
                raise GinnelTimeoutError._from_c(result.error[0])
            return True

        return Future(lib.ginnel_wait_online(self._checked_handle(), milliseconds(timeout)), finish,
                      lambda error: error.code not in (Code.CLOSED, Code.CANCELLED))

    @blocking
    def wait_visible(self, timeout: float | None = None) -> Future[None]:
        """Waits until the other nodes know this node's subscriptions so far, or fails with `Code.TIMEOUT`.

        That includes those of `on_request()`, `on_stream()` and `listen()`. A `publish()` or a call to `"@any"` that
        another node starts afterward finds them, unless that node is offline or has not responded for 5 seconds.
        """
        return Future(lib.ginnel_wait_visible(self._checked_handle(), milliseconds(timeout)), to_none)

    def admin(self, passphrase: str | None = None) -> Admin:
        """Returns the `Admin` calls. `passphrase` decrypts this node's admin key, if that is encrypted."""
        return Admin(self, passphrase)

    def diagnostics(self) -> Diagnostics:
        """Returns the `Diagnostics` calls, for the status of peers, hubs and paths."""
        return Diagnostics(self)

    def gossip(self) -> Gossip:
        """Returns the `Gossip` calls, for the member list, member tags and queries."""
        return Gossip(self)

    def send(self, peer: str, channel: str, data: Data, timeout: float | None = 0, *,
             headers: Headers | None = None) -> None:
        """Queues a message of up to 16 MiB. Messages arrive reliably, in order per peer and channel.

        If the send window is full, waits up to `timeout` (None: no limit) and fails with `Code.TIMEOUT`. By
        default, fails at once with `Code.WOULD_BLOCK`; `on_writable()` signals when to retry. Later delivery
        failures are reported to `on_undelivered()` and `flush()`.
        """
        raw = data if type(data) is bytes else to_bytes(data)
        # A failed call has no effect, so the first attempt saves the cost of an error structure.
        if (headers or "\0" in peer or "\0" in channel
                or lib.ginnel_send(self._handle, peer.encode(), channel.encode(), raw, len(raw), None, None)):
            _send(lib.ginnel_send, timeout, headers, self._checked_handle(), c_string(peer), c_string(channel), raw, len(raw))

    def publish(self, channel: str, data: Data, timeout: float | None = 0, *, headers: Headers | None = None) -> None:
        """Like `send()`, to each subscriber.

        `on_undelivered()` and `flush()` report `Code.NO_SUBSCRIBER` if none is a consumer, `Code.DENIED` if the access
        rules exclude all of them, and `Code.HUB_UNREACHABLE` if the node cannot learn them within `network.retain`.
        """
        raw = data if type(data) is bytes else to_bytes(data)
        if headers or "\0" in channel or lib.ginnel_publish(self._handle, channel.encode(), raw, len(raw), None, None):
            _send(lib.ginnel_publish, timeout, headers, self._checked_handle(), c_string(channel), raw, len(raw))

    @blocking
    def flush(self, timeout: float | None = None) -> Future[None]:
        """Waits until the receiving applications have handled everything queued so far.

        Fails with `Code.TIMEOUT`, or with the error of a message that has failed since the previous flush.
        """
        return Future(lib.ginnel_flush(self._checked_handle(), milliseconds(timeout)), to_none)

    @blocking
    def send_datagram(self, peer: str, channel: str, data: Data) -> Future[None]:
        """Sends an unreliable datagram of up to `max_datagram(peer)` bytes, delivered at most once.

        May block for up to 3 s while the hubs look up an unknown peer.
        """
        raw = to_bytes(data)
        return Future(lib.ginnel_send_datagram(self._checked_handle(), c_string(peer), c_string(channel), raw, len(raw)),
                      to_none)

    def max_datagram(self, peer: str) -> int:
        """Returns the maximum datagram payload for `peer`, in bytes."""
        return lib.ginnel_max_datagram(self._checked_handle(), c_string(peer))

    @blocking
    def send_acked(self, peers: str | Iterable[str], channel: str, data: Data,
                   timeout: float | None = 10, *, headers: Headers | None = None) -> Future[AckResult]:
        """Sends a message to one or more peers, and waits for their handlers to process it.

        Returns the failures, so an empty list means success. The peer `"@any"` selects one subscriber,
        and `"@any:KEY=VALUE"` one with this ACL tag. The result's `reached` says which.
        """
        names = to_string_array([peers] if isinstance(peers, str) else peers)
        call = lib.ginnel_send_acked(self._checked_handle(), names, len(names) - 1, *_call_arguments(channel, data, timeout),
                                     with_headers(_native.SendAckedOptions, headers) if headers else None)
        return Future(call, _types.to_ack_result, tolerate=lambda _: True)

    @blocking
    def request(self, peer: str, channel: str, data: Data, timeout: float | None = 10, *,
                wait_for_responder: bool = False, headers: Headers | None = None) -> Future[Message]:
        """Sends a request and returns the reply, or fails with `Code.TIMEOUT`.

        The peer `"@any"` selects one responder, balancing the load, and `"@any:KEY=VALUE"` one with this ACL tag.
        If there is no responder, fails
        with `Code.NOT_SERVED` unless `wait_for_responder` is set. `Code.REFUSED` means that an overloaded
        responder did not run the request. Canceling the call reaches the handler; see `Request.canceled`.
        """
        options = None
        if headers or wait_for_responder:
            options = with_headers(_native.RequestOptions, headers, wait_for_responder=wait_for_responder)
        call = lib.ginnel_send_request(self._checked_handle(), c_string(peer), *_call_arguments(channel, data, timeout), options)
        return Future(call, to_reply)

    @blocking
    def open_stream(self, peer: str, channel: str, timeout: float | None = 10) -> Future[Stream]:
        """Opens a `Stream` and returns it once the remote application has accepted it. `peer` may be `"@any"`."""
        call = lib.ginnel_open_stream(self._checked_handle(), c_string(peer), c_string(channel), milliseconds(timeout))
        return Future(call, lambda result: Stream(result.stream))

    def listen(self, port: int) -> ListeningSocket:
        """Returns a listening Unix socket that accepts the peers' connections to `port`. Linux only.

        Its `accept()` reports the caller's overlay address, and returns a socket that is reset if it is truncated.
        Closing the node does not wake a thread in `accept()`; the socket's `shutdown()` does.
        """
        return _socket.listen(self, port)

    def listen_path(self, port: int) -> SocketPath:
        """Like `listen()`, for a server that creates its own socket at a path, as grpcio does."""
        return _socket.listen_path(self, port)

    def whois(self, connection: Connection) -> Identity:
        """Returns the `Identity` of the peer behind an accepted socket, given that or its remote address.

        Fails with `Code.UNKNOWN_PEER` if the connection is not from a peer, or if the socket was truncated. An address
        proves nothing by itself: do not pass one from another listener, or from a header such as X-Forwarded-For.
        """
        return _socket.node_whois(self, connection)

    @blocking
    def dial(self, peer: str, port: int, timeout: float | None = 10) -> Future[DialedSocket]:
        """Returns a TCP socket that is connected to a port on which `peer` listens. Linux only.

        With `"@any"`, listeners are tried until a server accepts. A truncated connection is reset.
        """
        call = lib.ginnel_dial(self._checked_handle(), c_string(peer), checked_port(port), milliseconds(timeout))
        return Future(call, _socket.to_dialed)

    def forward(self, peer: str, port: int, timeout: float | None = 10) -> SocketPath:
        """For clients that make their own connections: calls `dial()` for each one to the returned path.

        If that fails, the connection is closed and the reason is logged.
        """
        return _socket.forward(self, peer, port, timeout)

    def on_message(self, channel: str, handler: Handler[Message], *, concurrency: int = 1,
                   max_running_time: float | None = None) -> Subscription:
        """Calls `handler(Message)` for each message on `channel`. If it raises, the sender gets the error.

        Senders take turns. Messages that a canceled subscription has not seen go to the next one.

        With a `concurrency` above 1, up to that many calls run at once, each on a thread of its own, so they may finish
        in any order. Each message is acknowledged when its call returns. `close()` waits for them, but `cancel()` does not.
        The next subscriber gets the remaining messages only once they have returned, unless these are durable ones to `"@any"`.

        Outboxes send jobs where a call is free, and wait for as long as it runs. With a `max_running_time` in seconds, a
        durable message that takes longer counts as a failed delivery and is sent again. Its call is not interrupted.
        """
        open_inbox = consumer(concurrency, max_running_time)
        if concurrency == 1:
            return MessageSubscription(self, open_inbox, channel, handler)
        if self._external:
            raise ValueError("concurrent handlers need threads, which external=True rules out")
        return ConcurrentSubscription(self, open_inbox, channel, handler, concurrency)

    def observe(self, channel: str, handler: Handler[Message]) -> Subscription:
        """Like `on_message()`, but takes nothing from the handlers that consume the channel.

        An observer is never chosen by `"@any"`, and never confirms a message to its sender. It shares the handler thread,
        so a slow one delays the other handlers of its program.
        """
        return MessageSubscription(self, lib.ginnel_inbox_open_observer, channel, handler)

    def on_request(self, channel: str, handler: Callable[[Request], Data | None]) -> Subscription:
        """Calls `handler(Request)` for each request on `channel`.

        The handler either returns the reply data, or returns None and uses `Request.reply()` or
        `Request.fail()`. If it raises an exception, the request fails; see `ApplicationError`. A returned reply
        is queued while the send window is full.

        Under overload, requests that are unlikely to finish in time fail with `Code.REFUSED` without being run.
        """
        reject_async(handler)

        def dispatch(view: Any, handle: int) -> None:
            request = Request(view, handle)
            try:
                if (result := handler(request)) is not None:
                    reject_async(result)
                    self._replies.send(self.on_writable, request, to_bytes(result))
            except ApplicationError as error:
                request._fail_if_pending(error)
            except BaseException:
                request._fail_if_pending()
                raise

        function = c_callback(_native.RequestFn, dispatch)
        return self._subscribe(lib.ginnel_on_request, function, c_string(channel))

    def on_stream(self, channel: str, handler: Handler[Stream]) -> Subscription:
        """Calls `handler(Stream)` for each incoming stream on `channel`.

        A handler cannot wait for the stream, so pass it to another thread for blocking I/O, for example by
        using the `put` method of a `queue.Queue` as the handler.
        """
        function = c_callback(_native.StreamFn, handler, Stream)
        return self._subscribe(lib.ginnel_on_stream, function, c_string(channel))

    def on_undelivered(self, handler: Handler[Undelivered]) -> Subscription:
        """Calls `handler(Undelivered)` for each message that `send()` accepted but could not deliver."""
        function = c_callback(_native.UndeliveredFn, handler, _types.to_undelivered)
        subscription = self._subscribe(lib.ginnel_on_undelivered, function)
        subscription._is_needed_by_close = True
        return subscription

    def on_writable(self, handler: Callable[[str, str], object]) -> Subscription:
        """Calls `handler(peer_id, channel)` when a channel becomes writable after `Code.WOULD_BLOCK`."""
        reject_async(handler)
        function = c_callback(_native.WritableFn, lambda peer, channel: handler(peer.decode(), decode(channel)))
        return self._subscribe(lib.ginnel_on_writable, function)

    @blocking
    def open_outbox(self, path: StrPath | None = None, *, max_bytes: int | None = None,
                    on_expired: Handler[Expired] | None = None, max_deliveries: int | None = None) -> Future[Outbox]:
        """Opens or creates an `Outbox` for durable sends, and resumes the delivery of its messages.

        - `path`: the SQLite file. Defaults to `outbox.db` in `dir`. Attached and ephemeral nodes need a path.
        - `max_bytes`: the capacity. Defaults to 256 MiB.
        - `on_expired`: a handler for each `Expired` message, which may run before this call returns. The message
          is deleted once it has returned, and reported again if it raises. Without it, no message expires.
        - `max_deliveries`: the deliveries to a handler after which a message is a `DeadLetter`. Defaults to no limit,
          but 20 for `"@any"`.

        Starts a thread for disk I/O, even with `external=True`. Fails with `Code.ALREADY_RUNNING` if the file is
        open elsewhere, and with `Code.FILE` if it is corrupt.
        """
        return open_outbox(self, path, max_bytes, report_to(on_expired) if on_expired else None, max_deliveries)

    @blocking
    def master(self) -> Future[Master | None]:
        """Returns the current `Master`, or None if there is none."""
        return Future(lib.ginnel_get_master(self._checked_handle()), _types.to_current_master)

    def on_master(self, handler: Handler[Master | None]) -> Subscription:
        """Calls `handler` with the current `Master` or None, shortly after this call and on every
        change.
        """
        function = c_callback(_native.MasterFn, handler, _types.to_master)
        return self._subscribe(lib.ginnel_on_master, function)

    @blocking
    def lock(self, name: str, timeout: float | None = None, on_lost: Handler[GinnelError] | None = None) -> Future[Lock]:
        """Acquires the network-wide lock `name` and returns a `Lock`.

        Waits indefinitely by default. When `timeout` expires, fails with `Code.TIMEOUT`, or with
        `Code.NO_QUORUM` if there is no Master. If the lock is later lost, `on_lost(GinnelError)` is
        called as a handler at least 2 seconds before the lock is granted again, unless this process is
        stalled. With a `timeout` of 0, fails with `Code.WOULD_BLOCK` if the lock is held.
        """
        lost = lost_callback(on_lost)
        call = lib.ginnel_lock_acquire(self._checked_handle(), c_string(name), milliseconds(timeout),
                                       new_struct(_native.LockOptions, on_lost=lost))
        return Future(call, lambda result: Lock(result.lock, name, lost))

    @property
    def kv(self) -> Kv:
        """The linearizable and durable `Kv` store."""
        return Kv(self)

    @property
    def metadata(self) -> Metadata:
        """The eventually consistent `Metadata` store."""
        return Metadata(self, lambda: lib.ginnel_node_metadata(self._checked_handle()))

    def on_connection(self, handler: Handler[str]) -> Subscription:
        """Calls `handler(state)` with the current state of the connection to the network, and after each change.

        The state is `"online"` (registered with a hub, or a hub itself), `"offline"` (no hub is reachable, or an
        attached node has lost its daemon) or `"revoked"`.
        """
        function = c_callback(_native.ConnectionFn, handler, bytes.decode)
        return self._subscribe(lib.ginnel_on_connection, function)

    def run(self) -> None:
        """Blocks until `stop()`, `close()` or Ctrl-C. Inside a handler, returns immediately."""
        if lib.ginnel_in_callback(self._checked_handle()):
            return
        while not self._stopped.is_set():
            if self._external:
                self.poll(0.1)
            else:
                self._stopped.wait(SLICE_SECONDS)  # wakes up for signals

    def stop(self) -> None:
        """Makes current and future calls to `run()` return. The node stays open."""
        self._stopped.set()


def _nothing_undelivered() -> Future[int]:
    return Future(None, lambda _: 0, tolerate=lambda _: True)


def token_from_env() -> str:
    """Returns the value of `$GINNEL_TOKEN`, or an empty string."""
    return os.environ.get("GINNEL_TOKEN", "")


def version() -> str:
    """Returns the version of the loaded library, such as `"0.1.0"`."""
    return lib.ginnel_version().decode()


def _loop(external: bool) -> int:
    return _native.LOOP_EXTERNAL if external else _native.LOOP_MANAGED


class _CloseFuture(ThreadFuture[int]):
    def _discard(self, outcome: int | GinnelError) -> None:
        super()._discard(getattr(outcome, "undelivered", outcome))


def _check_delivered(count: int) -> int:
    if not count:
        return 0
    error = GinnelError(Code.UNREACHABLE, "E_UNREACHABLE", f"the node was closed with {count} undelivered messages",
                        "call flush() first to learn the cause, or send through an outbox")
    error.undelivered = count
    raise error


def _warn_undelivered(count: int) -> None:
    if count:
        warnings.warn(f"the node was closed with {count} undelivered messages", RuntimeWarning, stacklevel=3)


def _send(function: CFunction, timeout: float | None, headers: Headers | None, *arguments: object) -> None:
    def attempt(timeout_ms: int, error: object) -> int:
        return function(*arguments, with_headers(_native.SendOptions, headers, timeout_ms=timeout_ms), error)

    check_in_slices(timeout, attempt)


def _call_arguments(channel: str, data: Data, timeout: float | None) -> tuple[bytes | None, bytes, int, int]:
    raw = to_bytes(data)
    return c_string(channel), raw, len(raw), milliseconds(timeout)
