// Whether the callers of the requests that a program has received still wait for their replies.
// Thread-safe.
#pragma once
#include <ginnel/message.h>

#include "api/listener.h"

namespace ginnel::api {

class RemoteCaller final : public Request::Caller,
                           public std::enable_shared_from_this<RemoteCaller> {
 public:
  RemoteCaller(std::shared_ptr<Executor> executor, Instant deadline)
      : executor_(std::move(executor)), deadline_(deadline) {}

  std::chrono::nanoseconds remaining() const override;
  bool is_canceled() const override;
  bool wait_canceled(std::chrono::nanoseconds timeout) const override;
  Subscription on_cancel(std::function<void()> handler) override;

  // The first of these two decides.
  void cancel();
  void finish();
  bool is_withdrawn() const { return state_ == State::kCanceled; }
  // Unlike is_canceled(), never runs an external loop.
  bool has_given_up() const;

 private:
  enum class State : std::uint8_t { kWaiting, kCanceled, kAnswered };

  const std::shared_ptr<Executor> executor_;
  const Instant deadline_;
  std::atomic<State> state_{State::kWaiting};
  mutable std::atomic<bool> is_awaited_{false};  // spares most replies the cost of a wakeup
  std::mutex mutex_;  // guards the members below, and the change to kCanceled
  std::vector<std::weak_ptr<Listener<>>> listeners_;
  std::optional<Executor::Timer> timer_;  // only listeners need an event at the deadline
};

// The callers of the unsettled requests, by delivery. The receive windows bound them.
class CallerTable {
 public:
  explicit CallerTable(std::shared_ptr<Executor> executor) : executor_(std::move(executor)) {}

  std::shared_ptr<RemoteCaller> add(std::uint64_t delivery, Instant deadline);
  void remove(std::uint64_t delivery, const RemoteCaller& caller);
  void cancel(std::uint64_t delivery);
  void cancel_all();

 private:
  const std::shared_ptr<Executor> executor_;
  std::mutex mutex_;  // guards callers_
  std::map<std::uint64_t, std::shared_ptr<RemoteCaller>> callers_;
};

}  // namespace ginnel::api
