"""The part of a node that its stores, inboxes and outboxes use, and the subscriptions that it owns."""
from __future__ import annotations

import os
import threading
from collections.abc import Callable
from typing import Any

from ._call import CFunction, T, check, closed_error, collect, create_handle, retired_callbacks, wait_in_slices
from ._native import lib


class SubscriptionOwner:
    """A C handle that keeps its subscriptions alive."""

    _handle: int | None

    def __init__(self) -> None:
        self._subscriptions: set[Subscription] = set()


class Subscription:
    """A registered handler, active until it is canceled, its `with` block ends or the node closes.

    The node holds a reference to it, so you only need to store it in order to cancel it.
    """

    _count_missed = lib.ginnel_missed
    _is_needed_by_close = False  # stays active while the node closes in the background

    def __init__(self, node: SubscriptionOwner, handle: int, function: object) -> None:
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


class NodeHandle(SubscriptionOwner):
    """Makes calls on a `ginnel_node`, and drives its event loop if that is external."""

    def __init__(self, handle: int, external: bool) -> None:
        super().__init__()
        self._handle = handle  # None once closed
        self._external = external
        self._pid, self._polling_thread = os.getpid(), threading.get_ident()
        self._stopped = threading.Event()
        self._outboxes: set[object] = set()  # they keep sending without other references

    def fileno(self) -> int:
        """Returns a descriptor, for `select`, that is readable when `poll()` has work to do.

        Returns -1 unless the node was created with `external=True`.
        """
        return lib.ginnel_fd(self._checked_handle())

    def next_deadline(self) -> float | None:
        """Returns the seconds until `poll()` must next be called, or None if there is no deadline.

        Only needed by applications that do not watch `fileno()`.
        """
        remaining = lib.ginnel_next_deadline_ms(self._checked_handle())
        return None if remaining < 0 else remaining / 1000

    def poll(self, wait: float = 0) -> None:
        """Processes pending events, and continues for `wait` seconds or until `stop()`.

        Requires `external=True`. Does nothing inside a handler.
        """
        handle = self._checked_handle()
        self._polling_thread = threading.get_ident()

        def poll_once(timeout_ms: int) -> bool:
            check(lib.ginnel_poll, handle, timeout_ms)
            return not self._handle or self._stopped.is_set()

        wait_in_slices(0 if lib.ginnel_in_callback(handle) else wait, poll_once)

    def _is_usable_here(self) -> bool:
        """Returns false in a forked child, and with an external loop on any thread but the one that polls."""
        return self._pid == os.getpid() and (not self._external or self._polling_thread == threading.get_ident())

    def _checked_handle(self) -> int:
        if not self._handle:
            raise closed_error("node")
        return self._handle

    def _collect(self, prototype: Any, convert: Callable[..., T], function: CFunction, *arguments: Any) -> list[T]:
        return collect(prototype, convert, function, self._checked_handle(), *arguments)

    def _subscribe(self, subscribe: CFunction, function: object, *arguments: Any) -> Subscription:
        handle = create_handle(subscribe, self._checked_handle(), *arguments, function, None)
        return Subscription(self, handle, function)
