#include "node/attachment/hub_link.h"

#include <algorithm>

#include "base/timers.h"

namespace ginnel::node {

void HubLink::session_up(Instant now) {
  state_ = State::kRegistering;
  register_.start(now);
  next_heartbeat_.reset();
  behind_since_.reset();
  heard(now);
}

void HubLink::session_down() {
  state_ = State::kDown;
  register_.stop();
  next_heartbeat_.reset();
  behind_since_.reset();
}

void HubLink::announce(Instant now) {
  if (state_ != State::kOnline || !is_answered()) return;
  const bool too_soon = last_register() && now - *last_register() < kAnnounceSpacing;
  register_.start(too_soon ? *last_register() + kAnnounceSpacing : now);
}

void HubLink::handle_forgotten(Instant now) {
  if (state_ != State::kOnline) return;
  heard(now);
  register_.start(now);
}

control::Register HubLink::take_register(Instant now) {
  register_.take_due(now);
  ++unanswered_;
  control::Register out;
  out.sequence = ++sequence_;
  registers_[sequence_ % registers_.size()] = now;
  out.table = table_.position();
  return out;
}

bool HubLink::is_late(Instant now) const {
  const Instant asked = std::max(last_heartbeat_, last_register().value_or(last_heartbeat_));
  const Nanoseconds patience = kHeartbeatRetry / 2 + 2 * rtt().value_or(0ns);
  return unanswered_ > 1 || (unanswered_ == 1 && now - asked >= patience);
}

bool HubLink::heartbeat_due(Instant now) const {
  return state_ == State::kOnline && next_heartbeat_ && *next_heartbeat_ <= now;
}

control::Heartbeat HubLink::take_heartbeat(Instant now) {
  // handle_heartbeat_ack changes this to the normal interval.
  next_heartbeat_ = now + std::max(kHeartbeatRetry, 2 * heartbeats_.rtt().value_or(0ns));
  control::Heartbeat out;
  last_heartbeat_ = now;
  ++unanswered_;
  out.sequence = heartbeats_.begin(now, 0);
  out.stamp = static_cast<std::uint64_t>(now.ns);
  out.table = table_.position();
  return out;
}

bool HubLink::handle_registered(Instant now, const control::Registered& message) {
  if (state_ == State::kDown) return false;
  heard(now);
  if (state_ == State::kRegistering) {
    heartbeats_.forget_loss();
    const auto sent = registers_[message.sequence % registers_.size()];
    if (sent && sequence_ - message.sequence < registers_.size()) round_trips_.note(now - *sent);
  }
  const bool news = state_ == State::kRegistering || !registration_ ||
                    registration_->relay_index != message.relay_index ||
                    registration_->relay_key != message.relay_key ||
                    registration_->observed != message.observed;
  registration_ = message;
  // If this answers an older REGISTER, the newest one, with later changes, is still unanswered.
  if (is_answered()) register_.start(now + kRefresh);
  if (state_ == State::kRegistering) next_heartbeat_ = now + interval() / 65536 * (phase_ + 1);
  state_ = State::kOnline;
  return news;
}

std::optional<Nanoseconds> HubLink::handle_heartbeat_ack(Instant now,
                                                         const control::HeartbeatAck& ack) {
  if (state_ != State::kOnline) return std::nullopt;
  heard(now);
  const bool in_step = ack.state.table == table_.position();
  if (in_step) behind_since_.reset();
  if (!in_step && !behind_since_) behind_since_ = now;
  const auto answered =
      heartbeats_.take_answer(now, 0, ack.state.sequence, std::chrono::microseconds(ack.held_us));
  if (!answered) return std::nullopt;
  round_trips_.note(answered->rtt);
  // The hub answers many nodes at once. So their next heartbeats arrive together, and it wakes up
  // only once for them.
  next_heartbeat_ = std::max(last_heartbeat_, now - answered->rtt) + interval();
  return answered->rtt;
}

void HubLink::heard(Instant now) {
  heard_ = now;
  unanswered_ = 0;
  is_doubted_ = false;
  asked_.reset();
}

bool HubLink::take_doubted(Instant now) {
  const bool is_next_due = heartbeat_due(now) || register_due(now);
  if (is_doubted_ || unanswered_ < kUnansweredDoubted || !is_next_due) return false;
  is_doubted_ = true;
  return true;
}

// A node that stood still has not asked meanwhile, so its hub had nothing to answer.
bool HubLink::take_lost(Instant now) {
  if (state_ != State::kOnline) return false;
  if (!asked_ && (heartbeat_due(now) || now >= lost_at())) asked_ = now;
  if (!asked_ || now < lost_at()) return false;
  session_down();
  return true;
}

// Rows that come late do still come. A snapshot request would only delay them.
void HubLink::handle_table(Instant now, control::ControlType type, ConstBytes body) {
  (void)table_.handle(type, body);
  if (behind_since_) behind_since_ = now;
}

bool HubLink::take_snapshot_request(Instant now) {
  if (state_ != State::kOnline) return false;
  const bool behind = behind_since_ && now - *behind_since_ >= interval();
  if (!behind && !table_.needs_snapshot()) return false;
  behind_since_.reset();
  table_.snapshot_requested();
  return true;
}

Nanoseconds HubLink::interval() const {
  if (!registration_ || registration_->heartbeat_ms == 0) return heartbeat_;
  return std::chrono::milliseconds(registration_->heartbeat_ms);
}

Instant HubLink::lost_at() const {
  const Instant silent =
      std::clamp(receipt_.value_or(heard_) + interval(), heard_ + interval() * kHeartbeatsLost,
                 heard_ + interval() * kHeartbeatsLostWithReceipts);
  return asked_ ? std::max(silent, *asked_ + interval() * (kHeartbeatsLost - 1)) : silent;
}

std::optional<Instant> HubLink::next_timeout(bool can_send) const {
  std::optional<Instant> out;
  if (can_send) out = earlier(register_.next(), next_heartbeat_);
  if (state_ != State::kOnline) return out;
  if (table_.needs_snapshot()) return heard_;  // at once
  if (behind_since_) out = earlier(out, *behind_since_ + interval());
  return earlier(out, lost_at());
}

}  // namespace ginnel::node
