/// @file
/// Distributed locks. A lock has at most one holder in the whole network.
///
/// @code
///   if (auto lock = node.lock("backup", 30s).get()) {
///     store.write(lock->fence(), data);
///   }  // released here
/// @endcode
///
/// A stalled process may lose its lock without noticing. The protected resource should therefore
/// track the highest fencing token it has seen and reject lower ones. Tokens increase with each
/// grant.
///
/// Thread-safe. Release a lock before destroying its Node, or it remains held for another 10 s.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/id.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace ginnel {

/// The current Master. Its fencing token increases with each election and is lower than those of
/// the locks it grants.
struct MasterInfo {
  Id id;                    ///< The Master's Id.
  std::string name;         ///< The Master's name.
  std::uint64_t fence = 0;  ///< Fencing token.
  bool here = false;        ///< True if this node is the Master.
};

namespace api {
class HeldLock;
}

/// An acquired distributed lock, released on destruction. See lock.h.
class GINNEL_EXPORT Lock {
 public:
  /// Called once, on the handler thread, if the lock is lost. It runs ahead of queued messages, but
  /// after the handler that is running. The lock is not granted again for at least 2 s after
  /// is_held() turns false.
  using OnLost = std::function<void(const Error&)>;

  /// For internal use; call Node::lock().
  explicit Lock(std::shared_ptr<api::HeldLock> impl);
  /// Move constructor.
  Lock(Lock&&) noexcept;
  /// Move assignment.
  Lock& operator=(Lock&&) noexcept;
  /// Releases the lock, and waits for an OnLost that is running on another thread.
  ~Lock();

  /// Returns the fencing token of this grant.
  std::uint64_t fence() const;
  /// Returns false once the lock is lost or released, or its lease has expired. Reads the
  /// clock, so the result is correct even if the node has been stalled.
  bool is_held() const;
  /// Releases the lock. The next waiter acquires it immediately. With Loop::kExternal, a release
  /// from any thread but the polling one is sent by the next Node::poll().
  /// Does not wait for a running OnLost.
  void release();

 private:
  std::shared_ptr<api::HeldLock> impl_;
};

/// Options for Node::lock().
struct LockOptions {
  Lock::OnLost on_lost = {};  ///< Called if the lock is lost.
};

}  // namespace ginnel
