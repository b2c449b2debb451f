#include "api/client/kv_calls.h"

namespace ginnel::api {
namespace {

// The node ends a long poll much earlier. This only detects a daemon that hangs.
constexpr Nanoseconds kLongPollTimeout = 90s;

Error watch_closed_error() { return {Errc::kClosed, "the watch was closed", ""}; }

Result<kv::Response, Error> to_result(kv::Response response) {
  if (!response.ok()) return Fail(kv::to_error(response));
  return response;
}

}  // namespace

std::uint64_t call_kv(CallTable& calls, const kv::Operation& operation, Nanoseconds timeout,
                      KvDone done, const CancelToken& token, bool is_delayed) {
  using Kind = broker::Call::Kind;
  if (auto valid = kv::validate(operation); !valid) {
    done(Fail(valid.error()));
    return 0;
  }
  const bool is_write = std::holds_alternative<kv::Write>(operation);
  const bool is_changes = std::holds_alternative<kv::Changes>(operation);
  return calls.start(
      {.kind = is_write     ? Kind::kKvWrite
               : is_delayed ? Kind::kDelayedKvRead
                            : Kind::kKvRead,
       .timeout = timeout,
       .data = broker::make_payload(kv::encode(operation))},
      [is_changes, done = std::move(done)](broker::Completed result) {
        if (result.error && result.error->code == Errc::kTimeout)
          result.error->code = Errc::kUnavailable;
        if (result.error) return done(Fail(*std::move(result.error)));
        auto response = kv::parse_response(result.data);
        if (!response) return done(Fail(broker::malformed_result_error()));
        done(is_changes ? *std::move(response) : to_result(*std::move(response)));
      },
      token);
}

void list_kv(const std::shared_ptr<CallTable>& calls, const std::shared_ptr<kv::Lister>& lister,
             Nanoseconds timeout, const KvDone& done, const CancelToken& token) {
  call_kv(
      *calls, lister->next(), timeout,
      [=](Result<kv::Response, Error> response) {
        if (!response) return done(std::move(response));
        if (auto result = lister->handle(*std::move(response)))
          return done(to_result(*std::move(result)));
        list_kv(calls, lister, timeout, done, token);
      },
      token);
}

void KvWatch::next(KvDone done, const CancelToken& token) {
  if (executor_->is_forked()) return done(Fail(node_closed_error()));
  std::unique_lock lock(mutex_);
  if (is_closed_ || (done_ && !token_->is_ready())) {
    lock.unlock();
    return done(Fail(is_closed_ ? watch_closed_error()
                                : Error{Errc::kUsage, "the watch is already being read", ""}));
  }
  const KvDone canceled = std::exchange(done_, std::move(done));
  token_ = token;
  auto unclaimed = std::exchange(unclaimed_, std::nullopt);
  lock.unlock();
  if (unclaimed) return finish(*std::move(unclaimed));
  if (!canceled) fetch();
}

void KvWatch::close() {
  if (is_closed_.exchange(true) || executor_->is_forked()) return;
  finish(Fail(watch_closed_error()));
  executor_->post([self = shared_from_this()] { self->calls_->cancel(self->call_); });
}

void KvWatch::fetch() {
  const kv::Operation operation = watcher_.next();
  call_ = call_kv(*calls_, operation, kv::is_long_poll(operation) ? kLongPollTimeout : kKvTimeout,
                  std::bind_front(&KvWatch::handle, shared_from_this()), {}, has_failed_);
}

void KvWatch::handle(Result<kv::Response, Error> response) {
  if (is_closed_) return;
  has_failed_ = false;
  if (response) {
    auto changes = watcher_.handle(*std::move(response));
    if (!changes) return fetch();
    response = to_result(*std::move(changes));
  }
  has_failed_ = !response;
  if (has_failed_) watcher_.interrupt();
  finish(std::move(response));
}

void KvWatch::finish(Result<kv::Response, Error> result) {
  std::unique_lock lock(mutex_);
  const KvDone done = std::exchange(done_, nullptr);
  const CancelToken token = std::exchange(token_, nullptr);
  if (!done || !token->commit()) {
    unclaimed_ = std::move(result);
    return;
  }
  lock.unlock();
  done(std::move(result));
}

}  // namespace ginnel::api
