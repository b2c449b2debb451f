"""The key-value store for asyncio."""
from __future__ import annotations

from collections.abc import MutableSet
from typing import Any

from . import _kv
from ._aio_bridge import Receiver, awaitable, threadsafe
from ._call import Code, GinnelError
from ._kv import KvEntries, KvEntry, WatchBuffer, suppress_code
from ._native import lib
from ._node import Node


class Kv:
    """The linearizable store, with `get`, `list`, `put`, `delete` and `new_request_id` as in `ginnel.Kv`.

    A canceled write may take effect.
    """

    get = awaitable(_kv.Kv.get)
    list = awaitable(_kv.Kv.list)
    put = awaitable(_kv.Kv.put)
    delete = awaitable(_kv.Kv.delete)
    new_request_id = awaitable(_kv.Kv.new_request_id)

    def __init__(self, node: Node, receivers: MutableSet[Receiver[Any]]) -> None:
        self._node, self._raw, self._receivers = node, node.kv, receivers

    def watch(self, prefix: str = "") -> KvWatch:
        """Reports the entries whose keys start with `prefix`, and then each change. See `ginnel.Kv.watch()`."""
        watch = KvWatch(self._node, prefix)
        self._receivers.add(watch)
        return watch


class KvWatch(Receiver[KvEntry]):
    """A `Receiver` that behaves like `ginnel.KvCursor`. A canceled wait loses nothing."""

    def __init__(self, node: Node, prefix: str) -> None:
        super().__init__()
        self._subscription = self._buffer = WatchBuffer(node, prefix, threadsafe(self._changed.set))

    @property
    def synced(self) -> bool:
        """See `ginnel.KvCursor.synced`."""
        return self._buffer.synced

    @property
    def error(self) -> GinnelError | None:
        """See `ginnel.KvCursor.error`."""
        return self._buffer.error

    async def read(self) -> KvEntries:
        """See `ginnel.KvCursor.read()`."""
        while not self._buffer.poll():
            await self._wait()
        return self._buffer.take_batch()

    async def __anext__(self) -> KvEntry:
        with suppress_code(Code.CLOSED):
            while True:
                if not self._buffer.poll():
                    await self._wait()
                elif entry := self._buffer.take_entry():
                    return entry
        raise StopAsyncIteration

    def _end_iteration(self) -> None:
        """An unread watch blocks nobody, so it stays open for a later loop."""

    def __del__(self) -> None:
        if lib is not None and hasattr(self, "_buffer"):  # opening may have failed
            self._buffer.cancel()
