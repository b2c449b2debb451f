/* Two programs exchange greetings by name, in C. See hello.cc.
 *
 * usage: hello-c [--dir DIR] NAME PEER
 * Set GINNEL_TOKEN to the output of `ginnel invite --uses 2` on a hub. Either may start first. */
#define _POSIX_C_SOURCE 200809L
#include <ginnel/ginnel_c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { kTimeoutMs = 20000, kStepMs = 200 };

struct greeting {
  const char* peer;
  int received;
};

static int64_t now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void on_hello(void* user, const ginnel_message* message) {
  struct greeting* greeting = user;
  printf("%s: %.*s\n", message->from_name, (int)message->data_size, (const char*)message->data);
  fflush(stdout);
  if (strcmp(message->from_name, greeting->peer) == 0) greeting->received = 1;
}

static int fail(const ginnel_error* error) {
  fprintf(stderr, "hello: %s [%s]\n", error->text, error->name);
  if (error->hint[0]) fprintf(stderr, "  %s\n", error->hint);
  return 1;
}

/* Retries until acknowledged, since the peer may not be running yet. */
static int greet(ginnel_node* node, const char* name, const char* peer, int64_t deadline,
                 ginnel_error* error) {
  char text[128];
  int code = GINNEL_E_TIMEOUT;
  const int size = snprintf(text, sizeof text, "hello from %s", name);
  while (code != GINNEL_OK && now_ms() < deadline) {
    code = ginnel_await(
        ginnel_send_acked(node, &peer, 1, "hello", text, (size_t)size, deadline - now_ms(), NULL),
        error);
    if (code != GINNEL_OK) ginnel_poll(node, kStepMs, NULL);
  }
  return code;
}

/* With an external loop, callbacks run inside ginnel_poll() and need no locking. */
static int run_loop(ginnel_node* node, const char* name, const char* peer) {
  const int64_t deadline = now_ms() + kTimeoutMs;
  struct greeting greeting = {peer, 0};
  ginnel_error error = GINNEL_ERROR_INIT;
  ginnel_subscription* hello = ginnel_on_message(node, "hello", on_hello, &greeting, NULL, &error);
  int code;
  if (!hello) return fail(&error);
  code = greet(node, name, peer, deadline, &error);
  while (!greeting.received && now_ms() < deadline) ginnel_poll(node, kStepMs, NULL);
  ginnel_unsubscribe(hello);
  if (code != GINNEL_OK) {
    fail(&error);
    fprintf(stderr, "hello: %s did not acknowledge the greeting\n", peer);
  }
  if (!greeting.received) fprintf(stderr, "hello: no greeting received from %s\n", peer);
  return code != GINNEL_OK || !greeting.received;
}

int main(int argc, char** argv) {
  const int has_dir = argc > 2 && strcmp(argv[1], "--dir") == 0;
  ginnel_options options = GINNEL_OPTIONS_INIT;
  ginnel_error error = GINNEL_ERROR_INIT;
  ginnel_node* node;
  int code;
  if (argc != (has_dir ? 5 : 3)) {
    fputs("usage: hello-c [--dir DIR] NAME PEER\n", stderr);
    return 2;
  }
  options.token = getenv("GINNEL_TOKEN");
  options.dir = has_dir ? argv[2] : NULL;
  options.name = argv[argc - 2];
  options.loop = GINNEL_LOOP_EXTERNAL;
  node = ginnel_await_node(ginnel_join(&options), &error);
  if (!node) return fail(&error);
  code = run_loop(node, options.name, argv[argc - 1]);
  ginnel_close(node);
  return code;
}
