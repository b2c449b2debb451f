// Wakes an event loop through a descriptor. Notifications coalesce. notify() is thread-safe and
// async-signal-safe.
#pragma once
#include <ginnel/error.h>

#include "io/fd.h"

namespace ginnel::io {

class Wakeup {
 public:
  static Result<Wakeup, Error> make();
  void notify() const;
  // Called by the loop after fd() became readable.
  void acknowledge() const;
  int fd() const { return fd_.get(); }

 private:
  explicit Wakeup(Fd fd) : fd_(std::move(fd)) {}
  Fd fd_;
};

}  // namespace ginnel::io
