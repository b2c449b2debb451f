#include "node/core/session_state/hub_link.h"

#include <algorithm>

#include "base/timers.h"

namespace ginnel::node {

void HubLink::session_up(Instant now) {
  state_ = State::kRegistering;
  register_.start(now);
  next_heartbeat_.reset();
  record_response(now);
}

void HubLink::session_down() {
  state_ = State::kDown;
  register_.stop();
  next_heartbeat_.reset();
}

void HubLink::announce(Instant now) {
  if (state_ != State::kOnline || !is_answered()) return;
  const bool too_soon = last_register() && now - *last_register() < kAnnounceInterval;
  register_.start(too_soon ? *last_register() + kAnnounceInterval : now);
}

void HubLink::handle_not_registered(Instant now) {
  if (state_ != State::kOnline) return;
  record_response(now);
  register_.start(now);
}

void HubLink::set_idle_interval(Instant now, Nanoseconds minimum) {
  idle_interval_ = minimum;
  if (state_ != State::kOnline || agreed_interval_ <= interval()) return;
  agreed_interval_ = interval();
  next_heartbeat_ = now;
  if (register_.next() > now + kHeartbeatsPerRefresh * interval())
    register_.start(now + kHeartbeatsPerRefresh * interval());
}

wire::Register HubLink::next_register(Instant now) {
  register_.poll_due(now);
  ++unanswered_;
  wire::Register out;
  out.sequence = ++sequence_;
  register_times_[sequence_ % register_times_.size()] = now;
  return out;
}

bool HubLink::is_response_overdue(Instant now) const {
  const Instant last_sent = std::max(last_heartbeat_, last_register().value_or(last_heartbeat_));
  const Nanoseconds timeout = kHeartbeatRetry / 2 + 2 * rtt().value_or(0ns);
  return unanswered_ > 1 || (unanswered_ == 1 && now - last_sent >= timeout);
}

bool HubLink::heartbeat_due(Instant now) const {
  return state_ == State::kOnline && next_heartbeat_ && *next_heartbeat_ <= now;
}

wire::Heartbeat HubLink::next_heartbeat(Instant now) {
  // An idle node waits longer for a response, so it can afford to slow down.
  const bool slows_down = is_suspect_ && agreed_interval_ > active_interval();
  const Nanoseconds retry = slows_down ? kIdleHeartbeatRetry : kHeartbeatRetry;
  // handle_heartbeat_ack changes this to the normal interval.
  next_heartbeat_ = now + std::max(retry, 2 * heartbeats_.rtt().value_or(0ns));
  wire::Heartbeat out;
  last_heartbeat_ = now;
  ++unanswered_;
  out.sequence = ++heartbeat_sequence_;
  heartbeats_.on_probe_sent(now, out.sequence);
  out.timestamp = static_cast<std::uint64_t>(now.ns);
  out.interval_ms = static_cast<std::uint32_t>(interval() / 1ms);
  return out;
}

bool HubLink::handle_registered(Instant now, const wire::Registered& message) {
  if (state_ == State::kDown) return false;
  record_response(now);
  if (state_ == State::kRegistering) {
    heartbeats_.reset_loss();
    const auto sent = register_times_[message.sequence % register_times_.size()];
    if (sent && sequence_ - message.sequence < register_times_.size()) min_rtt_.add(now - *sent);
  }
  const bool changed = state_ == State::kRegistering || !registration_ ||
                       registration_->relay_index != message.relay_index ||
                       registration_->relay_key != message.relay_key ||
                       registration_->observed != message.observed;
  registration_ = message;
  // Keep retrying unless this answers the newest REGISTER.
  if (is_answered()) register_.start(now + kHeartbeatsPerRefresh * interval());
  if (state_ == State::kRegistering) {
    agreed_interval_ = active_interval();
    next_heartbeat_ = now + agreed_interval_ / 65536 * (phase_ + 1);
  }
  state_ = State::kOnline;
  return changed;
}

std::optional<Nanoseconds> HubLink::handle_heartbeat_ack(Instant now,
                                                         const wire::HeartbeatAck& ack) {
  if (state_ != State::kOnline) return std::nullopt;
  record_response(now);
  const auto answered = heartbeats_.on_response(now, ack.state.sequence, {},
                                                std::chrono::microseconds(ack.ack_delay_us));
  if (!answered) return std::nullopt;
  min_rtt_.add(answered->rtt);
  agreed_interval_ =
      std::clamp<Nanoseconds>(ack.state.interval_ms * 1ms, active_interval(), interval());
  // Align with the hub's batched ACKs, so that the next heartbeats arrive together and wake it only
  // once.
  next_heartbeat_ = std::max(last_heartbeat_, now - answered->rtt) + agreed_interval_;
  return answered->rtt;
}

void HubLink::record_response(Instant now) {
  last_response_ = now;
  unanswered_ = 0;
  is_suspect_ = false;
  waiting_since_.reset();
}

bool HubLink::poll_suspect(Instant now) {
  const bool is_next_due = heartbeat_due(now) || register_due(now);
  if (is_suspect_ || unanswered_ < kUnansweredBeforeHandshake || !is_next_due) return false;
  is_suspect_ = true;
  return true;
}

// Time during which this process was stalled does not count against the hub.
bool HubLink::poll_lost(Instant now) {
  if (state_ != State::kOnline) return false;
  if (!waiting_since_ && (heartbeat_due(now) || now >= lost_at())) waiting_since_ = now;
  if (!waiting_since_ || now < lost_at()) return false;
  session_down();
  return true;
}

Nanoseconds HubLink::active_interval() const {
  if (!registration_ || registration_->heartbeat_ms == 0) return heartbeat_;
  return std::chrono::milliseconds(registration_->heartbeat_ms);
}

Instant HubLink::lost_at() const {
  const Nanoseconds timeout = response_timeout(agreed_interval_);
  const Instant earliest = last_response_ + agreed_interval_ + timeout;
  const Instant silent = std::clamp(last_data_ack_.value_or(last_response_) + timeout / 2, earliest,
                                    earliest + kDataAckGrace);
  return waiting_since_ ? std::max(silent, *waiting_since_ + timeout) : silent;
}

std::optional<Instant> HubLink::next_timeout(bool can_send) const {
  std::optional<Instant> out;
  if (can_send) out = earlier(register_.next(), next_heartbeat_);
  return state_ == State::kOnline ? earlier(out, lost_at()) : out;
}

}  // namespace ginnel::node
