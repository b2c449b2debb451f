// A bounded SPSC queue from a dataplane thread to the control thread, with one wakeup per batch.
// Wakeups for deferrable items are delayed, so that the heartbeats of many nodes share one.
//
// Items own their bytes. Allocates only in the constructor.
#pragma once
#include <algorithm>
#include <array>
#include <atomic>
#include <optional>
#include <thread>

#include "base/spsc_ring.h"
#include "dataplane/receiver.h"
#include "io/clock.h"
#include "io/udp_batch.h"
#include "io/wakeup.h"

namespace ginnel::forwarding {

// Fits handshakes, frames and path probes. Larger items are dropped and counted.
inline constexpr std::size_t kItemBytesMax = 2048;
// How long the wakeup for a deferrable item may be delayed.
inline constexpr Nanoseconds kWakeupDelayMax = 100ms;

// Initializes and copies only the bytes in use.
class ItemBytes {
 public:
  ItemBytes() = default;
  ItemBytes(const ItemBytes& other) { assign(other.bytes()); }
  ItemBytes& operator=(const ItemBytes& other) {
    if (this != &other) assign(other.bytes());
    return *this;
  }
  // `bytes` must not be longer than kItemBytesMax.
  void assign(ConstBytes bytes) {
    size_ = bytes.size();
    dataplane::copy_bytes(bytes, memory_);
  }
  Bytes bytes() { return Bytes(memory_).first(size_); }
  ConstBytes bytes() const { return ConstBytes(memory_).first(size_); }

 private:
  std::size_t size_ = 0;
  std::array<std::byte, kItemBytesMax> memory_;
};

struct ControlItem {
  enum class Kind : std::uint8_t {
    kReceived,         // see `event`; inject() a kUnknownIndex once its index is published
    kTunPacket,        // an inner packet for the slow path, or an ICMP error
    kUnrouted,         // see dataplane::Outcome::kUnrouted
    kDeviceGone,       // the TUN device was deleted; reported once
    kSendFailed,       // see `failure`
    kPortUnreachable,  // an ICMP error for `failure.to`; the bytes are its quote
  };
  Kind kind = Kind::kReceived;
  dataplane::RxEvent event;  // use received() to get its bytes
  io::SendFailure failure;
  ItemBytes storage;

  Bytes bytes() { return storage.bytes(); }
  // The result points to the bytes of this item.
  dataplane::RxEvent received() {
    dataplane::RxEvent out = event;
    out.bytes = bytes();
    return out;
  }
};

class ControlQueue {
 public:
  // `wakeup` outlives the queue.
  ControlQueue(std::size_t items_max, const io::Wakeup& wakeup)
      : ring_(items_max), wakeup_(wakeup) {}

  // Producer only. Copies `bytes` into the item, or counts a drop. Unauthenticated items may fill
  // only 3/4 of the queue, so a handshake flood cannot displace a key confirmation, which is
  // reported only once.
  bool push(ControlItem& item, ConstBytes bytes) {
    if (bytes.size() > kItemBytesMax) return drop();
    using EventKind = dataplane::RxEvent::Kind;
    const bool is_unauthenticated =
        item.kind == ControlItem::Kind::kPortUnreachable ||
        (item.kind == ControlItem::Kind::kReceived &&
         (item.event.kind == EventKind::kDatagram || item.event.kind == EventKind::kUnknownIndex));
    if (is_unauthenticated && ring_.free_slots() <= ring_.capacity() / 4) return drop();
    item.storage.assign(bytes);
    const bool deferrable = item.event.deferrable;
    const Instant due = deferrable ? item.event.received_at + kWakeupDelayMax : Instant{};
    if (!ring_.push(std::move(item))) return drop();
    if (!due_ || due < *due_) due_ = due;
    return true;
  }
  bool is_full() const { return ring_.free_slots() == 0; }
  // Wakes the control thread and waits up to `timeout` for space. Total waiting is capped at 10% of
  // the time, so a flood cannot stall the producer.
  void wait_for_space(Nanoseconds timeout) {
    for (Instant now = io::now();
         is_full() && wait_budget_full_at_ < now + kWaitCostFactor * timeout;) {
      wake(now);
      std::this_thread::sleep_for(kSleepInterval);
      const Instant before = std::exchange(now, io::now());
      const Nanoseconds waited = std::min(now - before, timeout);  // ignore suspend time
      wait_budget_full_at_ =
          std::max(wait_budget_full_at_ + waited, now) + kWaitCostFactor * waited;
    }
  }
  // Call after each batch.
  void wake(Instant now) {
    if (!due_ || now < *due_) return;
    wakeup_.notify();
    due_.reset();
  }
  // When wake() is next due, even without further pushes.
  std::optional<Instant> next_wake() const { return due_; }

  // Consumer only.
  std::optional<ControlItem> pop() { return ring_.pop(); }
  bool empty() const { return ring_.empty(); }
  // Thread-safe.
  std::uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  static constexpr int kWaitCostFactor = 10;
  static constexpr Nanoseconds kSleepInterval = 100us;

  bool drop() {
    dropped_.store(dropped_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
    return false;
  }

  SpscRing<ControlItem> ring_;
  const io::Wakeup& wakeup_;
  std::optional<Instant> due_;  // producer only; next wakeup
  Instant wait_budget_full_at_{};
  std::atomic<std::uint64_t> dropped_{0};
};

}  // namespace ginnel::forwarding
