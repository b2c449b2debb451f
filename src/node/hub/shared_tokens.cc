#include "node/hub/shared_tokens.h"

#include "base/reader.h"
#include "base/writer.h"
#include "proto/control/identity.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

using control::RecordItem;

// The hub that signed was one at that time, and its clock was not ahead.
bool may_have_signed(const control::Certificate& hub, std::uint64_t at, Wall wall) {
  const auto grace = static_cast<std::uint64_t>(control::kClockGrace.count());
  return at <= control::seconds_of(wall) + grace && at + grace >= hub.not_before_seconds &&
         at < hub.not_before_seconds + hub.lifetime_seconds;
}

}  // namespace

SharedTokens::News SharedTokens::take(const control::Records& records,
                                      const std::function<bool(const Id&)>& is_revoked, Wall wall) {
  News out;
  std::optional<control::Certificate> hub;  // that signed the items that follow
  for (const RecordItem& item : records.items) {
    if (item.kind == RecordItem::Kind::kHub) {
      hub = signer_of(item.body);
    } else if (hub && item.kind == RecordItem::Kind::kToken) {
      if (is_revoked(control::derive_id(network_, Role::kHub, hub->identity))) continue;
      auto token = control::parse_token_record(item.body);
      if (token && add(*token, *hub, wall)) out.tokens.push_back(*std::move(token));
    } else if (hub && item.kind == RecordItem::Kind::kWithdrawal) {
      const auto end = control::parse_token_withdrawal(item.body);
      if (end && withdraw(*end, *hub)) out.withdrawn.push_back(end->secret_hash);
    }
  }
  return out;
}

// nullopt: it is no hub of this network. What a hub withdrew stays so after its own revocation.
std::optional<control::Certificate> SharedTokens::signer_of(ConstBytes certificate) const {
  auto hub = control::parse_certificate(certificate);
  if (!hub) return std::nullopt;
  // This one was checked before.
  const auto held = certificates_.find(control::derive_id(network_, Role::kHub, hub->identity));
  const bool is_held = held != certificates_.end() && held->second == certificate;
  if (!is_held && !control::verify_signer(*hub, network_)) return std::nullopt;
  return *std::move(hub);
}

bool SharedTokens::has_room(const Id& maker) const {
  const auto count = counts_.find(maker);
  return count == counts_.end() || count->second < kTokensPerHub;
}

bool SharedTokens::add(const control::TokenRecord& record, const control::Certificate& maker,
                       Wall wall) {
  const Id id = control::derive_id(network_, Role::kHub, maker.identity);
  const bool is_over = record.expiry_seconds <= control::seconds_of(wall);
  if (is_over || contains(record.secret_hash) || !has_room(id)) return false;
  if (!may_have_signed(maker, record.made_seconds, wall)) return false;
  if (!control::verify_token_record(record, maker, network_)) return false;
  rows_.emplace(record.secret_hash, Row{.maker = id,
                                        .expiry_seconds = record.expiry_seconds,
                                        .token = control::to_bytes(record),
                                        .maker_certificate = held_certificate(maker),
                                        .withdrawal = {},
                                        .withdrawn_by = {}});
  ++counts_[id];
  return true;
}

bool SharedTokens::withdraw(const control::TokenWithdrawal& withdrawal,
                            const control::Certificate& hub) {
  const auto row = rows_.find(withdrawal.secret_hash);
  if (row == rows_.end() || !row->second.withdrawal.empty()) return false;
  if (!control::verify_withdrawal(withdrawal, hub, network_)) return false;
  row->second.withdrawal = control::to_bytes(withdrawal);
  row->second.withdrawn_by = held_certificate(hub);
  return true;
}

SharedBytes SharedTokens::held_certificate(const control::Certificate& certificate) {
  const Id id = control::derive_id(network_, Role::kHub, certificate.identity);
  SharedBytes& held = certificates_[id];
  const ByteVector bytes = control::to_bytes(certificate);
  if (!(held == bytes)) held = SharedBytes(bytes);
  return held;
}

std::vector<crypto::Digest> SharedTokens::end_those_of(const Id& maker) {
  std::vector<crypto::Digest> out;
  std::erase_if(rows_, [&](const auto& row) {
    if (row.second.maker != maker) return false;
    out.push_back(row.first);
    return true;
  });
  counts_.erase(maker);
  certificates_.erase(maker);
  return out;
}

void SharedTokens::forget_ended(Wall wall) {
  const std::uint64_t now = control::seconds_of(wall);
  std::erase_if(rows_, [&](const auto& row) {
    if (row.second.expiry_seconds > now) return false;
    if (--counts_[row.second.maker] == 0) counts_.erase(row.second.maker);
    return true;
  });
}

TokensDigest SharedTokens::digest() const {
  if (rows_.empty()) return {};
  crypto::Blake2s hash;
  hash.update(bytes_of("ginnel tokens v1"));
  for (const auto& [secret_hash, row] : rows_) {
    const std::byte withdrawn{row.withdrawal.empty() ? std::uint8_t{0} : std::uint8_t{1}};
    hash.update(secret_hash).update(std::span(&withdrawn, 1));
  }
  return Reader(hash.finish()).array<16>();
}

void SharedTokens::tell(const Row& row, control::RecordsWriter& out) {
  out.add(RecordItem::Kind::kToken, row.token, row.maker_certificate);
  if (row.withdrawal.empty()) return;
  out.add(RecordItem::Kind::kWithdrawal, row.withdrawal, row.withdrawn_by);
}

void SharedTokens::tell(control::RecordsWriter& out) const {
  for (const auto& [secret_hash, row] : rows_) tell(row, out);
}

void SharedTokens::tell(const crypto::Digest& secret_hash, control::RecordsWriter& out) const {
  const auto row = rows_.find(secret_hash);
  if (row != rows_.end()) tell(row->second, out);
}

// Format: each message, with its length as u32le before it.
ByteVector SharedTokens::write() const {
  control::RecordsWriter writer({});
  tell(writer);
  ByteVector out;
  for (const ByteVector& message : writer.take()) {
    std::array<std::byte, 4> size{};
    Writer(size).u32le(static_cast<std::uint32_t>(message.size()));
    out.insert(out.end(), size.begin(), size.end());
    out.insert(out.end(), message.begin(), message.end());
  }
  return out;
}

void SharedTokens::read(ConstBytes stored, Wall wall) {
  Reader r(stored);
  while (r.ok() && r.remaining() > 0) {
    const auto records = control::parse_records(r.take(r.u32le()));
    if (!records) continue;
    (void)take(*records, [](const Id&) { return false; }, wall);
  }
}

}  // namespace ginnel::node
