// Groups a node's store requests into transactions. While the disk is full or read-only, the newest
// value of each row waits in memory and is part of the next attempt.
//
// One transaction is in progress at a time, and the requests that arrive meanwhile form the next.
// The disk therefore always holds a state that the node has had. Has no timers and performs no I/O.
#pragma once
#include <functional>
#include <optional>

#include "node/core/events.h"
#include "store/database.h"

namespace ginnel::runtime {

class StateWriter {
 public:
  using Done = std::function<void(const Result<void, Error>&)>;
  using Tickets = std::vector<std::uint64_t>;
  // Failed tickets that wait for a retry. Beyond this the oldest is dropped, and its requester
  // retries.
  static constexpr std::size_t kTicketsMax = 1024;

  // A ticket fails at most once, and becomes durable when a later commit succeeds.
  struct Outcome {
    Tickets durable{};
    Tickets failed{};
    std::vector<Done> flushes{};  // to be called with the result
  };

  void stage(node::StoreRequest request);
  // Adds `done` to the outcome of the commit that covers all requests so far. Requires !is_clean().
  void flush(Done done);
  // Makes a commit due if the last one has failed.
  void retry() { is_due_ = !pending_.empty(); }

  // Whether every request is durable.
  bool is_clean() const { return pending_.empty() && !is_committing(); }
  bool is_committing() const { return !batch_.empty(); }
  bool is_due() const { return is_due_ && !is_committing(); }
  // Returns everything that is not yet durable, to be written in one transaction. Another thread
  // may read it until finish_commit(). Requires is_due().
  const store::Records& start_commit();
  Outcome finish_commit(const Result<void, Error>& result);
  // Declares the commit in progress overdue. All requests so far fail, also those that wait for the
  // next commit. Call it again for the requests that arrive while is_stalled().
  Outcome stall(Error error);
  bool is_stalled() const { return is_stalled_; }

  // Set from a failed or stalled commit until one succeeds.
  const std::optional<Error>& last_error() const { return last_error_; }

 private:
  void await_retry(const Tickets& tickets);

  // For the next commit.
  store::Records pending_;
  Tickets staged_;
  std::vector<Done> flushes_;
  bool is_due_ = false;
  // Of the commit in progress.
  store::Records batch_;
  Tickets batch_tickets_;
  std::vector<Done> batch_flushes_;
  bool is_stalled_ = false;

  Tickets waiting_;  // have failed
  std::optional<Error> last_error_;
};

}  // namespace ginnel::runtime
