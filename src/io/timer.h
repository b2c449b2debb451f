// A descriptor that becomes readable at a deadline on the clock of io::now(). Unlike a poller's
// timeout, it is precise and advances during suspend. Not thread-safe.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <optional>

#include "base/instant.h"

namespace ginnel::io {

class Timer {
 public:
  // Errors: kInternal (out of descriptors).
  static Result<std::unique_ptr<Timer>, Error> make();
  virtual ~Timer() = default;

  // Replaces the deadline; nullopt cancels it.
  virtual void set(std::optional<Instant> deadline) = 0;
  // Call after fd() became readable, and before set().
  virtual void acknowledge() = 0;
  virtual int fd() const = 0;
};

}  // namespace ginnel::io
