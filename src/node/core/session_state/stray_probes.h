// Remembers the probes sent to endpoints that are not known to work. Most are lost by design, and
// the peer's LossMeter cannot tell the gaps that they leave from loss on the path in use.
#pragma once
#include <algorithm>
#include <span>
#include <vector>

#include "proto/wire/loss_report.h"
#include "proto/wireguard/key_pair.h"

namespace ginnel::node {

class StrayProbes {
 public:
  using KeyPairs = std::span<wireguard::KeyPair* const>;

  void on_sent(KeyPairs pairs) {
    if (probes_.size() == kRememberedMax) probes_.erase(probes_.begin());
    probes_.push_back(position(pairs));
  }

  // Returns how many probes a report that has just arrived may cover. It is one RTT old, so up to
  // as many packets again are assumed to have been sent since.
  std::uint32_t covered_by(const wire::LossReport& report, KeyPairs pairs) const {
    const Position current = position(pairs);
    return static_cast<std::uint32_t>(std::ranges::count_if(probes_, [&](const Position& probe) {
      return probe.pair == current.pair && (current.counter - probe.counter) / 2 <= report.sent;
    }));
  }

 private:
  static constexpr std::size_t kRememberedMax = 64;  // the oldest is evicted

  struct Position {
    wireguard::ReceiverIndex pair{};
    std::uint64_t counter = 0;
  };
  static Position position(KeyPairs pairs) {
    const auto newest = std::ranges::max_element(pairs, {}, &wireguard::KeyPair::created);
    if (newest == pairs.end()) return {};
    return {(*newest)->local_index(), (*newest)->messages_sent()};
  }

  std::vector<Position> probes_;
};

}  // namespace ginnel::node
