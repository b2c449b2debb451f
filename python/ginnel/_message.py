"""Received messages and the subscriptions that deliver them."""
from __future__ import annotations

import contextlib
import ctypes
import threading
import time
import traceback
import weakref
from collections.abc import Callable, Iterator
from typing import Any

from . import _native
from ._call import (ApplicationError, CFunction, Code, Data, GinnelError, Handler, Headers, c_callback, c_string, check,
                    copy_data, create_handle, decode, from_header_array, milliseconds, reject_async, to_bytes,
                    wait_in_slices, with_headers)
from ._handle import NodeHandle, Subscription
from ._native import lib

# A message handler yields to other senders and handlers after this time.
TURN_SECONDS = 0.002


class Message:
    """A received message. It remains valid after the handler returns.

    - `from_id`, `from_name`: the sender's identity. `from_name` may be empty.
    - `channel`: the channel on which it arrived.
    - `data`: the payload as bytes.
    - `headers`: a dict of the sender's headers, which may be empty.
    - `id`: the id of a durable message, which is the same in every redelivery. Empty for other messages.
    - `delivery_count`: how often a handler has been given this durable message, including this time and those
      that crashed their program. 1 for other messages.
    """

    __slots__ = ("from_id", "from_name", "channel", "data", "id", "_headers", "_rejection")  # the last two may be unset
    delivery_count = 1

    def __init__(self, from_id: str, from_name: str, channel: str, data: bytes, id: str = "") -> None:
        self.from_id = from_id
        self.from_name = from_name
        self.channel = channel
        self.data = data
        self.id = id

    def __repr__(self) -> str:
        data = repr(self.data[:64]) + ("..." if len(self.data) > 64 else "")
        sender = self.from_name or self.from_id
        return f"<{type(self).__name__} from={sender!r} channel={self.channel!r} data={data}>"

    def _load(self, view: Any) -> Message:
        """Instead of __init__()."""
        message = view[0]
        Message.__init__(self, decode(message.from_), decode(message.from_name), decode(message.channel), copy_data(message))
        if message.headers[0]:
            self._headers = from_header_array(message.headers)
        return self

    @property
    def headers(self) -> dict[str, str]:
        """The headers by name. An OpenTelemetry propagator can `extract` from it."""
        if not hasattr(self, "_headers"):
            self._headers = {}
        return self._headers

    @property
    def text(self) -> str:
        """`data` decoded as UTF-8, with invalid bytes replaced."""
        return self.data.decode("utf-8", "replace")

    def reject(self, reason: str = "") -> None:
        """Refuses the message when its handler ends. Its sender gets `reason`, and a durable one is a dead letter."""
        self._rejection = reason


def to_reply(result: Any) -> Message:
    return Message.__new__(Message)._load(result.reply)


class DurableMessage(Message):
    """A separate class, so that ordinary messages stay cheap to create."""


