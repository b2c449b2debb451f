// A fair queue of datagram batches awaiting a TCP connection. Stale batches are dropped so that
// senders see congestion. Allocates per batch; an empty queue holds no memory.
#pragma once
#include <list>
#include <map>
#include <utility>

#include "base/bytes.h"
#include "base/instant.h"

namespace ginnel::tcp_fallback {

// Size limit for small datagrams such as ACKs, probes and keystrokes, which cannot saturate a
// connection.
inline constexpr std::size_t kSmallBytes = 256;

class SendQueue {
 public:
  static constexpr Nanoseconds kExpiryMin = 100ms;
  static constexpr Nanoseconds kSmallExpiry = 1s;

  // Batches expire after 2 RTT, since even an uncongested connection can stall for one.
  explicit SendQueue(Nanoseconds rtt = 0ns);

  // Above `capacity` bytes, drops the oldest batches of the largest flow.
  void push(Instant now, ConstBytes batch, std::size_t segment_size, std::size_t capacity);
  // Appends the next batch to `out` as a TCP record. Returns false if there is none.
  bool pop(Instant now, ByteVector& out);
  std::size_t bytes() const { return bytes_; }  // including overhead
  // Returns the number of datagrams dropped since the last call.
  std::uint64_t take_drops() { return std::exchange(drops_, 0); }

 private:
  // Flows hash into this many queues, which bounds the linear scans.
  static constexpr std::size_t kFlowsMax = 61;
  struct Batch {
    Instant expires;
    ByteVector bytes;
    std::size_t segment_size = 0;
    std::size_t datagrams() const { return (bytes.size() + segment_size - 1) / segment_size; }
    std::size_t memory() const { return bytes.size() + 2 * sizeof(Batch); }
  };
  struct Flow {
    std::list<Batch> batches;  // never empty
    std::size_t bytes = 0;
    std::uint64_t sent = 0;  // virtual time in bytes; the lowest is served next
  };
  using Flows = std::map<std::size_t, Flow>;
  void remove_first(Flows::iterator flow);

  Nanoseconds age_max_;
  Flows flows_;
  std::size_t bytes_ = 0;
  std::uint64_t drops_ = 0;
  std::uint64_t virtual_time_ = 0;  // `sent` of the last flow served
};

}  // namespace ginnel::tcp_fallback
