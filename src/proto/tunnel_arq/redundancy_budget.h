// Token bucket for duplicates and FEC. It refills in proportion to the data sent, plus a small
// fixed rate for sparse flows. A ratio of 0 disables redundancy.
#pragma once
#include <algorithm>

#include "proto/recovery/rtt_estimator.h"
#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/duplication.h"

namespace ginnel::tunnel_arq {

class RedundancyBudget {
 public:
  void set_ratio(double ratio) { ratio_ = ratio; }
  // Refills the bucket. Call for first transmissions only.
  void on_data_sent(std::size_t bytes) {
    tokens_ =
        std::min(tokens_ + ratio_ * static_cast<double>(bytes), kTunables.redundancy.bucket_bytes);
  }
  void spend(std::size_t bytes) { tokens_ -= static_cast<double>(bytes); }
  // Returns the tokens spent on redundancy that avoided a retransmission.
  void refund(std::size_t bytes) { tokens_ += static_cast<double>(bytes); }
  bool is_disabled() const { return ratio_ <= 0; }
  // Sets the number of copies per small packet. A redundancy ratio below the default disables dense
  // copies (see duplication.h).
  void set_copies(std::uint8_t copies) {
    copies_ = ratio_ < kTunables.redundancy.default_ratio
                  ? std::min(copies, kTunables.duplication.spaced_copies)
                  : copies;
  }
  // The number of copies for the next small packet. Dense copies may use only half of the bucket.
  std::uint8_t copies() const {
    return tokens_ > kTunables.redundancy.bucket_bytes / 2
               ? copies_
               : std::min(copies_, kTunables.duplication.spaced_copies);
  }
  bool has_budget(Instant now) {
    const double per_second = copies_ > kTunables.duplication.spaced_copies
                                  ? kTunables.redundancy.dense_refill_rate
                                  : kTunables.redundancy.refill_rate;
    tokens_ = std::min(tokens_ + to_seconds(now - refilled_at_) * per_second,
                       kTunables.redundancy.bucket_bytes);
    refilled_at_ = now;
    return !is_disabled() && tokens_ > 0;
  }

 private:
  double ratio_ = kTunables.redundancy.default_ratio;
  double tokens_ = kTunables.redundancy.bucket_bytes;
  std::uint8_t copies_ = 0;
  Instant refilled_at_{};
};

}  // namespace ginnel::tunnel_arq
