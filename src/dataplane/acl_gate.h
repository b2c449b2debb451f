// ACL enforcement on the dataplane threads: the packet filter, and queues that report denied flows
// to the control thread. Absent if the node has no ACL.
//
// Never allocates after construction.
#pragma once
#include <mutex>

#include "base/spsc_ring.h"
#include "proto/acl/filter.h"

namespace ginnel::dataplane {

// The forwarding threads write, and the control thread reads.
class DeniedFlowQueue {
 public:
  // When the queue is full, a denial is only counted as a drop.
  static constexpr std::size_t kCapacity = 64;
  // Suppresses repeats of the same flow so that it cannot crowd out others.
  static constexpr Nanoseconds kDedupInterval = 1s;

  void record(Instant now, acl::Flow flow) {
    flow.source_port = 0;
    const std::lock_guard lock(writer_mutex_);
    if (flow == last_ && now < suppress_until_) return;
    last_ = flow;
    suppress_until_ = now + kDedupInterval;
    queue_.push(std::move(flow));
  }
  std::optional<acl::Flow> poll() { return queue_.pop(); }

 private:
  std::mutex writer_mutex_;
  SpscRing<acl::Flow> queue_{kCapacity};
  acl::Flow last_;
  Instant suppress_until_;
};

struct AclGate {
  acl::Filter filter;
  // Shared across table generations.
  std::shared_ptr<DeniedFlowQueue> denied_in = std::make_shared<DeniedFlowQueue>();
  std::shared_ptr<DeniedFlowQueue> denied_out = std::make_shared<DeniedFlowQueue>();

  acl::Verdict check(Instant now, acl::Direction direction, ConstBytes packet) const {
    const acl::Verdict verdict = filter.evaluate(now, direction, packet);
    if (verdict.denied_flow) {
      (direction == acl::Direction::kIn ? denied_in : denied_out)
          ->record(now, *verdict.denied_flow);
    }
    return verdict;
  }
};

}  // namespace ginnel::dataplane
