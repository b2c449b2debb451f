"""Helpers for calling the C API: errors, type conversion, callbacks and interruptible waits."""
from __future__ import annotations

import collections
import ctypes as c
import enum
import inspect
import itertools
import logging
import math
import os
import sys
import time
import traceback
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar, Union

from . import _native

T = TypeVar("T")
Data = Union[str, bytes, bytearray, memoryview]
StrPath = Union[str, "os.PathLike[str]"]
Headers = Mapping[str, str]
Handler = Callable[[T], object]
LogHandler = Callable[[int, str], object]
CFunction = Callable[..., Any]


class Code(enum.IntEnum):
    """The error codes, named without the `E_` prefix: `Code.TIMEOUT` is `E_TIMEOUT`."""

    USAGE = 1
    FILE = 2
    NOT_RUNNING = 3
    PERMISSION = 4
    TOKEN_MALFORMED = 5
    TOKEN_INVALID = 6
    TOKEN_USED = 7
    TOKEN_EXPIRED = 8
    TOKEN_REVOKED = 9
    KEY_UNREADABLE = 10
    KEY_FILE_MODE = 11
    SHARED_SECRET = 12
    SECRET_WEAK = 13
    UNKNOWN_PEER = 14
    HUB_UNREACHABLE = 15
    UNREACHABLE = 16
    NO_SUBSCRIBER = 17
    TIMEOUT = 18
    CONFIG_SYNTAX = 19
    CONFIG_KEY = 20
    CONFIG_VALUE = 21
    NO_QUORUM = 22
    NOT_MASTER = 23
    PORT_BUSY = 24
    ADDRESS_IN_USE = 25
    NAME_CLASH = 26
    NOT_A_HUB = 27
    ALREADY_RUNNING = 28
    NAME_TAKEN = 29
    WRONG_APP = 30
    REPLY_FAILED = 31
    DENIED = 32
    EXISTS = 33
    WRONG_NETWORK = 34
    NOT_SERVED = 35
    REFUSED = 36
    WOULD_BLOCK = 37
    TOO_LARGE = 38
    CLOSED = 39
    CANCELLED = 40
    NOT_JOINED = 41
    NO_TUN = 42
    UNKNOWN_KEY = 43
    CONFLICT = 44
    INTERNAL = 45
    HUB_NAME = 46
    CLOCK = 47
    HANDSHAKE = 48
    CERTIFICATE = 49
    REVOKED = 50
    DUPLICATE_IDENTITY = 51
    VERSION = 52
    LIMIT = 53
    UNAVAILABLE = 54
    OUTCOME_UNKNOWN = 55
    FENCED = 56


class GinnelError(Exception):
    """The exception raised when an operation fails.

    - `code`: the error as a `Code`.
    - `name`: the name of the code, such as `"E_TIMEOUT"`.
    - `text`: what failed, and why.
    - `hint`: a suggested fix in words, which may change; may be empty.
    - `remedy`: the stable name of that fix if a program can act on it, such as `"diagnose_peer"`; otherwise empty.
    - `remedy_arguments`: the remedy's arguments, such as the peer's name.
    - `application_code`: with `Code.REPLY_FAILED`, the code of the responder's `ApplicationError`, or else 0.
    - `undelivered`: from `Node.close()`, the number of messages that were lost.
    """

    undelivered = 0

    def __new__(cls, code: Code, *_: Any, **__: Any) -> GinnelError:
        """Chooses the subclass by the code, as `OSError` does."""
        if cls is GinnelError and code == Code.TIMEOUT:
            return GinnelError.__new__(GinnelTimeoutError, code)
        return super().__new__(cls)

    def __init__(self, code: Code, name: str, text: str, hint: str, application_code: int = 0,
                 remedy: str = "", remedy_arguments: tuple[str, ...] = ()) -> None:
        self.args = (f"{text} [{name}]" + (f"\n  {hint}" if hint else ""),)  # OSError.__init__() would not set this
        self.code, self.name, self.text, self.hint = code, name, text, hint
        self.application_code = application_code
        self.remedy, self.remedy_arguments = remedy, remedy_arguments

    def __reduce__(self) -> tuple[Any, ...]:
        """Lets the error cross process boundaries, as in `multiprocessing`."""
        return type(self), (self.code, self.name, self.text, self.hint), self.__dict__

    @classmethod
    def _from_c(cls, error: _native.Error) -> GinnelError:
        number = error.code
        code = Code(number) if number in Code._value2member_map_ else Code.INTERNAL
        arguments = tuple(decode(argument.value) for argument in error.remedy_arguments[:error.remedy_argument_count])
        return cls(code, error.name.decode(), decode(error.text), decode(error.hint), error.application_code,
                   error.remedy.decode(), arguments)


