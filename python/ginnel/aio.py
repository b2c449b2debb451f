"""The asyncio interface, `ginnel.aio`.

    from ginnel import aio

    async with await aio.Node.join(token, "alice") as node:
        reply = await node.request("bob", "upper", "hello")
        async for message in node.messages("chat"):
            print(message.text)

**Threads.** An object belongs to the event loop that created it, and is not thread-safe. Its handlers run on that
loop, so they must not block. The protocol runs on a thread of its own, so a busy loop delays your handlers, but does
not cost the node its connections or locks.

**Errors.** A call that fails raises `ginnel.GinnelError`, whose `code` says why. For `Code.TIMEOUT`, that is also a
`TimeoutError`. Handlers may be plain or `async def` functions, and their exceptions go to the loop's exception handler.

**Timeouts** are in seconds, and None means no limit. Limit a call that has no `timeout` with `asyncio.timeout()`.

**Cancellation.** Canceling a task cancels the call that it awaits, and frees what the call holds. It cannot recall
what has been sent: a message may still be handled, and a write may still be applied. Starting a node, opening an
outbox and closing a node each use a temporary thread, so canceling them waits until that has undone its work.
"""
from __future__ import annotations

import asyncio
import inspect
import socket
import weakref
from collections.abc import Awaitable, Callable, MutableSet
from typing import Any, Generic, ParamSpec

from . import _admin, _diagnostics, _gossip, _metadata, _node, _outbox, _stream
from ._aio_bridge import (ConcurrentReceiver, EventReceiver, InboxReceiver, MessageReceiver, Receiver, RequestReceiver,
                          SendQueues, StreamReceiver, awaitable, completion, is_own_cancellation, report, resolve,
                          run_request_handler, thread_completion, threadsafe, when_ready)
from ._aio_kv import Kv, KvWatch
from ._call import Code, Data, GinnelError, Handler, Headers, StrPath, reject_async, to_bytes
from ._future import Future, start, to_none
from ._handle import Subscription
from ._lock import Lock
from ._message import Message, Request, consumer
from ._metadata import Value
from ._native import lib
from ._socket import DialedSocket, Connection, Identity, ListeningSocket, SocketPath
from ._stream import CHUNK_BYTES
from ._types import Master, Member, Peer, Undelivered

__all__ = ["Node", "Receiver", "Stream", "Outbox", "Kv", "KvWatch", "Metadata", "Admin", "Diagnostics", "Gossip"]

_P = ParamSpec("_P")


class _Factory(Generic[_P]):
    """Makes a factory of the blocking Node awaitable, keeping its signature."""

    def __init__(self, factory: Callable[_P, _node.Node]) -> None:
        self._factory = factory
        self.__doc__, self.__signature__ = factory.__doc__, inspect.signature(factory)

    async def __call__(self, *arguments: _P.args, **options: _P.kwargs) -> Node:
        call = start(self._factory, *arguments, **options)
        return Node(await thread_completion(call, lambda late: thread_completion(start(late.close, 0), to_none)))


