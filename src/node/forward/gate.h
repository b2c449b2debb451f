// The access rules as the forwarding threads have them: the filter, and a way to tell the control
// thread what was refused. A table of a node without rules has no gate.
//
// Never allocates after construction.
#pragma once
#include "base/spsc_ring.h"
#include "proto/access/filter.h"

namespace ginnel::forward {

// One forwarding thread writes, and the control thread reads.
class RefusedFlows {
 public:
  // At the limit a refusal is only counted as a drop.
  static constexpr std::size_t kWaitingMax = 64;
  // A program that keeps trying is reported once in this time, so that it does not hide others.
  static constexpr Nanoseconds kRepeatTime = 1s;

  void note(Instant now, access::Flow flow) {
    flow.source_port = 0;
    if (flow == last_ && now < quiet_until_) return;
    last_ = flow;
    quiet_until_ = now + kRepeatTime;
    waiting_.push(std::move(flow));
  }
  std::optional<access::Flow> poll() { return waiting_.pop(); }

 private:
  SpscRing<access::Flow> waiting_{kWaitingMax};
  access::Flow last_;
  Instant quiet_until_;
};

struct Gate {
  access::Filter filter;
  // Shared with the gates before and after this one.
  std::shared_ptr<RefusedFlows> refused_in = std::make_shared<RefusedFlows>();
  std::shared_ptr<RefusedFlows> refused_out = std::make_shared<RefusedFlows>();

  access::Verdict judge(Instant now, access::Direction direction, ConstBytes packet) const {
    const access::Verdict verdict = filter.judge(now, direction, packet);
    if (verdict.refused) {
      (direction == access::Direction::kIn ? refused_in : refused_out)->note(now, *verdict.refused);
    }
    return verdict;
  }
};

}  // namespace ginnel::forward
