"""Gossip queries, for nodes and standalone members."""
from __future__ import annotations

import ctypes as c
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from . import _native
from ._call import (CFunction, Data, c_callback, c_string, copy_data, decode, milliseconds, reject_async, to_bytes,
                    to_pair_array, to_string_array)
from ._future import Future, to_list
from ._message import Request

Members = str | Iterable[str] | None


class QueryResult(NamedTuple):
    """What `Gossip.query()` has collected, in the order of arrival.

    - `acks`: the names of the members that got the query, even without a handler.
    - `responses`: a dict from a member's name to its response.
    """

    acks: list[str]
    responses: dict[str, bytes]


def start_query(function: CFunction, handle: int, name: str, data: Data, timeout: float, members: Members,
                tags: Mapping[str, str] | None, max_responses: int) -> Future[QueryResult]:
    if timeout <= 0 or max_responses < 0:
        raise ValueError("timeout must be positive, and max_responses must not be negative")
    names, raw = [members] if isinstance(members, str) else list(members or ()), to_bytes(data)
    if members is not None and not names:  # to the C API, an empty list means all members
        return Future(None, _to_result, tolerate=lambda _: True)
    options = _native.QueryOptions(c.sizeof(_native.QueryOptions), milliseconds(timeout), to_string_array(names),
                                   to_pair_array(tags), max_responses)
    return Future(function(handle, c_string(name), raw, len(raw), options), _to_result)


def _to_result(result: Any) -> QueryResult:
    items = to_list(c.POINTER(_native.Response), lambda view: view[0])(result)
    return QueryResult([decode(item.from_) for item in items if item.is_ack],
                       {decode(item.from_): copy_data(item) for item in items if not item.is_ack})


def query_callback(handler: Callable[[Request], Data | None]) -> Any:
    reject_async(handler)

    def respond(query: Request) -> None:
        if (response := handler(query)) is not None:
            reject_async(response)
            query.reply(response)

    return c_callback(_native.RequestFn, respond, Request)
