"""The member list, member tags and queries of a network."""
from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from . import _native, _types
from ._call import Data, Handler, c_callback, c_string, tag_changes
from ._future import Future, blocking, to_none
from ._handle import NodeHandle, Subscription
from ._message import Request
from ._native import lib
from ._query import Members, QueryResult, query_callback, start_query
from ._types import Member


class Gossip:
    """The network's member list, member tags and queries. See `Node.gossip()`."""

    def __init__(self, node: NodeHandle) -> None:
        self._node = node

    @blocking
    def members(self) -> Future[list[Member]]:
        """Returns the gossip members, including this node, as a list of `Member`."""
        return Future(lib.ginnel_gossip_members(self._node._checked_handle()), _types.to_members)

    def on_member(self, handler: Handler[Member]) -> Subscription:
        """Calls `handler(Member)` when a member joins, changes, becomes suspect, fails or leaves."""
        function = c_callback(_native.MemberFn, handler, _types.to_member)
        return self._node._subscribe(lib.ginnel_gossip_on_member, function)

    @blocking
    def change_tags(self, set: Mapping[str, str] | None = None, remove: Iterable[str] = ()) -> Future[None]:
        """Sets the member tags in the dict `set` and removes those named in `remove`.

        Tags persist across restarts.
        """
        call = lib.ginnel_gossip_change_tags(self._node._checked_handle(), tag_changes(set, remove))
        return Future(call, to_none)

    @blocking
    def query(self, name: str, data: Data = b"", timeout: float = 5, *, members: Members = None,
              tags: Mapping[str, str] | None = None, max_responses: int = 0) -> Future[QueryResult]:
        """Sends a gossip query of up to about 700 bytes, and collects responses until `timeout` or `max_responses`.

        It goes to all members, including this one, or to those named in `members` whose member tags contain the RE2
        patterns in `tags`. Delivery is best effort. Access rules apply as `query/NAME`, but every member can read it.
        Gossip takes several rounds, so allow a few seconds.
        """
        return start_query(lib.ginnel_gossip_query, self._node._checked_handle(), name, data, timeout, members, tags,
                           max_responses)

    def on_query(self, name: str, handler: Callable[[Request], Data | None]) -> Subscription:
        """Like `Node.on_request()`, for gossip queries. A response has up to about 900 bytes; a failure sends nothing."""
        return self._node._subscribe(lib.ginnel_gossip_on_query, query_callback(handler), c_string(name))
