#include "proto/swim/event_queue.h"

namespace ginnel::swim {
namespace {

// The size of the event's peer-supplied payload, if it has one.
std::optional<std::size_t> user_payload_bytes(const Event& event) {
  if (const auto* message = std::get_if<UserMessage>(&event)) return message->bytes.size();
  if (const auto* state = std::get_if<RemoteState>(&event)) return state->bytes.size();
  if (const auto* payload = std::get_if<AckPayload>(&event)) return payload->bytes.size();
  return std::nullopt;
}

template <class... Types>
bool is_any_of(const Event& event) {
  return (std::holds_alternative<Types>(event) || ...);
}

// Returns true for events that must not be dropped because a caller waits for them. Their number is
// bounded by the tables of streams, pings and approvals.
bool must_deliver(const Event& event) {
  return is_any_of<LeaveDone, JoinDone, JoinFailed, NameTaken, SendDone, PingDone,
                   AliveApprovalRequest, MergeApprovalRequest, StateRequest, StreamOpen,
                   StreamWrite, StreamClose>(event);
}

}  // namespace

void EventQueue::push_back(Event event) {
  const auto bytes = user_payload_bytes(event);
  const bool user_full =
      bytes && (user_events_ == kUserEventsMax || user_bytes_ + *bytes > kUserBytesMax);
  if (user_full || (events_.size() >= kEventsMax && !must_deliver(event))) {
    ++dropped_;
    return;
  }
  if (bytes) {
    ++user_events_;
    user_bytes_ += *bytes;
  }
  events_.push_back(std::move(event));
}

std::optional<Event> EventQueue::pop() {
  if (events_.empty()) return std::nullopt;
  Event out = std::move(events_.front());
  events_.pop_front();
  if (const auto bytes = user_payload_bytes(out)) {
    --user_events_;
    user_bytes_ -= *bytes;
  }
  return out;
}

}  // namespace ginnel::swim
