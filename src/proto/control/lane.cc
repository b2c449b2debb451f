#include "proto/control/lane.h"

#include "proto/control/fields.h"

namespace ginnel::control {

Result<LaneOpen, Drop> parse_lane_open(ConstBytes bytes) {
  Reader r(bytes);
  LaneOpen out;
  const std::uint8_t kind = r.u8();
  out.priority = r.u8();
  out.channel = text_of(read_text8(r));
  if (kind > static_cast<std::uint8_t>(LaneOpen::Kind::kStreamBack)) return refused(r);
  out.kind = static_cast<LaneOpen::Kind>(kind);
  if (LaneOpen::is_stream(out.kind)) {
    out.stream = r.u64le();
    if (out.stream == 0) return refused(r);
  }
  if (out.priority > kPriorityMax || out.channel.empty()) return refused(r);
  if (out.channel.size() > kChannelBytesMax) return Fail(Drop::kTooLong);
  return finish(r, std::move(out));
}

void encode(const LaneOpen& open, Writer& w) {
  if (open.channel.empty() || open.channel.size() > kChannelBytesMax) return fail(w);
  w.u8(static_cast<std::uint8_t>(open.kind)).u8(open.priority);
  write_text8(w, open.channel);
  if (LaneOpen::is_stream(open.kind)) w.u64le(open.stream);
}

Result<MessageHeader, Drop> MessageHeader::parse(ConstBytes bytes) {
  Reader r(bytes);
  MessageHeader out;
  out.size = r.u32le();
  out.message_id = r.u64le();
  if (out.size > kMessageBytesMax) return Fail(Drop::kTooLong);
  return finish(r, out);
}

void encode(const MessageHeader& header, Writer& w) {
  if (header.size > kMessageBytesMax) return fail(w);
  w.u32le(header.size).u64le(header.message_id);
}

Result<LaneReader::OpenHeader, Drop> LaneReader::OpenHeader::parse(ConstBytes header) {
  OpenHeader out;
  std::ranges::copy(header, out.bytes.begin());
  const auto channel_size = std::to_integer<std::size_t>(header[2]);
  if (channel_size > kChannelBytesMax) return Fail(Drop::kTooLong);
  const auto kind = static_cast<LaneOpen::Kind>(header[0]);
  out.rest_size = channel_size + (LaneOpen::is_stream(kind) ? sizeof(std::uint64_t) : 0);
  return out;
}

std::size_t LaneReader::feed_open(ConstBytes bytes) {
  auto& reader = opening_->reader;
  const std::size_t taken = reader.feed(bytes);
  drop_ = reader.drop();
  if (!reader.ready()) return taken;
  const auto whole = reader.take();
  ByteVector all = to_vector(whole.header.bytes);
  all.insert(all.end(), whole.body.begin(), whole.body.end());
  auto open = parse_lane_open(all);
  if (open) {
    opening_->open = *std::move(open);
  } else {
    drop_ = open.error();
  }
  return taken;
}

std::size_t LaneReader::feed(ConstBytes bytes) {
  if (failed()) return 0;
  std::size_t taken = is_open() ? 0 : feed_open(bytes);
  if (!is_open()) return taken;
  taken += messages_.feed(bytes.subspan(taken));
  return taken;
}

Result<LanePacket, Drop> parse_lane_packet(ConstBytes body) {
  if (body.size() < kKcpSegmentHeaderBytes) return Fail(Drop::kTooShort);
  return LanePacket{Reader(body).u32le(), body};
}

}  // namespace ginnel::control
