/** @file
 * The C API, for C programs and language bindings. This is Ginnel's only stable ABI.
 *
 * @code
 *   ginnel_options options = GINNEL_OPTIONS_INIT;
 *   ginnel_error error = GINNEL_ERROR_INIT;
 *   options.token = getenv("GINNEL_TOKEN");
 *   options.name = "alice";
 *   ginnel_node *node = ginnel_await_node(ginnel_join(&options), &error);
 *   ginnel_subscription *chat = ginnel_on_message(node, "chat", print_message, NULL, NULL, &error);
 *   ginnel_send(node, "bob", "chat", "hello", 5, NULL, &error);
 *   ginnel_run(node);
 * @endcode
 *
 * Build with `pkg-config --cflags --libs ginnel`. Conventions:
 *
 * - Errors: a function that takes a ginnel_error returns GINNEL_OK (0) or an error code, or else a
 *   handle that is NULL on failure. Details are written to the ginnel_error, which may be NULL.
 * - Calls that wait return a ginnel_future, which reports their errors. Block with ginnel_await or
 *   ginnel_future_wait, or register a callback with ginnel_future_then.
 * - Ownership: each handle type has its own free function, which must be called once and accepts
 *   NULL. Callback arguments are valid until the callback returns, except for requests and
 *   streams, which the callback owns and must free.
 * - Callbacks run serially on the node's handler thread or, with GINNEL_LOOP_EXTERNAL, inside
 *   ginnel_poll and blocking calls. They may call any function, and may block without stalling the
 *   protocol. Only waiting for a stream's data or window fails there, with GINNEL_E_USAGE.
 * - After fork(), the node is unusable in the child: functions fail with GINNEL_E_CLOSED or return
 *   empty results, and ginnel_close does nothing. The parent is unaffected.
 * - All functions are thread-safe. With GINNEL_LOOP_EXTERNAL, all calls except ginnel_stop must
 *   come from the same thread.
 * - Strings are NUL-terminated UTF-8, and string lists are NULL-terminated. Binary data is a
 *   pointer and a size, with no terminator; the pointer may be NULL if the size is 0.
 * - Optional arguments are in a struct, to which the call takes a pointer that may be NULL. A zero
 *   field selects its default, so write `ginnel_lock_options options = {.size = sizeof options};`.
 * - Structs start with their size, as compiled by the side that provides them, and are always
 *   passed by pointer. Later releases append fields, which read as zero when an older caller lacks
 *   them. A call fails with GINNEL_E_USAGE if it is given a nonzero field that it does not know.
 * - Durations are in milliseconds. A negative timeout waits indefinitely. */
#ifndef GINNEL_GINNEL_C_H
#define GINNEL_GINNEL_C_H

#include <ginnel/export.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/** Incremented on every incompatible ABI change. */
#define GINNEL_ABI_VERSION 4

/** A node. Free it with ginnel_close(). */
typedef struct ginnel_node ginnel_node;
/** A registered handler. Free it with ginnel_unsubscribe(). */
typedef struct ginnel_subscription ginnel_subscription;
/** An incoming request. Free it with ginnel_request_free(). */
typedef struct ginnel_request ginnel_request;
/** A byte stream. Free it with ginnel_stream_free(). */
typedef struct ginnel_stream ginnel_stream;
/** An acquired lock. Free it with ginnel_lock_free(). */
typedef struct ginnel_lock ginnel_lock;
/** A call in progress. Free it with ginnel_future_free() or ginnel_await(). */
typedef struct ginnel_future ginnel_future;

/** @name Errors
 * @{ */

/** Each code corresponds to one E_… code of the CLI (`ginnel help E_CODE`). Values are stable; new
 * codes are appended. */
typedef enum ginnel_code {
  GINNEL_OK = 0,
  GINNEL_E_USAGE = 1,
  GINNEL_E_FILE = 2,
  GINNEL_E_NOT_RUNNING = 3,
  GINNEL_E_PERMISSION = 4,
  GINNEL_E_TOKEN_MALFORMED = 5,
  GINNEL_E_TOKEN_INVALID = 6,
  GINNEL_E_TOKEN_USED = 7,
  GINNEL_E_TOKEN_EXPIRED = 8,
  GINNEL_E_TOKEN_REVOKED = 9,
  GINNEL_E_KEY_UNREADABLE = 10,
  GINNEL_E_KEY_FILE_MODE = 11,
  GINNEL_E_SHARED_SECRET = 12,
  GINNEL_E_SECRET_WEAK = 13,
  GINNEL_E_UNKNOWN_PEER = 14,
  GINNEL_E_HUB_UNREACHABLE = 15,
  GINNEL_E_UNREACHABLE = 16,
  GINNEL_E_NO_SUBSCRIBER = 17,
  GINNEL_E_TIMEOUT = 18,
  GINNEL_E_CONFIG_SYNTAX = 19,
  GINNEL_E_CONFIG_KEY = 20,
  GINNEL_E_CONFIG_VALUE = 21,
  GINNEL_E_NO_QUORUM = 22,
  GINNEL_E_NOT_MASTER = 23,
  GINNEL_E_PORT_BUSY = 24,
  GINNEL_E_ADDRESS_IN_USE = 25,
  GINNEL_E_NAME_CLASH = 26,
  GINNEL_E_NOT_A_HUB = 27,
  GINNEL_E_ALREADY_RUNNING = 28,
  GINNEL_E_NAME_TAKEN = 29,
  GINNEL_E_WRONG_APP = 30,
  GINNEL_E_REPLY_FAILED = 31,
  GINNEL_E_DENIED = 32,
  GINNEL_E_EXISTS = 33,
  GINNEL_E_WRONG_NETWORK = 34,
  GINNEL_E_NOT_SERVED = 35,
  GINNEL_E_REFUSED = 36,
  GINNEL_E_WOULD_BLOCK = 37,
  GINNEL_E_TOO_LARGE = 38,
  GINNEL_E_CLOSED = 39,
  GINNEL_E_CANCELLED = 40,
  GINNEL_E_NOT_JOINED = 41,
  GINNEL_E_NO_TUN = 42,
  GINNEL_E_UNKNOWN_KEY = 43,
  GINNEL_E_CONFLICT = 44,
  GINNEL_E_INTERNAL = 45,
  GINNEL_E_HUB_NAME = 46,
  GINNEL_E_CLOCK = 47,
  GINNEL_E_HANDSHAKE = 48,
  GINNEL_E_CERTIFICATE = 49,
  GINNEL_E_REVOKED = 50,
  GINNEL_E_DUPLICATE_IDENTITY = 51,
  GINNEL_E_VERSION = 52,
  GINNEL_E_LIMIT = 53,
  GINNEL_E_UNAVAILABLE = 54,
  GINNEL_E_OUTCOME_UNKNOWN = 55,
  GINNEL_E_FENCED = 56
} ginnel_code;

/** Details of a failure. */
typedef struct ginnel_error {
  size_t size;    /**< Size of this struct. */
  int code;       /**< A ginnel_code. */
  char name[32];  /**< For example "E_HUB_UNREACHABLE". */
  char text[512]; /**< What failed, and why; truncated to fit. */
  char hint[256]; /**< Suggested fix; may be empty. */
  /** With GINNEL_E_REPLY_FAILED, the code that the responder passed to ginnel_fail, or else 0. */
  uint32_t application_code;
  uint32_t remedy_argument_count; /**< Number of entries in `remedy_arguments`. */
  /** The fix if a program can act on it, such as "diagnose_peer", or "". See ginnel/remedy.h. */
  char remedy[48];
  char remedy_arguments[3][256]; /**< Such as the peer's name; each is truncated to fit. */
} ginnel_error;
/** Initializer for a ginnel_error. */
#define GINNEL_ERROR_INIT                                    \
  {                                                          \
    sizeof(ginnel_error), 0, {0}, {0}, {0}, 0, 0, {0}, {{0}} \
  }

/** Returns the name of a code as a static string, such as "E_USAGE". Returns "OK" for 0 and
 * "E_INTERNAL" for unknown codes. */
GINNEL_EXPORT const char* ginnel_code_name(int code);
/** Returns the library version as a static string, such as "0.1.0". */
GINNEL_EXPORT const char* ginnel_version(void);
/** Returns the GINNEL_ABI_VERSION of the loaded library. */
GINNEL_EXPORT int ginnel_abi_version(void);

/** @} */
/** @name Node lifecycle
 * @{ */

/** Selects the thread that runs the node's event loop. */
typedef enum ginnel_loop {
  GINNEL_LOOP_MANAGED = 0, /**< The node runs its own threads. */
  GINNEL_LOOP_EXTERNAL = 1 /**< The application calls ginnel_poll. */
} ginnel_loop;

/** The severity of a log line. */
typedef enum ginnel_log_level {
  GINNEL_LOG_INFO = 0,
  GINNEL_LOG_WARNING = 1,
  GINNEL_LOG_ERROR = 2
} ginnel_log_level;
/** Receives a log line. `level` is a ginnel_log_level. */
typedef void (*ginnel_log_fn)(void* user, int level, const char* text);

