"""ctypes declarations that mirror ginnel_c.h, kv_c.h and memberlist_c.h, as tools/python-abi checks."""
import ctypes as c
import ctypes.util
import os
from typing import Any

P, S, I64 = c.c_void_p, c.c_size_t, c.c_int64
Strings = c.POINTER(c.c_char_p)
LogFn = c.CFUNCTYPE(None, P, c.c_int, c.c_char_p)


class Error(c.Structure):
    _fields_ = [("size", S), ("code", c.c_int), ("name", c.c_char * 32), ("text", c.c_char * 512),
                ("hint", c.c_char * 256), ("application_code", c.c_uint32), ("remedy_argument_count", c.c_uint32),
                ("remedy", c.c_char * 48), ("remedy_arguments", c.c_char * 256 * 3)]


class Options(c.Structure):
    _fields_ = [("size", S), ("token", c.c_char_p), ("name", c.c_char_p), ("dir", c.c_char_p),
                ("listen", c.c_char_p), ("timeout_ms", I64), ("loop", c.c_int), ("hub", c.c_int),
                ("control_socket", c.c_int), ("linger_ms", I64), ("network", c.c_char_p),
                ("public_address", c.c_char_p), ("receive_buffer_bytes", S), ("log", LogFn), ("log_user", P),
                ("via", c.POINTER(c.c_char_p))]


class AttachOptions(c.Structure):
    _fields_ = [("size", S), ("dir", c.c_char_p), ("loop", c.c_int), ("timeout_ms", I64), ("linger_ms", I64)]


class ShutdownOptions(c.Structure):
    _fields_ = [("size", S), ("linger_ms", I64), ("no_linger", c.c_int)]


class Invitation(c.Structure):
    _fields_ = [("size", S), ("hub", c.c_int), ("uses", c.c_uint32), ("ttl_ms", I64), ("name", c.c_char_p),
                ("tags", c.POINTER(c.c_char_p)), ("replace", c.c_char_p),
                ("ephemeral", c.c_int), ("passphrase", c.c_char_p), ("address", c.c_char_p)]


class AdminOptions(c.Structure):
    _fields_ = [("size", S), ("passphrase", c.c_char_p)]


class CancelInviteOptions(c.Structure):
    _fields_ = [("size", S), ("passphrase", c.c_char_p), ("revoke_nodes", c.c_int)]


class ApplyPolicyOptions(c.Structure):
    _fields_ = [("size", S), ("passphrase", c.c_char_p), ("trial_ms", I64)]


class RollbackPolicyOptions(c.Structure):
    _fields_ = [("size", S), ("passphrase", c.c_char_p), ("id", c.c_char_p)]


class AdminKeyOptions(c.Structure):
    _fields_ = [("size", S), ("name", c.c_char_p), ("passphrase", c.c_char_p), ("root_passphrase", c.c_char_p)]


class TagChanges(c.Structure):
    _fields_ = [("size", S), ("set", c.POINTER(c.c_char_p)), ("remove", c.POINTER(c.c_char_p))]


class TimeoutOptions(c.Structure):
    """Stands for each struct whose only option is a timeout."""

    _fields_ = [("size", S), ("timeout_ms", I64)]


class SendOptions(c.Structure):
    _fields_ = [("size", S), ("timeout_ms", I64), ("headers", Strings)]


class SendAckedOptions(c.Structure):
    _fields_ = [("size", S), ("headers", Strings)]


class RequestOptions(c.Structure):
    _fields_ = [("size", S), ("wait_for_responder", c.c_int), ("headers", Strings)]


class ReplyOptions(c.Structure):
    _fields_ = [("size", S), ("headers", Strings)]


class OutboxSendOptions(c.Structure):
    _fields_ = [("size", S), ("ttl_ms", I64), ("id", c.c_char_p), ("headers", Strings)]


class Failed(c.Structure):
    _fields_ = [("size", S), ("peer", c.c_char_p), ("error", c.POINTER(Error))]


class Message(c.Structure):
    _fields_ = [("size", S), ("from_", c.c_char_p), ("from_name", c.c_char_p),
                ("channel", c.c_char_p), ("data", P), ("data_size", S), ("id", c.c_char_p),
                ("delivery_count", c.c_uint32),
                ("headers", Strings)]


