"""The snapshots and reports that a node returns, and their conversion from C."""
from __future__ import annotations

import ctypes as c
from typing import Any, NamedTuple

from . import _native
from ._call import GinnelError, copy_data, decode, from_header_array, from_string_array
from ._future import to_list


class Failed(NamedTuple):
    """A peer that did not acknowledge `Node.send_acked()`.

    - `peer`: the name or Id given by the caller.
    - `error`: the cause, as a `GinnelError`.
    """

    peer: str
    error: GinnelError


class AckResult(list[Failed]):
    """The result of `Node.send_acked()`: the list of its failures, which is empty on success.

    - `reached`: for each of the caller's peers, the Id of the node that acknowledged the message, or else that of the
      last attempt. Empty if there was none. This shows whom `"@any"` has selected.
    """

    reached: list[str]


class Peer(NamedTuple):
    """A snapshot of a peer and the path to it.

    - `id`, `name`: the peer's identity. `id` is empty for a WireGuard client.
    - `address`: the overlay address; may be empty.
    - `state`: `online`, `connecting` or `down`.
    - `path`: `none`, `lan`, `direct`, `punched`, `direct-tcp`, `relay-udp` or `relay-tcp`.
    - `rtt`: the round-trip time, or None if unknown.
    - `rx_bytes`, `tx_bytes`: the bytes received from and sent to the peer.
    - `via`: the relay; empty for a direct path.
    - `endpoint`: the remote `ADDR:PORT`; may be empty.
    - `reason`: an `R_*` code that explains why the path is not direct, or empty.
    - `loss`: the packet loss rate from 0 to 1, or None if unknown.
    - `mtu`: the largest unfragmented IP packet in bytes; 0 if there is no path.
    - `last_seen`: a timestamp, or None if the peer has never been seen.
    - `losses`: the `Losses` counters.
    """

    id: str
    name: str
    address: str
    state: str
    path: str
    rtt: float | None
    rx_bytes: int
    tx_bytes: int
    via: str
    endpoint: str
    reason: str
    loss: float | None
    mtu: int
    last_seen: float | None
    losses: Losses


class Losses(NamedTuple):
    """Loss counters for one peer since the node started.

    - `not_sent`: undelivered messages that were never sent.
    - `unknown`: undelivered messages that may have arrived.
    - `kcp_packets`: dropped KCP packets, which are retransmitted.
    - `ip_packets`: IP packets dropped while waiting for a session, or for a spoofed source address.
    - `frames`: pings and datagrams dropped on queue overflow.
    """

    not_sent: int
    unknown: int
    kcp_packets: int
    ip_packets: int
    frames: int


class Attempt(NamedTuple):
    """An attempt to reach a peer over one path, as shown by `ginnel why`.

    - `local`, `remote`: the endpoints as `ADDR:PORT`, or empty. `remote` may also name a relay.
    - `kind`: the path type, as in `Peer.path`.
    - `result`: the outcome, such as `selected` or `probing`.
    - `reason`: an `R_*` code.
    - `fix`: a suggested fix; may be empty.
    - `at`: the timestamp of the attempt.
    """

    local: str
    remote: str
    kind: str
    result: str
    reason: str
    fix: str
    at: float


class Endpoints(NamedTuple):
    """Where a node is outside the overlay, as lists of `ADDR:PORT`. Without a NAT, an entry can be in both.

    - `public`: as hubs see it, port-mapped or configured.
    - `lan`: those of its network interfaces.
    """

    public: list[str]
    lan: list[str]


class Hub(NamedTuple):
    """A snapshot of a hub.

    - `id`, `name`: the hub's identity. `id` is empty if not yet known.
    - `state`, `endpoint`, `rtt`: as in `Peer`.
    """

    id: str
    name: str
    state: str
    endpoint: str
    rtt: float | None


class Member(NamedTuple):
    """An entry in the gossip member list.

    - `id`, `name`: the member's identity. `id` is empty if not yet known.
    - `address`: the overlay address and port.
    - `state`: `alive`, `suspect`, `failed` or `left`.
    - `tags`: a dict of the member's tags.
    - `suspected_by`: the names of the members that suspected it of failure, earliest first.
    """

    id: str
    name: str
    address: str
    state: str
    tags: dict[str, str]
    suspected_by: list[str]


