#include "proto/relay/relay_table.h"

#include <limits>

#include "proto/relay/index_allocator.h"

namespace ginnel::relay {

RelayTable::RelayTable(std::size_t peers_max, std::uint64_t bytes_per_second)
    : policer_(bytes_per_second, Instant{}),
      rate_(bytes_per_second, peers_max),
      slots_(slot_count_for(peers_max)) {
  set_rate(bytes_per_second);
}

void RelayTable::set_rate(std::uint64_t bytes_per_second) {
  is_signaling_only_ = bytes_per_second == kSignalingOnly;
  if (is_signaling_only_) bytes_per_second = kUnlimited;
  policer_.set_rate(bytes_per_second);
  rate_.set_rate(bytes_per_second);
}

RelayTable::Slot* RelayTable::find(Index index) {
  Slot& slot = slots_[index.value() & (slots_.size() - 1)];
  return slot.index == index && index != Index(0) ? &slot : nullptr;
}

const RelayTable::Slot* RelayTable::find(Index index) const {
  const Slot& slot = slots_[index.value() & (slots_.size() - 1)];
  return slot.index == index && index != Index(0) ? &slot : nullptr;
}

void RelayTable::add(const Registration& registration) {
  if (registration.index == Index(0)) return;
  Slot& slot = slots_[registration.index.value() & (slots_.size() - 1)];
  slot = {registration.index, registration.key, registration.path, registration.to};
}

bool RelayTable::set_endpoint(Index index, PathId path, const Endpoint& to) {
  Slot* const slot = find(index);
  if (slot == nullptr) return false;
  slot->path = path;
  slot->to = to;
  return true;
}

void RelayTable::remove(Index index) {
  if (Slot* const slot = find(index)) *slot = {};
}

Fail<Drop> RelayTable::drop(Drop reason) {
  ++drops_[static_cast<std::size_t>(reason)];
  return Fail(reason);
}

Result<RelayTable::Slot*, Drop> RelayTable::admit(Instant now, ConstBytes packet,
                                                  const Header& header) {
  if (header.hops != kHopsFromNode) return Fail(Drop::kHops);
  Slot* const source = find(header.source);
  if (source == nullptr) return Fail(Drop::kUnknownSource);
  const std::size_t payload_bytes = packet.size() - kHeaderBytes;
  if (payload_bytes > std::numeric_limits<std::uint16_t>::max() ||
      header.tag != compute_tag(packet, source->key)) {
    return Fail(Drop::kBadTag);
  }
  // Charge only after authentication, so that spoofed packets cannot consume a node's quota.
  if (const auto rate = rate_.on_packet(now, source->rate, packet.size()))
    rate_update_ = {header.source, *rate};
  if (!policer_.try_consume(now, source->policer, packet.size(), rate_.fair_rate())) {
    ++source->traffic.over_quota_packets;
    return Fail(Drop::kOverQuota);
  }
  return source;
}

// With a quota per sender, one member could use up another's by eliciting responses.
bool RelayTable::consume_signaling_quota(Instant now, const Header& header, std::size_t bytes) {
  constexpr Nanoseconds kPerByte = Nanoseconds(1s) / std::int64_t{kSignalingQuota.bytes_per_second};
  // Neither node knows the other's key, so it cannot aim for the bucket of another pair.
  const std::uint64_t hash =
      crypto::siphash(find(header.source)->key, bytes_of(find(header.destination)->key));
  Instant& full_at = slots_[hash & (slots_.size() - 1)].signaling_full_at;
  const Instant next = std::max(full_at, now) + kPerByte * static_cast<std::int64_t>(bytes);
  if (next - now > kPerByte * std::int64_t{kSignalingQuota.burst_bytes}) return false;
  full_at = next;
  return true;
}

Result<Transmit, Drop> RelayTable::forward(Instant now, Bytes packet) {
  const auto header = parse_header(packet);
  if (!header) return drop(header.error());
  const auto source = admit(now, packet, *header);
  if (!source) return drop(source.error());
  if (header->destination == header->source) return drop(Drop::kSelfAddressed);
  Slot* const destination = find(header->destination);
  if (destination == nullptr) return drop(Drop::kUnknownDestination);
  if (is_signaling_only_ && !consume_signaling_quota(now, *header, packet.size()))
    return drop(Drop::kOverQuota);
  write_header({header->source, kHopsFromHub, header->destination, 0}, destination->key, packet);

  const std::size_t payload_bytes = packet.size() - kHeaderBytes;
  ++(*source)->traffic.sent_packets;
  (*source)->traffic.sent_bytes += payload_bytes;
  ++destination->traffic.received_packets;
  destination->traffic.received_bytes += payload_bytes;
  return Transmit{.path = destination->path, .to = destination->to, .size = packet.size()};
}

std::optional<TrafficStats> RelayTable::traffic(Index index) const {
  const Slot* const slot = find(index);
  return slot == nullptr ? std::nullopt : std::optional(slot->traffic);
}

}  // namespace ginnel::relay
