#include "proto/records/record_set.h"

#include "crypto/hash.h"

namespace ginnel::records {
namespace {

// The secondary indexes follow the kinds in RecordSet::index_.
enum SecondaryIndex : std::size_t {
  kByInvitation = std::variant_size_v<Body>,
  kByName,
  kByBoundName,
  kByBindingKey,
  kByAddress
};

}  // namespace

Subject::Subject(const Id& id) {
  Writer(bytes).u8(static_cast<std::uint8_t>(id.role())).array(id.uuid());
}
Subject::Subject(const Key& key) : Subject(hash_of(key.bytes())) {}
Subject::Subject(const Hash& hash) { Writer(bytes).array(hash); }

bool RecordSet::IndexKey::operator<(const IndexKey& other) const {
  const auto order = std::tie(kind, subject) <=> std::tie(other.kind, other.subject);
  if (order != 0) return order < 0;
  return other.record && (!record || record->hash < other.record->hash);
}

std::vector<RecordSet::IndexKey> RecordSet::index_keys(const Entry& entry) {
  const Record& record = *entry.record;
  std::vector<IndexKey> out{{record.body.index(), entry.subject, entry.record}};
  if (const auto* lease = record.get_if<Lease>()) {
    out.push_back({kByInvitation, lease->enrollment.invitation, entry.record});
    out.push_back({kByName, hash_of(bytes_of(lease->enrollment.name)), entry.record});
    out.push_back({kByAddress, hash_of(lease->ipv4.wire()), entry.record});
  }
  const auto* terms = record.get_if<Invitation>();
  if (terms && terms->ipv4) out.push_back({kByAddress, hash_of(terms->ipv4->wire()), entry.record});
  if (terms && terms->is_binding()) out.push_back({kByBindingKey, terms->key, entry.record});
  if (terms && !terms->name.empty())
    out.push_back({kByBoundName, hash_of(bytes_of(terms->name)), entry.record});
  if (const auto* client = record.get_if<WgClient>())
    out.push_back({kByAddress, hash_of(client->ipv4.wire()), entry.record});
  if (const auto* reservation = record.get_if<Reservation>()) {
    for (const Address& address : reservation->addresses)
      out.push_back({kByAddress, hash_of(address.wire()), entry.record});
  }
  return out;
}

// Requires that `entry` is not in the index. A node counts once, however many leases it has.
void RecordSet::count_node(const Entry& entry, int change) {
  const auto* lease = entry.record->get_if<Lease>();
  if (!lease) return;
  const Hash& invitation = lease->enrollment.invitation;
  for (const RecordPtr& other : select(kind_of<Lease>(), entry.subject)) {
    if (other->as<Lease>().enrollment.invitation == invitation) return;
  }
  if ((node_counts_[invitation] += change) == 0) node_counts_.erase(invitation);
}

void RecordSet::add(Entry entry) {
  const RecordPtr record = entry.record;
  count_node(entry, 1);
  for (const IndexKey& key : index_keys(entry)) index_.insert(key);
  ++additions_;
  Usage& usage = usage_[entry.account];
  ++usage.count;
  usage.bytes += record->size;
  invalidate_caches(entry.audience);
  changes_.push_back({Change::Type::kAdded, record});
  entries_.emplace(record->hash, std::move(entry));
}

void RecordSet::erase(Hash hash) {
  const auto node = entries_.extract(hash);
  if (!node) return;
  const Entry& entry = node.mapped();
  for (const IndexKey& key : index_keys(entry)) index_.erase(key);
  count_node(entry, -1);
  Usage& usage = usage_[entry.account];
  usage.bytes -= entry.record->size;
  if (--usage.count == 0) usage_.erase(entry.account);
  invalidate_caches(entry.audience);
  changes_.push_back({Change::Type::kErased, entry.record});
}

void RecordSet::set_audience(const Hash& hash, Audience audience) {
  Entry& entry = entries_.at(hash);
  const Audience before = std::exchange(entry.audience, audience);
  if (audience != before) invalidate_caches(std::min(audience, before));
  if (audience < before) changes_.push_back({Change::Type::kAudienceWidened, entry.record});
}

void RecordSet::invalidate_caches(Audience changed) {
  digests_.erase(digests_.lower_bound(changed), digests_.end());
  inventories_.erase(inventories_.lower_bound(changed), inventories_.end());
}

const RecordSet::Entry* RecordSet::find(const Hash& hash) const {
  const auto found = entries_.find(hash);
  return found == entries_.end() ? nullptr : &found->second;
}

RecordPtr RecordSet::get(const Hash& hash) const {
  const Entry* entry = find(hash);
  return entry ? entry->record : nullptr;
}

std::vector<RecordPtr> RecordSet::select(std::size_t kind) const {
  std::vector<RecordPtr> out;
  const auto end = index_.lower_bound({kind + 1, Subject(), nullptr});
  for (auto it = index_.lower_bound({kind, Subject(), nullptr}); it != end; ++it)
    out.push_back(it->record);
  return out;
}

std::vector<RecordPtr> RecordSet::select(std::size_t kind, const Subject& subject) const {
  std::vector<RecordPtr> out;
  for (auto it = index_.lower_bound({kind, subject, nullptr}); it != index_.end(); ++it) {
    if (it->kind != kind || it->subject != subject) break;
    out.push_back(it->record);
  }
  return out;
}

std::vector<RecordPtr> RecordSet::leases_under(const Hash& invitation) const {
  return select(kByInvitation, invitation);
}

std::size_t RecordSet::nodes_under(const Hash& invitation) const {
  const auto found = node_counts_.find(invitation);
  return found == node_counts_.end() ? 0 : static_cast<std::size_t>(found->second);
}

std::vector<RecordPtr> RecordSet::leases_enrolled_as(std::string_view name) const {
  return select(kByName, hash_of(bytes_of(name)));
}

std::vector<RecordPtr> RecordSet::invitations_bound_to(std::string_view name) const {
  return select(kByBoundName, hash_of(bytes_of(name)));
}

std::vector<RecordPtr> RecordSet::bindings_with(const Key& key) const {
  return select(kByBindingKey, key);
}

std::vector<RecordPtr> RecordSet::assignments_of(const Address& address) const {
  return select(kByAddress, hash_of(address.wire()));
}

RecordSet::Usage RecordSet::usage(const Subject& account) const {
  const auto found = usage_.find(account);
  return found == usage_.end() ? Usage() : found->second;
}

const std::vector<Hash>& RecordSet::inventory(Audience scope) const {
  const auto [cached, is_new] = inventories_.try_emplace(scope);
  std::vector<Hash>& out = cached->second;
  if (!is_new) return out;
  std::vector<std::tuple<Audience, std::size_t, std::uint64_t, Hash>> order;
  for (const auto& [hash, entry] : entries_) {
    if (entry.audience <= scope)
      order.emplace_back(entry.audience, entry.record->body.index(), ~entry.record->version, hash);
  }
  // Newer versions come first, so that the receiver never applies one that is superseded.
  std::ranges::sort(order);
  for (const auto& item : order) out.push_back(std::get<Hash>(item));
  return out;
}

// A sum or XOR of hashes would be incremental, but would let a signer craft collisions.
const SetDigest& RecordSet::digest(Audience scope) const {
  const auto [cached, is_new] = digests_.try_emplace(scope);
  if (!is_new) return cached->second;
  crypto::Blake2s state;
  for (const auto& [hash, entry] : entries_) {
    if (entry.audience <= scope) state.update(bytes_of(hash));
  }
  return cached->second = Reader(state.finish()).array<sizeof(SetDigest)>();
}

}  // namespace ginnel::records
