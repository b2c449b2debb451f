/** @file
 * The C API of a standalone gossip member. It follows the conventions of ginnel_c.h. See
 * ginnel::gossip::Memberlist for threading rules and errors. Custom transports require C++.
 *
 * @code
 *   ginnel_memberlist_options options = {.size = sizeof options, .name = "a"};
 *   ginnel_memberlist *list = ginnel_memberlist_create(&options, &error);
 *   ginnel_memberlist_add_seed(list, "10.0.0.2", &error);
 * @endcode
 *
 * Callbacks that are passed to functions are called synchronously. */
#ifndef GINNEL_MEMBERLIST_C_H
#define GINNEL_MEMBERLIST_C_H

#include <ginnel/ginnel_c.h>

#ifdef __cplusplus
extern "C" {
#endif

/** A member. Free it with ginnel_memberlist_free(). */
typedef struct ginnel_memberlist ginnel_memberlist;

/** Borrowed binary data. It is passed by value, so its layout never changes. */
typedef struct ginnel_bytes {
  const void* data; /**< The bytes. */
  size_t data_size; /**< Size of `data`. */
} ginnel_bytes;

/** An entry in the member list. */
typedef struct ginnel_memberlist_entry {
  size_t size;                     /**< Size of this struct. */
  const char* name;                /**< Unique in the cluster. */
  const char* address;             /**< "ADDR:PORT" */
  const char* state;               /**< alive, suspect, failed, left */
  uint32_t incarnation;            /**< SWIM incarnation number. */
  ginnel_bytes meta;               /**< At most 512 bytes. */
  const char* const* suspected_by; /**< Member names. */
} ginnel_memberlist_entry;
/** Receives a member list entry. */
typedef void (*ginnel_memberlist_entry_fn)(void* user, const ginnel_memberlist_entry* member);
/** Receives binary data. */
typedef void (*ginnel_data_fn)(void* user, const void* data, size_t size);

/** Optional hooks, as in ginnel::gossip::Delegate. They run on the handler thread, possibly before
 * ginnel_memberlist_create() has returned. Data returned through `out` must stay valid until the
 * hook is called again. */
typedef struct ginnel_delegate {
  size_t size;                          /**< Size of this struct. */
  ginnel_memberlist_entry_fn on_join;   /**< A member joined or rejoined. */
  ginnel_memberlist_entry_fn on_leave;  /**< A member failed or left. */
  ginnel_memberlist_entry_fn on_update; /**< Metadata or address changed. */
  /** The member named `by` suspects `member`. */
  void (*on_suspect)(void* user, const ginnel_memberlist_entry* member, const char* by);
  /** The address `other` claims the name of `member`. */
  void (*on_conflict)(void* user, const ginnel_memberlist_entry* member, const char* other);
  ginnel_data_fn on_message; /**< A message or broadcast arrived. */
  /** Return 0 to reject the member. */
  int (*accept_alive)(void* user, const ginnel_memberlist_entry* member);
  /** Return 0 to reject a merge with these members. */
  int (*accept_merge)(void* user, const ginnel_memberlist_entry* const* members, size_t count);
  /** Provides application data for a push/pull. */
  void (*local_state)(void* user, int join, ginnel_bytes* out);
  /** Receives another member's local_state. */
  void (*merge_remote_state)(void* user, const void* data, size_t size, int join);
  /** Provides up to 512 bytes for a probe ACK. */
  void (*ack_payload)(void* user, ginnel_bytes* out);
  /** Receives the RTT and ack_payload of a direct probe. */
  void (*on_ping)(void* user, const ginnel_memberlist_entry* member, double rtt_seconds,
                  const void* data, size_t size);
} ginnel_delegate;

/** Overrides one value of the timing preset. It is passed in arrays, so its layout never changes.
 */
typedef struct ginnel_tuning {
  const char* name; /**< A field of ginnel::gossip::Tuning, such as "probe_interval". */
  uint32_t value;   /**< A count, a flag, or a duration in milliseconds. */
} ginnel_tuning;

/** As ginnel::gossip::MemberlistOptions. NULL or 0 selects a field's default. */
typedef struct ginnel_memberlist_options {
  size_t size;                     /**< Size of this struct. */
  const char* name;                /**< Default: the host name. */
  const char* bind;                /**< Default: "0.0.0.0:7946". */
  const char* advertise;           /**< Default: derived from `bind`. */
  const char* app;                 /**< "ginnel", "none", "serf" or "auto"; see memberlist.h. */
  const char* preset;              /**< "lan" (default), "wan" or "local". */
  const char* protocol;            /**< "udp" (default) or "tcp". */
  const char* label;               /**< Must match on all members. */
  ginnel_bytes meta;               /**< At most 512 bytes. */
  const ginnel_bytes* keys;        /**< Encryption keys, primary first. */
  size_t key_count;                /**< Number of entries in `keys`. */
  const char* const* allowed;      /**< Allowed member CIDRs. */
  const ginnel_tuning* tuning;     /**< Overrides of the preset. */
  size_t tuning_count;             /**< Number of entries in `tuning`. */
  size_t receive_buffer_bytes;     /**< Default: 2 MiB. */
  int accept_plaintext;            /**< Nonzero to accept plaintext despite having keys. */
  int send_plaintext;              /**< Nonzero to send plaintext despite having keys. */
  int no_compression;              /**< Nonzero to send uncompressed messages. */
  int require_node_names;          /**< Nonzero to ignore pings that name no target. */
  uint8_t delegate_protocol[3];    /**< Minimum, maximum and current; app "none" only. */
  const ginnel_delegate* delegate; /**< Copied by ginnel_memberlist_create. */
  ginnel_log_fn log;               /**< Receives the log. */
  void* user;                      /**< Passed to the hooks and to `log`. */
  const char* dir;                 /**< Where to save the metadata store. Default: nowhere. */
  int insecure;                    /**< Nonzero to allow a `bind` beyond loopback without keys. */
} ginnel_memberlist_options;

/** Opens the sockets and starts the member. */
GINNEL_EXPORT ginnel_memberlist* ginnel_memberlist_create(const ginnel_memberlist_options* options,
                                                          ginnel_error* error);
/** Shuts the member down and frees it. */
GINNEL_EXPORT void ginnel_memberlist_free(ginnel_memberlist* list);

/** Options for ginnel_memberlist_join(). */
typedef struct ginnel_memberlist_join_options {
  size_t size;        /**< Size of this struct. */
  int64_t timeout_ms; /**< Default: 10 s. */
} ginnel_memberlist_join_options;
/** Joins through `addresses`. The result has the `count` of those that responded. */
GINNEL_EXPORT ginnel_future* ginnel_memberlist_join(ginnel_memberlist* list,
                                                    const char* const* addresses,
                                                    const ginnel_memberlist_join_options* options);
/** Keeps trying to join `address`, like Memberlist::set(). */
GINNEL_EXPORT int ginnel_memberlist_add_seed(ginnel_memberlist* list, const char* address,
                                             ginnel_error* error);
/** Options for ginnel_memberlist_leave(). */
typedef struct ginnel_memberlist_leave_options {
  size_t size;        /**< Size of this struct. */
  int64_t timeout_ms; /**< Default: 5 s. */
} ginnel_memberlist_leave_options;
/** Announces that this member is leaving, and waits for that to propagate. */
GINNEL_EXPORT ginnel_future* ginnel_memberlist_leave(
    ginnel_memberlist* list, const ginnel_memberlist_leave_options* options);
/** Replaces this member's metadata (at most 512 bytes). */
GINNEL_EXPORT int ginnel_memberlist_update_node(ginnel_memberlist* list, const void* data,
                                                size_t size, ginnel_error* error);
/** Sends one datagram to a member. */
GINNEL_EXPORT int ginnel_memberlist_send_best_effort(ginnel_memberlist* list, const char* name,
                                                     const void* data, size_t size,
                                                     ginnel_error* error);
/** Options for ginnel_memberlist_send_reliable(). */
typedef struct ginnel_memberlist_reliable_options {
  size_t size;        /**< Size of this struct. */
  int64_t timeout_ms; /**< Default: 10 s. */
} ginnel_memberlist_reliable_options;
/** Sends a message over a stream, and waits until the member has received it. */
GINNEL_EXPORT ginnel_future* ginnel_memberlist_send_reliable(
    ginnel_memberlist* list, const char* name, const void* data, size_t size,
    const ginnel_memberlist_reliable_options* options);
/** Sends one datagram to "ADDR[:PORT]". */
GINNEL_EXPORT int ginnel_memberlist_send_to(ginnel_memberlist* list, const char* address,
                                            const void* data, size_t size, ginnel_error* error);
/** Options for ginnel_memberlist_broadcast(). */
typedef struct ginnel_memberlist_broadcast_options {
  size_t size;         /**< Size of this struct. */
  const char* subject; /**< Replaces any queued broadcast with this subject. */
} ginnel_memberlist_broadcast_options;
/** Queues a broadcast. */
GINNEL_EXPORT int ginnel_memberlist_broadcast(ginnel_memberlist* list, const void* data,
                                              size_t size,
                                              const ginnel_memberlist_broadcast_options* options,
                                              ginnel_error* error);
/** Pings a member. The result has the `rtt_seconds`. */
GINNEL_EXPORT ginnel_future* ginnel_memberlist_ping(ginnel_memberlist* list, const char* name);
/** Adds a key of 16, 24 or 32 bytes to the local keyring. */
GINNEL_EXPORT int ginnel_memberlist_add_key(ginnel_memberlist* list, const void* data, size_t size,
                                            ginnel_error* error);
/** Makes an installed key the primary key. */
GINNEL_EXPORT int ginnel_memberlist_use_key(ginnel_memberlist* list, const void* data, size_t size,
                                            ginnel_error* error);
/** Removes a key other than the primary key. */
GINNEL_EXPORT int ginnel_memberlist_remove_key(ginnel_memberlist* list, const void* data,
                                               size_t size, ginnel_error* error);
/** Returns the metadata store, which is valid until `list` is freed, or NULL if `list` is NULL. */
GINNEL_EXPORT ginnel_metadata* ginnel_memberlist_metadata(ginnel_memberlist* list);
/** Stops the member without freeing it. Without a prior leave, the others see a failure. */
GINNEL_EXPORT int ginnel_memberlist_shutdown(ginnel_memberlist* list, ginnel_error* error);
/** Lists the live members, or all if `all` is nonzero, sorted by name. */
GINNEL_EXPORT int ginnel_memberlist_members(ginnel_memberlist* list, int all,
                                            ginnel_memberlist_entry_fn callback, void* user,
                                            ginnel_error* error);
/** Reports this member's own entry. */
GINNEL_EXPORT int ginnel_memberlist_local(ginnel_memberlist* list,
                                          ginnel_memberlist_entry_fn callback, void* user,
                                          ginnel_error* error);
/** Stores the Lifeguard health score; 0 is healthy. */
GINNEL_EXPORT int ginnel_memberlist_health_score(ginnel_memberlist* list, int* score,
                                                 ginnel_error* error);
/** Like ginnel_gossip_query(). */
GINNEL_EXPORT ginnel_future* ginnel_memberlist_query(ginnel_memberlist* list, const char* name,
                                                     const void* data, size_t size,
                                                     const ginnel_query_options* options);
/** Like ginnel_gossip_on_query(). `handler` runs on the handler thread. */
GINNEL_EXPORT ginnel_subscription* ginnel_memberlist_on_query(ginnel_memberlist* list,
                                                              const char* name,
                                                              ginnel_request_fn handler, void* user,
                                                              ginnel_error* error);
/** Stops acknowledging probes, so that the others soon mark this member as failed. */
GINNEL_EXPORT int ginnel_memberlist_stop(ginnel_memberlist* list, ginnel_error* error);
/** Reverses ginnel_memberlist_stop(). */
GINNEL_EXPORT int ginnel_memberlist_start(ginnel_memberlist* list, ginnel_error* error);
/** Lists the encryption keys, primary first. */
GINNEL_EXPORT int ginnel_memberlist_key_ring(ginnel_memberlist* list, ginnel_data_fn callback,
                                             void* user, ginnel_error* error);
/** Sets whether incoming and outgoing messages must be encrypted. */
GINNEL_EXPORT int ginnel_memberlist_require_encryption(ginnel_memberlist* list, int incoming,
                                                       int outgoing, ginnel_error* error);

#ifdef __cplusplus
}
#endif

#endif
