"""Standalone gossip members."""
from __future__ import annotations

import atexit
import ctypes as c
import weakref
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from . import _native
from ._call import (CFunction, Code, Data, GinnelError, LogHandler, StrPath, c_callback, c_string, check, collect,
                    copy_data, create_handle, decode, from_string_array, log_callback, milliseconds, new_struct,
                    reject_async, retired_callbacks, timeout_options, to_bytes, to_string_array)
from ._future import Future, blocking, start, to_none
from ._handle import Subscription, SubscriptionOwner
from ._message import Request
from ._metadata import Metadata
from ._native import lib
from ._query import Members, QueryResult, query_callback, start_query

_running: weakref.WeakSet[Memberlist] = weakref.WeakSet()


@atexit.register
def _shut_down_all() -> None:
    """Stops the threads that would otherwise call into a finalized interpreter."""
    for member in list(_running):
        member.shutdown()


class GossipMember(NamedTuple):
    """An entry of a `Memberlist`.

    - `name`, `address`: the member's unique name and its `ADDR:PORT`.
    - `state`, `suspected_by`: as in `Member`.
    - `incarnation`: the SWIM incarnation number.
    - `meta`: the member's metadata.
    """

    name: str
    address: str
    state: str
    incarnation: int
    meta: bytes
    suspected_by: list[str]


class Delegate:
    """The hooks of a `Memberlist`. Override those that you need.

    They run on the member's handler thread, one at a time. A slow one delays only other handlers.
    """

    def on_join(self, member: GossipMember) -> None:
        """Called when a member joins or rejoins. For the local one, `Memberlist()` may not have returned yet."""

    def on_leave(self, member: GossipMember) -> None:
        """Called when a member fails or leaves."""

    def on_update(self, member: GossipMember) -> None:
        """Called when a member's metadata or address changes."""

    def on_suspect(self, member: GossipMember, by: str) -> None:
        """Called when the member named `by` suspects `member`."""

    def on_conflict(self, member: GossipMember, other: str) -> None:
        """Called when the address `other` claims the name of `member`."""

    def on_message(self, data: bytes) -> None:
        """Receives a message or broadcast."""

    def accept_alive(self, member: GossipMember) -> bool:
        """Returns whether to admit `member`. An exception rejects it."""
        return True

    def accept_merge(self, members: list[GossipMember]) -> bool:
        """Returns whether to merge with the cluster of `members`. An exception rejects it."""
        return True

    def local_state(self, join: bool) -> Data:
        """Returns application data to exchange in a push/pull."""
        return b""

    def merge_remote_state(self, data: bytes, join: bool) -> None:
        """Receives another member's `local_state()`."""

    def ack_payload(self) -> Data:
        """Returns up to 512 bytes to attach to a probe ACK."""
        return b""

    def on_ping(self, member: GossipMember, rtt: float, payload: bytes) -> None:
        """Receives the RTT and `ack_payload()` of a direct probe."""


