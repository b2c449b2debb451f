#include "proto/wire/acknowledgement.h"

#include "proto/wire/fields.h"

namespace ginnel::wire {

Result<MessageAck, Drop> parse_message_ack(ConstBytes body) {
  Reader r(body);
  const MessageAck out{r.u64le()};
  if (out.message_id == 0) return parse_error(r);
  return finish(r, out);
}

void encode(const MessageAck& message, Writer& w) { w.u64le(message.message_id); }

Result<MessageNack, Drop> parse_message_nack(ConstBytes body) {
  Reader r(body);
  const std::uint64_t id = r.u64le();
  const std::uint8_t code = r.u8();
  const std::uint32_t handled = r.u32le();
  if (id == 0 || code < 1 || code > 8) return parse_error(r);
  return finish(r, MessageNack{id, static_cast<MessageNack::Code>(code), handled});
}

void encode(const MessageNack& message, Writer& w) {
  w.u64le(message.message_id).u8(static_cast<std::uint8_t>(message.code)).u32le(message.handled);
}

Result<GoAway, Drop> parse_go_away(ConstBytes body) {
  Reader r(body);
  const GoAway out{r.u64le()};
  return finish(r, out);
}

void encode(const GoAway& message, Writer& w) { w.u64le(message.last_message_id); }

Result<Cancel, Drop> parse_cancel(ConstBytes body) {
  Reader r(body);
  const Cancel out{r.u64le()};
  if (out.message_id == 0) return parse_error(r);
  return finish(r, out);
}

void encode(const Cancel& message, Writer& w) { w.u64le(message.message_id); }

Result<KcpStreamReset, Drop> parse_kcp_stream_reset(ConstBytes body) {
  Reader r(body);
  const KcpStreamReset out{r.u32le()};
  if (out.kcp_stream == 0) return parse_error(r);
  return finish(r, out);
}

void encode(const KcpStreamReset& message, Writer& w) { w.u32le(message.kcp_stream); }

Result<StreamReset, Drop> parse_stream_reset(ConstBytes body) {
  Reader r(body);
  const std::uint64_t stream = r.u64le();
  const std::uint8_t opener = r.u8();  // 0 = sender, 1 = receiver
  const std::uint8_t code = r.u8();
  const std::uint64_t bytes_read = r.u64le();
  if (stream == 0 || opener > 1 || code < 1 || code > 6) return parse_error(r);
  return finish(r,
                StreamReset{stream, opener == 0, static_cast<StreamReset::Code>(code), bytes_read});
}

void encode(const StreamReset& message, Writer& w) {
  w.u64le(message.stream)
      .u8(message.opened_by_sender ? 0 : 1)
      .u8(static_cast<std::uint8_t>(message.code))
      .u64le(message.bytes_read);
}

}  // namespace ginnel::wire
