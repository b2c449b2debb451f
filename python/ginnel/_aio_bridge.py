"""Carries results and events from the library's threads to an asyncio event loop."""
from __future__ import annotations

import asyncio
import collections
import contextlib
import inspect
import itertools
import time
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Hashable, MutableSet
from typing import Any, Concatenate, Generic

from ._call import ApplicationError, CFunction, Code, GinnelError, Handler, T
from ._future import Future, P, start
from ._handle import Subscription
from ._message import TURN_SECONDS, Delivery, Inbox, Message, Request
from ._native import lib
from ._node import Node

# Events that a Receiver holds, which covers a full key-value store twice. Further ones count as missed.
EVENTS_MAX = 1 << 18
_SENDS_PER_TURN = 64
# Most request handlers finish within this time, and so never pay for a cancellation callback.
_WATCH_DELAY_SECONDS = 0.02


def threadsafe(function: Callable[..., object]) -> Callable[..., None]:
    """Returns a function that any thread can call to run `function` on the current event loop."""
    loop = asyncio.get_running_loop()

    def schedule(*arguments: object) -> None:
        with contextlib.suppress(RuntimeError):  # the loop has been closed
            loop.call_soon_threadsafe(function, *arguments)

    return schedule


async def completion(call: Future[T], release: Handler[T] | None = None, *,
                     discard: Handler[T | GinnelError] | None = None) -> T:
    """Awaits a call. If that is canceled too late, `release` gets its result, or `discard` any outcome."""
    waiter: asyncio.Future[Any] = asyncio.get_running_loop().create_future()

    def abandon(outcome: Any) -> None:
        if discard:
            discard(outcome)
        elif release and not isinstance(outcome, Exception):
            release(outcome)

    call.then(threadsafe(lambda outcome: abandon(outcome) if waiter.cancelled() else waiter.set_result(outcome)))
    try:
        outcome = await waiter
    except asyncio.CancelledError:
        call.cancel()
        if not waiter.cancelled():
            abandon(waiter.result())
        raise
    if isinstance(outcome, Exception):
        raise outcome
    return outcome


async def thread_completion(call: Future[T], release: Callable[[T], object]) -> T:
    """Awaits a `ThreadFuture`. Cancellation waits until its work is undone, with `release` if it was too late."""
    waiter: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
    call.then(threadsafe(waiter.set_result))
    try:
        outcome = await asyncio.shield(waiter)
    except asyncio.CancelledError:
        call.cancel()
        if not isinstance(outcome := await asyncio.shield(waiter), Exception):
            await resolve(release(outcome))
        raise
    if isinstance(outcome, Exception):
        raise outcome
    return outcome


def awaitable(method: Callable[Concatenate[Any, P], T]) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """Makes a `@blocking` method awaitable, for a class whose `_raw` is the blocking object."""

    async def call(self: Any, /, *arguments: P.args, **options: P.kwargs) -> T:
        return await completion(start(getattr(self._raw, method.__name__), *arguments, **options))

    call.__name__, call.__qualname__, call.__doc__ = method.__name__, method.__qualname__, method.__doc__
    vars(call)["__signature__"] = inspect.signature(method)
    return call


async def when_ready(ready: asyncio.Event, attempt: Callable[[], T]) -> T:
    """Repeats `attempt` each time that `ready` is set, for as long as it fails with WOULD_BLOCK."""
    while True:
        try:
            return attempt()
        except GinnelError as error:
            if error.code != Code.WOULD_BLOCK:
                raise
        ready.clear()
        await ready.wait()


class SendQueues:
    """Keeps sends to one destination in order while they wait for its window."""

    def __init__(self, writable: asyncio.Event) -> None:
        self._writable, self._count = writable, 0
        self._queues: weakref.WeakValueDictionary[Hashable, asyncio.Lock] = weakref.WeakValueDictionary()

    async def submit(self, destination: Hashable, attempt: Callable[[], None]) -> None:
        if (self._queues and destination in self._queues) or not self._try(attempt):
            async with self._queues.setdefault(destination, asyncio.Lock()):  # acquired in FIFO order
                await when_ready(self._writable, attempt)
        self._count += 1
        if self._count % _SENDS_PER_TURN == 0:
            await asyncio.sleep(0)  # a send loop that never fills the window must not starve other tasks

    @staticmethod
    def _try(attempt: Callable[[], None]) -> bool:
        try:
            attempt()
        except GinnelError as error:
            if error.code != Code.WOULD_BLOCK:
                raise
            return False
        return True


