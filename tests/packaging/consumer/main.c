#include <ginnel/ginnel_c.h>

int main(void) {
  ginnel_error error = GINNEL_ERROR_INIT;
  ginnel_node* node =
      ginnel_await_node(ginnel_attach("/nonexistent", GINNEL_LOOP_MANAGED, 0), &error);
  return node == NULL && error.code == GINNEL_E_NOT_RUNNING ? 0 : 1;
}
