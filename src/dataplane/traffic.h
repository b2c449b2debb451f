// Per-peer traffic counters, shared across table generations.
//
// Thread-safe. The forwarding threads never allocate.
#pragma once
#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "base/instant.h"
#include "proto/wireguard/key_pair.h"

namespace ginnel::dataplane {

// The peers whose counters have changed, so that the control thread need not poll the others.
class ActivePeers {
 public:
  static constexpr std::size_t kCapacity = 2048;

  void add(wireguard::PeerHandle peer) {
    const std::lock_guard lock(mutex_);
    if (size_ < kCapacity) peers_[size_++] = peer;
  }
  // Empties the list, which may have duplicates. Returns nullopt if it was full, in which case any
  // peer may have been active.
  std::optional<std::vector<wireguard::PeerHandle>> take() {
    const std::lock_guard lock(mutex_);
    const std::size_t size = std::exchange(size_, 0);
    if (size == kCapacity) return std::nullopt;
    return std::vector(peers_.data(), peers_.data() + size);
  }

 private:
  std::mutex mutex_;
  std::array<wireguard::PeerHandle, kCapacity> peers_;
  std::size_t size_ = 0;
};

struct PeerCounters {
  // Far enough in the past that any interval has elapsed.
  static constexpr std::int64_t kNever = INT64_MIN / 2;
  // Packets up to this size fit every path, so they are no reason to check its MTU.
  static constexpr std::uint64_t kSmallPacketBytes = 448;

  wireguard::PeerHandle peer;
  std::shared_ptr<ActivePeers> active_peers;  // may be null; outlives the node if a table does

  // Written by the transmit threads. Inner packets and their bytes, counted before sealing.
  std::atomic<std::uint64_t> sent_packets{0};
  std::atomic<std::uint64_t> sent_bytes{0};
  std::atomic<std::int64_t> last_sent_ns{kNever};
  std::atomic<std::uint64_t> tx_dropped{0};  // dropped without an ICMP error
  std::atomic<bool> is_sender_listed{false};
  std::atomic<bool> has_sent_large{false};  // cleared by the control thread
  // Written by the receive threads.
  alignas(64) std::atomic<std::uint64_t> received_bytes{0};
  std::atomic<std::int64_t> last_received_ns{kNever};
  std::atomic<std::uint64_t> rx_dropped{0};  // dropped after decryption
  std::atomic<std::int64_t> source_reported_ns{kNever};
  // Time of the last packet from the expected source, which shows that the path is alive.
  std::atomic<std::int64_t> expected_received_ns{kNever};
  std::atomic<bool> is_receiver_listed{false};

  void record_sent(Instant now, std::uint64_t packets, std::uint64_t bytes) {
    add(sent_packets, packets);
    add(sent_bytes, bytes);
    if (bytes > packets * kSmallPacketBytes) has_sent_large.store(true, std::memory_order_relaxed);
    last_sent_ns.store(now.ns, std::memory_order_relaxed);
  }
  void record_received(Instant now, std::uint64_t bytes) {
    add(received_bytes, bytes);
    last_received_ns.store(now.ns, std::memory_order_relaxed);
  }
  void record_tx_drop() { add(tx_dropped, 1); }
  void record_rx_drop() { add(rx_dropped, 1); }

  // Adds the peer to `active_peers`, once per direction until clear_active(). Call these after
  // writing what the control thread must see, and clear_active() before reading it.
  void mark_sending() { mark_active(is_sender_listed); }
  void mark_receiving() { mark_active(is_receiver_listed); }
  // Returns true if the peer was marked.
  bool clear_active() {
    const bool was_sending = is_sender_listed.exchange(false);
    return is_receiver_listed.exchange(false) || was_sending;
  }

 private:
  void mark_active(std::atomic<bool>& is_listed) const {
    if (!is_listed.exchange(true) && active_peers) active_peers->add(peer);
  }
  static void add(std::atomic<std::uint64_t>& to, std::uint64_t n) {
    to.fetch_add(n, std::memory_order_relaxed);
  }
};

}  // namespace ginnel::dataplane
