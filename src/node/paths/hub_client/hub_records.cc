// Follows the hubs in the record set as they appear, move, fall silent or are revoked.
#include "node/paths/hub_client/hub_client.h"

namespace ginnel::node {

void HubClient::refresh_hubs(Instant now) {
  const records::Authority& authority = trust_.authority();
  const auto hosts_before = learned_hosts();
  std::erase_if(learned_.all(), [&](const auto& hub) { return !authority.is_hub(hub.first); });
  std::set<crypto::SessionPublic> revoked;
  for (const records::RecordPtr& record :
       authority.set().select(records::kind_of<records::HubInfo>())) {
    const Id id = authority.hub_id(record->signer);
    const auto& info = record->as<records::HubInfo>();
    if (id == self_.id) continue;
    if (authority.is_hub(id)) {
      learn(now, id, info);
    } else {
      revoked.insert(info.session);
    }
  }
  // A thief may have advertised the key of another hub.
  for (const auto& [id, hub] : learned_.all()) revoked.erase(hub.info.session);

  for (ConfiguredHub& hub : configured_) {
    if (hub.key && revoked.contains(*hub.key)) {
      // Keeps only the address, so that any valid hub found there is accepted.
      hub.revoked_key = std::exchange(hub.key, std::nullopt);
      hub.found_at.reset();  // the revoked hub chose it
      hub.refetch_at = now;
    } else if (hub.revoked_key && !hub.key && !revoked.contains(*hub.revoked_key)) {
      hub.key = std::exchange(hub.revoked_key, std::nullopt);
    }
  }
  for (const crypto::SessionPublic& key : revoked) drop_hub(now, key, "the hub was revoked");
  if (learned_hosts() != hosts_before) emit(HubNamesChanged{});
}

void HubClient::learn(Instant now, const Id& id, const records::HubInfo& info) {
  if (!learned_.all().contains(id) && learned_.all().size() >= LearnedHubs::kHubsMax) return;
  const auto [entry, is_new] = learned_.all().try_emplace(id);
  LearnedHubs::Hub& hub = entry->second;
  hub.name = trust_.authority().name_of(trust_.authority().hubs().at(id));
  const records::HubInfo before = std::exchange(hub.info, info);
  if (before.hosts != info.hosts) hub.resolved.clear();
  if (before != info) hub.is_dormant = false;

  const Session* session = find(id);
  const bool is_online = session && session->is_to_online_hub();
  if (is_online && session->is_direct())
    hub.validated = nat64_.original(session->default_route()->endpoint);
  const bool has_rotated =
      !is_new && before.session != info.session && learned_.name_of(before.session).empty();
  // An online hub keeps its session until its HELLO switches that to the new key.
  const bool awaits_hello = is_online && session->key != info.session;
  const bool uses_former_key = is_online && session->key == before.session;
  // Any other session with the former key must end now, because no record leads to it any more.
  if (has_rotated && !uses_former_key) {
    drop_hub(now, before.session, "hub key changed");
    change_key(before.session, info.session);
  }
  if (awaits_hello) return;
  const Session* dialed = find_by_key(info.session);
  if (!hub.is_dormant && (before != info || !dialed || !dialed->is_to_hub()))
    connect_learned(now, info.session);
}

void HubClient::drop_hub(Instant now, const crypto::SessionPublic& key, const char* reason) {
  Session* session = find_by_key(key);
  if (!session || !session->is_to_hub()) return;
  mark_lost(now, *session);
  if (session->id) sessions_.forget(*session->id);  // the hub may still have its streams
  session_control_->drop_session(session->handle, {Errc::kUnreachable, reason, ""});
}

std::map<Id, std::vector<std::string>> HubClient::learned_hosts() const {
  std::map<Id, std::vector<std::string>> out;
  for (const auto& [id, hub] : learned_.all()) {
    for (const std::string& host : hub.info.hosts) {
      if (!Endpoint::parse(host)) out[id].push_back(host);
    }
  }
  return out;
}

// If resolution fails, the previous addresses stay in use.
void HubClient::set_resolved(Instant now, const Id& id, std::vector<Endpoint> endpoints) {
  endpoints.resize(std::min(endpoints.size(), records::kHubEndpointsMax));
  const auto found = learned_.all().find(id);
  if (found == learned_.all().end() || endpoints.empty() || found->second.resolved == endpoints)
    return;
  found->second.resolved = std::move(endpoints);
  found->second.is_dormant = false;
  connect_learned(now, found->second.info.session);
}

// A hub that is gone would otherwise show as down until an admin retires it.
void HubClient::expire_learned_hubs(Instant now) {
  const bool has_other = has_online_hub();
  const auto is_missing = [&](const crypto::SessionPublic& key) {
    const Session* hub = find_by_key(key);
    return has_other && !is_configured(key) && !(hub && hub->is_to_online_hub());
  };
  for (const crypto::SessionPublic& key : learned_.take_dormant(now, is_missing))
    drop_hub(now, key, "hub timed out");
  for (auto& [id, hub] : learned_.all()) {
    if (!hub.is_dormant || (has_other && !is_listed_online(id) && !registered_->is_registered(id)))
      continue;
    hub.is_dormant = false;
    connect_learned(now, hub.info.session);
  }
}

}  // namespace ginnel::node
