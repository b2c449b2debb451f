// Groups a node's store requests into transactions. While the disk is full or read-only, the newest
// value of each record waits in memory and is part of the next attempt.
//
// Has no timers and performs I/O only through the given function.
#pragma once
#include <functional>
#include <optional>

#include "node/core/events.h"
#include "runtime/store/database.h"

namespace ginnel::runtime {

class StateWriter {
 public:
  using Commit = std::function<Result<void, Error>(const store::Records&)>;
  using Tickets = std::vector<std::uint64_t>;
  // Failed tickets that wait for a retry. Beyond this the oldest is dropped, and its requester
  // retries.
  static constexpr std::size_t kTicketsMax = 1024;

  // A ticket fails at most once, and becomes durable when a later commit succeeds.
  struct Outcome {
    Tickets durable{};
    Tickets failed{};
  };

  explicit StateWriter(Commit function) : commit_(std::move(function)) {}

  void stage(node::StoreRequest request);
  // Whether stage() was called since the last commit().
  bool has_staged() const { return !staged_.empty(); }
  // Writes everything that is not yet durable in one transaction.
  Outcome commit();

  // Set from a failed commit until one succeeds.
  const std::optional<Error>& last_error() const { return last_error_; }

 private:
  Commit commit_;
  store::Records pending_;
  Tickets staged_;
  Tickets waiting_;
  std::optional<Error> last_error_;
};

}  // namespace ginnel::runtime
