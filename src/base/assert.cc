#include "base/assert.h"

#undef NDEBUG  // declares __assert_fail in release builds too
#include <cassert>
#include <cstdlib>

void ginnel::detail::assertion_failed(const char* condition, const char* file, unsigned line) {
#ifdef _WIN32
  _assert(condition, file, line);
  std::abort();
#else
  __assert_fail(condition, file, line, "ginnel");
#endif
}
