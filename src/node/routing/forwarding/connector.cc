#include "node/routing/forwarding/connector.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kReconnectInterval = 10s;

}  // namespace

void Connector::connect_to_all(Instant now) {
  if (!config_.connect_eagerly || stopped_) return;
  retry_at_ = now + kReconnectInterval;
  std::vector<Id> missing;
  for (const auto& [id, peer] : directory_.peers()) {
    const Session* session = find(id);
    if (peer.is_online() && !(session && session->has_key_pair)) missing.push_back(id);
  }
  for (const Id& id : missing) {
    // ensure_session() counts as use, so an unreachable peer would keep this node from idling.
    if (Session* session = opener_->ensure_background_session(now, id)) session->mark_wanted();
  }
}

void Connector::handle_timeout(Instant now) {
  if (!retry_at_ || *retry_at_ > now) return;
  retry_at_.reset();
  connect_to_all(now);
}

// Applies when_hubs_lost = "stop". A hub never stops, because it counts as its own hub.
void Connector::handle_hubs_changed(Instant now, bool has_online_hub) {
  if (!config_.stop_without_hubs || config_.hub) return;
  const bool lost = !has_online_hub;
  if (std::exchange(stopped_, lost) == lost) return;
  out_.paths_changed();
  if (lost) {
    return out_.notice(Notice::Level::kWarning, Errc::kHubUnreachable,
                       "all hubs unreachable: peer traffic suspended (network.when_hubs_lost)");
  }
  out_.notice(Notice::Level::kInfo, {}, "hub reachable again: peer traffic resumed");
  for (const auto& [handle, session] : sessions_.all()) wake(*session);
  connect_to_all(now);
}

}  // namespace ginnel::node
