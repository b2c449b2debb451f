/* Request/reply in C. See request.cc.
 *
 * usage: request-c NAME                  serve sums ("3 4" -> "7") until stdin is closed
 *        request-c NAME PEER NUMBER...   request a sum from PEER and print it */
#include <ginnel/ginnel_c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { kTimeoutMs = 20000 };

struct pending_call {
  ginnel_node* node;
  int succeeded;
};

static int fail(const ginnel_error* error) {
  fprintf(stderr, "request: %s\n  %s\n", error->text, error->hint);
  return 1;
}

static void handle_request(void* user, const ginnel_message* message, ginnel_request* request) {
  char text[256];
  char* cursor = text;
  char* end = text;
  long sum = 0;
  (void)user;
  snprintf(text, sizeof text, "%.*s", (int)message->data_size, (const char*)message->data);
  for (sum = strtol(cursor, &end, 10); end != cursor; sum += strtol(cursor, &end, 10)) cursor = end;
  if (*end) {
    ginnel_fail(request, 1, "expected integers", NULL);
  } else {
    snprintf(text, sizeof text, "%ld", sum);
    ginnel_reply(request, text, strlen(text), NULL, NULL);
  }
  ginnel_request_free(request);
}

static int serve(ginnel_node* node) {
  ginnel_error error = GINNEL_ERROR_INIT;
  ginnel_subscription* subscription = ginnel_on_request(node, "sum", handle_request, NULL, &error);
  if (!subscription) return fail(&error);
  puts("ready");
  fflush(stdout);
  while (getchar() != EOF) continue;
  ginnel_unsubscribe(subscription);
  return 0;
}

static void on_reply(void* user, const ginnel_result* result) {
  const ginnel_message* reply = result->reply;
  struct pending_call* pending_call = user;
  if (reply) {
    printf("%.*s\n", (int)reply->data_size, (const char*)reply->data);
    pending_call->succeeded = 1;
  } else {
    fail(result->error);
  }
  ginnel_stop(pending_call->node);
}

static int request_sum(ginnel_node* node, const char* peer, char** numbers, int count) {
  ginnel_future* call;
  struct pending_call pending_call = {node, 0};
  char text[256] = "";
  int i;
  for (i = 0; i < count; ++i) {
    const size_t used = strlen(text);
    snprintf(text + used, sizeof text - used, i ? " %s" : "%s", numbers[i]);
  }
  call = ginnel_send_request(node, peer, "sum", text, strlen(text), kTimeoutMs, NULL);
  ginnel_future_then(call, on_reply, &pending_call);
  ginnel_future_free(call);
  ginnel_run(node); /* until the callback calls ginnel_stop() */
  return !pending_call.succeeded;
}

int main(int argc, char** argv) {
  ginnel_options options = GINNEL_OPTIONS_INIT;
  ginnel_error error = GINNEL_ERROR_INIT;
  ginnel_node* node;
  int code;
  if (argc < 2) {
    fputs("usage: request-c NAME [PEER NUMBER...]\n", stderr);
    return 2;
  }
  options.token = getenv("GINNEL_TOKEN");
  options.name = argv[1];
  node = ginnel_await_node(ginnel_join(&options), &error);
  if (!node) return fail(&error);
  code = argc < 3 ? serve(node) : request_sum(node, argv[2], argv + 3, argc - 3);
  ginnel_close(node);
  return code;
}
