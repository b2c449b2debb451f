// Counts what the TCP switch discards. Thread-safe.
#pragma once
#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <string_view>

namespace ginnel::tcp_switch {

enum class Drop : std::uint8_t {
  kUnsupported,   ///< A packet that the packet filter rejects.
  kBadSegment,    ///< A segment that does not fit its connection.
  kLimit,         ///< A connection beyond a limit.
  kQueueFull,     ///< A packet for which there is no buffer space.
  kStackRestart,  ///< All of lwIP's connections, when its process fails.
  kQuarantined,   ///< A packet of a peer that has caused a restart.
  kProxyRequest,  ///< An invalid or unsupported request to the proxy.
};

class DropCounters {
 public:
  static constexpr std::size_t kReasons = static_cast<std::size_t>(Drop::kProxyRequest) + 1;

  void count(Drop reason, std::uint64_t n = 1) { counts_[static_cast<std::size_t>(reason)] += n; }
  /// Returns a counter and clears it.
  std::uint64_t take(Drop reason) { return counts_[static_cast<std::size_t>(reason)].exchange(0); }
  std::uint64_t operator[](Drop reason) const { return counts_[static_cast<std::size_t>(reason)]; }

  std::map<std::string_view, std::uint64_t> by_name() const {
    std::map<std::string_view, std::uint64_t> out;
    for (std::size_t i = 0; i < kReasons; ++i) out[kNames[i]] = counts_[i];
    return out;
  }

 private:
  static constexpr std::array<std::string_view, kReasons> kNames{
      "gateway_unsupported", "gateway_bad_segment", "gateway_limit", "gateway_queue_full",
      "gateway_restart",     "gateway_quarantined", "proxy_request"};
  std::array<std::atomic<std::uint64_t>, kReasons> counts_{};
};

}  // namespace ginnel::tcp_switch
