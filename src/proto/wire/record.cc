#include "proto/wire/record.h"

#include "proto/wire/fields.h"

namespace ginnel::wire {
namespace {

constexpr std::uint8_t kCallFlag = 1;
constexpr std::uint8_t kTransientFlag = 2;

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

void encode(const RecordHeader& header, Writer& w) {
  w.u8(static_cast<std::uint8_t>((header.deadline_ms ? kCallFlag : 0) |
                                 (header.is_transient ? kTransientFlag : 0)));
  if (!header.deadline_ms) return;
  w.u32le(*header.deadline_ms);
  const Durable& durable = header.durable;
  write_text8(w, durable.id);
  if (!durable) return;
  w.u32le(durable.deliveries).u64le(durable.label).u64le(durable.after).u8(durable.is_tracked);
}

Result<Record, Drop> parse_record(ConstBytes body) {
  Reader r(body);
  Record out;
  const std::uint8_t flags = r.u8();
  out.header.is_transient = (flags & kTransientFlag) != 0;
  if ((flags & kCallFlag) != 0) {
    out.header.deadline_ms = r.u32le();
    out.header.durable = read_durable(r);
  }
  if (!r.ok() || flags > (kCallFlag | kTransientFlag)) return parse_error(r);
  if (has_control_character(out.header.durable.id)) return Fail(Drop::kBadField);
  out.payload = r.rest();
  if (!out.header.deadline_ms) {
    if (!is_valid_batch(out.payload)) return Fail(Drop::kBadField);
  } else if (out.payload.size() > kMessageBytesMax ||
             out.header.durable.id.size() > kDurableIdBytesMax) {
    return Fail(Drop::kTooLong);
  }
  return out;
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
  return !batch.empty() &&
         skip_messages(batch, batch.size() > kBatchBytesMax ? 1 : UINT64_MAX).empty();
}

ByteVector encode_reply(const Reply& reply) {
  const bool is_failure = reply.code == ReplyCode::kFailed;
  ByteVector out(is_failure ? 1 + sizeof reply.application_code : 1);
  Writer w(out);
  w.u8(static_cast<std::uint8_t>(reply.code));
  if (is_failure) w.u32le(reply.application_code);
  const ConstBytes data = is_failure ? truncate_error_text(reply.data) : reply.data;
  out.insert(out.end(), data.begin(), data.end());
  return out;
}

Reply parse_reply(ConstBytes body) {
  Reader r(body);
  Reply out{static_cast<ReplyCode>(r.u8())};
  const bool is_failure = out.code == ReplyCode::kFailed;
  if (is_failure) out.application_code = r.u32le();
  if (!r.ok() || out.code > ReplyCode::kOverloaded) return {ReplyCode::kFailed};
  out.data = is_failure ? truncate_error_text(r.rest()) : r.rest();
  return out;
}

}  // namespace ginnel::wire
