/* Chunked file transfer in C. See file.cc.
 *
 * usage: file-c NAME serve FILE        serve FILE until stdin is closed
 *        file-c NAME fetch PEER FILE   download from PEER into FILE */
#include <ginnel/ginnel_c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { kChunkBytes = 256 << 10, kTimeoutMs = 20000 };

struct download {
  ginnel_node* node;
  const char* peer;
  FILE* file;
  int complete;
};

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
  ginnel_reply(request, chunk, fread(chunk, 1, sizeof chunk, file), NULL);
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

static void on_chunk(void* user, const ginnel_message* chunk, const ginnel_error* error);

static void request_next_chunk(struct download* download) {
  ginnel_error error = GINNEL_ERROR_INIT;
  char offset[32];
  const int size = snprintf(offset, sizeof offset, "%ld", ftell(download->file));
  if (ginnel_send_request(download->node, download->peer, "file", offset, (size_t)size, kTimeoutMs,
                          0, on_chunk, download, &error))
    on_chunk(download, NULL, &error);
}

static void on_chunk(void* user, const ginnel_message* chunk, const ginnel_error* error) {
  struct download* download = user;
  if (chunk && chunk->data_size > 0 &&
      fwrite(chunk->data, 1, chunk->data_size, download->file) == chunk->data_size) {
    request_next_chunk(download);
    return;
  }
  if (error) fail(error);
  download->complete = chunk && chunk->data_size == 0;
  ginnel_stop(download->node);
}

static int fetch(ginnel_node* node, const char* peer, FILE* file) {
  struct download download = {node, peer, file, 0};
  request_next_chunk(&download);
  ginnel_run(node); /* until the callback calls ginnel_stop() */
  if (download.complete) printf("%ld bytes\n", ftell(file));
  return !download.complete;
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
  node = ginnel_join(&options, &error);
  if (!node) return fail(&error);
  code = is_server ? serve(node, file) : fetch(node, argv[3], file);
  ginnel_close(node);
  return fclose(file) || code;
}
