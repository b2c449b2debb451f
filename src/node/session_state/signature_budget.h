// Rate limits signature verification on behalf of remote peers. One check costs about 60 us, so a
// few Mbit/s of forged packets would otherwise saturate the thread.
#pragma once
#include "base/token_bucket.h"

namespace ginnel::node {

// Per-session limit on requests with large responses, such as all revocations. Honest nodes send
// one every 2 s.
inline constexpr TokenBucket kExpensiveResponseLimit{8, 1s};

class SignatureBudget {
 public:
  // Per authenticated session; well above normal use.
  static constexpr TokenBucket kMemberLimit{32, 100ms};
  // Per unauthenticated session. HELLO and JOIN are retransmitted if dropped.
  static constexpr TokenBucket kUnauthenticatedLimit{8, 500ms};
  // Across all unauthenticated sessions: about a tenth of a core.
  static constexpr TokenBucket kUnauthenticatedTotalLimit{1000, 1ms};

  struct Bucket {
    Instant spent_until;
  };

  // Consumes one token. Returns false if rate limited.
  bool allow(Instant now, Bucket& bucket, bool is_unauthenticated) {
    const TokenBucket& limit = is_unauthenticated ? kUnauthenticatedLimit : kMemberLimit;
    if (!limit.allows(now, bucket.spent_until)) return false;
    if (is_unauthenticated &&
        !kUnauthenticatedTotalLimit.try_consume(now, unauthenticated_.spent_until))
      return false;
    return limit.try_consume(now, bucket.spent_until);
  }

 private:
  Bucket unauthenticated_;
};

}  // namespace ginnel::node