class Request(Message):
    """A `Message` that expects one reply, which may be sent after the handler returns.

    A request that is garbage-collected without a reply fails with `Code.REPLY_FAILED`.
    """

    __slots__ = ("_handle", "_is_answered", "_cancel_handlers", "__weakref__")

    def __init__(self, view: Any, handle: int) -> None:
        self._load(view)
        self._handle = handle
        self._is_answered = False
        self._cancel_handlers: list[Callable[[], object]] = []

    def remaining(self) -> float:
        """Returns the seconds left to reply before the requester's timeout, or 0. Use it for nested requests."""
        return lib.ginnel_request_remaining_ms(self._handle) / 1000

    @property
    def canceled(self) -> bool:
        """True if the requester has stopped waiting before the request was answered.

        It has canceled the call, timed out, closed or is known to be gone. A handler can poll this, and then return None.
        """
        return bool(lib.ginnel_request_is_canceled(self._handle))

    def wait_canceled(self, timeout: float | None = None) -> bool:
        """Blocks until the request is canceled or answered, or `timeout` has passed. Returns `canceled`."""
        wait_in_slices(timeout, lambda ms: lib.ginnel_request_wait_canceled(self._handle, ms) or self._is_answered)
        return self.canceled

    def on_cancel(self, handler: Callable[[], object]) -> None:
        """Calls `handler()` once when `canceled` becomes true, or soon if it already is.

        It runs on the handler thread, so it cannot interrupt a running handler. It suits a request that is answered
        after its handler has returned.
        """
        reject_async(handler)
        self._cancel_handlers.append(handler)
        _watched[self._handle] = self
        lib.ginnel_request_on_cancel(self._handle, _notify_canceled, self._handle)

    def reply(self, data: Data, *, headers: Headers | None = None) -> None:
        """Sends the reply. The request is still pending after `Code.WOULD_BLOCK`, `TOO_LARGE`, `USAGE` or `VERSION`."""
        raw = to_bytes(data)
        check(lib.ginnel_reply, self._handle, raw, len(raw), with_headers(_native.ReplyOptions, headers) if headers else None)
        self._is_answered = True

    def fail(self, reason: Code | ApplicationError = Code.REPLY_FAILED) -> None:
        """Rejects the request.

        The requester receives `Code.DENIED`, `Code.NOT_SERVED` and `Code.REFUSED` (overloaded) as they are, and
        `Code.REPLY_FAILED` otherwise. Use `NOT_SERVED` and `REFUSED` only if the request may be sent again.
        """
        if isinstance(reason, ApplicationError):
            check(lib.ginnel_fail, self._handle, reason.code, reason.text.replace("\0", "").encode(errors="replace"))
        else:
            check(lib.ginnel_reject, self._handle, int(Code(reason)))
        self._is_answered = True

    def reject(self, reason: str = "") -> None:
        """Not for requests; see `fail()`."""
        raise ValueError("use fail() to reject a request")

    def _fail_if_pending(self, reason: Code | ApplicationError = Code.REPLY_FAILED) -> None:
        with contextlib.suppress(GinnelError):
            self.fail(reason)

    def __del__(self) -> None:
        if lib is not None:
            lib.ginnel_request_free(self._handle)


def _run_cancel_handlers(handle: int) -> None:
    request = _watched.get(handle)
    while request and request._cancel_handlers:
        try:
            request._cancel_handlers.pop(0)()
        except Exception:
            traceback.print_exc()


# The requests with cancellation handlers. One C callback serves them all, since creating one is slow.
_watched: weakref.WeakValueDictionary[int, Request] = weakref.WeakValueDictionary()
_notify_canceled = c_callback(_native.ReadyFn, _run_cancel_handlers, with_user=True)


class ReplyQueue:
    """Holds returned replies until the send window has space. Used on the handler thread only.

    Blocking instead would let one slow requester stall all handlers. The limit on unanswered requests bounds
    the queue.
    """

    def __init__(self) -> None:
        self._waiting: list[tuple[Request, bytes]] = []
        self._writable: Subscription | None = None

    def send(self, on_writable: Callable[[Callable[..., None]], Subscription], request: Request, data: bytes) -> None:
        if self._try_reply(request, data):
            return
        self._waiting.append((request, data))
        if not self._writable:
            self._writable = on_writable(self._retry)
            self._writable._is_needed_by_close = True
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


def _to_reason(cause: str | BaseException | None) -> bytes | None:
    if isinstance(cause, BaseException):
        cause = "".join(traceback.format_exception_only(type(cause), cause)).strip()
    return cause.replace("\0", "").encode(errors="replace") if cause else None


