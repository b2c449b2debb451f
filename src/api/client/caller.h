// Whether the callers of the requests that a program has received still wait for their replies.
// Thread-safe.
#pragma once
#include <ginnel/message.h>

#include <set>

#include "api/listener.h"

namespace ginnel::api {

class CallerTable;

class RemoteCaller final : public Request::Caller {
 public:
  RemoteCaller(std::shared_ptr<Executor> executor, std::weak_ptr<CallerTable> table,
               std::uint64_t delivery, Instant deadline)
      : executor_(std::move(executor)),
        table_(std::move(table)),
        delivery_(delivery),
        deadline_(deadline) {}

  std::chrono::nanoseconds remaining() const override;
  bool is_canceled() const override;
  bool wait_canceled(std::chrono::nanoseconds timeout) const override;
  Subscription on_cancel(std::function<void()> handler) override;

  // The first of these two decides.
  void cancel();
  void finish();
  Instant deadline() const { return deadline_; }
  bool is_withdrawn() const { return state_ == State::kCanceled; }
  // Unlike is_canceled(), never runs an external loop.
  bool has_given_up() const;

 private:
  enum class State : std::uint8_t { kWaiting, kCanceled, kAnswered };

  const std::shared_ptr<Executor> executor_;
  const std::weak_ptr<CallerTable> table_;
  const std::uint64_t delivery_;
  const Instant deadline_;
  std::atomic<State> state_{State::kWaiting};
  std::mutex mutex_;  // guards listeners_, and the change to kCanceled
  std::vector<std::weak_ptr<Listener<>>> listeners_;
};

// The callers of the unsettled requests, by delivery. The receive windows bound them.
class CallerTable : public std::enable_shared_from_this<CallerTable> {
 public:
  explicit CallerTable(std::shared_ptr<Executor> executor) : executor_(std::move(executor)) {}

  std::shared_ptr<RemoteCaller> add(std::uint64_t delivery, Instant deadline);
  void remove(std::uint64_t delivery, const RemoteCaller& caller);
  void cancel(std::uint64_t delivery);
  void cancel_all();
  // Cancels the request at its deadline, or up to kConditionPollInterval later.
  void watch_deadline(std::uint64_t delivery);

 private:
  bool cancel_expired(bool is_last);

  const std::shared_ptr<Executor> executor_;
  std::mutex mutex_;  // guards the members below
  std::map<std::uint64_t, std::shared_ptr<RemoteCaller>> callers_;
  std::set<std::pair<Instant, std::uint64_t>> deadlines_;  // of some of callers_
  bool is_polling_ = false;
};

}  // namespace ginnel::api
