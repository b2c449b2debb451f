#include "node/uplinks/uplink_manager.h"

#include "base/reader.h"
#include "base/token_bucket.h"
#include "node/common/ping_ids.h"

namespace ginnel::node {
namespace {

// A standby may be metered, so it must be much better.
constexpr path::Policy kUplinkPolicy{path::Policy::Override{{0.5, 100ms}, {0.7, 50ms}}};
constexpr Nanoseconds kUplinkTick = 50ms, kIdleUplinkTick = 500ms;
constexpr Nanoseconds kBusyProbeInterval = 200ms, kStandbyProbeInterval = 30s;
// TCP inside the tunnel retransmits after 0.6 s and then only after 1.4 s, so act before that.
// The first timeout leaves time for TCP to connect where UDP is blocked.
constexpr Nanoseconds kUplinkTimeout = 300ms, kFirstUplinkTimeout = 3s;
// How long an uplink may carry no session, and how long one that has failed must be stable.
constexpr Nanoseconds kUplinkTrial = 5s;
// A standby has one budget for bursts of probes while it may be better, and for single probes when
// the selected uplink is merely late.
constexpr TokenBucket kProbeBursts{6, 20min}, kEarlyProbes{120, 1min};
// Each probe goes to two hubs, so that the loss of one does not count against the uplink.
constexpr std::size_t kProbedHubs = 2;

// The end of the random transaction id.
std::uint64_t probe_id(ConstBytes stun_message) {
  return Reader(stun_message.first(stun::kHeaderBytes).last(8)).u64le();
}

}  // namespace

// The traffic stays on a working uplink until a new, preferred one has answered.
bool UplinkManager::set_uplinks(Instant now, std::vector<path::Uplink> uplinks) {
  const std::vector<path::Uplink>& before = local_endpoints_.uplinks();
  std::vector<Entry> next(uplinks.size());
  std::size_t selected = 0;
  std::erase_if(withdrawn_, [&](const auto& entry) { return entry.second.is_forgotten(now); });
  for (std::size_t i = 0; i < uplinks.size(); ++i) {
    const auto known = std::ranges::find(before, uplinks[i].name, &path::Uplink::name);
    if (const auto held = withdrawn_.extract(uplinks[i].name)) next[i].hold = held.mapped();
    if (known == before.end()) continue;
    const auto index = static_cast<std::size_t>(known - before.begin());
    if (is_enabled()) next[i] = entries_[index];
    if (index == selected_ && !config_.hub && (uplinks[0].name == before[0].name || can_probe()))
      selected = i;
  }
  const bool has_moved = !config_.hub && !before.empty() && !uplinks.empty() &&
                         before[selected_].name != uplinks[selected].name;
  if (has_moved) entries_[selected_].hold.extend(now);
  for (std::size_t i = 0; i < before.size(); ++i) withdrawn_[before[i].name] = entries_[i].hold;
  entries_ = std::move(next);
  selected_ = selected;
  connected_at_ = now;
  local_endpoints_.set_uplinks(std::move(uplinks), selected);
  if (has_moved) move_to(now, selected, path::Verdict::kFailover);
  return has_moved;
}

// --- evidence

bool UplinkManager::carries(const Session& session) const {
  const auto& route = sessions_.first_hop(session).route;
  return route && !session.wg_client && local_endpoints_.is_beyond_uplink(route->endpoint.address);
}

// Only a response shows that both directions work, and only a hub that more than the site does.
void UplinkManager::handle_frame(Instant now, const Session& session, const wireguard::Route& from,
                                 const wire::Frame& frame) {
  using enum wire::FrameType;
  constexpr std::array kResponses{kPong, kAck, kCheckAck, kHeartbeatAck, kRegistered};
  if (!is_enabled() || !session.is_to_hub() || !std::ranges::count(kResponses, frame.type)) return;
  if (!is_underlay(from.path) || !carries(session) ||
      !local_endpoints_.uplinks()[selected_].source_for(from.endpoint.address))
    return;
  if (frame.type == kPong) {
    if (const auto pong = wire::parse_pong(frame.body)) handle_response(now, pong->ping.timestamp);
  }
  Entry& entry = entries_[selected_];
  entry.monitor.on_received(now);
  entry.ignores_probes = entry.monitor.is_silent();
  connected_at_ = now;
}

void UplinkManager::handle_stun_response(Instant now, ConstBytes datagram) {
  if (!is_enabled() || datagram.size() < stun::kHeaderBytes) return;
  handle_response(now, probe_id(datagram));
}

void UplinkManager::handle_response(Instant now, std::uint64_t id) {
  for (Entry& entry : entries_) {
    const bool is_selected = &entry == &entries_[selected_];
    const bool was_down = entry.monitor.silence(now) > entry.monitor.kTimeout;
    if (was_down && entry.monitor.is_outstanding(id)) {
      entry.monitor.reset_loss();
      if (is_selected) connected_at_ = now;  // the sessions need time to return
    }
    const path::Load load{meter_.offered(), meter_.delivered()};
    if (!entry.monitor.on_response(now, id, is_selected ? load : path::Load{})) continue;
    entry.ignores_probes = false;
    if (!entry.confirmed_at) entry.confirmed_at = now;
  }
}

void UplinkManager::review_sessions(Instant now) {
  std::uint64_t bytes = 0;
  for (const auto& [handle, session] : sessions_.all()) {
    if (!carries(*session)) continue;
    received_at_ = std::max(received_at_, session->last_activity());
    bytes += session->tx_total() + session->rx_total();
    const bool is_up =
        session->is_to_online_hub() || session->rejection() || session->has_direct_path();
    if (is_up && session->last_activity() > selected_at_ + 1s) connected_at_ = now;
  }
  meter_.update(now, {.sent_bytes = bytes, .received_bytes = bytes}, {});
}

bool UplinkManager::is_busy(Instant now) const {
  const auto is_waiting = [&](const auto& hub) {
    return hub.second->is_to_online_hub() && HubClient::is_response_overdue(now, *hub.second);
  };
  return now - idle_.last_use() < 3s || std::ranges::any_of(sessions_.hubs(), is_waiting);
}

bool UplinkManager::is_overdue(Instant now, const Entry& entry, Nanoseconds by) const {
  return entry.monitor.silence(now) >= entry.monitor.rtt().value_or(0ns) * 5 / 4 + by;
}

// --- selection

// Returns true if no session has worked for a whole trial, and `entry` has a hub to probe.
bool UplinkManager::is_cut_off(Instant now, const Entry& entry) const {
  return now - connected_at_ >= kUplinkTrial + idle_.backoff() && entry.monitor.last_probe();
}

// Both probes and sessions give evidence of the selected uplink.
path::Health UplinkManager::selected_health(Instant now) const {
  using enum path::Health;
  const Entry& entry = entries_[selected_];
  if (entry.ignores_probes) return is_cut_off(now, entry) ? kDead : kAlive;
  const Nanoseconds timeout = entry.monitor.rtt() ? kUplinkTimeout : kFirstUplinkTimeout;
  return std::max(entry.monitor.health(now, timeout), is_cut_off(now, entry) ? kDoubtful : kAlive);
}

// A standby is rarely probed, so the evidence that it needs depends on the selected uplink.
path::Health UplinkManager::standby_health(Instant now, std::size_t index) const {
  using enum path::Health;
  const Entry &entry = entries_[index], &current = entries_[selected_];
  const bool has_answered = entry.monitor.rtt().has_value();
  const bool is_held = now < entry.hold.until;
  // Where UDP is blocked, only the sessions can tell whether an uplink works again.
  const path::Health assumed = entry.ignores_probes && !is_held ? kAlive : kDead;
  const path::Health known = has_answered ? entry.monitor.health(now, kUplinkTimeout) : assumed;
  switch (selected_health(now)) {
    case kAlive: return known;
    case kDoubtful: return is_held && index > 0 ? kDead : known;
    case kDead: break;
  }
  // If the hubs have been silent, the selected uplink is about to answer too.
  const Nanoseconds grace = 2 * kUplinkTick + current.monitor.rtt().value_or(0ns);
  if (known != kDead && now - entry.confirmed_at.value_or(now) >= grace) return known;
  // Try an uplink that probes cannot judge, and then go back to the host's own choice.
  const bool hubs_were_down = current.monitor.silence(connected_at_) > 3 * kUplinkTrial;
  const bool may_try = index == 0 || (!is_held && (!has_answered || hubs_were_down));
  return may_try && is_cut_off(now, entry) ? kDoubtful : kDead;
}

path::Option UplinkManager::option(Instant now, std::size_t index) const {
  const Entry& entry = entries_[index];
  path::Option out{entry.monitor.estimate(now), static_cast<int>(index), now < entry.hold.until};
  out.health = index == selected_ ? selected_health(now) : standby_health(now, index);
  out.is_settling = index != selected_ && !entry.hold.is_forgotten(now) &&
                    now - entry.contender_since.value_or(now) < kUplinkTrial;
  return out;
}

void UplinkManager::move_to(Instant now, std::size_t index, path::Verdict verdict) {
  selected_ = index;
  selected_at_ = connected_at_ = now;
  entries_[index].monitor.forget_load();
  for (Entry& entry : entries_) entry.confirmed_at.reset();
  explanation_.record(verdict);
  local_endpoints_.set_uplinks(local_endpoints_.uplinks(), index);
  out_.notice(Notice::Level::kInfo, "",
              "using uplink " + local_endpoints_.uplinks()[index].name + ": " +
                  std::string(path::verdict_text(verdict)));
}

std::optional<Instant> UplinkManager::next_timeout() const {
  if (!is_enabled()) return std::nullopt;
  const auto is_urgent = [&](const Entry& entry) {
    return entry.contender_since ||
           entry.monitor.awaiting_reply_since() > ticked_at_ - kUplinkTrial;
  };
  const bool is_fast = is_busy(ticked_at_) || std::ranges::any_of(entries_, is_urgent);
  return ticked_at_ + (is_fast ? kUplinkTick : kIdleUplinkTick);
}

bool UplinkManager::handle_timeout(Instant now) {
  if (!is_enabled() || next_timeout() > now) return false;
  ticked_at_ = now;
  review_sessions(now);
  Entry& current = entries_[selected_];
  std::vector<path::Option> options;
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    if (entries_[i].confirmed_at < current.monitor.awaiting_reply_since().value_or(now))
      entries_[i].confirmed_at.reset();
    options.push_back(option(now, i));
  }
  const auto [index, verdict] = path::select_path(options, selected_, kUplinkPolicy);
  if (path::is_move(verdict)) {
    // The host's own choice is not penalized for an outage that began before it was selected.
    const bool is_at_fault = selected_ > 0 ||
                             explanation_.last_change != path::Verdict::kFailover ||
                             current.monitor.last_received() > selected_at_;
    if (is_at_fault && verdict != path::Verdict::kPreferredUp) current.hold.extend(now);
    move_to(now, index, verdict);
    return true;
  }
  explanation_.record(verdict);
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    Entry& entry = entries_[i];
    const bool contends =
        (i < index || is_busy(now)) &&
        path::judge(options[i], options[index], kUplinkPolicy) == path::Verdict::kMeasuring;
    entry.contender_since = contends ? earlier(entry.contender_since, now) : std::nullopt;
    const bool is_due = entry.monitor.last_probe() <= now - probe_interval(now, i);
    const bool carries_data = i == index && is_busy(now);
    const bool pads =
        (is_due || carries_data) && entry.monitor.unanswered() == 0 &&
        entry.monitor.next_data_probe().value_or(carries_data ? padded_at_ + 2s : now + 1s) <= now;
    if (pads) {
      padded_at_ = now;
      probe(now, i, path::kMtuMinBytes);
    }
    if (is_due && (!pads || i != index)) probe(now, i, 0);  // two PINGs would share a packet
  }
  return false;
}

