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
        """Returns a `KvWatch` that yields a `KvEntry` for each key that starts with `prefix`, and then each change in order.

        A watch outlasts outages. If it has missed changes, it yields the difference to the current state.
        """
        watch = KvWatch(self._node, prefix)
        self._receivers.add(watch)
        return watch


class KvWatch(Receiver[KvEntry]):
    """A watch that one task reads at its own pace, with `async for` or `read()`. A canceled wait loses nothing.

    Reading waits while the store or the daemon is unavailable. It raises other errors, such as `Code.DENIED`, and can
    then be continued. Unlike other receivers, a watch stays open when its `async for` loop is left.
    """

    def __init__(self, node: Node, prefix: str) -> None:
        super().__init__()
        self._subscription = self._buffer = WatchBuffer(node, prefix, threadsafe(self._changed.set))

    @property
    def synced(self) -> bool:
        """True once the current entries have been read. False from an interruption until reading has caught up."""
        return self._buffer.synced

    @property
    def error(self) -> GinnelError | None:
        """The cause of the current interruption, or None. Like `synced`, it is updated by reading."""
        return self._buffer.error

    async def read(self) -> KvEntries:
        """Waits for the next batch and returns it. The first one holds the current entries, and may be empty.

        Fails with `Code.CLOSED` once the watch is canceled or the node is closed.
        """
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
