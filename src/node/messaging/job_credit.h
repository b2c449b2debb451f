// What the producers and the consumers of durable messages agree on (docs/design/messaging.md).
#pragma once
#include <cstdint>

#include "base/instant.h"

namespace ginnel::node {

// See wire::Credit.
struct JobCredit {
  std::uint32_t slots = 0;
  std::uint32_t limit = 0;
  friend bool operator==(const JobCredit&, const JobCredit&) = default;
};

// How often a consumer reports the durable messages that it still holds.
inline constexpr Nanoseconds kJobReportInterval = 5s;
// A producer forgets the credit of a consumer that has had none of its messages for this time.
inline constexpr Nanoseconds kCreditLifetime = 30s;

// A consumer prefetches the jobs that it gets through in this time, so that it does not wait for
// the network or for a commit of the producer's outbox.
constexpr Nanoseconds prefetch_time(Nanoseconds rtt) { return 2 * rtt + 100ms; }

}  // namespace ginnel::node