class Node:
    """A network node for asyncio. Leaving an `async with` block closes it.

    Create one with `await Node.create()`, `join()`, `open()` or `attach()`, which take the arguments of
    `ginnel.Node` except `external`. The attributes are `id`, `name`, `kv` and `metadata`.

    These coroutines have the arguments and errors of the `ginnel.Node` methods with the same names:

    - `wait_online` returns once the node has registered with a hub.
    - `wait_visible` returns once the other nodes know this node's subscriptions.
    - `request` returns the reply as a `Message`. If it is canceled, the responder's handler is told.
    - `send_acked` returns the list of the recipients that failed, which is empty on success.
    - `send_datagram` returns once the datagram is queued.
    - `master` returns the current `Master`, or None.
    """

    create = _Factory(_node.Node.create)
    join = _Factory(_node.Node.join)
    open = _Factory(_node.Node.open)
    attach = _Factory(_node.Node.attach)

    wait_online = awaitable(_node.Node.wait_online)
    wait_visible = awaitable(_node.Node.wait_visible)
    request = awaitable(_node.Node.request)
    send_acked = awaitable(_node.Node.send_acked)
    send_datagram = awaitable(_node.Node.send_datagram)
    master = awaitable(_node.Node.master)

    def __init__(self, node: _node.Node) -> None:
        if node.fileno() >= 0:
            raise ValueError("ginnel.aio does not support external=True")
        self._node = self._raw = node
        self._receivers: MutableSet[Receiver[Any]] = weakref.WeakSet()
        self._flush_failures: list[GinnelError] = []  # of canceled calls
        self._served: dict[object, Stream] = {}  # by the task of on_stream()
        self._streams: weakref.WeakSet[Stream] = weakref.WeakSet()
        self._expiry_runners: weakref.WeakSet[_ExpiryRunner] = weakref.WeakSet()
        self._writable = asyncio.Event()
        self._sends = SendQueues(self._writable)
        node.on_writable(threadsafe(lambda *_: self._writable.set()))
        self.id, self.name = node.id, node.name
        self.kv = Kv(node, self._receivers)
        self.metadata = Metadata(node, self._receivers)

    async def close(self, linger: float | None = None) -> int:
        """Closes the node, and returns 0. Like `ginnel.Node.close()`, it fails if messages were not delivered.

        First drains the node for up to `linger` seconds (default: as given to `join()`). Sent messages are delivered,
        while handlers, and `async for` loops in other tasks, go on with what has arrived. Handlers that are still running
        after three quarters of that time are canceled, which leaves the rest for telling their senders.

        Draining also waits for accepted streams, so first close those that the calling task holds. Canceling this call
        ends the draining, and the node still closes. Afterward, every `Receiver` has ended and every `Stream` is reset.
        """
        return _node._check_delivered(await self._close(linger))

    async def _close(self, linger: float | None = None) -> int:
        linger = self._node._linger if linger is None else linger
        inboxes = [receiver for receiver in self._receivers if isinstance(receiver, InboxReceiver)]
        for receiver in list(self._receivers):
            if isinstance(receiver, (InboxReceiver, StreamReceiver)):
                receiver.prepare_close()
        if stream := self._served.get(asyncio.current_task()):  # closing cannot wait for the handler that calls it
            stream._raw._release()
        # The rest of the time is for telling the senders what was not handled.
        timers = [asyncio.get_running_loop().call_later(linger * 3 / 4, inbox.interrupt)
                  for inbox in inboxes if not inbox._canceled]
        try:
            undelivered = await thread_completion(self._node._close(linger), _node._warn_undelivered)
            failures, self._flush_failures = self._flush_failures, []
            return undelivered + len(failures)
        finally:
            for timer in timers:
                timer.cancel()
            self._writable.set()
            for receiver in list(self._receivers):
                receiver.cancel()
            for runner in list(self._expiry_runners):
                runner.cancel()
            for stream in list(self._streams):
                stream.reset()

    async def __aenter__(self) -> Node:
        return self

    async def __aexit__(self, exc_type: object = None, *_: object) -> None:
        (_node._warn_undelivered if exc_type else _node._check_delivered)(await self._close())

    async def send(self, peer: str, channel: str, data: Data, *, headers: Headers | None = None) -> None:
        """Queues a message of up to 16 MiB, waiting while the send window is full. A canceled call may have queued it.

        Returning does not mean that the message has arrived: `flush()` and `undelivered()` report later failures.
        Concurrent calls with the same `peer` and `channel` arguments keep the order in which they started.
        """
        await self._sends.submit((peer, channel), lambda: self._node.send(peer, channel, data, headers=headers))

    async def publish(self, channel: str, data: Data, *, headers: Headers | None = None) -> None:
        """Queues a message for every current subscriber of `channel`. Waiting and cancellation are as for `send()`.

        It succeeds even if nobody subscribes. `flush()` and `undelivered()` then report `Code.NO_SUBSCRIBER`, or
        `Code.DENIED` if the access rules exclude every subscriber.
        """
        await self._sends.submit(channel, lambda: self._node.publish(channel, data, headers=headers))

    async def open_stream(self, peer: str, channel: str, timeout: float | None = 10) -> Stream:
        """Opens a `Stream` to the program that listens on `channel` at `peer`, which may be `"@any"`.

        Returns once that program has accepted it, and waits for at most `timeout`. Cancellation withdraws the attempt,
        and resets a stream that was opened at the same moment.
        """
        return self._adopt(await completion(start(self._node.open_stream, peer, channel, timeout), _stream.Stream.reset))

    def listen(self, port: int) -> ListeningSocket:
        """Returns a listening Unix socket that accepts the peers' connections to `port`. Linux only.

        Pass it as `sock` to `asyncio.start_server()` or `loop.create_server()`. Closing it withdraws the port from the
        network. Connections have the caller's overlay address and are reset if truncated, except under uvloop.
        """
        return self._node.listen(port)

    def listen_path(self, port: int) -> SocketPath:
        """Like `listen()`, for a server that creates its own Unix socket, as grpcio does.

        The server must listen at the result's `path`. The result's `cancel()` stops new connections.
        """
        return self._node.listen_path(port)

    def whois(self, connection: Connection) -> Identity:
        """Returns the verified `Identity` of the peer behind an accepted socket, given that socket or its remote address.

        An asyncio transport or `StreamWriter` has the socket as `get_extra_info("socket")`. Fails with
        `Code.UNKNOWN_PEER` if the connection is not from a peer, or if the socket was truncated. An address proves nothing
        by itself: do not pass one from another listener, or from a header such as X-Forwarded-For.
        """
        return self._node.whois(connection)

    async def dial(self, peer: str, port: int, timeout: float | None = 10) -> DialedSocket:
        """Returns a non-blocking TCP socket that is connected to `port` on `peer`, or raises the reason. Linux only.

        Pass it as `sock` to `asyncio.open_connection()` or `loop.create_connection()`. With `"@any"`, listeners are tried
        until one accepts, and the socket's `peer` is its Id. Cancellation closes a connection that was made at the same
        moment.
        """
        out = await completion(start(self._node.dial, peer, port, timeout), socket.socket.close)
        out.setblocking(False)
        return out

    def forward(self, peer: str, port: int, timeout: float | None = 10) -> SocketPath:
        """Creates a Unix socket whose connections go to `port` on `peer`, for clients such as aiohttp's `UnixConnector`.

        Give the client the result's `path`. Nothing is dialed until it connects, and `timeout` applies to each connection.
        If one fails, the client sees only an end of file, and the reason goes to the node's log.
        """
        return self._node.forward(peer, port, timeout)

    async def open_outbox(self, path: StrPath | None = None, *, max_bytes: int | None = None,
                          on_expired: Handler[_outbox.Expired] | None = None,
                          max_deliveries: int | None = None) -> Outbox:
        """Opens or creates an `Outbox` for durable sends, and resumes the delivery of its messages.

        - `path`: the SQLite file. Defaults to `outbox.db` in the state directory. Attached and ephemeral nodes need a path.
        - `max_bytes`: the capacity. Defaults to 256 MiB.
        - `on_expired`: a handler for each `Expired` message. It runs in a task of its own, for one message at a time, and
          only after this call has returned. The message is deleted once the handler has returned, and reported again if
          it raises. Without a handler, no message expires.
        - `max_deliveries`: the deliveries to a handler after which a message is a `DeadLetter`. Defaults to no limit,
          but 20 for `"@any"`.

        Fails with `Code.ALREADY_RUNNING` if the file is open elsewhere, and with `Code.FILE` if it is corrupt. A canceled
        call ends only once it has released the file.
        """
        runner = _ExpiryRunner()
        add = threadsafe(runner.add) if on_expired else None
        raw = await thread_completion(_outbox.open_outbox(self._node, path, max_bytes, add, max_deliveries),
                                      lambda late: completion(start(late.close)))
        if on_expired:
            self._expiry_runners.add(runner)
            runner.start(on_expired)
        return Outbox(raw, runner)

    async def lock(self, name: str, timeout: float | None = None, on_lost: Handler[GinnelError] | None = None) -> Lock:
        """Acquires the network-wide lock `name` and returns a `Lock`, as in `with await node.lock(name) as lock`.

        After `timeout`, fails with `Code.TIMEOUT`, or with `Code.NO_QUORUM` if there is no Master. With a timeout of 0,
        fails with `Code.WOULD_BLOCK` if the lock is held. Cancellation withdraws the request, and releases a lock that
        was granted at the same moment.

        Losing the lock does not cancel your task. Instead, `Lock.held` becomes false, and `on_lost(GinnelError)` is
        called on the event loop. It must be a plain function, and can cancel the task.
        """
        reject_async(on_lost)
        lost = threadsafe(on_lost) if on_lost else None
        return await completion(start(self._node.lock, name, timeout, lost), Lock.release)

    def messages(self, channel: str) -> Receiver[Message]:
        """Subscribes to `channel`, and returns a `Receiver` that yields each `Message`.

        A message is confirmed to its sender when the next one is requested, so after the loop body has finished.
        Leaving the loop with an exception, `break` or `return` fails an acknowledged message; to stop after it, call
        `Receiver.cancel()` instead. With `anext()`, ending the `with` block without an exception confirms it too.
        If the task is canceled first, the sender is told that the outcome is unknown, also for the messages that were
        sent in one batch with it. Other unseen messages go to the next subscriber.
        """
        return MessageReceiver(self._receivers, self._node, channel, consumer())

    def observed(self, channel: str) -> Receiver[Message]:
        """Like `messages()`, but takes nothing from the programs that consume the channel.

        An observer is never chosen by `"@any"`, and never confirms a message to its sender.
        """
        return MessageReceiver(self._receivers, self._node, channel, lib.ginnel_inbox_open_observer)

    def requests(self, channel: str) -> Receiver[Request]:
        """Subscribes to `channel`, and returns a `Receiver` that yields each `Request`.

        Answer each with `Request.reply()` or `Request.fail()`, at once or later. One that is dropped unanswered fails with
        `Code.REPLY_FAILED`. Unlike `on_request()`, this leaves it to you to check `Request.canceled`, and to retry a reply
        that fails with `Code.WOULD_BLOCK`.
        """
        return RequestReceiver(self._receivers, self._node, channel)

    def streams(self, channel: str) -> Receiver[Stream]:
        """Listens on `channel`, and returns a `Receiver` that yields each incoming `Stream`. You must close those."""
        return StreamReceiver(self._receivers, lambda add: self._node.on_stream(channel, add), convert=self._adopt)

    def on_message(self, channel: str, handler: Handler[Message], *, concurrency: int = 1,
                   max_running_time: float | None = None) -> Receiver[Message]:
        """Runs `handler` for up to `concurrency` messages at a time. Each is acknowledged once its handler has succeeded.

        Returns a `Receiver`, whose `cancel()` unsubscribes; do not iterate over it. If the handler raises, an acknowledged
        send fails, and a durable message is sent again. So is a durable message that takes longer than
        `max_running_time`, although its handler is not canceled. With a `concurrency` above 1, messages finish in any order.

        If `close()` or `Receiver.cancel()` cancels the handler, the sender is told that the outcome is unknown, as it is
        for the later messages of the same batch.
        """
        open_inbox = consumer(concurrency, max_running_time)
        if concurrency > 1:
            concurrent = ConcurrentReceiver(self._receivers, self._node, channel, open_inbox)
            concurrent._spawn(concurrent.run(handler, asyncio.Semaphore(concurrency)))
            return concurrent
        receiver = MessageReceiver(self._receivers, self._node, channel, open_inbox)
        receiver._spawn(receiver.run(handler))
        return receiver

    def observe(self, channel: str, handler: Handler[Message]) -> Receiver[Message]:
        """Runs `handler` for each message that `observed()` would yield, one at a time, until the result is canceled."""
        receiver = MessageReceiver(self._receivers, self._node, channel, lib.ginnel_inbox_open_observer)
        receiver._spawn(receiver.run(handler))
        return receiver

    def on_request(self, channel: str,
                   handler: Callable[[Request], Awaitable[Data | None] | Data | None]) -> Receiver[Request]:
        """Runs `handler` in a new task for each request, until the returned `Receiver` is canceled.

        The handler returns the reply's data, or returns None and uses `Request.reply()` or `Request.fail()`. If it raises,
        the requester gets `Code.REPLY_FAILED`, with the code and text of a `ginnel.ApplicationError` if it was one.

        A handler that has not replied is canceled when its request is (see `Request.canceled`); use `asyncio.shield()` for
        work that must finish. If deadlines keep passing, fewer handlers run at once and the excess requests are refused.
        """

        async def respond(request: Request) -> None:
            reply: Any = await resolve(handler(request))
            if reply is not None:
                await when_ready(self._writable, lambda: request.reply(reply))

        receiver = RequestReceiver(self._receivers, self._node, channel)
        receiver._spawn(receiver.run(respond))
        return receiver

    def on_stream(self, channel: str, handler: Callable[[Stream], Awaitable[object]]) -> Receiver[Stream]:
        """Runs `handler` in a new task for each stream, and then closes the stream, or resets it on failure."""

        async def serve(stream: Stream) -> None:
            self._served[asyncio.current_task()] = stream
            try:
                async with stream:
                    await handler(stream)
            except Exception as error:
                report(error)
            finally:
                del self._served[asyncio.current_task()]

        return self.streams(channel)._serve(serve)

    def undelivered(self) -> Receiver[Undelivered]:
        """Yields an `Undelivered` for each message that `send()` or `publish()` accepted but could not deliver."""
        return EventReceiver(self._receivers, self._node.on_undelivered)

    def watch_connection(self) -> Receiver[str]:
        """Yields the state of this node's connection to the network, and then each change.

        The state is `"online"` (registered with a hub, or a hub itself), `"offline"` (no hub is reachable, or an attached
        node has lost its daemon) or `"revoked"`.
        """
        return EventReceiver(self._receivers, self._node.on_connection)

    def watch_master(self) -> Receiver[Master | None]:
        """Yields the current `Master` or None, and then each change. A slow reader gets only the latest one."""
        return EventReceiver(self._receivers, self._node.on_master, lambda _: "master")

    def admin(self, passphrase: str | None = None) -> Admin:
        """Returns the `Admin` calls. `passphrase` decrypts this node's admin key, if that is encrypted."""
        return Admin(self._node.admin(passphrase))

    def diagnostics(self) -> Diagnostics:
        """Returns the `Diagnostics` calls, for the status of peers, hubs and paths."""
        return Diagnostics(self._node.diagnostics(), self._receivers)

    def gossip(self) -> Gossip:
        """Returns the `Gossip` calls, for the member list, member tags and queries."""
        return Gossip(self._node.gossip(), self._receivers)

    async def flush(self, timeout: float | None = None) -> None:
        """Waits until the receiving applications have handled everything queued so far.

        Fails with `Code.TIMEOUT`, or with the error of a message that has failed since the previous flush. Cancellation
        hides no such error: the next `flush()` raises it, or `close()` counts it.
        """

        def keep_failure(error: GinnelError | None) -> None:
            if error and error.code not in (Code.CANCELLED, Code.TIMEOUT, Code.CLOSED):
                self._flush_failures.append(error)

        await completion(start(self._node.flush, timeout), discard=keep_failure)
        if self._flush_failures:
            raise self._flush_failures.pop(0)

    def max_datagram(self, peer: str) -> int:
        """Returns the largest payload that `send_datagram()` accepts for `peer`, in bytes."""
        return self._node.max_datagram(peer)

    def _adopt(self, raw: _stream.Stream) -> Stream:
        stream = Stream(raw)
        self._streams.add(stream)
        return stream


