// Limits how many signatures other nodes can make this node check. A check costs some 60 us, but
// sending a packet that needs one costs almost nothing. Without a limit, a few Mbit/s of forged
// packets would use up the thread.
//
//   if (!budget.allow(now, session.checks, is_stranger)) return;   // a real sender repeats it
//
// Pure; never allocates.
#pragma once
#include "base/allowance.h"

namespace ginnel::node {

// Limits requests of a session whose answers take long, such as all revocations: a node asks every
// 2 s.
inline constexpr Allowance kLongAnswers{8, 1s};

class SignatureBudget {
 public:
  // For a session whose certificate was accepted before: more than a node ever needs.
  static constexpr Allowance kOfMember{32, 100ms};
  // For a session with an unknown key. HELLO and JOIN are repeated until they are answered.
  static constexpr Allowance kOfStranger{8, 500ms};
  // For all sessions with unknown keys together: a tenth of one core.
  static constexpr Allowance kOfStrangers{1000, 1ms};

  struct Share {
    Instant spent_until;
  };

  // True: the caller may check one signature, and it is counted.
  bool allow(Instant now, Share& share, bool is_stranger) {
    const Allowance& own = is_stranger ? kOfStranger : kOfMember;
    if (!own.allows(now, share.spent_until)) return false;
    if (is_stranger && !kOfStrangers.take(now, strangers_.spent_until)) return false;
    return own.take(now, share.spent_until);
  }

 private:
  Share strangers_;
};

}  // namespace ginnel::node
