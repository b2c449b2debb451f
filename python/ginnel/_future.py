"""Calls in progress. Each method that waits is written once, as a function that returns a Future."""
from __future__ import annotations

import copy
import ctypes as c
import functools
import inspect
import itertools
import os
import time
import weakref
from collections.abc import Callable
from typing import Any, ClassVar, Generic, ParamSpec, cast

from . import _native
from ._call import GinnelError, Handler, T, c_callback, decode, reject_async, wait_in_slices
from ._native import lib

P = ParamSpec("P")
_UNDO_SECONDS = 10  # longer than a canceled call takes, unless a handler hangs

# The futures that await their callbacks. One C callback serves them all, since creating one is slow.
_pending: dict[int, Callable[[_native.Result], object]] = {}
_keys = itertools.count(1)
_complete = c_callback(_native.ResultFn, lambda key, view: _pending.pop(key)(view[0]), with_user=True)


class Future(Generic[T]):
    """A call in progress, from `start()`. Take its outcome once, with `result()` or `then()`."""

    def __init__(self, handle: int | None, convert: Callable[[Any], T],
                 tolerate: Callable[[GinnelError], bool] = lambda _: False) -> None:
        """`convert` gets the C result, even after an error for which `tolerate` returns true."""
        self._handle, self._convert, self._tolerate = handle, convert, tolerate
        self._is_taken = False

    def result(self) -> T:
        """Waits for the result and returns it, or raises its error. Ctrl-C cancels the call."""
        self._take()
        try:
            view = wait_in_slices(None, lambda ms: lib.ginnel_future_wait(self._handle, ms))
        except BaseException:
            self._abandon()
            raise
        return self._value(view[0])

    def then(self, done: Handler[T | GinnelError]) -> None:
        """Calls `done` once, as a handler, with the result or its `GinnelError`."""
        reject_async(done)
        self._take()
        key = next(_keys)
        _pending[key] = lambda result: done(self._outcome(result))
        lib.ginnel_future_then(self._handle, _complete, key)

    def cancel(self) -> None:
        """Ends the call with `Code.CANCELLED` and frees what it holds, unless it has already ended.

        A message may still be handled, and a write may still be applied.
        """
        lib.ginnel_future_cancel(self._handle)

    def _abandon(self) -> None:
        self.cancel()
        if view := lib.ginnel_future_wait(self._handle, 0):
            self._outcome(view[0])  # dropping it frees a lock or stream

    def _take(self) -> None:
        if self._is_taken:
            raise RuntimeError("the outcome of this future has already been taken")
        self._is_taken = True

    def _value(self, result: _native.Result) -> T:
        if result.error and not self._tolerate(GinnelError._from_c(result.error[0])):
            raise GinnelError._from_c(result.error[0])
        return self._convert(result)

    def _outcome(self, result: _native.Result) -> T | GinnelError:
        try:
            return self._value(result)
        except Exception as error:  # also a warning that is configured to be an error
            return cast(GinnelError, error.with_traceback(None))

    def __del__(self) -> None:
        if lib is not None:
            lib.ginnel_future_free(self._handle)


class ThreadFuture(Future[T]):
    """A call on a thread of its own, which ends only once it has undone its work; see future.h.

    `release` gets a result that nobody takes, because the caller was interrupted or has dropped the future.
    At exit, the call is canceled, unless it has a `linger` time to finish.
    """

    unfinished: ClassVar[weakref.WeakSet[ThreadFuture[Any]]] = weakref.WeakSet()

    def __init__(self, handle: int | None, convert: Callable[[Any], T], release: Handler[T],
                 tolerate: Callable[[GinnelError], bool] = lambda _: False, linger: float = 0) -> None:
        super().__init__(handle, convert, tolerate)
        self._release, self._linger, self._pid = release, linger, os.getpid()
        self.unfinished.add(self)

    @classmethod
    def end_all(cls) -> None:
        """Ends the threads that would otherwise call into a finalized interpreter."""
        calls = list(cls.unfinished)
        deadline = time.monotonic() + max((call._linger for call in calls), default=0) + _UNDO_SECONDS
        for call in calls:
            if not call._linger:
                call.cancel()
            if not call._is_taken:
                call.then(call._discard)
        while cls.unfinished and time.monotonic() < deadline:
            time.sleep(0.01)

    def result(self) -> T:
        try:
            return super().result()
        finally:
            self.unfinished.discard(self)

    def then(self, done: Handler[T | GinnelError]) -> None:
        def finish(outcome: T | GinnelError) -> None:
            try:
                done(outcome)
            finally:
                self.unfinished.discard(self)

        reject_async(done)
        super().then(finish)

    def _abandon(self) -> None:
        self.cancel()
        self._discard(self._outcome(wait_in_slices(None, lambda ms: lib.ginnel_future_wait(self._handle, ms))[0]))

    def _discard(self, outcome: T | GinnelError) -> None:
        if not isinstance(outcome, Exception):
            self._release(outcome)

    def __del__(self) -> None:
        if self._is_taken or lib is None or self._pid != os.getpid():
            return super().__del__()
        successor = copy.copy(self)  # takes over the handle, because an object is finalized only once
        self.unfinished.add(successor)
        successor.then(successor._discard)


def blocking(begin: Callable[P, Future[T]]) -> Callable[P, T]:
    """Turns a method that returns a Future into one that waits for it. `start()` undoes this."""

    @functools.wraps(begin)
    def wait(*arguments: P.args, **options: P.kwargs) -> T:
        return begin(*arguments, **options).result()

    # help() would otherwise claim that the method returns the Future. The annotations are strings.
    signature = inspect.signature(begin)
    result = signature.return_annotation.removeprefix("Future[").removesuffix("]")
    vars(wait)["__signature__"] = signature.replace(return_annotation=result)
    return wait


def start(method: Callable[P, T], /, *arguments: P.args, **options: P.kwargs) -> Future[T]:
    """Calls a method without blocking, and returns a `Future`. It must be one of those marked `@blocking`.

        ginnel.start(node.request, "bob", "time", "").then(print)
    """
    bound: Any = method
    if not hasattr(bound, "__wrapped__"):
        raise TypeError(f"{bound.__name__}() has no asynchronous form")
    return bound.__wrapped__(bound.__self__, *arguments, **options)


def to_none(_: object) -> None:
    pass


def to_text(result: _native.Result) -> str:
    return decode(result.text)


def to_list(item_type: Any, convert: Callable[[Any], T]) -> Callable[[_native.Result], list[T]]:
    """Returns a function that converts a result's items, each given as a pointer of `item_type`."""
    return lambda result: [convert(c.cast(item, item_type)) for item in result.items[:result.item_count]]
