#include "io/blocking.h"

#include <string>
#include <utility>

#include "base/assert.h"

namespace ginnel::io {
namespace {

thread_local bool is_blocking_allowed = true;

}  // namespace

void assert_may_block([[maybe_unused]] const char* operation) {
#ifndef NDEBUG
  if (is_blocking_allowed) return;
  const std::string text = std::string("the control thread does not block: ") + operation;
  ginnel::detail::assertion_failed(text.c_str(), __FILE__, __LINE__);
#endif
}

DisallowBlocking::DisallowBlocking() : was_allowed_(std::exchange(is_blocking_allowed, false)) {}

DisallowBlocking::~DisallowBlocking() { is_blocking_allowed = was_allowed_; }

AllowBlocking::AllowBlocking() : was_allowed_(std::exchange(is_blocking_allowed, true)) {}

AllowBlocking::~AllowBlocking() { is_blocking_allowed = was_allowed_; }

}  // namespace ginnel::io
