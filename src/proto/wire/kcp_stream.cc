#include "proto/wire/kcp_stream.h"

#include "proto/wire/fields.h"

namespace ginnel::wire {

Result<MessageHeader, Drop> MessageHeader::parse(ConstBytes bytes) {
  Reader r(bytes);
  MessageHeader out;
  out.size = r.u32le();
  out.message_id = r.u64le();
  if (out.size > kParcelBytesMax) return Fail(Drop::kTooLong);
  return finish(r, out);
}

void encode(const MessageHeader& header, Writer& w) {
  if (header.size > kParcelBytesMax) return fail(w);
  w.u32le(header.size).u64le(header.message_id);
}

// The first three bytes determine the size.
std::size_t KcpStreamReader::open_bytes_needed() const {
  Reader r(open_);
  const auto [kind, priority, channel_bytes] = r.array<3>();
  const bool is_stream = KcpStreamOpen::is_stream(static_cast<KcpStreamOpen::Kind>(kind));
  return 3 + channel_bytes + (is_stream ? sizeof(std::uint64_t) : 0) - open_.size();
}

std::size_t KcpStreamReader::feed(ConstBytes bytes) {
  std::size_t consumed = 0;
  while (!is_open_ && !drop_ && consumed < bytes.size()) {
    open_.push_back(bytes[consumed++]);
    if (open_bytes_needed() > 0) continue;
    const auto open = parse<KcpStreamOpen>(open_);
    is_open_ = open.has_value();
    if (!open) drop_ = open.error();
  }
  return is_open_ ? consumed + messages_.feed(bytes.subspan(consumed)) : consumed;
}

std::optional<KcpStreamOpen> KcpStreamReader::take_open() {
  if (!is_open_ || open_.empty()) return std::nullopt;
  return *parse<KcpStreamOpen>(std::exchange(open_, ByteVector()));
}

}  // namespace ginnel::wire