class Undelivered(c.Structure):
    _fields_ = [("size", S), ("outcome", c.c_int), ("peer", c.c_char_p), ("channel", c.c_char_p),
                ("data", P), ("data_size", S), ("error", c.POINTER(Error)),
                ("headers", Strings)]


class Expired(c.Structure):
    _fields_ = [("size", S), ("id", c.c_char_p), ("peer", c.c_char_p), ("channel", c.c_char_p),
                ("data", P), ("data_size", S), ("error", c.POINTER(Error)),
                ("headers", Strings)]


class DeadLetter(c.Structure):
    _fields_ = [("size", S), ("id", c.c_char_p), ("peer", c.c_char_p), ("channel", c.c_char_p),
                ("data", P), ("data_size", S), ("delivery_count", c.c_uint32), ("reason", c.c_char_p),
                ("headers", Strings)]


class Peer(c.Structure):
    _fields_ = [("size", S), ("id", c.c_char_p), ("name", c.c_char_p), ("address", c.c_char_p),
                ("state", c.c_char_p), ("path", c.c_char_p), ("rtt_seconds", c.c_double),
                ("rx_bytes", c.c_uint64), ("tx_bytes", c.c_uint64), ("via", c.c_char_p),
                ("endpoint", c.c_char_p), ("reason", c.c_char_p), ("loss", c.c_double), ("mtu", S),
                ("last_seen_ms", I64), ("lost_not_sent", c.c_uint64), ("lost_unknown", c.c_uint64),
                ("lost_kcp_packets", c.c_uint64), ("lost_ip_packets", c.c_uint64),
                ("lost_frames", c.c_uint64)]


class Attempt(c.Structure):
    _fields_ = [("size", S), ("local", c.c_char_p), ("remote", c.c_char_p), ("kind", c.c_char_p),
                ("result", c.c_char_p), ("reason", c.c_char_p), ("fix", c.c_char_p), ("at_ms", I64)]


class Endpoint(c.Structure):
    _fields_ = [("size", S), ("address", c.c_char_p), ("is_lan", c.c_int)]


class Response(c.Structure):
    _fields_ = [("size", S), ("from_", c.c_char_p), ("is_ack", c.c_int), ("data", P), ("data_size", S)]


class ForwardOptions(c.Structure):
    _fields_ = [("size", S), ("timeout_ms", I64)]


class QueryOptions(c.Structure):
    _fields_ = [("size", S), ("timeout_ms", I64), ("members", c.POINTER(c.c_char_p)), ("tags", c.POINTER(c.c_char_p)),
                ("max_responses", c.c_uint32)]


class Hub(c.Structure):
    _fields_ = [("size", S), ("id", c.c_char_p), ("name", c.c_char_p), ("state", c.c_char_p),
                ("endpoint", c.c_char_p), ("rtt_seconds", c.c_double)]


class Member(c.Structure):
    _fields_ = [("size", S), ("id", c.c_char_p), ("name", c.c_char_p), ("address", c.c_char_p),
                ("state", c.c_char_p), ("tags", c.POINTER(c.c_char_p)),
                ("suspected_by", c.POINTER(c.c_char_p))]


class Value(c.Structure):
    _fields_ = [("size", S), ("key", c.c_char_p), ("data", P), ("data_size", S),
                ("version", c.c_char_p), ("writer", c.c_char_p), ("deleted", c.c_int)]


class KvEntry(c.Structure):
    _fields_ = [("size", S), ("key", c.c_char_p), ("data", P), ("data_size", S), ("revision", c.c_uint64),
                ("deleted", c.c_int)]


class KvListOptions(c.Structure):
    _fields_ = [("size", S), ("after", c.c_char_p), ("limit", S), ("timeout_ms", I64)]


class KvWriteOptions(c.Structure):
    _fields_ = [("size", S), ("conditional", c.c_int), ("expected_revision", c.c_uint64), ("fence", c.c_uint64),
                ("request_id", c.c_char_p), ("timeout_ms", I64)]


class Master(c.Structure):
    _fields_ = [("size", S), ("id", c.c_char_p), ("name", c.c_char_p), ("fence", c.c_uint64),
                ("here", c.c_int)]


