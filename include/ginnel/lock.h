// A lock of the network: at most one program has it, on whatever node.
//
//   if (auto lock = node.lock("backup", 30s).get()) {
//     store.write(lock->fence(), data);
//   }                                                     // released here
//
// A program that stood still may have lost its lock and not know it yet. So what it writes to
// should remember the greatest fence that it has seen and refuse smaller ones. Fences grow with
// each grant.
//
// Thread-safe. Release it before its Node is destroyed, or the lock stays taken for 10 s more.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/id.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace ginnel {

// The hub that is Master now. Its fence grows with each election; locks have greater ones.
struct MasterInfo {
  Id id;
  std::string name;
  std::uint64_t fence = 0;
  bool here = false;  // this node is it
};

namespace api {
class HeldLock;
}

class GINNEL_EXPORT Lock {
 public:
  // Called once, like a handler, if the lock is lost. At least 2 s pass before another one gets it.
  using OnLost = std::function<void(const Error&)>;

  explicit Lock(std::shared_ptr<api::HeldLock> impl);
  Lock(Lock&&) noexcept;
  Lock& operator=(Lock&&) noexcept;
  ~Lock();

  std::uint64_t fence() const;
  // False: it was lost or released.
  bool is_held() const;
  // The next one gets it at once.
  void release();

 private:
  std::shared_ptr<api::HeldLock> impl_;
};

}  // namespace ginnel
