"""Streams as Python file objects."""
from __future__ import annotations

import contextlib
import ctypes as c
import io
import warnings
import weakref
from collections.abc import Callable, Iterator
from typing import Any

from . import _native
from ._call import (CFunction, Code, GinnelError, c_callback, check, closed_error, get_string, retired_callbacks,
                    timeout_error, to_bytes, wait_in_slices)
from ._native import lib

CHUNK_BYTES = 1 << 16
_NOT_READY = (Code.WOULD_BLOCK, Code.TIMEOUT)


def _truncated_error() -> GinnelError:
    return GinnelError(Code.CLOSED, "E_CLOSED", "the stream was reset because a write did not complete", "")


def close_timeout_error() -> GinnelError:
    return timeout_error("the peer did not finish the stream in time; written data is still being delivered",
                         "Node.flush() waits for it")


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

    Reads and writes block for up to the `timeout` attribute (default None: no limit). A read then fails with
    `Code.TIMEOUT`, or with `Code.WOULD_BLOCK` if `timeout` is 0. It consumes nothing, so it can be repeated.
    Inside a handler, calls fail with `Code.USAGE` instead of blocking, unless `timeout` is 0.
    """

    def __init__(self, handle: int) -> None:
        self._handle: _Handle | None = _Handle(handle)
        self.timeout: float | None = None
        self._unread = bytearray()  # taken from the library, but not yet returned
        self._files: weakref.WeakSet[io.BufferedIOBase] = weakref.WeakSet()  # writable ones from makefile()
        self._active_writes = 0
        self._is_truncated = False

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
        if not self._unread:
            return self._receive(view)
        data = self._take(len(view))
        view[:len(data)] = data
        return len(data)

    def readall(self) -> bytes:
        """Reads until the peer finishes."""
        while self._fill(CHUNK_BYTES):
            pass
        return self._take(len(self._unread))

    def readline(self, size: int | None = -1) -> bytes:
        """Reads a line of at most `size` bytes, without reading ahead. `makefile()` is faster."""
        length = 0
        while length != size and (length < len(self._unread) or self._fill(1)):
            length += 1
            if self._unread[length - 1] == ord("\n"):
                break
        return self._take(length)

    def readlines(self, hint: int | None = -1) -> list[bytes]:
        """Reads lines until the peer finishes, or until they exceed a positive `hint` in bytes."""
        lines, size = [], 0
        try:
            for line in self:
                lines.append(line)
                size += len(line)
                if hint and 0 < hint < size:
                    break
        except BaseException:
            self._unread[:0] = b"".join(lines)
            raise
        return lines

    def write(self, data: Any) -> int:
        """Writes all of `data` and returns its size in bytes.

        A write that fails with `Code.TIMEOUT` or is interrupted resets the stream, so that the peer cannot mistake
        it for complete. Later calls then fail with `Code.CLOSED`. To be able to retry, use `write_some()`.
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
            with self._writing():
                self._wait(write_remaining)
        except GinnelError as error:
            if error.code in _NOT_READY:
                self._reset_truncated()
                raise timeout_error("the write timed out, so the stream was reset",
                                    "increase Stream.timeout, or use write_some()") from None
            if error.code == Code.USAGE and written:  # a handler cannot wait for the rest
                self._reset_truncated()
            raise
        return written

    def write_some(self, data: Any) -> int:
        """Writes as much of `data` as fits in the send window, and returns the byte count.

        Fails like a read if nothing fits within `timeout`. The stream remains usable.
        """
        raw, count = to_bytes(data), c.c_size_t()

        def attempt(timeout_ms: int) -> None:
            try:
                check(lib.ginnel_stream_write, self._checked_handle(), raw, len(raw), timeout_ms, c.byref(count))
            except GinnelError:
                if not count.value:  # otherwise the next call reports it
                    raise

        self._wait(attempt)
        return count.value

    def finish(self) -> None:
        """Half-closes the stream. Written data is still delivered, and reading remains possible.

        Flushes the files from `makefile()` first. During a `write()`, resets the stream and fails with `Code.CLOSED`.
        """
        if self._active_writes:
            self._reset_truncated()
        for file in list(self._files):
            if not file.closed:
                file.flush()
        check(lib.ginnel_stream_finish, self._checked_handle())

    def reset(self) -> None:
        """Aborts both directions. Unread and unacknowledged data is discarded."""
        handle, self._handle = self._handle, None
        if handle:
            lib.ginnel_stream_reset(handle)
        self._release()

    def close(self, timeout: float | None = 10.0) -> None:
        """Half-closes the stream, and waits up to `timeout` seconds for the peer to finish too.

        Written data is still delivered after `Code.TIMEOUT`, and `Node.flush()` reports its loss. If there is data
        left to read, it is discarded with a `RuntimeWarning`, and further writes by the peer fail.
        """
        try:
            if not self.closed:
                self.timeout = timeout
                self.finish()
                if self.read(1):
                    warn_unread(self.channel)
        except GinnelError as error:
            if error.code not in _NOT_READY:
                raise
            raise close_timeout_error() from None
        finally:
            self._release()

    def _release(self) -> None:
        self._handle = None
        self._unread.clear()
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

        Use this for non-blocking I/O, with `timeout` set to 0 and `write_some()`. It replaces any previous handler.
        """
        self._set_handler(lib.ginnel_stream_on_readable, handler)

    def on_writable(self, handler: Callable[[], object]) -> None:
        """Like `on_readable()`, but calls `handler()` when the stream becomes writable."""
        self._set_handler(lib.ginnel_stream_on_writable, handler)

    def makefile(self, mode: str = "r", encoding: str = "utf-8") -> Any:
        """Returns a buffered file object, like `socket.makefile()`. Closing it leaves the stream open.

        `mode` is `"r"` or `"w"` for text, or `"rb"`, `"wb"` or `"rwb"`. A read that times out or is interrupted may
        lose buffered data, so further reads from that file fail with `Code.USAGE`.
        """
        raw = _BorrowedStream(self)
        file: Any
        if "r" in mode and "w" in mode:
            if "b" not in mode:  # TextIOWrapper.write() discards the text that was read ahead
                raise ValueError('use separate "r" and "w" files for text')
            file = io.BufferedRWPair(raw, raw)
        else:
            file = io.BufferedWriter(raw) if "w" in mode else io.BufferedReader(raw)
        if "w" in mode:
            self._files.add(file)
        return file if "b" in mode else io.TextIOWrapper(file, encoding, write_through=True)

    @property
    def unacknowledged(self) -> int:
        """The number of written bytes that the remote node has not yet acknowledged."""
        return lib.ginnel_stream_unacknowledged(self._checked_handle())

    def _checked_handle(self) -> _Handle:
        if not self._handle:
            raise _truncated_error() if self._is_truncated else closed_error("stream")
        return self._handle

    def _receive(self, view: memoryview) -> int:
        target, count = (c.c_char * len(view)).from_buffer(view), c.c_size_t()
        try:
            self._wait(lambda timeout_ms: check(lib.ginnel_stream_read, self._checked_handle(), target,
                                                len(view), timeout_ms, c.byref(count)))
        except BaseException:  # Ctrl-C is raised after the C call, which may have succeeded
            self._unread += view[:count.value]
            raise
        return count.value

    def _fill(self, size: int) -> bool:
        """Appends up to `size` bytes to `_unread`. Returns False at end of stream."""
        chunk = memoryview(bytearray(size))
        count = self._receive(chunk)
        self._unread += chunk[:count]
        return count > 0

    def _take(self, size: int) -> bytes:
        data = bytes(self._unread[:size])
        del self._unread[:size]
        return data

    @contextlib.contextmanager
    def _writing(self) -> Iterator[None]:
        """Resets the stream if the enclosed write is interrupted by a signal, task cancellation or finish()."""
        self._active_writes += 1
        try:
            yield
        except BaseException as error:
            if not isinstance(error, GinnelError):
                self._reset_truncated()
            raise
        finally:
            self._active_writes -= 1

    def _reset_truncated(self) -> None:
        """Unlike reset(), leaves the failure for close() to report, since a file's finalizer ignores errors."""
        self._is_truncated = True
        handle, self._handle = self._handle, None
        if handle:
            lib.ginnel_stream_reset(handle)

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
            raise blocked if self.timeout == 0 else timeout_error("the stream did not become ready in time")


class _BorrowedStream(io.RawIOBase):
    """A non-owning wrapper, so that closing a buffered file does not close the stream."""

    def __init__(self, stream: Stream) -> None:
        self._stream = stream
        self._was_interrupted = False

    def readable(self) -> bool:
        return True

    def writable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if self._was_interrupted:
            raise GinnelError(Code.USAGE, "E_USAGE", "an incomplete read from this file may have lost data",
                              "to retry after a timeout, read from the stream instead of makefile()")
        try:
            return self._stream.readinto(buffer)
        except BaseException as error:
            self._was_interrupted = not isinstance(error, GinnelError) or error.code in (*_NOT_READY, Code.USAGE)
            raise

    def write(self, data: Any) -> int:
        return self._stream.write(data)