/** Node options. NULL or 0 selects a field's default. */
typedef struct ginnel_options {
  size_t size;                 /**< Size of this struct. */
  const char* token;           /**< From ginnel_admin_invite; only needed to enroll. */
  const char* name;            /**< Default: the host name. */
  const char* dir;             /**< State directory. Default: $XDG_STATE_HOME/ginnel/NAME. */
  const char* listen;          /**< "ADDR:PORT". Default: the port saved in `dir`. */
  int64_t timeout_ms;          /**< Timeout for ginnel_join. Default: 15 s. */
  int loop;                    /**< A ginnel_loop. */
  int hub;                     /**< Nonzero to enroll as a hub, with a hub token. */
  int control_socket;          /**< Nonzero to serve `ginnel --dir DIR status`. */
  int64_t linger_ms;           /**< See ginnel_close. Default: 10 s. */
  const char* network;         /**< The network's name, for ginnel_create. */
  const char* public_address;  /**< A new hub's "HOST:PORT". Default: `listen`. */
  size_t receive_buffer_bytes; /**< SO_RCVBUF of the UDP socket. Default: 8 MiB. */
  ginnel_log_fn log;           /**< Receives the node's log, on the handler thread. */
  void* log_user;              /**< Passed to `log`. */
  /** NULL, or "HOST:PORT", ..., NULL: hubs at which to enroll, besides those in the token. */
  const char* const* via;
} ginnel_options;
/** Initializer for ginnel_options that selects all defaults. */
#define GINNEL_OPTIONS_INIT \
  {sizeof(ginnel_options), NULL, NULL, NULL, NULL, 0, 0, 0, 0, 0, NULL, NULL, 0, NULL, NULL, NULL}

/** Starts a node, first enrolling with the token if the state directory has no identity. The
 * result has the `node`, which connects in the background. See ginnel_await_node. */
GINNEL_EXPORT ginnel_future* ginnel_join(const ginnel_options* options);
/** Starts a hub, first creating a network if the state directory has no identity. */
GINNEL_EXPORT ginnel_future* ginnel_create(const ginnel_options* options);
/** Like ginnel_join, but never enrolls: the state directory must already have an identity. */
GINNEL_EXPORT ginnel_future* ginnel_open(const ginnel_options* options);
/** Options for ginnel_attach(). */
typedef struct ginnel_attach_options {
  size_t size;        /**< Size of this struct. */
  const char* dir;    /**< The daemon's state directory. Default: that of the CLI. */
  int loop;           /**< A ginnel_loop. */
  int64_t timeout_ms; /**< How long to wait for a daemon that is not running yet. */
  int64_t linger_ms;  /**< See ginnel_close. Default: 10 s. */
} ginnel_attach_options;
/** Connects to the local daemon. The result has the `node`. */
GINNEL_EXPORT ginnel_future* ginnel_attach(const ginnel_attach_options* options);
/** Waits until the callbacks have processed all received messages. Fails with GINNEL_E_USAGE inside
 * a callback. Closing does this too. */
GINNEL_EXPORT ginnel_future* ginnel_drain(ginnel_node* node, int64_t timeout_ms);
/** Options for ginnel_shutdown(). */
typedef struct ginnel_shutdown_options {
  size_t size;       /**< Size of this struct. */
  int64_t linger_ms; /**< Default: the `linger_ms` that the node was started with. */
  int no_linger;     /**< Nonzero to wait for nothing. */
} ginnel_shutdown_options;
/** Closes the node without freeing it, so other threads may still be using it. Waits up to
 * `linger_ms` for sent messages to be handled, for received ones, unanswered requests and accepted
 * streams. Canceling ends that wait. The result has the `count` of undelivered messages, and that
 * of the `unhandled` ones, which go to the node's next subscriber or back to their senders. Fails
 * with GINNEL_E_USAGE inside a callback. */
GINNEL_EXPORT ginnel_future* ginnel_shutdown(ginnel_node* node,
                                             const ginnel_shutdown_options* options);
/** Closes and frees the node. Waits up to ginnel_options.linger_ms for queued messages, and up to
 * 3 s to notify the other nodes. Other handles remain valid and must still be freed. Inside a
 * callback, returns immediately and closes in the background; no further callbacks run, except
 * those of pending futures. */
GINNEL_EXPORT void ginnel_close(ginnel_node* node);

/** Copies the node's Id to `out`, truncated to `size` bytes including the NUL. Returns
 * the full length, like snprintf. */
GINNEL_EXPORT size_t ginnel_id(const ginnel_node* node, char* out, size_t size);
/** Copies the node's name to `out`, like ginnel_id(). */
GINNEL_EXPORT size_t ginnel_name(const ginnel_node* node, char* out, size_t size);
/** Waits until the node has registered with a hub. After the timeout, fails with the reason. */
GINNEL_EXPORT ginnel_future* ginnel_wait_online(ginnel_node* node, int64_t timeout_ms);
/** Waits until the other nodes know this node's subscriptions so far, so that ginnel_publish and
 * GINNEL_ANY find them. Fails with GINNEL_E_TIMEOUT. See Node::wait_visible() in node.h. */
GINNEL_EXPORT ginnel_future* ginnel_wait_visible(ginnel_node* node, int64_t timeout_ms);
/** `state` is "online" (registered with a hub, or a hub itself), "offline" (no hub is reachable, or
 * an attached node has lost its daemon) or "revoked". */
typedef void (*ginnel_connection_fn)(void* user, const char* state);
/** Reports the current state of the connection to the network shortly after this call, and then
 * every change. */
GINNEL_EXPORT ginnel_subscription* ginnel_on_connection(ginnel_node* node,
                                                        ginnel_connection_fn handler, void* user,
                                                        ginnel_error* error);

/** @} */
/** @name Administration
 * These fail with GINNEL_E_DENIED on a node without an admin key. On a peer, they wait until a
 * hub has stored the change. See admin.h.
 * @{ */

/** The terms of a token. NULL or 0 selects a field's default. */
typedef struct ginnel_invitation {
  size_t size;             /**< Size of this struct. */
  int hub;                 /**< Nonzero to invite a hub. Requires `name`. */
  uint32_t uses;           /**< Default: 1. */
  int64_t ttl_ms;          /**< Default: one hour. */
  const char* name;        /**< The name that the node gets. Default: any. */
  const char* const* tags; /**< ACL tags: name, value, ..., NULL. */
  const char* replace;     /**< A peer whose name, addresses and tags the node takes over. */
  int ephemeral;           /**< Nonzero for nodes that store nothing and vanish when offline. */
  const char* passphrase;  /**< Of this node's admin key. */
  const char* address;     /**< The overlay IPv4 address that the node gets. Default: any. */
} ginnel_invitation;
/** Initializer for a ginnel_invitation that selects all defaults. */
#define GINNEL_INVITATION_INIT {sizeof(ginnel_invitation), 0, 0, 0, NULL, NULL, NULL, 0, NULL, NULL}
/** The result's `text` is a new token. `invitation` may be NULL. */
GINNEL_EXPORT ginnel_future* ginnel_admin_invite(ginnel_node* node,
                                                 const ginnel_invitation* invitation);
/** Options for ginnel_admin_cancel_invite(). */
typedef struct ginnel_cancel_invite_options {
  size_t size;            /**< Size of this struct. */
  const char* passphrase; /**< Of this node's admin key. */
  int revoke_nodes;       /**< Nonzero to also revoke every node that the token has enrolled. */
} ginnel_cancel_invite_options;
/** Cancels a token, given itself or its id. */
GINNEL_EXPORT ginnel_future* ginnel_admin_cancel_invite(
    ginnel_node* node, const char* token, const ginnel_cancel_invite_options* options);

/** Options for the changes that have no others. */
typedef struct ginnel_admin_options {
  size_t size;            /**< Size of this struct. */
  const char* passphrase; /**< Of this node's admin key. */
} ginnel_admin_options;
/** Permanently revokes the node with this name or Id. */
GINNEL_EXPORT ginnel_future* ginnel_admin_revoke(ginnel_node* node, const char* peer,
                                                 const ginnel_admin_options* options);
/** A change of a node's ACL tags or member tags. Other tags are kept. */
typedef struct ginnel_tag_changes {
  size_t size;               /**< Size of this struct. */
  const char* const* set;    /**< The tags to add or replace: name, value, ..., NULL. */
  const char* const* remove; /**< The names of the tags to remove. */
} ginnel_tag_changes;
/** Sets and removes ACL tags of a node. */
GINNEL_EXPORT ginnel_future* ginnel_admin_tag(ginnel_node* node, const char* peer,
                                              const ginnel_tag_changes* changes,
                                              const ginnel_admin_options* options);
/** Renames a node. */
GINNEL_EXPORT ginnel_future* ginnel_admin_rename(ginnel_node* node, const char* peer,
                                                 const char* name,
                                                 const ginnel_admin_options* options);

