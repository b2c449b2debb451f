"""The linearizable key-value store."""
from __future__ import annotations

import collections
import contextlib
import ctypes as c
import operator
import selectors
import threading
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from . import _native
from ._call import (CFunction, Code, Data, GinnelError, Handler, c_callback, c_string, closed_error, copy_data,
                    create_handle, decode, milliseconds, new_struct, timeout_error, timeout_options, to_bytes, wait_in_slices)
from ._future import Future, blocking, to_list, to_text
from ._handle import NodeHandle, Subscription
from ._native import lib


class KvEntry(NamedTuple):
    """A key and its value in `Kv`.

    - `key`, `data`: the key, and the value as bytes.
    - `revision`: the revision of the key's latest write.
    - `deleted`: true if a watch is reporting the deletion of the key.
    """

    key: str
    data: bytes
    revision: int
    deleted: bool = False

    @property
    def text(self) -> str:
        """`data` decoded as UTF-8, with invalid bytes replaced."""
        return decode(self.data)


class KvEntries(list[KvEntry]):
    """A list of `KvEntry` that reflects exactly the writes up to its attribute `revision`."""

    def __init__(self, entries: list[KvEntry], revision: int) -> None:
        super().__init__(entries)
        self.revision = revision


class Kv:
    """The network's linearizable and durable key-value store. See `Node.kv`.

    A key is 1 to 512 bytes without control characters, and a value is up to 128 KiB. Each write has a revision
    that exceeds those of all earlier writes.

    A call retries until its `timeout` (None: no limit), and then fails with `Code.UNAVAILABLE`. A write that may
    have reached the store fails with `Code.OUTCOME_UNKNOWN` instead. Only then, or if canceled, can a failed write
    have an effect, even at a later time.
    """

    def __init__(self, node: NodeHandle) -> None:
        self._node = node

    @blocking
    def get(self, key: str, *, timeout: float | None = 10) -> Future[KvEntry | None]:
        """Returns the entry of `key`, or None if it is absent."""
        return Future(lib.ginnel_kv_get(self._node._checked_handle(), c_string(key), timeout_options(timeout)),
                      lambda result: next(iter(_to_entries(result)), None), lambda error: error.code == Code.UNKNOWN_KEY)

    @blocking
    def list(self, prefix: str = "", *, after: str = "", limit: int = 0, timeout: float | None = 10) -> Future[KvEntries]:
        """Returns a sorted snapshot of the first `limit` (0: all) keys that start with `prefix` and follow `after`."""
        options = new_struct(_native.KvListOptions, after=c_string(after), limit=_unsigned("limit", limit, c.c_size_t),
                             timeout_ms=milliseconds(timeout) or 1)
        return Future(lib.ginnel_kv_list(self._node._checked_handle(), c_string(prefix), options), _to_entries)

    @blocking
    def put(self, key: str, data: Data, *, expected_revision: int | None = None, fence: int = 0,
            request_id: str | None = None, timeout: float | None = 10) -> Future[int]:
        """Sets `key`, and returns the revision once that is on disk.

        - `expected_revision`: fail with `Code.CONFLICT` unless the key has this revision, or is absent if it is 0.
        - `fence`: a `Lock.fence`. Fail with `Code.FENCED` if a newer token has written or deleted the key.
        - `request_id`: see `new_request_id()`.
        """
        raw = to_bytes(data)
        return self._write(lib.ginnel_kv_put, c_string(key), raw, len(raw),
                           _write_options(expected_revision, fence, request_id, timeout))

    @blocking
    def delete(self, key: str, *, expected_revision: int | None = None, fence: int = 0,
               request_id: str | None = None, timeout: float | None = 10) -> Future[int]:
        """Like `put()`, but deletes `key`. Fails with `Code.UNKNOWN_KEY` if it is absent."""
        return self._write(lib.ginnel_kv_delete, c_string(key), _write_options(expected_revision, fence, request_id, timeout))

    @blocking
    def new_request_id(self, *, timeout: float | None = 10) -> Future[str]:
        """Returns an id for one write. Repeating the write with it, from any node, returns the first result.

        That result is `Code.OUTCOME_UNKNOWN` once the id is about 100,000 revisions old, or the store has moved.
        """
        return Future(lib.ginnel_kv_new_request_id(self._node._checked_handle(), timeout_options(timeout)), to_text)

    def watch(self, prefix: str, handler: Handler[KvEntry],
              on_status: Handler[GinnelError | None] | None = None) -> Subscription:
        """Calls `handler(KvEntry)` for each key that starts with `prefix`, and then for each change in order.

        A watch outlasts outages. If it has missed changes, it reports the difference to the current state.
        `on_status` receives None whenever the watch has caught up, and the error when it is interrupted.
        """
        callbacks = (c_callback(_native.KvEntryFn, handler, _to_entry),
                     c_callback(_native.KvStatusFn, on_status, _to_status) if on_status else _native.KvStatusFn(0))
        handle = create_handle(lib.ginnel_kv_watch, self._node._checked_handle(), c_string(prefix), callbacks[0], None,
                               new_struct(_native.KvWatchOptions, on_status=callbacks[1]))
        return Subscription(self._node, handle, callbacks)

    def open_cursor(self, prefix: str = "") -> KvCursor:
        """Like `watch()`, but returns an iterator."""
        return KvCursor(self._node, prefix)

    def _write(self, function: CFunction, *arguments: Any) -> Future[int]:
        return Future(function(self._node._checked_handle(), *arguments), lambda result: result.revision)


