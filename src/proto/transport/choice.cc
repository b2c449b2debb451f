#include "proto/transport/choice.h"

#include <algorithm>

namespace ginnel::transport {
namespace {

// Seven checks in a row are lost in this time, which a lossy link seldom does.
constexpr Nanoseconds kUdpDeadAfter = 700ms;
// One that loses a third does it often. So for this long a receipt is as good as an answer.
constexpr Nanoseconds kReceiptsCountFor = 5s;
// A peer has the relay to go back to, so it is given up sooner.
constexpr Nanoseconds kHubDeadAfter = 3s, kPeerDeadAfter = 1s;
constexpr int kAnswersToReturn = 3;
// Hole punching by UDP has this long, before TCP between peers is tried.
constexpr Nanoseconds kPunchTime = 3s;
// UDP that fails sooner than this may let checks pass and nothing else.
constexpr Nanoseconds kFlap = 5s;
// A connection that carries nothing stays so long.
constexpr Nanoseconds kSpareFor = 60s;
// A network that has blocked UDP may do so again: for so long we watch closely.
constexpr Nanoseconds kWaryFor = 10min;

Nanoseconds doubled(Nanoseconds first, int times, Nanoseconds longest) {
  return std::min(first * (1 << std::clamp(times, 0, 16)), longest);
}

}  // namespace

bool Choice::Checks::take_due(Instant now, Nanoseconds every) {
  if (sent && now - *sent < every) return false;
  if (silence(now) >= kUdpDeadAfter) answers = 0;
  sent = now;
  if (!unanswered_since) unanswered_since = now;
  return true;
}

Nanoseconds Choice::Checks::silence(Instant now) const {
  return unanswered_since ? now - *unanswered_since - 3 * round_trip : 0ns;
}

Choice::Actions Choice::step(Instant now, const Facts& facts) {
  Actions out;
  if (to_hub_ ? !facts.is_offline : facts.is_direct || !facts.is_busy) fine_at_ = now;
  if (!facts.can_check) udp_ = {}, tcp_ = {};
  if (mode_ == Mode::kUdp && udp_.unanswered_since && now - udp_.answered < kReceiptsCountFor)
    udp_.unanswered_since = std::max(udp_.unanswered_since, facts.receipt);
  const bool competes = facts.can_check && facts.is_direct && mode_ != Mode::kTcpForLackOfUdp;
  contest_.step(now, competes ? facts.load : Load());
  if (wants_tcp(now, facts)) wanted_at_ = now;
  const Nanoseconds spare = needed_tcp_lately(now) ? kWaryFor : kSpareFor;
  out.close = is_open_ && (is_tcp_dead(now, facts) || now - *wanted_at_ >= spare);
  if (out.close) {
    handle_closed(now);
    dialled_ = now;  // UDP has its turn before the next dial
  }
  set_mode(now, best_mode(now, facts));
  out.dial = take_dial(now, facts);
  // A hub that seems offline may hear us, and answer by a dead way. Only a check moves it.
  out.check_tcp = facts.is_offline && mode_ != Mode::kUdp && !is_told_;
  if (!facts.can_check) return out;
  const auto pace = udp_pace(now, facts);
  out.check_udp = pace && udp_.take_due(now, *pace);
  out.check_tcp = is_open_ && tcp_.take_due(now, tcp_pace(facts));
  out.burst = contest_.take_burst(now);
  if (tcp_.answers > 0) out.fill = contest_.take_fill(now);
  return out;
}

// --- the mode

bool Choice::lacks_udp(Instant now, const Facts& facts, Nanoseconds silence) const {
  if (!facts.is_direct || !to_hub_) return !facts.is_direct;
  if (!facts.is_offline) return udp_.silence(now) >= silence;
  return now - std::max(fine_at_, facts.heard.value_or(fine_at_)) >= kRaceAfter;
}

// An answer may wait behind much traffic, so whatever is heard counts.
bool Choice::is_tcp_dead(Instant now, const Facts& facts) const {
  const Nanoseconds limit = to_hub_ ? kHubDeadAfter : kPeerDeadAfter;
  const bool is_unanswered = tcp_.silence(now) >= limit;
  if (mode_ == Mode::kUdp) return is_unanswered;
  const bool is_silent = now - std::max(changed_, facts.heard.value_or(changed_)) >= limit;
  return is_silent && (is_unanswered || facts.is_offline);
}

Mode Choice::best_mode(Instant now, const Facts& facts) const {
  if (!is_open_) return Mode::kUdp;
  if (contest_.state() >= Contest::State::kProving) return Mode::kTcpIsFaster;
  // What has ended the way by UDP may have cut the spare connection, too.
  if (!to_hub_ && mode_ == Mode::kUdp && tcp_.answered < fine_at_) return Mode::kUdp;
  if (mode_ != Mode::kTcpForLackOfUdp || !to_hub_) {
    return lacks_udp(now, facts, kUdpDeadAfter) ? Mode::kTcpForLackOfUdp : Mode::kUdp;
  }
  const bool is_held = flaps_ > 0 && now - changed_ < doubled(1s, 2 * flaps_, 5min);
  return udp_.answers >= kAnswersToReturn && !is_held ? Mode::kUdp : mode_;
}

void Choice::set_mode(Instant now, Mode mode) {
  if (mode == mode_) return;
  if (mode == Mode::kTcpForLackOfUdp) {
    flaps_ = left_tcp_at_ && now - *left_tcp_at_ < kFlap ? flaps_ + 1 : 0;
    udp_.answers = 0;
  }
  if (mode == Mode::kUdp && is_open_) left_tcp_at_ = now;
  (mode == Mode::kUdp ? udp_ : tcp_).sent.reset();
  mode_ = mode;
  changed_ = now;
  is_told_ = false;
}

bool Choice::needed_tcp_lately(Instant now) const {
  return mode_ != Mode::kUdp || (left_tcp_at_ && now - *left_tcp_at_ < kWaryFor);
}

// --- the connection

bool Choice::wants_tcp(Instant now, const Facts& facts) const {
  if (contest_.state() >= Contest::State::kDialling) return true;
  if (to_hub_) return mode_ != Mode::kUdp || lacks_udp(now, facts, kRaceAfter);
  return now - fine_at_ >= kPunchTime;
}

// Without its hub a node is cut off. All else has a way, and TCP would only be a better one.
bool Choice::take_dial(Instant now, const Facts& facts) {
  if (is_open_ || wanted_at_ != now) return false;
  const Nanoseconds wait = !to_hub_           ? doubled(3s, dials_ - 1, 5min)
                           : facts.is_offline ? doubled(500ms, dials_ - 1, 4s)
                                              : doubled(500ms, dials_ - 1, 60s);
  if (dialled_ && now - *dialled_ < wait) return false;
  dialled_ = now;
  ++dials_;
  return true;
}

// If earlier dials have failed, the hub may have been down. Then UDP gets its head start again.
void Choice::handle_open(Instant now) {
  if (to_hub_ && dials_ > 1) {
    fine_at_ = now;
    udp_ = {.unanswered_since = now - kRaceAfter};
  }
  is_open_ = true;
  wanted_at_ = now;
  tcp_ = {};
}

void Choice::handle_closed(Instant now) {
  is_open_ = false;
  tcp_ = {};
  contest_.handle_closed();
  set_mode(now, Mode::kUdp);
}

void Choice::network_changed(Instant now) {
  contest_ = {};
  dials_ = flaps_ = 0;
  dialled_.reset();
  udp_.sent.reset();
  tcp_.sent.reset();
  is_told_ = false;
  changed_ = now;
}

// --- checks

// nullopt: none is needed. A node whose UDP works and that has little traffic sends only one.
std::optional<Nanoseconds> Choice::udp_pace(Instant now, const Facts& facts) const {
  if (mode_ == Mode::kTcpIsFaster) return std::nullopt;
  if (mode_ == Mode::kTcpForLackOfUdp) {
    if (!to_hub_) return std::nullopt;
    return udp_.answers > 0 && udp_.answers < kAnswersToReturn ? 100ms : 2s;
  }
  if (!is_told_ || (to_hub_ && udp_.unanswered_since)) {
    return udp_.silence(now) < kUdpDeadAfter ? 90ms : 2s;
  }
  if (!facts.is_direct) return std::nullopt;
  // The first one finds the round trip without a queue.
  if (!udp_.sent || facts.is_late || contest_.is_loaded()) return 200ms;
  if (to_hub_ && (facts.is_busy || needed_tcp_lately(now))) return 450ms;
  return std::nullopt;
}

Nanoseconds Choice::tcp_pace(const Facts& facts) const {
  if (tcp_.unanswered_since) return 500ms;
  const bool is_needed = mode_ != Mode::kUdp || !facts.is_direct;
  return is_needed && (facts.is_busy || facts.is_late) ? 450ms : kLease / 3;
}

void Choice::handle_answer(Instant now, PathId path, Instant sent, bool is_padded) {
  Checks& checks = path == kTcp ? tcp_ : udp_;
  if (sent > now || sent < now - kLease) return;
  checks.unanswered_since.reset();
  checks.answered = sent;
  if (sent >= changed_) is_told_ = true;
  if (path != kTcp && path != kSocket) return;
  checks.round_trip = std::min<Nanoseconds>(now - sent, 1s);
  checks.answers = std::min(checks.answers + 1, kAnswersToReturn);
  if (path == kSocket) contest_.handle_udp_answer(now - sent, is_padded);
  if (path == kTcp) dials_ = 0;
}

bool Choice::is_urgent(Instant now) const {
  const bool is_racing = to_hub_ && now > fine_at_ && now - fine_at_ <= kRaceAfter;
  const bool is_asking = to_hub_ && udp_.unanswered_since && udp_.silence(now) <= kUdpDeadAfter;
  return is_racing || is_asking || contest_.state() == Contest::State::kLocating;
}

}  // namespace ginnel::transport