/** Validates the text of a policy file and runs its tests, without a network. */
GINNEL_EXPORT int ginnel_check_policy(const char* toml, ginnel_error* error);
/** The result's `text` is the policy in effect, as the text of a policy file. */
GINNEL_EXPORT ginnel_future* ginnel_admin_policy(ginnel_node* node);
/** The result's `text` has the lines that applying `toml` would remove and add. */
GINNEL_EXPORT ginnel_future* ginnel_admin_diff_policy(ginnel_node* node, const char* toml);
/** Options for ginnel_admin_apply_policy(). */
typedef struct ginnel_apply_policy_options {
  size_t size;            /**< Size of this struct. */
  const char* passphrase; /**< Of this node's admin key. */
  int64_t trial_ms;       /**< Unless 0, an unconfirmed change is reverted after this time. */
} ginnel_apply_policy_options;
/** Replaces the network's policy. */
GINNEL_EXPORT ginnel_future* ginnel_admin_apply_policy(ginnel_node* node, const char* toml,
                                                       const ginnel_apply_policy_options* options);
/** Keeps the pending policy that this node has applied. */
GINNEL_EXPORT ginnel_future* ginnel_admin_confirm_policy(ginnel_node* node,
                                                         const ginnel_admin_options* options);
/** Options for ginnel_admin_rollback_policy(). */
typedef struct ginnel_rollback_policy_options {
  size_t size;            /**< Size of this struct. */
  const char* passphrase; /**< Of this node's admin key. */
  const char* id;         /**< Of a policy in the audit log. Default: the previous one. */
} ginnel_rollback_policy_options;
/** Undoes the last change of the policy, or returns to an earlier one. */
GINNEL_EXPORT ginnel_future* ginnel_admin_rollback_policy(
    ginnel_node* node, const ginnel_rollback_policy_options* options);

/** Options for ginnel_admin_add_key(). */
typedef struct ginnel_admin_key_options {
  size_t size;                 /**< Size of this struct. */
  const char* name;            /**< The name of the new key. Default: that of the node. */
  const char* passphrase;      /**< Encrypts the new key. */
  const char* root_passphrase; /**< Decrypts the root key. */
} ginnel_admin_key_options;
/** Generates an admin key on this node and appoints it with the root key. */
GINNEL_EXPORT ginnel_future* ginnel_admin_add_key(ginnel_node* node, const char* root_key_file,
                                                  const ginnel_admin_key_options* options);

/** @} */
/** @name Sending
 * @{ */

/** Returns the value of the header with exactly this name, or NULL.
 *
 * A list of headers is name, value, ..., NULL. In options, the list itself may be NULL, and a
 * repeated name keeps its last value. A received list is never NULL, and is sorted by name. See
 * headers.h for the limits. */
GINNEL_EXPORT const char* ginnel_header(const char* const* headers, const char* name);

/** Options for ginnel_send() and ginnel_publish(). */
typedef struct ginnel_send_options {
  size_t size; /**< Size of this struct. */
  /** How long to wait for space in the send window before failing with GINNEL_E_TIMEOUT. With 0,
   * the call fails with GINNEL_E_WOULD_BLOCK, and ginnel_on_writable signals when to retry. */
  int64_t timeout_ms;
  const char* const* headers; /**< See ginnel_header(). */
} ginnel_send_options;
/** Initializer for a ginnel_send_options that selects all defaults. */
#define GINNEL_SEND_OPTIONS_INIT {sizeof(ginnel_send_options), 0, NULL}
/** Sends a message reliably, in order per (peer, channel). `peer` is a name or an Id string.
 * `options` may be NULL, in which case the call never blocks. */
GINNEL_EXPORT int ginnel_send(ginnel_node* node, const char* peer, const char* channel,
                              const void* data, size_t size, const ginnel_send_options* options,
                              ginnel_error* error);
/** Like ginnel_send, to all current subscribers. ginnel_on_undelivered and ginnel_flush report
 * GINNEL_E_NO_SUBSCRIBER if there are none, GINNEL_E_DENIED if the access rules exclude all of
 * them, and GINNEL_E_HUB_UNREACHABLE if the node cannot learn them within network.retain. */
GINNEL_EXPORT int ginnel_publish(ginnel_node* node, const char* channel, const void* data,
                                 size_t size, const ginnel_send_options* options,
                                 ginnel_error* error);
/** Waits until the receiving applications have handled everything queued so far. Fails with
 * GINNEL_E_TIMEOUT, or the error of a message that has failed since the previous flush. */
GINNEL_EXPORT ginnel_future* ginnel_flush(ginnel_node* node, int64_t timeout_ms);
/** Sends an unreliable datagram of up to ginnel_max_datagram bytes, delivered at most once. May
 * wait up to 3 s for the hubs to look up an unknown peer. */
GINNEL_EXPORT ginnel_future* ginnel_send_datagram(ginnel_node* node, const char* peer,
                                                  const char* channel, const void* data,
                                                  size_t size);
/** Returns the largest datagram payload for this peer, in bytes. */
GINNEL_EXPORT size_t ginnel_max_datagram(const ginnel_node* node, const char* peer);

/** A per-peer failure of ginnel_send_acked(). */
typedef struct ginnel_failed {
  size_t size;               /**< Size of this struct. */
  const char* peer;          /**< As given by the caller. */
  const ginnel_error* error; /**< Cause of the failure. */
} ginnel_failed;
/** Options for ginnel_send_acked(). */
typedef struct ginnel_send_acked_options {
  size_t size;                /**< Size of this struct. */
  const char* const* headers; /**< See ginnel_header(). */
} ginnel_send_acked_options;
/** Initializer for a ginnel_send_acked_options that selects all defaults. */
#define GINNEL_SEND_ACKED_OPTIONS_INIT {sizeof(ginnel_send_acked_options), NULL}
/** Sends a message to one or more peers with application-level acknowledgment. The result's
 * `items` are the failures, of type ginnel_failed, and its error is the first one's. The peer
 * GINNEL_ANY selects one subscriber, which the result's `reached` names. `options` may be NULL. */
GINNEL_EXPORT ginnel_future* ginnel_send_acked(ginnel_node* node, const char* const* peers,
                                               size_t peer_count, const char* channel,
                                               const void* data, size_t size, int64_t timeout_ms,
                                               const ginnel_send_acked_options* options);

/** @} */
/** @name Receiving
 * @{ */

/** A received message. */
typedef struct ginnel_message {
  size_t size;           /**< Size of this struct. */
  const char* from;      /**< The sender's Id. */
  const char* from_name; /**< May be empty. */
  const char* channel;   /**< Channel name. */
  const void* data;      /**< Payload. */
  size_t data_size;      /**< Size of `data` in bytes. */
  const char* id;        /**< The same in every redelivery of a durable message; otherwise empty. */
  uint32_t delivery_count; /**< Deliveries of a durable message to a handler, including this one. */
  const char* const* headers; /**< See ginnel_header(). */
} ginnel_message;
/** Handler for ginnel_on_message(). */
typedef void (*ginnel_message_fn)(void* user, const ginnel_message* message);
/** How a subscription runs durable messages. Zero selects a field's default. */
typedef struct ginnel_subscribe_options {
  size_t size; /**< sizeof(ginnel_subscribe_options). */
  uint32_t
      concurrency; /**< How many may be unacknowledged at once; see ginnel_defer(). Default: 1. */
  /** After this time in its handler, a message counts as failed and is sent again. The handler is
   * not interrupted. Default: no limit. */
  int64_t max_running_time_ms;
} ginnel_subscribe_options;
/** Initializer for a ginnel_subscribe_options that selects all defaults. */
#define GINNEL_SUBSCRIBE_OPTIONS_INIT {sizeof(ginnel_subscribe_options), 0, 0}
/** Calls `handler` for each message on this channel, until ginnel_unsubscribe. A `channel` that
 * ends in `*` matches all channels with that prefix. `options` may be NULL. */
GINNEL_EXPORT ginnel_subscription* ginnel_on_message(ginnel_node* node, const char* channel,
                                                     ginnel_message_fn handler, void* user,
                                                     const ginnel_subscribe_options* options,
                                                     ginnel_error* error);
/** Like ginnel_on_message, but only looks: an observer is never chosen by `@any`, and never
 * confirms a message. See Node::observe() in node.h. */
GINNEL_EXPORT ginnel_subscription* ginnel_observe(ginnel_node* node, const char* channel,
                                                  ginnel_message_fn handler, void* user,
                                                  ginnel_error* error);

/** A message that is still being processed. Free it with ginnel_delivery_free(). It may be used
 * by any one thread at a time, and may outlive the node. */
typedef struct ginnel_delivery ginnel_delivery;
/** Postpones the acknowledgment of `message`, which must be the very pointer that the running
 * ginnel_on_message handler received. Meanwhile the message occupies its sender's window, and
 * closing waits for it. Its contents are still only valid until the handler returns. */