class Admin:
    """Administers tokens, nodes and the policy, with a coroutine for each method of `ginnel.Admin`.

    Changes fail with `Code.DENIED` unless this node has an admin key. On a peer, they wait until a hub has stored
    them. A canceled change may still take effect.
    """

    invite = awaitable(_admin.Admin.invite)
    cancel_invite = awaitable(_admin.Admin.cancel_invite)
    revoke = awaitable(_admin.Admin.revoke)
    tag = awaitable(_admin.Admin.tag)
    rename = awaitable(_admin.Admin.rename)
    policy = awaitable(_admin.Admin.policy)
    diff_policy = awaitable(_admin.Admin.diff_policy)
    apply_policy = awaitable(_admin.Admin.apply_policy)
    confirm_policy = awaitable(_admin.Admin.confirm_policy)
    rollback_policy = awaitable(_admin.Admin.rollback_policy)

    def __init__(self, raw: _admin.Admin) -> None:
        self._raw = raw

    async def add_key(self, root_key_file: StrPath, *, name: str | None = None, root_passphrase: str | None = None,
                      passphrase: str | None = None) -> None:
        """Generates an admin key on this node, and appoints it with the root key in `root_key_file`.

        `root_passphrase` decrypts the root key, and `passphrase` encrypts the new key. Decryption is slow, so it runs in
        the event loop's default executor. A canceled call may still appoint the key.
        """

        def begin() -> Future[None]:
            return start(self._raw.add_key, root_key_file, name=name, root_passphrase=root_passphrase, passphrase=passphrase)

        await completion(await asyncio.to_thread(begin))


