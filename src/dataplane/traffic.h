// Per-peer traffic counters, shared across table generations.
//
// Thread-safe. Never allocates.
#pragma once
#include <atomic>
#include <cstdint>

#include "base/instant.h"

namespace ginnel::dataplane {

struct PeerCounters {
  // Far enough in the past that any interval has elapsed.
  static constexpr std::int64_t kNever = INT64_MIN / 2;

  // Written by the transmit threads. Inner packets and their bytes, counted before sealing.
  std::atomic<std::uint64_t> sent_packets{0};
  std::atomic<std::uint64_t> sent_bytes{0};
  std::atomic<std::int64_t> last_sent_ns{kNever};
  std::atomic<std::uint64_t> tx_dropped{0};  // dropped without an ICMP error
  // Written by the receive threads.
  alignas(64) std::atomic<std::uint64_t> received_packets{0};
  std::atomic<std::uint64_t> received_bytes{0};
  std::atomic<std::int64_t> last_received_ns{kNever};
  std::atomic<std::uint64_t> rx_dropped{0};  // dropped after decryption
  std::atomic<std::int64_t> source_reported_ns{kNever};
  // Time of the last packet from the expected source, which shows that the path is alive.
  std::atomic<std::int64_t> expected_received_ns{kNever};

  void record_sent(Instant now, std::uint64_t packets, std::uint64_t bytes) {
    add(sent_packets, packets);
    add(sent_bytes, bytes);
    last_sent_ns.store(now.ns, std::memory_order_relaxed);
  }
  void record_received(Instant now, std::uint64_t packets, std::uint64_t bytes) {
    add(received_packets, packets);
    add(received_bytes, bytes);
    last_received_ns.store(now.ns, std::memory_order_relaxed);
  }
  void record_tx_drop() { add(tx_dropped, 1); }
  void record_rx_drop() { add(rx_dropped, 1); }

 private:
  static void add(std::atomic<std::uint64_t>& to, std::uint64_t n) {
    to.fetch_add(n, std::memory_order_relaxed);
  }
};

}  // namespace ginnel::dataplane