class GinnelTimeoutError(GinnelError, TimeoutError):
    """A `GinnelError` that is also a `TimeoutError`, and therefore an `asyncio.TimeoutError`.

    Every error with `Code.TIMEOUT` is one, as is the failure of `Node.wait_online()`.
    """


class ApplicationError(Exception):
    """Fails a request when its handler raises it, or when it is passed to `Request.fail()`.

    The requester gets a `GinnelError` with `Code.REPLY_FAILED`, `code` (32 bits, unsigned) as its
    `application_code`, and the first 511 bytes of `text`, without control characters.
    """

    def __init__(self, code: int, text: str = "") -> None:
        if not 0 <= code < 1 << 32:
            raise ValueError("an application code must be an unsigned 32-bit integer")
        super().__init__(code, text)
        self.code, self.text = code, text


# Python handles signals only between C calls, so blocking calls are split into slices of this length.
SLICE_SECONDS = 0.2

# Keeps recently unregistered callbacks alive, because they may still be executing.
retired_callbacks: collections.deque[object] = collections.deque(maxlen=64)


def wait_in_slices(timeout: float | None, attempt: Callable[[int], T]) -> T:
    """Retries attempt(milliseconds) until it returns a true value or `timeout` (None: no limit)
    expires.
    """
    deadline = None if timeout is None else time.monotonic() + timeout
    while True:
        remaining = SLICE_SECONDS if deadline is None else max(deadline - time.monotonic(), 0)
        result = attempt(milliseconds(min(remaining, SLICE_SECONDS)))
        if result or remaining == 0:
            return result


def reject_async(handler: object) -> None:
    """Raises TypeError for a coroutine or coroutine function, which nothing here would run."""
    if inspect.iscoroutine(handler):
        handler.close()
    elif not inspect.iscoroutinefunction(handler):
        return
    raise TypeError("this handler cannot be `async def`; use ginnel.aio for asynchronous handlers")


def c_callback(prototype: Any, function: CFunction, convert: CFunction | None = None, with_user: bool = False) -> Any:
    """Wraps `function` as a C callback that prints exceptions to standard error and then returns 0.

    `convert` turns the C arguments into the function's single argument.
    """
    reject_async(function)

    def call(*values: Any) -> Any:
        values = values if with_user else values[1:]
        try:
            result = function(convert(*values)) if convert else function(*values)
            if inspect.iscoroutine(result):
                reject_async(result)
            return result
        except Exception:
            traceback.print_exc(file=sys.stderr)
            return 0

    return prototype(call)


def log_callback(log: LogHandler | None) -> Any:
    if log is None:
        return _native.LogFn(0)
    handler = log
    levels = {_native.LOG_INFO: logging.INFO, _native.LOG_WARNING: logging.WARNING, _native.LOG_ERROR: logging.ERROR}
    return c_callback(_native.LogFn, lambda level, text: handler(levels[level], decode(text)))


def collect(prototype: Any, convert: Callable[..., T], function: CFunction, *arguments: Any) -> list[T]:
    """Returns what `function` passes to its synchronous callback."""
    items: list[T] = []
    check(function, *arguments, c_callback(prototype, items.append, convert), None)
    return items


def check_in_slices(timeout: float | None, function: CFunction, *arguments: Any) -> None:
    """Like check(), for a function that takes a timeout last and can be repeated after it expires."""
    deadline = math.inf if timeout is None else time.monotonic() + timeout
    while (remaining := deadline - time.monotonic()) > SLICE_SECONDS:
        try:
            return check(function, *arguments, milliseconds(SLICE_SECONDS))
        except GinnelError as error:
            if error.code != Code.TIMEOUT:
                raise
    check(function, *arguments, 0 if timeout == 0 else max(1, milliseconds(remaining)))


def timeout_error(text: str, hint: str = "") -> GinnelError:
    return GinnelError(Code.TIMEOUT, "E_TIMEOUT", text, hint)


