"""Received messages and the subscriptions that deliver them."""
from __future__ import annotations

import collections
import contextlib
import threading
import time
import traceback
import warnings
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

from . import _native
from ._call import (Code, Data, GinnelError, Handler, c_callback, c_string, check, copy_data, create_handle, decode,
                    reject_async, retired_callbacks, to_bytes)
from ._native import lib

if TYPE_CHECKING:
    from ._node import Node

# A message handler yields to the node's other handlers after this time.
TURN_SECONDS = 0.002
# Unread messages occupy the program's 64 MiB receive window, and the library may keep another 32 MiB.
BACKLOG_BYTES_MAX = 16 << 20


def message_fields(view: Any) -> tuple[str, str, str, bytes]:
    message = view[0]
    return decode(message.from_), decode(message.from_name), decode(message.channel), copy_data(message)


class Message:
    """A received message. It remains valid after the handler returns.

    - `from_id`, `from_name`: the sender's identity. `from_name` may be empty.
    - `channel`: the channel on which it arrived.
    - `data`: the payload as bytes.
    """

    __slots__ = ("from_id", "from_name", "channel", "data")

    def __init__(self, from_id: str, from_name: str, channel: str, data: bytes) -> None:
        self.from_id = from_id
        self.from_name = from_name
        self.channel = channel
        self.data = data

    def __repr__(self) -> str:
        data = repr(self.data[:64]) + ("..." if len(self.data) > 64 else "")
        sender = self.from_name or self.from_id
        return f"<{type(self).__name__} from={sender!r} channel={self.channel!r} data={data}>"

    @property
    def text(self) -> str:
        """`data` decoded as UTF-8, with invalid bytes replaced."""
        return self.data.decode("utf-8", "replace")


class Request(Message):
    """A `Message` that expects one reply, which may be sent after the handler returns.

    A request that is garbage-collected without a reply fails with `Code.REPLY_FAILED`.
    """

    __slots__ = ("_handle",)

    def __init__(self, view: Any, handle: int) -> None:
        super().__init__(*message_fields(view))
        self._handle = handle

    def reply(self, data: Data) -> None:
        """Sends the reply. After `Code.WOULD_BLOCK` or `Code.TOO_LARGE`, the request is still pending."""
        raw = to_bytes(data)
        check(lib.ginnel_reply, self._handle, raw, len(raw))

    def fail(self, code: Code | None = None) -> None:
        """Rejects the request.

        The requester receives `code` if it is `Code.DENIED` or `Code.NOT_SERVED`, and `Code.REPLY_FAILED` otherwise.
        """
        number = Code.REPLY_FAILED if code is None else code
        check(lib.ginnel_reject, self._handle, int(number))

    def __del__(self) -> None:
        if lib is not None:
            lib.ginnel_request_free(self._handle)


class ReplyQueue:
    """Holds returned replies until the send window has space. Used on the handler thread only.

    Blocking instead would let one slow requester stall all handlers. The limit on unanswered requests bounds
    the queue.
    """

    def __init__(self) -> None:
        self._waiting: list[tuple[Request, bytes]] = []
        self._writable: Subscription | None = None

    def send(self, node: Node, request: Request, data: bytes) -> None:
        if self._try_reply(request, data):
            return
        self._waiting.append((request, data))
        if not self._writable:
            self._writable = node.on_writable(self._retry)
            self._retry()  # the window may have opened before the subscription

    def _retry(self, *_: str) -> None:
        waiting, self._waiting = self._waiting, []
        for request, data in waiting:
            with contextlib.suppress(GinnelError):  # the node or daemon is gone, which fails the request
                if not self._try_reply(request, data):
                    self._waiting.append((request, data))

    @staticmethod
    def _try_reply(request: Request, data: bytes) -> bool:
        try:
            request.reply(data)
        except GinnelError as error:
            if error.code != Code.WOULD_BLOCK:
                raise
            return False
        return True


class Subscription:
    """A registered handler, active until it is canceled, its `with` block ends or the node closes.

    The node holds a reference to it, so you only need to store it in order to cancel it.
    """

    _count_missed = lib.ginnel_missed

    def __init__(self, node: Node, handle: int, function: object) -> None:
        self._node, self._callback = node, function
        self._handle: int | None = handle
        node._subscriptions.add(self)

    @property
    def missed(self) -> int:
        """The number of events dropped because the application fell behind."""
        return self._count_missed(self._handle) if self._handle else 0

    def cancel(self) -> None:
        """Unregisters the handler. May be called from the handler itself."""
        handle, self._handle = self._handle, None
        if handle:
            self._free(handle)
        # A handler may cancel its own subscription, so the callback must outlive this call.
        retired_callbacks.append(self._callback)
        self._node._subscriptions.discard(self)

    def _free(self, handle: int) -> None:
        lib.ginnel_unsubscribe(handle)

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, *_: object) -> None:
        self.cancel()


class Batch(NamedTuple):
    """Unread messages, with the C batch that acknowledges them, if any."""

    handle: Any
    messages: Iterator[Message]
    length: int
    data_bytes: int


