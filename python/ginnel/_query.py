"""Gossip queries, for nodes and standalone members."""
from __future__ import annotations

import ctypes as c
import itertools
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from . import _native
from ._call import (CFunction, Data, c_callback, c_string, check, decode, milliseconds, reject_async, to_bytes,
                    to_string_array)
from ._message import Request

Members = str | Iterable[str] | None


class QueryResult(NamedTuple):
    """What `Node.query()` has collected, in the order of arrival.

    - `acks`: the names of the members that got the query, even without a handler.
    - `responses`: a dict from a member's name to its response.
    """

    acks: list[str]
    responses: dict[str, bytes]


def run_query(function: CFunction, handle: int, name: str, data: Data, timeout: float, members: Members,
              tags: Mapping[str, str] | None, max_responses: int) -> QueryResult:
    if timeout <= 0 or max_responses < 0:
        raise ValueError("timeout must be positive, and max_responses must not be negative")
    result, raw = QueryResult([], {}), to_bytes(data)
    names = [members] if isinstance(members, str) else list(members or ())
    if members is not None and not names:
        return result  # to the C API, an empty list means all members

    def add(member: bytes, is_ack: int, payload: int, size: int) -> None:
        if is_ack:
            result.acks.append(decode(member))
        else:
            result.responses[decode(member)] = c.string_at(payload, size)

    options = _native.QueryOptions(c.sizeof(_native.QueryOptions), milliseconds(timeout), to_string_array(names),
                                   to_string_array(itertools.chain(*(tags or {}).items())), max_responses)
    check(function, handle, c_string(name), raw, len(raw), options, c_callback(_native.ResponseFn, add), None)
    return result


def query_callback(handler: Callable[[Request], Data | None]) -> Any:
    reject_async(handler)

    def respond(query: Request) -> None:
        if (response := handler(query)) is not None:
            reject_async(response)
            query.reply(response)

    return c_callback(_native.RequestFn, respond, Request)
