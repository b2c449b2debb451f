// Duplicates small message packets on a lossy path, a few milliseconds apart, to avoid
// retransmission latency. The peer's KCP streams drop the duplicates.
//
//   duplicator.add(now, frames, policy.copies(now, path));
//   if (*duplicator.next_timeout() <= now) ... send duplicator.take(now) ...
//
// Bursts beyond kPacketsMax are not interactive traffic and are not duplicated.
#pragma once
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/instant.h"
#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/duplication.h"
#include "proto/tunnel_arq/redundancy_budget.h"

namespace ginnel::node {

class MessageDuplicator {
 public:
  static constexpr std::size_t kPacketsMax = 8;

  void set_redundancy_ratio(double ratio) { budget_.set_ratio(ratio); }
  void add(Instant now, ConstBytes frames, std::uint8_t wanted) {
    const bool is_small =
        frames.size() <= kTunables.duplication.message_bytes_max && pending_.size() < kPacketsMax;
    budget_.on_data_sent(frames.size());
    budget_.set_copies(wanted);
    if (!is_small || wanted == 0 || !budget_.has_budget(now)) return;
    const std::uint8_t copies = budget_.copies();
    budget_.spend(frames.size() * copies);
    schedule(now, {to_vector(frames), tunnel_arq::DuplicateSchedule(copies)});
  }
  std::optional<Instant> next_timeout() const {
    return pending_.empty() ? std::nullopt : std::optional(pending_.begin()->first);
  }
  // Returns the earliest copy. One must be pending.
  ByteVector take(Instant now) {
    Pending first = std::move(pending_.extract(pending_.begin()).mapped());
    if (!first.remaining.empty()) schedule(now, first);
    return std::move(first.frames);
  }
  void clear() { pending_.clear(); }

 private:
  struct Pending {
    ByteVector frames;
    tunnel_arq::DuplicateSchedule remaining;
  };
  void schedule(Instant now, Pending packet) {
    const Instant at = now + kTunables.duplication.gaps[packet.remaining.next_gap_index()];
    pending_.emplace(at, std::move(packet));
  }

  std::multimap<Instant, Pending> pending_;
  tunnel_arq::RedundancyBudget budget_;
};

}  // namespace ginnel::node
