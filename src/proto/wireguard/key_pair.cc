#include "proto/wireguard/key_pair.h"

#include "base/assert.h"

namespace ginnel::wireguard {

KeyPair::KeyPair(const TransportKeys& keys, Init init)
    : init_(std::move(init)), sealer_(keys.send), opener_(keys.receive) {
  GINNEL_ASSERT(init_.activity != nullptr);
}

// CAS rather than fetch_add: failed calls must not advance the counter, or it could wrap and reuse
// nonces.
std::optional<std::uint64_t> KeyPair::reserve(std::uint64_t count) {
  GINNEL_ASSERT(count > 0);
  GINNEL_ASSERT(count <= kReserveMax);
  std::uint64_t first = next_counter_.load(std::memory_order_relaxed);
  do {
    if (first >= init_.reject_after_messages) return std::nullopt;
    if (count > init_.reject_after_messages - first) return std::nullopt;
  } while (!next_counter_.compare_exchange_weak(first, first + count, std::memory_order_relaxed));
  return first;
}

std::size_t KeyPair::seal(Sender sender, std::uint64_t counter, ConstBytes plaintext, Bytes out) {
  GINNEL_ASSERT(out.size() >= plaintext.size() + kDataOverheadBytes);
  GINNEL_ASSERT(DataHeader({init_.remote_index, counter}).write(out) == kDataHeaderBytes);
  return kDataHeaderBytes +
         sealer_for(sender).seal(counter, {}, plaintext, out.subspan(kDataHeaderBytes));
}

crypto::Aead& KeyPair::sealer_for(Sender sender) {
  if (sender == Sender::kControl) return sealer_;
  auto& sealer = forwarding_sealers_[static_cast<std::size_t>(sender)];
  if (!sealer) sealer = std::make_unique<crypto::Aead>(sealer_.clone());
  return *sealer;
}

Result<Bytes, Drop> KeyPair::open(Instant now, Bytes packet) {
  const auto header = DataHeader::parse(packet);
  if (!header) return Fail(header.error());
  if (is_expired(now)) return Fail(Drop::kExpired);
  if (header->counter >= init_.reject_after_messages) return Fail(Drop::kCounterTooHigh);
  const std::lock_guard lock(receive_mutex_);
  // Skip decryption for known replays. The window advances only after authentication.
  if (window_.is_stale(header->counter)) return Fail(Drop::kReplayed);
  const Bytes sealed = packet.subspan(kDataHeaderBytes);
  if (!opener_.open(header->counter, {}, sealed, sealed)) return Fail(Drop::kAuthFailed);
  GINNEL_ASSERT(window_.accept(header->counter));
  packets_.store(packets_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  expected_.store(static_cast<std::uint32_t>(window_.highest() + 1), std::memory_order_release);
  if (!has_received()) has_received_.store(true, std::memory_order_relaxed);
  return sealed.first(sealed.size() - crypto::kTagBytes);
}

bool KeyPair::take_first_received(std::size_t queue) {
  if (!has_received() || first_received_taken_[queue]) return false;
  first_received_taken_[queue] = true;
  return true;
}

}  // namespace ginnel::wireguard
