#include <ginnel/ginnel_c.h>

int main(void) {
  ginnel_error error = GINNEL_ERROR_INIT;
  const ginnel_attach_options options = {.size = sizeof options, .dir = "/nonexistent"};
  ginnel_node* node = ginnel_await_node(ginnel_attach(&options), &error);
  return node == NULL && error.code == GINNEL_E_NOT_RUNNING ? 0 : 1;
}
