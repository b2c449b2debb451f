#include "proto/wire/parcel.h"

#include "proto/wire/fields.h"

namespace ginnel::wire {
namespace {

constexpr std::uint8_t kCallFlag = 1;
constexpr std::uint8_t kTransientFlag = 2;
constexpr std::uint8_t kHeadersFlag = 4;
constexpr std::uint8_t kReplyHasHeaders = 0x80;

// An empty block is invalid here, so that a message has only one encoding.
bool is_valid_present_block(std::string_view block) {
  return !block.empty() && is_valid_header_block(block);
}

ConstBytes truncate_error_text(ConstBytes text) {
  return text.first(std::min(text.size(), kErrorTextBytesMax));
}

Durable read_durable(Reader& r) {
  Durable out{std::string(as_string_view(read_text8(r)))};
  if (!out) return out;
  out.deliveries = r.u32le();
  out.label = r.u64le();
  out.after = r.u64le();
  const std::uint8_t is_tracked = r.u8();
  if (is_tracked > 1) r.fail();
  out.is_tracked = is_tracked == 1;
  return out;
}

}  // namespace

void encode(const ParcelHeader& header, Writer& w) {
  w.u8(static_cast<std::uint8_t>((header.deadline_ms ? kCallFlag : 0) |
                                 (header.is_transient ? kTransientFlag : 0) |
                                 (header.has_headers ? kHeadersFlag : 0)));
  if (!header.deadline_ms) return;
  w.u32le(*header.deadline_ms);
  const Durable& durable = header.durable;
  write_text8(w, durable.id);
  if (!durable) return;
  w.u32le(durable.deliveries).u64le(durable.label).u64le(durable.after).u8(durable.is_tracked);
}

Result<Parcel, Drop> parse_parcel(ConstBytes body) {
  Reader r(body);
  Parcel out;
  const std::uint8_t flags = r.u8();
  out.header.is_transient = (flags & kTransientFlag) != 0;
  if ((flags & kCallFlag) != 0) {
    out.header.deadline_ms = r.u32le();
    out.header.durable = read_durable(r);
    out.header.has_headers = (flags & kHeadersFlag) != 0;
    if (out.header.has_headers) out.headers = as_string_view(read_blob16(r));
  }
  const int known_flags = kCallFlag | kTransientFlag | (out.header.has_headers ? kHeadersFlag : 0);
  if (!r.ok() || (flags & ~known_flags) != 0) return parse_error(r);
  if (out.header.has_headers && !is_valid_present_block(out.headers)) return Fail(Drop::kBadField);
  if (has_control_character(out.header.durable.id)) return Fail(Drop::kBadField);
  out.payload = r.rest();
  if (!out.header.deadline_ms) {
    if (!is_valid_batch(out.payload)) return Fail(Drop::kBadField);
  } else if (out.headers.size() + out.payload.size() > kMessageBytesMax ||
             out.header.durable.id.size() > kDurableIdBytesMax) {
    return Fail(Drop::kTooLong);
  }
  return out;
}

void append_headers(ByteVector& out, std::string_view block) {
  if (block.empty()) return;
  out.resize(out.size() + 2 + block.size());
  Writer w(Bytes(out).last(2 + block.size()));
  write_blob16(w, bytes_of(block));
}

ConstBytes skip_messages(ConstBytes batch, std::uint64_t count) {
  while (count > 0 && pop_message(batch)) --count;
  return batch;
}

std::size_t count_messages(ConstBytes batch) {
  std::size_t count = 0;
  while (pop_message(batch)) ++count;
  return count;
}

bool is_valid_batch(ConstBytes batch) {
  const bool must_be_single = batch.size() > kBatchBytesMax;
  do {
    if (first_has_headers(batch) && !is_valid_present_block(first_headers(batch))) return false;
    if (!pop_message(batch)) return false;
  } while (!batch.empty() && !must_be_single);
  return batch.empty();
}

ByteVector encode_reply(const Reply& reply) {
  const bool is_failure = reply.code == ReplyCode::kFailed;
  ByteVector out(is_failure ? 1 + sizeof reply.application_code : 1);
  Writer w(out);
  const bool adds_headers = reply.code == ReplyCode::kOk && !reply.headers.empty();
  w.u8(adds_headers ? kReplyHasHeaders : static_cast<std::uint8_t>(reply.code));
  if (is_failure) w.u32le(reply.application_code);
  if (adds_headers) append_headers(out, reply.headers);
  const ConstBytes data = is_failure ? truncate_error_text(reply.data) : reply.data;
  out.insert(out.end(), data.begin(), data.end());
  return out;
}

Reply parse_reply(ConstBytes body) {
  Reader r(body);
  const std::uint8_t code = r.u8();
  Reply out{code == kReplyHasHeaders ? ReplyCode::kOk : static_cast<ReplyCode>(code)};
  if (code == kReplyHasHeaders) {
    out.headers = as_string_view(read_blob16(r));
    if (!is_valid_present_block(out.headers)) return {ReplyCode::kFailed};
  }
  const bool is_failure = out.code == ReplyCode::kFailed;
  if (is_failure) out.application_code = r.u32le();
  if (!r.ok() || out.code > ReplyCode::kOverloaded) return {ReplyCode::kFailed};
  out.data = is_failure ? truncate_error_text(r.rest()) : r.rest();
  return out;
}

}  // namespace ginnel::wire
