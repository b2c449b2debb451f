"""ctypes declarations that mirror ginnel_c.h."""
import ctypes as c
import ctypes.util
import os

P, S, I64 = c.c_void_p, c.c_size_t, c.c_int64


class Error(c.Structure):
    _fields_ = [("size", S), ("code", c.c_int), ("name", c.c_char * 32), ("text", c.c_char * 512),
                ("hint", c.c_char * 256)]


class Options(c.Structure):
    _fields_ = [("size", S), ("token", c.c_char_p), ("name", c.c_char_p), ("dir", c.c_char_p),
                ("listen", c.c_char_p), ("timeout_ms", I64), ("loop", c.c_int)]


class Failed(c.Structure):
    _fields_ = [("size", S), ("peer", c.c_char_p), ("error", c.POINTER(Error))]


class Message(c.Structure):
    _fields_ = [("size", S), ("from_", c.c_char_p), ("from_name", c.c_char_p),
                ("channel", c.c_char_p), ("data", P), ("data_size", S)]


class Undelivered(c.Structure):
    _fields_ = [("size", S), ("outcome", c.c_int), ("peer", c.c_char_p), ("channel", c.c_char_p),
                ("data", P), ("data_size", S), ("error", c.POINTER(Error))]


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


class Master(c.Structure):
    _fields_ = [("size", S), ("id", c.c_char_p), ("name", c.c_char_p), ("fence", c.c_uint64),
                ("here", c.c_int)]


AckedFn = c.CFUNCTYPE(None, P, c.POINTER(Failed), S)
MessageFn = c.CFUNCTYPE(None, P, c.POINTER(Message))
UndeliveredFn = c.CFUNCTYPE(None, P, c.POINTER(Undelivered))
WritableFn = c.CFUNCTYPE(None, P, c.c_char_p, c.c_char_p)
ReplyFn = c.CFUNCTYPE(None, P, c.POINTER(Message), c.POINTER(Error))
RequestFn = c.CFUNCTYPE(None, P, c.POINTER(Message), P)
PeerFn = c.CFUNCTYPE(None, P, c.POINTER(Peer))
AttemptFn = c.CFUNCTYPE(None, P, c.POINTER(Attempt))
HubFn = c.CFUNCTYPE(None, P, c.POINTER(Hub))
MemberFn = c.CFUNCTYPE(None, P, c.POINTER(Member))
OpenedFn = c.CFUNCTYPE(None, P, P, c.POINTER(Error))
StreamFn = c.CFUNCTYPE(None, P, P)
ReadyFn = c.CFUNCTYPE(None, P)
ValueFn = c.CFUNCTYPE(None, P, c.POINTER(Value))
KeyFn = c.CFUNCTYPE(None, P, c.c_char_p)
MasterFn = c.CFUNCTYPE(None, P, c.POINTER(Master))
LostFn = c.CFUNCTYPE(None, P, c.POINTER(Error))

