// Counts what the gateway discards. Thread-safe.
#pragma once
#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <string_view>

namespace ginnel::gateway {

enum class Drop : std::uint8_t {
  kUnsupported,   ///< A packet that the packet filter rejects.
  kBadSegment,    ///< A segment that does not fit its connection.
  kLimit,         ///< A connection beyond a limit.
  kQueueFull,     ///< A packet for which there is no buffer space.
  kStackRestart,  ///< All of lwIP's connections, after a failed assertion.
  kQuarantined,   ///< A packet of a peer that has caused a restart.
  kProxyRequest,  ///< An invalid or unsupported request to the proxy.
};

class DropCounters {
 public:
  void count(Drop reason) { ++counts_[static_cast<std::size_t>(reason)]; }
  std::uint64_t operator[](Drop reason) const { return counts_[static_cast<std::size_t>(reason)]; }

  std::map<std::string_view, std::uint64_t> by_name() const {
    std::map<std::string_view, std::uint64_t> out;
    for (std::size_t i = 0; i < kNames.size(); ++i) out[kNames[i]] = counts_[i];
    return out;
  }

 private:
  static constexpr std::array kNames{
      "gateway_unsupported", "gateway_bad_segment", "gateway_limit", "gateway_queue_full",
      "gateway_restart",     "gateway_quarantined", "proxy_request"};
  std::array<std::atomic<std::uint64_t>, kNames.size()> counts_{};
};

}  // namespace ginnel::gateway
