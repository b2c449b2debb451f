// Publishes immutable snapshots to reader threads, RCU-style, with epoch-based reclamation.
//
//   RcuPublisher<ForwardingTable> tables;
//   auto& reader = tables.add_reader();  // before its thread starts
//   // Reader thread:
//   use(*reader.enter());
//   reader.leave();
//   // Control thread:
//   tables.publish(std::move(next));     // retires the previous table
//   tables.retire(std::move(key_pair));  // after the last table that references it
//   tables.collect();                    // periodically
//
// Each retirement increments the epoch, which readers record on entry. An object retired at epoch e
// is freed once all active readers have observed at least e. Readers are wait-free and never
// allocate. All other methods are for the control thread only.
#pragma once
#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>

#include "base/assert.h"

namespace ginnel::dataplane {

template <class T>
class RcuPublisher {
 public:
  static constexpr std::size_t kReadersMax = 8;

  // One per reader thread.
  class Reader {
   public:
    // Returns the current value. It and everything it references stay valid until leave() or the
    // next enter().
    const T* enter() {
      // Sequential consistency guarantees that either collect() sees this reader as active, or this
      // reader sees the new value.
      observed_epoch_.store(owner_->epoch_.load());
      return owner_->current_.load();
    }
    // Ends the read-side critical section.
    void leave() { observed_epoch_.store(kQuiescent); }

   private:
    friend class RcuPublisher;
    static constexpr std::uint64_t kQuiescent = UINT64_MAX;
    alignas(64) std::atomic<std::uint64_t> observed_epoch_{kQuiescent};
    const RcuPublisher* owner_ = nullptr;
  };

  explicit RcuPublisher(std::unique_ptr<const T> initial = std::make_unique<const T>())
      : current_(initial.release()) {}
  RcuPublisher(const RcuPublisher&) = delete;
  RcuPublisher& operator=(const RcuPublisher&) = delete;
  // All reader threads must have exited.
  ~RcuPublisher() { delete current_.load(); }

  Reader& add_reader() {
    GINNEL_ASSERT(readers_used_ < kReadersMax);
    Reader& out = readers_[readers_used_++];
    out.owner_ = this;
    return out;
  }

  void publish(std::unique_ptr<const T> next) {
    GINNEL_ASSERT(next != nullptr);
    retire(std::unique_ptr<const T>(current_.exchange(next.release())));
  }
  // Defers destruction until no reader can hold `object`. The list stays short because readers
  // leave after each batch and before blocking.
  void retire(std::shared_ptr<const void> object) {
    const std::uint64_t epoch = epoch_.fetch_add(1) + 1;
    retired_.push_back({epoch, std::move(object)});
  }
  // Returns the number of freed objects.
  std::size_t collect() {
    std::uint64_t min_epoch = Reader::kQuiescent;
    for (std::size_t i = 0; i < readers_used_; ++i) {
      min_epoch = std::min(min_epoch, readers_[i].observed_epoch_.load());
    }
    std::size_t freed = 0;
    for (; !retired_.empty() && retired_.front().epoch <= min_epoch; ++freed) {
      retired_.pop_front();
    }
    return freed;
  }
  std::size_t retired() const { return retired_.size(); }

 private:
  struct Retired {
    std::uint64_t epoch;
    std::shared_ptr<const void> object;  // only erases the type
  };

  std::atomic<const T*> current_;
  std::atomic<std::uint64_t> epoch_{0};
  std::array<Reader, kReadersMax> readers_;
  std::size_t readers_used_ = 0;
  std::deque<Retired> retired_;  // by epoch, ascending
};

}  // namespace ginnel::dataplane
