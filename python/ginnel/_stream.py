"""Streams as Python file objects."""
from __future__ import annotations

import ctypes as c
import io
import warnings
from collections.abc import Callable
from typing import Any

from . import _native
from ._call import (CFunction, Code, GinnelError, c_callback, check, closed_error, get_string, retired_callbacks,
                    to_bytes, wait_in_slices)
from ._native import lib


def warn_unread(channel: str) -> None:
    warnings.warn(f"a stream on channel {channel!r} was closed with unread data", RuntimeWarning, stacklevel=3)


class _Handle:
    """Frees the C stream with its last reference, since close() may race with a call in another thread."""

    def __init__(self, value: int) -> None:
        self._as_parameter_ = value
        self.handlers: dict[str, object] = {}  # setter name -> C callback

    def __del__(self) -> None:
        if lib is not None:
            lib.ginnel_stream_free(self._as_parameter_)
            retired_callbacks.extend(self.handlers.values())


class Stream(io.RawIOBase):
    """A reliable, ordered, flow-controlled, bidirectional byte stream to a peer.

        with node.open_stream("bob", "logs") as stream:
            stream.write(data)
            stream.finish()           # the peer sees end of stream
            response = stream.read()  # reads until the peer finishes

    A stream is an `io.RawIOBase`, so it works with functions such as `shutil.copyfileobj`. Leaving a
    `with` block closes the stream, or resets it if an exception was raised.

    Reads and writes block for up to the `timeout` attribute (default None: no limit) and then fail with
    `Code.WOULD_BLOCK`. Inside a handler they fail with `Code.USAGE` instead of blocking, unless
    `timeout` is 0.
    """

    def __init__(self, handle: int) -> None:
        self._handle: _Handle | None = _Handle(handle)
        self.timeout: float | None = None

    @property
    def peer(self) -> str:
        """The Id of the remote node."""
        return get_string(lib.ginnel_stream_peer, self._checked_handle())

    @property
    def channel(self) -> str:
        """The channel on which the stream was opened."""
        return get_string(lib.ginnel_stream_channel, self._checked_handle())

    def readable(self) -> bool:
        """Always returns True."""
        return True

    def writable(self) -> bool:
        """Always returns True."""
        return True

    def readinto(self, buffer: Any) -> int:
        """Waits for data, reads it into `buffer` and returns the byte count, or 0 at end of stream."""
        view = memoryview(buffer).cast("B")
        if not view:
            return 0
        target, count = (c.c_char * len(view)).from_buffer(view), c.c_size_t()
        self._wait(lambda timeout_ms: check(lib.ginnel_stream_read, self._checked_handle(), target,
                                            len(view), timeout_ms, c.byref(count)))
        return count.value

    def write(self, data: Any) -> int:
        """Writes `data` and returns the number of bytes accepted, which is all unless `timeout`
        expires.
        """
        raw, written, count = to_bytes(data), 0, c.c_size_t()
        start = c.cast(c.c_char_p(raw), c.c_void_p).value or 0

        def write_remaining(timeout_ms: int) -> None:
            nonlocal written
            try:
                check(lib.ginnel_stream_write, self._checked_handle(), start + written, len(raw) - written,
                      timeout_ms, c.byref(count))
            finally:
                written += count.value

        try:
            self._wait(write_remaining)
        except GinnelError as error:
            if error.code != Code.WOULD_BLOCK or written == 0:
                raise
        return written

    def finish(self) -> None:
        """Half-closes the stream. Written data is still delivered, and reading remains possible."""
        check(lib.ginnel_stream_finish, self._checked_handle())

    def reset(self) -> None:
        """Aborts both directions. Unread and unacknowledged data is discarded."""
        handle, self._handle = self._handle, None
        if handle:
            lib.ginnel_stream_reset(handle)
        super().close()

    def close(self, timeout: float | None = 10.0) -> None:
        """Half-closes the stream, and waits up to `timeout` seconds for the peer to finish too.

        Written data is still delivered after a timeout, and `Node.flush()` reports its loss. If there is data
        left to read, it is discarded with a `RuntimeWarning`, and further writes by the peer fail.
        """
        try:
            if self._handle:
                self.finish()
                self.timeout = timeout
                if self.read(1):
                    warn_unread(self.channel)
        finally:
            self._release()

    def _release(self) -> None:
        self._handle = None
        super().close()

    def __exit__(self, exc_type: object, *_: object) -> None:
        if exc_type is None:
            self.close()
        else:
            self.reset()  # the peer must not mistake truncated data for a complete stream

    def __del__(self) -> None:
        """Overrides the inherited finalizer, which would block in close(). An unfinished stream is reset."""

    def on_readable(self, handler: Callable[[], object]) -> None:
        """Calls `handler()` when the stream becomes readable, ends or fails.

        Use this for non-blocking I/O, with `timeout` set to 0. It replaces any previous handler.
        """
        self._set_handler(lib.ginnel_stream_on_readable, handler)

    def on_writable(self, handler: Callable[[], object]) -> None:
        """Like `on_readable()`, but calls `handler()` when the stream becomes writable."""
        self._set_handler(lib.ginnel_stream_on_writable, handler)

    def makefile(self, mode: str = "r", encoding: str = "utf-8") -> Any:
        """Returns a buffered file object, like `socket.makefile()`. Closing it leaves the stream open.

        `mode` is `"r"`, `"w"` or `"rw"`; add `"b"` for binary I/O.
        """
        raw = _BorrowedStream(self)
        file: Any
        if "r" in mode and "w" in mode:
            file = io.BufferedRWPair(raw, raw)
        else:
            file = io.BufferedWriter(raw) if "w" in mode else io.BufferedReader(raw)
        return file if "b" in mode else io.TextIOWrapper(file, encoding)

    @property
    def unacknowledged(self) -> int:
        """The number of written bytes that the remote node has not yet acknowledged."""
        return lib.ginnel_stream_unacknowledged(self._checked_handle())

    def _checked_handle(self) -> _Handle:
        if not self._handle:
            raise closed_error("stream")
        return self._handle

    def _set_handler(self, setter: CFunction, handler: Callable[[], object]) -> None:
        handle, function = self._checked_handle(), c_callback(_native.ReadyFn, handler)
        setter(handle, function, None)
        retired_callbacks.append(handle.handlers.get(setter.__name__))
        handle.handlers[setter.__name__] = function

    def _wait(self, attempt: Callable[[int], None]) -> None:
        """Calls attempt(milliseconds) until the result is not WOULD_BLOCK."""
        blocked: GinnelError | None = None

        def try_once(timeout_ms: int) -> bool:
            nonlocal blocked
            try:
                attempt(timeout_ms)
                return True
            except GinnelError as error:
                if error.code != Code.WOULD_BLOCK:
                    raise
                blocked = error
                return False

        if not wait_in_slices(self.timeout, try_once) and blocked:
            raise blocked


class _BorrowedStream(io.RawIOBase):
    """A non-owning wrapper, so that closing a buffered file does not close the stream."""

    def __init__(self, stream: Stream) -> None:
        self._stream = stream

    def readable(self) -> bool:
        return True

    def writable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return self._stream.readinto(buffer)

    def write(self, data: Any) -> int:
        return self._stream.write(data)
