/* Go cannot pass a function or a pointer of its own to C. These adapters therefore turn every
 * callback into a call of ginnelGoCall, with a cgo.Handle in place of the user pointer. */
#ifndef GINNEL_GO_BRIDGE_H
#define GINNEL_GO_BRIDGE_H

#include <ginnel/ginnel_c.h>
#include <ginnel/kv_c.h>
#include <stdlib.h>

extern void ginnelGoCall(uintptr_t handle, void* argument);

typedef struct go_log_line {
  int level;
  const char* text;
} go_log_line;

static void go_notify(void* user) { ginnelGoCall((uintptr_t)user, NULL); }
static int go_ready(void* user) {
  go_notify(user);
  return 0;
}
static void go_writable(void* user, const char* peer, const char* channel) { go_notify(user); }
static void go_result(void* user, const ginnel_result* result) {
  ginnelGoCall((uintptr_t)user, (void*)result);
}
static void go_identity(void* user, const ginnel_identity* identity) {
  ginnelGoCall((uintptr_t)user, (void*)identity);
}
static void go_undelivered(void* user, const ginnel_undelivered* message) {
  ginnelGoCall((uintptr_t)user, (void*)message);
}
static void go_member(void* user, const ginnel_member* member) { go_notify(user); }
static void go_lost(void* user, const ginnel_error* reason) {
  ginnelGoCall((uintptr_t)user, (void*)reason);
}
static void go_expired(void* user, ginnel_expired* expired) {
  ginnelGoCall((uintptr_t)user, expired);
}
static void go_log(void* user, int level, const char* text) {
  go_log_line line = {level, text};
  ginnelGoCall((uintptr_t)user, &line);
}

static inline ginnel_future* go_start(int create, ginnel_options options, uintptr_t log) {
  options.log = log ? go_log : NULL;
  options.log_user = (void*)log;
  return create ? ginnel_create(&options) : ginnel_join(&options);
}
static inline void go_then(ginnel_future* future, uintptr_t handle) {
  ginnel_future_then(future, go_result, (void*)handle);
}
static inline ginnel_subscription* go_on_writable(ginnel_node* node, uintptr_t handle,
                                                  ginnel_error* error) {
  return ginnel_on_writable(node, go_writable, (void*)handle, error);
}
static inline ginnel_subscription* go_on_undelivered(ginnel_node* node, uintptr_t handle,
                                                     ginnel_error* error) {
  return ginnel_on_undelivered(node, go_undelivered, (void*)handle, error);
}
static inline ginnel_inbox* go_open_messages(ginnel_node* node, const char* channel,
                                             uintptr_t handle,
                                             const ginnel_subscribe_options* options,
                                             ginnel_error* error) {
  return ginnel_inbox_open(node, channel, go_ready, (void*)handle, options, error);
}
static inline ginnel_inbox* go_open_requests(ginnel_node* node, const char* channel,
                                             uintptr_t handle, ginnel_error* error) {
  return ginnel_inbox_open_requests(node, channel, go_ready, (void*)handle, error);
}
static inline ginnel_subscription* go_on_member(ginnel_node* node, uintptr_t handle,
                                                ginnel_error* error) {
  return ginnel_gossip_on_member(node, go_member, (void*)handle, error);
}
static inline ginnel_future* go_lock(ginnel_node* node, const char* name, int64_t timeout_ms,
                                     uintptr_t on_lost) {
  ginnel_lock_options options = {sizeof options, go_lost, (void*)on_lost};
  return ginnel_lock_acquire(node, name, timeout_ms, &options);
}
static inline ginnel_future* go_outbox_open(ginnel_node* node, ginnel_outbox_options options,
                                            uintptr_t on_expired) {
  options.on_expired = on_expired ? go_expired : NULL;
  options.user = (void*)on_expired;
  return ginnel_outbox_open(node, &options);
}
static inline void go_on_cancel(ginnel_request* request, uintptr_t handle) {
  ginnel_request_on_cancel(request, go_notify, (void*)handle);
}
static inline int go_whois(ginnel_node* node, const char* address, uintptr_t handle,
                           ginnel_error* error) {
  return ginnel_whois_address(node, address, go_identity, (void*)handle, error);
}

#endif