class Diagnostics:
    """The status of peers, hubs and paths.

    The coroutines `peers`, `hubs`, `why`, `endpoints`, `subscribers` and `responders` have the arguments and results
    of those of `ginnel.Diagnostics`. They only read, so canceling them has no effect on the node.
    """

    peers = awaitable(_diagnostics.Diagnostics.peers)
    hubs = awaitable(_diagnostics.Diagnostics.hubs)
    why = awaitable(_diagnostics.Diagnostics.why)
    endpoints = awaitable(_diagnostics.Diagnostics.endpoints)
    subscribers = awaitable(_diagnostics.Diagnostics.subscribers)
    responders = awaitable(_diagnostics.Diagnostics.responders)

    def __init__(self, raw: _diagnostics.Diagnostics, receivers: MutableSet[Receiver[Any]]) -> None:
        self._raw, self._receivers = raw, receivers

    def watch_paths(self) -> Receiver[Peer]:
        """Yields a `Peer` whenever the path to it changes. A slow reader gets only the latest state of each peer."""
        return EventReceiver(self._receivers, self._raw.on_path, lambda peer: peer.name)


class Gossip:
    """The network's member list, member tags and queries.

    The coroutines `members`, `change_tags` and `query` have the arguments and results of those of `ginnel.Gossip`.
    A canceled change may still take effect, and a canceled query may still reach its handlers.
    """

    members = awaitable(_gossip.Gossip.members)
    change_tags = awaitable(_gossip.Gossip.change_tags)
    query = awaitable(_gossip.Gossip.query)

    def __init__(self, raw: _gossip.Gossip, receivers: MutableSet[Receiver[Any]]) -> None:
        self._raw, self._receivers = raw, receivers

    def watch_members(self) -> Receiver[Member]:
        """Yields a `Member` when it joins, changes, becomes suspect, fails or leaves.

        A slow reader gets only the latest state of each member.
        """
        return EventReceiver(self._receivers, self._raw.on_member, lambda member: member.name)

    def queries(self, name: str) -> Receiver[Request]:
        """Yields each gossip query with this name, as a `Request`.

        Answer with `Request.reply()`, which fails with `Code.TIMEOUT` once the query has ended.
        """

        def subscribe(add: Any) -> Subscription:
            return self._raw.on_query(name, add)

        return EventReceiver(self._receivers, subscribe)

    def on_query(self, name: str,
                 handler: Callable[[Request], Awaitable[Data | None] | Data | None]) -> Receiver[Request]:
        """Runs `handler` in a new task for each query with this name, until the returned `Receiver` is canceled.

        The handler returns a response of up to about 900 bytes, or None to send nothing. It is canceled if it has not
        responded by the query's deadline. Queries have no negative response, so the sender does not learn of a failure.
        """

        async def respond(query: Request) -> None:
            response: Any = await resolve(handler(query))
            if response is not None:
                query.reply(response)

        return self.queries(name)._serve(lambda query: run_request_handler(respond, query))


