// Drives two connected Channels with losses and crafted segments, and checks the memory accounting.
// Input: one-byte commands with their arguments.
#include "base/assert.h"
#include "node/channels/channels.h"

namespace {

using namespace ginnel;
using namespace ginnel::node;
using wire::FrameType;

constexpr std::size_t kCommandsMax = 2000;

struct Side {
  Channels channels;
  Channels::Packet packet{};
};

void transmit(Instant now, Side& from, Side& to, bool arrives) {
  ByteVector frame(Channels::kSmallFrameBytes);
  frame.resize(from.channels.poll_frame(now, from.packet, frame));
  ++from.packet.number;
  if (frame.empty() || !arrives) return;
  (void)to.channels.handle_kcp(now, static_cast<FrameType>(frame[0]),
                               ConstBytes(frame).subspan(wire::kFrameHeaderBytes));
}

// Favors small numbers, but also reaches both ends and the middle of the range.
kcp::Sn read_sn(Reader& in) {
  const std::uint32_t value = in.u8();
  return kcp::Sn((value & 0x80) != 0 ? in.u32le() : value);
}

void inject(Instant now, Channels& to, Reader& in) {
  const kcp::Conv conv(in.u8() % 8u);
  const std::uint8_t kind = in.u8();
  const kcp::Segment segment{.conv = conv,
                             .cmd = static_cast<kcp::Cmd>(81 + kind % 4),
                             .frg = static_cast<std::uint8_t>(kind >> 6),
                             .wnd = in.u8(),
                             .sn = read_sn(in),
                             .una = read_sn(in)};
  ByteVector payload = to_vector(in.take(in.u8()));
  if (segment.frg != 0) payload.resize(payload.size() + 1000);  // FEC ignores small segments
  ByteVector body(Channels::kEpochBytes + kcp::kHeaderBytes + payload.size());
  Writer w(body);
  kcp::write_header(w.zeros(Channels::kEpochBytes), segment, payload.size());
  w.put(payload);
  (void)to.handle_kcp(now, segment.cmd == kcp::Cmd::kWins ? FrameType::kKcpWindow : FrameType::kKcp,
                      body);
}

void run(Reader& in, MemoryBudget& budget) {
  Side a{Channels({}, budget)};
  Side b{Channels({}, budget)};
  Instant now;
  for (std::size_t i = 0; i < kCommandsMax && in.remaining() > 0 && in.ok(); ++i) {
    const std::uint8_t command = in.u8();
    Side& side = (command & 0x80) != 0 ? b : a;
    Channels& channels = side.channels;
    const KcpStreamKey key{static_cast<KcpStreamKind>((command >> 3 & 3) % 3), "c"};
    switch (command & 7) {
      case 0: (void)channels.send(key, i, {}, std::make_shared<ByteVector>(in.u16le())); break;
      case 1: transmit(now, side, &side == &a ? b : a, in.u8() != 0); break;
      case 2: channels.handle_outcome(now, {.number = in.u8(), .is_lost = in.u8() % 2 != 0}); break;
      case 3: (void)channels.take(key); break;
      case 4: now = now + in.u8() * 100ms; break;
      case 5: inject(now, channels, in); break;
      case 6: (void)channels.abandon_unacked(); break;
      case 7:
        if ((command & 8) != 0) {
          channels.cancel(in.u8());
        } else {
          channels.handle_reset(in.u8());
        }
        break;
    }
    channels.handle_timeout(now);
    if (budget.take_freed()) channels.handle_budget_freed();
    for (const KcpStreamKey& readable : channels.readable_streams())
      GINNEL_ASSERT(channels.has_message(readable));
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Reader in(std::as_bytes(std::span(data, size)));
  WindowBudget windows(2 * kWindowBytesMax);
  const SharedBuffers shared{windows};
  MemoryBudget budget(kChannelWindowBytes, 0, &shared);
  run(in, budget);
  GINNEL_ASSERT(windows.used() == 0);
  GINNEL_ASSERT(budget.used() == 0);
  GINNEL_ASSERT(budget.window_available() == kWindowBytesMax);
  return 0;
}