class Delivery:
    """A message that is acknowledged when its `with` block ends. If that is interrupted, the outcome is unknown."""

    def __init__(self, message: Message, handle: int) -> None:
        self._message = message
        self._handle: int | None = handle

    def __enter__(self) -> Message:
        return self._message

    def __exit__(self, exc_type: type[BaseException] | None, error: BaseException | None = None, *_: object) -> None:
        if hasattr(self._message, "_rejection"):
            lib.ginnel_delivery_fail(self._handle, True, _to_reason(self._message._rejection))
        elif exc_type is None:
            lib.ginnel_delivery_complete(self._handle)
        elif issubclass(exc_type, Exception):
            lib.ginnel_delivery_fail(self._handle, False, _to_reason(error))
        else:
            lib.ginnel_delivery_abort(self._handle)
        handle, self._handle = self._handle, None
        lib.ginnel_delivery_free(handle)

    def abort(self) -> None:
        if lib is not None:
            self.__exit__(BaseException)

    __del__ = abort


def _set_headers(message: Message, headers: dict[str, str]) -> Message:
    message._headers = headers
    return message


def consumer(concurrency: int = 1, max_running_time: float | None = None) -> CFunction:
    """Returns the function that opens an inbox of messages with these options."""
    if concurrency < 1:
        raise ValueError("concurrency must be at least 1")
    if max_running_time is not None and not max_running_time > 0:
        raise ValueError("max_running_time must be positive")
    options = _native.SubscribeOptions(ctypes.sizeof(_native.SubscribeOptions), min(concurrency, 2**32 - 1),
                                       0 if max_running_time is None else max(milliseconds(max_running_time), 1))
    return lambda node, channel, ready, user, error: lib.ginnel_inbox_open(node, channel, ready, user, options, error)


class Inbox(Subscription):
    """Leaves messages or requests in the library, which schedules, sheds and returns them, until they are read.

    Messages are taken in batches, since a C call costs microseconds.
    """

    _count_missed = lib.ginnel_inbox_missed
    _allocation: int | None = None  # outlives cancel(), since the current batch is settled later

    def __init__(self, node: NodeHandle, open_inbox: CFunction, channel: str, ready: Callable[[], bool]) -> None:
        self._count = 0  # of the current batch; 0 once it is settled
        self._unseen: Iterator[int] = iter(())  # the end offsets of `messages`
        self.messages: Iterator[Message] = iter(())  # the rest of the current batch
        self.current: Message | None = None  # the last one that was read from `messages`
        self._wants_ack = False
        self.aborted = False  # whether its processing was interrupted, so that the outcome is unknown
        self.is_read_during_close = False
        self.owner: object = None  # kept alive by the node
        opened = threading.Event()  # `ready` may be called before the handle is returned
        callback = c_callback(_native.InboxFn, lambda: (opened.is_set() or opened.wait()) and ready())
        try:
            self._allocation = create_handle(open_inbox, node._checked_handle(), c_string(channel), callback, None)
            super().__init__(node, self._allocation, callback)
        finally:
            opened.set()

    def take_request(self) -> Request | None:
        handle = lib.ginnel_inbox_take_request(self._handle)
        return Request(lib.ginnel_request_message(handle), handle) if handle else None

    def take_batch(self) -> bool:
        """Loads `messages`, after the previous batch has been settled. Returns False if there are none."""
        if not (view := lib.ginnel_inbox_take(self._handle)):
            return False
        batch = view[0]
        sender, name, channel, id = decode(batch.from_), decode(batch.from_name), decode(batch.channel), decode(batch.id)
        data, ends = copy_data(batch), batch.ends[:batch.count]
        self._unseen, self._count, self._wants_ack, self.aborted = iter(ends), len(ends), batch.wants_ack, False
        single = (DurableMessage if id else Message)(sender, name, channel, data, id) if len(ends) == 1 else None
        if isinstance(single, DurableMessage):
            single.delivery_count = batch.delivery_count
        self.messages = (single or Message(sender, name, channel, data[start:end])
                         for start, end in zip([0] + ends, self._unseen))
        if batch.headers:
            self.messages = map(_set_headers, self.messages, [from_header_array(item) for item in batch.headers[:len(ends)]])
        return True

    def take_delivery(self) -> Delivery | None:
        """Takes one message, which does not hold back the following ones."""
        if not self.take_batch():
            return None
        self._count = 0
        return Delivery(next(self.messages), lib.ginnel_inbox_defer(self._allocation))

    @property
    def is_rejected(self) -> bool:
        """If so, settle() must precede the next message."""
        return hasattr(self.current, "_rejection")

    def settle(self, error: BaseException | None = None, *, failed: bool = False) -> None:
        """Confirms what has been read from `messages`, and puts the rest back. A failure applies to `current`."""
        count, self._count = self._count, 0
        message, self.current = self.current, None
        if count:
            rejection = getattr(message, "_rejection", None)
            outcome = _native.INBOX_ABORTED if self.aborted else failed or error is not None
            if rejection is not None:
                outcome = _native.INBOX_REJECTED
            lib.ginnel_inbox_settle_with_reason(self._allocation, count - len(list(self._unseen)), outcome,
                                                _to_reason(rejection or error))

    def fail(self) -> None:
        """Like settle(), when the reader has left. That is how a loop ends, so only an acknowledged message fails."""
        self.settle(failed=self._wants_ack)

    def abandon(self) -> None:
        self.cancel()
        self.fail()

    def _free(self, handle: int) -> None:
        lib.ginnel_inbox_stop(handle)

    def __del__(self) -> None:
        if lib is not None and self._allocation:
            lib.ginnel_inbox_stop(self._allocation)
            # This also covers a batch whose loading was interrupted, of which nothing has been seen.
            lib.ginnel_inbox_settle(self._allocation, self._count - len(list(self._unseen)), True)
            allocation, self._allocation, self._handle = self._allocation, None, None
            lib.ginnel_inbox_free(allocation)


