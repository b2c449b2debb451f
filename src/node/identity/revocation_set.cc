#include "node/identity/revocation_set.h"

#include <algorithm>

#include "base/reader.h"
#include "base/writer.h"
#include "crypto/hash.h"
#include "proto/wire/fields.h"
#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

constexpr std::uint64_t kSecondsMax = std::uint64_t{1} << 33;  // guards against corrupt files

bool retires_name(const wire::Revocation& entry) { return !entry.retired_name.empty(); }

// A thief who deregisters a node must not keep a later revocation from retiring its name.
std::pair<bool, bool> effects_of(const wire::Revocation& entry) {
  return {retires_name(entry), entry.is_removed};
}

auto precedence(const wire::Revocation& entry) {
  return std::pair(effects_of(entry), entry.until_seconds);
}

}  // namespace

std::vector<wire::Revocation> RevocationSet::add(const wire::Revocations& batch, Wall wall) {
  std::vector<wire::Revocation> out;
  if (!wire::verify_signer(batch.signer, network_)) return out;
  Id signer;
  SharedBytes certificate;
  if (batch.signer) {
    signer = wire::derive_id(network_, Role::kHub, batch.signer->identity);
    if (contains(signer)) return out;
    certificate = intern_certificate(signer, wire::to_bytes(*batch.signer));
  }
  for (const wire::Revocation& entry : batch.entries) {
    const auto existing = entries_.find({entry.id, signer});
    const bool exists = existing != entries_.end();
    if (exists && precedence(entry) <= precedence(existing->second.revocation)) continue;
    const bool is_extension =
        exists && effects_of(entry) == effects_of(existing->second.revocation);
    if (entry.until_seconds <= wire::unix_seconds(wall + kRevocationLifetimeMin)) continue;
    if (!wire::verify_revocation(entry, batch.signer, network_, wall)) break;
    if (!insert(signer, certificate, entry)) break;
    if (is_extension) {
      messages_.reset();
    } else {
      out.push_back(entry);
    }
  }
  if (!out.empty()) update_digest();
  return out;
}

bool RevocationSet::has_quota(const Id& signer, std::size_t additional) const {
  const auto count = counts_.find(signer);
  const std::size_t existing = count == counts_.end() ? 0 : count->second;
  const bool signer_allowed = existing > 0 || signer.is_nil() || counts_.size() < kRevokingHubsMax;
  return signer_allowed && existing + additional <= kRevocationsPerSigner;
}

bool RevocationSet::insert(const Id& signer, const SharedBytes& certificate,
                           const wire::Revocation& entry) {
  const auto existing = entries_.find({entry.id, signer});
  if (existing != entries_.end()) {
    existing->second = {entry, certificate};
    return true;
  }
  if (!has_quota(signer)) return false;
  entries_.emplace(Key{entry.id, signer}, Entry{entry, certificate});
  ++counts_[signer];
  // Void a revoked hub's records, since it may have revoked nodes maliciously.
  if (entry.id.is_hub() && counts_.erase(entry.id) > 0) {
    std::erase_if(entries_, [&](const auto& item) { return item.first.signer == entry.id; });
  }
  return true;
}

// All records that were signed with the same certificate share one copy of it.
SharedBytes RevocationSet::intern_certificate(const Id& signer, ConstBytes certificate) const {
  for (const auto& [key, entry] : entries_) {
    if (key.signer == signer && entry.signer == certificate) return entry.signer;
  }
  return SharedBytes(certificate);
}

bool RevocationSet::contains(const Id& id) const {
  const auto it = entries_.lower_bound({id, Id()});
  return it != entries_.end() && it->first.id == id;
}

// Hub Ids sort last ('S' after 'C'), and there are few of them.
bool RevocationSet::contains_hub(const wire::HubTag& hub) const {
  if (hub == wire::HubTag{}) return false;
  const auto first = entries_.lower_bound({Id(Role::kHub, Id::Uuid{}), Id()});
  return std::any_of(first, entries_.end(),
                     [&](const auto& item) { return wire::hub_tag(item.first.id) == hub; });
}

bool RevocationSet::revokes(const PeerRecord& record) const {
  return contains(record.id) || contains_hub(record.issuer) || contains_hub(record.enrolled_by);
}

bool RevocationSet::remove_expired(Wall wall) {
  const auto expired = [&](const auto& item) {
    if (item.second.revocation.until_seconds > wire::unix_seconds(wall)) return false;
    const auto count = counts_.find(item.first.signer);
    if (--count->second == 0) counts_.erase(count);
    return true;
  };
  if (std::erase_if(entries_, expired) == 0) return false;
  update_digest();
  return true;
}

// The digest omits expiry times, or a hub could force a full resync by re-signing a record. It is a
// single hash because a sum or XOR of hashes would let a hub craft collisions.
void RevocationSet::update_digest() {
  messages_.reset();
  if (entries_.empty()) return void(digest_ = {});
  crypto::Blake2s hash;
  hash.update(bytes_of("ginnel revocations v1"));
  for (const auto& [key, entry] : entries_) {
    std::array<std::byte, 2 * wire::kIdBytes> names{};
    Writer w(names);
    wire::write_id(w, key.id);
    if (!key.signer.is_nil()) wire::write_id(w, key.signer);
    hash.update(names);
    if (retires_name(entry.revocation)) hash.update(bytes_of("r"));
    if (entry.revocation.is_removed) hash.update(bytes_of("x"));
  }
  digest_ = Reader(hash.finish()).array<16>();
}

const std::vector<ByteVector>& RevocationSet::messages() const {
  if (!messages_) messages_ = make_messages();
  return *messages_;
}

std::vector<ByteVector> RevocationSet::make_messages() const {
  struct Batch {
    SharedBytes signer;
    wire::Revocations message;
  };
  std::vector<Batch> batches;  // one per certificate; a hub has few
  std::vector<ByteVector> out;
  for (const auto& [key, entry] : entries_) {
    auto batch = std::ranges::find(batches, entry.signer, &Batch::signer);
    if (batch == batches.end()) {
      wire::Revocations message;
      if (!entry.signer.empty()) message.signer = *wire::parse_certificate(entry.signer);
      batch = batches.insert(batches.end(), {entry.signer, std::move(message)});
    }
    auto& entries = batch->message.entries;
    entries.push_back(entry.revocation);
    if (entries.size() < wire::kRevocationsPerMessage) continue;
    out.push_back(wire::to_bytes(batch->message));
    entries.clear();
  }
  for (const Batch& batch : batches) {
    if (!batch.message.entries.empty()) out.push_back(wire::to_bytes(batch.message));
  }
  return out;
}

// Format: messages, each prefixed with its u32le length.
ByteVector RevocationSet::write() const {
  ByteVector out;
  for (const ByteVector& message : messages()) {
    std::array<std::byte, 4> size{};
    Writer(size).u32le(static_cast<std::uint32_t>(message.size()));
    out.insert(out.end(), size.begin(), size.end());
    out.insert(out.end(), message.begin(), message.end());
  }
  return out;
}

void RevocationSet::read(ConstBytes stored, Wall wall) {
  Reader r(stored);
  while (r.ok() && r.remaining() > 0) {
    const auto batch = wire::parse_revocations(r.take(r.u32le()));
    if (!batch) continue;
    // These were valid when stored, so do not reject them because the clock is now behind.
    std::uint64_t now = wire::unix_seconds(wall);
    for (const auto& entry : batch->entries) now = std::max(now, entry.signed_seconds);
    (void)add(*batch, Wall{} + std::chrono::seconds(std::min(now, kSecondsMax)));
  }
}

}  // namespace ginnel::node
