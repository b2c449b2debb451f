// Starts threads with all signals blocked, so that application handlers never run on them. The mask
// must be inherited: setting it in the new thread would be racy.
#pragma once
#include <array>
#include <cstddef>
#include <thread>
#include <utility>

namespace ginnel::io {

class SignalsBlocked {
 public:
  SignalsBlocked();
  ~SignalsBlocked();
  SignalsBlocked(const SignalsBlocked&) = delete;

 private:
  std::array<std::byte, 128> old_mask_{};  // a sigset_t
};

template <class Work>
std::thread thread_without_signals(Work&& work) {
  const SignalsBlocked blocked;
  return std::thread(std::forward<Work>(work));
}

}  // namespace ginnel::io