GINNEL_EXPORT ginnel_delivery* ginnel_defer(const ginnel_message* message);
/** Acknowledges a deferred message. */
GINNEL_EXPORT void ginnel_delivery_complete(ginnel_delivery* delivery);
/** Refuses a deferred message permanently, which makes a durable one a dead letter. */
GINNEL_EXPORT void ginnel_delivery_reject(ginnel_delivery* delivery);
/** Fails a deferred message, or rejects it if `is_permanent` is nonzero. The sender's error, and a
 * dead letter, get the first 255 bytes of `reason`, which may be NULL. */
GINNEL_EXPORT void ginnel_delivery_fail(ginnel_delivery* delivery, int is_permanent,
                                        const char* reason);
/** Returns a deferred message unprocessed. To leave it for the next subscriber, unsubscribe first
 * and decline that sender's later messages too. Otherwise its sender gets an error. */
GINNEL_EXPORT void ginnel_delivery_decline(ginnel_delivery* delivery);
/** Tells the sender that processing was interrupted, so that the outcome is unknown. */
GINNEL_EXPORT void ginnel_delivery_abort(ginnel_delivery* delivery);
/** Frees a delivery. Without one of the calls above, the message counts as seen, and an
 * acknowledged send fails with GINNEL_E_REPLY_FAILED. */
GINNEL_EXPORT void ginnel_delivery_free(ginnel_delivery* delivery);

/** A subscription from which any one thread at a time takes messages or requests when it is ready
 * for them. Senders take turns, and expired calls are skipped. Closing the node waits for it to be
 * read, so stop it first if it will not be. Free it with ginnel_inbox_free(). */
typedef struct ginnel_inbox ginnel_inbox;
/** Consecutive messages of one sender and channel. An acknowledged message has its own batch. */
typedef struct ginnel_batch {
  size_t size;             /**< Size of this struct. */
  const char* from;        /**< The sender's Id. */
  const char* from_name;   /**< May be empty. */
  const void* data;        /**< The concatenated payloads. */
  size_t data_size;        /**< Size of `data` in bytes. */
  const uint32_t* ends;    /**< The offset in `data` at which each payload ends. */
  size_t count;            /**< Number of messages; at least 1. */
  const char* channel;     /**< Channel name. */
  const char* id;          /**< See ginnel_message.id. */
  uint32_t delivery_count; /**< See ginnel_message.delivery_count. */
  /** The headers of each message; see ginnel_header(). NULL if none has any. */
  const char* const* const* headers;
  int wants_ack; /**< Nonzero for an acknowledged or durable message, which has its own batch. */
} ginnel_batch;
/** Signals the first arrival, and then the first one after each take that returned NULL.
 * Return nonzero to be called again after other pending callbacks. */
typedef int (*ginnel_inbox_fn)(void* user);
/** Subscribes to messages on a channel or prefix. `options` may be NULL. */
GINNEL_EXPORT ginnel_inbox* ginnel_inbox_open(ginnel_node* node, const char* channel,
                                              ginnel_inbox_fn ready, void* user,
                                              const ginnel_subscribe_options* options,
                                              ginnel_error* error);
/** Like ginnel_inbox_open, for an observer; see ginnel_observe(). */
GINNEL_EXPORT ginnel_inbox* ginnel_inbox_open_observer(ginnel_node* node, const char* channel,
                                                       ginnel_inbox_fn ready, void* user,
                                                       ginnel_error* error);
/** Returns a batch that is valid until the next call, or NULL if there is none or the previous one
 * has not been settled. Never waits for a message or the network. */
GINNEL_EXPORT const ginnel_batch* ginnel_inbox_take(ginnel_inbox* inbox);
/** For ginnel_inbox_settle: the last seen message was interrupted, so its outcome is unknown. */
#define GINNEL_INBOX_ABORTED 2
/** For ginnel_inbox_settle: like ginnel_delivery_reject. */
#define GINNEL_INBOX_REJECTED 3
/** Confirms the first `seen` messages of the current batch to their sender, and puts the others
 * back. If `failed` is nonzero, the last of them fails with GINNEL_E_REPLY_FAILED. Settle after
 * each failure, and every few milliseconds, so that other senders get their turn. */
GINNEL_EXPORT void ginnel_inbox_settle(ginnel_inbox* inbox, size_t seen, int failed);
/** Like ginnel_inbox_settle, with a `reason` as for ginnel_delivery_fail. */
GINNEL_EXPORT void ginnel_inbox_settle_with_reason(ginnel_inbox* inbox, size_t seen, int failed,
                                                   const char* reason);
/** Instead of ginnel_inbox_settle: defers the batch's first message, like ginnel_defer, and puts
 * the others back. */
GINNEL_EXPORT ginnel_delivery* ginnel_inbox_defer(ginnel_inbox* inbox);
/** Like ginnel_inbox_open, for requests. */
GINNEL_EXPORT ginnel_inbox* ginnel_inbox_open_requests(ginnel_node* node, const char* channel,
                                                       ginnel_inbox_fn ready, void* user,
                                                       ginnel_error* error);
/** Returns a request that the caller must free, or NULL. Never blocks. Once requests miss their
 * deadlines, the number that are taken and unanswered is limited for a while. */
GINNEL_EXPORT ginnel_request* ginnel_inbox_take_request(ginnel_inbox* inbox);
/** Like ginnel_missed, for an inbox. */
GINNEL_EXPORT uint64_t ginnel_inbox_missed(const ginnel_inbox* inbox);
/** Like ginnel_unsubscribe, but the current batch can still be settled. Unseen messages then go to
 * the next subscriber or back to their senders. */
GINNEL_EXPORT void ginnel_inbox_stop(ginnel_inbox* inbox);
/** Stops and frees an inbox. An unsettled batch counts as seen and failed. */
GINNEL_EXPORT void ginnel_inbox_free(ginnel_inbox* inbox);

/** How far delivery of a message progressed. */
typedef enum ginnel_outcome {
  GINNEL_NOT_SENT = 0, /**< No application has received the message, and none will. */
  GINNEL_UNKNOWN = 1   /**< The message may have arrived, or may still arrive. */
} ginnel_outcome;
/** A message whose delivery was not confirmed. */
typedef struct ginnel_undelivered {
  size_t size;                /**< Size of this struct. */
  int outcome;                /**< A ginnel_outcome. */
  const char* peer;           /**< As given by the sender, or the Id. */
  const char* channel;        /**< Channel name. */
  const void* data;           /**< Payload. */
  size_t data_size;           /**< Size of `data` in bytes. */
  const ginnel_error* error;  /**< Cause of the failure. */
  const char* const* headers; /**< See ginnel_header(). */
} ginnel_undelivered;
/** Handler for ginnel_on_undelivered(). */
typedef void (*ginnel_undelivered_fn)(void* user, const ginnel_undelivered* message);
/** Reports messages that ginnel_send accepted but could not deliver. */
GINNEL_EXPORT ginnel_subscription* ginnel_on_undelivered(ginnel_node* node,
                                                         ginnel_undelivered_fn handler, void* user,
                                                         ginnel_error* error);

/** Handler for ginnel_on_writable(). */
typedef void (*ginnel_writable_fn)(void* user, const char* peer_id, const char* channel);
/** Reports when a channel becomes writable again after GINNEL_E_WOULD_BLOCK. */
GINNEL_EXPORT ginnel_subscription* ginnel_on_writable(ginnel_node* node, ginnel_writable_fn handler,
                                                      void* user, ginnel_error* error);

/** Returns the number of events dropped because the application fell behind. */
GINNEL_EXPORT uint64_t ginnel_missed(const ginnel_subscription* subscription);

/** Cancels and frees a subscription; also valid after ginnel_close. When called outside the
 * callback thread, waits for a running callback to finish, so `user` may be freed afterwards. */
GINNEL_EXPORT void ginnel_unsubscribe(ginnel_subscription* subscription);

/** @} */
/** @name Requests
 * @{ */

/** Peer name that addresses one live node that serves the channel or port, balancing the load.
 * "@any:KEY=VALUE" considers only the nodes with this ACL tag, as does the name of a service. */
#define GINNEL_ANY "@any"

/** Options for ginnel_send_request(). */
typedef struct ginnel_request_options {
  size_t size;                /**< Size of this struct. */
  int wait_for_responder;     /**< If nonzero, waits instead of failing with GINNEL_E_NOT_SERVED. */
  const char* const* headers; /**< See ginnel_header(). */
} ginnel_request_options;
/** Initializer for a ginnel_request_options that selects all defaults. */
#define GINNEL_REQUEST_OPTIONS_INIT {sizeof(ginnel_request_options), 0, NULL}
/** Sends a request. The result has its `reply`. `options` may be NULL. Canceling the future reaches
 * the handler; see ginnel_request_is_canceled(). */
GINNEL_EXPORT ginnel_future* ginnel_send_request(ginnel_node* node, const char* peer,
                                                 const char* channel, const void* data, size_t size,
                                                 int64_t timeout_ms,
                                                 const ginnel_request_options* options);

/** The handler owns `request`. It may reply to it and free it at any time, from any thread. */
typedef void (*ginnel_request_fn)(void* user, const ginnel_message* message,
                                  ginnel_request* request);