class Stream:
    """A byte stream for one reading and one writing task, with the attributes `peer` and `channel`.

    `async for` yields lines. Leaving an `async with` block closes the stream, or resets it after an exception.
    A canceled read consumes nothing.
    """

    def __init__(self, raw: _stream.Stream) -> None:
        self._raw, self._buffer = raw, bytearray()
        self._readable, self._writable = asyncio.Event(), asyncio.Event()
        self.peer, self.channel = raw.peer, raw.channel
        raw.timeout = 0
        raw.on_readable(threadsafe(self._readable.set))
        raw.on_writable(threadsafe(self._writable.set))

    async def read(self, size: int = -1) -> bytes:
        """Returns up to `size` bytes, or by default all until the peer finishes. Returns `b""` at the end."""
        while (size < 0 or size and not self._buffer) and await self._fill():
            pass
        return self._take(size if size >= 0 else len(self._buffer))

    async def readexactly(self, size: int) -> bytes:
        """Returns `size` bytes, or raises `asyncio.IncompleteReadError`."""
        while len(self._buffer) < size:
            if not await self._fill():
                raise asyncio.IncompleteReadError(self._take(size), size)
        return self._take(size)

    async def readline(self, limit: int = 1 << 20) -> bytes:
        """Returns the next line, including its newline. Fails with `Code.TOO_LARGE` after `limit` bytes."""
        while (end := self._buffer.find(b"\n", 0, limit)) < 0:
            if len(self._buffer) >= limit:
                raise GinnelError(Code.TOO_LARGE, "E_TOO_LARGE", f"the line exceeds {limit} bytes", "")
            if not await self._fill():
                return self._take(limit)
        return self._take(end + 1)

    async def write(self, data: Data) -> None:
        """Writes all of `data`, waiting while the send window is full.

        Cancellation resets the stream, and later calls fail with `Code.CLOSED`.
        """
        rest = memoryview(to_bytes(data))
        try:
            with self._raw._writing():
                while rest:
                    rest = rest[await when_ready(self._writable, lambda: self._raw.write_some(rest[:CHUNK_BYTES])):]
        except asyncio.CancelledError:
            self._wake()
            raise

    def finish(self) -> None:
        """Half-closes the stream: the peer reads what has been written, and then the end. Reading remains possible.

        If a `write()` is still waiting, its data would be cut short, so this resets the stream and fails with `Code.CLOSED`.
        """
        try:
            self._raw.finish()
        finally:
            self._wake()

    def reset(self) -> None:
        """Aborts both directions, and discards data that is in transit. Tasks that wait in this stream get an error."""
        self._raw.reset()
        self._wake()

    async def close(self, timeout: float | None = 10) -> None:
        """Half-closes the stream, waits for the peer to finish too, and releases the stream.

        Fails with `Code.TIMEOUT` if the peer does not finish in time. Written data is still delivered after that, or after
        cancellation, and `Node.flush()` reports its loss. Data that is left to read is discarded with a `RuntimeWarning`.
        """
        try:
            if not self._raw.closed:
                self.finish()
                if await asyncio.wait_for(self.read(1), timeout):
                    _stream.warn_unread(self.channel)
        except TimeoutError:
            raise _stream.close_timeout_error() from None
        finally:
            self._raw._release()
            self._wake()

    async def __aenter__(self) -> Stream:
        return self

    async def __aexit__(self, exc_type: object, *_: object) -> None:
        if exc_type is None:
            await self.close()
        else:
            self.reset()

    def __aiter__(self) -> Stream:
        return self

    async def __anext__(self) -> bytes:
        if line := await self.readline():
            return line
        raise StopAsyncIteration

    def _wake(self) -> None:
        """Lets waiting tasks notice that the stream has ended locally."""
        self._readable.set()
        self._writable.set()

    async def _fill(self) -> bool:
        chunk = await when_ready(self._readable, lambda: self._raw.read(CHUNK_BYTES))
        self._buffer += chunk or b""
        return bool(chunk)

    def _take(self, size: int) -> bytes:
        data = bytes(self._buffer[:size])
        del self._buffer[:size]
        return data