async def resolve(result: T | Awaitable[T]) -> T:
    """Lets a handler be either a plain function or a coroutine function."""
    value: Any = result
    return await value if inspect.isawaitable(value) else value


def is_own_cancellation(error: BaseException) -> bool:
    """Distinguishes cancellation of the current task from that of something that it awaited."""
    task = asyncio.current_task()
    return isinstance(error, asyncio.CancelledError) and task is not None and task.cancelling() > 0


def report(error: BaseException) -> None:
    asyncio.get_running_loop().call_exception_handler({"message": "a Ginnel handler failed", "exception": error})


async def run_request_handler(respond: Callable[[Request], Awaitable[None]], request: Request) -> None:
    """Awaits `respond` for a request or query, and cancels it if the requester stops waiting before it has replied."""
    loop, timeout = asyncio.get_running_loop(), asyncio.timeout(None)
    # A handler may keep its request to answer it later. If it then drops the request, that must fail at once, so the
    # callbacks below reach it only through this list, which is emptied when the handler ends.
    running = [request]
    timer: asyncio.TimerHandle

    def expire(is_first: bool = False) -> None:
        nonlocal timer
        timer.cancel()
        # A handler may go on working after its reply.
        if not running or running[0]._is_answered or timeout.expired():
            return
        if running[0].canceled:
            timeout.reschedule(0)
            return
        # Repeated, because a loop with a coarse clock, as on Windows, runs timers early.
        timer = loop.call_later(running[0].remaining(), expire)
        if is_first:
            running[0].on_cancel(threadsafe(expire))

    timer = loop.call_later(min(request.remaining(), _WATCH_DELAY_SECONDS), expire, True)
    try:
        async with timeout:
            await respond(request)
    except ApplicationError as error:
        request._fail_if_pending(error)
    except BaseException as error:
        request._fail_if_pending()
        if not isinstance(error, Exception):
            raise
        if not (timeout.expired() and isinstance(error, TimeoutError)):
            report(error)
    finally:
        timer.cancel()
        running.clear()


