#include "proto/path/trial.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace ginnel::path {
namespace {

using Step = TrialFrame::Step;
using Goal = TrialPlan::Goal;

constexpr int kControlTrainsMax = 3;
constexpr int kTrainPacketsMax = 8192;  // a fast train is shorter
constexpr Nanoseconds kTrialRepeatInterval = 150ms;
// Packets to an address that does not respond share their small budget with hole punching.
constexpr Nanoseconds kReachRepeatInterval = 900ms;
constexpr Nanoseconds kTrialStepTimeout = 2500ms, kOldPortTimeout = 1s;
constexpr Nanoseconds kCheckInterval = 20ms, kCheckTimeout = 2s;
// Filler displaces cross traffic, so a path that seems to have room may still lose by a wide
// margin.
constexpr double kHeadroomRatio = 1.15, kGainOverHeadroom = 1.4;
// A fresh port or TCP takes the same route, so a smaller gain usually means a dip and not a
// throttle.
constexpr double kSameRouteGainMin = 1.7;

}  // namespace

Trial::Trial(Instant now, State state, std::uint32_t id, const TrialPlan& plan,
             std::uint32_t cookie)
    : id_(id), cookie_(cookie), plan_(plan) {
  if (plan.is_fresh_port || plan.goal == Goal::kTcp) rate_to_beat_ = kSameRouteGainMin * plan.rate;
  if (plan.goal == Goal::kTcp) train_ = Train::kControl;
  enter(now, state);
}

void Trial::enter(Instant now, State state) {
  state_ = state;
  next_send_ = now;
  deadline_ = now + (state == State::kCheckingOldPort ? kOldPortTimeout : kTrialStepTimeout);
  value_ = 0;
}

TrialFrame Trial::frame(Step step, std::uint32_t value) const {
  return {id_, step, plan_, static_cast<std::uint8_t>(result_.trains), value};
}

void Trial::offer(Instant now, std::uint16_t mapped_port) {
  enter(now, State::kOffering);
  value_ = mapped_port;
}

void Trial::handle_frame(Instant now, const TrialFrame& received) {
  switch (received.step) {
    case Step::kOffer:
      if (state_ == State::kInviting) enter(now, State::kListening);
      reply_ = {Via::kCurrent, frame(Step::kAnswer)};
      return;
    case Step::kAnswer:
      if (state_ == State::kOffering) start(now);
      return;
    case Step::kStart: return handle_start(now, received.value);
    case Step::kReady: return handle_ready(now, received.value);
    case Step::kFiller:
    case Step::kEnd: return handle_train(now, received);
    case Step::kReport:
      if (state_ == State::kSending && received.train == result_.trains)
        finish_train(now, received.value);
      return;
    case Step::kCheckReply:
      if (state_ == State::kCheckingOldPort) enter(now, State::kDone);
      if (state_ == State::kComparingCosts) handle_check_reply(now, received.value);
      return;
    default: return;
  }
}

// The cookie keeps a member from directing filler at an address that it has spoofed.
void Trial::handle_start(Instant now, std::uint32_t cookie) {
  if (cookie != cookie_) reply_ = {Via::kAlternative, frame(Step::kReady, cookie_)};
  if (state_ == State::kInviting) enter(now, State::kListening);
  if (state_ != State::kListening) return;
  result_.is_answered = true;
  if (plan_.goal == Goal::kCost) deadline_ = now + kChecks * kCheckInterval + kCheckTimeout;
  if (plan_.goal == Goal::kReach || plan_.goal == Goal::kCost) return;
  if (!plan_.is_sender || cookie == cookie_) start_train(now);
}

void Trial::handle_ready(Instant now, std::uint32_t cookie) {
  if (state_ != State::kStarting || std::exchange(result_.is_answered, true)) return;
  if (plan_.goal == Goal::kReach) return check_old_port(now);
  if (plan_.goal == Goal::kCost) {
    enter(now, State::kComparingCosts);
    first_check_ = now;
    deadline_ = now + kChecks * kCheckInterval + kCheckTimeout;
    return;
  }
  if (plan_.is_sender) return start_train(now);
  start(now);
  value_ = cookie;
}

// The ports alternate, so a queue or an outage that both share costs them the same.
Trial::Output Trial::next_check(Instant now) {
  const std::uint32_t check = value_++;
  next_send_ = value_ < kChecks ? std::max(first_check_ + value_ * kCheckInterval, now) : deadline_;
  return {check % 2 == 0 ? Via::kAlternative : Via::kDirect, frame(Step::kCheck, check)};
}

void Trial::handle_check_reply(Instant now, std::uint32_t check) {
  if (check >= value_ || check_rtts_ms_[check] > 0) return;
  const Nanoseconds rtt = now - (first_check_ + check * kCheckInterval);
  check_rtts_ms_[check] = static_cast<std::uint16_t>(std::min(rtt, kCheckTimeout) / 1ms + 1);
}

Quality Trial::quality_of(Via port) const {
  constexpr int kProbes = kChecks / 2;
  std::array<Nanoseconds, kProbes> rtts;
  std::size_t count = 0;
  for (std::size_t i = port == Via::kAlternative ? 0 : 1; i < kChecks; i += 2) {
    if (check_rtts_ms_[i] > 0) rtts[count++] = check_rtts_ms_[i] * 1ms;
  }
  if (count == 0) return {kCheckTimeout, kCheckTimeout, 0, kProbes, kProbes};
  std::ranges::sort(std::span(rtts).first(count));
  const int samples = static_cast<int>(count);
  return {rtts[0], rtts[count * 3 / 4], samples, kProbes, kProbes - samples};
}

