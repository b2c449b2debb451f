#include "node/paths/address_observers.h"

#include <set>

#include "base/token_bucket.h"

namespace ginnel::node {
namespace {

// Each observer adds one candidate, so one that lies displaces no other.
constexpr std::size_t kObserversMax = 3;
// A new candidate restarts hole punching, so an observer can change its report only this often.
constexpr Nanoseconds kObservationLifetime = 30s;
constexpr Nanoseconds kObserverTick = 1s;
constexpr Nanoseconds kObserverDemandWindow = 10s;
constexpr std::size_t kRecruitsPerTick = 4;
constexpr TokenBucket kRecruitLimit{32, 10s};

// Returns the address that a peer without a forwarded port claims. Only a hint, so it is not
// verified.
std::optional<Address> reflexive_address_of(const Peer* peer) {
  if (!peer || peer->hubs.empty()) return std::nullopt;
  const auto info = wire::parse_network_info(peer->hubs.begin()->second.network_info);
  if (!info || info->candidates.empty()) return std::nullopt;
  const auto& [kind, endpoint] = info->candidates.front();
  if (kind != wire::CandidateKind::kServerReflexive) return std::nullopt;
  return endpoint.address;
}

}  // namespace

void AddressObservers::review(Instant now, const Session& session) {
  if (!config_.punch || session.has_direct_path() || !PathManager::wants_relays(now, session))
    return;
  if (session.is_to_hub()) return;
  if (!session.path.agent->punch_failure() || !local_endpoints_.needs_observers()) return;
  needed_until_ = now + kObserverDemandWindow;
  if (!next_tick_) next_tick_ = now;
}

void AddressObservers::handle_timeout(Instant now) {
  if (!next_tick_ || now < *next_tick_) return;
  next_tick_ = now + kObserverTick;
  std::erase_if(observations_, [&](const auto& entry) { return entry.second.expires_at <= now; });
  if (now < needed_until_) {
    collect(now);
    if (observations_.size() < kObserversMax) recruit(now);
  } else if (observations_.empty()) {
    next_tick_.reset();
  }
  std::vector<Endpoint> endpoints;
  for (const auto& [id, observation] : observations_) endpoints.push_back(observation.endpoint);
  if (local_endpoints_.set_peer_observed(endpoints)) paths_.refresh_all(now);
}

void AddressObservers::collect(Instant now) {
  for (const auto& [handle, session] : sessions_.all()) {
    if (observations_.size() == kObserversMax) return;
    if (!session->id || session->is_to_hub() || !session->has_direct_path()) continue;
    if (const auto endpoint = session->path.agent->observed())
      observations_.try_emplace(*session->id, Observation{*endpoint, now + kObservationLifetime});
  }
}

bool AddressObservers::is_untried(const Peer& peer) const {
  if (!peer.is_online() || peer.record.id.is_hub()) return false;
  const Session* session = find(peer.record.id);
  if (!session || !PathManager::has_agent(*session)) return true;
  return session->path.agent->reason() == path::Reason::kIdle;
}

// Nothing but an attempt shows which peers accept packets from an unknown endpoint. The attempt
// sends no traffic, which would make the peer look for observers in turn.
void AddressObservers::recruit(Instant now) {
  for (const Id& id : std::exchange(recruits_, {})) {
    Session* session = find(id);
    if (session && session->route) paths_.handle_sent(now, now, *session);
  }
  // Peers behind one NAT fail alike, and would use up the probe budget for its address.
  std::set<Address> tried;
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->id || !PathManager::has_agent(*session)) continue;
    if (session->path.agent->reason() == path::Reason::kIdle) continue;
    if (const auto address = reflexive_address_of(directory_.find(*session->id)))
      tried.insert(*address);
  }
  const std::vector<path::Candidate> own = local_endpoints_.candidates();
  const auto is_new_site = [&](const Address& address) {
    // A hub that sees no real sources predicts the same address for everyone.
    const auto is_same = [&](const path::Candidate& at) { return at.endpoint.address == address; };
    return std::ranges::any_of(own, is_same) || tried.insert(address).second;
  };
  const std::map<Id, Peer>& peers = directory_.peers();
  auto next = peers.upper_bound(cursor_);
  for (std::size_t i = 0; i < peers.size() && recruits_.size() < kRecruitsPerTick; ++i, ++next) {
    if (next == peers.end()) next = peers.begin();
    if (!is_untried(next->second)) continue;
    const auto address = reflexive_address_of(&next->second);
    if (address && !is_new_site(*address)) continue;
    if (!kRecruitLimit.try_consume(now, recruits_bucket_)) break;
    cursor_ = next->first;
    recruits_.push_back(cursor_);
  }
  for (const Id& id : recruits_) opener_->ensure_session(now, id);
}

}  // namespace ginnel::node
