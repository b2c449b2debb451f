"""Python bindings for Ginnel: messaging between programs, addressed by name or Id, across NATs.

    import ginnel
    node = ginnel.Node.join(token=ginnel.token_from_env(), name="alice")
    chat = node.on_message("chat", lambda m: print(m.text))
    node.send("bob", "chat", "hello")
    node.run()

The package requires only the standard library and `libginnel.so.4`. It loads the library from
`$GINNEL_LIBRARY` if that is set, and otherwise from the package directory or the system library path.

These conventions apply throughout:

- A `peer` is a node name, an Id string, or `"@master"` for the current Master. A `channel` is a name of
  1 to 64 bytes. `data` is a bytes-like object, or a string that is encoded as UTF-8.
- `headers` maps names to values, both strings, and arrives as `Message.headers`. A name is 1 to 255 printable ASCII
  characters other than space and `:`, and a value has no control characters other than tab. The limit is 128 headers
  and 16 KiB.
- To subscribe to the messages or requests of all channels with a prefix, end it in `*`, as in `"tele.*"`.
- Durations are in seconds, and timestamps are seconds since the Unix epoch.
- Failures raise `GinnelError`. "Fails with `Code.TIMEOUT`" refers to its `code` attribute. With that
  code, the exception is also a `TimeoutError`.
- Nodes are thread-safe. Handlers run serially on the node's handler thread, in order within each
  subscription, and their exceptions are printed to standard error. They may block, even on a request.
- Methods marked `@blocking` wait for their result. `start()` calls them without blocking, and returns a `Future`.
- For asyncio and `async def` handlers, use `ginnel.aio`. For ASGI and WSGI servers, use `ginnel.web`.
- The `Node.on_*` and `watch` methods return a `Subscription`.
- With `external=True` there are no threads. Use the node from a single thread, and call `Node.poll()`
  whenever `Node.fileno()` is readable.
- After `os.fork()`, calls in the child fail with `Code.CLOSED`. The parent is unaffected.
"""
from ._admin import Admin, check_policy
from ._call import ApplicationError, Code, GinnelError, GinnelTimeoutError
from ._diagnostics import Diagnostics
from ._future import Future, start
from ._gossip import Gossip
from ._handle import Subscription
from ._kv import Kv, KvCursor, KvEntries, KvEntry
from ._lock import Lock
from ._memberlist import Delegate, GossipMember, Memberlist
from ._message import Message, Request
from ._node import Node, token_from_env, version
from ._outbox import DeadLetter, Expired, Outbox
from ._metadata import Metadata, Value
from ._query import QueryResult
from ._socket import AcceptedSocket, DialedSocket, Identity, ListeningSocket, SocketPath, whois
from ._stream import Stream
from ._types import AckResult, Attempt, Endpoints, Failed, Hub, Losses, Master, Member, Peer, Undelivered

__version__ = version()

# The API reference follows this order.
__all__ = ["Node", "Message", "Request", "Subscription", "Stream", "Lock", "Kv", "KvEntry", "KvEntries", "KvCursor",
           "Metadata", "Value", "Peer", "Losses", "Attempt", "Hub", "Member", "Master", "Failed", "Undelivered",
           "GinnelError", "GinnelTimeoutError", "Code", "ApplicationError", "Outbox", "Expired", "DeadLetter",
           "Memberlist", "Delegate", "AckResult", "AcceptedSocket", "DialedSocket",
           "GossipMember", "QueryResult", "Endpoints", "ListeningSocket", "SocketPath", "Identity", "Admin",
           "Diagnostics", "Gossip", "Future", "start", "check_policy", "token_from_env", "version", "whois"]