class Batch(c.Structure):
    _fields_ = [("size", S), ("from_", c.c_char_p), ("from_name", c.c_char_p), ("data", P), ("data_size", S),
                ("ends", c.POINTER(c.c_uint32)), ("count", S), ("channel", c.c_char_p), ("id", c.c_char_p),
                ("delivery_count", c.c_uint32),
                ("headers", c.POINTER(Strings)), ("wants_ack", c.c_int)]


class Result(c.Structure):
    _fields_ = [("size", S), ("error", c.POINTER(Error)), ("reply", c.POINTER(Message)),
                ("stream", P), ("fd", c.c_int), ("lock", P),
                ("text", c.c_char_p), ("revision", c.c_uint64), ("items", c.POINTER(P)), ("item_count", S),
                ("count", S), ("unhandled", S), ("node", P), ("outbox", P), ("rtt_seconds", c.c_double),
                ("reached", c.POINTER(c.c_char_p))]


class Identity(c.Structure):
    _fields_ = [("size", S), ("id", c.c_char_p), ("name", c.c_char_p), ("tags", c.POINTER(c.c_char_p)),
                ("owner", c.c_char_p)]


class Bytes(c.Structure):
    _fields_ = [("data", P), ("data_size", S)]


class GossipMember(c.Structure):
    _fields_ = [("size", S), ("name", c.c_char_p), ("address", c.c_char_p), ("state", c.c_char_p),
                ("incarnation", c.c_uint32), ("meta", Bytes), ("suspected_by", c.POINTER(c.c_char_p))]


class Tuning(c.Structure):
    _fields_ = [("name", c.c_char_p), ("value", c.c_uint32)]


ResultFn = c.CFUNCTYPE(None, P, c.POINTER(Result))
MessageFn = c.CFUNCTYPE(None, P, c.POINTER(Message))
UndeliveredFn = c.CFUNCTYPE(None, P, c.POINTER(Undelivered))
WritableFn = c.CFUNCTYPE(None, P, c.c_char_p, c.c_char_p)
RequestFn = c.CFUNCTYPE(None, P, c.POINTER(Message), P)
PeerFn = c.CFUNCTYPE(None, P, c.POINTER(Peer))
ConnectionFn = c.CFUNCTYPE(None, P, c.c_char_p)
MemberFn = c.CFUNCTYPE(None, P, c.POINTER(Member))
StreamFn = c.CFUNCTYPE(None, P, P)
IdentityFn = c.CFUNCTYPE(None, P, c.POINTER(Identity))
ReadyFn = c.CFUNCTYPE(None, P)
ValueFn = c.CFUNCTYPE(None, P, c.POINTER(Value))
KvEntryFn = c.CFUNCTYPE(None, P, c.POINTER(KvEntry))
KvStatusFn = c.CFUNCTYPE(None, P, c.POINTER(Error))
MasterFn = c.CFUNCTYPE(None, P, c.POINTER(Master))
LostFn = c.CFUNCTYPE(None, P, c.POINTER(Error))
ExpiredFn = c.CFUNCTYPE(None, P, c.POINTER(Expired))
InboxFn = c.CFUNCTYPE(c.c_int, P)
DataFn = c.CFUNCTYPE(None, P, P, S)
GossipMemberFn = c.CFUNCTYPE(None, P, c.POINTER(GossipMember))
GossipMemberTextFn = c.CFUNCTYPE(None, P, c.POINTER(GossipMember), c.c_char_p)

HOOKS: dict[str, Any] = {
    "on_join": GossipMemberFn, "on_leave": GossipMemberFn, "on_update": GossipMemberFn,
    "on_suspect": GossipMemberTextFn, "on_conflict": GossipMemberTextFn,
    "on_message": DataFn,
    "accept_alive": c.CFUNCTYPE(c.c_int, P, c.POINTER(GossipMember)),
    "accept_merge": c.CFUNCTYPE(c.c_int, P, c.POINTER(c.POINTER(GossipMember)), S),
    "local_state": c.CFUNCTYPE(None, P, c.c_int, c.POINTER(Bytes)),
    "merge_remote_state": c.CFUNCTYPE(None, P, P, S, c.c_int),
    "ack_payload": c.CFUNCTYPE(None, P, c.POINTER(Bytes)),
    "on_ping": c.CFUNCTYPE(None, P, c.POINTER(GossipMember), c.c_double, P, S),
}


