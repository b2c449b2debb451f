#include "dataplane/transmitter.h"

#include <utility>

#include "base/assert.h"
#include "proto/wire/fragment.h"
#include "proto/wireguard/padding.h"

namespace ginnel::dataplane {
namespace {

// The control thread also sends fragments, with ids that count up from 0. Ours have the top bit
// set and the queue number in the low bits, so that no two threads use the same id.
constexpr std::uint32_t kFragmentIdBase = std::uint32_t{1} << 31;
constexpr std::uint32_t kFragmentIdStep = wireguard::kQueuesMax;

std::size_t relay_header_bytes(const Destination& to) { return to.relay ? relay::kHeaderBytes : 0; }

std::size_t sealed_bytes(const Destination& to, std::size_t plaintext) {
  return relay_header_bytes(to) + wireguard::kDataOverheadBytes +
         wireguard::padded_size(plaintext, to.mtu_bytes);
}

Bytes plaintext_area(const Destination& to, Bytes slot) {
  const std::size_t front = relay_header_bytes(to) + wireguard::kDataHeaderBytes;
  return slot.subspan(front, slot.size() - front - crypto::kTagBytes);
}

void account_sent(Instant now, const Destination& to, std::uint64_t packets, std::uint64_t bytes) {
  if (packets == 0) return;
  to.traffic->record_sent(now, packets, bytes);
  to.key_pair->activity().record_sent(now, wireguard::Activity::Packet::kData);
  to.traffic->mark_sending();
}

}  // namespace

Transmitter::Transmitter(std::size_t queue)
    : sender_(static_cast<wireguard::Sender>(queue)),
      next_fragment_(kFragmentIdBase + static_cast<std::uint32_t>(queue)),
      scratch_(kMtuBytesMax) {
  GINNEL_ASSERT(queue < wireguard::kQueuesMax);
}

// Zero-pads the first `size` bytes of plaintext (WireGuard section 5.4.6) and encrypts in place.
void Transmitter::seal_slot(const Destination& to, std::uint64_t counter, std::size_t size,
                            Bytes slot) const {
  const Bytes plaintext = plaintext_area(to, slot);
  std::ranges::fill(plaintext.subspan(size), std::byte{0});
  to.key_pair->seal(sender_, counter, plaintext, slot.subspan(relay_header_bytes(to)));
  if (to.relay) {
    relay::write_header({.source = to.relay->own, .destination = to.relay->destination},
                        to.relay->key, slot);
  }
}

PushResult Transmitter::drop(Drop reason) {
  drops_.count(reason);
  next_segment_ = 0;
  return {};
}

// Drops a packet that is too large to fragment, without an ICMP error.
PushResult Transmitter::drop_oversized(const Destination& to) {
  to.traffic->record_tx_drop();
  return drop(Drop::kTooBig);
}

PushResult Transmitter::punt_to_control(const Destination& to) {
  return {Outcome::kToControl, {}, std::exchange(next_segment_, 0), to.peer};
}

PushResult Transmitter::push(Instant now, const ForwardingTable& table, ConstBytes read,
                             SealedBatch& batch) {
  const auto packet = TunPacket::parse(read);
  if (!packet) return drop(packet.error());
  if (table.needs_lookup(packet->ip().destination))
    return {Outcome::kUnrouted, {}, std::exchange(next_segment_, 0)};
  const Destination* const to = table.route(packet->ip().destination);
  if (to == nullptr)
    return table.is_starting() ? drop(Drop::kNoRoute) : reject(now, *packet, nullptr);
  if (const AclGate* const gate = table.gate()) {
    const auto verdict = gate->check(now, acl::Direction::kOut, packet->bytes());
    if (!verdict.allowed) return deny(now, *packet);
  }
  const bool is_too_big = packet->segment_bytes(0) > to->mtu_bytes;
  if (is_too_big) {
    const bool can_send_icmp =
        to->mtu_is_known &&
        (packet->ip().is_v4 ? packet->ip().dont_fragment : to->mtu_bytes >= kIpv6MtuBytesMin);
    if (can_send_icmp || !to->supports_frames) return reject(now, *packet, to);
  }
  const bool may_copy = to->may_copy && packet->ip().protocol != kProtocolTcp;
  if (to->slow_path || may_copy || to->key_pair == nullptr || !to->key_pair->can_send(now)) {
    return punt_to_control(*to);
  }
  return is_too_big ? seal_fragments(now, *packet, *to, batch) : seal(now, *packet, *to, batch);
}

PushResult Transmitter::reject(Instant now, const TunPacket& packet, const Destination* to) {
  PushResult out = drop(to == nullptr ? Drop::kNoRoute : Drop::kTooBig);
  if (to == nullptr) {
    out.icmp_error = icmp_.unreachable(now, packet.bytes(), packet.ip());
  } else if (packet.ip().is_v4 || to->mtu_bytes >= kIpv6MtuBytesMin) {
    out.icmp_error = icmp_.too_big(now, packet.bytes(), packet.ip(), to->mtu_bytes);
  }
  return out;
}

PushResult Transmitter::deny(Instant now, const TunPacket& packet) {
  PushResult out = drop(Drop::kAclDenied);
  out.icmp_error = icmp_.prohibited(now, packet.bytes(), packet.ip());
  return out;
}

PushResult Transmitter::progress(const TunPacket& packet) {
  if (next_segment_ < packet.segments()) return {Outcome::kFull, {}};
  next_segment_ = 0;
  return {Outcome::kSealed, {}};
}

PushResult Transmitter::seal(Instant now, const TunPacket& packet, const Destination& to,
                             SealedBatch& batch) {
  // The first segment is the largest.
  const std::size_t count = std::min({packet.segments() - next_segment_,
                                      batch.capacity_for(sealed_bytes(to, packet.segment_bytes(0))),
                                      std::size_t{wireguard::KeyPair::kReserveMax}});
  if (count == 0) return {Outcome::kFull, {}};
  const auto first = to.key_pair->reserve(count);
  if (!first) return punt_to_control(to);
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < count; ++i, ++next_segment_) {
    const std::size_t size = packet.segment_bytes(next_segment_);
    const Bytes slot = batch.allocate(to.path, to.to, to.source, sealed_bytes(to, size));
    GINNEL_ASSERT(!slot.empty());
    packet.write_segment(next_segment_, plaintext_area(to, slot));
    seal_slot(to, *first + i, size, slot);
    bytes += size;
  }
  account_sent(now, to, count, bytes);
  return progress(packet);
}