class Memberlist(SubscriptionOwner):
    """A member of a gossip cluster that is compatible with hashicorp/memberlist and needs no hub.

        with ginnel.Memberlist("a", "10.0.0.5") as members:
            members.join("10.0.0.2")
            print([member.name for member in members.members()])

    The arguments are the fields of the C++ `MemberlistOptions`. `tuning` maps the names of `Tuning` fields
    to counts or seconds, and `log` is as in `Node.join()`. Leaving a `with` block calls `shutdown()`.

    A join needs the hooks `accept_alive`, `accept_merge` and `local_state`. With any of them, a handler must
    not wait for `join()`, but use `ginnel.start()`.
    """

    def __init__(self, name: str | None = None, bind: str = "0.0.0.0:7946", *, advertise: str | None = None,
                 app: str | None = None, preset: str = "lan", protocol: str = "udp", label: str = "",
                 meta: Data = b"", keys: Iterable[bytes] = (), allowed: Iterable[str] = (),
                 tuning: Mapping[str, float] | None = None,
                 receive_buffer_bytes: int = 0, verify_incoming: bool = True, verify_outgoing: bool = True,
                 compress: bool = True, require_node_names: bool = False,
                 delegate_protocol: tuple[int, int, int] = (0, 0, 0), delegate: Delegate | None = None,
                 log: LogHandler | None = None, dir: StrPath | None = None, insecure: bool = False) -> None:
        super().__init__()
        raw_meta, raw_keys = to_bytes(meta), [to_bytes(key) for key in keys]
        settings = [_to_tuning(*setting) for setting in (tuning or {}).items()]
        self._options = _native.MemberlistOptions(  # keeps the callbacks alive
            c.sizeof(_native.MemberlistOptions), *map(c_string, (name, bind, advertise, app, preset, protocol, label)),
            meta=_borrow(raw_meta), keys=(_native.Bytes * len(raw_keys))(*map(_borrow, raw_keys)),
            key_count=len(raw_keys), allowed=to_string_array(allowed),
            tuning=(_native.Tuning * len(settings))(*settings), tuning_count=len(settings),
            receive_buffer_bytes=receive_buffer_bytes, accept_plaintext=not verify_incoming,
            send_plaintext=not verify_outgoing, no_compression=not compress, require_node_names=require_node_names,
            delegate_protocol=delegate_protocol, delegate=c.pointer(_to_hooks(delegate or Delegate())),
            log=log_callback(log), dir=c_string(dir), insecure=insecure)
        self._handle: int = create_handle(lib.ginnel_memberlist_create, self._options)
        _running.add(self)

    def __enter__(self) -> Memberlist:
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()

    def __del__(self) -> None:
        if lib is not None and hasattr(self, "_handle"):
            retired_callbacks.append(self._options)
            lib.ginnel_memberlist_free(self._handle)

    @blocking
    def join(self, *addresses: str, timeout: float = 10) -> Future[int]:
        """Tries each `HOST[:PORT]` once and returns how many responded. Fails if none did."""
        return Future(lib.ginnel_memberlist_join(self._handle, to_string_array(addresses), timeout_options(timeout)),
                      lambda result: result.count)

    def add_seed(self, address: str) -> None:
        """Keeps trying to join `address` whenever no member has it."""
        check(lib.ginnel_memberlist_add_seed, self._handle, c_string(address))

    @blocking
    def leave(self, timeout: float = 5) -> Future[None]:
        """Announces that this member is leaving, and waits for that to propagate."""
        return Future(lib.ginnel_memberlist_leave(self._handle, timeout_options(timeout)), to_none)

    def shutdown(self) -> None:
        """Stops immediately. Without a prior `leave()`, the others see a failure."""
        check(lib.ginnel_memberlist_shutdown, self._handle)
        for subscription in list(self._subscriptions):
            subscription.cancel()

    def members(self, include_departed: bool = False) -> list[GossipMember]:
        """Returns the members, including this one, sorted by name."""
        return collect(_native.GossipMemberFn, _member, lib.ginnel_memberlist_members, self._handle, include_departed)

    def local(self) -> GossipMember:
        """Returns this member's own entry."""
        return collect(_native.GossipMemberFn, _member, lib.ginnel_memberlist_local, self._handle)[0]

    def health_score(self) -> int:
        """Returns the Lifeguard health score; 0 is healthy."""
        score = c.c_int()
        check(lib.ginnel_memberlist_health_score, self._handle, score)
        return score.value

    def update_node(self, meta: Data) -> None:
        """Replaces this member's metadata (at most 512 bytes)."""
        check(lib.ginnel_memberlist_update_node, self._handle, *_sized(meta))

    def send_best_effort(self, name: str, data: Data) -> None:
        """Sends one datagram to a member."""
        check(lib.ginnel_memberlist_send_best_effort, self._handle, c_string(name), *_sized(data))

    @blocking
    def send_reliable(self, name: str, data: Data, timeout: float = 10) -> Future[None]:
        """Sends a message over a stream, and waits until the member has received it."""
        call = lib.ginnel_memberlist_send_reliable(self._handle, c_string(name), *_sized(data), timeout_options(timeout))
        return Future(call, to_none)

    def send_to(self, address: str, data: Data) -> None:
        """Sends one datagram to `ADDR[:PORT]`."""
        check(lib.ginnel_memberlist_send_to, self._handle, c_string(address), *_sized(data))

    def broadcast(self, data: Data, subject: str = "") -> None:
        """Queues a broadcast, which replaces a queued one with the same `subject`."""
        check(lib.ginnel_memberlist_broadcast, self._handle, *_sized(data),
              new_struct(_native.BroadcastOptions, subject=c_string(subject)))

    @blocking
    def ping(self, name: str) -> Future[float]:
        """Pings a member and returns the RTT."""
        return Future(lib.ginnel_memberlist_ping(self._handle, c_string(name)), lambda result: result.rtt_seconds)

    @blocking
    def query(self, name: str, data: Data = b"", timeout: float = 5, *, members: Members = None,
              tags: Mapping[str, str] | None = None, max_responses: int = 0) -> Future[QueryResult]:
        """Like `Node.query()`. Fails with `Code.WRONG_APP` if the app is `none`."""
        return start_query(lib.ginnel_memberlist_query, self._handle, name, data, timeout, members, tags, max_responses)

    def on_query(self, name: str, handler: Callable[[Request], Data | None]) -> Subscription:
        """Like `Node.on_query()`."""
        callback = query_callback(handler)
        handle = create_handle(lib.ginnel_memberlist_on_query, self._handle, c_string(name), callback, None)
        return Subscription(self, handle, callback)

    def add_key(self, key: bytes) -> None:
        """Adds a key of 16, 24 or 32 bytes to the local keyring."""
        check(lib.ginnel_memberlist_add_key, self._handle, *_sized(key))

    def use_key(self, key: bytes) -> None:
        """Makes an installed key the primary key."""
        check(lib.ginnel_memberlist_use_key, self._handle, *_sized(key))

    def remove_key(self, key: bytes) -> None:
        """Removes a key other than the primary key."""
        check(lib.ginnel_memberlist_remove_key, self._handle, *_sized(key))

    def key_ring(self) -> list[bytes]:
        """Returns the encryption keys, primary first."""
        return collect(_native.DataFn, c.string_at, lib.ginnel_memberlist_key_ring, self._handle)

    def require_encryption(self, incoming: bool, outgoing: bool) -> None:
        """Sets whether incoming and outgoing messages must be encrypted."""
        check(lib.ginnel_memberlist_require_encryption, self._handle, incoming, outgoing)

    def stop(self) -> None:
        """Stops acknowledging probes, so that the others soon mark this member as failed."""
        check(lib.ginnel_memberlist_stop, self._handle)

    def start(self) -> None:
        """Reverses `stop()`."""
        check(lib.ginnel_memberlist_start, self._handle)

    @property
    def metadata(self) -> Metadata:
        """The eventually consistent `Metadata` store."""
        return Metadata(self, lambda: lib.ginnel_memberlist_metadata(self._handle))

    @blocking
    def publish(self, data: Data) -> Future[None]:
        """Sets the single cluster-wide value, like pekonode's Publish."""
        return start(self.metadata.publish, data)

    def read(self) -> bytes | None:
        """Returns the cluster-wide value, or None if there is none yet. `metadata.read()` tells whether it may exist."""
        try:
            value = self.metadata.read()
        except GinnelError as error:
            if error.code != Code.UNAVAILABLE:
                raise
            return None
        return value.data if value else None


