// Models an ISP that throttles or blocks long UDP flows, and leaves new ones alone.
//
//   link.set_filter([&](Instant now, const Packet& packet) { return policer.admit(now, packet); });
#pragma once
#include <algorithm>
#include <map>

#include "base/instant.h"
#include "sim/world/packet.h"

namespace ginnel::sim {

class FlowPolicer {
 public:
  // Limits every flow seen so far to `rate_bits` per second. Zero blocks them.
  void police_known_flows(std::uint64_t rate_bits) {
    for (auto& [endpoints, flow] : flows_) flow.rate_bits = rate_bits;
  }
  bool admit(Instant now, const Packet& packet) {
    Bucket& flow = flows_[{packet.source, packet.target}];
    if (!flow.rate_bits) return true;
    if (*flow.rate_bits == 0 || flow.spent_until > now + kBurst) return false;
    const Nanoseconds cost(std::uint64_t{8'000'000'000} * packet.ip_bytes() / *flow.rate_bits);
    flow.spent_until = std::max(flow.spent_until, now) + cost;
    return true;
  }
  std::size_t flows() const { return flows_.size(); }  // each direction counts

 private:
  static constexpr Nanoseconds kBurst = 100ms;
  struct Bucket {
    std::optional<std::uint64_t> rate_bits;
    Instant spent_until;
  };
  std::map<std::pair<Endpoint, Endpoint>, Bucket> flows_;
};

}  // namespace ginnel::sim
