#include "node/channels/tail_fec.h"

#include <array>
#include <cmath>

#include "base/timers.h"

namespace ginnel::node {
namespace {

using tunnel_arq::Frame;

constexpr std::size_t kLengthBytes = 2;
constexpr std::size_t kSymbolBytesMax = tunnel_arq::SourceWindow::kBytesMax;
// A flight that waits for the congestion window pauses for an RTT.
constexpr Nanoseconds kCodecLifetime = 1s;
// A flight starts with a full segment, and its repairs are as large. Ignoring smaller ones keeps a
// peer from causing much decoding work with few bytes.
constexpr std::size_t kFullSegmentBytesMin = 1000;

std::uint32_t seq_of(kcp::Sn sn) { return sn.value() % Frame::kSeqModulus; }

std::size_t symbol_size(ConstBytes padded) {
  const std::size_t size = kLengthBytes + Reader(padded).u16le();
  return size > kLengthBytes && size <= padded.size() ? size : 0;
}

// `code` is an encoder or a decoder.
void add_symbol(auto& code, const kcp::Segment& segment) {
  std::array<std::byte, kSymbolBytesMax> symbol;
  Writer w(symbol);
  w.u16le(static_cast<std::uint16_t>(segment.payload.size())).put(segment.payload);
  if (w.ok()) code.add(seq_of(segment.sn), w.written());
}

// Covers the expected losses and two standard deviations.
std::uint32_t repairs_for(std::uint32_t segments, const TailFecPolicy& policy) {
  const double losses = segments * policy.loss;
  return static_cast<std::uint32_t>(
      std::min(std::ceil(losses + 2 * std::sqrt(losses)), segments * policy.overhead_max));
}

bool fits_one_code(const KcpSendStream& stream, const kcp::Segment& segment) {
  return stream.flight_segments() <= TailFec::kFlightSegmentsMax &&
         stream.outstanding() <= TailFec::kFlightBytesMax &&
         kLengthBytes + segment.payload.size() <= kSymbolBytesMax;
}

}  // namespace

TailFec::Decoder::Decoder(WindowBudget& budget) : Codec(budget), code(symbol_size) {}

// Windows need the memory more, so FEC leaves them half of it.
bool TailFec::can_add(std::size_t codecs) const {
  return codecs < kStreamsMax && budget_.used() + kCodecBytes <= budget_.limit() / 2;
}

// --- Sending

bool TailFec::can_start_flight(const KcpSendStream& stream, const kcp::Segment& segment) {
  return fits_one_code(stream, segment) && stream.is_newest(segment.sn) &&
         segment.payload.size() + stream.unsent_bytes() >= kFlightBytesMin;
}

bool TailFec::protect(Instant now, const TailFecPolicy& policy, const KcpSendStream& stream,
                      const kcp::Segment& segment) {
  if (!fits_one_code(stream, segment)) {
    forget_outgoing(stream.number());
    return false;
  }
  if (!stream.is_newest(segment.sn)) return false;  // a retransmission
  auto found = encoders_.find(stream.number());
  if (found == encoders_.end()) {
    if (!can_start_flight(stream, segment) || !can_add(encoders_.size())) return false;
    found = encoders_.try_emplace(stream.number(), budget_).first;
  } else if (found->second.last == segment.sn) {
    return false;  // likewise
  }
  Encoder& encoder = found->second;
  add_symbol(encoder.code, segment);
  encoder.expires_at = now + kCodecLifetime;
  encoder.last = segment.sn;
  encoder.segment_bytes_max = std::max(encoder.segment_bytes_max, segment.payload.size());
  // A flight can pause while its application writes. Counting from its start keeps each pause from
  // adding a safety margin of its own.
  encoder.repairs_due = repairs_for(++encoder.segments, policy);
  return true;
}

// The combined lengths go into the header, so that a repair fits wherever its segments did.
bool TailFec::write_repair(Writer& out) {
  for (auto& [stream, encoder] : encoders_) {
    if (encoder.repairs_sent >= encoder.repairs_due) continue;
    if (out.remaining() < kcp::kHeaderBytes + encoder.segment_bytes_max) continue;
    const std::uint32_t number = ++encoder.repairs_sent;
    std::array<std::byte, Frame::kHeaderBytes + 1 + kSymbolBytesMax> frame;
    const std::size_t size = encoder.code.write(number, 0, 0, frame);
    Reader r(ConstBytes(frame).first(size));
    r.take(Frame::kHeaderBytes);
    const std::uint8_t count = r.u8();
    const std::uint16_t lengths = r.u16le();
    kcp::write_header(out,
                      {.conv = kcp::Conv(stream),
                       .frg = kRepairFrg,
                       .wnd = lengths,
                       .ts = kcp::Timestamp(number),
                       .sn = encoder.last,
                       .una = kcp::Sn(count)},
                      r.remaining());
    out.put(r.take(r.remaining()));
    return true;
  }
  return false;
}

// --- Receiving

void TailFec::handle_segment(Instant now, const kcp::Segment& segment) {
  const bool is_full = segment.payload.size() >= kFullSegmentBytesMin;
  auto found = decoders_.find(segment.conv.value());
  if (found == decoders_.end()) {
    if (segment.frg != kProtectedFrg || !is_full || !can_add(decoders_.size())) return;
    found = decoders_.try_emplace(segment.conv.value(), budget_).first;
  }
  Decoder& decoder = found->second;
  if (segment.frg == kProtectedFrg) decoder.expires_at = now + kCodecLifetime;
  if (segment.frg != kRepairFrg) return add_symbol(decoder.code, segment);

  std::array<std::byte, 1 + kSymbolBytesMax> body;
  Writer w(body);
  w.u8(static_cast<std::uint8_t>(segment.una.value())).u16le(segment.wnd).put(segment.payload);
  if (!is_full || !w.ok()) return;
  decoder.code.add_repair({.number = segment.ts.value(),
                           .order = tunnel_arq::Ordering::kFec,
                           .seq = seq_of(segment.sn),
                           .packet = w.written()});
}

std::optional<kcp::Segment> TailFec::poll_recovered(const kcp::Segment& handled) {
  const auto found = decoders_.find(handled.conv.value());
  const auto source = found == decoders_.end() ? std::nullopt : found->second.code.poll();
  if (!source) return std::nullopt;
  // The code has only the low bits of a sequence number. Take the nearest one that matches.
  constexpr std::uint32_t kHalf = Frame::kSeqModulus / 2;
  const std::uint32_t lowest = handled.sn.value() - kHalf;
  return kcp::Segment{.conv = handled.conv,
                      .sn = kcp::Sn(lowest + (source->seq - lowest) % Frame::kSeqModulus),
                      .payload = source->packet.subspan(kLengthBytes)};
}

// --- Time

std::optional<Instant> TailFec::next_timeout() const {
  std::optional<Instant> out;
  for (const auto& [stream, encoder] : encoders_) out = earlier(out, encoder.expires_at);
  for (const auto& [stream, decoder] : decoders_) out = earlier(out, decoder.expires_at);
  return out;
}

void TailFec::handle_timeout(Instant now) {
  const auto is_expired = [now](const auto& entry) { return entry.second.expires_at <= now; };
  std::erase_if(encoders_, is_expired);
  std::erase_if(decoders_, is_expired);
}

}  // namespace ginnel::node