class SubscribeOptions(c.Structure):
    _fields_ = [("size", S), ("concurrency", c.c_uint32), ("max_running_time_ms", I64)]


class OutboxOptions(c.Structure):
    _fields_ = [("size", S), ("path", c.c_char_p), ("max_bytes", c.c_uint64), ("on_expired", ExpiredFn), ("user", P),
                ("max_deliveries", c.c_uint32)]


class DeadLetterOptions(c.Structure):
    _fields_ = [("size", S), ("limit", S)]


class LockOptions(c.Structure):
    _fields_ = [("size", S), ("on_lost", LostFn), ("user", P)]


class KvWatchOptions(c.Structure):
    _fields_ = [("size", S), ("on_status", KvStatusFn)]


class BroadcastOptions(c.Structure):
    _fields_ = [("size", S), ("subject", c.c_char_p)]


class Delegate(c.Structure):
    _fields_ = [("size", S), *HOOKS.items()]


class MemberlistOptions(c.Structure):
    _fields_ = [("size", S), ("name", c.c_char_p), ("bind", c.c_char_p), ("advertise", c.c_char_p),
                ("app", c.c_char_p), ("preset", c.c_char_p), ("protocol", c.c_char_p), ("label", c.c_char_p),
                ("meta", Bytes), ("keys", c.POINTER(Bytes)), ("key_count", S), ("allowed", c.POINTER(c.c_char_p)),
                ("tuning", c.POINTER(Tuning)), ("tuning_count", S), ("receive_buffer_bytes", S),
                ("accept_plaintext", c.c_int), ("send_plaintext", c.c_int), ("no_compression", c.c_int),
                ("require_node_names", c.c_int), ("delegate_protocol", c.c_uint8 * 3),
                ("delegate", c.POINTER(Delegate)), ("log", LogFn), ("user", P), ("dir", c.c_char_p),
                ("insecure", c.c_int)]


