// Translates between the Scheduler and the node.
#pragma once
#include "api/backend.h"
#include "api/outbox/scheduler/scheduler.h"

namespace ginnel::outbox {

inline broker::Call to_call(Attempt attempt) {
  Entry& entry = attempt.entry;
  const bool has_history = attempt.history.may_be_held || !attempt.history.failed_by.empty();
  return {.kind = has_history ? broker::Call::Kind::kRepeatedJob : broker::Call::Kind::kAcked,
          .peer = std::move(entry.to.peer),
          .channel = std::move(entry.to.channel),
          .timeout = attempt.timeout,
          .data = broker::make_payload(std::move(entry.data)),
          .durable = {std::move(entry.id), entry.deliveries, attempt.label, attempt.after,
                      attempt.is_tracked},
          .headers = std::move(entry.headers),
          .history = std::move(attempt.history)};
}

inline AttemptResult to_result(broker::Completed result) {
  return {std::move(result.error), result.was_delivered, result.is_rejected, result.peer};
}

}  // namespace ginnel::outbox
