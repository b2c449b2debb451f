#include "node/identity/pins.h"

#include <algorithm>

#include "base/reader.h"
#include "base/writer.h"
#include "proto/control/fields.h"

namespace ginnel::node {
namespace {

constexpr std::uint8_t kPinsVersion = 2;

}  // namespace

std::optional<Clash> Pins::clash_of(const PeerRecord& record) const {
  if (const auto name = names_.find(record.name);
      name != names_.end() && name->second != record.id) {
    return Clash{record.name, false, name->second, record.id};
  }
  for (const Address& address : record.addresses) {
    const auto held = addresses_.find(address);
    if (held != addresses_.end() && held->second != record.id) {
      return Clash{address.text(), true, held->second, record.id};
    }
  }
  return std::nullopt;
}

Result<bool, PinDrop> Pins::claim(const PeerRecord& record) {
  if (clash_of(record)) return Fail(PinDrop::kClash);
  const auto it = held_.find(record.id);
  const Held before = it == held_.end() ? Held() : it->second;
  if (record.consent.number < before.consent) return false;
  Held after{before.let_in_by, record.consent.number, record.name, record.addresses};
  // Another hub may certify the node later, but that hub did not let it in. The network key does
  // become responsible for the node.
  const bool is_new = it == held_.end();
  if (is_new || record.origin() == control::HubTag{}) after.let_in_by = record.origin();
  const auto is_held = [&](const Address& address) {
    return std::ranges::count(before.addresses, address) > 0;
  };
  const bool has_news =
      before.name != record.name || !std::ranges::all_of(record.addresses, is_held);
  if (!has_news && after.let_in_by == before.let_in_by) return false;
  const bool is_by_network = record.issuer == control::HubTag{};
  for (const Address& former : before.addresses) {
    const bool is_kept = std::ranges::count(after.addresses, former) > 0;
    if (!is_kept && !is_by_network) after.addresses.push_back(former);
  }
  if (!has_room(before, after)) return Fail(PinDrop::kFull);
  release(record.id);
  put(record.id, std::move(after));
  return true;
}

// Only additional pins need room.
bool Pins::has_room(const Held& before, const Held& after) const {
  if (after.size() <= before.size()) return true;
  const std::size_t more = after.size() - before.size();
  if (size() + more > kPinsMax || after.addresses.size() > kPinnedAddressesMax) return false;
  return after.let_in_by == control::HubTag{} || shares_.has_share(after.let_in_by, more);
}

void Pins::put(const Id& id, Held held) {
  if (!held.name.empty()) names_.emplace(held.name, id);
  for (const Address& address : held.addresses) addresses_.emplace(address, id);
  shares_.add(held.let_in_by, held.size());
  held_.emplace(id, std::move(held));
}

void Pins::release(const Id& id) {
  const auto it = held_.find(id);
  if (it == held_.end()) return;
  const Held& held = it->second;
  names_.erase(held.name);
  for (const Address& address : held.addresses) addresses_.erase(address);
  shares_.remove(held.let_in_by, held.size());
  held_.erase(it);
}

void Pins::release_name(const Id& id) {
  const auto it = held_.find(id);
  if (it == held_.end()) return;
  Held rest = it->second;
  rest.name.clear();
  release(id);
  put(id, std::move(rest));
}

void Pins::release_if(const std::function<bool(const Id&, const control::HubTag&)>& is_out) {
  std::vector<Id> out;
  for (const auto& [id, held] : held_) {
    if (is_out(id, held.let_in_by)) out.push_back(id);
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

// Format: version u8 | count u32le | each: id 17, let in by 8, consent u64le, name text8, address
// count u8, addresses 16
ByteVector Pins::write() const {
  std::size_t size =
      1 + 4 + held_.size() * (control::kIdBytes + 8 + 8 + 1 + 1) + addresses_.size() * 16;
  for (const auto& [name, id] : names_) size += name.size();
  ByteVector out(size);
  Writer w(out);
  w.u8(kPinsVersion).u32le(static_cast<std::uint32_t>(held_.size()));
  for (const auto& [id, held] : held_) {
    control::write_id(w, id);
    w.array(held.let_in_by).u64le(held.consent);
    control::write_text8(w, held.name);
    w.u8(static_cast<std::uint8_t>(held.addresses.size()));
    for (const Address& address : held.addresses) w.array(address.bytes);
  }
  return out;
}

std::optional<Pins> Pins::parse(ConstBytes bytes) {
  Reader r(bytes);
  Pins out;
  if (r.u8() != kPinsVersion) return std::nullopt;
  for (std::uint32_t n = r.u32le(); n > 0 && r.ok(); --n) {
    const auto id = control::read_id(r);
    PeerRecord record;
    record.let_in_by = r.array<8>();
    record.consent.number = r.u64le();
    record.name = text_of(control::read_text8(r));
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