E, T = c.POINTER(Error), c.c_char_p
SIGNATURES: dict[str, tuple[Any, list[Any]]] = {
    "ginnel_code_name": (T, [c.c_int]),
    "ginnel_version": (T, []),
    "ginnel_abi_version": (c.c_int, []),
    "ginnel_join": (P, [c.POINTER(Options)]),
    "ginnel_open": (P, [c.POINTER(Options)]),
    "ginnel_attach": (P, [c.POINTER(AttachOptions)]),
    "ginnel_close": (None, [P]),
    "ginnel_id": (S, [P, P, S]),
    "ginnel_name": (S, [P, P, S]),
    "ginnel_wait_online": (P, [P, I64]),
    "ginnel_header": (T, [Strings, T]),
    "ginnel_send": (c.c_int, [P, T, T, T, S, c.POINTER(SendOptions), E]),
    "ginnel_wait_visible": (P, [P, I64]),
    "ginnel_send_datagram": (P, [P, T, T, T, S]),
    "ginnel_max_datagram": (S, [P, T]),
    "ginnel_send_acked": (P, [P, c.POINTER(T), S, T, T, S, I64, c.POINTER(SendAckedOptions)]),
    "ginnel_on_message": (P, [P, T, MessageFn, P, c.POINTER(SubscribeOptions), E]),
    "ginnel_observe": (P, [P, T, MessageFn, P, E]),
    "ginnel_defer": (P, [c.POINTER(Message)]),
    "ginnel_delivery_complete": (None, [P]),
    "ginnel_delivery_reject": (None, [P]),
    "ginnel_delivery_fail": (None, [P, c.c_int, T]),
    "ginnel_delivery_decline": (None, [P]),
    "ginnel_delivery_abort": (None, [P]),
    "ginnel_delivery_free": (None, [P]),
    "ginnel_on_undelivered": (P, [P, UndeliveredFn, P, E]),
    "ginnel_on_writable": (P, [P, WritableFn, P, E]),
    "ginnel_missed": (c.c_uint64, [P]),
    "ginnel_unsubscribe": (None, [P]),
    "ginnel_send_request": (P, [P, T, T, T, S, I64, c.POINTER(RequestOptions)]),
    "ginnel_on_request": (P, [P, T, RequestFn, P, E]),
    "ginnel_reply": (c.c_int, [P, T, S, c.POINTER(ReplyOptions), E]),
    "ginnel_reject": (c.c_int, [P, c.c_int, E]),
    "ginnel_fail": (c.c_int, [P, c.c_uint32, T, E]),
    "ginnel_request_message": (c.POINTER(Message), [P]),
    "ginnel_request_remaining_ms": (I64, [P]),
    "ginnel_request_is_canceled": (c.c_int, [P]),
    "ginnel_request_wait_canceled": (c.c_int, [P, I64]),
    "ginnel_request_on_cancel": (None, [P, ReadyFn, P]),
    "ginnel_request_free": (None, [P]),
    "ginnel_open_stream": (P, [P, T, T, I64]),
    "ginnel_on_stream": (P, [P, T, StreamFn, P, E]),
    "ginnel_stream_peer": (S, [P, P, S]),
    "ginnel_stream_channel": (S, [P, P, S]),
    "ginnel_stream_write": (c.c_int, [P, P, S, I64, c.POINTER(S), E]),
    "ginnel_stream_read": (c.c_int, [P, P, S, I64, c.POINTER(S), E]),
    "ginnel_stream_finish": (c.c_int, [P, E]),
    "ginnel_stream_reset": (None, [P]),
    "ginnel_stream_unacknowledged": (S, [P]),
    "ginnel_stream_on_readable": (None, [P, ReadyFn, P]),
    "ginnel_stream_on_writable": (None, [P, ReadyFn, P]),
    "ginnel_stream_free": (None, [P]),
    "ginnel_listen": (P, [P, c.c_uint16, c.POINTER(c.c_int), P, E]),
    "ginnel_whois": (c.c_int, [P, c.c_int, IdentityFn, P, E]),
    "ginnel_receive": (c.c_int, [P, c.c_int, P, S, c.POINTER(S), E]),
    "ginnel_whois_address": (c.c_int, [P, T, IdentityFn, P, E]),
    "ginnel_dial": (P, [P, T, c.c_uint16, I64]),
    "ginnel_forward": (P, [P, T, c.c_uint16, c.POINTER(ForwardOptions), P, E]),
    "ginnel_kv_get": (P, [P, T, c.POINTER(TimeoutOptions)]),
    "ginnel_kv_list": (P, [P, T, c.POINTER(KvListOptions)]),
    "ginnel_kv_put": (P, [P, T, T, S, c.POINTER(KvWriteOptions)]),
    "ginnel_kv_delete": (P, [P, T, c.POINTER(KvWriteOptions)]),
    "ginnel_kv_new_request_id": (P, [P, c.POINTER(TimeoutOptions)]),
    "ginnel_kv_watch": (P, [P, T, KvEntryFn, P, c.POINTER(KvWatchOptions), E]),
    "ginnel_kv_cursor_open": (P, [P, T, E]),
    "ginnel_kv_cursor_next": (P, [P]),
    "ginnel_kv_cursor_close": (None, [P]),
    "ginnel_kv_cursor_free": (None, [P]),
    "ginnel_node_metadata": (P, [P]),
    "ginnel_metadata_put": (P, [P, T, T, S]),
    "ginnel_metadata_delete": (P, [P, T]),
    "ginnel_metadata_get": (P, [P, T]),
    "ginnel_metadata_keys": (P, [P, T]),
    "ginnel_metadata_watch": (P, [P, T, ValueFn, P, E]),
    "ginnel_metadata_publish": (P, [P, T, S]),
    "ginnel_metadata_read": (P, [P]),
    "ginnel_metadata_watch_published": (P, [P, ValueFn, P, E]),
    "ginnel_get_master": (P, [P]),
    "ginnel_on_master": (P, [P, MasterFn, P, E]),
    "ginnel_lock_acquire": (P, [P, T, I64, c.POINTER(LockOptions)]),
    "ginnel_lock_fence": (c.c_uint64, [P]),
    "ginnel_lock_is_held": (c.c_int, [P]),
    "ginnel_lock_free": (None, [P]),
    "ginnel_diagnostics_peers": (P, [P]),
    "ginnel_diagnostics_on_path": (P, [P, PeerFn, P, E]),
    "ginnel_diagnostics_why": (P, [P, T]),
    "ginnel_diagnostics_endpoints": (P, [P, T, c.POINTER(TimeoutOptions)]),
    "ginnel_gossip_query": (P, [P, T, T, S, c.POINTER(QueryOptions)]),
    "ginnel_gossip_on_query": (P, [P, T, RequestFn, P, E]),
    "ginnel_diagnostics_hubs": (P, [P]),
    "ginnel_gossip_members": (P, [P]),
    "ginnel_gossip_on_member": (P, [P, MemberFn, P, E]),
    "ginnel_on_connection": (P, [P, ConnectionFn, P, E]),
    "ginnel_gossip_change_tags": (P, [P, c.POINTER(TagChanges)]),
    "ginnel_run": (None, [P]),
    "ginnel_in_callback": (c.c_int, [P]),
    "ginnel_stop": (None, [P]),
    "ginnel_fd": (c.c_int, [P]),
    "ginnel_next_deadline_ms": (I64, [P]),
    "ginnel_poll": (c.c_int, [P, I64, E]),
    "ginnel_create": (P, [c.POINTER(Options)]),
    "ginnel_drain": (P, [P, I64]),
    "ginnel_shutdown": (P, [P, c.POINTER(ShutdownOptions)]),
    "ginnel_admin_invite": (P, [P, c.POINTER(Invitation)]),
    "ginnel_admin_cancel_invite": (P, [P, T, c.POINTER(CancelInviteOptions)]),
    "ginnel_admin_revoke": (P, [P, T, c.POINTER(AdminOptions)]),
    "ginnel_admin_tag": (P, [P, T, c.POINTER(TagChanges), c.POINTER(AdminOptions)]),
    "ginnel_admin_rename": (P, [P, T, T, c.POINTER(AdminOptions)]),
    "ginnel_check_policy": (c.c_int, [T, E]),
    "ginnel_admin_policy": (P, [P]),
    "ginnel_admin_diff_policy": (P, [P, T]),
    "ginnel_admin_apply_policy": (P, [P, T, c.POINTER(ApplyPolicyOptions)]),
    "ginnel_admin_confirm_policy": (P, [P, c.POINTER(AdminOptions)]),
    "ginnel_admin_rollback_policy": (P, [P, c.POINTER(RollbackPolicyOptions)]),
    "ginnel_admin_add_key": (P, [P, T, c.POINTER(AdminKeyOptions)]),
    "ginnel_publish": (c.c_int, [P, T, T, S, c.POINTER(SendOptions), E]),
    "ginnel_flush": (P, [P, I64]),
    "ginnel_diagnostics_subscribers": (P, [P, T]),
    "ginnel_diagnostics_responders": (P, [P, T]),
    "ginnel_inbox_open": (P, [P, T, InboxFn, P, c.POINTER(SubscribeOptions), E]),
    "ginnel_inbox_open_observer": (P, [P, T, InboxFn, P, E]),
    "ginnel_inbox_take": (c.POINTER(Batch), [P]),
    "ginnel_inbox_settle": (None, [P, S, c.c_int]),
    "ginnel_inbox_settle_with_reason": (None, [P, S, c.c_int, T]),
    "ginnel_inbox_defer": (P, [P]),
    "ginnel_inbox_open_requests": (P, [P, T, InboxFn, P, E]),
    "ginnel_inbox_take_request": (P, [P]),
    "ginnel_inbox_stop": (None, [P]),
    "ginnel_inbox_missed": (c.c_uint64, [P]),
    "ginnel_inbox_free": (None, [P]),
    "ginnel_metadata_wait_synced": (P, [P, I64]),
    "ginnel_lock_release": (None, [P]),
    "ginnel_future_wait": (c.POINTER(Result), [P, I64]),
    "ginnel_future_then": (None, [P, ResultFn, P]),
    "ginnel_future_cancel": (None, [P]),
    "ginnel_await": (c.c_int, [P, E]),
    "ginnel_await_node": (P, [P, E]),
    "ginnel_future_free": (None, [P]),
    "ginnel_outbox_open": (P, [P, c.POINTER(OutboxOptions)]),
    "ginnel_outbox_send": (P, [P, T, T, T, S, c.POINTER(OutboxSendOptions)]),
    "ginnel_outbox_dead_letters": (P, [P, c.POINTER(DeadLetterOptions)]),
    "ginnel_outbox_retry_dead_letter": (P, [P, T]),
    "ginnel_outbox_remove_dead_letter": (P, [P, T]),
    "ginnel_outbox_flush": (P, [P, I64]),
    "ginnel_outbox_pending": (S, [P]),
    "ginnel_outbox_oldest_age_ms": (c.c_int64, [P]),
    "ginnel_outbox_last_error": (c.c_int, [P, E]),
    "ginnel_outbox_close": (P, [P]),
    "ginnel_outbox_free": (None, [P]),
    "ginnel_expired_free": (None, [c.POINTER(Expired), c.c_int]),
    "ginnel_memberlist_create": (P, [c.POINTER(MemberlistOptions), E]),
    "ginnel_memberlist_free": (None, [P]),
    "ginnel_memberlist_join": (P, [P, c.POINTER(T), c.POINTER(TimeoutOptions)]),
    "ginnel_memberlist_add_seed": (c.c_int, [P, T, E]),
    "ginnel_memberlist_leave": (P, [P, c.POINTER(TimeoutOptions)]),
    "ginnel_memberlist_update_node": (c.c_int, [P, T, S, E]),
    "ginnel_memberlist_send_best_effort": (c.c_int, [P, T, T, S, E]),
    "ginnel_memberlist_send_reliable": (P, [P, T, T, S, c.POINTER(TimeoutOptions)]),
    "ginnel_memberlist_send_to": (c.c_int, [P, T, T, S, E]),
    "ginnel_memberlist_broadcast": (c.c_int, [P, T, S, c.POINTER(BroadcastOptions), E]),
    "ginnel_memberlist_ping": (P, [P, T]),
    "ginnel_memberlist_query": (P, [P, T, T, S, c.POINTER(QueryOptions)]),
    "ginnel_memberlist_on_query": (P, [P, T, RequestFn, P, E]),
    "ginnel_memberlist_add_key": (c.c_int, [P, T, S, E]),
    "ginnel_memberlist_use_key": (c.c_int, [P, T, S, E]),
    "ginnel_memberlist_remove_key": (c.c_int, [P, T, S, E]),
    "ginnel_memberlist_metadata": (P, [P]),
    "ginnel_memberlist_shutdown": (c.c_int, [P, E]),
    "ginnel_memberlist_members": (c.c_int, [P, c.c_int, GossipMemberFn, P, E]),
    "ginnel_memberlist_local": (c.c_int, [P, GossipMemberFn, P, E]),
    "ginnel_memberlist_health_score": (c.c_int, [P, c.POINTER(c.c_int), E]),
    "ginnel_memberlist_stop": (c.c_int, [P, E]),
    "ginnel_memberlist_start": (c.c_int, [P, E]),
    "ginnel_memberlist_key_ring": (c.c_int, [P, DataFn, P, E]),
    "ginnel_memberlist_require_encryption": (c.c_int, [P, c.c_int, c.c_int, E]),
}
ABI_VERSION = 4
SOCKET_PATH_SIZE = 108
LOOP_MANAGED, LOOP_EXTERNAL = 0, 1
LOG_INFO, LOG_WARNING, LOG_ERROR = 0, 1, 2
INBOX_ABORTED, INBOX_REJECTED = 2, 3
NOT_SENT = 0


def _find_library() -> str:
    override = os.environ.get("GINNEL_LIBRARY")
    if override:
        return override
    name = "libginnel.dll" if os.name == "nt" else f"libginnel.so.{ABI_VERSION}"
    bundled = os.path.join(os.path.dirname(os.path.abspath(__file__)), name)
    return bundled if os.path.exists(bundled) else ctypes.util.find_library("ginnel") or name


def _load_library() -> c.CDLL:
    try:
        library = c.CDLL(_find_library())
    except OSError as error:
        raise ImportError(f"cannot load libginnel: {error}. It requires OpenSSL 3, libsodium, ISA-L, RE2, SQLite "
                          "and toml++; set GINNEL_LIBRARY to load it from another path") from error
    if library.ginnel_abi_version() != ABI_VERSION:
        raise ImportError(f"libginnel has ABI version {library.ginnel_abi_version()}, expected {ABI_VERSION}")
    for name, (result, arguments) in SIGNATURES.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
    return library


lib = _load_library()
