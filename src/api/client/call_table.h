// The calls that await a result from the Broker, including held locks. Thread-safe.
#pragma once
#include <ginnel/lock.h>

#include "api/client/send_queue.h"

namespace ginnel::api {

class CallTable : public std::enable_shared_from_this<CallTable> {
 public:
  // These run once, usually on the I/O thread, so they must not call application code.
  using Done = std::function<void(broker::Completed)>;
  using LockDone = std::function<void(Result<Lock, Error>)>;

  // The node enforces timeouts. The client gives up this much later, in case the daemon hangs.
  static constexpr Nanoseconds kTimeoutGrace = 5s;

  CallTable(std::shared_ptr<Executor> executor, std::shared_ptr<SendQueue> out)
      : executor_(std::move(executor)), out_(std::move(out)) {}

  // Both assign `call.call`. start() returns it.
  std::uint64_t start(broker::Call call, Done done, const CancelToken& token = {}) {
    return add(std::move(call), {.done = std::move(done)}, token);
  }
  // Calls `accepted`, which is like Done, if a consumer has credit for the message.
  std::uint64_t start_durable(broker::Call call, Done done, std::function<void()> accepted) {
    return add(std::move(call), {.done = std::move(done), .progressed = std::move(accepted)}, {});
  }
  void lock(broker::Call call, LockDone done, Lock::OnLost on_lost, const CancelToken& token);
  bool has_writes() const;

  // --- I/O thread

  void handle(broker::Completed result);
  void handle(const broker::Granted& granted);
  void handle(broker::Progressed progressed);
  // Withdraws a call from the node, and ends it with kCancelled.
  void cancel(std::uint64_t call);
  void expire(Instant now);
  void abort(const Error& reason);
  bool empty() const;

 private:
  struct LockState;
  struct Entry {
    Done done;
    std::shared_ptr<LockState> lock = {};
    Nanoseconds timeout = {};
    Instant deadline = {};
    bool is_write = false;                  // to the key-value store
    std::function<void()> progressed = {};  // called at most once

    void abandon(std::uint64_t call, const Error& reason) const;
  };
  std::uint64_t add(broker::Call call, Entry entry, const CancelToken& token);
  std::optional<Entry> take(std::uint64_t call);
  void give_up(std::uint64_t call, const Error& reason);
  void release(std::uint64_t call);

  const std::shared_ptr<Executor> executor_;
  const std::shared_ptr<SendQueue> out_;
  mutable std::mutex mutex_;
  std::map<std::uint64_t, Entry> entries_;  // bounded by the SendQueue and the node
  std::uint64_t last_call_ = 0;
};

}  // namespace ginnel::api
