#include "sim/checkers/nonce_checker.h"

#include "base/reader.h"
#include "proto/relay/wire.h"
#include "sim/world/world.h"

namespace ginnel::sim {
namespace {

constexpr std::uint32_t kDataType = 4;  // WireGuard section 5.4.6
// WireGuard's REJECT_AFTER_TIME. An index seen after this belongs to a new key.
constexpr Nanoseconds kKeyLifetime = 180s;

// Strips any relay header. Returns an empty span for packets relayed on behalf of other nodes.
ConstBytes own_packet(ConstBytes datagram) {
  if (!relay::is_relay(datagram)) return datagram;
  const auto header = relay::parse_header(datagram);
  if (!header || header->hops != relay::kHopsFromNode) return {};
  return datagram.subspan(relay::kHeaderBytes);
}

}  // namespace

void NonceChecker::sent(const World& world, MachineId from, ConstBytes datagram) {
  Reader r(own_packet(datagram));
  const std::uint32_t type = r.u32le();
  const std::uint32_t receiver = r.u32le();
  const std::uint64_t counter = r.u64le();
  if (!r.ok() || type != kDataType) return;
  ++checked_;
  const std::uint64_t key = std::uint64_t{from.value()} << 32 | receiver;
  const auto [it, is_new] = key_state_.try_emplace(key, KeyState{world.now(), counter});
  if (is_new && key_state_.size() > prune_threshold_) return prune(world.now());
  if (is_new) return;
  KeyState& key_state = it->second;
  if (world.now() - key_state.since > kKeyLifetime) {
    key_state = {world.now(), counter};
  } else if (counter <= key_state.counter) {
    report_violation("counter " + std::to_string(counter) +
                     " reused with the same key: " + world.machine(from).name() + " at " +
                     std::to_string(world.now().ns / 1'000'000) + " ms");
  }
  key_state.counter = std::max(key_state.counter, counter);
}

void NonceChecker::prune(Instant now) {
  std::erase_if(key_state_,
                [&](const auto& entry) { return now - entry.second.since > kKeyLifetime; });
  prune_threshold_ = 2 * key_state_.size() + 1024;
}

void NonceChecker::on_crash(const World&, MachineId machine) {
  std::erase_if(key_state_,
                [&](const auto& entry) { return entry.first >> 32 == machine.value(); });
}

}  // namespace ginnel::sim