// Fragments and encrypts an oversized packet that cannot be rejected with an ICMP error.
PushResult Transmitter::seal_fragments(Instant now, const TunPacket& packet, const Destination& to,
                                       SealedBatch& batch) {
  std::size_t done = 0;
  std::size_t bytes = 0;
  for (; next_segment_ < packet.segments(); ++next_segment_, ++done) {
    const std::size_t size = packet.segment_bytes(next_segment_);
    if (size > scratch_.size()) return drop_oversized(to);
    packet.write_segment(next_segment_, scratch_);
    const ConstBytes segment = ConstBytes(scratch_).first(size);
    const auto parts = wire::split(segment, next_fragment_, to.mtu_bytes);
    if (!parts) return drop_oversized(to);
    if (batch.capacity_for(sealed_bytes(to, to.mtu_bytes)) < parts->size()) break;
    const auto first = to.key_pair->reserve(parts->size());
    if (!first) return punt_to_control(to);
    next_fragment_ = (next_fragment_ + kFragmentIdStep) | kFragmentIdBase;
    for (const wire::Fragment& part : *parts) {
      const std::size_t frame =
          wire::kFrameHeaderBytes + wire::kFragmentHeaderBytes + part.payload.size();
      const Bytes slot = batch.allocate(to.path, to.to, to.source, sealed_bytes(to, frame));
      GINNEL_ASSERT(wire::write_frame(part, plaintext_area(to, slot)) == frame);
      seal_slot(to, *first + part.index, frame, slot);
    }
    bytes += size;
  }
  account_sent(now, to, done, bytes);
  return progress(packet);
}

}  // namespace ginnel::dataplane
