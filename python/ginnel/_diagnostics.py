"""The status of peers, hubs and paths."""
from __future__ import annotations

from . import _native, _types
from ._call import Handler, c_callback, c_string, timeout_options
from ._future import Future, blocking
from ._handle import NodeHandle, Subscription
from ._native import lib
from ._types import Attempt, Endpoints, Hub, Peer


class Diagnostics:
    """What a node knows about its peers, its hubs, the paths to them and their subscriptions. See `Node.diagnostics()`."""

    def __init__(self, node: NodeHandle) -> None:
        self._node = node

    @blocking
    def peers(self) -> Future[list[Peer]]:
        """Returns the known peers as a list of `Peer`."""
        return Future(lib.ginnel_diagnostics_peers(self._node._checked_handle()), _types.to_peers)

    @blocking
    def hubs(self) -> Future[list[Hub]]:
        """Returns the known hubs as a list of `Hub`."""
        return Future(lib.ginnel_diagnostics_hubs(self._node._checked_handle()), _types.to_hubs)

    def on_path(self, handler: Handler[Peer]) -> Subscription:
        """Calls `handler(Peer)` when the path to a peer changes."""
        function = c_callback(_native.PeerFn, handler, _types.to_peer)
        return self._node._subscribe(lib.ginnel_diagnostics_on_path, function)

    @blocking
    def why(self, peer: str) -> Future[list[Attempt]]:
        """Returns the attempts to establish a path to `peer`, as a list of `Attempt`."""
        return Future(lib.ginnel_diagnostics_why(self._node._checked_handle(), c_string(peer)), _types.to_attempts)

    @blocking
    def endpoints(self, peer: str, timeout: float | None = 10) -> Future[Endpoints]:
        """Asks `peer`, which may be this node, for its `Endpoints`. Fails like a request on `ginnel.endpoints`."""
        call = lib.ginnel_diagnostics_endpoints(self._node._checked_handle(), c_string(peer), timeout_options(timeout))
        return Future(call, _types.to_endpoints)

    @blocking
    def subscribers(self, channel: str) -> Future[list[str]]:
        """Returns the Ids of the live nodes that receive messages on `channel`. Changes take seconds to spread.

        Blocks for up to 10 seconds while the node cannot know them, and then fails with `Code.HUB_UNREACHABLE`.
        """
        return Future(lib.ginnel_diagnostics_subscribers(self._node._checked_handle(), c_string(channel)), _types.to_ids)

    @blocking
    def responders(self, channel: str) -> Future[list[str]]:
        """Like `subscribers()`, for the nodes that respond to requests."""
        return Future(lib.ginnel_diagnostics_responders(self._node._checked_handle(), c_string(channel)), _types.to_ids)