class Master(NamedTuple):
    """The hub that is the elected leader.

    - `id`, `name`: the hub's identity.
    - `fence`: the fencing token, which increases with each election.
    - `here`: true if the local node is the Master.
    """

    id: str
    name: str
    fence: int
    here: bool


class Undelivered(NamedTuple):
    """A message that `Node.send()` accepted but could not deliver.

    - `sent`: true if it may have arrived. Otherwise no application has received it, and none will.
    - `peer`, `channel`, `data`, `headers`: as given by the sender.
    - `error`: the cause, as a `GinnelError`.
    """

    sent: bool
    peer: str
    channel: str
    data: bytes
    error: GinnelError
    headers: dict[str, str]


def _none_if_negative(number: float) -> float | None:
    return number if number >= 0 else None


def to_peer(view: Any) -> Peer:
    peer = view[0]
    losses = Losses(peer.lost_not_sent, peer.lost_unknown, peer.lost_kcp_packets, peer.lost_ip_packets, peer.lost_frames)
    return Peer(decode(peer.id), decode(peer.name), decode(peer.address), decode(peer.state), decode(peer.path),
                _none_if_negative(peer.rtt_seconds), peer.rx_bytes, peer.tx_bytes, decode(peer.via),
                decode(peer.endpoint), decode(peer.reason), _none_if_negative(peer.loss), peer.mtu,
                peer.last_seen_ms / 1000 or None, losses)


def to_attempt(view: Any) -> Attempt:
    attempt = view[0]
    return Attempt(decode(attempt.local), decode(attempt.remote), decode(attempt.kind), decode(attempt.result),
                   decode(attempt.reason), decode(attempt.fix), attempt.at_ms / 1000)


def to_hub(view: Any) -> Hub:
    hub = view[0]
    return Hub(decode(hub.id), decode(hub.name), decode(hub.state), decode(hub.endpoint),
               _none_if_negative(hub.rtt_seconds))


def to_master(view: Any) -> Master | None:
    return Master(decode(view[0].id), decode(view[0].name), view[0].fence, bool(view[0].here)) if view else None


def to_current_master(result: Any) -> Master | None:
    return next(iter(to_list(c.POINTER(_native.Master), to_master)(result)), None)


def to_member(view: Any) -> Member:
    member = view[0]
    tags = from_string_array(member.tags)
    return Member(decode(member.id), decode(member.name), decode(member.address), decode(member.state),
                  dict(zip(tags[::2], tags[1::2])), from_string_array(member.suspected_by))


def to_undelivered(view: Any) -> Undelivered:
    message = view[0]
    return Undelivered(message.outcome != _native.NOT_SENT, decode(message.peer), decode(message.channel),
                       copy_data(message), GinnelError._from_c(message.error[0]), from_header_array(message.headers))


def to_ack_result(result: Any) -> AckResult:
    if result.error and not result.item_count:  # the call itself is invalid
        raise GinnelError._from_c(result.error[0])
    items = to_list(c.POINTER(_native.Failed), lambda view: view[0])(result)
    out = AckResult(Failed(decode(item.peer), GinnelError._from_c(item.error[0])) for item in items)
    out.reached = from_string_array(result.reached)
    return out


def to_endpoints(result: Any) -> Endpoints:
    found = Endpoints([], [])
    for item in to_list(c.POINTER(_native.Endpoint), lambda view: view[0])(result):
        (found.lan if item.is_lan else found.public).append(decode(item.address))
    return found


to_ids = to_list(c.c_char_p, lambda text: decode(text.value))
to_peers = to_list(c.POINTER(_native.Peer), to_peer)
to_hubs = to_list(c.POINTER(_native.Hub), to_hub)
to_attempts = to_list(c.POINTER(_native.Attempt), to_attempt)
to_members = to_list(c.POINTER(_native.Member), to_member)
