// GCC 16's code refers to these two functions, which Debian 12's C++ library lacks. The compiler's
// own versions would bring along second copies of the standard streams and the terminate handler.
#include <cxxabi.h>

#include <exception>
#include <ios>

namespace {

// Debian 12's library expects <iostream> to construct the streams, which GCC 16's leaves to it.
// NOLINTNEXTLINE(bugprone-throwing-static-initialization)
[[gnu::init_priority(101)]] const std::ios_base::Init streams;

}  // namespace

void require_streams() __asm__("_ZSt21ios_base_library_initv");
void require_streams() {}

void call_terminate(void* exception) noexcept __asm__("__cxa_call_terminate");
void call_terminate(void* exception) noexcept {
  if (exception) abi::__cxa_begin_catch(exception);
  std::terminate();
}
