// Decides when the device is "under load" (WireGuard paper, section 5.3).
#pragma once
#include <optional>

#include "base/instant.h"
#include "base/token_bucket.h"

namespace ginnel::wireguard {

class LoadDetector {
 public:
  // A slow or busy host never reaches the maximum rate, since its socket drops the excess. It does
  // exceed this rate of failures, which honest peers rarely cause.
  static constexpr TokenBucket kFailures{256, 50ms};

  explicit LoadDetector(std::uint32_t per_second_max) : per_second_max_(per_second_max) {}

  // Call for each handshake message with a valid mac1.
  void record_handshake(Instant now) {
    if (!window_start_ || now - *window_start_ >= kWindow) {
      window_start_ = now;
      count_ = 0;
    }
    if (++count_ > per_second_max_) loaded_until_ = now + kWindow;
  }
  // Call for each initiation that was rejected after a Diffie-Hellman operation.
  void record_failure(Instant now) {
    if (!kFailures.try_consume(now, failures_)) loaded_until_ = now + kWindow;
  }
  // Lets the caller signal load from queue depth or CPU use.
  void force(bool under_load) { forced_ = under_load; }
  bool is_under_load(Instant now) const {
    return forced_ || (loaded_until_ && now < *loaded_until_);
  }

 private:
  static constexpr Nanoseconds kWindow = 1s;

  const std::uint32_t per_second_max_;
  bool forced_ = false;
  std::uint32_t count_ = 0;
  Instant failures_;  // the state of kFailures
  std::optional<Instant> window_start_;
  std::optional<Instant> loaded_until_;
};

}  // namespace ginnel::wireguard
