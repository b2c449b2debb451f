// Carries batches of packets and reports from the forwarding threads to the control thread.
//
//   producer.push(item, bytes);  // a forwarding thread, for each item
//   producer.flush(now);         // and after each batch
//
//   for (const ControlItem* item : queue.take()) handle(*item);  // the control thread
//
// Items are written once, into buffers from the node's pool, and are read in place. Each producer
// has a subqueue per peer, and take() serves the subqueues in turn. A peer that sends more than the
// control thread can handle therefore delays and loses only its own packets, and no producer waits.
// Packets from the TUN device are further divided by flow. However many flows there are, they get
// only every second turn while other items wait. Items stay in order only within a subqueue.
//
// A mutex guards the lists. It is taken once per buffer or run of one peer's packets, and is never
// held while they are copied. Allocates only in the constructor and in add_producer().
#pragma once
#include <array>
#include <atomic>
#include <deque>
#include <mutex>
#include <optional>
#include <vector>

#include "dataplane/receiver.h"
#include "io/udp_batch.h"
#include "io/wakeup.h"
#include "runtime/forwarding/buffer_pool.h"

namespace ginnel::forwarding {

// Fits handshakes, frames and path probes. Larger items are dropped and counted.
inline constexpr std::size_t kItemBytesMax = 2048;
// How long the wakeup for a deferrable item may be delayed, so that the heartbeats of many nodes
// share one.
inline constexpr Nanoseconds kWakeupDelayMax = 100ms;

struct ControlItem {
  enum class Kind : std::uint8_t {
    kReceived,         // see `event`; inject() a kUnknownIndex once its index is published
    kTunPacket,        // an inner packet for the slow path to `event.peer`, or an ICMP error
    kUnrouted,         // see dataplane::Outcome::kUnrouted
    kDeviceGone,       // the TUN device was deleted; reported once
    kSendFailed,       // see `failure`
    kPortUnreachable,  // an ICMP error for `failure.to`; the bytes are its quote
  };
  Kind kind = Kind::kReceived;
  dataplane::RxEvent event{};
  io::SendFailure failure{};
  std::uint32_t flow = 0;  // kTunPacket only; a hash of the addresses and ports

  Bytes bytes() const { return event.bytes; }
};

class ControlQueue {
  struct Buffer;
  struct Subqueue {
    Buffer* front = nullptr;
    Buffer* back = nullptr;
    std::size_t buffers = 0;
    bool is_flow = false;   // holds packets from the TUN device
    bool is_ready = false;  // has committed items, and is on a ready list
    Subqueue* next_ready = nullptr;
  };
  struct ReadyList {
    Subqueue* first = nullptr;
    Subqueue* last = nullptr;
  };

 public:
  // 16 MiB for all threads together. One subqueue can get 10 MiB, which holds a whole TCP window of
  // Linux's default size, or what arrives at 1 Gbit/s while the control thread pauses for 70 ms.
  static constexpr std::size_t kBuffers = 1024;
  // Only an empty subqueue, or a report that is not repeated, may take one of the last buffers.
  // The host's flows may take only half of them, so that a vote still finds one.
  static constexpr std::size_t kReservedBuffers = 64;
  // The limit for a subqueue that does not belong to authenticated peers.
  static constexpr std::size_t kSharedSubqueueBuffersMax = 64;
  // A batch is about as large as a GSO packet.
  static constexpr std::size_t kBatchBuffersMax = 5;
  // Peers whose handles are equal modulo this number share a subqueue.
  static constexpr std::size_t kPeerSubqueues = 64;
  // A flood must not delay a call to the same peer, so a peer's packets from the TUN device are
  // spread by flow. Using only a few of the subqueues keeps its many flows away from most peers.
  static constexpr std::size_t kFlowSubqueuesPerPeer = 16;
  static constexpr std::size_t kFlowSubqueues = 256;

  // The end of the queue that belongs to one forwarding thread. Not thread-safe.
  class Producer {
   public:
    explicit Producer(ControlQueue& queue) : queue_(queue) { flows_.fill({.is_flow = true}); }
    Producer(const Producer&) = delete;

    // Adds an item, and returns its `size` bytes, which must be filled before the next call.
    // Counts a drop and returns nullopt if the item is too large or its subqueue may not grow.
    std::optional<Bytes> append(const ControlItem& item, std::size_t size);
    // Like append(), but copies `bytes`.
    bool push(const ControlItem& item, ConstBytes bytes = {});
    // Hands the items over, and wakes the control thread unless all of them can still wait.
    void flush(Instant now);
    // When flush() is next due, even without further items.
    std::optional<Instant> next_wake() const { return wake_at_; }

   private:
    static constexpr std::size_t kRelaySubqueues = 8;
    struct Placement {
      Subqueue& subqueue;
      std::size_t buffers_max = kBuffers;
      bool may_use_reserve = false;
    };

    Placement classify(const ControlItem& item);
    bool open(const Placement& placement, std::size_t record_bytes);
    void commit();

    ControlQueue& queue_;
    // The queue's mutex guards the subqueues.
    std::array<Subqueue, kPeerSubqueues> peers_;
    std::array<Subqueue, kFlowSubqueues> flows_;
    std::array<Subqueue, kRelaySubqueues> relayed_;  // by destination
    Subqueue unverified_;                            // has passed no authentication or ACL
    Subqueue notices_;                               // from this host
    // The buffer that is being filled is the last of `open_subqueue_`. Both are null if none is.
    Subqueue* open_subqueue_ = nullptr;
    Buffer* open_buffer_ = nullptr;
    std::size_t written_ = 0;  // offset in `open_buffer_`
    std::optional<Instant> wake_at_;
  };

  explicit ControlQueue(io::Wakeup wakeup);
  ControlQueue(const ControlQueue&) = delete;

  // The remaining methods are for the control thread. A producer lives as long as the queue.
  Producer& add_producer() { return producers_.emplace_back(*this); }

  // Readable when take() may return items.
  int fd() const { return wakeup_.fd(); }
  // Returns the next batch, which is from one subqueue and is valid until the next call. After an
  // empty one, fd() becomes readable with the next item.
  std::span<const ControlItem* const> take();
  // Returns unused buffers to the kernel. The next burst faults them in again, so call it rarely.
  void trim();

  // Counts items, so each segment of a GSO packet is one.
  std::uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }
  // An upper bound on the memory that the buffers occupy.
  std::size_t resident_bytes() const;

 private:
  bool take_records();
  // These require the mutex.
  bool grow(Subqueue& subqueue, bool may_use_reserve);
  void mark_ready(Subqueue& subqueue);

  io::Wakeup wakeup_;
  std::deque<Producer> producers_;
  std::atomic<std::uint64_t> dropped_{0};

  mutable std::mutex mutex_;
  BufferPool pool_{kBuffers};
  ReadyList ready_flows_;
  ReadyList ready_others_;
  bool last_took_flow_ = false;

  // Control thread only.
  std::vector<Bytes> records_;     // the current batch, with one entry per buffer
  std::vector<Buffer*> finished_;  // its buffers that have left their subqueue
  std::vector<const ControlItem*> batch_;
};

}  // namespace ginnel::forwarding
