// Passes the values of a watch from the I/O thread to the handler thread. It holds only the latest
// value of each key, so it never has to drop one. Thread-safe.
#pragma once
#include <ginnel/metadata.h>

#include "api/listener.h"

namespace ginnel::api {

class WatchQueue : public std::enable_shared_from_this<WatchQueue> {
 public:
  WatchQueue(const std::shared_ptr<Executor>& executor, SharedHandler handler)
      : executor_(executor), listener_(executor, std::move(handler)) {}

  void push(const SharedValue& value) {
    {
      const std::lock_guard lock(mutex_);
      if (!pending_.insert_or_assign(value.key, value).second) return;
    }
    executor_->dispatch(this, [self = shared_from_this(), key = value.key] {
      self->listener_.call(self->take(key));
    });
  }
  // See Listener::close().
  void close() { listener_.close(); }

 private:
  SharedValue take(const std::string& key) {
    const std::lock_guard lock(mutex_);
    return std::move(pending_.extract(key).mapped());
  }

  const std::shared_ptr<Executor> executor_;
  Listener<SharedValue> listener_;
  std::mutex mutex_;
  std::map<std::string, SharedValue> pending_;  // each has one task queued
};

}  // namespace ginnel::api
