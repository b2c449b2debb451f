#include "node/core/identity/pins.h"

#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

// Follows the entry in its row if Provenance::is_address_bound is set. State from 0.5 and earlier:
// rows that were written below level 3 lack it. Such a pin is released once its address is
// reserved, and returns with the node's certificate.
constexpr std::byte kAddressBoundMark{1};

}  // namespace

std::optional<Pins::Entry> Pins::parse_row(ConstBytes row) {
  auto entry = records::decode<Entry>(row);
  if (entry || row.empty() || row.back() != kAddressBoundMark) return entry;
  entry = records::decode<Entry>(row.first(row.size() - 1));
  if (entry) entry->provenance.is_address_bound = true;
  return entry;
}

std::optional<PinConflict> Pins::find_conflict(const PeerRecord& record) const {
  if (const auto holder = holder_of_name(record.name); holder && *holder != record.id)
    return PinConflict{record.name, false, *holder, record.id};
  for (const Address& address : record.addresses) {
    if (const auto holder = holder_of(address); holder && *holder != record.id)
      return PinConflict{address.text(), true, *holder, record.id};
  }
  return std::nullopt;
}

Result<bool, PinDrop> Pins::claim(const PeerRecord& record) {
  if (find_conflict(record)) return Fail(PinDrop::kConflict);
  Entry next{record.provenance,  record.name,         record.enrolled_name,
             record.addresses,   record.session_key,  record.serial,
             record.enrolled_at, record.is_ephemeral, record.is_verified};
  next.provenance.id = record.id;
  const Entry* before = find(record.id);
  if (before && (record.serial < before->serial || *before == next)) return false;
  if (!before && !quota_.has_capacity(record.provenance.invitation)) return Fail(PinDrop::kFull);
  release(record.id);
  put(std::move(next));
  return true;
}

void Pins::put(Entry entry) {
  const Id id = entry.provenance.id;
  names_.emplace(entry.name, id);
  for (const Address& address : entry.addresses) addresses_.emplace(address, id);
  quota_.add(entry.provenance.invitation);
  if (entry.is_ephemeral) ephemeral_.insert(id);
  if (entry.is_verified) unsaved_.insert(id);
  entries_.emplace(id, std::move(entry));
}

void Pins::release(Id id) {
  const auto node = entries_.extract(id);
  if (!node) return;
  names_.erase(node.mapped().name);
  for (const Address& address : node.mapped().addresses) addresses_.erase(address);
  quota_.remove(node.mapped().provenance.invitation);
  ephemeral_.erase(id);
  if (node.mapped().is_verified) unsaved_.insert(id);
}

// Releases all old names first, since nodes may have swapped them.
bool Pins::refresh(const records::Authority& authority) {
  std::vector<Id> stale;
  std::vector<Entry> renamed;
  for (const auto& [id, entry] : entries_) {
    const bool is_member = authority.check(entry.provenance) == records::Verdict::kValid &&
                           authority.permits(entry.provenance, entry.claim());
    const std::string name = authority.assigned_name(id).value_or(entry.enrolled_name);
    if (is_member && name == entry.name) continue;
    stale.push_back(id);
    if (is_member) renamed.emplace_back(entry).name = name;
  }
  for (const Id& id : stale) release(id);
  for (Entry& entry : renamed) {
    if (!holder_of_name(entry.name)) put(std::move(entry));
  }
  return !stale.empty();
}

const Pins::Entry* Pins::find(const Id& id) const {
  const auto it = entries_.find(id);
  return it == entries_.end() ? nullptr : &it->second;
}

std::optional<Id> Pins::holder_of_name(std::string_view name) const {
  const auto it = names_.find(name);
  return it == names_.end() ? std::nullopt : std::optional(it->second);
}

std::optional<Id> Pins::holder_of(const Address& address) const {
  const auto it = addresses_.find(address);
  return it == addresses_.end() ? std::nullopt : std::optional(it->second);
}

Pins::Rows Pins::take_unsaved() {
  Rows out;
  for (const Id& id : std::exchange(unsaved_, {})) {
    const Entry* entry = find(id);
    ByteVector& row = out[kPinRowPrefix + id.text()];
    if (!entry || !entry->is_verified) continue;
    row = records::encode(*entry);
    if (entry->provenance.is_address_bound) row.push_back(kAddressBoundMark);
  }
  return out;
}

void Pins::load(const Rows& rows) {
  const auto is_pinned = [&](const Address& address) { return addresses_.contains(address); };
  for (const auto& [name, bytes] : rows) {
    auto entry = parse_row(bytes);
    if (!entry || contains(entry->provenance.id)) continue;
    const Id id = entry->provenance.id;
    if (holder_of_name(entry->name) || std::ranges::any_of(entry->addresses, is_pinned)) {
      unsaved_.insert(id);
      continue;
    }
    put(*std::move(entry));
    unsaved_.erase(id);
  }
}

}  // namespace ginnel::node
