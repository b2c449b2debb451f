#include "node/identity/pins.h"

#include <algorithm>

#include "base/reader.h"
#include "base/writer.h"
#include "proto/wire/fields.h"

namespace ginnel::node {
namespace {

constexpr std::uint8_t kPinsVersion = 3;

}  // namespace

std::optional<PinConflict> Pins::find_conflict(const PeerRecord& record) const {
  if (const auto name = names_.find(record.name);
      name != names_.end() && name->second != record.id) {
    return PinConflict{record.name, false, name->second, record.id};
  }
  for (const Address& address : record.addresses) {
    const auto entry = addresses_.find(address);
    if (entry != addresses_.end() && entry->second != record.id) {
      return PinConflict{address.text(), true, entry->second, record.id};
    }
  }
  return std::nullopt;
}

Result<bool, PinDrop> Pins::claim(const PeerRecord& record) {
  if (find_conflict(record)) return Fail(PinDrop::kConflict);
  const auto it = entries_.find(record.id);
  const Entry before = it == entries_.end() ? Entry() : it->second;
  if (record.key_binding.sequence < before.key_binding) return false;
  Entry after{before.enrolled_by, record.key_binding.sequence, record.name, record.addresses};
  // Renewal by another delegated hub does not change the enroller. Confirmation by the network key
  // does.
  const bool is_new = it == entries_.end();
  if (is_new || record.origin() == wire::HubTag{}) after.enrolled_by = record.origin();
  after.is_ephemeral = record.is_ephemeral && (is_new || before.is_ephemeral);
  const auto is_pinned = [&](const Address& address) {
    return std::ranges::count(before.addresses, address) > 0;
  };
  const bool changed = before.name != record.name || before.is_ephemeral != after.is_ephemeral ||
                       !std::ranges::all_of(record.addresses, is_pinned);
  if (!changed && after.enrolled_by == before.enrolled_by) return false;
  const bool is_by_network = record.issuer == wire::HubTag{};
  for (const Address& former : before.addresses) {
    const bool is_kept = std::ranges::count(after.addresses, former) > 0;
    if (!is_kept && !is_by_network) after.addresses.push_back(former);
  }
  if (!has_capacity(before, after)) return Fail(PinDrop::kFull);
  release(record.id);
  put(record.id, std::move(after));
  return true;
}

bool Pins::has_capacity(const Entry& before, const Entry& after) const {
  if (after.size() <= before.size()) return true;
  const std::size_t added = after.size() - before.size();
  if (size() + added > kPinsMax || after.addresses.size() > kPinnedAddressesMax) return false;
  return after.enrolled_by == wire::HubTag{} || quota_.within_owner_limit(after.enrolled_by, added);
}

void Pins::put(const Id& id, Entry entry) {
  if (!entry.name.empty()) names_.emplace(entry.name, id);
  for (const Address& address : entry.addresses) addresses_.emplace(address, id);
  quota_.add(entry.enrolled_by, entry.size());
  if (entry.is_ephemeral) ephemeral_.insert(id);
  entries_.emplace(id, std::move(entry));
}

void Pins::release(const Id& id) {
  const auto it = entries_.find(id);
  if (it == entries_.end()) return;
  const Entry& entry = it->second;
  names_.erase(entry.name);
  for (const Address& address : entry.addresses) addresses_.erase(address);
  quota_.remove(entry.enrolled_by, entry.size());
  ephemeral_.erase(id);
  entries_.erase(it);
}

void Pins::release_name(const Id& id) {
  const auto it = entries_.find(id);
  if (it == entries_.end()) return;
  Entry rest = it->second;
  rest.name.clear();
  release(id);
  put(id, std::move(rest));
}

void Pins::release_if(const std::function<bool(const Id&, const wire::HubTag&)>& predicate) {
  std::vector<Id> out;
  for (const auto& [id, entry] : entries_) {
    if (predicate(id, entry.enrolled_by)) out.push_back(id);
  }
  for (const Id& id : out) release(id);
}

std::optional<Id> Pins::holder_of_name(std::string_view name) const {
  const auto it = names_.find(name);
  return it == names_.end() ? std::nullopt : std::optional(it->second);
}

std::optional<Id> Pins::holder_of(const Address& address) const {
  const auto it = addresses_.find(address);
  return it == addresses_.end() ? std::nullopt : std::optional(it->second);
}

std::string Pins::name_of(const Id& id) const {
  const auto it = entries_.find(id);
  return it == entries_.end() ? std::string() : it->second.name;
}

// Format: version u8, count u32le, then per entry: id 17, enrolled by 8, key binding number u64le,
// ephemeral u8, name text8, address count u8, addresses 16 each.
ByteVector Pins::write() const {
  std::size_t size =
      1 + 4 + entries_.size() * (wire::kIdBytes + 8 + 8 + 3) + addresses_.size() * 16;
  for (const auto& [name, id] : names_) size += name.size();
  ByteVector out(size);
  Writer w(out);
  w.u8(kPinsVersion).u32le(static_cast<std::uint32_t>(entries_.size()));
  for (const auto& [id, entry] : entries_) {
    wire::write_id(w, id);
    w.array(entry.enrolled_by).u64le(entry.key_binding).u8(entry.is_ephemeral ? 1 : 0);
    wire::write_text8(w, entry.name);
    w.u8(static_cast<std::uint8_t>(entry.addresses.size()));
    for (const Address& address : entry.addresses) w.array(address.bytes);
  }
  return out;
}

std::optional<Pins> Pins::parse(ConstBytes bytes) {
  Reader r(bytes);
  Pins out;
  if (r.u8() != kPinsVersion) return std::nullopt;
  for (std::uint32_t n = r.u32le(); n > 0 && r.ok(); --n) {
    const auto id = wire::read_id(r);
    PeerRecord record;
    record.enrolled_by = r.array<8>();
    record.key_binding.sequence = r.u64le();
    record.is_ephemeral = r.u8() == 1;
    record.name = as_string_view(wire::read_text8(r));
    for (std::size_t count = r.u8(); count > 0 && r.ok(); --count) {
      record.addresses.push_back(Address{r.array<16>()});
    }
    if (!id || !r.ok()) return std::nullopt;
    record.id = *id;
    if (!out.claim(record)) return std::nullopt;
  }
  return r.finished() ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace ginnel::node
