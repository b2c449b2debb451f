// A session's send and receive keys, usable by data plane threads.
//
//   if (const auto first = pair.reserve(batch.size())) {  // one atomic operation per batch
//     size = pair.seal(Sender::kForwarding, *first, plaintext, slot);
//     pair.activity().record_sent(now, Activity::Packet::kData);
//   }
//
// reserve() and open() are thread-safe, and seal() allows one thread per Sender. Free a retired
// pair only when no thread can still use it. Allocates lazily as traffic starts, and never in
// steady state.
#pragma once
#include <array>
#include <atomic>
#include <memory>
#include <mutex>

#include "base/instant.h"
#include "crypto/aead.h"
#include "proto/wireguard/activity.h"
#include "proto/wireguard/handshake.h"
#include "proto/wireguard/replay_window.h"
#include "proto/wireguard/wire.h"

namespace ginnel::wireguard {

// A data plane has one transmit thread and one receive thread per queue.
inline constexpr std::size_t kQueuesMax = 4;

// Selects the sealing thread's cipher context. Values below kControl are queue numbers.
enum class Sender : std::uint8_t { kForwarding = 0, kControl = kQueuesMax };

// Packets received, and a lower bound on packets the peer sent. Both wrap; they are 32-bit because
// a hub has thousands of key pairs.
struct ReceiveStats {
  std::uint32_t packets = 0;
  std::uint32_t expected = 0;
};

class KeyPair {
 public:
  struct Init {
    PeerHandle peer;
    ReceiverIndex local_index;   // `receiver` in incoming packets
    ReceiverIndex remote_index;  // `receiver` in outgoing packets
    bool is_initiator = false;
    Instant created;
    Nanoseconds reject_after_time{};
    std::uint64_t reject_after_messages = 0;
    // Shared because pairs that forwarding threads still hold may outlive their peer.
    std::shared_ptr<Activity> activity;
  };
  static constexpr std::uint64_t kReserveMax = 4096;

  KeyPair(const TransportKeys& keys, Init init);
  KeyPair(const KeyPair&) = delete;
  KeyPair& operator=(const KeyPair&) = delete;

  PeerHandle peer() const { return init_.peer; }
  ReceiverIndex local_index() const { return init_.local_index; }
  ReceiverIndex remote_index() const { return init_.remote_index; }
  bool is_initiator() const { return init_.is_initiator; }
  Instant created() const { return init_.created; }
  // REJECT_AFTER_TIME, which applies to both directions.
  bool is_expired(Instant now) const { return now - init_.created >= init_.reject_after_time; }
  bool can_send(Instant now) const {
    return !is_expired(now) && messages_sent() < init_.reject_after_messages;
  }
  Activity& activity() const { return *init_.activity; }

  // Reserves `count` (1..kReserveMax) consecutive counters and returns the first, or nullopt if
  // that would exceed REJECT_AFTER_MESSAGES.
  std::optional<std::uint64_t> reserve(std::uint64_t count);
  std::uint64_t messages_sent() const { return next_counter_.load(std::memory_order_relaxed); }

  // Writes a data message and returns its size, plaintext.size() + kDataOverheadBytes. For in-place
  // use, put the plaintext at out[kDataHeaderBytes]. Use each reserved `counter` only once.
  std::size_t seal(Sender sender, std::uint64_t counter, ConstBytes plaintext, Bytes out);

  // Decrypts in place and returns the padded plaintext, which is empty for a keepalive.
  // Errors: kUnknownType, kWrongSize, kExpired, kCounterTooHigh, kAuthFailed, kReplayed.
  Result<Bytes, Drop> open(Instant now, Bytes packet);

  // Thread-safe.
  bool has_received() const { return has_received_.load(std::memory_order_relaxed); }
  // Thread-safe. A concurrent receive can understate loss but never overstate it.
  ReceiveStats receive_stats() const {
    const std::uint32_t expected = expected_.load(std::memory_order_acquire);
    return {packets_.load(std::memory_order_relaxed), expected};
  }
  // Returns true once per queue after the first packet. Each receive thread thus reports key
  // confirmation before it reports anything else about this pair.
  bool take_first_received(std::size_t queue = 0);

 private:
  static constexpr std::size_t kCacheLine = 64;

  crypto::Aead& sealer_for(Sender sender);

  const Init init_;
  crypto::Aead sealer_;  // for kControl
  // Guards opener_ and window_. Contended only while a peer's packets arrive on several paths.
  std::mutex receive_mutex_;
  crypto::Aead opener_;
  ReplayWindow window_;
  std::atomic<std::uint32_t> packets_ = 0;  // written under receive_mutex_
  std::atomic<std::uint32_t> expected_ = 0;
  std::atomic<bool> has_received_ = false;
  std::array<bool, kQueuesMax> first_received_taken_{};
  alignas(kCacheLine) std::atomic<std::uint64_t> next_counter_{0};
  std::array<std::unique_ptr<crypto::Aead>, kQueuesMax> forwarding_sealers_;  // created lazily
};

}  // namespace ginnel::wireguard
