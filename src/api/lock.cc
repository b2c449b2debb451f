#include <ginnel/lock.h>

#include "api/held_lock.h"

namespace ginnel {

Lock::Lock(std::shared_ptr<api::HeldLock> impl) : impl_(std::move(impl)) {}
Lock::Lock(Lock&&) noexcept = default;
Lock& Lock::operator=(Lock&& other) noexcept {
  if (impl_) impl_->close();
  impl_ = std::move(other.impl_);
  return *this;
}
Lock::~Lock() {
  if (impl_) impl_->close();
}

std::uint64_t Lock::fence() const { return impl_ ? impl_->fence() : 0; }
bool Lock::is_held() const { return impl_ && impl_->is_held(); }
void Lock::release() {
  if (impl_) api::pin(impl_)->release();
}

}  // namespace ginnel
