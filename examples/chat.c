/* A single-threaded chat in C that uses poll(2) on stdin and the node. See chat.cc.
 *
 * usage: chat-c NAME PEER...
 * Set GINNEL_TOKEN on the first run. Exits when stdin is closed. */
#include <ginnel/ginnel_c.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct chat_state {
  ginnel_node* node;
  const char* const* peers;
  size_t peer_count;
  int pending; /* unacknowledged messages */
};

static void on_chat(void* user, const ginnel_message* message) {
  (void)user;
  printf("%s: %.*s\n", message->from_name, (int)message->data_size, (const char*)message->data);
  fflush(stdout);
}

static void on_acked(void* user, const ginnel_result* result) {
  struct chat_state* chat_state = user;
  size_t i;
  for (i = 0; i < result->item_count; ++i) {
    const ginnel_failed* failed = result->items[i];
    fprintf(stderr, "not delivered to %s: %s\n", failed->peer, failed->error->text);
  }
  --chat_state->pending;
}

/* Returns 0 on EOF. */
static int send_line(struct chat_state* chat_state) {
  char line[4096];
  ginnel_future* sent;
  if (!fgets(line, sizeof line, stdin)) return 0;
  ++chat_state->pending;
  sent = ginnel_send_acked(chat_state->node, chat_state->peers, chat_state->peer_count, "chat",
                           line, strcspn(line, "\n"), 10000, NULL);
  ginnel_future_then(sent, on_acked, chat_state);
  ginnel_future_free(sent);
  return 1;
}

static void run_loop(struct chat_state* chat_state) {
  int stdin_open = 1;
  setvbuf(stdin, NULL, _IONBF, 0); /* buffered input would be invisible to poll(2) */
  while (stdin_open || chat_state->pending > 0) {
    struct pollfd fds[2];
    fds[0].fd = ginnel_fd(chat_state->node);
    fds[1].fd = stdin_open ? 0 : -1;
    fds[0].events = fds[1].events = POLLIN;
    if (poll(fds, 2, -1) < 0) continue;
    if (fds[0].revents) ginnel_poll(chat_state->node, 0, NULL);
    if (fds[1].revents) stdin_open = send_line(chat_state);
  }
}

int main(int argc, char** argv) {
  ginnel_options options = GINNEL_OPTIONS_INIT;
  ginnel_error error = GINNEL_ERROR_INIT;
  ginnel_subscription* chat;
  struct chat_state chat_state;
  if (argc < 3) {
    fputs("usage: chat-c NAME PEER...\n", stderr);
    return 2;
  }
  options.token = getenv("GINNEL_TOKEN");
  options.name = argv[1];
  options.loop = GINNEL_LOOP_EXTERNAL;
  chat_state.node = ginnel_await_node(ginnel_join(&options), &error);
  if (!chat_state.node) {
    fprintf(stderr, "chat: %s\n  %s\n", error.text, error.hint);
    return 1;
  }
  chat_state.peers = (const char* const*)(argv + 2);
  chat_state.peer_count = (size_t)argc - 2;
  chat_state.pending = 0;
  chat = ginnel_on_message(chat_state.node, "chat", on_chat, NULL, NULL, NULL);
  run_loop(&chat_state);
  ginnel_unsubscribe(chat);
  ginnel_close(chat_state.node);
  return 0;
}
