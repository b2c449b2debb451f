#include "proto/wire/hub_records.h"

#include <algorithm>

#include "crypto/sign.h"
#include "proto/wire/fields.h"
#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

void encode_token_fields(const TokenRecord& record, Writer& w) {
  w.put(record.secret_hash).u8(static_cast<std::uint8_t>(record.role)).u8(record.permissions);
  w.u64le(record.created_seconds).u64le(record.expiry_seconds).u32le(record.uses);
  write_text8(w, record.name);
  write_tags(w, record.tags);
}

ByteVector signing_input(const TokenRecord& record, const Certificate& issuer,
                         const crypto::NetworkPublic& network) {
  ByteVector fields(TokenRecord::kBytesMax);
  Writer w(fields);
  encode_token_fields(record, w);
  return make_signing_input("ginnel token v1",
                            {network.bytes(), issuer.identity.bytes(), w.written()});
}

ByteVector signing_input(const TokenCancellation& cancellation,
                         const crypto::NetworkPublic& network) {
  std::array<std::byte, 8> seconds{};
  Writer(seconds).u64le(cancellation.seconds);
  return make_signing_input("ginnel token end v1",
                            {network.bytes(), cancellation.secret_hash, seconds});
}

crypto::Digest read_digest(Reader& r) {
  crypto::Digest out{};
  const ConstBytes bytes = r.take(out.size());
  std::ranges::copy(bytes, out.begin());
  return out;
}

}  // namespace

Result<RecordDigests, Drop> parse_record_digests(ConstBytes body) {
  Reader r(body);
  RecordDigests out;
  out.revocations = r.array<16>();
  out.tokens = r.array<16>();
  for (std::uint64_t& bucket : out.members) bucket = r.u64le();
  return finish(r, out);
}

void encode(const RecordDigests& digests, Writer& w) {
  w.array(digests.revocations).array(digests.tokens);
  for (const std::uint64_t bucket : digests.members) w.u64le(bucket);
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
  if (message_.size() + size > Records::kBytesMax) start_message();
  if (message_.empty()) start_message();
  if (!hub.empty() && !equal(hub, hub_)) {
    hub_ = to_vector(hub);
    put(RecordItem::Kind::kHub, hub);
  }
  put(kind, body);
}

void RecordsWriter::start_message() {
  if (!message_.empty()) completed_.push_back(std::move(message_));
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
  if (!message_.empty()) completed_.push_back(std::exchange(message_, {}));
  return std::exchange(completed_, {});
}

// --- tokens

Result<TokenRecord, Drop> parse_token_record(ConstBytes body) {
  Reader r(body);
  TokenRecord out;
  out.secret_hash = read_digest(r);
  const auto role = read_role(r);
  out.permissions = r.u8();
  out.created_seconds = r.u64le();
  out.expiry_seconds = r.u64le();
  out.uses = r.u32le();
  out.name = as_string_view(read_text8(r));
  if (!role || out.uses == 0 || !(out.name.empty() || is_valid_name(out.name)))
    return parse_error(r);
  out.role = *role;
  auto tags = read_tags(r);
  if (!tags) return Fail(tags.error());
  out.tags = *std::move(tags);
  out.signature = read_key<crypto::Signature>(r);
  return finish(r, std::move(out));
}

void encode(const TokenRecord& record, Writer& w) {
  encode_token_fields(record, w);
  w.put(record.signature.bytes());
}

void sign_token_record(TokenRecord& record, const Certificate& issuer,
                       const crypto::IdentitySecret& hub, const crypto::NetworkPublic& network) {
  record.signature = crypto::sign(hub, signing_input(record, issuer, network));
}

void sign_token_record(TokenRecord& record, const Certificate& issuer,
                       const crypto::NetworkSecret& network_key) {
  const auto network = crypto::derive_public_key(network_key);
  record.signature = crypto::sign(network_key, signing_input(record, issuer, network));
}

bool verify_token_record(const TokenRecord& record, const Certificate& issuer,
                         const crypto::NetworkPublic& network) {
  const ByteVector message = signing_input(record, issuer, network);
  if (record.role == Role::kHub) return crypto::verify(network, message, record.signature);
  const bool may_invite = issuer.delegation && issuer.delegation->may_certify(record.role);
  return may_invite && crypto::verify(issuer.identity, message, record.signature);
}

Result<TokenCancellation, Drop> parse_token_cancellation(ConstBytes body) {
  Reader r(body);
  TokenCancellation out;
  out.secret_hash = read_digest(r);
  out.seconds = r.u64le();
  out.signature = read_key<crypto::Signature>(r);
  return finish(r, std::move(out));
}

void encode(const TokenCancellation& cancellation, Writer& w) {
  w.put(cancellation.secret_hash).u64le(cancellation.seconds).put(cancellation.signature.bytes());
}

void sign_cancellation(TokenCancellation& cancellation, const crypto::IdentitySecret& hub,
                       const crypto::NetworkPublic& network) {
  cancellation.signature = crypto::sign(hub, signing_input(cancellation, network));
}

bool verify_cancellation(const TokenCancellation& cancellation, const Certificate& hub,
                         const crypto::NetworkPublic& network) {
  return hub.delegation &&
         crypto::verify(hub.identity, signing_input(cancellation, network), cancellation.signature);
}

Result<TokenUseCount, Drop> parse_token_use_count(ConstBytes body) {
  Reader r(body);
  const TokenUseCount out{.token = r.array<8>(), .hub = r.array<8>(), .count = r.u32le()};
  return finish(r, out);
}

void encode(const TokenUseCount& uses, Writer& w) {
  w.array(uses.token).array(uses.hub).u32le(uses.count);
}

// --- members

Result<MemberRecord, Drop> parse_member_record(ConstBytes body) {
  Reader r(body);
  MemberRecord out;
  out.enrolled_seconds = r.u64le();
  out.chain = r.take(r.remaining());
  if (out.chain.empty()) return parse_error(r);
  return finish(r, out);
}

ByteVector encode_member_record(std::uint64_t enrolled_seconds, ConstBytes chain) {
  ByteVector out(8 + chain.size());
  Writer(out).u64le(enrolled_seconds).put(chain);
  return out;
}

}  // namespace ginnel::wire
