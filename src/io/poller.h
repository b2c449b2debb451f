// A set of descriptors whose readiness can be awaited, level-triggered. On Windows they are
// sockets.
//
// Thread-safe, except that no other call may overlap a wait() that blocks.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <optional>
#include <span>

#include "base/instant.h"

namespace ginnel::io {

struct Interest {
  bool read = false;
  bool write = false;
  friend bool operator==(const Interest&, const Interest&) = default;
};
// Descriptor readiness. An error or hangup sets both flags; the next read or write reports it.
struct Ready {
  bool read = false;
  bool write = false;
};

class Poller {
 public:
  struct Event {
    std::uint64_t tag = 0;
    Ready ready;
  };
  // The limit for one wait(). Ready descriptors take turns.
  static constexpr std::size_t kEventsMax = 64;

  // Errors: kInternal (out of descriptors).
  static Result<std::unique_ptr<Poller>, Error> make();
  virtual ~Poller() = default;

  // Both return false and set errno on failure. Call remove() before closing `fd`.
  virtual bool add(int fd, Interest interest, std::uint64_t tag) = 0;
  virtual bool modify(int fd, Interest interest, std::uint64_t tag) = 0;
  virtual void remove(int fd) = 0;

  // Returns the part of `events` that it has filled. `timeout` is rounded up to milliseconds.
  virtual std::span<Event> wait(std::span<Event> events, std::optional<Nanoseconds> timeout) = 0;
  // Becomes readable when wait() has events. On Windows, using it costs a thread.
  virtual int fd() = 0;
};

// Returns false on timeout or interruption. A negative `fd` never becomes readable.
bool wait_readable(int fd, Nanoseconds timeout);

}  // namespace ginnel::io
