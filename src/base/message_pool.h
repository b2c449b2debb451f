// Reuses the buffers of large messages.
//
//   const auto pool = std::make_shared<MessagePool>();
//   auto buffer = pool->share(pool->take(size));  // returns to the pool with its last owner
//   pool->trim(now);                              // after take(), and at next_timeout()
//
// A window of messages is allocated and freed in waves. The allocator gives each wave back to the
// kernel, and the next one then faults on every page. A library may not prevent that by changing
// the allocator's settings, which belong to the application.
//
// Thread-safe, and never waits: a thread that finds the pool busy uses the allocator instead.
#pragma once
#include <atomic>
#include <memory>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/instant.h"

namespace ginnel {

class MessagePool : public std::enable_shared_from_this<MessagePool> {
 public:
  // Other sizes bypass the pool.
  static constexpr std::size_t kBufferBytesMin = std::size_t{16} << 10;
  static constexpr std::size_t kBufferBytesMax = std::size_t{2} << 20;
  // Beyond this, the buffers that have been unused for longest are freed.
  static constexpr std::size_t kPooledBytesMax = std::size_t{8} << 20;
  // After this long without a take(), the pool frees all buffers, including those that return
  // later.
  static constexpr Nanoseconds kIdleTimeout = std::chrono::seconds(1);

  // Returns an empty buffer. Budgets count only a message's size, so the capacity exceeds `bytes`
  // by at most an eighth.
  ByteVector take(std::size_t bytes);
  // The pool must be owned by a shared_ptr. The buffer may outlive it.
  std::shared_ptr<ByteVector> share(ByteVector buffer);
  std::shared_ptr<ByteVector> copy(ConstBytes bytes);

  void trim(Instant now);
  std::optional<Instant> next_timeout() const;
  // Whether the pool keeps the buffers that return, and therefore needs trim().
  bool is_active() const { return was_used_ || next_timeout(); }

 private:
  void put(ByteVector buffer);
  bool try_lock() { return !is_locked_.exchange(true, std::memory_order_acquire); }
  void unlock() { is_locked_.store(false, std::memory_order_release); }

  std::atomic<bool> was_used_{false};           // since the last trim()
  std::atomic<Instant> expires_at_{Instant{}};  // zero if not set
  std::atomic<bool> is_locked_{false};          // guards the members below
  std::vector<ByteVector> buffers_;             // in the order of their return
  std::size_t pooled_bytes_ = 0;
};

}  // namespace ginnel
