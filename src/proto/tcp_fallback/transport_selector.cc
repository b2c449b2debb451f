#include "proto/tcp_fallback/transport_selector.h"

#include <algorithm>

#include "proto/path/measurement_budget.h"
#include "proto/path/mtu_search.h"

namespace ginnel::tcp_fallback {
namespace {

// UDP counts as dead after seven consecutive lost checks, which is rare even on a lossy link.
constexpr Nanoseconds kUdpDeadAfter = 700ms;
// At 33% loss, seven consecutive lost checks are common, so for this long a data ACK also counts as
// a check ACK.
constexpr Nanoseconds kDataAckGrace = 5s;
// Peers time out sooner because they can fall back to the relay.
constexpr Nanoseconds kHubDeadAfter = 3s, kPeerDeadAfter = 1s;
constexpr int kAcksToResumeUdp = 3;
// Time allowed for UDP hole punching before peers try TCP.
constexpr Nanoseconds kPunchTime = 3s;
// UDP that fails this soon after resuming may be passing checks but not data.
constexpr Nanoseconds kFlapWindow = 5s;
constexpr Nanoseconds kTcpIdleTimeout = 60s;
// A network that blocked UDP may do so again, so monitor closely for this long.
constexpr Nanoseconds kRecentTcpWindow = 10min;
constexpr Nanoseconds kBusyCheckInterval = 450ms;

Nanoseconds busy_check_interval(const TransportSelector::Inputs& inputs) {
  return path::stretched(kBusyCheckInterval, inputs.is_sparse ? inputs.stretch : 1);
}

Nanoseconds exponential_backoff(Nanoseconds initial, int exponent, Nanoseconds max) {
  return std::min(initial * (1 << std::clamp(exponent, 0, 16)), max);
}

}  // namespace

bool TransportSelector::CheckState::poll_due(Instant now, Nanoseconds interval,
                                             std::size_t padded_bytes) {
  if (sent && now - *sent < interval) return false;
  if (overdue(now) >= kUdpDeadAfter) consecutive_acks = 0;
  sent = now;
  monitor.on_probe_sent(now, static_cast<std::uint64_t>(now.ns), padded_bytes);
  monitor.expect_reply(now);
  return true;
}

Nanoseconds TransportSelector::CheckState::overdue(Instant now) const {
  return monitor.silence(now) - 3 * std::min<Nanoseconds>(monitor.rtt().value_or(0ns), 1s);
}

TransportSelector::Actions TransportSelector::step(Instant now, const Inputs& inputs) {
  Actions out;
  if (to_hub_ ? !inputs.is_offline : inputs.is_direct || !inputs.is_busy) last_healthy_ = now;
  if (!inputs.can_check) {
    udp_ = {};
    tcp_ = {};
  }
  // On a very lossy link, many checks in a row are lost although UDP works. For a short time, an
  // ACK of our data therefore restarts the timeout.
  if (mode_ == Mode::kUdp && udp_.is_unacked() && inputs.last_ack &&
      now - udp_.last_acked_sent < kDataAckGrace) {
    udp_.monitor.on_received(*inputs.last_ack);
    udp_.monitor.expect_reply(*inputs.last_ack);
  }
  if (needs_tcp(now, inputs)) tcp_needed_at_ = now;
  const Nanoseconds idle_timeout = used_tcp_recently(now) ? kRecentTcpWindow : kTcpIdleTimeout;
  out.close = is_open_ && (is_tcp_dead(now, inputs) || now - *tcp_needed_at_ >= idle_timeout);
  if (out.close) {
    handle_closed(now);
    last_dial_ = now;  // give UDP a chance before redialing
  }
  select_mode(now, inputs);
  out.dial = poll_dial(now, inputs);
  // A hub that appears offline may be replying over a dead transport. Send a TCP check, because
  // only a check makes the hub switch transports.
  out.check_tcp = inputs.is_offline && mode_ != Mode::kUdp && !mode_acked_;
  if (!inputs.can_check) return out;
  poll_udp_check(now, inputs, out);
  out.check_tcp = is_open_ && tcp_.poll_due(now, tcp_check_interval(inputs));
  return out;
}

// --- mode selection

bool TransportSelector::is_udp_unavailable(Instant now, const Inputs& inputs,
                                           Nanoseconds timeout) const {
  // Between peers, the path agent judges UDP: it works if the agent has a direct path.
  if (!inputs.is_direct || !to_hub_) return !inputs.is_direct;
  if (!inputs.is_offline) return udp_.overdue(now) >= timeout || udp_.monitor.drops_data();
  return now - std::max(last_healthy_, inputs.last_received.value_or(last_healthy_)) >=
         kTcpRaceDelay;
}

// A check ACK may be queued behind data, so any received packet proves liveness.
bool TransportSelector::is_tcp_dead(Instant now, const Inputs& inputs) const {
  const Nanoseconds limit = to_hub_ ? kHubDeadAfter : kPeerDeadAfter;
  const bool is_unacked = tcp_.overdue(now) >= limit;
  if (mode_ == Mode::kUdp) return is_unacked;
  const bool is_silent =
      now - std::max(mode_changed_at_, inputs.last_received.value_or(mode_changed_at_)) >= limit;
  return is_silent && (is_unacked || inputs.is_offline);
}

void TransportSelector::select_mode(Instant now, const Inputs& inputs) {
  if (!is_open_) return set_mode(now, Mode::kUdp);
  const bool is_throttled = now < tcp_preferred_until_;
  // Direct TCP ranks between direct UDP and a relay.
  path::Option udp{{}, inputs.is_direct && !is_throttled ? 0 : 2}, tcp{{}, 1};
  if (to_hub_) {
    const bool works = mode_ == Mode::kTcpFallback
                           ? udp_.consecutive_acks >= kAcksToResumeUdp
                           : !is_udp_unavailable(now, inputs, kUdpDeadAfter);
    if (!works) udp.health = path::Health::kDead;
    udp.is_held = mode_ == Mode::kTcpFallback && now < udp_hold_.until;
  } else if (mode_ == Mode::kUdp && !is_throttled && tcp_.last_acked_sent < last_healthy_) {
    tcp.health = path::Health::kDoubtful;  // whatever broke UDP may have broken the connection too
  }
  const auto [index, verdict] = path::select_path(std::array{udp, tcp}, mode_ != Mode::kUdp, {});
  explanation_.record(is_throttled && is_move(verdict) ? path::Verdict::kMoreCapacity : verdict);
  set_mode(now, index == 0 ? Mode::kUdp : is_throttled ? Mode::kTcpPreferred : Mode::kTcpFallback);
}

// Only traffic shows whether UDP is still throttled, so it returns there at growing intervals.
void TransportSelector::handle_trial_result(Instant now, bool is_tcp_faster) {
  has_tcp_lost_trial_ = !is_tcp_faster;
  if (is_tcp_faster && is_open_)
    tcp_preferred_until_ = now + exponential_backoff(2min, trials_won_++, 1h);
}

void TransportSelector::set_mode(Instant now, Mode mode) {
  if (mode == mode_) return;
  if (mode == Mode::kTcpFallback) {
    // UDP has failed again right after we returned to it, so the next return must wait longer.
    if (left_tcp_at_ > now - kFlapWindow) udp_hold_.extend(now);
    udp_.consecutive_acks = 0;
  }
  if (mode == Mode::kUdp && is_open_) left_tcp_at_ = now;
  (mode == Mode::kUdp ? udp_ : tcp_).sent.reset();
  mode_ = mode;
  mode_changed_at_ = now;
  mode_acked_ = false;
}

bool TransportSelector::used_tcp_recently(Instant now) const {
  return mode_ != Mode::kUdp || (left_tcp_at_ && now - *left_tcp_at_ < kRecentTcpWindow);
}

// --- TCP connection

bool TransportSelector::needs_tcp(Instant now, const Inputs& inputs) const {
  if (now < tcp_preferred_until_) return true;
  if (to_hub_) return mode_ != Mode::kUdp || is_udp_unavailable(now, inputs, kTcpRaceDelay);
  return now - last_healthy_ >= kPunchTime;
}

// Back off least when the hub is offline. In other cases a path exists and TCP is only an
// optimization.
bool TransportSelector::poll_dial(Instant now, const Inputs& inputs) {
  if (is_open_ || tcp_needed_at_ != now) return false;
  const Nanoseconds wait = !to_hub_            ? exponential_backoff(3s, dials_ - 1, 5min)
                           : inputs.is_offline ? exponential_backoff(500ms, dials_ - 1, 4s)
                                               : exponential_backoff(500ms, dials_ - 1, 60s);
  if (last_dial_ && now - *last_dial_ < std::max(wait, dials_ > 1 ? inputs.backoff : 0ns))
    return false;
  last_dial_ = now;
  ++dials_;
  return true;
}

// If earlier dials failed, the hub was probably down, and the silence of UDP proves nothing. UDP
// gets its head start again, or the nodes of a restarted hub could all move to TCP.
void TransportSelector::handle_open(Instant now) {
  if (to_hub_ && dials_ > 1) {
    last_healthy_ = now;
    udp_ = {};
    udp_.monitor.expect_reply(now - kTcpRaceDelay);
  }
  is_open_ = true;
  tcp_needed_at_ = now;
  tcp_ = {};
}

void TransportSelector::handle_closed(Instant now) {
  is_open_ = false;
  tcp_ = {};
  tcp_preferred_until_ = {};
  set_mode(now, Mode::kUdp);
}

void TransportSelector::network_changed(Instant now) {
  tcp_preferred_until_ = {};
  trials_won_ = 0;
  has_tcp_lost_trial_ = false;
  dials_ = 0;
  udp_hold_ = {};
  last_dial_.reset();
  udp_.sent.reset();
  tcp_.sent.reset();
  mode_acked_ = false;
  mode_changed_at_ = now;
}

// --- checks

// Toward a hub, some checks are as large as data: those that would end a fallback, and one every
// few seconds of traffic. Between peers, the path agent does this.
void TransportSelector::poll_udp_check(Instant now, const Inputs& inputs, Actions& out) {
  const auto interval = udp_check_interval(now, inputs);
  if (!interval) return;
  const auto repeat = udp_.monitor.next_data_probe();
  const bool repeats = repeat && *repeat <= now && mode_ == Mode::kUdp && !udp_.is_unacked();
  const bool is_padded =
      mode_ == Mode::kTcpFallback
          ? udp_.consecutive_acks > 0
          : to_hub_ && !udp_.is_unacked() &&
                (repeats ||
                 (inputs.is_busy && now - padded_at_ >= path::stretched(2s, inputs.stretch)));
  out.check_udp =
      udp_.poll_due(now, repeats ? 90ms : *interval, is_padded ? path::kMtuMinBytes : 0);
  if (!out.check_udp || !is_padded) return;
  padded_at_ = now;
  out.udp_padding = Check::kDataPadding;
}

// Returns nullopt if no check is needed. An idle node with working UDP sends only one.
std::optional<Nanoseconds> TransportSelector::udp_check_interval(Instant now,
                                                                 const Inputs& inputs) const {
  if (mode_ == Mode::kTcpPreferred) return std::nullopt;
  const Nanoseconds retry = std::max<Nanoseconds>(2s, inputs.backoff);
  if (mode_ == Mode::kTcpFallback) {
    if (!to_hub_) return std::nullopt;
    return udp_.consecutive_acks > 0 && udp_.consecutive_acks < kAcksToResumeUdp ? 100ms : retry;
  }
  if (!mode_acked_ || (to_hub_ && udp_.is_unacked())) {
    return udp_.overdue(now) < kUdpDeadAfter ? 90ms : retry;
  }
  if (!inputs.is_direct) return std::nullopt;
  // The first check measures the unloaded RTT.
  if (!udp_.sent || inputs.heartbeat_overdue) return 200ms;
  if (!to_hub_) return std::nullopt;
  if (used_tcp_recently(now) && inputs.backoff == 0ns) return kBusyCheckInterval;
  if (inputs.is_busy) return busy_check_interval(inputs);
  return std::nullopt;
}

Nanoseconds TransportSelector::tcp_check_interval(const Inputs& inputs) const {
  if (tcp_.is_unacked()) return 500ms;
  const bool is_needed = mode_ != Mode::kUdp || !inputs.is_direct;
  if (!is_needed) return kLease / 3;
  if (inputs.heartbeat_overdue) return kBusyCheckInterval;
  return inputs.is_busy ? std::min(busy_check_interval(inputs), kLease / 3) : kLease / 3;
}

void TransportSelector::handle_check_ack(Instant now, PathId path, Instant sent) {
  CheckState& checks = path == kTcp ? tcp_ : udp_;
  if (sent > now || sent < now - kLease) return;
  checks.monitor.on_received(now);
  checks.last_acked_sent = sent;
  if (sent >= mode_changed_at_) mode_acked_ = true;
  const bool is_relayed = path != kTcp && path != kSocket;
  // Padded checks also follow a hub's session on a detour.
  if (to_hub_ || !is_relayed) checks.monitor.on_response(now, static_cast<std::uint64_t>(sent.ns));
  if (is_relayed) return;
  checks.consecutive_acks = std::min(checks.consecutive_acks + 1, kAcksToResumeUdp);
  if (path == kTcp) dials_ = 0;
}

bool TransportSelector::is_urgent(Instant now) const {
  const bool is_racing = to_hub_ && now > last_healthy_ && now - last_healthy_ <= kTcpRaceDelay;
  const bool awaiting_ack = to_hub_ && udp_.is_unacked() && udp_.overdue(now) <= kUdpDeadAfter;
  return is_racing || awaiting_ack;
}

}  // namespace ginnel::tcp_fallback
