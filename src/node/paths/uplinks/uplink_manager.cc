#include "node/paths/uplinks/uplink_manager.h"

#include "base/reader.h"
#include "base/token_bucket.h"
#include "node/core/ping_ids.h"

namespace ginnel::node {
namespace {

// The host prefers its first uplink for a reason, so a standby must be much better.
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
constexpr Nanoseconds kMeteredProbeInterval = 90s;  // within the monitor's window for loss
// Added to the RTT of a metered backup, so that it does not replace an uplink that is merely slow.
// Twice as much would keep the traffic on an uplink that loses 40% of the packets each way.
constexpr Nanoseconds kMeteredCost = 250ms;
// An uplink that fails sooner after it is selected has not been worth the pause.
constexpr Nanoseconds kUsefulUptime = 2s;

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
  if (has_moved) hold_down_selected(now, uplinks[selected], /*is_outage=*/true);
  for (std::size_t i = 0; i < before.size(); ++i) withdrawn_[before[i].name] = entries_[i].hold;
  entries_ = std::move(next);
  selected_ = selected;
  connected_at_ = now;
  local_endpoints_.set_uplinks(std::move(uplinks), selected);
  if (has_moved) move_to(now, selected, path::Verdict::kFailover);
  return has_moved;
}

// --- metering

bool UplinkManager::is_metered(std::size_t index) const {
  return config_.metered || local_endpoints_.uplinks()[index].is_metered;
}

// Returns true if the uplink is metered, and the host prefers one that is not.
bool UplinkManager::is_metered_backup(std::size_t index) const {
  for (std::size_t i = 0; i < index; ++i) {
    if (!is_metered(i)) return is_metered(index);
  }
  return false;
}

// A hold-down saves the pause of the next failure, but on a metered uplink it is paid for in bytes.
// The traffic therefore returns as soon as an outage is over. Probes do not show the end of other
// faults, such as loss or a failure as soon as traffic arrives, so those are still held down.
void UplinkManager::hold_down_selected(Instant now, const path::Uplink& next, bool is_outage) {
  Entry& entry = entries_[selected_];
  const bool was_useful = now - entry.monitor.silence(now) - selected_at_ >= kUsefulUptime;
  if (is_outage && was_useful && next.is_metered && !is_metered(selected_)) {
    entry.hold = {};
  } else {
    entry.hold.extend(now);
  }
}

// --- evidence

bool UplinkManager::carries(const Session& session) const {
  const auto& route = sessions_.first_hop(session).default_route();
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
    if (const auto pong = wire::parse<wire::Pong>(frame.body))
      handle_response(now, pong->ping.timestamp);
  }
  Entry& entry = entries_[selected_];
  entry.monitor.on_received(now);
  // A hub has responded through this uplink. If the probes still go unanswered, then it blocks
  // them, and their loss must not count as an outage.
  entry.ignores_probes = entry.monitor.is_silent();
  connected_at_ = now;
}

void UplinkManager::handle_stun_response(Instant now, const Endpoint& from, ConstBytes datagram) {
  if (!is_enabled() || datagram.size() < stun::kHeaderBytes) return;
  for (Entry& entry : entries_) {
    if (entry.monitor.is_outstanding(probe_id(datagram))) entry.responder = from;
  }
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
    return hub.second->is_to_online_hub() && hub.second->is_heartbeat_overdue(now);
  };
  return now - idle_.last_use() < 3s || std::ranges::any_of(sessions_.hubs(), is_waiting);
}

bool UplinkManager::is_overdue(Instant now, const Entry& entry, Nanoseconds by) const {
  return entry.monitor.silence(now) >= entry.monitor.rtt().value_or(0ns) * 5 / 4 + by;
}

// --- selection

UplinkManager::State UplinkManager::state(Instant now) const {
  const Entry& current = entries_[selected_];
  // A slow host may need longer to connect, so a standby that has failed a trial gets more time.
  const bool is_retry = selected_ > 0 && !current.hold.is_forgotten(now);
  const Nanoseconds trial = is_retry ? 4 * kUplinkTrial : kUplinkTrial;
  const bool is_cut_off = now - connected_at_ >= trial + idle_.backoff();
  // Only the sessions show whether an uplink works if it blocks UDP or has no hub to probe.
  if (current.ignores_probes || !current.monitor.last_probe())
    return is_cut_off ? State::kOffline : State::kConnected;
  switch (option(now, selected_).health) {
    case path::Health::kAlive: return is_cut_off ? State::kImpaired : State::kConnected;
    case path::Health::kDoubtful: return State::kImpaired;
    case path::Health::kDead: break;
  }
  return is_cut_off ? State::kOffline : State::kSilent;
}

