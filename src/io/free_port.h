// Finds a port for several sockets, which the kernel can do only for one.
#pragma once
#include "io/entropy.h"

namespace ginnel::io {

// Calls `attempt` with port 0, and then with other ports while its Result is kPortBusy. Returns the
// last result. The other ports are random, because Windows allocates ports consecutively and
// reserves runs of hundreds for only TCP or only UDP.
template <class Attempt>
auto with_free_port(const Attempt& attempt) -> decltype(attempt(std::uint16_t{})) {
  constexpr int kAttemptsMax = 64;
  constexpr std::uint64_t kFirstDynamicPort = 49152;  // RFC 6335
  constexpr std::uint64_t kDynamicPorts = 65536 - kFirstDynamicPort;
  const auto key = entropy();
  if (!key) return Fail(key.error());
  Rng rng(*key);
  std::uint16_t port = 0;
  for (int count = 1;; ++count) {
    auto result = attempt(port);
    if (result || result.error().code != Errc::kPortBusy || count == kAttemptsMax) return result;
    port = static_cast<std::uint16_t>(kFirstDynamicPort + rng.below(kDynamicPorts));
  }
}

}  // namespace ginnel::io