// --- probes

Nanoseconds UplinkManager::probe_interval(Instant now, std::size_t index) {
  Entry& entry = entries_[index];
  const Entry& current = entries_[selected_];
  const auto last_probe = entry.monitor.last_probe();
  // Silence on the selected uplink calls for a probe on the others, and their answers for one on
  // it.
  const auto has_answered = [&](const Entry& other) { return other.confirmed_at > last_probe; };
  if (is_overdue(now, current, 2 * kUplinkTick) && !current.ignores_probes &&
      (index == selected_ ? std::ranges::any_of(entries_, has_answered)
                          : last_probe < current.monitor.awaiting_reply_since() &&
                                (current.monitor.silence(now) >= kUplinkTimeout ||
                                 kEarlyProbes.try_consume(now, entry.bursts_full_at))))
    return 0ns;
  if (is_overdue(now, entry, kUplinkTick) || entry.ignores_probes) {
    const int doublings = std::clamp((entry.monitor.unanswered() - 8) / 3, 0, 10);
    return std::min(kUplinkTick * (1 << doublings),
                    kStandbyProbeInterval / (index > selected_ ? 1 : 3));
  }
  // A transfer falls silent whichever direction fails.
  const bool has_paused = received_at_ > last_probe && received_at_ <= now - kUplinkTick &&
                          meter_.offered() > path::PathMonitor::kLightLoad;
  if (index == selected_ && is_busy(now)) return has_paused ? kUplinkTick : kBusyProbeInterval;
  if (entry.contender_since && now >= entry.burst_until &&
      (index < selected_ || kProbeBursts.try_consume(now, entry.bursts_full_at)))
    entry.burst_until = now + kUplinkTrial + 1s;
  return now < entry.burst_until ? kBusyProbeInterval : kStandbyProbeInterval;
}

