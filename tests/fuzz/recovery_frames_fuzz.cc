#include "base/assert.h"
#include "proto/congestion/path_transport.h"
#include "proto/tunnel_arq/receiver.h"
#include "proto/tunnel_arq/sender.h"
#include "proto/tunnel_arq/tcp_ack.h"

namespace {
using namespace ginnel;

void round_trip_ack(ConstBytes input) {
  const auto ack = recovery::AckFrame::parse(input);
  if (!ack) return;
  std::array<std::byte, recovery::AckFrame::kBytesMax> out{};
  GINNEL_ASSERT(equal(ConstBytes(out).first(ack->write(out)), input));
}

// Feeds arbitrary ACKs and link repair frames to one endpoint. Processing must terminate and state
// must stay bounded.
void feed(ConstBytes input) {
  congestion::PathTransport path;
  tunnel_arq::Sender sender;
  tunnel_arq::Receiver receiver;
  Instant now;
  std::array<std::byte, 1600> slot{};
  std::uint64_t packets_in = 0;
  while (input.size() >= 3) {
    const auto control = std::to_integer<unsigned>(input[0]);
    const auto size =
        std::min<std::size_t>(std::to_integer<std::size_t>(input[1]), input.size() - 3);
    const ConstBytes body = input.subspan(3, size);
    now = now + 1ms * std::to_integer<int>(input[2]);
    if ((control & 3) == 0) (void)path.handle_ack(now, body);
    if ((control & 3) == 1) {
      ++packets_in;
      const auto got = receiver.receive(now, body);
      if (got) path.on_packet_received(now, got->number);
    }
    if ((control & 3) == 2) (void)sender.push(now, body);
    if ((control & 4) != 0) receiver.handle_timeout(now);
    if ((control & 8) != 0) path.handle_timeout(now);
    for (unsigned i = 0; i < control >> 4 && path.may_send(now); ++i) {
      const auto number = path.next_number();
      std::size_t bytes = sender.write_real_time(now, number, slot);
      if (bytes == 0) bytes = sender.write(now, number, slot);
      if (bytes == 0) break;
      path.on_packet_sent(now, bytes, false);
    }
    while (const auto outcome = path.poll_outcome()) sender.handle_outcome(now, *outcome);
    while (!receiver.poll().empty()) {
    }
    input = input.subspan(3 + size);
  }
  GINNEL_ASSERT(receiver.stats().packets <= packets_in);
  GINNEL_ASSERT(receiver.buffered() <= packets_in);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto input = std::as_bytes(std::span(data, size));
  if (const auto ack = tunnel_arq::TcpAck::parse(input)) (void)ack->supersedes(*ack);
  round_trip_ack(input);
  feed(input);
  return 0;
}