def _sized(data: Data) -> tuple[bytes, int]:
    raw = to_bytes(data)
    return raw, len(raw)


def _borrow(data: bytes) -> _native.Bytes:
    return _native.Bytes(c.cast(c.c_char_p(data), c.c_void_p), len(data))


def _member(view: Any) -> GossipMember:
    member = view[0]
    return GossipMember(decode(member.name), decode(member.address), decode(member.state), member.incarnation,
                        copy_data(member.meta), from_string_array(member.suspected_by))


def _to_tuning(name: str, value: float) -> _native.Tuning:
    is_duration = name.endswith(("_interval", "_timeout", "_time"))
    return _native.Tuning(c_string(name), milliseconds(value) if is_duration else value)


def _to_hooks(delegate: Delegate) -> _native.Delegate:
    """Registers only overridden hooks, because some of them make the member do extra work."""
    provided: dict[str, bytes] = {}  # the library reads these after the hook has returned

    def provide(hook: str, out: Any, data: Data) -> None:
        provided[hook] = to_bytes(data)
        out[0] = _borrow(provided[hook])

    adapters: dict[str, CFunction] = {
        "on_join": lambda view: delegate.on_join(_member(view)),
        "on_leave": lambda view: delegate.on_leave(_member(view)),
        "on_update": lambda view: delegate.on_update(_member(view)),
        "on_suspect": lambda view, by: delegate.on_suspect(_member(view), decode(by)),
        "on_conflict": lambda view, other: delegate.on_conflict(_member(view), decode(other)),
        "on_message": lambda data, size: delegate.on_message(c.string_at(data, size)),
        "accept_alive": lambda view: bool(delegate.accept_alive(_member(view))),
        "accept_merge": lambda views, count: bool(delegate.accept_merge(list(map(_member, views[:count])))),
        "local_state": lambda join, out: provide("local_state", out, delegate.local_state(bool(join))),
        "merge_remote_state": lambda data, size, join: delegate.merge_remote_state(c.string_at(data, size), bool(join)),
        "ack_payload": lambda out: provide("ack_payload", out, delegate.ack_payload()),
        "on_ping": lambda view, rtt, data, size: delegate.on_ping(_member(view), rtt, c.string_at(data, size)),
    }
    hooks = _native.Delegate(c.sizeof(_native.Delegate))
    for name, adapter in adapters.items():
        method = getattr(delegate, name)
        if getattr(method, "__func__", None) is not getattr(Delegate, name):
            reject_async(method)
            setattr(hooks, name, c_callback(_native.HOOKS[name], adapter))
    return hooks
