// The relay table that all receive threads share, so that its rate limit applies to their total.
//
// Thread-safe. The lock covers one header rewrite and no system call. Forwarding never
// allocates.
#pragma once
#include <mutex>
#include <optional>

#include "proto/relay/relay_table.h"

namespace ginnel::dataplane {

// A change that the control thread makes to the relay table.
struct RelayChange {
  enum class Kind : std::uint8_t { kAdd, kMove, kRemove, kRate, kStandby };
  Kind kind = Kind::kAdd;
  relay::Registration attachment;  // kMove: index, path, to; kRemove: index; kStandby: index, to
  std::uint64_t rate = 0;          // kRate: aggregate bytes per second
  Instant until{};                 // kStandby
};

class SharedRelay {
 public:
  struct Verdict {
    Result<Transmit, relay::Drop> transmit;
    std::optional<relay::RateUpdate> advice;
  };

  // `capacity` is the maximum number of clients. If it is 0, nothing is relayed.
  explicit SharedRelay(std::size_t capacity, std::uint64_t bytes_per_second = relay::kUnlimited);

  void apply(const RelayChange& change);
  // Rewrites the packet in place.
  Verdict forward(Instant now, Bytes packet);
  // The size of all forwarded packets, with their relay headers.
  std::uint64_t forwarded_bytes() const;

 private:
  mutable std::mutex mutex_;
  std::optional<relay::RelayTable> table_;
  std::uint64_t forwarded_bytes_ = 0;
  Instant latest_;  // threads read the clock before locking, so their times arrive out of order
};

}  // namespace ginnel::dataplane
