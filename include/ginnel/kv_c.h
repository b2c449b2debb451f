/** @file
 * The C API of the linearizable key-value store. It follows the conventions of ginnel_c.h. See kv.h
 * for guarantees, limits and errors.
 *
 * @code
 *   ginnel_kv_write_options create = {.size = sizeof create, .conditional = 1};
 *   if (ginnel_await(ginnel_kv_put(node, "color", "blue", 4, &create), &error)) puts(error.text);
 * @endcode */
#ifndef GINNEL_KV_C_H
#define GINNEL_KV_C_H

#include <ginnel/ginnel_c.h>

#ifdef __cplusplus
extern "C" {
#endif

/** A key and its value. */
typedef struct ginnel_kv_entry {
  size_t size;       /**< Size of this struct. */
  const char* key;   /**< The key. */
  const void* data;  /**< The value. */
  size_t data_size;  /**< Size of `data`. */
  uint64_t revision; /**< Of the key's latest write. */
  int deleted;       /**< Nonzero if a watch is reporting a deletion. */
} ginnel_kv_entry;
/** Receives an entry. */
typedef void (*ginnel_kv_entry_fn)(void* user, const ginnel_kv_entry* entry);

/** Options for ginnel_kv_get() and ginnel_kv_new_request_id(). */
typedef struct ginnel_kv_read_options {
  size_t size;        /**< Size of this struct. */
  int64_t timeout_ms; /**< Defaults to 10 s. */
} ginnel_kv_read_options;

/** Options for ginnel_kv_list(). */
typedef struct ginnel_kv_list_options {
  size_t size;        /**< Size of this struct. */
  const char* after;  /**< Return only keys that sort after this one. */
  size_t limit;       /**< The most entries to return, or 0 for all. */
  int64_t timeout_ms; /**< Defaults to 10 s. */
} ginnel_kv_list_options;

/** Options of a write; see ginnel::KvWriteOptions. NULL, or a zero field, selects the default. */
typedef struct ginnel_kv_write_options {
  size_t size;                /**< Size of this struct. */
  int conditional;            /**< Check `expected_revision` even if it is 0, meaning absent. */
  uint64_t expected_revision; /**< Fail with GINNEL_E_CONFLICT unless the key has this revision. */
  uint64_t fence;             /**< From ginnel_lock_fence(). */
  const char* request_id;     /**< From ginnel_kv_new_request_id(). */
  int64_t timeout_ms;         /**< Defaults to 10 s. */
} ginnel_kv_write_options;

/** @name Calls
 * The `items` of their results are of type ginnel_kv_entry.
 * @{ */

/** The result has the key's entry. Fails with GINNEL_E_UNKNOWN_KEY if there is none. */
GINNEL_EXPORT ginnel_future* ginnel_kv_get(ginnel_node* node, const char* key,
                                           const ginnel_kv_read_options* options);
/** The result is a snapshot, at its `revision`, of the keys that start with `prefix`, which may
 * be NULL. */
GINNEL_EXPORT ginnel_future* ginnel_kv_list(ginnel_node* node, const char* prefix,
                                            const ginnel_kv_list_options* options);
/** Sets a key. The result has the `revision` once that is on disk. */
GINNEL_EXPORT ginnel_future* ginnel_kv_put(ginnel_node* node, const char* key, const void* data,
                                           size_t size, const ginnel_kv_write_options* options);
/** Like ginnel_kv_put, but deletes the key. Fails with GINNEL_E_UNKNOWN_KEY if it is absent. */
GINNEL_EXPORT ginnel_future* ginnel_kv_delete(ginnel_node* node, const char* key,
                                              const ginnel_kv_write_options* options);
/** The result's `text` is an id with which a write can be repeated after
 * GINNEL_E_OUTCOME_UNKNOWN. */
GINNEL_EXPORT ginnel_future* ginnel_kv_new_request_id(ginnel_node* node,
                                                      const ginnel_kv_read_options* options);

/** @} */
/** @name Watches
 * @{ */

/** Receives NULL when a watch has caught up, or the error that has interrupted it. */
typedef void (*ginnel_kv_status_fn)(void* user, const ginnel_error* error);
/** Options for ginnel_kv_watch(). */
typedef struct ginnel_kv_watch_options {
  size_t size;                   /**< Size of this struct. */
  ginnel_kv_status_fn on_status; /**< Gets the handler's `user`. Without it, errors are logged. */
} ginnel_kv_watch_options;
/** Reports the entries whose keys start with `prefix`, and then their changes. See
 * ginnel::Kv::watch(). */
GINNEL_EXPORT ginnel_subscription* ginnel_kv_watch(ginnel_node* node, const char* prefix,
                                                   ginnel_kv_entry_fn handler, void* user,
                                                   const ginnel_kv_watch_options* options,
                                                   ginnel_error* error);

/** A watch that the application reads at its own pace. Free it with ginnel_kv_cursor_free(). */
typedef struct ginnel_kv_cursor ginnel_kv_cursor;
/** Returns a cursor for the keys that start with `prefix`. It may outlive the node. */
GINNEL_EXPORT ginnel_kv_cursor* ginnel_kv_cursor_open(ginnel_node* node, const char* prefix,
                                                      ginnel_error* error);
/** The result is the next batch, like that of ginnel_kv_list. See ginnel::KvCursor::next(). */
GINNEL_EXPORT ginnel_future* ginnel_kv_cursor_next(ginnel_kv_cursor* cursor);
/** Fails the pending request, and later ones, with GINNEL_E_CLOSED. */
GINNEL_EXPORT void ginnel_kv_cursor_close(ginnel_kv_cursor* cursor);
/** Closes and frees a cursor. */
GINNEL_EXPORT void ginnel_kv_cursor_free(ginnel_kv_cursor* cursor);

/** @} */

#ifdef __cplusplus
}
#endif

#endif
