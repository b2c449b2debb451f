// Runs test code in a temporary network namespace without affecting other threads.
#pragma once
#include <sched.h>

#include <cerrno>
#include <string>
#include <system_error>
#include <thread>

namespace ginnel::io {

// Runs `body` on a new thread. Returns an error message, or an empty string on success.
template <class Body>
std::string in_namespace(Body&& body) {
  std::string reason;
  std::thread([&] {
    if (::unshare(CLONE_NEWNET) != 0) {
      reason = "no network namespace: " + std::system_category().message(errno);
      return;
    }
    body();
  }).join();
  return reason;
}

}  // namespace ginnel::io

// Runs a block in a new namespace, or skips the test if one cannot be created.
#define IN_NAMESPACE(...)                                                  \
  do {                                                                     \
    const std::string why_not = ginnel::io::in_namespace([&] __VA_ARGS__); \
    if (!why_not.empty()) GTEST_SKIP() << why_not;                         \
  } while (false)