class Receiver(Generic[T]):
    """A subscription that one task reads with `async for`.

    Iteration ends when it is canceled, its `with` block ends or the node closes. Without a `with` block,
    leaving the `async for` loop cancels it.
    """

    _subscription: Subscription

    def __init__(self) -> None:
        self._changed = asyncio.Event()
        self._canceled = False
        self._in_with_block = False
        self._dropped = 0
        self._tasks: set[asyncio.Task[None]] = set()
        self._reader: asyncio.Task[Any] | None = None

    @property
    def missed(self) -> int:
        """The number of events dropped because the application fell behind."""
        return self._subscription.missed + self._dropped

    def cancel(self) -> None:
        """Unsubscribes, and cancels running handlers other than the calling one."""
        self._canceled = True
        self._subscription.cancel()
        self._changed.set()
        for task in self._tasks - {asyncio.current_task()}:
            task.cancel()

    def __enter__(self) -> Receiver[T]:
        self._in_with_block = True
        return self

    def __exit__(self, exc_type: object, error: object = None, *_: object) -> None:
        self.cancel()

    def __aiter__(self) -> AsyncIterator[T]:
        return _Iteration(self)

    async def __anext__(self) -> T:
        raise NotImplementedError

    def _end_iteration(self) -> None:
        """An unread subscription would block its senders."""
        self._reader = None
        if not self._canceled and not self._in_with_block:
            self.cancel()

    def _has_other_reader(self) -> bool:
        return any(task and not task.done() for task in {self._reader, *self._tasks} - {asyncio.current_task()})

    async def _wait(self) -> None:
        self._changed.clear()
        await self._changed.wait()

    def _spawn(self, coroutine: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _serve(self, handle: Callable[[T], Coroutine[Any, Any, None]]) -> Receiver[T]:
        """Handles each item in its own task."""

        async def accept() -> None:
            async for item in self:
                self._spawn(handle(item))
                del item  # an abandoned stream ends with its last reference

        self._spawn(accept())
        return self


class _Iteration(AsyncIterator[T]):
    """Notifies a receiver when its `async for` loop is left.

    An asynchronous generator would be finalized only later, possibly after the next subscription has started.
    """

    def __init__(self, receiver: Receiver[T]) -> None:
        self._receiver, self._loop = receiver, asyncio.get_running_loop()

    def __anext__(self) -> Awaitable[T]:
        return self._receiver.__anext__()

    def __del__(self) -> None:
        with contextlib.suppress(RuntimeError):  # no loop is running
            if asyncio.get_running_loop() is self._loop:
                self._receiver._end_iteration()


class EventReceiver(Receiver[T]):
    """Queues the events of a subscription. An event replaces a queued one with the same `key`."""

    def __init__(self, registry: MutableSet[Receiver[Any]], subscribe: Callable[[Handler[Any]], Subscription],
                 key: Callable[[T], Hashable] | None = None, convert: Callable[[Any], T] = lambda event: event) -> None:
        super().__init__()
        self._key, self._convert, self._numbers = key, convert, itertools.count()
        self._events: collections.OrderedDict[Hashable, T] = collections.OrderedDict()
        self._subscription = subscribe(threadsafe(self._add))
        registry.add(self)

    def _add(self, event: Any) -> None:
        key = self._key(event) if self._key else next(self._numbers)
        if self._canceled or len(self._events) >= EVENTS_MAX and key not in self._events:
            self._dropped += 1
        else:
            self._events[key] = self._convert(event)
            self._changed.set()

    def cancel(self) -> None:
        super().cancel()
        if self._subscription._node._handle:  # what a closing node has reported stays readable
            self._events.clear()

    async def __anext__(self) -> T:
        self._reader = asyncio.current_task()
        while not self._events:
            if self._canceled:
                raise StopAsyncIteration
            await self._wait()
        return self._events.popitem(last=False)[1]


class StreamReceiver(EventReceiver[T]):
    def prepare_close(self) -> None:
        """Drops the queued streams if no task will take them, since closing would wait for them to end."""
        if not self._has_other_reader():
            self.cancel()


class InboxReceiver(Receiver[T]):
    """Takes an item from the library only when the application is about to see it."""

    def __init__(self, registry: MutableSet[Receiver[Any]], node: Node, open_inbox: CFunction, channel: str) -> None:
        super().__init__()
        wake = threadsafe(self._changed.set)

        def ready() -> bool:
            wake()
            return False

        self._subscription = self._inbox = Inbox(node, open_inbox, channel, ready)
        registry.add(self)

    def prepare_close(self) -> None:
        """Keeps the subscription only if a task other than the closing one will go on reading it."""
        if self._has_other_reader():
            self._inbox.is_read_during_close = True
        else:
            self.abandon()

    def abandon(self) -> None:
        """Like cancel(), without waiting for the current message to be processed."""
        self.cancel()
        self._inbox.fail()

    def interrupt(self) -> None:
        """Like abandon(), when another task may still be processing the current message."""
        self._inbox.aborted = True
        self.abandon()

    def _spawn(self, coroutine: Coroutine[Any, Any, None]) -> None:
        self._inbox.owner = self  # a handler stays subscribed even if the application drops its receiver
        super()._spawn(coroutine)

    def __del__(self) -> None:
        if hasattr(self, "_inbox"):  # subscribing may have failed
            self._inbox.abandon()


class RequestReceiver(InboxReceiver[Request]):
    def __init__(self, registry: MutableSet[Receiver[Any]], node: Node, channel: str) -> None:
        super().__init__(registry, node, lib.ginnel_inbox_open_requests, channel)
        self._running: dict[object, Request] = {}  # by task

    def prepare_close(self) -> None:
        super().prepare_close()
        if request := self._running.get(asyncio.current_task()):  # closing cannot wait for the handler that calls it
            request._fail_if_pending()
            self._tasks -= {asyncio.current_task()}

    async def __anext__(self) -> Request:
        self._reader = asyncio.current_task()
        await asyncio.sleep(0)  # a busy channel must not starve other tasks
        while not self._canceled:
            if request := self._inbox.take_request():
                return request
            await self._wait()
        raise StopAsyncIteration

    async def run(self, respond: Callable[[Request], Awaitable[None]]) -> None:
        """Handles one request, and starts a task for the next. Thus no request waits for its task to start."""
        if not (request := await anext(self, None)):
            return
        self._spawn(self.run(respond))
        task = asyncio.current_task()
        self._running[task] = request
        try:
            await run_request_handler(respond, request)
        finally:
            del self._running[task]


class MessageReceiver(InboxReceiver[Message]):
    def __init__(self, registry: MutableSet[Receiver[Any]], node: Node, channel: str, open_inbox: CFunction) -> None:
        super().__init__(registry, node, open_inbox, channel)
        self._is_iterating = False  # if so, the loop settles the current message
        self._turn_end = 0.0

    def cancel(self) -> None:
        super().cancel()
        if not self._is_iterating:
            self._inbox.fail()

    def __exit__(self, exc_type: object, error: object = None, *_: object) -> None:
        if (error is None or isinstance(error, Exception)) and not self._is_iterating:
            self._inbox.settle(error)
        elif exc_type is asyncio.CancelledError and not self._is_iterating:
            self._inbox.aborted = True
        self.cancel()

    def __aiter__(self) -> AsyncIterator[Message]:
        self._is_iterating = True
        return super().__aiter__()

    def _end_iteration(self) -> None:
        self._is_iterating = False
        if self._reader and self._reader.cancelling():
            self._inbox.aborted = True
        self._inbox.fail()  # an iterator cannot distinguish `break` from an exception
        super()._end_iteration()

    async def __anext__(self) -> Message:
        if not self._canceled and time.monotonic() < self._turn_end and not self._inbox.is_rejected:
            for message in self._inbox.messages:
                self._inbox.current = message
                return message
        self._inbox.settle()
        self._reader = asyncio.current_task()
        await asyncio.sleep(0)  # a busy channel must not starve other tasks
        while not self._canceled:
            if self._inbox.take_batch():
                self._turn_end = time.monotonic() + TURN_SECONDS
                self._inbox.current = message = next(self._inbox.messages)
                return message
            await self._wait()
        raise StopAsyncIteration

    async def run(self, handler: Handler[Message]) -> None:
        """Calls `handler` for one message at a time."""
        async for message in self:
            try:
                if (result := handler(message)) is not None:
                    await resolve(result)
            except (Exception, asyncio.CancelledError) as error:
                if is_own_cancellation(error):
                    raise
                self._inbox.settle(error)
                report(error)


class ConcurrentReceiver(InboxReceiver[Message]):
    """Runs a handler in a task per message. A message stays in the library until a task is free for it."""

    def __init__(self, registry: MutableSet[Receiver[Any]], node: Node, channel: str, open_inbox: CFunction) -> None:
        super().__init__(registry, node, open_inbox, channel)
        self._running: dict[object, Delivery] = {}  # by task

    def prepare_close(self) -> None:
        super().prepare_close()
        if delivery := self._running.get(asyncio.current_task()):  # closing cannot wait for the handler that calls it
            delivery.abort()
            self._tasks -= {asyncio.current_task()}

    async def run(self, handler: Handler[Message], slots: asyncio.Semaphore) -> None:
        """Handles one message, and starts a task for the next."""
        async with slots:
            while not (delivery := self._inbox.take_delivery()):
                if self._canceled:
                    return
                await self._wait()
            self._spawn(self.run(handler, slots))
            self._running[asyncio.current_task()] = delivery
            try:
                with delivery as message:
                    await resolve(handler(message))
            except (Exception, asyncio.CancelledError) as error:
                if is_own_cancellation(error):
                    raise
                report(error)
            finally:
                del self._running[asyncio.current_task()]