E, T = c.POINTER(Error), c.c_char_p
SIGNATURES = {
    "ginnel_code_name": (T, [c.c_int]),
    "ginnel_version": (T, []),
    "ginnel_abi_version": (c.c_int, []),
    "ginnel_join": (P, [c.POINTER(Options), E]),
    "ginnel_open": (P, [c.POINTER(Options), E]),
    "ginnel_attach": (P, [T, E]),
    "ginnel_attach_loop": (P, [T, c.c_int, E]),
    "ginnel_close": (None, [P]),
    "ginnel_id": (S, [P, P, S]),
    "ginnel_name": (S, [P, P, S]),
    "ginnel_wait_online": (c.c_int, [P, I64]),
    "ginnel_send": (c.c_int, [P, T, T, T, S, E]),
    "ginnel_send_datagram": (c.c_int, [P, T, T, T, S, E]),
    "ginnel_max_datagram": (S, [P, T]),
    "ginnel_send_acked": (c.c_int, [P, c.POINTER(T), S, T, T, S, I64, AckedFn, P, E]),
    "ginnel_on_message": (P, [P, T, MessageFn, P, E]),
    "ginnel_on_undelivered": (P, [P, UndeliveredFn, P, E]),
    "ginnel_on_writable": (P, [P, WritableFn, P, E]),
    "ginnel_missed": (c.c_uint64, [P]),
    "ginnel_unsubscribe": (None, [P]),
    "ginnel_send_request": (c.c_int, [P, T, T, T, S, I64, ReplyFn, P, E]),
    "ginnel_on_request": (P, [P, T, RequestFn, P, E]),
    "ginnel_reply": (c.c_int, [P, T, S, E]),
    "ginnel_reject": (c.c_int, [P, c.c_int, E]),
    "ginnel_request_free": (None, [P]),
    "ginnel_open_stream": (P, [P, T, T, I64, E]),
    "ginnel_open_stream_async": (c.c_int, [P, T, T, I64, OpenedFn, P, E]),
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
    "ginnel_kv_put": (c.c_int, [P, T, T, S, P, E]),
    "ginnel_kv_delete": (c.c_int, [P, T, P, E]),
    "ginnel_kv_get": (c.c_int, [P, T, ValueFn, P, E]),
    "ginnel_kv_keys": (c.c_int, [P, T, KeyFn, P, E]),
    "ginnel_kv_watch": (P, [P, T, ValueFn, P, E]),
    "ginnel_meta_publish": (c.c_int, [P, T, S, P, E]),
    "ginnel_meta_read": (c.c_int, [P, ValueFn, P, E]),
    "ginnel_meta_watch": (P, [P, ValueFn, P, E]),
    "ginnel_get_master": (c.c_int, [P, MasterFn, P, E]),
    "ginnel_on_master": (P, [P, MasterFn, P, E]),
    "ginnel_lock_acquire": (P, [P, T, I64, LostFn, P, E]),
    "ginnel_lock_fence": (c.c_uint64, [P]),
    "ginnel_lock_is_held": (c.c_int, [P]),
    "ginnel_lock_free": (None, [P]),
    "ginnel_peers": (c.c_int, [P, PeerFn, P, E]),
    "ginnel_on_path": (P, [P, PeerFn, P, E]),
    "ginnel_why": (c.c_int, [P, T, AttemptFn, P, E]),
    "ginnel_hubs": (c.c_int, [P, HubFn, P, E]),
    "ginnel_members": (c.c_int, [P, MemberFn, P, E]),
    "ginnel_on_member": (P, [P, MemberFn, P, E]),
    "ginnel_change_tags": (c.c_int, [P, c.POINTER(T), c.POINTER(T), E]),
    "ginnel_run": (None, [P]),
    "ginnel_in_callback": (c.c_int, [P]),
    "ginnel_stop": (None, [P]),
    "ginnel_fd": (c.c_int, [P]),
    "ginnel_next_deadline_ms": (I64, [P]),
    "ginnel_poll": (c.c_int, [P, I64, E]),
}
ABI_VERSION = 1
VERSION_SIZE = 320


def _find_library():
    override = os.environ.get("GINNEL_LIBRARY")
    if override:
        return override
    bundled = os.path.join(os.path.dirname(os.path.abspath(__file__)), "libginnel.so.1")
    return bundled if os.path.exists(bundled) else c.util.find_library("ginnel") or "libginnel.so.1"


def _load_library():
    try:
        library = c.CDLL(_find_library())
    except OSError as error:
        raise ImportError(f"cannot load libginnel: {error}. It requires OpenSSL 3, libsodium, ISA-L, RE2, SQLite "
                          "and toml++; set GINNEL_LIBRARY to load it from another path") from error
    for name, (result, arguments) in SIGNATURES.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
    if library.ginnel_abi_version() != ABI_VERSION:
        raise ImportError(f"libginnel has ABI version {library.ginnel_abi_version()}, expected {ABI_VERSION}")
    return library


lib = _load_library()