class MessageSubscription(Inbox):
    """Calls a handler for each message of an inbox, on the handler thread."""

    def __init__(self, node: NodeHandle, open_inbox: CFunction, channel: str, handler: Handler[Message]) -> None:
        reject_async(handler)
        self._handler = handler
        super().__init__(node, open_inbox, channel, self._run_turn)
        self.is_read_during_close = True

    def _run_turn(self) -> bool:
        """Returns True if messages may remain."""
        handler, clock = self._handler, time.monotonic
        deadline = clock() + TURN_SECONDS
        while self.take_batch():
            for self.current in self.messages:
                try:
                    if (result := handler(self.current)) is not None:
                        reject_async(result)
                except BaseException as error:
                    self.settle(error)
                    traceback.print_exc()
                    return True
                if not self._handle or clock() > deadline or hasattr(self.current, "_rejection"):
                    self.settle()
                    return True
            self.settle()
        return False


class ConcurrentSubscription(Inbox):
    """Calls a handler on up to `limit` threads. Each takes a message only when it is ready for it."""

    def __init__(self, node: NodeHandle, open_inbox: CFunction, channel: str, handler: Handler[Message], limit: int) -> None:
        reject_async(handler)
        self._handler, self._free_slots, self._mutex = handler, limit, threading.Lock()
        self._current = threading.local()
        super().__init__(node, open_inbox, channel, self._start_workers)
        self.is_read_during_close = True

    def abort_own_delivery(self) -> None:
        """Closing cannot wait for the handler that calls it."""
        if delivery := getattr(self._current, "delivery", None):
            delivery.abort()

    def _start_workers(self) -> bool:
        with self._mutex:
            while self._free_slots and (delivery := self.take_delivery()):
                threading.Thread(target=self._work, args=(delivery,), daemon=True).start()
                self._free_slots -= 1
        return False

    def _work(self, delivery: Delivery | None) -> None:
        while delivery:
            self._current.delivery = delivery
            try:
                with delivery as message:
                    if (result := self._handler(message)) is not None:
                        reject_async(result)
            except BaseException:
                traceback.print_exc()
            with self._mutex:
                if not (delivery := self.take_delivery()):
                    self._free_slots += 1
