// Detects nonce reuse (WireGuard paper section 5.4.6). A (machine, receiver index) pair identifies
// a key, whose counter must strictly increase.
//
//   NonceChecker checker;
//   world.watch(checker);
//   checker.sent(world, machine, datagram);   // for every outgoing datagram
#pragma once
#include <unordered_map>

#include "base/bytes.h"
#include "base/instant.h"
#include "sim/world/checker.h"

namespace ginnel::sim {

class NonceChecker : public Checker {
 public:
  void sent(const World& world, MachineId from, ConstBytes datagram);
  // A restart discards the machine's keys.
  void on_crash(const World& world, MachineId machine) override;

  std::uint64_t checked() const { return checked_; }

 private:
  struct KeyState {
    Instant since;
    std::uint64_t counter = 0;  // highest seen
  };
  void prune(Instant now);

  // Keyed by machine and receiver index. Iteration order does not affect results.
  std::unordered_map<std::uint64_t, KeyState> key_state_;
  std::size_t prune_threshold_ = 1024;  // entries
  std::uint64_t checked_ = 0;
};

}  // namespace ginnel::sim
