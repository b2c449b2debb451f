#include "node/hub/peer_table.h"

#include <algorithm>

namespace ginnel::node {
namespace {

Instant expiry_of(const RegisteredNode& entry) {
  return entry.last_seen + registration_timeout(entry.heartbeat);
}

}  // namespace

const RegisteredNode* PeerTable::upsert(Instant now, const PeerRecord& record,
                                        const wire::Register& message, const Endpoint& endpoint,
                                        std::uint32_t relay_index) {
  const bool is_new = !entries_.contains(record.id);
  if (is_new && entries_.size() >= kRegisteredNodesMax) return nullptr;
  RegisteredNode& entry = entries_[record.id];
  entry.chain = record.chain;
  if (entry.network_info != message.network_info)
    entry.network_info = SharedBytes(message.network_info);
  entry.endpoint = endpoint;
  entry.relay_index = relay_index;
  entry.last_seen = now;
  entry.links = message.links;
  entry.hub_endpoint = message.hub_endpoint;
  if (is_new) set_heartbeat(record.id, heartbeat_);
  return &entry;
}

void PeerTable::remove(const Id& id) {
  expiry_queue_.stop(id);
  entries_.erase(id);
}

void PeerTable::touch(Instant now, const Id& id) {
  const auto it = entries_.find(id);
  if (it != entries_.end()) it->second.last_seen = now;
}

void PeerTable::set_heartbeat(const Id& id, Nanoseconds interval) {
  const auto it = entries_.find(id);
  if (it == entries_.end() || std::exchange(it->second.heartbeat, interval) == interval) return;
  expiry_queue_.set(id, expiry_of(it->second));
}

std::optional<Id> PeerTable::take_silent(Instant now) {
  while (const auto id = expiry_queue_.take_expired(now)) {
    const Instant expiry = expiry_of(entries_.at(*id));
    if (expiry <= now) return id;
    expiry_queue_.set(*id, expiry);
  }
  return std::nullopt;
}

const RegisteredNode* PeerTable::find(const Id& id) const {
  const auto it = entries_.find(id);
  return it == entries_.end() ? nullptr : &it->second;
}

}  // namespace ginnel::node