/** Subscribes to requests on a channel or prefix. Only the handler with the longest match receives
 * them, and the first among equals. Under overload, requests that are unlikely to finish in time
 * fail with GINNEL_E_REFUSED without being run. */
GINNEL_EXPORT ginnel_subscription* ginnel_on_request(ginnel_node* node, const char* channel,
                                                     ginnel_request_fn handler, void* user,
                                                     ginnel_error* error);
/** Options for ginnel_reply(). */
typedef struct ginnel_reply_options {
  size_t size;                /**< Size of this struct. */
  const char* const* headers; /**< See ginnel_header(). */
} ginnel_reply_options;
/** Initializer for a ginnel_reply_options that selects all defaults. */
#define GINNEL_REPLY_OPTIONS_INIT {sizeof(ginnel_reply_options), NULL}
/** Replies to a request. `options` may be NULL. After GINNEL_E_WOULD_BLOCK, GINNEL_E_TOO_LARGE or
 * GINNEL_E_USAGE, the request is still pending. */
GINNEL_EXPORT int ginnel_reply(ginnel_request* request, const void* data, size_t size,
                               const ginnel_reply_options* options, ginnel_error* error);
/** Fails a request. The requester receives `code` if it is GINNEL_E_DENIED, GINNEL_E_NOT_SERVED or
 * GINNEL_E_REFUSED (overloaded), and GINNEL_E_REPLY_FAILED otherwise. */
GINNEL_EXPORT int ginnel_reject(ginnel_request* request, int code, ginnel_error* error);
/** Fails a request with GINNEL_E_REPLY_FAILED. The requester receives `application_code` and
 * `text`, without control characters, in its ginnel_error. */
GINNEL_EXPORT int ginnel_fail(ginnel_request* request, uint32_t application_code, const char* text,
                              ginnel_error* error);
/** Returns the contents of a request, which are valid until it is freed. */
GINNEL_EXPORT const ginnel_message* ginnel_request_message(const ginnel_request* request);
/** Returns the time left to reply before the requester's timeout, or 0. */
GINNEL_EXPORT int64_t ginnel_request_remaining_ms(const ginnel_request* request);
/** Returns nonzero if the requester has stopped waiting before the request was answered: it has
 * canceled the call, timed out, closed or is known to be gone. A callback may poll it. */
GINNEL_EXPORT int ginnel_request_is_canceled(const ginnel_request* request);
/** Blocks until the request is canceled or answered, or `timeout_ms` has passed, and returns
 * ginnel_request_is_canceled(). Runs no callbacks, and may be called from one. */
GINNEL_EXPORT int ginnel_request_wait_canceled(const ginnel_request* request, int64_t timeout_ms);
/** Handler for ginnel_request_on_cancel(). */
typedef void (*ginnel_cancel_fn)(void* user);
/** Calls `handler` once when the request is canceled; see Request::on_cancel() in message.h.
 * Replaces the previous one, and NULL removes it. Doing so or freeing the request waits for a call
 * that is running on another thread. Only one thread at a time may call this for a request. */
GINNEL_EXPORT void ginnel_request_on_cancel(ginnel_request* request, ginnel_cancel_fn handler,
                                            void* user);
/** Frees a request. If it is still pending, it fails with GINNEL_E_REPLY_FAILED. */
GINNEL_EXPORT void ginnel_request_free(ginnel_request* request);

/** @} */
/** @name Streams
 * A stream is a reliable, ordered, flow-controlled, bidirectional byte stream to a peer.
 *
 * @code
 *   ginnel_future *opening = ginnel_open_stream(node, "bob", "logs", 10000);
 *   const ginnel_result *opened = ginnel_future_wait(opening, -1);
 *   if (opened->error) fprintf(stderr, "%s\n", opened->error->text);
 *   ginnel_stream *stream = opened->stream;
 *   ginnel_future_free(opening);
 *   if (!stream) return;
 *   ginnel_stream_write(stream, text, size, -1, NULL, &error);
 *   ginnel_stream_finish(stream, &error);
 *   while (!ginnel_stream_read(stream, buf, sizeof buf, -1, &count, &error) && count > 0) ...
 *   ginnel_stream_free(stream);
 * @endcode
 *
 * Streams survive path changes, roaming and hub outages. Calls fail with GINNEL_E_CANCELLED after
 * a reset by the peer, GINNEL_E_UNREACHABLE if the peer restarted, left or timed out, and
 * GINNEL_E_CLOSED after a local reset or once the node is closed. Data that this node has
 * acknowledged is read before a remote failure, and truncation is never an end of stream.
 * ginnel_flush and ginnel_close wait for written data, even that of freed streams.
 * @{ */

/** The result has the `stream` once a ginnel_on_stream handler on the peer has accepted it. */
GINNEL_EXPORT ginnel_future* ginnel_open_stream(ginnel_node* node, const char* peer,
                                                const char* channel, int64_t timeout_ms);
/** The handler owns `stream` and must eventually free it. A handler cannot block on the stream;
 * with GINNEL_LOOP_MANAGED, hand it to another thread for that. */
typedef void (*ginnel_stream_fn)(void* user, ginnel_stream* stream);
/** Accepts incoming streams on this channel. Only the first registered handler receives them. */
GINNEL_EXPORT ginnel_subscription* ginnel_on_stream(ginnel_node* node, const char* channel,
                                                    ginnel_stream_fn handler, void* user,
                                                    ginnel_error* error);

/** Copies the peer's Id to `out`, like ginnel_id. */
GINNEL_EXPORT size_t ginnel_stream_peer(const ginnel_stream* stream, char* out, size_t size);
/** Copies the channel name to `out`, like ginnel_id(). */
GINNEL_EXPORT size_t ginnel_stream_channel(const ginnel_stream* stream, char* out, size_t size);

/** Writes all of `data`, waiting up to `timeout_ms` for space in the send window.
 * Returns GINNEL_E_WOULD_BLOCK on timeout. If `written` is not NULL, it
 * receives the number of bytes accepted, even on error. */
GINNEL_EXPORT int ginnel_stream_write(ginnel_stream* stream, const void* data, size_t size,
                                      int64_t timeout_ms, size_t* written, ginnel_error* error);
/** Reads up to `size` bytes, waiting up to `timeout_ms` for the first. Returns GINNEL_E_WOULD_BLOCK
 * on timeout. `*count` is 0 at end of stream. */
GINNEL_EXPORT int ginnel_stream_read(ginnel_stream* stream, void* buffer, size_t size,
                                     int64_t timeout_ms, size_t* count, ginnel_error* error);
/** Half-closes the stream. Written data is still delivered, and reading remains possible. */
GINNEL_EXPORT int ginnel_stream_finish(ginnel_stream* stream, ginnel_error* error);
/** Aborts both directions. Unread and unacknowledged data is discarded. */
GINNEL_EXPORT void ginnel_stream_reset(ginnel_stream* stream);
/** Returns the number of written bytes not yet acknowledged by the peer's node. */
GINNEL_EXPORT size_t ginnel_stream_unacknowledged(const ginnel_stream* stream);

/** Stream readiness handler. */
typedef void (*ginnel_ready_fn)(void* user);
/** Sets the readiness handler for non-blocking I/O, replacing the previous one. It is called when
 * the stream becomes readable after GINNEL_E_WOULD_BLOCK, at end of stream and on
 * error, or shortly after being set if the stream is already ready. NULL removes the handler, with
 * the same guarantee as ginnel_unsubscribe. */
GINNEL_EXPORT void ginnel_stream_on_readable(ginnel_stream* stream, ginnel_ready_fn handler,
                                             void* user);
/** Like ginnel_stream_on_readable(), for when the stream becomes writable. */
GINNEL_EXPORT void ginnel_stream_on_writable(ginnel_stream* stream, ginnel_ready_fn handler,
                                             void* user);

/** Frees the stream, resetting it unless ginnel_stream_finish was called. Valid
 * after ginnel_close, but not while another thread is in a call on this stream; use
 * ginnel_stream_reset to interrupt such calls. */
GINNEL_EXPORT void ginnel_stream_free(ginnel_stream* stream);

/** @} */
/** @name Sockets
 * Ordinary sockets to and from peers. socket.h describes their behavior. The caller closes each
 * descriptor that it receives, which is blocking and close-on-exec. On Windows, these functions
 * fail with GINNEL_E_USAGE.
 * @{ */

/** The size of a buffer for the path of a Unix socket. */
#define GINNEL_SOCKET_PATH_SIZE 108

/** Accepts the peers' connections to `port` on a listening Unix socket, until the result is
 * unsubscribed. `path` receives the socket's file and may be NULL. If `fd` is NULL, the server must
 * create its own socket at `path`. A connection's remote address is a path that ends in
 * `/ADDRESS-NUMBER`; see ginnel/socket.h. */
GINNEL_EXPORT ginnel_subscription* ginnel_listen(ginnel_node* node, uint16_t port, int* fd,
                                                 char path[GINNEL_SOCKET_PATH_SIZE],
                                                 ginnel_error* error);

