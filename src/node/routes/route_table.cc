#include "node/routes/route_table.h"

#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

std::uint64_t client_bit(std::size_t client) { return std::uint64_t{1} << client; }

// Returns the mask of clients in `after` that were granted in `before` and are unchanged.
std::uint64_t still_granted(const wire::RouteAdvertisement& before,
                            const wire::RouteAdvertisement& after) {
  std::uint64_t out = 0;
  for (std::size_t i = 0; i < after.wg_clients.size(); ++i) {
    const auto old =
        std::ranges::find(before.wg_clients, after.wg_clients[i].name, &wire::WgClient::name);
    if (old == before.wg_clients.end() || old->addresses != after.wg_clients[i].addresses) continue;
    const auto index = static_cast<std::size_t>(old - before.wg_clients.begin());
    if (before.granted & client_bit(index)) out |= client_bit(i);
  }
  return out;
}

}  // namespace

bool RouteTable::put(const Id& node, wire::RouteAdvertisement advertisement) {
  const wire::RouteAdvertisement* existing = find(node);
  if (existing && advertisement.serial <= existing->serial) {
    if (advertisement.signature == existing->signature)
      entries_[node].hub_approved |= advertisement.granted;
    return true;
  }
  const std::size_t bytes = wire::to_bytes(advertisement).size();
  const std::size_t total = bytes_ + bytes - (existing ? entries_[node].bytes : 0);
  if (total > kBytesMax) return false;
  bytes_ = total;
  const std::uint64_t hub_approved = advertisement.granted;
  advertisement.granted = existing ? still_granted(*existing, advertisement) : 0;
  entries_[node] = {std::move(advertisement), hub_approved, ++version_, bytes};
  return true;
}

void RouteTable::erase_if(const std::function<bool(const Id&)>& predicate) {
  version_ += std::erase_if(entries_, [&](const auto& entry) {
    if (!predicate(entry.first)) return false;
    bytes_ -= entry.second.bytes;
    return true;
  });
}

WgClientList RouteTable::grant(const std::function<bool(KnownWgClient&)>& is_eligible) {
  WgClientList out;
  std::map<Id, std::uint64_t> granted;
  const auto add = [&](const Id& node, const wire::RouteAdvertisement& advertisement,
                       std::uint64_t mask) {
    for (std::size_t i = 0; i < advertisement.wg_clients.size(); ++i) {
      if ((mask & client_bit(i)) == 0) continue;
      KnownWgClient client{advertisement.wg_clients[i], node};
      if (is_eligible(client) && out.add(client)) granted[node] |= client_bit(i);
    }
  };
  for (const auto& [node, entry] : entries_)
    add(node, entry.advertisement, entry.advertisement.granted);
  for (auto& [node, entry] : entries_) {
    add(node, entry.advertisement, entry.hub_approved & ~entry.advertisement.granted);
    if (entry.advertisement.granted != granted[node]) entry.version = ++version_;
    entry.advertisement.granted = granted[node];
  }
  return out;
}

const wire::RouteAdvertisement* RouteTable::find(const Id& node) const {
  const auto found = entries_.find(node);
  return found == entries_.end() ? nullptr : &found->second.advertisement;
}

std::vector<const RouteTable::Entry*> RouteTable::changed_since(std::uint64_t version) const {
  std::vector<const Entry*> out;
  for (const auto& [node, entry] : entries_) {
    if (entry.version > version) out.push_back(&entry);
  }
  std::ranges::sort(out, {}, &Entry::version);
  return out;
}

ByteVector RouteTable::write() const {
  ByteVector out(bytes_ + entries_.size() * sizeof(std::uint16_t));
  Writer w(out);
  for (const auto& [node, entry] : entries_)
    wire::write_blob16(w, wire::to_bytes(entry.advertisement));
  return out;
}

void RouteTable::read(ConstBytes stored, const crypto::NetworkPublic& network) {
  Reader r(stored);
  while (const auto advertisement = wire::parse_route_advertisement(wire::read_blob16(r))) {
    const Id node = wire::derive_id(network, advertisement->role, advertisement->identity);
    if (!wire::verify_route_advertisement(*advertisement, network) || !put(node, *advertisement))
      return;
    entries_[node].advertisement.granted = advertisement->granted;
  }
}

}  // namespace ginnel::node
