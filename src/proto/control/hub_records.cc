#include "proto/control/hub_records.h"

#include <algorithm>

#include "crypto/sign.h"
#include "proto/control/fields.h"
#include "proto/control/signing.h"

namespace ginnel::control {
namespace {

void encode_terms(const TokenRecord& record, Writer& w) {
  w.put(record.secret_hash).u8(static_cast<std::uint8_t>(record.role)).u8(record.powers);
  w.u64le(record.made_seconds).u64le(record.expiry_seconds).u32le(record.uses);
  write_text8(w, record.name);
  write_tags(w, record.tags);
}

ByteVector message_of(const TokenRecord& record, const Certificate& maker,
                      const crypto::NetworkPublic& network) {
  ByteVector terms(TokenRecord::kBytesMax);
  Writer w(terms);
  encode_terms(record, w);
  return signed_message("ginnel token v1", {network.bytes(), maker.identity.bytes(), w.written()});
}

ByteVector message_of(const TokenWithdrawal& withdrawal, const crypto::NetworkPublic& network) {
  std::array<std::byte, 8> seconds{};
  Writer(seconds).u64le(withdrawal.seconds);
  return signed_message("ginnel token end v1", {network.bytes(), withdrawal.secret_hash, seconds});
}

crypto::Digest read_digest(Reader& r) {
  crypto::Digest out{};
  const ConstBytes bytes = r.take(out.size());
  std::ranges::copy(bytes, out.begin());
  return out;
}

}  // namespace

Result<Held, Drop> parse_held(ConstBytes body) {
  Reader r(body);
  Held out;
  out.revocations = r.array<16>();
  out.tokens = r.array<16>();
  for (std::uint64_t& shelf : out.members) shelf = r.u64le();
  return finish(r, out);
}

void encode(const Held& held, Writer& w) {
  w.array(held.revocations).array(held.tokens);
  for (const std::uint64_t shelf : held.members) w.u64le(shelf);
}

Result<Records, Drop> parse_records(ConstBytes body) {
  if (body.size() > Records::kBytesMax) return Fail(Drop::kTooLong);
  Reader r(body);
  Records out;
  out.revocations = r.array<16>();
  while (r.ok() && r.remaining() > 0) {
    const auto kind = static_cast<RecordItem::Kind>(r.u8());
    out.items.push_back({kind, read_blob16(r)});
  }
  return finish(r, std::move(out));
}

void encode(const Records& records, Writer& w) {
  w.array(records.revocations);
  for (const RecordItem& item : records.items) {
    w.u8(static_cast<std::uint8_t>(item.kind));
    write_blob16(w, item.body);
  }
}

void RecordsWriter::add(RecordItem::Kind kind, ConstBytes body, ConstBytes hub) {
  constexpr std::size_t kItemHeaderBytes = 3;
  const std::size_t size = 2 * kItemHeaderBytes + hub.size() + body.size();
  if (message_.size() + size > Records::kBytesMax) begin();
  if (message_.empty()) begin();
  if (!hub.empty() && !equal(hub, hub_)) {
    hub_ = to_vector(hub);
    put(RecordItem::Kind::kHub, hub);
  }
  put(kind, body);
}

void RecordsWriter::begin() {
  if (!message_.empty()) done_.push_back(std::move(message_));
  message_ = to_vector(std::as_bytes(std::span(revocations_)));
  hub_.clear();
}

void RecordsWriter::put(RecordItem::Kind kind, ConstBytes body) {
  std::array<std::byte, 3> header{};
  Writer(header).u8(static_cast<std::uint8_t>(kind)).u16le(static_cast<std::uint16_t>(body.size()));
  message_.insert(message_.end(), header.begin(), header.end());
  message_.insert(message_.end(), body.begin(), body.end());
}

std::vector<ByteVector> RecordsWriter::take() {
  if (!message_.empty()) done_.push_back(std::exchange(message_, {}));
  return std::exchange(done_, {});
}

// --- tokens

Result<TokenRecord, Drop> parse_token_record(ConstBytes body) {
  Reader r(body);
  TokenRecord out;
  out.secret_hash = read_digest(r);
  const auto role = read_role(r);
  out.powers = r.u8();
  out.made_seconds = r.u64le();
  out.expiry_seconds = r.u64le();
  out.uses = r.u32le();
  out.name = text_of(read_text8(r));
  if (!role || out.uses == 0 || !(out.name.empty() || is_name(out.name))) return refused(r);
  out.role = *role;
  auto tags = read_tags(r);
  if (!tags) return Fail(tags.error());
  out.tags = *std::move(tags);
  out.signature = read_key<crypto::Signature>(r);
  return finish(r, std::move(out));
}

void encode(const TokenRecord& record, Writer& w) {
  encode_terms(record, w);
  w.put(record.signature.bytes());
}

void sign_token_record(TokenRecord& record, const Certificate& maker,
                       const crypto::IdentitySecret& hub, const crypto::NetworkPublic& network) {
  record.signature = crypto::sign(hub, message_of(record, maker, network));
}

void sign_token_record(TokenRecord& record, const Certificate& maker,
                       const crypto::NetworkSecret& network_key) {
  const auto network = crypto::public_of(network_key);
  record.signature = crypto::sign(network_key, message_of(record, maker, network));
}

bool verify_token_record(const TokenRecord& record, const Certificate& maker,
                         const crypto::NetworkPublic& network) {
  const ByteVector message = message_of(record, maker, network);
  if (record.role == Role::kHub) return crypto::verify(network, message, record.signature);
  const bool may_invite = maker.delegation && maker.delegation->may_certify(record.role);
  return may_invite && crypto::verify(maker.identity, message, record.signature);
}

Result<TokenWithdrawal, Drop> parse_token_withdrawal(ConstBytes body) {
  Reader r(body);
  TokenWithdrawal out;
  out.secret_hash = read_digest(r);
  out.seconds = r.u64le();
  out.signature = read_key<crypto::Signature>(r);
  return finish(r, std::move(out));
}

void encode(const TokenWithdrawal& withdrawal, Writer& w) {
  w.put(withdrawal.secret_hash).u64le(withdrawal.seconds).put(withdrawal.signature.bytes());
}

void sign_withdrawal(TokenWithdrawal& withdrawal, const crypto::IdentitySecret& hub,
                     const crypto::NetworkPublic& network) {
  withdrawal.signature = crypto::sign(hub, message_of(withdrawal, network));
}

bool verify_withdrawal(const TokenWithdrawal& withdrawal, const Certificate& hub,
                       const crypto::NetworkPublic& network) {
  return hub.delegation &&
         crypto::verify(hub.identity, message_of(withdrawal, network), withdrawal.signature);
}

// --- members

Result<MemberRecord, Drop> parse_member_record(ConstBytes body) {
  Reader r(body);
  MemberRecord out;
  out.since_seconds = r.u64le();
  out.chain = r.take(r.remaining());
  if (out.chain.empty()) return refused(r);
  return finish(r, out);
}

ByteVector member_item(std::uint64_t since_seconds, ConstBytes chain) {
  ByteVector out(8 + chain.size());
  Writer(out).u64le(since_seconds).put(chain);
  return out;
}

}  // namespace ginnel::control
