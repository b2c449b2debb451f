"""Received messages and the subscriptions that deliver them."""
from __future__ import annotations

import contextlib
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from . import _native
from ._call import (Code, Data, GinnelError, Handler, c_callback, c_string, check, copy_data, create_handle, decode,
                    reject_async, retired_callbacks, to_bytes)
from ._native import lib

if TYPE_CHECKING:
    from ._node import Node

# A message handler yields to the node's other handlers after this time.
TURN_SECONDS = 0.002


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

        The requester receives `Code.DENIED` if that is `code`, and `Code.REPLY_FAILED` otherwise.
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

    _free, _count_missed = lib.ginnel_unsubscribe, lib.ginnel_missed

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

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, *_: object) -> None:
        self.cancel()


class Inbox(Subscription):
    """Takes a channel's messages from the library in batches, since a C callback costs microseconds."""

    _free, _count_missed = lib.ginnel_inbox_free, lib.ginnel_inbox_missed

    def __init__(self, node: Node, channel: str, ready: Callable[[], bool]) -> None:
        self._channel = channel
        self._batch: Any = None
        self.failed = False  # whether a message of the current batch could not be processed
        self.messages: Iterator[Message] = iter(())  # the rest of the current batch
        self._opened = threading.Event()  # `ready` may be called before the handle is returned
        callback = c_callback(_native.InboxFn, lambda: (self._opened.is_set() or self._opened.wait()) and ready())
        try:
            handle = create_handle(lib.ginnel_inbox_open, node._checked_handle(), c_string(channel), callback, None)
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
        self._batch, self.failed = lib.ginnel_inbox_take(self._handle), False
        if not self._batch:
            return False
        batch = self._batch[0]
        sender, name, channel = decode(batch.from_), decode(batch.from_name), self._channel
        data, ends = copy_data(batch), batch.ends[:batch.count]
        self.messages = (Message(sender, name, channel, data[start:end]) for start, end in zip([0] + ends, ends))
        return True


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
        while self._handle:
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
        self.failed = True  # canceled before the handler saw this batch
        self.settle()
        return False
