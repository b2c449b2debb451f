#include "node/core/directory.h"

#include <algorithm>

#include "base/peer_spec.h"

namespace ginnel::node {

std::vector<directory::Key> keys_of(const PeerRecord& record) {
  std::vector<directory::Key> out{directory::id_key(record.id), directory::name_key(record.name)};
  for (const Address& address : record.addresses) out.push_back(directory::address_key(address));
  for (const Id& former : record.former_ids) out.push_back(directory::id_key(former));
  for (const auto& [key, value] : record.tags) out.push_back(directory::tag_key(key + "=" + value));
  if (!record.owner.empty()) out.push_back(directory::owner_key(record.owner));
  if (record.id.is_hub()) out.push_back(directory::kEssential);
  return out;
}

bool Directory::set_record(const PeerRecord& record) {
  const auto it = peers_.find(record.id);
  if (it == peers_.end()) {
    if (peers_.size() >= kPeersMax) return false;
    peers_.emplace(record.id, Peer{record, {}, {}, directory::hash_of(record.chain)});
  } else {
    Peer& peer = it->second;
    if (peer.record.session_key != record.session_key) peer.owns_key = false;
    unindex(peer.record);
    // An unchanged certificate keeps its buffer, which others share.
    const SharedBytes chain = peer.record.chain == record.chain ? peer.record.chain : record.chain;
    peer.record = record;
    peer.record.chain = chain;
    peer.chain_hash = directory::hash_of(chain);
  }
  index(peers_.at(record.id));
  return true;
}

void Directory::set_hub_entry(const Id& hub, const Id& peer, HubEntry entry) {
  const auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  for (const auto& [id, other] : it->second.hubs) {
    if (other.network_info == entry.network_info) entry.is_authentic = other.is_authentic;
  }
  const auto claimed = wire::parse_network_info(entry.network_info);
  it->second.hubs.insert_or_assign(hub, std::move(entry));
  set_relay(peer, claimed && claimed->is_relay && network_info(it->second, hub).is_relay);
}

void Directory::set_relay(const Id& peer, bool is_relay) {
  relays_.erase(peer);
  if (is_relay && !peer.is_hub()) relays_.insert(peer);
}

wire::NetworkInfo Directory::network_info(const Peer& peer, const Id& hub) const {
  const auto it = peer.hubs.find(hub);
  if (it == peer.hubs.end()) return {};
  const HubEntry& entry = it->second;
  auto info = wire::parse_network_info(entry.network_info);
  if (!info) return {};
  if (!entry.is_authentic.has_value()) {
    const bool is_valid = wire::verify_network_info(*info, peer.record.identity_key, network_key_);
    for (const auto& [id, other] : peer.hubs) {
      if (other.network_info == entry.network_info) other.is_authentic = is_valid;
    }
  }
  return *entry.is_authentic ? *std::move(info) : wire::NetworkInfo();
}

void Directory::record_seen(const Id& peer, Instant when) {
  const auto it = peers_.find(peer);
  if (it != peers_.end())
    it->second.last_seen = std::max(it->second.last_seen.value_or(when), when);
}

void Directory::remove_hub_entry(const Id& hub, const Id& peer) {
  const auto it = peers_.find(peer);
  if (it != peers_.end()) it->second.hubs.erase(hub);
}

void Directory::remove_hub(const Id& hub) {
  for (auto& [id, peer] : peers_) peer.hubs.erase(hub);
}

void Directory::remove(const Id& peer) {
  const auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  unindex(it->second.record);
  relays_.erase(peer);
  peers_.erase(it);
}

const Peer* Directory::find(const Id& id) const {
  const auto it = peers_.find(id);
  return it == peers_.end() ? nullptr : &it->second;
}

const Peer* Directory::find_session_key(const crypto::SessionPublic& key) const {
  if (const auto owner = key_owner(key)) return find(*owner);
  const auto first = by_session_key_.lower_bound({key, Id()});
  if (first == by_session_key_.end() || first->first != key) return nullptr;
  const auto next = std::next(first);
  const bool is_unique = next == by_session_key_.end() || next->first != key;
  return is_unique ? find(first->second) : nullptr;
}

bool Directory::has_session_key(const crypto::SessionPublic& key) const {
  const auto first = by_session_key_.lower_bound({key, Id()});
  return first != by_session_key_.end() && first->first == key;
}

std::optional<Id> Directory::key_owner(const crypto::SessionPublic& key) const {
  for (const Id& id : claimants(key)) {
    if (peers_.at(id).owns_key) return id;
  }
  return std::nullopt;
}

void Directory::set_key_owner(const crypto::SessionPublic& key, const Id& id) {
  for (const Id& claimant : claimants(key)) peers_.at(claimant).owns_key = claimant == id;
}

std::vector<Id> Directory::claimants(const crypto::SessionPublic& key) const {
  std::vector<Id> out;
  auto it = by_session_key_.lower_bound({key, Id()});
  for (; it != by_session_key_.end() && it->first == key; ++it) out.push_back(it->second);
  return out;
}

const Peer* Directory::find_address(const Address& address) const {
  const auto it = by_address_.find(address);
  return it == by_address_.end() ? nullptr : it->second;
}

const Peer* Directory::find_name(std::string_view name) const {
  const PeerSpec text = PeerSpec::parse(name, network_);
  if (text.id) return find(*text.id);
  if (text.address) return find_address(*text.address);
  return by_name_.count(text.name) == 1 ? by_name_.find(text.name)->second : nullptr;
}

void Directory::index(const Peer& peer) {
  const PeerRecord& record = peer.record;
  by_session_key_.emplace(record.session_key, record.id);
  for (const Address& address : record.addresses) by_address_[address] = &peer;
  if (!record.name.empty()) by_name_.emplace(record.name, &peer);
}

void Directory::unindex(const PeerRecord& record) {
  by_session_key_.erase({record.session_key, record.id});
  for (const Address& address : record.addresses) {
    const auto it = by_address_.find(address);
    if (it != by_address_.end() && it->second->record.id == record.id) by_address_.erase(it);
  }
  const auto [first, last] = by_name_.equal_range(record.name);
  const auto name = std::find_if(
      first, last, [&](const auto& entry) { return entry.second->record.id == record.id; });
  if (name != last) by_name_.erase(name);
}

}  // namespace ginnel::node