// A standby is rarely probed, so the evidence that it needs depends on the state.
bool UplinkManager::is_eligible(Instant now, State state, std::size_t index) const {
  const Entry &entry = entries_[index], &current = entries_[selected_];
  const path::Option standby = option(now, index);
  const bool has_answered = entry.monitor.rtt().has_value();
  const bool may_work = has_answered ? standby.health != path::Health::kDead
                                     : entry.ignores_probes && !standby.is_held;
  // When a hub returns from an outage, a faster standby hears from it first. The selected uplink
  // gets a little more than its RTT to answer too, before the standby counts as the only one that
  // works.
  const Nanoseconds grace = 2 * kUplinkTick + current.monitor.rtt().value_or(0ns);
  const bool is_confirmed = may_work && now - entry.confirmed_at.value_or(now) >= grace;
  switch (state) {
    case State::kConnected: return may_work;
    case State::kImpaired:
      if (standby.is_held && index > 0) return false;
      return may_work && standby.health == path::Health::kAlive;
    case State::kSilent: return is_confirmed;
    case State::kOffline: break;
  }
  // Try each uplink that probes cannot judge, and then go back to the host's own choice.
  if (is_confirmed) return true;
  if (!entry.monitor.last_probe()) return false;
  if (index == 0) return true;
  if (standby.is_held) return false;
  if (!has_answered || !current.monitor.last_probe()) return true;
  return current.monitor.silence(connected_at_) > 3 * kUplinkTrial;  // the hubs were down before
}

// The selected uplink competes only while it is connected.
path::Choice UplinkManager::choose(Instant now) const {
  const State current = state(now);
  std::vector<std::size_t> indices;
  if (current == State::kConnected) indices.push_back(selected_);
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    if (i != selected_ && is_eligible(now, current, i)) indices.push_back(i);
  }
  if (indices.empty()) return {selected_};
  std::vector<path::Option> options;
  for (const std::size_t i : indices) options.push_back(option(now, i));
  const auto [index, verdict] =
      path::select_path(options, current == State::kConnected ? 0 : options.size(), kUplinkPolicy);
  const bool is_preferred_down = std::ranges::count(indices, 0u) == 0;
  return {indices[index],
          is_preferred_down ? std::max(verdict, path::Verdict::kPreferredDown) : verdict};
}

path::Verdict UplinkManager::judge(Instant now, std::size_t index) const {
  if (!is_eligible(now, state(now), index)) return path::Verdict::kBest;
  return path::judge(option(now, index), option(now, selected_), kUplinkPolicy);
}

path::Option UplinkManager::option(Instant now, std::size_t index) const {
  const Entry& entry = entries_[index];
  const bool has_answered = entry.monitor.rtt().has_value();
  const Nanoseconds timeout = has_answered ? kUplinkTimeout : kFirstUplinkTimeout;
  // Probes say nothing about an uplink that carries, or has only ever carried, TCP.
  const bool is_measured = !entry.ignores_probes || (has_answered && index != selected_);
  path::Option out{is_measured ? entry.monitor.estimate(now, timeout) : path::Estimate{},
                   static_cast<int>(index), now < entry.hold.until};
  out.is_settling = index != selected_ && !entry.hold.is_forgotten(now) &&
                    now - entry.contender_since.value_or(now) < kUplinkTrial;
  if (out.quality && is_metered_backup(index)) {
    out.quality->rtt += kMeteredCost;
    out.quality->high_rtt += kMeteredCost;
  }
  return out;
}

