"""Replicated data: the key-value store and the network metadata."""
from __future__ import annotations

import ctypes as c
import os
from typing import TYPE_CHECKING, Any, NamedTuple

from . import _native
from ._call import (CFunction, Code, Data, GinnelError, Handler, c_callback, c_string, check, check_in_slices, collect,
                    copy_data, to_bytes)
from ._message import Subscription
from ._native import lib

if TYPE_CHECKING:
    from ._node import Node


class Value(NamedTuple):
    """A versioned value from `Kv` or `Metadata`.

    - `key`: the key; empty for the metadata value.
    - `data`: the value as bytes.
    - `version`: an opaque string to pass as `expected_version`.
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


class Kv:
    """A last-writer-wins key-value store that is replicated to every node. See `Node.kv`.

    A write with `expected_version` fails with `Code.CONFLICT` unless the local replica has that version
    (`"0"` if the key must be absent). The check is local, so another node may still write concurrently.

    Writes wait up to 18 seconds for the first sync, and then fail with `Code.UNREACHABLE`. They fail with
    `Code.CLOCK` if this host's clock is more than five minutes from the other nodes'.
    """

    def __init__(self, node: Node) -> None:
        self._node = node

    def put(self, key: str, data: Data, expected_version: str = "") -> str:
        """Sets `key` (1 to 512 bytes) to `data` (up to 1 MiB) and returns the new version."""
        raw = to_bytes(data)
        return _write(lib.ginnel_kv_put, expected_version, self._node._checked_handle(), c_string(key),
                      raw, len(raw))

    def delete(self, key: str, expected_version: str = "") -> str:
        """Deletes `key` and returns the version of the deletion."""
        return _write(lib.ginnel_kv_delete, expected_version, self._node._checked_handle(), c_string(key))

    def get(self, key: str) -> Value | None:
        """Returns the `Value` of `key` in the local replica, or None if it is absent."""
        return _read(lib.ginnel_kv_get, self._node._checked_handle(), c_string(key))

    def keys(self, prefix: str = "") -> list[str]:
        """Returns a sorted list of the keys that start with `prefix`."""
        return collect(_native.TextFn, os.fsdecode, lib.ginnel_kv_keys, self._node._checked_handle(), c_string(prefix))

    def wait_synced(self, timeout: float | None = None) -> None:
        """Waits until this node has the network's data, or fails with `Code.TIMEOUT`.

        Until then, reads may miss existing keys.
        """
        check_in_slices(timeout, lib.ginnel_kv_wait_synced, self._node._checked_handle())

    def watch(self, prefix: str, handler: Handler[Value]) -> Subscription:
        """Calls `handler(Value)` for each key that starts with `prefix`, and then for each change.

        Rapid changes may be coalesced, but the latest state of a key is always reported.
        """
        return self._node._subscribe(lib.ginnel_kv_watch, _value_callback(handler), c_string(prefix))


class Metadata:
    """A single network-wide value with the same semantics as `Kv`. See `Node.metadata`."""

    def __init__(self, node: Node) -> None:
        self._node = node

    def publish(self, data: Data, expected_version: str = "") -> str:
        """Replaces the value and returns the new version."""
        raw = to_bytes(data)
        return _write(lib.ginnel_meta_publish, expected_version, self._node._checked_handle(), raw, len(raw))

    def read(self) -> Value | None:
        """Returns the current `Value`, or None if none has been published."""
        return _read(lib.ginnel_meta_read, self._node._checked_handle())

    def watch(self, handler: Handler[Value]) -> Subscription:
        """Calls `handler(Value)` with the current value, if any, and whenever it changes."""
        return self._node._subscribe(lib.ginnel_meta_watch, _value_callback(handler))


def _value(view: Any) -> Value:
    value = view[0]
    return Value(os.fsdecode(value.key), copy_data(value), os.fsdecode(value.version),
                 os.fsdecode(value.writer), bool(value.deleted))


def _value_callback(handler: Handler[Value]) -> Any:
    return c_callback(_native.ValueFn, handler, _value)


def _write(function: CFunction, expected_version: str, *arguments: Any) -> str:
    version = c.create_string_buffer(c_string(expected_version) or b"", _native.VERSION_SIZE)
    check(function, *arguments, version)
    return os.fsdecode(version.value)


def _read(function: CFunction, *arguments: Any) -> Value | None:
    found: list[Value] = []
    try:
        check(function, *arguments, _value_callback(found.append), None)
    except GinnelError as error:
        if error.code != Code.UNKNOWN_KEY:
            raise
    return found[0] if found else None
