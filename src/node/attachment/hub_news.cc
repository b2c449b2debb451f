#include "node/attachment/hub_news.h"

#include "proto/control/signing.h"

namespace ginnel::node {

void HubNews::greet(Session& session) {
  if (attachment_.is_lost()) ask(session);
}

void HubNews::hubs_changed() {
  if (attachment_.has_online_hub()) tell_askers();
  if (std::exchange(is_lost_, attachment_.is_lost()) || !is_lost_) return;
  for (const auto& [handle, session] : sessions_.all()) ask(*session);
}

void HubNews::ask(Session& session) {
  if (session.is_to_hub() || !session.has_lanes()) return;
  sessions_.send_control(session, control::ControlType::kHubsWanted,
                         control::to_bytes(control::HubsWanted{}));
}

void HubNews::handle_wanted(Instant now, Session& session) {
  if (!answers_.take(now, *session.id)) return;
  if (askers_.size() < kAskersMax) askers_.insert(*session.id);
  tell(session);
}

// What we told them may have been old: our hub was lost, too, and we did not know it yet. So they
// stay on the list until a hub says that they are back.
void HubNews::tell_askers() {
  std::erase_if(askers_, [&](const Id& id) {
    const Peer* peer = directory_.find(id);
    return !find(id) || (peer && peer->is_online());
  });
  for (const Id& id : askers_) tell(*find(id));
}

void HubNews::tell(Session& session) {
  if (!session.has_lanes()) return;
  std::vector<control::HubRecord> hubs = attachment_.records();
  if (config_.hub) hubs.insert(hubs.begin(), {self_.chain, place_.network_info()});
  if (hubs.empty()) return;
  sessions_.send_control(session, control::ControlType::kHubs,
                         control::to_bytes(control::Hubs{std::move(hubs)}));
}

}  // namespace ginnel::node