std::optional<Endpoint> UplinkManager::target(std::size_t index, const Session& hub) const {
  std::vector<Endpoint> endpoints = HubClient::endpoints_of(hub);
  if (hub.uses_path(kSocket)) endpoints.insert(endpoints.begin(), hub.route->endpoint);
  for (const Endpoint& at : endpoints) {
    if (carries(hub) && local_endpoints_.uplinks()[index].source_for(at.address) &&
        local_endpoints_.is_beyond_uplink(at.address) && !hub_client_.is_unvalidated(at))
      return at;
  }
  return std::nullopt;
}

bool UplinkManager::can_probe() const {
  return std::ranges::any_of(sessions_.hubs(), [&](const auto& hub) {
    return hub.second->is_to_online_hub() && hub.second->uses_path(kSocket) && carries(*hub.second);
  });
}

void UplinkManager::probe(Instant now, std::size_t index, std::size_t padded_bytes) {
  path::PathMonitor& monitor = entries_[index].monitor;
  std::array<std::byte, path::kMtuMinBytes - 48> buffer;  // less the IPv6 and UDP headers
  const Bytes request = Bytes(buffer).first(padded_bytes > 0 ? buffer.size() : stun::kRequestBytes);
  stun::write_request(
      {.transaction = stun::make_transaction(rng_.array<12>()), .size = request.size()}, request);
  const wire::Ping ping{.id = kLivenessProbeId,
                        .timestamp = probe_id(request),
                        .padding = request.subspan(stun::kRequestBytes)};
  std::vector<Endpoint> targets;
  std::size_t pings = 0;
  for (const auto& [handle, hub] : sessions_.hubs()) {
    const auto at = target(index, *hub);
    if (!at) continue;
    targets.insert(hub->is_to_online_hub() ? targets.begin() : targets.end(), *at);
    if (index == selected_ && pings < kProbedHubs && hub->is_to_online_hub() &&
        hub->route == wireguard::Route{kSocket, *at} && hub->last_activity() > now - 1s) {
      ++pings;
      sessions_.push_frame(*hub, ping);
    }
  }
  for (const Endpoint& at : hub_client_.unidentified_endpoints()) {
    if (local_endpoints_.is_beyond_uplink(at.address) &&
        local_endpoints_.uplinks()[index].source_for(at.address))
      targets.push_back(at);
  }
  if (targets.empty()) return;
  std::rotate(targets.begin(), targets.begin() + monitor.unanswered() % std::ssize(targets),
              targets.end());
  // A hub limits STUN per subnet, but it answers nothing else after a restart.
  targets.resize(pings > 0 && monitor.unanswered() == 0 ? 0
                                                        : std::min(targets.size(), kProbedHubs));
  monitor.on_probe_sent(now, ping.timestamp, padded_bytes);
  if (padded_bytes == 0) monitor.expect_reply(now);
  for (const Endpoint& to : targets)
    out_.send({kSocket, to, *local_endpoints_.uplinks()[index].source_for(to.address)}, request);
}

std::vector<path::UplinkStatus> UplinkManager::status(Instant now) const {
  std::vector<path::UplinkStatus> out;
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    const path::PathMonitor& monitor = entries_[i].monitor;
    path::UplinkStatus& status = out.emplace_back();
    status = {local_endpoints_.uplinks()[i], i == selected_, {}, monitor.rtt(), monitor.loss(now)};
    if (!is_enabled() || (!monitor.last_received() && monitor.silence(now) < monitor.kTimeout))
      continue;
    status.is_alive =
        (i == selected_ ? selected_health(now) : monitor.health(now, kUplinkTimeout)) ==
        path::Health::kAlive;
    if (!*status.is_alive) {
      status.rtt.reset();
      status.reason =
          monitor.drops_data() ? "large packets are dropped" : "no hub responds over UDP";
      continue;
    }
    const auto verdict = i == selected_
                             ? explanation_.verdict
                             : path::judge(option(now, i), option(now, selected_), kUplinkPolicy);
    if (i == selected_ || verdict != path::Verdict::kBest)
      status.reason = path::verdict_text(verdict);
  }
  return out;
}

}  // namespace ginnel::node
