// How many packets of the other end were lost on their way here: each has a counter, so gaps show.
//
//   if (const auto loss = meter.look(now, session.key_pairs)) ... tell the other end ...
//
// Never allocates.
#pragma once
#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "proto/control/losses.h"
#include "proto/wg/key_pair.h"

namespace ginnel::node {

class LossMeter {
 public:
  static constexpr Nanoseconds kEach = 200ms;  // TCP slows down with each round trip until then
  // Of many losses at once the path is no bad one: it was cut for a moment, or a TCP connection
  // that began has filled a queue. So there must be some in so many looks.
  static constexpr int kLooksLeast = 3;
  static constexpr std::uint32_t kPacketsLeast = 50;
  // After so long what was counted is forgotten. A terminal sends too little for that, and
  // is counted on up to kThinPackets. Heartbeats alone are not.
  static constexpr Nanoseconds kLongest = 10s;
  static constexpr std::uint32_t kThinPackets = 1000;

  // What has come under the newest keys.
  struct Count {
    wg::ReceiverIndex pair{};
    wg::Arrived arrived;

    // New keys count from 0.
    control::Losses since(const Count& before) const {
      const wg::Arrived begin = before.pair == pair ? before.arrived : wg::Arrived();
      const std::uint32_t sent = arrived.counters - begin.counters;
      return {sent, sent - std::min(sent, arrived.packets - begin.packets)};
    }
  };
  static Count count(std::span<wg::KeyPair* const> pairs) {
    const wg::KeyPair* const newest = newest_of(pairs);
    return newest ? Count{newest->local_index(), newest->arrived()} : Count();
  }

  bool is_due(Instant now) const { return now >= next_; }
  // nullopt: nothing was lost, or too few packets came.
  std::optional<control::Losses> look(Instant now, std::span<wg::KeyPair* const> pairs) {
    next_ = now + kEach;
    const Count now_here = count(pairs);
    if (now_here.pair != before_.pair || is_old(now, now_here.since(before_).sent))
      begin(now, now_here);
    const control::Losses losses = now_here.since(before_);
    if (losses.lost > std::exchange(lost_, losses.lost)) ++looks_with_loss_;
    if (looks_with_loss_ < kLooksLeast || losses.sent < kPacketsLeast) return std::nullopt;
    begin(now, now_here);
    return losses;
  }

 private:
  static const wg::KeyPair* newest_of(std::span<wg::KeyPair* const> pairs) {
    const auto newest = std::ranges::max_element(pairs, {}, [](const wg::KeyPair* pair) {
      return pair->was_heard() ? pair->created() : Instant{};
    });
    return newest != pairs.end() && (*newest)->was_heard() ? *newest : nullptr;
  }
  bool is_old(Instant now, std::uint32_t packets) const {
    const bool is_thin =
        packets < kThinPackets && now - since_ <= kLongest * packets / kPacketsLeast;
    return now - since_ > kLongest && !is_thin;
  }
  void begin(Instant now, const Count& count) {
    since_ = now;
    before_ = count;
    lost_ = 0;
    looks_with_loss_ = 0;
  }

  Instant next_;
  Instant since_;
  Count before_;
  std::uint32_t lost_ = 0;  // since then
  int looks_with_loss_ = 0;
};

}  // namespace ginnel::node