def closed_error(subject: str) -> GinnelError:
    return GinnelError(Code.CLOSED, "E_CLOSED", f"the {subject} was closed", "")


def decode(text: bytes) -> str:
    return text.decode("utf-8", "replace")


def to_string_array(strings: Iterable[str]) -> Any:
    """Converts strings to a NULL-terminated C array."""
    items = [c_string(text) for text in strings] + [None]
    return (c.c_char_p * len(items))(*items)


def to_pair_array(pairs: Mapping[str, str] | None) -> Any:
    return to_string_array(itertools.chain(*(pairs or {}).items()))


def from_string_array(array: Any) -> list[str]:
    return [decode(text) for text in itertools.takewhile(lambda text: text is not None, array)]


def new_struct(struct_type: Any, **fields: object) -> Any:
    """Returns a C struct that starts with its size."""
    return struct_type(c.sizeof(struct_type), **fields)


def timeout_options(timeout: float | None) -> Any:
    return new_struct(_native.TimeoutOptions, timeout_ms=milliseconds(timeout) or 1)  # 0 selects the default


def tag_changes(set: Mapping[str, str] | None, remove: Iterable[str]) -> Any:
    return new_struct(_native.TagChanges, set=to_pair_array(set), remove=to_string_array(remove))


def from_header_array(array: Any) -> dict[str, str]:
    texts = from_string_array(array) if array[0] else ()
    return dict(zip(texts[::2], texts[1::2])) if texts else {}


def with_headers(structure: Any, headers: Headers | None, **fields: object) -> Any:
    """Returns a C structure of options, or None if they all have their defaults."""
    if not headers and not any(fields.values()):
        return None
    if headers and not isinstance(headers, Mapping):
        raise TypeError(f"headers must be a mapping, not {type(headers).__name__}")
    texts: list[str] = []
    for name, value in (headers or {}).items():
        if not isinstance(name, str) or not isinstance(value, str):
            raise TypeError(f"the name and value of the header {name!r} must be strings")
        if "\0" in name or "\0" in value:
            raise ValueError(f"embedded null byte in the header {name!r}")
        texts += name, value
    array = (c.c_char_p * (len(texts) + 1))(*(text.encode() for text in texts))
    return new_struct(structure, headers=array, **fields)


def new_error() -> _native.Error:
    out = _native.Error()
    out.size = c.sizeof(out)
    return out


def check(function: CFunction, *arguments: Any) -> None:
    error = new_error()
    if function(*arguments, c.byref(error)) != 0:
        raise GinnelError._from_c(error)


def create_handle(function: CFunction, *arguments: Any) -> int:
    error = new_error()
    handle = function(*arguments, c.byref(error))
    if not handle:
        raise GinnelError._from_c(error)
    return handle


def c_string(value: StrPath | None) -> bytes | None:
    if value is None:
        return None
    text = os.fspath(value)
    raw = text.encode(sys.getfilesystemencoding(), "surrogateescape") if isinstance(text, str) else text
    if 0 in raw:  # C would use only the prefix, which may name something else
        raise ValueError(f"embedded null byte in {value!r}")
    return raw


def from_c_string(raw: bytes) -> str:
    """The inverse of c_string(). Unlike os.fsdecode() on Windows, it accepts any bytes."""
    return raw.decode(sys.getfilesystemencoding(), "surrogateescape")


def to_bytes(data: Data) -> bytes:
    if isinstance(data, bytes):
        return data
    if isinstance(data, str):
        return data.encode()
    try:
        return memoryview(data).tobytes()  # bytes(3) would return three NUL bytes
    except TypeError:
        raise TypeError(f"data must be a str or a bytes-like object, not {type(data).__name__}") from None


def get_string(function: CFunction, handle: object) -> str:
    """Returns the string that `function` copies into a buffer."""
    out = c.create_string_buffer(256)
    function(handle, out, len(out))
    return out.value.decode()


def copy_data(view: Any) -> bytes:
    return c.string_at(view.data, view.data_size) if view.data_size else b""


def milliseconds(seconds: float | None) -> int:
    # ctypes silently truncates integers that do not fit.
    return -1 if seconds is None else math.ceil(min(max(seconds * 1000, 0), (1 << 63) - 1))
