// Limits the probes of all of a node's sessions together.
//
// Hubs and peers tell a node where to probe, and may name a victim's address. However many of them
// do so, an address that has not responded gets at most kPerUnvalidatedAddress probes in each
// window, plus kFreshPortReserve. All probes also share one rate. Not thread-safe.
#pragma once
#include <array>
#include <map>

#include "base/address.h"
#include "base/defaults.h"
#include "base/instant.h"

namespace ginnel::path {

class ProbeBudget {
 public:
  // Packets per kWindow to an address that has not responded, across all peers.
  static constexpr std::size_t kPerUnvalidatedAddress = 20;
  // A fresh port is tried after hole punching has failed, which may have used up those packets. So
  // the probes of a fresh port may exceed the limit by this many.
  static constexpr std::size_t kFreshPortReserve = 4;
  static constexpr Nanoseconds kWindow = 60s;
  // How long an authenticated response lifts that cap.
  static constexpr Nanoseconds kValidationLifetime = 600s;
  // At this limit expired entries are evicted. If there are none, new addresses are denied.
  static constexpr std::size_t kAddressesMax = 2048;

  struct Options {
    std::uint32_t probes_per_second = defaults::kProbesPerSecond;
  };
  explicit ProbeBudget(const Options& options) : options_(options) {}
  ProbeBudget(const ProbeBudget&) = delete;
  ProbeBudget& operator=(const ProbeBudget&) = delete;

  void set_options(const Options& options) { options_ = options; }

  // Returns true and counts a probe if it is within the limits.
  bool allow(Instant now, const Address& to, bool is_fresh_port = false);
  void mark_validated(Instant now, const Address& address);
  std::size_t addresses() const { return table_.size(); }

 private:
  struct Entry {
    Instant window_start;
    std::size_t sent = 0;
    Instant validated_until;
  };
  bool allow_rate(Instant now);
  bool evict_expired(Instant now);
  Entry* find_or_insert(Instant now, const Address& address);

  Options options_;
  std::map<Address, Entry> table_;
  Nanoseconds credit_{1s};  // token bucket; a probe costs 1 s / probes_per_second
  Instant updated_;
  Instant next_sweep_;  // rate-limits eviction scans
};

}  // namespace ginnel::path
