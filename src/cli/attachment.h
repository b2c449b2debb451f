// A library Node that is attached to the daemon, with the waits that commands need around it.
#pragma once
#include <ginnel/node.h>
#include <poll.h>

#include <initializer_list>

#include "base/instant.h"
#include "cli/command.h"
#include "io/fd.h"

namespace ginnel::cli {

// The library's blocking calls cannot be interrupted, so commands make them in slices this long.
inline constexpr Nanoseconds kWaitSlice = 50ms;

class Attachment {
 public:
  // Errors: those of Node::attach().
  static Result<Attachment, Error> open(const Context& context, const Arguments& arguments,
                                        Loop loop = Loop::kManaged);
  Attachment(Attachment&&) = default;
  // Does not linger or warn: each command flushes and reports its own messages.
  ~Attachment() { (void)node_.close({.linger = 0ns}).get(); }

  Node& node() { return node_; }

  // Like Metadata::watch(), for the keys that one member owns.
  Subscription watch_member_keys(std::string owner, std::string prefix, SharedHandler handler);
  // Returns once the daemon has all queued messages. Errors: kNotRunning, kTimeout.
  Result<void, Error> sync();
  // Returns the index of the first of `fds` that is ready, or nullopt after the timeout. Errors:
  // kCancelled (Ctrl-C), kNotRunning (the daemon exited).
  Result<std::optional<std::size_t>, Error> wait(std::initializer_list<pollfd> fds,
                                                 std::optional<Nanoseconds> timeout = {}) const;
  // Returns the errors of wait() without blocking.
  Result<void, Error> check() const;
  // Runs a node with Loop::kExternal until `is_done`. Errors: those of wait(), and kCancelled once
  // the reader of `output_fd` has closed it.
  Result<void, Error> poll_until(int output_fd, const std::function<bool()>& is_done);
  // Waits until `future` is ready or `timeout` has passed. Errors: those of wait().
  template <class T>
  Result<void, Error> await(const Future<T>& future,
                            Nanoseconds timeout = Nanoseconds::max()) const {
    for (; timeout > 0ns; timeout -= kWaitSlice) {
      if (future.wait_for(kWaitSlice) == std::future_status::ready) break;
      if (auto checked = check(); !checked) return checked;
    }
    return {};
  }

 private:
  Attachment(std::unique_ptr<api::Backend> backend, io::Fd connection, int interrupt_fd);

  api::Backend& backend_;  // owned by node_
  Node node_;
  io::Fd connection_;  // reveals the daemon's exit, after which the library would reconnect
  int interrupt_fd_;
};

}  // namespace ginnel::cli