class WatchBuffer(Subscription):
    """Holds at most one batch of a cursor. A request outlasts the wait that started it, so nothing is lost.

    One thread reads. `wake` is called on any thread when it should poll again.
    """

    _allocation: int | None = None  # freed last, since another thread may cancel during a call

    def __init__(self, node: NodeHandle, prefix: str, wake: Callable[[], object]) -> None:
        self._wake = wake
        self._outcomes: list[KvEntries | GinnelError] = []
        self._requested = self._has_batch = self.synced = False
        self._entries: collections.deque[KvEntry] = collections.deque()
        self._revision = 0
        self.error: GinnelError | None = None
        self._allocation = create_handle(lib.ginnel_kv_cursor_open, node._checked_handle(), c_string(prefix))
        super().__init__(node, self._allocation, None)

    @property
    def missed(self) -> int:
        return 0

    def poll(self) -> bool:
        """Returns True if there is a batch, which may be empty. Otherwise, requests one."""
        if not self._handle:
            raise closed_error("watch")
        if self._outcomes:
            self._requested = False
            self._accept(self._outcomes.pop())
        if not self._has_batch and not self._requested:
            Future(lib.ginnel_kv_cursor_next(self._allocation), _to_entries).then(self._complete)
            self._requested = True
        return self._has_batch

    def take_entry(self) -> KvEntry | None:
        entry = self._entries.popleft() if self._entries else None
        if not self._entries:
            self.take_batch()
        return entry

    def take_batch(self) -> KvEntries:
        batch = KvEntries(list(self._entries), self._revision)
        self._entries.clear()
        self._has_batch, self.synced = False, True
        return batch

    def _complete(self, outcome: KvEntries | GinnelError) -> None:
        self._outcomes.append(outcome)
        self._wake()

    def _accept(self, outcome: KvEntries | GinnelError) -> None:
        if isinstance(outcome, KvEntries):
            self._entries.extend(outcome)
            self._revision, self._has_batch, self.error = outcome.revision, True, None
        else:
            self.synced, self.error = False, outcome
            if outcome.code not in (Code.UNAVAILABLE, Code.NOT_RUNNING):
                raise outcome

    def _free(self, handle: int) -> None:
        self.synced = False
        lib.ginnel_kv_cursor_close(handle)
        self._wake()

    def __del__(self) -> None:
        if lib is not None:
            lib.ginnel_kv_cursor_free(self._allocation)


