// Decides whether a pool of the TCP switch admits another connection.
#pragma once
#include <cstddef>

namespace ginnel::tcp_switch {

class ConnectionCount {
 public:
  /// A busy port would otherwise block its own health check, and a few busy peers would block all
  /// others. A peer's first kFirstConnections to a port may therefore exceed the total by kReserve.
  static constexpr std::size_t kFirstConnections = 4;
  static constexpr std::size_t kReserve = 32;

  /// Counts an existing connection, given what it shares with the new one.
  void add(bool has_same_peer, bool has_same_port) {
    ++total_;
    if (has_same_peer) ++of_peer_;
    if (has_same_peer && has_same_port) ++of_peer_on_port_;
  }
  bool admits(std::size_t total_max, std::size_t per_peer_max) const {
    const std::size_t reserve = of_peer_on_port_ < kFirstConnections ? kReserve : 0;
    // One peer must not use up the reserve.
    return total_ < total_max + reserve && of_peer_ < per_peer_max + reserve / 2;
  }

 private:
  std::size_t total_ = 0;
  std::size_t of_peer_ = 0;
  std::size_t of_peer_on_port_ = 0;
};

}  // namespace ginnel::tcp_switch
