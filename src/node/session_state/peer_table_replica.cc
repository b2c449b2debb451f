#include "node/session_state/peer_table_replica.h"

#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::node {

using wire::ControlType;

PeerTableReplica::PeerTableReplica(const crypto::NetworkPublic& network) : network_(network) {}

bool PeerTableReplica::handle(ControlType type, ConstBytes body) {
  switch (type) {
    case ControlType::kSnapshotBegin: return begin_snapshot(body) || fail();
    case ControlType::kTableEntries: return add_entries(body) || fail();
    case ControlType::kSnapshotEnd: return end_snapshot(body) || fail();
    case ControlType::kDelta: return apply_delta(body) || fail();
    case ControlType::kIssuer: return add_issuer(body) || fail();
    default: return true;
  }
}

std::optional<TableChange> PeerTableReplica::poll_change() {
  if (changes_.empty()) return std::nullopt;
  TableChange out = std::move(changes_.front());
  changes_.pop_front();
  return out;
}

// Keep the certificates: a hub that did not notice the outage may still refer to them by hash.
void PeerTableReplica::reset_position() {
  position_ = {};
  pending_.reset();
  changes_.clear();
}

bool PeerTableReplica::fail() {
  pending_.reset();
  needs_snapshot_ = true;
  return false;
}

bool PeerTableReplica::begin_snapshot(ConstBytes body) {
  const auto message = wire::parse_snapshot_begin(body);
  if (!message || message->entry_count > kTableEntriesMax) return false;
  pending_ = PendingSnapshot{*message, {}, {}};
  return true;
}

bool PeerTableReplica::add_entries(ConstBytes body) {
  if (!pending_) return false;
  wire::TableEntryReader entries(body);
  while (const auto entry = entries.next()) {
    ByteVector leaf;
    auto set = resolve(*entry, leaf);
    if (!set || pending_->entries.size() >= pending_->header.entry_count) return false;
    pending_->leaves.insert_or_assign(set->id, std::move(leaf));
    const Id id = set->id;
    pending_->entries.insert_or_assign(id, *std::move(set));
  }
  return !entries.drop();
}

bool PeerTableReplica::end_snapshot(ConstBytes body) {
  const auto message = wire::parse_snapshot_end(body);
  if (!message || !pending_) return false;
  for (const auto& [id, leaf] : leaves_) {
    if (!pending_->entries.contains(id)) changes_.push_back(EntryRemoved{id});
  }
  for (auto& [id, entry] : pending_->entries) changes_.push_back(std::move(entry));
  leaves_.clear();
  by_hash_.clear();
  for (auto& [id, leaf] : pending_->leaves) set_leaf(id, std::move(leaf));
  position_ = {pending_->header.position.epoch, message->sequence};
  pending_.reset();
  needs_snapshot_ = false;
  return true;
}

bool PeerTableReplica::apply_delta(ConstBytes body) {
  const auto delta = wire::parse_delta(body);
  if (!delta || pending_) return false;
  if (position_.epoch == 0) return false;
  if (delta->sequence <= position_.sequence) return true;  // duplicate
  if (delta->sequence != position_.sequence + 1) return false;
  if (delta->op == wire::Delta::Op::kRemove) {
    erase_leaf(delta->removed);
    changes_.push_back(EntryRemoved{delta->removed});
  } else {
    ByteVector leaf;
    auto set = resolve(delta->entry, leaf);
    if (!set || (leaves_.size() >= kTableEntriesMax && !leaves_.contains(set->id))) return false;
    set_leaf(set->id, std::move(leaf));
    changes_.push_back(*std::move(set));
  }
  position_.sequence = delta->sequence;
  return true;
}

bool PeerTableReplica::add_issuer(ConstBytes body) {
  const auto issuer = wire::parse_issuer(body);
  if (!issuer) return false;
  if (issuers_.size() >= kIssuersMax) issuers_.clear();
  const auto hash = wire::key_hash(issuer->certificate.identity);
  issuers_.insert_or_assign(hash, issuer->certificate);
  return true;
}

const ByteVector* PeerTableReplica::find_leaf(ConstBytes hash) const {
  crypto::Digest digest{};
  if (hash.size() != digest.size()) return nullptr;
  std::ranges::copy(hash, digest.begin());
  const auto id = by_hash_.find(digest);
  if (id == by_hash_.end()) return nullptr;
  const auto leaf = leaves_.find(id->second);
  return leaf == leaves_.end() ? nullptr : &leaf->second;
}

void PeerTableReplica::set_leaf(const Id& id, ByteVector leaf) {
  erase_leaf(id);
  by_hash_.insert_or_assign(wire::certificate_hash(leaf), id);
  leaves_.insert_or_assign(id, std::move(leaf));
}

void PeerTableReplica::erase_leaf(const Id& id) {
  const auto it = leaves_.find(id);
  if (it == leaves_.end()) return;
  by_hash_.erase(wire::certificate_hash(it->second));
  leaves_.erase(it);
}

std::optional<EntryUpdated> PeerTableReplica::resolve(const wire::TableEntry& entry,
                                                      ByteVector& leaf_bytes) const {
  if (entry.certificate_by_hash) {
    const ByteVector* known = find_leaf(entry.certificate);
    if (!known) return std::nullopt;
    leaf_bytes = *known;
  } else {
    leaf_bytes = to_vector(entry.certificate);
  }
  const auto leaf = wire::parse_certificate(leaf_bytes);
  if (!leaf) return std::nullopt;
  wire::Chain chain{*leaf, std::nullopt};
  if (leaf->issuer != wire::key_hash(network_)) {
    const auto issuer = issuers_.find(leaf->issuer);
    if (issuer == issuers_.end()) return std::nullopt;
    chain.issuer = issuer->second;
  }
  return EntryUpdated{.id = wire::derive_id(network_, leaf->role, leaf->identity),
                      .chain = wire::to_bytes(chain),
                      .network_info = to_vector(entry.network_info),
                      .relay_index = entry.relay_index,
                      .online = entry.state == wire::TableEntry::State::kOnline};
}

}  // namespace ginnel::node
