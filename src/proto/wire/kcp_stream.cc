#include "proto/wire/kcp_stream.h"

#include "proto/wire/fields.h"

namespace ginnel::wire {

Result<MessageHeader, Drop> MessageHeader::parse(ConstBytes bytes) {
  Reader r(bytes);
  MessageHeader out;
  out.size = r.u32le();
  out.message_id = r.u64le();
  if (out.size > kRecordBytesMax) return Fail(Drop::kTooLong);
  return finish(r, out);
}

void encode(const MessageHeader& header, Writer& w) {
  if (header.size > kRecordBytesMax) return fail(w);
  w.u32le(header.size).u64le(header.message_id);
}

Result<KcpStreamReader::OpenHeader, Drop> KcpStreamReader::OpenHeader::parse(ConstBytes header) {
  OpenHeader out;
  std::ranges::copy(header, out.bytes.begin());
  const auto channel_size = std::to_integer<std::size_t>(header[2]);
  if (channel_size > kChannelBytesMax) return Fail(Drop::kTooLong);
  const auto kind = static_cast<KcpStreamOpen::Kind>(header[0]);
  out.rest_size = channel_size + (KcpStreamOpen::is_stream(kind) ? sizeof(std::uint64_t) : 0);
  return out;
}

std::size_t KcpStreamReader::feed_open(ConstBytes bytes) {
  auto& reader = pending_open_->reader;
  const std::size_t consumed = reader.feed(bytes);
  drop_ = reader.drop();
  if (!reader.ready()) return consumed;
  const auto message = reader.take();
  ByteVector encoded_open = to_vector(message.header.bytes);
  encoded_open.insert(encoded_open.end(), message.body.begin(), message.body.end());
  auto open = parse<KcpStreamOpen>(encoded_open);
  if (open) {
    pending_open_->open = *std::move(open);
  } else {
    drop_ = open.error();
  }
  return consumed;
}

std::size_t KcpStreamReader::feed(ConstBytes bytes) {
  if (failed()) return 0;
  std::size_t consumed = is_open() ? 0 : feed_open(bytes);
  if (!is_open()) return consumed;
  consumed += messages_.feed(bytes.subspan(consumed));
  return consumed;
}

Result<KcpPacket, Drop> parse_kcp_packet(ConstBytes body) {
  if (body.size() < kKcpSegmentHeaderBytes) return Fail(Drop::kTooShort);
  return KcpPacket{Reader(body).u32le(), body};
}

}  // namespace ginnel::wire