/** The verified identity of a peer. */
typedef struct ginnel_identity {
  size_t size;             /**< Size of this struct. */
  const char* id;          /**< The peer's Id. */
  const char* name;        /**< Empty unless the access rules accept it as the peer's. */
  const char* const* tags; /**< ACL tags, as alternating keys and values that end with NULL. */
  const char* owner;       /**< Empty if the node has none. */
} ginnel_identity;
/** Receives the result of ginnel_whois. */
typedef void (*ginnel_identity_fn)(void* user, const ginnel_identity* identity);
/** Synchronously reports the peer behind a socket that was accepted from ginnel_listen. Fails with
 * GINNEL_E_UNKNOWN_PEER if the connection is not from a peer, or was truncated. `node` may be NULL,
 * as in a forked worker; see ginnel::whois(). */
GINNEL_EXPORT int ginnel_whois(ginnel_node* node, int fd, ginnel_identity_fn callback, void* user,
                               ginnel_error* error);
/** Reads from an accepted socket like recv(), but `received` is 0 only if the peer has finished. A
 * cut connection fails with GINNEL_E_UNREACHABLE. `node` is as for ginnel_whois. */
GINNEL_EXPORT int ginnel_receive(ginnel_node* node, int fd, void* buffer, size_t size,
                                 size_t* received, ginnel_error* error);
/** Like ginnel_whois, given the socket's remote address (a path, optionally after "unix:") or the
 * overlay address in it. An address proves nothing unless it is of such a socket. */
GINNEL_EXPORT int ginnel_whois_address(ginnel_node* node, const char* address,
                                       ginnel_identity_fn callback, void* user,
                                       ginnel_error* error);

/** Connects to a port on which `peer`, which may be "@any", listens. The result has the `fd`, and
 * its `text` is the Id of the node that was reached. */
GINNEL_EXPORT ginnel_future* ginnel_dial(ginnel_node* node, const char* peer, uint16_t port,
                                         int64_t timeout_ms);
/** Options for ginnel_forward. */
typedef struct ginnel_forward_options {
  size_t size;        /**< Size of this struct. */
  int64_t timeout_ms; /**< For dialing each connection. Default: 10 s. */
} ginnel_forward_options;
/** Dials `peer` for each connection to the Unix socket `path`, until the result is unsubscribed.
 * `options` may be NULL. */
GINNEL_EXPORT ginnel_subscription* ginnel_forward(ginnel_node* node, const char* peer,
                                                  uint16_t port,
                                                  const ginnel_forward_options* options,
                                                  char path[GINNEL_SOCKET_PATH_SIZE],
                                                  ginnel_error* error);

/** @} */
/** @name Metadata
 * An eventually consistent store in which the last writer wins. See metadata.h for the errors.
 * @{ */

/** The metadata store of a node or a standalone member, which owns this handle. */
typedef struct ginnel_metadata ginnel_metadata;
/** Returns the metadata store, which is valid until `node` is freed, or NULL if `node` is NULL. */
GINNEL_EXPORT ginnel_metadata* ginnel_node_metadata(ginnel_node* node);

/** A replicated value. */
typedef struct ginnel_value {
  size_t size;         /**< Size of this struct. */
  const char* key;     /**< Empty for the published value. */
  const void* data;    /**< The value. */
  size_t data_size;    /**< Size of `data` in bytes. */
  const char* version; /**< Identifies the write. */
  const char* writer;  /**< Name of the node that wrote the value. */
  int deleted;         /**< Watches only: the key was deleted; there is no data. */
} ginnel_value;
/** Receives a replicated value. */
typedef void (*ginnel_value_fn)(void* user, const ginnel_value* value);

/** Waits for the first sync. Until then, reads may miss existing keys. */
GINNEL_EXPORT ginnel_future* ginnel_metadata_wait_synced(ginnel_metadata* metadata,
                                                         int64_t timeout_ms);
/** Sets a key (1 to 512 bytes) to a value (up to 1 MiB). */
GINNEL_EXPORT ginnel_future* ginnel_metadata_put(ginnel_metadata* metadata, const char* key,
                                                 const void* data, size_t size);
/** Deletes a key, or fails with GINNEL_E_UNKNOWN_KEY. */
GINNEL_EXPORT ginnel_future* ginnel_metadata_delete(ginnel_metadata* metadata, const char* key);
/** The result's one item is the ginnel_value. Fails with GINNEL_E_UNKNOWN_KEY if there is none. */
GINNEL_EXPORT ginnel_future* ginnel_metadata_get(ginnel_metadata* metadata, const char* key);
/** The result's `items` are the keys that start with `prefix`, as sorted strings. An empty prefix
 * matches all keys. */
GINNEL_EXPORT ginnel_future* ginnel_metadata_keys(ginnel_metadata* metadata, const char* prefix);
/** Reports the current values of the keys that start with `prefix`, then their changes. Rapid
 * changes may be coalesced, but the latest state is always reported. */
GINNEL_EXPORT ginnel_subscription* ginnel_metadata_watch(ginnel_metadata* metadata,
                                                         const char* prefix,
                                                         ginnel_value_fn handler, void* user,
                                                         ginnel_error* error);

/** Like ginnel_metadata_put(), for the published value. */
GINNEL_EXPORT ginnel_future* ginnel_metadata_publish(ginnel_metadata* metadata, const void* data,
                                                     size_t size);
/** Like ginnel_metadata_get(), for the published value. */
GINNEL_EXPORT ginnel_future* ginnel_metadata_read(ginnel_metadata* metadata);
/** Like ginnel_metadata_watch(), for the published value. */
GINNEL_EXPORT ginnel_subscription* ginnel_metadata_watch_published(ginnel_metadata* metadata,
                                                                   ginnel_value_fn handler,
                                                                   void* user, ginnel_error* error);

/** @} */
/** @name Master and locks
 * @{ */

/** Peer name that addresses the current Master. A message sent to it fails with GINNEL_E_NOT_MASTER
 * if the Master changes before the message is consumed. */
#define GINNEL_MASTER "@master"

/** The current Master. */
typedef struct ginnel_master {
  size_t size;      /**< Size of this struct. */
  const char* id;   /**< Node Id. */
  const char* name; /**< Node name. */
  uint64_t fence;   /**< Fencing token; increases with each election. */
  int here;         /**< Nonzero if this node is the Master. */
} ginnel_master;
/** `master` is NULL if there is no Master. */
typedef void (*ginnel_master_fn)(void* user, const ginnel_master* master);
/** The result's one item is the current ginnel_master. It has no item if there is no Master. */
GINNEL_EXPORT ginnel_future* ginnel_get_master(ginnel_node* node);
/** Reports the current Master shortly after this call, and then every change. */
GINNEL_EXPORT ginnel_subscription* ginnel_on_master(ginnel_node* node, ginnel_master_fn handler,
                                                    void* user, ginnel_error* error);

/** Called when a lock is lost. */
typedef void (*ginnel_lost_fn)(void* user, const ginnel_error* reason);
/** Options for ginnel_lock_acquire(). */
typedef struct ginnel_lock_options {
  size_t size;            /**< Size of this struct. */
  ginnel_lost_fn on_lost; /**< Called once, at least 2 s before the lock is granted again. */
  void* user;             /**< Passed to `on_lost`. */
} ginnel_lock_options;
/** The result has the network-wide `lock` with this name. With a timeout of 0, fails with
 * GINNEL_E_WOULD_BLOCK if the lock is held. */
GINNEL_EXPORT ginnel_future* ginnel_lock_acquire(ginnel_node* node, const char* name,
                                                 int64_t timeout_ms,
                                                 const ginnel_lock_options* options);
/** Returns the fencing token, which increases with each grant. A store that rejects tokens below
 * the highest it has seen is safe from a stalled process that has unknowingly lost the lock. */
GINNEL_EXPORT uint64_t ginnel_lock_fence(const ginnel_lock* lock);
/** Returns 0 if the lock was lost. */
GINNEL_EXPORT int ginnel_lock_is_held(const ginnel_lock* lock);
/** Releases the lock. Unlike ginnel_lock_free, does not wait for a running `on_lost`. */
GINNEL_EXPORT void ginnel_lock_release(ginnel_lock* lock);
/** Releases and frees the lock; the next waiter acquires it immediately. Call before ginnel_close.
 */
GINNEL_EXPORT void ginnel_lock_free(ginnel_lock* lock);

/** @} */
/** @name Durable send
 * An outbox stores messages on disk until the receiving application has handled them. Each arrives
 * at least once, always with the same id. See outbox.h for the guarantees and errors. An outbox has
 * a thread for disk I/O, even with GINNEL_LOOP_EXTERNAL.
 * @{ */

