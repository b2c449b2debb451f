"""Durable send."""
from __future__ import annotations

import ctypes as c
from typing import Any, NamedTuple

from . import _native
from ._call import (Data, GinnelError, Handler, Headers, StrPath, c_callback, c_string, check, copy_data, decode,
                    from_header_array, milliseconds, new_struct, reject_async, retired_callbacks, to_bytes, with_headers)
from ._future import Future, ThreadFuture, blocking, to_list, to_none, to_text
from ._handle import NodeHandle
from ._native import lib


class Expired(NamedTuple):
    """A durable message whose TTL ended without an acknowledgment. It may have arrived nevertheless.

    - `id`: as returned by `Outbox.send()`.
    - `peer`, `channel`, `data`, `headers`: as given by the sender.
    - `error`: the latest failure for this peer and channel, as a `GinnelError`.
    """

    id: str
    peer: str
    channel: str
    data: bytes
    error: GinnelError
    headers: dict[str, str]


class DeadLetter(NamedTuple):
    """A durable message that was rejected or has reached `max_deliveries`. It stays stored, and does not expire.

    - `id`, `peer`, `channel`, `data`, `headers`: as in `Expired`.
    - `delivery_count`: how often a handler had it.
    - `reason`: how the last delivery ended, with the handler's own error.
    """

    id: str
    peer: str
    channel: str
    data: bytes
    delivery_count: int
    reason: str
    headers: dict[str, str]


def _to_dead_letter(view: Any) -> DeadLetter:
    item = view[0]
    return DeadLetter(decode(item.id), decode(item.peer), decode(item.channel), copy_data(item), item.delivery_count,
                      decode(item.reason), from_header_array(item.headers))


class ExpiryReport:
    """Owns a C report. Its message is deleted only if a `with` block ends without an exception."""

    def __init__(self, view: Any) -> None:
        self._view = view

    def __enter__(self) -> Expired:
        item = self._view[0]
        return Expired(decode(item.id), decode(item.peer), decode(item.channel), copy_data(item),
                       GinnelError._from_c(item.error[0]), from_header_array(item.headers))

    def __exit__(self, exc_type: object, *_: object) -> None:
        view, self._view = self._view, None
        lib.ginnel_expired_free(view, exc_type is not None)

    def __del__(self) -> None:
        if lib is not None:
            lib.ginnel_expired_free(self._view, True)


def report_to(handler: Handler[Expired]) -> Handler[ExpiryReport]:
    reject_async(handler)

    def report(pending: ExpiryReport) -> None:
        with pending as expired:
            reject_async(handler(expired))

    return report


class Outbox:
    """A persistent queue of outgoing messages, returned by `Node.open_outbox()`.

    A message arrives at `Node.on_message()` at least once, always with the same `Message.id`. The outbox keeps
    sending until it is closed, its `with` block ends or the node closes. It is thread-safe if its node is.
    """

    _handle: int | None = None  # freed last, since other threads may be inside a call

    def __init__(self, node: NodeHandle, handle: int, callback: object) -> None:
        self._node, self._handle, self._callback = node, handle, callback
        node._outboxes.add(self)

    @blocking
    def send(self, peer: str, channel: str, data: Data, ttl: float | None = None, *,
             id: str | None = None, headers: Headers | None = None) -> Future[str]:
        """Stores a message of up to 16 MiB, and returns its id once it has been synced to disk.

        `peer` may be `"@any"` or `"@any:KEY=VALUE"` for one consumer.
        Delivery is attempted for `ttl` seconds (None: no limit), which
        requires an `on_expired` handler. Concurrent calls share a commit. The id is random, unless `id` gives one of
        up to 64 bytes, by which the receiver can also recognize a message that was stored twice. `headers` are the
        same in every redelivery.

        Fails with `Code.LIMIT` if the outbox is full, and with `Code.FILE` if the disk is full or has failed.
        """
        raw = to_bytes(data)
        ttl_ms = 0 if ttl is None else milliseconds(ttl) or -1  # to the C API, 0 means no limit
        options = with_headers(_native.OutboxSendOptions, headers, ttl_ms=ttl_ms, id=c_string(id))
        return Future(lib.ginnel_outbox_send(self._handle, c_string(peer), c_string(channel), raw, len(raw), options), to_text)

    @blocking
    def dead_letters(self, limit: int = 100) -> Future[list[DeadLetter]]:
        """Returns the oldest dead letters, up to `limit`."""
        if limit <= 0:
            raise ValueError("limit must be positive")
        return Future(lib.ginnel_outbox_dead_letters(self._handle, new_struct(_native.DeadLetterOptions, limit=limit)),
                      to_list(c.POINTER(_native.DeadLetter), _to_dead_letter))

    @blocking
    def retry_dead_letter(self, id: str) -> Future[int]:
        """Sends the dead letters with this id again, with a new count of deliveries. Returns how many there were."""
        return Future(lib.ginnel_outbox_retry_dead_letter(self._handle, c_string(id)), lambda result: result.count)

    @blocking
    def remove_dead_letter(self, id: str) -> Future[int]:
        """Deletes the dead letters with this id. Returns how many there were."""
        return Future(lib.ginnel_outbox_remove_dead_letter(self._handle, c_string(id)), lambda result: result.count)

    @blocking
    def flush(self, timeout: float | None = None) -> Future[None]:
        """Waits until each message sent so far is acknowledged, reported as expired or a dead letter.

        Fails with `Code.REPLY_FAILED` if one has become a dead letter since the previous flush, or with `Code.TIMEOUT`,
        whose text has the latest delivery failure. The messages then stay stored.
        """
        return Future(lib.ginnel_outbox_flush(self._handle, milliseconds(timeout)), to_none)

    @property
    def pending(self) -> int:
        """The number of stored messages, without the dead letters."""
        return lib.ginnel_outbox_pending(self._handle)

    @property
    def oldest_age(self) -> float:
        """The seconds for which the oldest pending message has been stored, or 0. It shows a receiver that keeps failing."""
        return lib.ginnel_outbox_oldest_age_ms(self._handle) / 1000

    @property
    def last_error(self) -> GinnelError | None:
        """The latest failure to deliver a message, unless the outbox has been empty since."""
        try:
            check(lib.ginnel_outbox_last_error, self._handle)
        except GinnelError as error:
            return error
        return None

    @blocking
    def close(self) -> Future[None]:
        """Commits pending calls and releases the file. Delivery resumes when it is opened again."""
        self._node._outboxes.discard(self)
        return Future(lib.ginnel_outbox_close(self._handle), to_none)

    def __enter__(self) -> Outbox:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        if lib is not None and self._handle:
            handle, self._handle = self._handle, None
            lib.ginnel_outbox_free(handle)
            retired_callbacks.append(self._callback)


def open_outbox(node: NodeHandle, path: StrPath | None, max_bytes: int | None, report: Handler[ExpiryReport] | None,
                max_deliveries: int | None) -> ThreadFuture[Outbox]:
    if max_bytes is not None and not 0 < max_bytes < 1 << 64:
        raise ValueError("max_bytes must be positive")
    if max_deliveries is not None and not 0 < max_deliveries < 1 << 32:
        raise ValueError("max_deliveries must be positive")
    callback = c_callback(_native.ExpiredFn, report, ExpiryReport) if report else _native.ExpiredFn(0)
    options = _native.OutboxOptions(c.sizeof(_native.OutboxOptions), c_string(path), max_bytes or 0, callback, None,
                                    max_deliveries or 0)
    return ThreadFuture(lib.ginnel_outbox_open(node._checked_handle(), options),
                        lambda result: Outbox(node, result.outbox, callback), Outbox.close)
