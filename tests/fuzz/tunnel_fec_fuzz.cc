#include <map>

#include "base/assert.h"
#include "base/reader.h"
#include "proto/tunnel_arq/fec_codec.h"

namespace {

using namespace ginnel;
using namespace ginnel::tunnel_arq;

constexpr std::uint32_t kSequenceMask = Frame::kSeqModulus - 1;

// The decoder requires a valid IP length field.
ByteVector make_packet(std::uint32_t sequence, unsigned size, bool is_v6) {
  ByteVector out(size, static_cast<std::byte>(sequence * 37 + 1));
  Writer w(out);
  if (is_v6) {
    w.u32be(0x60000000).u16be(static_cast<std::uint16_t>(size - 40));
  } else {
    w.u16be(0x4500).u16be(static_cast<std::uint16_t>(size));
  }
  return out;
}

// A correct sender with an input-driven loss pattern. Recovered packets must match the originals.
void fuzz_lossy_path(Reader r) {
  FecEncoder encoder;
  FecDecoder decoder;
  std::map<std::uint32_t, ByteVector> sent, missing;
  std::uint32_t sequence = r.u24le(), number = 0;
  std::array<std::byte, 1600> slot{};
  while (r.remaining() > 0) {
    const unsigned step = r.u8();
    const bool is_lost = (step & 4) != 0;
    if ((step & 3) == 0) {
      const std::size_t size = encoder.write(++number, 0, 0, slot);
      const auto frame = Frame::parse(ConstBytes(slot).first(size));
      if (frame && !is_lost) decoder.add_repair(*frame);
    } else if ((step & 3) == 1 && !missing.empty()) {  // retransmission
      const auto late = missing.extract(missing.begin());
      decoder.add(late.key(), late.mapped());
    } else {
      sequence = (sequence + 1) & kSequenceMask;
      const ByteVector packet = make_packet(sequence, 40 + (step >> 3) * 45, (step & 1) != 0);
      encoder.add(sequence, packet);
      if (!is_lost) decoder.add(sequence, packet);
      if (is_lost) missing[sequence] = packet;
      sent[sequence] = packet;
    }
    while (const auto source = decoder.poll()) {
      GINNEL_ASSERT(equal(source->packet, sent.at(source->seq)));
      missing.erase(source->seq);
    }
  }
}

// Feeds arbitrary frames, each encoded as kind, length and payload.
void fuzz_hostile_sender(Reader r) {
  FecDecoder decoder;
  while (r.remaining() >= 3) {
    const bool is_coded = (r.u8() & 1) != 0;
    const ConstBytes bytes = r.take(std::min<std::size_t>(r.u16le(), r.remaining()));
    const auto frame = Frame::parse(bytes);
    if (!frame) continue;
    if (is_coded) {
      decoder.add_repair(*frame);
    } else {
      decoder.add(frame->seq, frame->packet);
    }
    while (const auto source = decoder.poll()) {
      GINNEL_ASSERT(source->packet.size() <= SourceWindow::kBytesMax);
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Reader r(std::as_bytes(std::span(data, size)));
  if ((r.u8() & 1) != 0) {
    fuzz_hostile_sender(r);
  } else {
    fuzz_lossy_path(r);
  }
  return 0;
}