/** An outbox. It may outlive its node, which closes it. Free it with ginnel_outbox_free(). */
typedef struct ginnel_outbox ginnel_outbox;
/** A message whose TTL ended without an acknowledgment. It may have arrived nevertheless. */
typedef struct ginnel_expired {
  size_t size;                /**< Size of this struct. */
  const char* id;             /**< As returned by ginnel_outbox_send(). */
  const char* peer;           /**< As given by the sender. */
  const char* channel;        /**< Channel name. */
  const void* data;           /**< Payload. */
  size_t data_size;           /**< Size of `data` in bytes. */
  const ginnel_error* error;  /**< The latest failure for this peer and channel. */
  const char* const* headers; /**< See ginnel_header(). */
} ginnel_expired;
/** The callback owns `expired`, and may free it later on any thread. Further reports may wait for
 * that. */
typedef void (*ginnel_expired_fn)(void* user, ginnel_expired* expired);
/** Frees a report and deletes its message. If `failed` is nonzero, it is reported again instead. */
GINNEL_EXPORT void ginnel_expired_free(ginnel_expired* expired, int failed);

/** A message that was rejected, or has reached `max_deliveries`. */
typedef struct ginnel_dead_letter {
  size_t size;                /**< Size of this struct. */
  const char* id;             /**< As returned by ginnel_outbox_send(). */
  const char* peer;           /**< As given by the sender. */
  const char* channel;        /**< Channel name. */
  const void* data;           /**< Payload. */
  size_t data_size;           /**< Size of `data` in bytes. */
  uint32_t delivery_count;    /**< See ginnel_message.delivery_count. */
  const char* reason;         /**< How the last delivery ended. */
  const char* const* headers; /**< See ginnel_header(). */
} ginnel_dead_letter;

/** Options for ginnel_outbox_open(). */
typedef struct ginnel_outbox_options {
  size_t size;                  /**< Size of this struct. */
  const char* path;             /**< Default: outbox.db in an embedded node's state directory. */
  uint64_t max_bytes;           /**< The capacity. Default: 256 MiB. */
  ginnel_expired_fn on_expired; /**< Required for messages with a TTL. */
  void* user;                   /**< Passed to `on_expired`. */
  /** Before a message becomes a dead letter. Default: no limit, but 20 for `@any`. */
  uint32_t max_deliveries;
} ginnel_outbox_options;
/** Initializer for a ginnel_outbox_options that selects all defaults. */
#define GINNEL_OUTBOX_OPTIONS_INIT {sizeof(ginnel_outbox_options), NULL, 0, NULL, NULL, 0}
/** Opens or creates the result's `outbox`, and resumes its delivery. `options` may be NULL. */
GINNEL_EXPORT ginnel_future* ginnel_outbox_open(ginnel_node* node,
                                                const ginnel_outbox_options* options);
/** Options for ginnel_outbox_send(). */
typedef struct ginnel_outbox_send_options {
  size_t size;    /**< Size of this struct. */
  int64_t ttl_ms; /**< How long delivery is attempted; not negative. Default: no limit. */
  const char* id; /**< Up to 64 bytes. Default: a random one. */
  const char* const* headers; /**< See ginnel_header(). */
} ginnel_outbox_send_options;
/** Initializer for a ginnel_outbox_send_options that selects all defaults. */
#define GINNEL_OUTBOX_SEND_OPTIONS_INIT {sizeof(ginnel_outbox_send_options), 0, NULL, NULL}
/** The result's `text` is the message's id, once it has been synced to disk. `peer` may be `@any`.
 * `options` may be NULL. Fails with GINNEL_E_LIMIT if the outbox is full, and with GINNEL_E_FILE if
 * the disk is full or has failed. Pending calls share a commit. Blocks only while 16 MiB of
 * messages wait for the disk. */
GINNEL_EXPORT ginnel_future* ginnel_outbox_send(ginnel_outbox* outbox, const char* peer,
                                                const char* channel, const void* data, size_t size,
                                                const ginnel_outbox_send_options* options);
/** Waits until each message sent so far is acknowledged, reported as expired or a dead letter.
 * Fails with GINNEL_E_REPLY_FAILED if one has become a dead letter since the previous flush. After
 * GINNEL_E_TIMEOUT, the messages stay stored. */
GINNEL_EXPORT ginnel_future* ginnel_outbox_flush(ginnel_outbox* outbox, int64_t timeout_ms);
/** Options for ginnel_outbox_dead_letters(). */
typedef struct ginnel_dead_letter_options {
  size_t size;  /**< Size of this struct. */
  size_t limit; /**< The most dead letters to return. Default: 100. */
} ginnel_dead_letter_options;
/** The result's `items` are the oldest dead letters, of type ginnel_dead_letter. */
GINNEL_EXPORT ginnel_future* ginnel_outbox_dead_letters(ginnel_outbox* outbox,
                                                        const ginnel_dead_letter_options* options);
/** Sends the dead letters with this id again, without a TTL. The result has their `count`. */
GINNEL_EXPORT ginnel_future* ginnel_outbox_retry_dead_letter(ginnel_outbox* outbox, const char* id);
/** Deletes the dead letters with this id. The result has their `count`. */
GINNEL_EXPORT ginnel_future* ginnel_outbox_remove_dead_letter(ginnel_outbox* outbox,
                                                              const char* id);
/** Returns the number of stored messages, without the dead letters. */
GINNEL_EXPORT size_t ginnel_outbox_pending(const ginnel_outbox* outbox);
/** Returns how long the oldest of those messages has been stored, or 0. */
GINNEL_EXPORT int64_t ginnel_outbox_oldest_age_ms(const ginnel_outbox* outbox);
/** Returns the latest failure to deliver a message, or GINNEL_OK if the outbox was empty since. */
GINNEL_EXPORT int ginnel_outbox_last_error(const ginnel_outbox* outbox, ginnel_error* error);
/** Commits pending calls and releases the file; wait for the result before reopening it. Blocks
 * while `on_expired` is running, but does not wait for delivery. Other threads may still use the
 * handle, and get GINNEL_E_CLOSED. */
GINNEL_EXPORT ginnel_future* ginnel_outbox_close(ginnel_outbox* outbox);
/** Closes and frees an outbox. */
GINNEL_EXPORT void ginnel_outbox_free(ginnel_outbox* outbox);

/** @} */
/** @name Futures
 * A call starts at once. Its result does not pass through the handler thread, so a callback may
 * wait for it. If an argument is NULL or invalid, a call returns NULL, which these functions treat
 * as a future that has failed with GINNEL_E_USAGE. A future may outlive its node. It is for one
 * thread at a time, except that ginnel_future_cancel may interrupt a wait. See future.h for the
 * calls that start or close a node.
 *
 * @code
 *   if (ginnel_await(ginnel_flush(node, 5000), &error)) puts(error.text);
 * @endcode
 * @{ */

/** The result of a future, valid until that is freed. Fields of other calls are zero, except
 * for `fd`. */
typedef struct ginnel_result {
  size_t size;                 /**< Size of this struct. */
  const ginnel_error* error;   /**< NULL on success. */
  const ginnel_message* reply; /**< The reply to a request. */
  ginnel_stream* stream;       /**< The opened stream, which the caller must free. */
  int fd;                      /**< The dialed socket, which the caller must close, or -1. */
  ginnel_lock* lock;           /**< The acquired lock, which the caller must free. */
  const char* text;            /**< A token, a policy or an id. */
  uint64_t revision;           /**< Of the key-value store. */
  const void* const* items;    /**< A list. Each call names the type of its items. */
  size_t item_count;           /**< Number of entries in `items`. */
  size_t count;                /**< A number. Each call names what it counts. */
  size_t unhandled;            /**< See ginnel_shutdown. */
  ginnel_node* node;           /**< The started node, which the caller must close. */
  ginnel_outbox* outbox;       /**< The opened outbox, which the caller must free. */
  double rtt_seconds;          /**< Of a ping. */
  /** For each peer of an acknowledged send, the Id of the node that acknowledged the message, or
   * else that of the last attempt, or "" if there was none. Ends with NULL. */
  const char* const* reached;
} ginnel_result;
/** Receives the result of a future. */
typedef void (*ginnel_result_fn)(void* user, const ginnel_result* result);
/** Returns the result, or NULL if it is still pending after `timeout_ms`. */
GINNEL_EXPORT const ginnel_result* ginnel_future_wait(ginnel_future* future, int64_t timeout_ms);
/** Instead of waiting: calls `done` exactly once as a callback, even if the future is freed or the
 * node is closed first. While it has the result, other attempts to take it get GINNEL_E_USAGE. */
GINNEL_EXPORT void ginnel_future_then(ginnel_future* future, ginnel_result_fn done, void* user);
/** Ends the call with GINNEL_E_CANCELLED, unless it has ended. See ginnel::Future::cancel(). */
GINNEL_EXPORT void ginnel_future_cancel(ginnel_future* future);
/** Frees a future. A pending call continues. */
GINNEL_EXPORT void ginnel_future_free(ginnel_future* future);
/** Waits for a future, frees it with any handle or socket, and returns its error code. */
GINNEL_EXPORT int ginnel_await(ginnel_future* future, ginnel_error* error);
/** Like ginnel_await, but returns the node that the call has started, or NULL. */
GINNEL_EXPORT ginnel_node* ginnel_await_node(ginnel_future* future, ginnel_error* error);