void Trial::handle_train(Instant now, const TrialFrame& received) {
  if (state_ == State::kStarting && result_.is_answered) start_train(now);
  if (received.step == Step::kEnd && received.train < result_.trains) reply_ = last_report_;
  if (state_ != State::kReceiving || received.train != result_.trains) return;
  const auto [packets, warm_up, gap] = shape();
  if (received.step == Step::kFiller) {
    if (std::cmp_less(received.value, warm_up)) return;
    if (packets_++ == 0) first_arrival_ = now;
    last_arrival_ = now;
    return;
  }
  // A train cannot show a higher rate than it was sent at, even if it is read in one batch.
  const Nanoseconds time = std::max(last_arrival_ - first_arrival_, gap * (packets - warm_up - 1));
  const int gaps = std::clamp(packets_, 1, packets - warm_up) - 1;
  const auto rate = static_cast<std::uint32_t>(gaps * TrialFrame::kFillerBytes / to_seconds(time));
  reply_ = last_report_ = {Via::kCurrent, frame(Step::kReport, rate)};
  finish_train(now, rate);
}

void Trial::start_train(Instant now) {
  enter(now, plan_.is_sender ? State::kSending : State::kReceiving);
  deadline_ = deadline_ + shape().gap * shape().packets;
  packets_ = 0;
}

// Both ends reach the same conclusion from the same reports.
void Trial::finish_train(Instant now, double rate) {
  ++result_.trains;
  if (train_ == Train::kControl) {
    const bool has_room = rate >= kHeadroomRatio * plan_.rate;
    // The room may only be the burst allowance of a policer, which further trains use up.
    if (has_room && result_.trains <= kControlTrainsMax) return start_train(now);
    // A throttled path has room too while the traffic dips. Link repair does not run over TCP, so
    // that needs its full gain over what the filler has obtained, and is not tried if it cannot.
    const bool is_tcp = plan_.goal == Goal::kTcp;
    const double gain = is_tcp ? kSameRouteGainMin : kGainOverHeadroom;
    if (has_room) rate_to_beat_ = std::max(rate_to_beat_, gain * rate);
    if (is_tcp && rate_to_beat_ > kLongTrainGain * plan_.rate) return enter(now, State::kDone);
    train_ = Train::kLong;
    return start_train(now);
  }
  if (train_ == Train::kShort && rate >= rate_to_beat_) {
    train_ = plan_.goal == Goal::kCompare ? Train::kControl : Train::kLong;
    return start_train(now);
  }
  result_.rate = rate;
  result_.is_better = plan_.goal != Goal::kMeasure && rate >= rate_to_beat_;
  enter(now, State::kDone);
}

Trial::Shape Trial::shape() const {
  const auto make = [&](double gain, Nanoseconds duration, int packets_min) {
    const Nanoseconds gap(std::llround(1e9 * TrialFrame::kFillerBytes / (gain * plan_.rate)));
    return Shape{std::clamp(static_cast<int>(duration / gap), packets_min, kTrainPacketsMax), 0,
                 gap};
  };
  if (train_ == Train::kShort) return make(8, 3ms, 15);
  if (train_ == Train::kControl) return make(3, 200ms, 24);
  Shape out = make(kLongTrainGain, plan_.goal == Goal::kTcp ? 1600ms : 600ms, 64);
  out.warm_up = out.packets / 2;
  return out;
}

Trial::Output Trial::next_in_train(Instant now) {
  const Via via = train_ == Train::kControl ? Via::kCurrent : Via::kAlternative;
  if (packets_ == shape().packets) {
    next_send_ = now + kTrialRepeatInterval;
    return {via, frame(Step::kEnd)};
  }
  next_send_ = next_send_ + shape().gap;
  return {via, frame(Step::kFiller, packets_++)};
}

std::optional<Trial::Output> Trial::poll(Instant now) {
  if (reply_) return std::exchange(reply_, std::nullopt);
  if (state_ != State::kDone && now >= deadline_) {
    result_.is_better =
        state_ == State::kComparingCosts
            ? is_cheaper(quality_of(Via::kAlternative), quality_of(Via::kDirect), kFreshPortMargin)
            : state_ == State::kCheckingOldPort;
    enter(now, State::kDone);
  }
  if (now < next_send_) return std::nullopt;
  if (state_ == State::kSending) return next_in_train(now);
  if (state_ == State::kComparingCosts) return next_check(now);
  const bool is_reaching = state_ == State::kStarting && plan_.goal == Goal::kReach;
  next_send_ = now + (is_reaching ? kReachRepeatInterval : kTrialRepeatInterval);
  switch (state_) {
    case State::kInviting: return Output{Via::kCurrent, frame(Step::kInvite)};
    case State::kOffering: return Output{Via::kCurrent, frame(Step::kOffer, value_)};
    case State::kStarting: return Output{Via::kAlternative, frame(Step::kStart, value_)};
    case State::kCheckingOldPort: return Output{Via::kDirect, frame(Step::kCheck)};
    default: return std::nullopt;
  }
}

std::optional<Instant> Trial::next_timeout() const {
  if (reply_) return Instant{};
  if (state_ == State::kDone) return std::nullopt;
  return std::min(next_send_, deadline_);
}

}  // namespace ginnel::path
