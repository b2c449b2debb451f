// A relay's forwarding table. forward() validates the header, hop count, source, tag, quota and
// destination, then retags the packet. Invalid packets are silently dropped.
//
// The relay cannot decrypt what it forwards, so each node tags its packets with the key of its
// slot. A packet is forwarded only if its tag is valid, only to another slot, and never if it bears
// the hop count of one that has been relayed. Only packets with a valid tag count against a quota.
//
// Not thread-safe. Allocates only in the constructor and in set_standby().
#pragma once
#include <array>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/core.h"
#include "proto/relay/fair_rate_allocator.h"
#include "proto/relay/fair_share_policer.h"
#include "proto/relay/wire.h"

namespace ginnel::relay {

// In place of a rate: the relay introduces nodes but does not carry their traffic. It cannot read
// the packets, so it enforces that with a small quota from each node to each other node.
inline constexpr std::uint64_t kSignalingOnly = 1;
inline constexpr Quota kSignalingQuota{.bytes_per_second = 2000, .burst_bytes = 32'000};

// A node that has a slot at this relay.
struct Registration {
  Index index;           // from IndexAllocator
  crypto::SipKey key{};  // per-session relay key
  PathId path;
  Endpoint to;
};

// A rate limit to send to a node.
struct RateUpdate {
  Index to;
  std::uint64_t bytes_per_second = 0;
};

class RelayTable {
 public:
  // Use the same `peers_max` as for the IndexAllocator. `bytes_per_second` is the aggregate limit,
  // excluding IP and UDP headers.
  explicit RelayTable(std::size_t peers_max, std::uint64_t bytes_per_second = kUnlimited);

  // Overwrites the index's slot. Ignores index 0.
  void add(const Registration& registration);
  // Call only for an authenticated source. Returns false for an unknown index.
  bool set_endpoint(Index index, PathId path, const Endpoint& to);
  // Sets the UDP endpoint for packets with Header::is_to_standby, which are dropped after `until`.
  // Call only for a validated address. Ignores an unknown index.
  void set_standby(Index index, const Endpoint& to, Instant until);
  void remove(Index index);
  void set_rate(std::uint64_t bytes_per_second);

  // Rewrites the packet in place and returns its destination.
  Result<Transmit, Drop> forward(Instant now, Bytes packet);
  // Call after every forward(), even a failed one.
  std::optional<RateUpdate> poll_rate_update() { return std::exchange(rate_update_, std::nullopt); }

 private:
  struct Slot {
    Index index;  // 0 if free
    crypto::SipKey key{};
    PathId path;
    Endpoint to;
    FairSharePolicer::Sender policer;
    FairRateAllocator::Sender rate;
    Instant signaling_full_at;  // the token bucket of the pairs that hash to this slot
  };
  struct Standby {
    Endpoint to;
    Instant until;
  };
  Slot* find(Index index);
  // Checks the hop count, source, tag and quota.
  Result<void, Drop> admit(Instant now, ConstBytes packet, const Header& header);
  bool consume_signaling_quota(Instant now, const Header& header, std::size_t bytes);

  bool is_signaling_only_ = false;
  FairSharePolicer policer_;
  FairRateAllocator rate_;
  std::optional<RateUpdate> rate_update_;
  std::vector<Slot> slots_;            // power-of-two size
  std::map<Index, Standby> standbys_;  // few nodes have one
};

}  // namespace ginnel::relay
