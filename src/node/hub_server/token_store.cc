#include "node/hub_server/token_store.h"

#include "base/assert.h"
#include "base/reader.h"
#include "base/writer.h"
#include "proto/wire/identity.h"

namespace ginnel::node {
namespace {

using wire::RejectCode;

constexpr std::uint8_t kTokenStoreVersion = 3;
// Expired tokens are kept for a while so that they are reported as expired rather than unknown.
constexpr std::chrono::seconds kExpiredTokenRetention = std::chrono::hours(24);

void append(ByteVector& out, ConstBytes bytes) {
  out.insert(out.end(), bytes.begin(), bytes.end());
}

void append_u32(ByteVector& out, std::size_t value) {
  std::array<std::byte, 4> bytes{};
  Writer(bytes).u32le(static_cast<std::uint32_t>(value));
  append(out, bytes);
}

void append_text(ByteVector& out, std::string_view text) {
  append_u32(out, text.size());
  append(out, bytes_of(text));
}

// Token states in the file format.
constexpr std::uint8_t kActiveToken = 0;
constexpr std::uint8_t kCanceledToken = 1;
constexpr std::uint8_t kActiveKeyToken = 2;  // grants the network key

std::string read_text(Reader& r) { return std::string(as_string_view(r.take(r.u32le()))); }

}  // namespace

std::size_t TokenStore::Entry::used() const {
  std::size_t counted = 0;
  for (const auto& [hub, count] : use_counts) counted += count;
  return std::max(counted, redeemed.size());
}

const TokenStore::Entry* TokenStore::find(const wire::TokenSecret& secret) const {
  const auto it = entries_.find(wire::token_secret_hash(secret));
  return it == entries_.end() ? nullptr : &it->second;
}

void TokenStore::remove_expired(Wall wall) {
  const std::uint64_t now = wire::unix_seconds(wall);
  std::erase_if(entries_, [&](const auto& entry) {
    return entry.second.terms.expiry_seconds +
               static_cast<std::uint64_t>(kExpiredTokenRetention.count()) <
           now;
  });
}

bool TokenStore::add(const crypto::Digest& secret_hash, TokenTerms terms, Wall wall) {
  remove_expired(wall);
  if (entries_.size() >= kTokensMax) return false;
  entries_.emplace(secret_hash, Entry{std::move(terms), false, {}});
  return true;
}

// The tag is a prefix of the hash, which is the map key.
TokenStore::Entries::iterator TokenStore::find(const wire::InviteTag& tag) {
  crypto::Digest first{};
  std::ranges::copy(std::as_bytes(std::span(tag)), first.begin());
  const auto it = entries_.lower_bound(first);
  return it != entries_.end() && wire::token_tag(it->first) == tag ? it : entries_.end();
}

std::vector<ByteVector> TokenStore::chains() const {
  std::vector<ByteVector> out;
  for (const auto& [hash, entry] : entries_) {
    for (const auto& [identity, chain] : entry.redeemed) out.push_back(chain);
  }
  return out;
}

std::vector<TokenStore::Overused> TokenStore::overused(const crypto::NetworkPublic& network) const {
  std::vector<Overused> out;
  for (const auto& [hash, entry] : entries_) {
    if (entry.redeemed.size() <= entry.terms.uses) continue;
    Overused& token = out.emplace_back(Overused{entry.terms.uses, {}});
    for (const auto& [identity, chain] : entry.redeemed) {
      token.redeemers.push_back(wire::derive_id(network, entry.terms.role, identity));
    }
  }
  return out;
}

std::optional<crypto::Digest> TokenStore::cancel(const wire::InviteTag& tag) {
  const auto it = find(tag);
  if (it == entries_.end()) return std::nullopt;
  it->second.canceled = true;
  return it->first;
}

const TokenTerms* TokenStore::terms(const wire::InviteTag& tag) const {
  const auto it = const_cast<TokenStore*>(this)->find(tag);
  return it == entries_.end() ? nullptr : &it->second.terms;
}

std::vector<TokenSummary> TokenStore::list() const {
  std::vector<TokenSummary> out;
  for (const auto& [hash, entry] : entries_) {
    out.push_back({wire::token_tag(hash), &entry.terms, entry.used(), entry.canceled, hash});
  }
  return out;
}

bool TokenStore::merge_redemption(const wire::InviteTag& tag,
                                  const crypto::IdentityPublic& identity, ConstBytes chain) {
  const auto entry = tag == wire::InviteTag{} ? entries_.end() : find(tag);
  if (entry == entries_.end()) return false;
  return entry->second.redeemed.emplace(identity, to_vector(chain)).second;
}

Result<const TokenTerms*, RejectCode> TokenStore::check(const wire::TokenSecret& secret,
                                                        const crypto::IdentityPublic& identity,
                                                        Role role, Wall wall) const {
  const Entry* entry = find(secret);
  if (!entry) return Fail(RejectCode::kTokenInvalid);
  if (entry->canceled) return Fail(RejectCode::kTokenCancelled);
  if (entry->terms.expiry_seconds <= wire::unix_seconds(wall))
    return Fail(RejectCode::kTokenExpired);
  if (entry->terms.role != role) return Fail(RejectCode::kNotAllowed);
  const bool is_repeat = entry->redeemed.contains(identity);
  if (!is_repeat && entry->used() >= entry->terms.uses) return Fail(RejectCode::kTokenUsed);
  return &entry->terms;
}

const ByteVector* TokenStore::redeemed(const wire::TokenSecret& secret,
                                       const crypto::IdentityPublic& identity) const {
  const Entry* entry = find(secret);
  if (!entry) return nullptr;
  const auto it = entry->redeemed.find(identity);
  return it == entry->redeemed.end() ? nullptr : &it->second;
}

void TokenStore::redeem(const wire::TokenSecret& secret, const crypto::IdentityPublic& identity,
                        ByteVector chain) {
  const auto it = entries_.find(wire::token_secret_hash(secret));
  GINNEL_ASSERT(it != entries_.end());
  it->second.redeemed.insert_or_assign(identity, std::move(chain));
}

void TokenStore::undo_redemption(const wire::InviteTag& tag,
                                 const crypto::IdentityPublic& identity) {
  const auto entry = find(tag);
  if (entry != entries_.end()) entry->second.redeemed.erase(identity);
}

void TokenStore::count_use(const wire::InviteTag& tag, const wire::HubTag& hub) {
  ++find(tag)->second.use_counts[hub];
}

void TokenStore::uncount_use(const wire::InviteTag& tag, const wire::HubTag& hub) {
  const auto entry = find(tag);
  if (entry == entries_.end()) return;
  auto& counts = entry->second.use_counts;
  if (const auto own = counts.find(hub); own != counts.end() && --own->second == 0)
    counts.erase(own);
}

bool TokenStore::merge_use_count(const wire::TokenUseCount& uses) {
  const auto entry = find(uses.token);
  if (entry == entries_.end() || !entry->second.terms.is_ephemeral || uses.count == 0) return false;
  auto& counts = entry->second.use_counts;
  const bool has_room = counts.size() < kCountingHubsMax || counts.contains(uses.hub);
  std::uint32_t& known = counts[has_room ? uses.hub : wire::HubTag{}];
  const std::uint32_t count = std::min(uses.count, entry->second.terms.uses);
  return std::exchange(known, std::max(known, count)) < count;
}

std::vector<wire::TokenUseCount> TokenStore::use_counts(Wall wall) const {
  std::vector<wire::TokenUseCount> out;
  for (const auto& [hash, entry] : entries_) {
    if (entry.canceled || entry.terms.expiry_seconds <= wire::unix_seconds(wall)) continue;
    for (const auto& [hub, count] : entry.use_counts)
      out.push_back({wire::token_tag(hash), hub, count});
  }
  return out;
}

// Format: version u8 | entries u32 | each: hash 32, role u8, state u8, expiry u64, uses u32,
// name, tags u32, each: key, value as u32 length and bytes | redemptions u32, each: identity 32,
// chain u32 + bytes | ephemeral u8 | predecessors u32, each: Id as text | use counts u32, each: hub
// 8, count u32
ByteVector TokenStore::write() const {
  ByteVector out{std::byte{kTokenStoreVersion}};
  append_u32(out, entries_.size());
  for (const auto& [hash, entry] : entries_) {
    append(out, hash);
    std::array<std::byte, 14> fixed{};
    Writer(fixed)
        .u8(static_cast<std::uint8_t>(entry.terms.role))
        .u8(entry.canceled                   ? kCanceledToken
            : entry.terms.grants_network_key ? kActiveKeyToken
                                             : kActiveToken)
        .u64le(entry.terms.expiry_seconds)
        .u32le(entry.terms.uses);
    append(out, fixed);
    append_text(out, entry.terms.name);
    append_u32(out, entry.terms.tags.size());
    for (const auto& tag : entry.terms.tags) {
      append_text(out, tag.key);
      append_text(out, tag.value);
    }
    append_u32(out, entry.redeemed.size());
    for (const auto& [identity, chain] : entry.redeemed) {
      append(out, identity.bytes());
      append_text(out, as_string_view(chain));
    }
    out.push_back(static_cast<std::byte>(entry.terms.is_ephemeral));
    append_u32(out, entry.terms.predecessors.size());
    for (const Id& id : entry.terms.predecessors) append_text(out, id.text());
    append_u32(out, entry.use_counts.size());
    for (const auto& [hub, count] : entry.use_counts) {
      append(out, bytes_of(hub));
      append_u32(out, count);
    }
  }
  return out;
}

std::optional<TokenStore> TokenStore::parse(ConstBytes bytes) {
  Reader r(bytes);
  TokenStore out;
  if (r.u8() != kTokenStoreVersion) return std::nullopt;
  const std::uint32_t count = r.u32le();
  if (count > kTokensMax) return std::nullopt;
  for (std::uint32_t i = 0; i < count && r.ok(); ++i) {
    crypto::Digest hash{};
    std::ranges::copy(r.take(hash.size()), hash.begin());
    Entry entry;
    entry.terms.role = r.u8() == 'S' ? Role::kHub : Role::kPeer;
    const std::uint8_t state = r.u8();
    entry.canceled = state == kCanceledToken;
    entry.terms.grants_network_key = state == kActiveKeyToken;
    entry.terms.expiry_seconds = r.u64le();
    entry.terms.uses = r.u32le();
    entry.terms.name = read_text(r);
    for (std::uint32_t n = r.u32le(); n > 0 && r.ok(); --n) {
      std::string key = read_text(r);
      entry.terms.tags.push_back({std::move(key), read_text(r)});
    }
    for (std::uint32_t n = r.u32le(); n > 0 && r.ok(); --n) {
      const auto identity = crypto::IdentityPublic::from(r.take(crypto::kKeyBytes));
      ByteVector chain = to_vector(r.take(r.u32le()));
      if (identity) entry.redeemed.emplace(*identity, std::move(chain));
    }
    entry.terms.is_ephemeral = r.u8() == 1;
    for (std::uint32_t n = r.u32le(); n > 0 && r.ok(); --n) {
      const auto id = Id::parse(read_text(r));
      if (!id) return std::nullopt;
      entry.terms.predecessors.push_back(*id);
    }
    for (std::uint32_t n = r.u32le(); n > 0 && r.ok(); --n) {
      const wire::HubTag hub = r.array<8>();
      entry.use_counts[hub] = r.u32le();
    }
    out.entries_.emplace(hash, std::move(entry));
  }
  return r.finished() ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace ginnel::node
