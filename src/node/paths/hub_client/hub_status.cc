// Builds hub status entries and collects the input for diagnose_hub().
#include <algorithm>

#include "node/paths/hub_client/hub_client.h"

namespace ginnel::node {
namespace {

// How often offline hubs are probed with STUN.
constexpr Nanoseconds kStunProbeInterval = 15s;

}  // namespace

std::string HubClient::name_of(const Session& hub) const {
  const Peer* known = hub.id ? directory_.find(*hub.id) : nullptr;
  return known ? known->record.name : learned_.name_of(hub.key);
}

// Returns true if an online hub agrees with the local clock.
bool HubClient::is_clock_confirmed() const {
  return std::ranges::any_of(sessions_.hubs(), [&](const auto& entry) {
    const Session& hub = *entry.second;
    if (!hub.is_to_online_hub() || !hub.route) return false;
    const auto response = local_endpoints_.nat().last_response(hub.default_route()->endpoint);
    return response && response->clock &&
           std::chrono::abs(*response->clock - wall(response->at)) < kClockSkewMax;
  });
}

HubSymptoms HubClient::collect_symptoms(const Session& hub) const {
  HubSymptoms out;
  out.hub = name_of(hub);
  if (out.hub.empty() && hub.route && !hub.is_relayed()) out.hub = hub.route->endpoint.text();
  out.wrong_network = std::ranges::any_of(configured_, [&](const ConfiguredHub& configured) {
    return configured.key == hub.key && configured.wrong_network;
  });
  out.uses_shared_secret = own_.uses_shared_secret();
  out.is_revoked = hub.hub.is_revoked;
  out.rejection = hub.hub.rejection;
  out.revocation_reason = hub.hub.dialer->revocation_reason;
  for (const Endpoint& endpoint : hub.hub.dialer->endpoints) {
    const auto response = local_endpoints_.nat().last_response(endpoint);
    if (!response) continue;
    // Ignore responses from before the outage.
    const auto last_received = hub.last_activity();
    if (!last_received || response->at > *last_received) out.responds = true;
    if (!response->clock) continue;
    // A clock that is behind explains no failure as long as the borrowed time is right.
    if (clock_.lead &&
        std::chrono::abs(*response->clock - validation_time(response->at)) < kClockSkewMax)
      continue;
    out.clock = wall(response->at);
    out.clock_ahead = *response->clock - out.clock;
  }
  out.clock_confirmed = is_clock_confirmed();
  out.no_hub_online = !has_online_hub();
  out.is_local_hub = config_.hub.has_value();
  return out;
}

std::optional<Error> HubClient::diagnose(const Session& hub) const {
  if (hub.is_to_online_hub()) return std::nullopt;
  // The usual remedy for a taken address, to rename or revoke a node, would not help here.
  if (hub.hub.rejection == wire::RejectCode::kAddressTaken && !config_.hub &&
      !trust_.authority().permits(self_.provenance, self_.claim())) {
    return Error{Errc::kNameClash,
                 "the hubs reject this node because an admin has reserved its address " +
                     self_.ipv4()->text() + " for another node",
                 "stop this node, and join again with a new token; it then gets another address"};
  }
  return diagnose_hub(collect_symptoms(hub));
}

HubStatus HubClient::status(const Session& session) const {
  HubStatus out;
  const Peer* hub = session.id ? directory_.find(*session.id) : nullptr;
  if (hub) out.id = hub->record.id;
  out.name = name_of(session);
  out.rtt = session.rtt();
  if (session.is_relayed()) {
    out.via = paths_.relay_name(session.route->path);
  } else if (session.route) {
    out.endpoint = session.route->endpoint.text();
  }
  const auto& moved_from = session.hub.dialer->moved_from;
  if (moved_from) out.moved_from = moved_from->text();
  out.diagnosis = diagnose(session);
  switch (session.hub.link->state()) {
    case HubLink::State::kOnline: out.state = PeerState::kOnline; break;
    case HubLink::State::kRegistering: out.state = PeerState::kConnecting; break;
    case HubLink::State::kDown: out.state = PeerState::kDown; break;
  }
  return out;
}

std::vector<HubStatus> HubClient::statuses() const {
  std::vector<HubStatus> out;
  for (const auto& [handle, session] : sessions_.hubs()) out.push_back(status(*session));
  std::ranges::move(unidentified_hubs(), std::back_inserter(out));
  return out;
}

// Emits one notice per persistent error.
void HubClient::report_diagnoses(Instant now) {
  const auto next = diagnosis_tracker_.next_check();
  if (next ? now < *next : has_all_hubs()) return;
  std::map<std::string, Error> errors;
  for (const HubStatus& hub : statuses()) {
    if (hub.diagnosis) errors.emplace(hub.name.empty() ? hub.endpoint : hub.name, *hub.diagnosis);
  }
  for (const Error& error : diagnosis_tracker_.update(now, errors)) {
    emit(Notice{Notice::Level::kWarning, error.code, error.text, true});
  }
  const Nanoseconds interval = std::max(kStunProbeInterval, idle_.discovery_backoff());
  if (errors.empty() || (last_stun_probe_ && now - *last_stun_probe_ < interval)) return;
  last_stun_probe_ = now;
  local_endpoints_.nat().reprobe(now);
}

}  // namespace ginnel::node
