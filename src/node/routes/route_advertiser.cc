#include "node/routes/route_advertiser.h"

#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

// Leaves space on the control stream for other messages.
constexpr std::size_t kAdvertisementBacklogBytes = std::size_t{64} << 10;
// Keeps a flapping member from wearing out every node's disk.
constexpr TokenBucket kRouteStoreLimit{16, 10s};
constexpr std::uint64_t kAllClients = ~std::uint64_t{0};

}  // namespace

bool RouteAdvertiser::is_member(const Id& node) const {
  return node == self_.id || directory_.find(node) || trust_.pins().contains(node);
}

// The new serial always exceeds the one in the table. After this node's state and clock are rolled
// back, it therefore supersedes the advertisement that a hub sends back to us.
void RouteAdvertiser::publish(Instant now, std::vector<Prefix> routes,
                              std::uint64_t clients_version, std::vector<wire::WgClient> clients) {
  const wire::RouteAdvertisement none;
  const wire::RouteAdvertisement& last = table_.find(self_.id) ? *table_.find(self_.id) : none;
  if (last.routes == routes && last.wg_clients == clients &&
      last.wg_clients_version == clients_version)
    return;
  const auto time = static_cast<std::uint64_t>(std::max<std::int64_t>(wall(now).ns, 0));
  wire::RouteAdvertisement advertisement{.role = identity_.role,
                                         .serial = std::max(time, last.serial + 1),
                                         .routes = std::move(routes),
                                         .wg_clients_version = clients_version,
                                         .wg_clients = std::move(clients),
                                         .granted = config_.hub ? kAllClients : 0};
  wire::sign_route_advertisement(advertisement, identity_.identity, identity_.network);
  table_.put(self_.id, std::move(advertisement));
}

void RouteAdvertiser::handle_session_up(Session& session) {
  // The other node may have been restored, and is about to replace our copy of its client records.
  const wire::RouteAdvertisement* theirs = table_.find(*session.id);
  if (theirs && theirs->wg_clients_version > 0 && (config_.hub || session.id->is_hub()))
    sessions_.send_control(session, wire::ControlType::kRouteAdvertisement,
                           wire::to_bytes(*theirs));
  sent_version_.erase(session.handle);
  if (!send_updates(session)) synced_version_ = 0;
}

void RouteAdvertiser::handle_advertisement(Instant now, Session& session,
                                           wire::RouteAdvertisement advertisement) {
  const Id node = wire::derive_id(identity_.network, advertisement.role, advertisement.identity);
  if (!session.id->is_hub()) {
    if (!config_.hub || node != session.id || !admission_->consume_signature_budget(now, session))
      return;
    advertisement.granted = kAllClients;  // RouteTable::grant() decides
  }
  const wire::RouteAdvertisement* existing = table_.find(node);
  const bool is_newer = !existing || advertisement.serial > existing->serial;
  if (is_newer && !wire::verify_route_advertisement(advertisement, identity_.network)) return;
  if (table_.put(node, advertisement)) return;
  table_.erase_if([&](const Id& other) { return !is_member(other); });
  if (table_.put(node, advertisement)) return;
  warn_rate_limited(now, session, "",
                    "route table full; ignoring routes and WireGuard clients of " + node.text());
}

bool RouteAdvertiser::flush(Instant now) {
  if (stored_version_ != table_.version() && kRouteStoreLimit.try_consume(now, store_bucket_)) {
    out_.store("advertisements", table_.write());
    stored_version_ = table_.version();
  }
  if (synced_version_ != table_.version()) {
    std::erase_if(sent_version_, [&](const auto& entry) { return !find(entry.first); });
    bool all_synced = true;
    for (const auto& [handle, session] : sessions_.all()) all_synced &= send_updates(*session);
    if (all_synced) synced_version_ = table_.version();
  }
  return stored_version_ == table_.version() && synced_version_ == table_.version();
}

// Returns false if the control stream is full.
bool RouteAdvertiser::send_updates(Session& session) {
  if (table_.entries().empty() || !session.is_ready() || !session.id) return true;
  if (!config_.hub && !session.id->is_hub()) return true;
  std::uint64_t& sent_version = sent_version_[session.handle];
  if (sent_version == table_.version()) return true;
  for (const RouteTable::Entry* entry : table_.changed_since(sent_version)) {
    if (!config_.hub && entry->advertisement.identity != self_.identity_key) continue;
    if (SessionTable::control_outstanding(session) > kAdvertisementBacklogBytes) return false;
    const ByteVector body = wire::to_bytes(entry->advertisement);
    if (!sessions_.send_control(session, wire::ControlType::kRouteAdvertisement, body))
      return false;
    sent_version = entry->version;
  }
  sent_version = table_.version();
  return true;
}

}  // namespace ginnel::node
