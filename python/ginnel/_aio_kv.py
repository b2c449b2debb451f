"""The key-value store for asyncio."""
from __future__ import annotations

from collections.abc import Callable, MutableSet
from typing import Any

from ._aio_bridge import Receiver, completion, threadsafe
from ._call import CFunction, Code, Data, GinnelError, T, c_string, decode, milliseconds, or_error, to_bytes
from ._kv import KvEntries, KvEntry, WatchBuffer, list_arguments, suppress_code, to_entries, write_options
from ._native import KvDoneFn, lib
from ._node import Node


class Kv:
    """The linearizable store. See `ginnel.Kv`. A canceled write continues until its timeout, and may take effect."""

    def __init__(self, node: Node, receivers: MutableSet[Receiver[Any]]) -> None:
        self._node, self._receivers = node, receivers

    async def get(self, key: str, *, timeout: float | None = 10) -> KvEntry | None:
        """See `ginnel.Kv.get()`."""
        with suppress_code(Code.UNKNOWN_KEY):
            return (await self._call(to_entries, lib.ginnel_kv_get_async, c_string(key), milliseconds(timeout)))[0]
        return None

    async def list(self, prefix: str = "", *, after: str = "", limit: int = 0, timeout: float | None = 10) -> KvEntries:
        """See `ginnel.Kv.list()`."""
        return await self._call(to_entries, lib.ginnel_kv_list_async, *list_arguments(prefix, after, limit, timeout))

    async def put(self, key: str, data: Data, *, expected_revision: int | None = None, fence: int = 0,
                  request_id: str | None = None, timeout: float | None = 10) -> int:
        """See `ginnel.Kv.put()`."""
        raw = to_bytes(data)
        return await self._call(lambda result: result[0].revision, lib.ginnel_kv_put_async, c_string(key), raw, len(raw),
                                write_options(expected_revision, fence, request_id, timeout))

    async def delete(self, key: str, *, expected_revision: int | None = None, fence: int = 0,
                     request_id: str | None = None, timeout: float | None = 10) -> int:
        """See `ginnel.Kv.delete()`."""
        return await self._call(lambda result: result[0].revision, lib.ginnel_kv_delete_async, c_string(key),
                                write_options(expected_revision, fence, request_id, timeout))

    async def new_request_id(self, *, timeout: float | None = 10) -> str:
        """See `ginnel.Kv.new_request_id()`."""
        return await self._call(lambda result: decode(result[0].request_id), lib.ginnel_kv_new_request_id_async,
                                milliseconds(timeout))

    def watch(self, prefix: str = "") -> KvWatch:
        """Reports the entries whose keys start with `prefix`, and then each change. See `ginnel.Kv.watch()`."""
        watch = KvWatch(self._node, prefix)
        self._receivers.add(watch)
        return watch

    async def _call(self, convert: Callable[[Any], T], start: CFunction, *arguments: Any) -> T:
        return await completion(lambda done: self._node._start_call(KvDoneFn, done, or_error(convert), start, *arguments))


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
