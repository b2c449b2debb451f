// Decides from successive digest comparisons with one member when a push/pull is worth its cost.
//
// Digests are XORs of per-item hashes, so their difference identifies the items in dispute. Updates
// in flight give a new difference each time, whereas a missed update gives the same one again.
#pragma once
#include <algorithm>
#include <cstdint>

#include "base/instant.h"

namespace ginnel::swim {

class DigestComparison {
 public:
  enum class Action : std::uint8_t { kNone, kCompareAgain, kPushPull };

  // A difference that a push/pull did not remove, such as a member that only one side admits, is
  // retried with exponential backoff.
  static constexpr Nanoseconds kBackoffMin = 30s;
  static constexpr Nanoseconds kBackoffMax = 6h;

  // Constant churn can hide a missed update, so `churn_limit` without a match also counts as one.
  Action update(Instant now, std::uint64_t difference, Nanoseconds churn_limit) {
    if (difference == 0) *this = {};
    if (difference == 0 || (difference == attempted_ && now < retry_at_)) {
      previous_ = 0;
      return Action::kNone;
    }
    if (previous_ == 0) differs_since_ = now;
    if (difference != previous_ && now - differs_since_ < churn_limit) {
      previous_ = difference;
      return Action::kCompareAgain;
    }
    backoff_ = difference == attempted_ ? std::min(2 * backoff_, kBackoffMax) : kBackoffMin;
    retry_at_ = now + backoff_;
    attempted_ = difference;
    previous_ = 0;
    return Action::kPushPull;
  }

 private:
  std::uint64_t previous_ = 0;   // the difference that awaits confirmation
  std::uint64_t attempted_ = 0;  // the difference before the last push/pull
  Instant differs_since_, retry_at_;
  Nanoseconds backoff_{};
};

}  // namespace ginnel::swim