class _ExpiryRunner:
    """Runs an outbox's expiry handler. The library bounds the number of unfinished reports."""

    def __init__(self) -> None:
        self._reports: asyncio.Queue[_outbox.ExpiryReport] = asyncio.Queue()
        self._task: asyncio.Task[None] | None = None
        self.add = self._reports.put_nowait

    def start(self, handler: Handler[_outbox.Expired]) -> None:
        self._task = asyncio.create_task(self._run(handler))

    def cancel(self) -> None:
        task, self._task = self._task, None
        if task and task is not asyncio.current_task():
            task.cancel()

    async def _run(self, handler: Handler[_outbox.Expired]) -> None:
        while self._task:
            pending = await self._reports.get()
            try:
                with pending as expired:
                    await resolve(handler(expired))
            except (Exception, asyncio.CancelledError) as error:
                if is_own_cancellation(error):
                    raise
                report(error)


class Outbox:
    """A persistent queue of outgoing messages, each of which is delivered at least once.

    These coroutines have the arguments and errors of the `ginnel.Outbox` methods with the same names:

    - `send` returns the message's id once the message is on disk.
    - `flush` returns once every message has been acknowledged, has expired or is a dead letter.
    - `dead_letters` lists the dead letters. `retry_dead_letter` and `remove_dead_letter` return how many had the id.

    A canceled `send` still stores its message. If concurrent calls hold over 16 MiB, a further one blocks the event loop
    for one commit. Leaving an `async with` block closes the outbox.
    """

    send = awaitable(_outbox.Outbox.send)
    flush = awaitable(_outbox.Outbox.flush)
    dead_letters = awaitable(_outbox.Outbox.dead_letters)
    retry_dead_letter = awaitable(_outbox.Outbox.retry_dead_letter)
    remove_dead_letter = awaitable(_outbox.Outbox.remove_dead_letter)

    def __init__(self, raw: _outbox.Outbox, runner: _ExpiryRunner) -> None:
        self._raw, self._runner = raw, runner

    @property
    def pending(self) -> int:
        """The number of stored messages, without the dead letters."""
        return self._raw.pending

    @property
    def oldest_age(self) -> float:
        """The seconds for which the oldest pending message has been stored, or 0."""
        return self._raw.oldest_age

    @property
    def last_error(self) -> GinnelError | None:
        """The latest failure to deliver a message, unless the outbox has been empty since."""
        return self._raw.last_error

    async def close(self) -> None:
        """Commits pending sends and releases the file. Delivery resumes when it is opened again.

        A running `on_expired` handler is canceled, and its message stays stored.
        """
        self._runner.cancel()
        await completion(start(self._raw.close))

    async def __aenter__(self) -> Outbox:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Metadata:
    """The eventually consistent store, of which every node has a replica.

    The coroutines `wait_synced`, `put`, `delete`, `get`, `keys`, `publish` and `read` have the arguments and results of
    those of `ginnel.Metadata`. A peer's replica starts empty, so await `wait_synced` first. A canceled write may take effect.
    """

    wait_synced = awaitable(_metadata.Metadata.wait_synced)
    put = awaitable(_metadata.Metadata.put)
    delete = awaitable(_metadata.Metadata.delete)
    get = awaitable(_metadata.Metadata.get)
    keys = awaitable(_metadata.Metadata.keys)
    publish = awaitable(_metadata.Metadata.publish)
    read = awaitable(_metadata.Metadata.read)

    def __init__(self, node: _node.Node, receivers: MutableSet[Receiver[Any]]) -> None:
        self._raw, self._receivers = node.metadata, receivers

    def watch(self, prefix: str = "") -> Receiver[Value]:
        """Yields a `Value` for each key that starts with `prefix`, and then for each change, including deletions.

        A slow reader gets only the latest state of each key.
        """
        return EventReceiver(self._receivers, lambda add: self._raw.watch(prefix, add), lambda value: value.key)

    def watch_published(self) -> Receiver[Value]:
        """Like `watch()`, for the one value that has no key, which `publish` sets."""
        return EventReceiver(self._receivers, self._raw.watch_published, lambda value: value.key)
