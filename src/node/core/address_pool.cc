#include "node/core/address_pool.h"

#include "node/core/identity/bootstrap.h"

namespace ginnel::node {

AddressUse AddressPool::use_of(Instant now, const Address& address, const Id& except) const {
  if (const auto pinned = trust_.pins().holder_of(address); pinned && *pinned != except)
    return {AddressUse::kTaken, trust_.pins().name_of(*pinned)};
  if (names_->clients().holds(address) || sessions_.find_wg_client(address))
    return {AddressUse::kTaken, "a WireGuard client"};
  AddressUse out;
  for (const records::RecordPtr& record : trust_.authority().set().assignments_of(address)) {
    if (AddressUse use = use_by(now, record, except); use.state > out.state) out = std::move(use);
  }
  return out;
}

AddressUse AddressPool::use_by(Instant now, const records::RecordPtr& record,
                               const Id& except) const {
  if (record->get_if<records::Reservation>()) return {};
  if (record->get_if<records::WgClient>()) return {AddressUse::kReleased};
  if (record->get_if<records::Invitation>()) {
    if (!registry_.is_open(*record, wall(now))) return {};
    return {AddressUse::kPromised, "the token " + records::short_id(record->hash)};
  }
  const auto lease = trust_.authority().membership_of(record);
  // A pin has settled which of several leases counts.
  if (!lease || lease->id() == except || trust_.pins().holder_of(lease->grant().ipv4)) return {};
  if (!lease->id().is_hub() && !trust_.authority().permits(*lease)) return {};
  // An ephemeral node has its address only while it is pinned.
  const auto member = lease->terms().is_ephemeral ? std::nullopt : registry_.find(lease->id());
  if (member && member->membership.grant().ipv4 == lease->grant().ipv4) {
    if (member->verdict == records::Verdict::kValid) return {AddressUse::kTaken, member->name};
    if (member->verdict == records::Verdict::kUnconfirmed)
      return {AddressUse::kUnconfirmed, member->name};
  }
  return {wall(now) < lease->not_after() ? AddressUse::kReleased : AddressUse::kUnused};
}

std::optional<Address> AddressPool::allocate(Instant now, const Id& id, std::uint32_t first) const {
  for (const AddressUse::State worst : {AddressUse::kUnused, AddressUse::kUnconfirmed}) {
    const auto is_free = [&](const Address& address) {
      return use_of(now, address).state <= worst && !trust_.authority().reservation_of(address);
    };
    if (const auto found = find_free_address(id, config_.overlay_v4, is_free, first)) return found;
  }
  return std::nullopt;
}

}  // namespace ginnel::node