class KvCursor:
    """A watch that one thread reads at its own pace, with `for` or `read()`. See `Kv.watch()`.

    Reading waits while the store or the daemon is unavailable. It raises other errors, such as `Code.DENIED`, and
    can then be continued. Iteration ends when the cursor or the node is closed. A handler cannot wait for a cursor.
    """

    def __init__(self, node: NodeHandle, prefix: str) -> None:
        self._node, self._changed = node, threading.Event()
        self._buffer = WatchBuffer(node, prefix, self._changed.set)

    @property
    def synced(self) -> bool:
        """True once the current entries have been read. False from an interruption until reading has caught up."""
        return self._buffer.synced

    @property
    def error(self) -> GinnelError | None:
        """The cause of the current interruption, or None. Like `synced`, it is updated by reading."""
        return self._buffer.error

    def read(self, timeout: float | None = None) -> KvEntries:
        """Returns the next batch, which may be empty. The first one holds the current entries.

        Fails with `Code.TIMEOUT`, which loses nothing, or with `Code.CLOSED`.
        """
        if not wait_in_slices(timeout, self._wait):
            raise timeout_error("the watch reported no change in time")
        return self._buffer.take_batch()

    def close(self) -> None:
        """Ends the watch, as does leaving a `with` block. Any thread may call it."""
        self._buffer.cancel()

    def __iter__(self) -> KvCursor:
        return self

    def __next__(self) -> KvEntry:
        with suppress_code(Code.CLOSED):
            while wait_in_slices(None, self._wait):
                if entry := self._buffer.take_entry():
                    return entry
        raise StopIteration

    def __enter__(self) -> KvCursor:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        if lib is not None and hasattr(self, "_buffer"):  # opening may have failed
            self.close()

    def _wait(self, timeout_ms: int) -> bool:
        self._changed.clear()
        if self._buffer.poll():
            return True
        if timeout_ms and lib.ginnel_in_callback(self._node._checked_handle()):
            raise GinnelError(Code.USAGE, "E_USAGE", "a handler cannot wait for a cursor", "use Kv.watch()")
        if self._node._external:
            with selectors.DefaultSelector() as selector:
                selector.register(self._node, selectors.EVENT_READ)
                selector.select(timeout_ms / 1000)
            self._node.poll()
        else:
            self._changed.wait(timeout_ms / 1000)
        return self._buffer.poll()


@contextlib.contextmanager
def suppress_code(code: Code) -> Iterator[None]:
    try:
        yield
    except GinnelError as error:
        if error.code != code:
            raise


def _to_entry(view: Any) -> KvEntry:
    entry = view[0]
    return KvEntry(decode(entry.key), copy_data(entry), entry.revision, bool(entry.deleted))


def _to_entries(result: Any) -> KvEntries:
    return KvEntries(to_list(c.POINTER(_native.KvEntry), _to_entry)(result), result.revision)


def _write_options(expected_revision: int | None, fence: int, request_id: str | None,
                   timeout: float | None) -> _native.KvWriteOptions:
    return _native.KvWriteOptions(
        c.sizeof(_native.KvWriteOptions), expected_revision is not None,
        _unsigned("expected_revision", expected_revision or 0), _unsigned("fence", fence), c_string(request_id),
        milliseconds(timeout) or 1)


def _unsigned(name: str, value: int, c_type: Any = c.c_uint64) -> int:
    """ctypes would wrap around, and so turn a fencing token of -1 into one that no lock can exceed."""
    if c_type(operator.index(value)).value != value:
        raise ValueError(f"{name} is out of range: {value}")
    return value


def _to_status(error: Any) -> GinnelError | None:
    return GinnelError._from_c(error[0]) if error else None
