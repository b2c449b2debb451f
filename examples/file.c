/* Chunked file transfer in C. See file.cc.
 *
 * usage: file-c NAME serve FILE        serve FILE until stdin is closed
 *        file-c NAME fetch PEER FILE   download from PEER into FILE */
#include <ginnel/ginnel_c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { kChunkBytes = 256 << 10, kTimeoutMs = 20000 };

static int fail(const ginnel_error* error) {
  fprintf(stderr, "file: %s\n  %s\n", error->text, error->hint);
  return 1;
}

/* Replies with the chunk at the requested offset. An empty reply means EOF. */
static void handle_request(void* user, const ginnel_message* message, ginnel_request* request) {
  static char chunk[kChunkBytes];
  FILE* file = user;
  char offset[32];
  snprintf(offset, sizeof offset, "%.*s", (int)message->data_size, (const char*)message->data);
  fseek(file, atol(offset), SEEK_SET);
  ginnel_reply(request, chunk, fread(chunk, 1, sizeof chunk, file), NULL, NULL);
  ginnel_request_free(request);
}

static int serve(ginnel_node* node, FILE* file) {
  ginnel_error error = GINNEL_ERROR_INIT;
  ginnel_subscription* subscription = ginnel_on_request(node, "file", handle_request, file, &error);
  if (!subscription) return fail(&error);
  puts("ready");
  fflush(stdout);
  while (getchar() != EOF) continue;
  ginnel_unsubscribe(subscription);
  return 0;
}

/* Appends the next chunk. Returns its size, which is 0 at the end, or -1. */
static long fetch_chunk(ginnel_node* node, const char* peer, FILE* file) {
  char offset[32];
  const int size = snprintf(offset, sizeof offset, "%ld", ftell(file));
  ginnel_future* call =
      ginnel_send_request(node, peer, "file", offset, (size_t)size, kTimeoutMs, NULL);
  const ginnel_result* result = ginnel_future_wait(call, -1);
  const ginnel_message* chunk = result->reply;
  long count = -1;
  if (!chunk) {
    fail(result->error);
  } else if (chunk->data_size == 0 || fwrite(chunk->data, chunk->data_size, 1, file) == 1) {
    count = (long)chunk->data_size;
  }
  ginnel_future_free(call);
  return count;
}

static int fetch(ginnel_node* node, const char* peer, FILE* file) {
  long count;
  while ((count = fetch_chunk(node, peer, file)) > 0) continue;
  if (count == 0) printf("%ld bytes\n", ftell(file));
  return count != 0;
}

int main(int argc, char** argv) {
  const int is_server = argc == 4 && strcmp(argv[2], "serve") == 0;
  ginnel_options options = GINNEL_OPTIONS_INIT;
  ginnel_error error = GINNEL_ERROR_INIT;
  ginnel_node* node;
  FILE* file;
  int code;
  if (!is_server && (argc != 5 || strcmp(argv[2], "fetch") != 0)) {
    fputs("usage: file-c NAME serve FILE | file-c NAME fetch PEER FILE\n", stderr);
    return 2;
  }
  file = fopen(argv[argc - 1], is_server ? "rb" : "wb");
  if (!file) {
    perror(argv[argc - 1]);
    return 1;
  }
  options.token = getenv("GINNEL_TOKEN");
  options.name = argv[1];
  node = ginnel_await_node(ginnel_join(&options), &error);
  if (!node) return fail(&error);
  code = is_server ? serve(node, file) : fetch(node, argv[3], file);
  ginnel_close(node);
  return fclose(file) || code;
}
