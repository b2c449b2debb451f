// PathAgent: path selection and diagnostics.
#include <algorithm>

#include "proto/path/agent.h"

namespace ginnel::path {
namespace {

// The margin prevents flapping between equal paths under +-20% RTT jitter.
constexpr Policy kDefaultPathPolicy{.within_rank = {0.7, 2ms}, .needs_samples = false};
// IPv6 wins when the difference is small.
constexpr Nanoseconds kIpv6Bonus = 2ms;
// A backup path that received within this window can be selected without another probe.
constexpr Nanoseconds kFreshWindow = 15s;
// A path that received within this window takes priority, because a roaming peer's stale paths may
// have lower RTTs.
constexpr Nanoseconds kActiveWindow = 300ms;

// A peer relay is the default only if no hub responds.
enum Rank { kLanRank, kDirectRank, kQuietLanRank, kQuietDirectRank, kHubRank, kPeerRelayRank };

bool drops_data(const CandidatePair& at) { return at.is_validated() && at.monitor.drops_data(); }

// On a congested link, sessions move back and forth. A search for each move would keep it
// congested.
void refresh_mtu(Instant now, MtuSearch& mtu) {
  if (mtu.is_settled()) return mtu.expire(now);
  mtu.start(now);
}

}  // namespace

std::string_view attempt_result_name(AttemptResult result) {
  switch (result) {
    case AttemptResult::kSelected: return "selected";
    case AttemptResult::kValidated: return "proven";
    case AttemptResult::kProbing: return "probing";
    case AttemptResult::kNoResponse: return "no answer";
    case AttemptResult::kDied: return "died";
    case AttemptResult::kWaiting: break;
  }
  return "waiting";
}

Option& PathAgent::Options::add(const SelectedPath& route, const Option& option) {
  routes.push_back(route);
  return options.emplace_back(option);
}

std::size_t PathAgent::Options::index_of(const std::optional<SelectedPath>& route) const {
  const auto found = std::ranges::find_if(routes, [&](const SelectedPath& at) {
    return route && at.path == route->path &&
           (at.path != kSocket || at.endpoint == route->endpoint);
  });
  return static_cast<std::size_t>(found - routes.begin());
}

PathAgent::Options PathAgent::relay_options(Instant now) const {
  Options out;
  for (const RelayPath& relay : relays_)
    out.add(relay.route(), {relay.estimate(now), relay.relay.is_hub ? kHubRank : kPeerRelayRank});
  return out;
}

const RelayPath* PathAgent::best_relay() const {
  if (relays_.empty()) return nullptr;
  const Options all = relay_options(now_);
  return &relays_[select_path(all.options, all.index_of(selected_), kDefaultPathPolicy).index];
}

// With no alternative, an unvalidated path is kept until it fails. A hub's heartbeats must go
// somewhere, so for those a dead path will do.
std::optional<SelectedPath> PathAgent::last_resort() const {
  const CandidatePair* const current = selected_pair();
  if (current && current->state() == PairState::kProbing) return selected_;
  if (!config_.is_to_hub) return std::nullopt;
  if (current) return selected_;
  const auto dead = std::ranges::find(pairs_, PairState::kDead, &CandidatePair::state);
  if (dead == pairs_.end()) return std::nullopt;
  return SelectedPath{kSocket, dead->remote(), dead->path_kind()};
}

void PathAgent::reselect(Instant now) {
  selected_at_ = now;
  const CandidatePair* const current = selected_pair();
  Options all = relay_options(now);
  for (const CandidatePair& pair : pairs_) {
    if (!pair.is_validated()) continue;
    const Nanoseconds age = &pair == current ? 0ns : now - *pair.last_received();
    if (age > kFreshWindow) continue;
    Option& option =
        all.add({kSocket, pair.remote(), pair.path_kind()}, {pair.monitor.estimate(now)});
    // If the current path were left here, the peer would not be told. Its timeout therefore takes
    // effect only in handle_timeout(), which also nominates the relay.
    if (&pair == current && !pair.monitor.drops_data()) option.health = Health::kAlive;
    option.rank = pair.path_kind() == PathKind::kLan ? kLanRank : kDirectRank;
    if (age > kActiveWindow) option.rank += kQuietLanRank;
    option.is_settling = now - switched_at_ < kDwellTime;
    if (!option.quality || !pair.remote().address.is_v4()) continue;
    option.quality->rtt += kIpv6Bonus;
    option.quality->high_rtt += kIpv6Bonus;
  }
  if (all.options.empty()) return select(now, last_resort(), Verdict::kFailover);
  const Choice choice = select_path(all.options, all.index_of(selected_), kDefaultPathPolicy);
  select(now, all.routes[choice.index], choice.verdict);
}

void PathAgent::select(Instant now, const std::optional<SelectedPath>& next, Verdict verdict) {
  if (std::exchange(selected_, next) != next && has_direct_path()) {
    switched_at_ = now;
    if (!timers_.is_set(Timer::kIdle)) timers_.set(Timer::kIdle, now + config_.idle_after);
    if (selected_pair()->is_validated()) refresh_mtu(now, selected_pair()->mtu);
    // A detour that was chosen while there was no direct path has only beaten other relays, so it
    // yields to the new path.
    if (config_.is_leader && !is_avoiding_direct_) detour_.reset();
  }
  update_active(now, verdict);
}

void PathAgent::update_active(Instant now, Verdict verdict) {
  // Only heartbeats keep the NAT mapping toward an idle hub open, and they follow the session. An
  // idle session must therefore return to the direct path.
  if (detour_ && config_.is_to_hub && now >= measure_until_) {
    detour_.reset();
    verdict = Verdict::kPreferredUp;
  }
  const RelayPath* const relay = detour_ ? find_relay(*detour_) : nullptr;
  const bool works = relay && relay->relay.carries_traffic() &&
                     relay->monitor.health(now) == Health::kAlive &&
                     !(config_.is_leader && relay->monitor.is_silent());
  if (detour_ && (!works || is_pinned())) {
    // A relay that fails under traffic is held down. One that disappears after the traffic has
    // ended, such as a peer relay whose slot has expired, is not at fault.
    if (!works && now < measure_until_) surveys_[*detour_].hold.extend(now);
    verdict = works                           ? Verdict::kPinned
              : relay || now < measure_until_ ? Verdict::kFailover
                                              : Verdict::kPreferredUp;
    detour_.reset();
    detour_changed_at_ = now;
  }
  const std::optional<SelectedPath> next = detour_ ? relay->route() : selected_;
  if (const auto previous = std::exchange(active_, next); previous != next) {
    if (previous && verdict >= Verdict::kPinned) explanation_ = {.last_change = verdict};
    unsaturated_at_ = now;
    observations_ = {};
    if (next) observations_.min_rtt = active_path()->monitor.rtt();
    if (next) active_path()->monitor.forget_load();
    if (next && next->path != kSocket) refresh_mtu(now, active_path()->mtu);
    has_moved_ = true;
  }
  refresh_reason();
}

void PathAgent::refresh_reason() {
  const Reason reason = compute_reason();
  has_status_changed_ |= std::exchange(reason_, reason) != reason;
}

Reason PathAgent::compute_reason() const {
  if (selected_pair() && selected_pair()->state() == PairState::kDead) return Reason::kPathDied;
  if (has_direct_path()) return is_avoiding_direct() ? Reason::kRelayBetter : Reason::kOk;
  if (!selected_) return Reason::kNoPath;
  if (std::ranges::any_of(pairs_, drops_data)) return Reason::kDropsData;
  if (std::ranges::any_of(pairs_, &CandidatePair::has_died)) return Reason::kPathDied;
  // While retrying, the last failure is more informative than kProbing.
  if (failures_ > 0) return failure_;
  return round_.running ? Reason::kProbing : Reason::kIdle;
}

Reason PathAgent::diagnose_failure() const {
  if (udp_blocked_) return Reason::kUdpBlocked;
  if (config_.is_to_hub) return Reason::kNoResponse;
  if (!config_.punch) return Reason::kPunchDisabled;
  if (is_peer_punch_disabled_) return Reason::kPeerNoPunch;
  if (round_.call_sent && !round_.peer_ready) return Reason::kPeerSilent;
  const bool local = stun::is_symmetric(local_nat_.mapping);
  const bool remote = stun::is_symmetric(remote_nat_.mapping);
  if (local && remote) return Reason::kSymmetricBoth;
  if (local || remote) return Reason::kSymmetricNat;
  if (pairs_.empty()) return Reason::kNoCandidates;
  return round_.budget_exhausted ? Reason::kBudget : Reason::kNoResponse;
}

Attempt PathAgent::describe_attempt(const CandidatePair& pair) const {
  Attempt out{.path = kSocket,
              .remote = pair.remote(),
              .kind = pair.path_kind(),
              .rtt = pair.monitor.rtt(),
              .at = pair.since()};
  for (const Candidate& local : filter_.local_candidates()) {
    const bool v4 = local.endpoint.address.is_v4();
    if (v4 != pair.remote().address.is_v4()) continue;
    const bool on_lan = pair.path_kind() == PathKind::kLan;
    // Of several interfaces, a LAN path uses the one whose address is closest to the peer's.
    const auto closeness = [&](const Endpoint& at) {
      const ConstBytes remote = pair.remote().address.wire();
      return std::ranges::mismatch(remote, at.address.wire()).in1 - remote.begin();
    };
    if (on_lan && out.local.port != 0 && closeness(local.endpoint) < closeness(out.local)) continue;
    if (out.local.port == 0 || (local.kind == CandidateKind::kHost) == on_lan)
      out.local = local.endpoint;
  }
  switch (pair.state()) {
    case PairState::kValidated:
      out.result = &pair == active_path() ? AttemptResult::kSelected : AttemptResult::kValidated;
      out.reason = drops_data(pair) ? Reason::kDropsData : Reason::kOk;
      break;
    case PairState::kProbing: out.result = AttemptResult::kProbing; break;
    case PairState::kWaiting:
      out.result = AttemptResult::kWaiting;
      out.reason = round_.running ? Reason::kProbing : Reason::kIdle;
      out.reason = punch_failure().value_or(out.reason);
      break;
    case PairState::kFailed:
      out.result = pair.has_died() ? AttemptResult::kDied : AttemptResult::kNoResponse;
      out.reason = pair.has_died() ? Reason::kPathDied : failure_;
      break;
    case PairState::kDead:
      out.result = AttemptResult::kDied;
      out.reason = Reason::kPathDied;
      break;
  }
  return out;
}

Attempt PathAgent::describe_attempt(const RelayPath& relay) const {
  const bool selected = &relay == active_path();
  Attempt out{.path = relay.relay.path,
              .remote = relay.relay.endpoint,
              .kind = relay.route().kind,
              .reason = Reason::kOk,
              .rtt = relay.monitor.rtt(),
              .at = now_};
  out.result = selected              ? AttemptResult::kSelected
               : relay.monitor.rtt() ? AttemptResult::kValidated
                                     : AttemptResult::kWaiting;
  if (!relay.relay.carries_traffic()) out.reason = Reason::kRelayOff;
  if (relay.monitor.health(now_) != Health::kAlive) {
    out.result = AttemptResult::kNoResponse;
    out.reason = relay.monitor.drops_data() ? Reason::kDropsData : Reason::kNoResponse;
  }
  return out;
}

// Ordered by preference: LAN, direct, punched, relayed.
std::vector<Attempt> PathAgent::attempts() const {
  std::vector<Attempt> out;
  for (const CandidatePair& pair : pairs_) out.push_back(describe_attempt(pair));
  std::ranges::stable_sort(out, {}, &Attempt::kind);
  for (const RelayPath& relay : relays_) out.push_back(describe_attempt(relay));
  return out;
}

}  // namespace ginnel::path
