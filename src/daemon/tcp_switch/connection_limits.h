// How many TCP connections the userspace stack carries. Each has a stream or a socket behind it.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace ginnel::tcp_switch {

struct ConnectionLimits {
  /// The bound on each total. lwIP searches its connections linearly, and every tick visits all.
  static constexpr std::size_t kTotalMax = 4096;

  /// Inbound connections, including half-open and closing ones. Further SYNs are dropped.
  std::size_t inbound = 512;
  /// Connections from this host that the stack accepts in another node's place. Further ones are
  /// reset.
  std::size_t from_host = 1024;

  constexpr std::size_t inbound_per_peer() const { return inbound / 4; }
  constexpr std::size_t from_host_per_peer() const { return from_host / 2; }

  /// The defaults are the minimum. A stalled connection fills about 1 MiB of buffers in the stack,
  /// the link and the TCP switch, so each total is an eighth of node::streams_for_memory(). An
  /// inbound connection also needs a descriptor if it goes to a target of ports.serve.
  static constexpr ConnectionLimits derive(std::uint64_t memory_bytes,
                                           std::size_t spare_descriptors) {
    constexpr std::uint64_t kBytesPerConnection = 3 << 20;
    const auto total = static_cast<std::size_t>(
        std::min<std::uint64_t>(memory_bytes / kBytesPerConnection, kTotalMax));
    ConnectionLimits out;
    out.inbound = std::max(out.inbound, std::min(total, spare_descriptors / 2));
    out.from_host = std::max(out.from_host, total);
    return out;
  }
};

}  // namespace ginnel::tcp_switch
