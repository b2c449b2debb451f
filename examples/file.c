/* A file from one program to another, piece by piece, in C; see file.cc.
 *
 * usage: file-c NAME give FILE         gives FILE to whoever asks, until its input ends
 *        file-c NAME fetch PEER FILE   fetches it, and exits 0
 */
#include <ginnel/ginnel_c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { kPieceBytes = 256 << 10, kPatienceMs = 20000 };

struct copy {
  ginnel_node* node;
  const char* peer;
  FILE* file;
  int whole;
};

static int fail(const ginnel_error* error) {
  fprintf(stderr, "file: %s\n  %s\n", error->text, error->hint);
  return 1;
}

/* The request is an offset, the reply what stands there; nothing at the end. */
static void answer(void* user, const ginnel_message* message, ginnel_request* request) {
  static char piece[kPieceBytes];
  FILE* file = user;
  char offset[32];
  snprintf(offset, sizeof offset, "%.*s", (int)message->data_size, (const char*)message->data);
  fseek(file, atol(offset), SEEK_SET);
  ginnel_reply(request, piece, fread(piece, 1, sizeof piece, file), NULL);
  ginnel_request_free(request);
}

static int give(ginnel_node* node, FILE* file) {
  ginnel_error error = GINNEL_ERROR_INIT;
  ginnel_subscription* pieces = ginnel_on_request(node, "file", answer, file, &error);
  if (!pieces) return fail(&error);
  puts("ready");
  fflush(stdout);
  while (getchar() != EOF) continue;
  ginnel_unsubscribe(pieces);
  return 0;
}

static void on_piece(void* user, const ginnel_message* piece, const ginnel_error* error);

static void ask_for_more(struct copy* copy) {
  ginnel_error error = GINNEL_ERROR_INIT;
  char offset[32];
  const int size = snprintf(offset, sizeof offset, "%ld", ftell(copy->file));
  if (ginnel_ask(copy->node, copy->peer, "file", offset, (size_t)size, kPatienceMs, on_piece, copy,
                 &error))
    on_piece(copy, NULL, &error);
}

static void on_piece(void* user, const ginnel_message* piece, const ginnel_error* error) {
  struct copy* copy = user;
  if (piece && piece->data_size > 0 &&
      fwrite(piece->data, 1, piece->data_size, copy->file) == piece->data_size) {
    ask_for_more(copy);
    return;
  }
  if (error) fail(error);
  copy->whole = piece && piece->data_size == 0;
  ginnel_stop(copy->node);
}

static int fetch(ginnel_node* node, const char* peer, FILE* file) {
  struct copy copy = {node, peer, file, 0};
  ask_for_more(&copy);
  ginnel_run(node); /* until on_piece stops it */
  if (copy.whole) printf("%ld bytes\n", ftell(file));
  return !copy.whole;
}

int main(int argc, char** argv) {
  const int gives = argc == 4 && strcmp(argv[2], "give") == 0;
  ginnel_options options = GINNEL_OPTIONS_INIT;
  ginnel_error error = GINNEL_ERROR_INIT;
  ginnel_node* node;
  FILE* file;
  int code;
  if (!gives && (argc != 5 || strcmp(argv[2], "fetch") != 0)) {
    fputs("usage: file-c NAME give FILE | file-c NAME fetch PEER FILE\n", stderr);
    return 2;
  }
  file = fopen(argv[argc - 1], gives ? "rb" : "wb");
  if (!file) {
    perror(argv[argc - 1]);
    return 1;
  }
  options.token = getenv("GINNEL_TOKEN");
  options.name = argv[1];
  node = ginnel_join(&options, &error);
  if (!node) return fail(&error);
  code = gives ? give(node, file) : fetch(node, argv[3], file);
  ginnel_close(node);
  return fclose(file) || code;
}
