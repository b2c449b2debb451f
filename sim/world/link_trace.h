// The capacity and delay of one direction of a link over time, recorded or generated. Shared by the
// simulator and the link emulator. A trace repeats when it ends.
//
// A rate file has mahimahi's format: each line is a millisecond at which 1,500 bytes may leave.
// Each line of a delay file is the one-way delay in milliseconds during the next 10 ms.
#pragma once
#include <filesystem>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/instant.h"

namespace ginnel::sim {

class LinkTrace {
 public:
  using Ptr = std::shared_ptr<const LinkTrace>;  // link settings are copied freely

  // Return null if the input is malformed or unreadable. load() also reads the file with the
  // extension .delay, if there is one.
  static Ptr parse(std::string_view rates, std::string_view delays = {});
  static Ptr load(const std::filesystem::path& rate_file);
  // Generates one minute of a cellular, Wi-Fi or satellite link, for `seed` modulo 3 = 0, 1 or 2.
  static Ptr generate(std::uint64_t seed);

  Nanoseconds duration() const { return opportunities_ms_.back() * 1ms; }
  double mean_rate() const;  // bytes per second
  bool has_delay() const { return !delays_ms_.empty(); }
  Nanoseconds delay(Nanoseconds time) const;
  // The bytes that the link can carry before `time`, and the time at which it has carried `bytes`.
  std::uint64_t capacity_before(Nanoseconds time) const;
  Nanoseconds time_to_carry(std::uint64_t bytes) const;

 private:
  std::vector<std::uint32_t> opportunities_ms_;  // sorted; the last is positive
  std::vector<std::uint32_t> delays_ms_;
};

// A tail-drop queue that a trace drains.
class TraceQueue {
 public:
  // Returns how long the packet waits, or nullopt if it is dropped. `time` is the position in the
  // trace and must not decrease.
  std::optional<Nanoseconds> enter(const LinkTrace& trace, Nanoseconds time, std::size_t bytes,
                                   double limit_bytes);

 private:
  std::uint64_t used_ = 0;  // capacity that was consumed or has expired
};

}  // namespace ginnel::sim
