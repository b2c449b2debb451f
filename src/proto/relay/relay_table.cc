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

void RelayTable::set_standby(Index index, const Endpoint& to, Instant until) {
  if (find(index) != nullptr) standbys_[index] = {to, until};
}

void RelayTable::remove(Index index) {
  standbys_.erase(index);
  if (Slot* const slot = find(index)) *slot = {};
}

Result<void, Drop> RelayTable::admit(Instant now, ConstBytes packet, const Header& header) {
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
  if (!policer_.try_consume(now, source->policer, packet.size(), rate_.fair_rate()))
    return Fail(Drop::kOverQuota);
  return {};
}

// With a quota per sender, one member could use up another's by eliciting responses.
bool RelayTable::consume_signaling_quota(Instant now, const Header& header, std::size_t bytes) {
  constexpr Nanoseconds kPerByte = Nanoseconds(1s) / std::int64_t{kSignalingQuota.bytes_per_second};
  // Neither node knows the other's key, so it cannot aim for the bucket of another pair.
  const auto hash = static_cast<std::size_t>(
      crypto::siphash(find(header.source)->key, bytes_of(find(header.destination)->key)));
  Instant& full_at = slots_[hash & (slots_.size() - 1)].signaling_full_at;
  const Instant next = std::max(full_at, now) + kPerByte * static_cast<std::int64_t>(bytes);
  if (next - now > kPerByte * std::int64_t{kSignalingQuota.burst_bytes}) return false;
  full_at = next;
  return true;
}

Result<Transmit, Drop> RelayTable::forward(Instant now, Bytes packet) {
  const auto header = parse_header(packet);
  if (!header) return Fail(header.error());
  if (const auto admitted = admit(now, packet, *header); !admitted) return Fail(admitted.error());
  if (header->destination == header->source) return Fail(Drop::kSelfAddressed);
  Slot* const destination = find(header->destination);
  if (destination == nullptr) return Fail(Drop::kUnknownDestination);
  if (is_signaling_only_ && !consume_signaling_quota(now, *header, packet.size()))
    return Fail(Drop::kOverQuota);
  Transmit out{.path = destination->path, .to = destination->to, .size = packet.size()};
  if (header->is_to_standby) {
    const auto standby = standbys_.find(header->destination);
    if (standby == standbys_.end() || now >= standby->second.until)
      return Fail(Drop::kUnknownDestination);
    out.path = kSocket;
    out.to = standby->second.to;
  }
  write_header({header->source, kHopsFromHub, header->destination, 0}, destination->key, packet);
  return out;
}

}  // namespace ginnel::relay