void UplinkManager::move_to(Instant now, std::size_t index, path::Verdict verdict) {
  selected_ = index;
  selected_at_ = connected_at_ = now;
  entries_[index].monitor.forget_load();
  for (Entry& entry : entries_) entry.confirmed_at.reset();
  explanation_.record(verdict);
  local_endpoints_.set_uplinks(local_endpoints_.uplinks(), index);
  out_.notice(Notice::Level::kInfo, {},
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
  for (Entry& entry : entries_) {
    // Only an answer that arrived during the current silence shows that the hubs are not its cause.
    if (entry.confirmed_at < current.monitor.awaiting_reply_since().value_or(now))
      entry.confirmed_at.reset();
  }
  const auto [index, verdict] = choose(now);
  if (path::is_move(verdict)) {
    // The host's own choice is not penalized for an outage that began before it was selected.
    const bool is_at_fault = selected_ > 0 ||
                             explanation_.last_change != path::Verdict::kFailover ||
                             current.monitor.last_received() > selected_at_;
    if (is_at_fault && verdict != path::Verdict::kPreferredUp)
      hold_down_selected(now, local_endpoints_.uplinks()[index],
                         option(now, selected_).health == path::Health::kDead);
    move_to(now, index, verdict);
    return true;
  }
  explanation_.record(verdict);
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    Entry& entry = entries_[i];
    const bool contends = (i < index || is_busy(now)) && judge(now, i) == path::Verdict::kMeasuring;
    entry.contender_since = contends ? earlier(entry.contender_since, now) : std::nullopt;
    const bool is_due = entry.monitor.last_probe() <= now - probe_interval(now, i);
    const bool carries_data = i == index && is_busy(now);
    // An uplink may pass small probes and drop data. The one that carries data therefore gets a
    // padded probe every 2 s, which is repeated if it is lost.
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
  const bool saves_data = index > selected_ && is_metered(index) && state(now) == State::kConnected;
  const Nanoseconds longest = saves_data ? kMeteredProbeInterval : kStandbyProbeInterval;
  // Silence on the selected uplink calls for a probe on the others, and their answers for one on
  // it.
  const auto has_answered = [&](const Entry& other) { return other.confirmed_at > last_probe; };
  if (is_overdue(now, current, 2 * kUplinkTick) && !current.ignores_probes &&
      (index == selected_ ? std::ranges::any_of(entries_, has_answered)
                          : last_probe < current.monitor.awaiting_reply_since() &&
                                (current.monitor.silence(now) >= kUplinkTimeout ||
                                 kEarlyProbes.try_consume(now, entry.bursts_full_at))))
    return 0ns;
  // An overdue uplink is probed quickly at first, and then with exponential backoff. One that is
  // preferred to the selected uplink is checked more often, since the traffic should return to it.
  if (is_overdue(now, entry, kUplinkTick) || entry.ignores_probes) {
    const int doublings = std::clamp((entry.monitor.unanswered() - 8) / 3, 0, 11);
    return std::min(kUplinkTick * (1 << doublings), longest / (index > selected_ ? 1 : 3));
  }
  // A transfer falls silent whichever direction fails.
  const bool has_paused = received_at_ > last_probe && received_at_ <= now - kUplinkTick &&
                          meter_.offered() > path::PathMonitor::kLightLoad;
  if (index == selected_ && is_busy(now)) return has_paused ? kUplinkTick : kBusyProbeInterval;
  if (entry.contender_since && now >= entry.burst_until &&
      (index < selected_ || kProbeBursts.try_consume(now, entry.bursts_full_at)))
    entry.burst_until = now + kUplinkTrial + 1s;
  return now < entry.burst_until ? kBusyProbeInterval : longest;
}

// Returns the hub's endpoints that the uplink may reach, the most promising first.
std::vector<Endpoint> UplinkManager::targets_of(std::size_t index, const Session& hub) const {
  if (!carries(hub)) return {};
  std::vector<Endpoint> out = HubClient::endpoints_of(hub);
  const auto prefer = [&](const Endpoint& at) {
    std::erase(out, at);
    out.insert(out.begin(), at);
  };
  if (hub.udp_endpoint()) prefer(*hub.udp_endpoint());
  if (std::ranges::count(out, entries_[index].responder) > 0) prefer(entries_[index].responder);
  std::erase_if(out, [&](const Endpoint& at) {
    const bool is_validated = at == entries_[index].responder || !hub_client_.is_unvalidated(at);
    return !is_validated || !can_reach(index, at);
  });
  return out;
}

// A node that starts with a dead uplink cannot resolve its hubs' names, and has only the addresses
// in their records. A hub could list a victim's address there, so a standby probes them only while
// no hub is online, and at most once per trial.
std::vector<Endpoint> UplinkManager::unvalidated_targets(Instant now, std::size_t index) const {
  if (index == selected_ || hub_client_.has_online_hub()) return {};
  if (entries_[index].monitor.last_probe() > now - kUplinkTrial) return {};
  std::vector<Endpoint> out;
  for (const auto& [handle, hub] : sessions_.hubs()) {
    for (const Endpoint& at : HubClient::endpoints_of(*hub)) {
      if (hub_client_.is_unvalidated(at) && can_reach(index, at)) out.push_back(at);
    }
  }
  return out;
}

bool UplinkManager::can_reach(std::size_t index, const Endpoint& at) const {
  return local_endpoints_.is_beyond_uplink(at.address) &&
         local_endpoints_.uplinks()[index].source_for(at.address);
}

std::optional<Endpoint> UplinkManager::endpoint_of(const Session& hub) const {
  const std::vector<Endpoint> targets = targets_of(selected_, hub);
  return targets.empty() ? std::nullopt : std::optional(targets.front());
}

std::vector<UplinkManager::Standby> UplinkManager::standbys(Instant now, const Session& hub) const {
  std::vector<Standby> out;
  for (const bool is_dead : {false, true}) {
    for (std::size_t i = 0; i < entries_.size(); ++i) {
      if (i == selected_ || (option(now, i).health == path::Health::kDead) != is_dead) continue;
      const std::vector<Endpoint> targets = targets_of(i, hub);
      if (targets.empty()) continue;
      const path::Uplink& uplink = local_endpoints_.uplinks()[i];
      out.push_back({uplink.name, *uplink.source_for(targets[0].address), targets[0]});
    }
  }
  return out;
}

bool UplinkManager::can_probe() const {
  return std::ranges::any_of(sessions_.hubs(), [&](const auto& hub) {
    return hub.second->is_to_online_hub() && hub.second->udp_endpoint() && carries(*hub.second);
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
    const std::vector<Endpoint> all = targets_of(index, *hub);
    if (all.empty()) continue;
    targets.insert(hub->is_to_online_hub() ? targets.begin() : targets.end(), all.front());
    // This uplink may reach the hub only at another address.
    if (all.size() > 1 && monitor.unanswered() > 0)
      targets.push_back(all[1 + rng_.index(all.size() - 1)]);
    if (index == selected_ && pings < kProbedHubs && hub->is_to_online_hub() &&
        hub->uses_path(kSocket) && std::ranges::count(all, hub->route->endpoint) > 0 &&
        hub->last_activity() > now - 1s) {
      ++pings;
      sessions_.push_frame(*hub, ping);
    }
  }
  for (const Endpoint& at : hub_client_.unidentified_endpoints()) {
    if (can_reach(index, at)) targets.push_back(at);
  }
  if (targets.empty()) targets = unvalidated_targets(now, index);
  if (targets.empty()) return;
  std::rotate(targets.begin(), targets.begin() + monitor.unanswered() % std::ssize(targets),
              targets.end());
  // A hub limits STUN per subnet, so PINGs suffice while they are answered. After a restart,
  // however, it has lost the session and answers only STUN.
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
    status.uplink.is_metered = is_metered(i);
    if (!is_enabled() || (!monitor.last_received() && monitor.silence(now) < monitor.kTimeout))
      continue;
    status.is_alive = i == selected_ ? state(now) == State::kConnected
                                     : monitor.health(now, kUplinkTimeout) == path::Health::kAlive;
    if (!*status.is_alive) {
      status.rtt.reset();
      status.reason =
          monitor.drops_data() ? "large packets are dropped" : "no hub responds over UDP";
      continue;
    }
    const auto verdict = i == selected_ ? explanation_.verdict : judge(now, i);
    if (i == selected_ || verdict != path::Verdict::kBest)
      status.reason = path::verdict_text(verdict);
  }
  return out;
}

}  // namespace ginnel::node
