// Adapts the library's callbacks to futures.
#pragma once
#include <ginnel/future.h>

#include "api/executor.h"
#include "base/problems.h"

namespace ginnel::api {

template <class T>
using Callback = std::function<void(T)>;
template <class T>
using ResultCallback = Callback<Result<T, Error>>;

// Completes a future. If the last copy is dropped first, as when a node closes, so is the call.
template <class T>
class Promise {
 public:
  Promise(std::shared_ptr<Executor> executor, std::shared_ptr<FutureValue<T>> state)
      : owner_(new Owner{std::move(executor), std::move(state)}) {}

  void operator()(T value) const {
    if constexpr (requires { value.error(); }) {
      const auto& executor = owner_->executor;
      if (!value)
        value =
            Fail(executor ? executor->explain(value.error()) : with_library_hint(value.error()));
    }
    owner_->state->complete(std::move(value));
  }

 private:
  struct Owner {
    ~Owner() {
      if (!state->is_ready()) state->fail(node_closed_error());
    }
    const std::shared_ptr<Executor> executor;
    const std::shared_ptr<FutureValue<T>> state;
  };
  std::shared_ptr<const Owner> owner_;
};

// Calls `start(done, token)`. Unless that uses the token, canceling the future only discards the
// result. `executor` is null if the call has no node.
template <class T>
Future<T> make_future(const std::shared_ptr<Executor>& executor, std::function<T(Error)> on_error,
                      const auto& start) {
  const auto state = std::make_shared<FutureValue<T>>(executor, std::move(on_error));
  start(Callback<T>(Promise<T>(executor, state)), CancelToken(state));
  return Future<T>(state);
}

// `owner` has an executor(), and is null if its public handle was moved from.
std::shared_ptr<Executor> executor_of(const auto* owner) {
  return owner ? owner->executor() : nullptr;
}

template <class T>
Result<T, Error> failure(Error error) {
  return Fail(std::move(error));
}

inline Error moved_from_error() { return {Errc::kClosed, "the handle was moved from", ""}; }

// Like make_future() for a Result. Calls `start(done, token)` only if `owner` is not null.
template <class T>
Future<Result<T, Error>> start_call(const auto* owner, const auto& start) {
  return make_future<Result<T, Error>>(executor_of(owner), failure<T>,
                                       [&](ResultCallback<T> done, const CancelToken& token) {
                                         if (!owner) return done(Fail(moved_from_error()));
                                         start(std::move(done), token);
                                       });
}

// Returns a stop token that canceling the call triggers. The call must have an executor.
inline std::stop_token stop_on_cancel(const CancelToken& token) {
  std::stop_source source;
  token->set_interrupt([source]() mutable { source.request_stop(); });
  return source.get_token();
}

// Returns the task that completes a call with `work()`, for Executor::spawn(). Canceling the call
// does not end it, so `work` must watch a stop token; see stop_on_cancel().
template <class T>
Executor::Task blocking_task(auto work, ResultCallback<T> done, const CancelToken& token) {
  (void)token->commit();
  const auto run = [work = std::move(work)]() -> Result<T, Error> {
    try {
      return work();
    } catch (const std::exception& exception) {  // no caller is on this thread
      return Fail(Error{Errc::kInternal, exception.what(), ""});
    }
  };
  return [run, done = std::move(done)] { done(run()); };
}

// Returns a callback that passes errors on to `done`, and values through `convert`.
template <class From, class To>
ResultCallback<From> converting(ResultCallback<To> done, auto convert) {
  return [done = std::move(done), convert](Result<From, Error> result) {
    if (!result) return done(Fail(result.error()));
    done(convert(*std::move(result)));
  };
}

template <class From>
ResultCallback<From> discarding_value(ResultCallback<void> done) {
  return converting<From>(std::move(done), [](const From&) { return Result<void, Error>(); });
}

// The pause before asking the Broker or the daemon again, where neither announces the change.
inline constexpr Nanoseconds kRepeatInterval = 50ms;

// Repeats `attempt` while it fails with an error that `is_transient`. After `deadline`, that error
// is the result, since it names the cause.
template <class T>
void repeat(const std::shared_ptr<Executor>& executor, Instant deadline, bool (*is_transient)(Errc),
            const Callback<ResultCallback<T>>& attempt, const ResultCallback<T>& done,
            const CancelToken& token) {
  attempt([=](Result<T, Error> result) {
    const Nanoseconds left = deadline - executor->now();
    if (result || !is_transient(result.error().code) || left <= 0ns) return done(std::move(result));
    executor->retry(std::min(left, kRepeatInterval), token, [=](bool is_due) {
      if (is_due) repeat(executor, deadline, is_transient, attempt, done, token);
      return is_due;
    });
  });
}

}  // namespace ginnel::api