def _window_cost(batches: list[Batch]) -> int:
    """The library charges up to 512 extra bytes per message, until the channel's 1 MiB window is full."""
    return sum(batch.data_bytes for batch in batches) + min(512 * sum(batch.length for batch in batches), 1 << 20)


class Backlog:
    """Keeps the messages that canceled subscriptions left unread, for the next subscription to each channel."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._channels: dict[str, list[Batch]] = {}
        self._size = 0
        self._unhandled = 0  # dropped by closing
        self._closed = False

    def put(self, channel: str, batches: list[Batch]) -> None:
        with self._lock:
            batches = self.take(channel) + batches
            size = _window_cost(batches)
            if not self._closed and self._size + size <= BACKLOG_BYTES_MAX:
                self._channels[channel] = batches
                self._size += size
                return
            if self._closed:
                self._unhandled += sum(batch.length for batch in batches)
        _fail(batches)
        if not self._closed:
            warnings.warn("E_LIMIT: canceled subscriptions have left 16 MiB of messages unread; dropping those on "
                          f"channel {channel}", RuntimeWarning)

    def take(self, channel: str) -> list[Batch]:
        with self._lock:
            batches = self._channels.pop(channel, [])
            self._size -= _window_cost(batches)
            return batches

    def close(self) -> None:
        with self._lock:
            self._closed = True
            for channel in list(self._channels):
                self.put(channel, [])  # now drops and counts them

    def warn_unhandled(self) -> None:
        with self._lock:
            count, self._unhandled = self._unhandled, 0
        if count:
            warnings.warn(f"the node was closed with {count} unhandled messages", RuntimeWarning)


def _fail(batches: list[Batch]) -> None:
    for batch in batches:
        lib.ginnel_batch_free(batch.handle, True)


class Inbox(Subscription):
    """Takes a channel's messages from the library in batches, since a C callback costs microseconds."""

    _count_missed = lib.ginnel_inbox_missed

    def __init__(self, node: Node, channel: str, ready: Callable[[], bool]) -> None:
        self._channel = channel
        self._batch: Any = None
        self.failed = False  # whether a message of the current batch could not be processed
        self.messages: Iterator[Message] = iter(())  # the rest of the current batch
        self._opened = threading.Event()  # `ready` may be called before the handle is returned
        callback = c_callback(_native.InboxFn, lambda: (self._opened.is_set() or self._opened.wait()) and ready())
        try:
            handle = create_handle(lib.ginnel_inbox_open, node._checked_handle(), c_string(channel), callback, None)
            self._inherited = collections.deque(node._backlog.take(channel))
            if self._inherited:
                lib.ginnel_inbox_wake(handle)
            super().__init__(node, handle, callback)
        finally:
            self._opened.set()

    def settle(self) -> None:
        """Acknowledges the current batch, or fails it."""
        batch, self._batch = self._batch, None
        if batch:
            lib.ginnel_batch_free(batch, self.failed)

    def advance(self) -> bool:
        """Settles the current batch and loads the next one. Returns False if there is none."""
        self.settle()
        self.failed = False
        if not (batch := self._take(self._handle)):
            return False
        self._batch, self.messages = batch.handle, batch.messages
        return True

    def _take(self, inbox: int | None) -> Batch | None:
        if self._inherited:
            return self._inherited.popleft()
        if not (handle := lib.ginnel_inbox_take(inbox)):
            return None
        batch = handle[0]
        sender, name, channel = decode(batch.from_), decode(batch.from_name), self._channel
        data, ends = copy_data(batch), batch.ends[:batch.count]
        messages = (Message(sender, name, channel, data[start:end]) for start, end in zip([0] + ends, ends))
        return Batch(handle, messages, len(ends), len(data))

    def _free(self, handle: int) -> None:
        lib.ginnel_inbox_stop(handle)
        unread = []
        if rest := list(self.messages):
            unread.append(Batch(None, iter(rest), len(rest), sum(len(message.data) for message in rest)))
        while batch := self._take(handle):
            unread.append(batch)
        lib.ginnel_inbox_free(handle)
        if not unread:
            return
        if any(isinstance(other, Inbox) and other._handle and other._channel == self._channel
               for other in list(self._node._subscriptions)):
            _fail(unread)  # delivering them later would duplicate or reorder messages
        else:
            self._node._backlog.put(self._channel, unread)


class MessageSubscription(Inbox):
    """Calls a handler for each message of an inbox, on the handler thread."""

    def __init__(self, node: Node, channel: str, handler: Handler[Message]) -> None:
        reject_async(handler)
        self._handler = handler
        super().__init__(node, channel, self._run_turn)

    def _run_turn(self) -> bool:
        """Returns True if messages may remain."""
        handler, clock = self._handler, time.monotonic
        deadline = clock() + TURN_SECONDS
        if not self._handle:
            return False
        while True:
            for message in self.messages:
                try:
                    if (result := handler(message)) is not None:
                        reject_async(result)
                except BaseException:
                    self.failed = True
                    traceback.print_exc()
                if not self._handle or clock() > deadline:
                    # Only a batch of one is acknowledged, so the others can be settled early.
                    self.settle()
                    return True
            if not self.advance():
                return False
