#include "base/reader.h"
#include "daemon/gateway/testing/stack_peer.h"

// Neither a hostile peer nor any order of calls may trip one of lwIP's assertions. Sequence numbers
// are relative to the stack's last segment, so that most segments are within the window.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ginnel;
  using namespace gateway::testing;
  Reader input(std::as_bytes(std::span(data, size)));
  const auto offset = [&] {
    const std::int32_t value = static_cast<std::int16_t>(input.u16be());
    return static_cast<std::uint32_t>(value >> input.u8() % 18);
  };
  StackPeer peer;
  Segment base;
  auto connection = peer.establish(base);
  ByteVector buffer(1 << 16);
  while (input.remaining() > 0) {
    switch (input.u8() % 8) {
      case 0: peer.inject(to_vector(input.take(input.u8()))); break;
      case 1: connection->write(Bytes(buffer).first(1u + input.u16be())); break;
      case 2: connection->read(Bytes(buffer).first(1u + input.u16be())); break;
      case 3:
        for (int ticks = input.u8() % 32; ticks > 0; --ticks) peer.stack.tick();
        break;
      case 4:
        if (input.u8() < 16) connection->shutdown_write();
        break;
      default:
        peer.inject(Segment{.flags = input.u8() < 32 ? input.u8() : kAck,
                            .sequence = base.sequence + offset(),
                            .acknowledged = base.acknowledged + offset(),
                            .window = static_cast<std::uint16_t>(offset()),
                            .mss = static_cast<std::uint16_t>(input.u8() < 32 ? offset() : 0),
                            .payload_bytes = offset() % 1400}
                        .packet());
    }
    if (const auto sent = peer.last_sent())
      base = {.sequence = sent->acknowledged, .acknowledged = sent->sequence};
    if (auto accepted = peer.stack.poll_accepted()) connection = std::move(accepted->connection);
  }
  return 0;
}
