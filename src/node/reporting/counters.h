// Control thread counters for metrics. Forwarding threads have their own.
#pragma once
#include <array>
#include <cstdint>

#include "proto/wireguard/wire.h"

namespace ginnel::node {

struct NodeCounters {
  std::uint64_t handshakes = 0;
  std::uint64_t handshakes_failed = 0;
  std::array<std::uint64_t, static_cast<std::size_t>(wireguard::Drop::kCount)> drops{};

  void record_drop(wireguard::Drop reason) { ++drops[static_cast<std::size_t>(reason)]; }
};

}  // namespace ginnel::node