/** @} */
/** @name Diagnostics
 * Timestamps are milliseconds since the Unix epoch.
 * @{ */

/** The status of a peer. The `lost_` counters are totals since the node started. */
typedef struct ginnel_peer {
  size_t size;               /**< Size of this struct. */
  const char* id;            /**< Empty for a WireGuard client. */
  const char* name;          /**< Node name. */
  const char* address;       /**< Overlay address; may be empty. */
  const char* state;         /**< online, connecting, down */
  const char* path;          /**< none, lan, direct, punched, direct-tcp, relay-udp, relay-tcp */
  double rtt_seconds;        /**< Negative if unknown. */
  uint64_t rx_bytes;         /**< Bytes received from the peer. */
  uint64_t tx_bytes;         /**< Bytes sent to the peer. */
  const char* via;           /**< Relaying hub; empty if direct. */
  const char* endpoint;      /**< "ADDR:PORT"; may be empty. */
  const char* reason;        /**< R_... code for why the path is not direct, or empty. */
  double loss;               /**< 0 to 1; negative if unknown. */
  size_t mtu;                /**< Largest unfragmented IP packet in bytes; 0 if no path. */
  int64_t last_seen_ms;      /**< 0 if never seen. */
  uint64_t lost_not_sent;    /**< Undelivered messages that were never sent. */
  uint64_t lost_unknown;     /**< Undelivered messages that may have arrived. */
  uint64_t lost_kcp_packets; /**< Dropped KCP packets; these are retransmitted. */
  uint64_t lost_ip_packets;  /**< Queue overflows while waiting for a session. */
  uint64_t lost_frames;      /**< Pings and datagrams dropped on queue overflow. */
} ginnel_peer;
/** Receives the status of a peer. */
typedef void (*ginnel_peer_fn)(void* user, const ginnel_peer* peer);
/** The result's `items` are all known peers, of type ginnel_peer. */
GINNEL_EXPORT ginnel_future* ginnel_diagnostics_peers(ginnel_node* node);
/** Reports every change of the path to a peer. */
GINNEL_EXPORT ginnel_subscription* ginnel_diagnostics_on_path(ginnel_node* node,
                                                              ginnel_peer_fn handler, void* user,
                                                              ginnel_error* error);

/** An attempt to reach a peer over one path, as shown by `ginnel why`. */
typedef struct ginnel_attempt {
  size_t size;        /**< Size of this struct. */
  const char* local;  /**< "ADDR:PORT"; may be empty */
  const char* remote; /**< "ADDR:PORT" or a relay's name; may be empty. */
  const char* kind;   /**< Same values as ginnel_peer.path. */
  const char* result; /**< selected, proven, probing, no answer, ... */
  const char* reason; /**< R_... code. */
  const char* fix;    /**< Suggested fix; may be empty. */
  int64_t at_ms;      /**< Time of the attempt. */
} ginnel_attempt;
/** The result's `items` are the attempts to reach `peer`, of type ginnel_attempt. */
GINNEL_EXPORT ginnel_future* ginnel_diagnostics_why(ginnel_node* node, const char* peer);

/** An address of a node outside the overlay. */
typedef struct ginnel_endpoint {
  size_t size;         /**< Size of this struct. */
  const char* address; /**< "ADDR:PORT". */
  int is_lan;          /**< 0 for a public address. */
} ginnel_endpoint;
/** Options for ginnel_diagnostics_endpoints(). */
typedef struct ginnel_endpoints_options {
  size_t size;        /**< Size of this struct. */
  int64_t timeout_ms; /**< Default: 10 s. */
} ginnel_endpoints_options;
/** Asks `peer` for its endpoints. The result's `items` are of type ginnel_endpoint. */
GINNEL_EXPORT ginnel_future* ginnel_diagnostics_endpoints(ginnel_node* node, const char* peer,
                                                          const ginnel_endpoints_options* options);

/** The status of a hub. */
typedef struct ginnel_hub {
  size_t size;          /**< Size of this struct. */
  const char* id;       /**< Empty if not yet known. */
  const char* name;     /**< Node name. */
  const char* state;    /**< Same values as ginnel_peer.state. */
  const char* endpoint; /**< Network address. */
  double rtt_seconds;   /**< Negative if unknown. */
} ginnel_hub;
/** The result's `items` are all known hubs, of type ginnel_hub. */
GINNEL_EXPORT ginnel_future* ginnel_diagnostics_hubs(ginnel_node* node);

/** The result's `items` are the Id strings of the live nodes that subscribe to `channel`. Waits for
 * up to 10 s while they are unknown, then fails with GINNEL_E_HUB_UNREACHABLE. */
GINNEL_EXPORT ginnel_future* ginnel_diagnostics_subscribers(ginnel_node* node, const char* channel);
/** Like ginnel_diagnostics_subscribers, for the nodes that respond to requests. */
GINNEL_EXPORT ginnel_future* ginnel_diagnostics_responders(ginnel_node* node, const char* channel);

/** @} */
/** @name Gossip
 * @{ */

/** An entry in the gossip member list, which includes this node. */
typedef struct ginnel_member {
  size_t size;                     /**< Size of this struct. */
  const char* id;                  /**< Empty if not yet known. */
  const char* name;                /**< Node name. */
  const char* address;             /**< Overlay address and port. */
  const char* state;               /**< alive, suspect, failed, left */
  const char* const* tags;         /**< name, value, name, value, ..., NULL */
  const char* const* suspected_by; /**< Member names, earliest first. */
} ginnel_member;
/** Receives a member list entry. */
typedef void (*ginnel_member_fn)(void* user, const ginnel_member* member);
/** The result's `items` are the gossip members, of type ginnel_member, sorted by name. */
GINNEL_EXPORT ginnel_future* ginnel_gossip_members(ginnel_node* node);
/** Reports members that join, change, become suspect, fail or leave. */
GINNEL_EXPORT ginnel_subscription* ginnel_gossip_on_member(ginnel_node* node,
                                                           ginnel_member_fn handler, void* user,
                                                           ginnel_error* error);
/** Sets and removes this node's member tags, which persist across restarts. */
GINNEL_EXPORT ginnel_future* ginnel_gossip_change_tags(ginnel_node* node,
                                                       const ginnel_tag_changes* changes);

/** Selects the members that get a gossip query, and when it ends. See query.h. */
typedef struct ginnel_query_options {
  size_t size;                /**< Size of this struct. */
  int64_t timeout_ms;         /**< 0 selects 5 s. */
  const char* const* members; /**< NULL-terminated names, or NULL for all. */
  const char* const* tags;    /**< NULL-terminated pairs of a tag and an RE2 pattern, or NULL. */
  uint32_t max_responses;     /**< Ends the query after this many, unless 0. */
} ginnel_query_options;
/** A member's response to a query. */
typedef struct ginnel_response {
  size_t size;      /**< Size of this struct. */
  const char* from; /**< The member's name. */
  int is_ack;       /**< Nonzero for a mere acknowledgment, which has no data. */
  const void* data; /**< Payload. */
  size_t data_size; /**< Size of `data` in bytes. */
} ginnel_response;
/** Sends a query. The result's `items` are of type ginnel_response. `options` may be NULL. */
GINNEL_EXPORT ginnel_future* ginnel_gossip_query(ginnel_node* node, const char* name,
                                                 const void* data, size_t size,
                                                 const ginnel_query_options* options);
/** Like ginnel_on_request(), for queries with this name or prefix. */
GINNEL_EXPORT ginnel_subscription* ginnel_gossip_on_query(ginnel_node* node, const char* name,
                                                          ginnel_request_fn handler, void* user,
                                                          ginnel_error* error);

/** @} */
/** @name Event loop
 * @{ */

/** Blocks until ginnel_stop. Returns immediately inside a callback or if already stopped. */
GINNEL_EXPORT void ginnel_run(ginnel_node* node);
/** Makes ginnel_run() return. Not async-signal-safe. */
GINNEL_EXPORT void ginnel_stop(ginnel_node* node);
/** Returns 1 if called from a callback of this node. */
GINNEL_EXPORT int ginnel_in_callback(const ginnel_node* node);

/** Returns a descriptor that becomes readable when ginnel_poll has work to do, including expired
 * timers. Poll it, but do not read from it. Returns -1 unless the node uses GINNEL_LOOP_EXTERNAL.
 * On Windows it is a SOCKET, for select() or WSAPoll(). */
GINNEL_EXPORT int ginnel_fd(const ginnel_node* node);
/** Returns the milliseconds until ginnel_poll must next be called, or -1 if there is no deadline.
 * For applications that do not poll ginnel_fd. */
GINNEL_EXPORT int64_t ginnel_next_deadline_ms(const ginnel_node* node);
/** Processes all pending events. If `wait_ms` > 0, keeps processing for that long. */
GINNEL_EXPORT int ginnel_poll(ginnel_node* node, int64_t wait_ms, ginnel_error* error);

/** @} */

#ifdef __cplusplus
}
#endif

#endif
