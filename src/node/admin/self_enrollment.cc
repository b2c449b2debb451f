#include "node/admin/self_enrollment.h"

#include "node/admin/owners.h"
#include "proto/wire/fields.h"

namespace ginnel::node {
namespace {

constexpr std::chrono::seconds kOneDay = 24h;

auto refusal(std::string text) {
  return Fail(Error{Errc::kPermission, std::move(text), "ask an admin of the network"});
}

}  // namespace

// An admin's signature makes a name override the LAN's DNS, and the policy may rely on a name, so
// no part of it comes from the caller.
std::string SelfEnrollment::generate_name(Rng& rng) {
  std::string out = "device-";
  for (int i = 0; i < 10; ++i) out += "0123456789abcdef"[rng.index(16)];
  return out;
}

// Whatever this key signs for a former owner would start that owner's next generation. The role
// therefore waits until an admin has done so.
bool SelfEnrollment::is_offboarded(const std::string& owner) const {
  const records::Owner current = authority_.current_owner(owner);
  if (authority_.is_offboarded(current)) return true;  // a thief has used up the generations
  if (current.generation == 0) return false;
  return std::ranges::count(named_owners(authority_), current) == 0;
}

Result<void, Error> SelfEnrollment::check_owner(const std::string& owner) const {
  if (rules_.owner_suffix.empty()) return refusal("enroll.owner_suffix is not set");
  if (!wire::is_valid_new_owner(owner) || !owner.ends_with(rules_.owner_suffix))
    return refusal("the owner must end in " + rules_.owner_suffix +
                   ", and have one @ and at most 63 characters from a-z, 0-9 and .-_+@");
  if (is_offboarded(owner)) return refusal(owner + " has been offboarded");
  return {};
}

// This also excludes a shared-secret network, whose gateways add clients without a key.
Result<void, Error> SelfEnrollment::check_key() const {
  if (auto allowed = signer_.check("enroll a device"); !allowed) return allowed;
  if (signer_.used_fraction() >= rules_.key_share)
    return refusal("this node's admin key has signed too many records, and must be replaced");
  return {};
}

bool SelfEnrollment::has_role_tags(const NodeTags& tags) const {
  return std::ranges::is_permutation(wire::to_tags(tags), wire::to_tags(rules_.tags));
}

// Includes the keys that this node has rotated.
bool SelfEnrollment::is_own_key(const records::Key& key) const {
  const auto admin = authority_.admins().find(key);
  return admin != authority_.admins().end() && admin->second.appointment &&
         admin->second.appointment->as<records::Appointment>().holder == self_;
}

// Compaction erases a change once the same key has superseded it, but its tombstone stays.
bool SelfEnrollment::follows_erased_change(const records::Record& change,
                                           const std::vector<records::RecordPtr>& kept) const {
  for (const records::RecordPtr& record : authority_.all<records::Tombstones>()) {
    if (record->signer != change.signer) continue;
    for (const auto& [version, successors] : record->as<records::Tombstones>().replaced) {
      if (std::ranges::count(successors, change.version) > 0 &&
          std::ranges::count(kept, version, &records::Record::version) == 0)
        return true;
    }
  }
  return false;
}

// The role never lowers an end date, so a lower one is an admin's. An erased change may have been
// higher than those that remain, so such a gap is accepted only among the role's own extensions.
bool SelfEnrollment::is_extendable(const Id& id, std::uint64_t first_end) const {
  std::vector<records::RecordPtr> changes = authority_.all<records::Ownership>(id);
  std::erase_if(changes, [](const records::RecordPtr& record) {
    return !record->as<records::Ownership>().end;
  });
  std::ranges::stable_sort(changes, {}, &records::Record::version);
  std::uint64_t end = first_end;
  for (const records::RecordPtr& change : changes) {
    const std::uint64_t next = *change->as<records::Ownership>().end;
    if (records::end_of({.end = next}) < records::end_of({.end = end})) return false;
    end = next;
    // An admin may use this key too, so the last change must also look like an extension. The
    // signer reads the clock a moment after the role.
    const Nanoseconds granted = records::to_wall(next) - records::to_wall(change->time);
    const bool is_full_period = std::chrono::abs(granted - rules_.duration) <= 1s;
    const bool may_be_extension =
        is_own_key(change->signer) && (change != changes.back() || is_full_period);
    if (!may_be_extension && follows_erased_change(*change, changes)) return false;
  }
  return end != 0;
}

Result<std::vector<OwnedDevice>, Error> SelfEnrollment::devices(const std::string& owner) const {
  if (auto allowed = check_owner(owner); !allowed) return Fail(allowed.error());
  std::vector<OwnedDevice> out;
  for (const records::Member& member : registry_.members()) {
    const records::Tenure tenure = authority_.tenure_of(member.membership.provenance());
    if (member.verdict != records::Verdict::kValid || tenure.owner.name != owner) continue;
    // A node that has enrolled twice can present either enrollment, and a change applies to both.
    bool matches = true, may_extend = true;
    for (const records::RecordPtr& lease : authority_.all<records::Lease>(member.id)) {
      const records::Membership other = *authority_.membership_of(lease);
      matches &= has_role_tags(authority_.tags_of(other)) &&
                 authority_.tenure_of(other.provenance()).owner == tenure.owner;
      // The token of a replacement does not show whether its end date was shortened.
      may_extend &=
          other.terms().predecessors.empty() && is_extendable(member.id, other.terms().tenure.end);
    }
    if (matches) out.push_back({member.id, member.name, false, tenure.end, may_extend});
  }
  for (const records::WgClientState& client : records::wg_clients(authority_)) {
    if (client.is_revoked || client.tenure.owner.name != owner || !has_role_tags(client.tags))
      continue;
    out.push_back({client.id, client.name, true, client.tenure.end,
                   is_extendable(client.id, client.record->as<records::WgClient>().tenure.end)});
  }
  return out;
}

Result<void, Error> SelfEnrollment::check_new_device(const std::string& owner) const {
  const auto owned = devices(owner);
  if (!owned) return Fail(owned.error());
  if (auto allowed = check_key(); !allowed) return allowed;
  // A node can leave by itself, so a used token must count too. A client cannot.
  std::size_t count = owned->size();
  for (const records::RecordPtr& record : authority_.all<records::Invitation>()) {
    count += record->as<records::Invitation>().tenure.owner.name == owner &&
             wall_ < records::to_wall(record->time) + kOneDay;
  }
  if (count < kDevicesMax) return {};
  return refusal(owner + " has reached the limit of " + std::to_string(kDevicesMax) +
                 " for devices plus tokens of the last day");
}

Result<std::string, Error> SelfEnrollment::invite(const std::string& owner,
                                                  const std::string& name) {
  if (auto allowed = check_new_device(owner); !allowed) return Fail(allowed.error());
  return admin_.invite(now_, {.ttl = kTokenLifetime,
                              .tags = wire::to_tags(rules_.tags),
                              .name = name,
                              .tenure = tenure_for(owner)});
}

Result<OwnedDevice, Error> SelfEnrollment::extend(const std::string& owner, const Id& id) {
  const auto owned = devices(owner);
  if (!owned) return Fail(owned.error());
  if (auto allowed = check_key(); !allowed) return Fail(allowed.error());
  const auto found = std::ranges::find(*owned, id, &OwnedDevice::id);
  // One answer for all other devices, so that the holder learns nothing about them.
  if (found == owned->end()) return refusal(owner + " has no such device");
  OwnedDevice device = *found;
  if (!device.is_extendable) return refusal("an admin has set the end date of " + device.name);
  // Every node stores each extension.
  if (records::to_wall(device.end) + std::min(kOneDay, rules_.duration / 2) >
      records::to_wall(new_end()))
    return device;
  device.end = new_end();
  const auto change = admin_.plan_ownership(now_, id, {.end = device.end});
  if (!change) return Fail(change.error());
  if (auto done = admin_.set_ownership(now_, *change); !done) return Fail(done.error());
  return device;
}

}  // namespace ginnel::node
