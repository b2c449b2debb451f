"""The eventually consistent metadata store."""
from __future__ import annotations

import ctypes as c
from collections.abc import Callable
from typing import Any, NamedTuple

from . import _native
from ._call import (CFunction, Code, Data, Handler, c_callback, c_string, copy_data, create_handle, from_c_string,
                    milliseconds, to_bytes)
from ._future import Future, blocking, to_list, to_none
from ._handle import Subscription, SubscriptionOwner
from ._native import lib


class Value(NamedTuple):
    """A versioned value from `Metadata`.

    - `key`: the key; empty for the published value.
    - `data`: the value as bytes.
    - `version`: identifies the write.
    - `writer`: the name of the node that wrote the value.
    - `deleted`: true if a watch is reporting the deletion of the key.
    """

    key: str
    data: bytes
    version: str
    writer: str
    deleted: bool

    @property
    def text(self) -> str:
        """`data` decoded as UTF-8, with invalid bytes replaced."""
        return self.data.decode("utf-8", "replace")


class Metadata:
    """An eventually consistent store that gossip replicates to every member. See `Node.metadata`.

    Calls use the local replica, so they work without a hub, and reads may be stale. The last writer wins,
    so a read-modify-write can lose updates even under a lock.

    Writes fail with `Code.CLOCK` if this host's clock is more than five minutes from the other members', and
    with `Code.LIMIT` if keys or tombstones fill the store or this writer's quota. They return once they are on this
    member's disk, if it has a directory. After `Code.FILE`, a write is in effect but not yet saved.
    """

    def __init__(self, owner: SubscriptionOwner, handle: Callable[[], int]) -> None:
        self._owner, self._handle = owner, handle

    @blocking
    def put(self, key: str, data: Data) -> Future[None]:
        """Sets `key` (1 to 512 bytes) to `data` (up to 1 MiB)."""
        raw = to_bytes(data)
        return Future(lib.ginnel_metadata_put(self._handle(), c_string(key), raw, len(raw)), to_none)

    @blocking
    def delete(self, key: str) -> Future[None]:
        """Deletes `key`. Its tombstone counts as a key against the limits for 48 hours."""
        return Future(lib.ginnel_metadata_delete(self._handle(), c_string(key)), to_none)

    @blocking
    def get(self, key: str) -> Future[Value | None]:
        """Returns the `Value` of `key` in the local replica, or None if it is absent."""
        return _read(lib.ginnel_metadata_get(self._handle(), c_string(key)))

    @blocking
    def keys(self, prefix: str = "") -> Future[list[str]]:
        """Returns a sorted list of the keys that start with `prefix`."""
        return Future(lib.ginnel_metadata_keys(self._handle(), c_string(prefix)),
                      to_list(c.c_char_p, lambda key: from_c_string(key.value)))

    @blocking
    def wait_synced(self, timeout: float | None = None) -> Future[None]:
        """Waits for the first sync, or fails with `Code.TIMEOUT`.

        Until then, reads may miss existing keys. Fails with `Code.CLOCK` if clock skew keeps entries from this member.
        """
        return Future(lib.ginnel_metadata_wait_synced(self._handle(), milliseconds(timeout)), to_none)

    def watch(self, prefix: str, handler: Handler[Value]) -> Subscription:
        """Calls `handler(Value)` for each key that starts with `prefix`, and then for each change.

        Rapid changes may be coalesced, but the latest state of a key is always reported.
        """
        return self._watch(lib.ginnel_metadata_watch, handler, c_string(prefix))

    @blocking
    def publish(self, data: Data) -> Future[None]:
        """Sets the one value that has no key."""
        raw = to_bytes(data)
        return Future(lib.ginnel_metadata_publish(self._handle(), raw, len(raw)), to_none)

    @blocking
    def read(self) -> Future[Value | None]:
        """Returns the published `Value`, or None if there is none."""
        return _read(lib.ginnel_metadata_read(self._handle()))

    def watch_published(self, handler: Handler[Value]) -> Subscription:
        """Like `watch()`, for the published value."""
        return self._watch(lib.ginnel_metadata_watch_published, handler)

    def _watch(self, function: CFunction, handler: Handler[Value], *arguments: Any) -> Subscription:
        callback = c_callback(_native.ValueFn, handler, _value)
        return Subscription(self._owner, create_handle(function, self._handle(), *arguments, callback, None), callback)


def _value(view: Any) -> Value:
    value = view[0]
    return Value(from_c_string(value.key), copy_data(value), from_c_string(value.version),
                 from_c_string(value.writer), bool(value.deleted))


def _read(call: int) -> Future[Value | None]:
    to_values = to_list(c.POINTER(_native.Value), _value)
    return Future(call, lambda result: next(iter(to_values(result)), None), lambda error: error.code == Code.UNKNOWN_KEY)
