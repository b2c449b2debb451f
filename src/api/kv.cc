#include <ginnel/kv.h>

#include "api/backend.h"
#include "api/client/kv_calls.h"
#include "api/completion.h"

namespace ginnel {
namespace {

KvEntries to_entries(kv::Response response) {
  KvEntries out{{}, response.revision};
  for (kv::Entry& x : response.entries)
    out.entries.push_back({std::move(x.key), std::move(x.value), x.revision, x.deleted});
  return out;
}

template <class T>
api::KvDone converting(T (*convert)(kv::Response), KvCallback<T> done) {
  return [convert, done = std::move(done)](Result<kv::Response, Error> response) {
    if (response) {
      done(convert(*std::move(response)));
    } else {
      done(Fail(response.error()));
    }
  };
}

// One call of Kv, which can run in either of its forms.
template <class T>
struct PreparedCall {
  Result<kv::Operation, Error> operation;
  Nanoseconds timeout;
  T (*convert)(kv::Response);

  void start(api::Backend* backend, KvCallback<T> done) const {
    if (!backend) return done(Fail(api::node_closed_error()));
    if (!operation) return done(Fail(operation.error()));
    api::CallTable& calls = backend->client().calls();
    if (const auto* scan = std::get_if<kv::Scan>(&*operation)) {
      api::list_kv(calls.shared_from_this(), std::make_shared<kv::Lister>(*scan), timeout,
                   converting(convert, std::move(done)));
    } else {
      api::call_kv(calls, *operation, timeout, converting(convert, std::move(done)));
    }
  }
  void then(api::Backend* backend, KvCallback<T> done) const {
    start(backend, api::on_handler_thread<Result<T, Error>>(backend, std::move(done)));
  }
  Result<T, Error> wait(api::Backend* backend) const {
    if (!backend) return Fail(api::node_closed_error());
    auto result = backend->client().await<Result<T, Error>>(
        [&](KvCallback<T> done) { start(backend, std::move(done)); });
    if (result) return *std::move(result);
    const Error reason{Errc::kClosed, "the node was closed, or cannot block here", ""};
    return Fail(std::holds_alternative<kv::Write>(*operation)
                    ? kv::outcome_unknown_error(reason.text)
                    : reason);
  }
};

PreparedCall<std::optional<KvEntry>> prepare_get(std::string_view key, Nanoseconds timeout) {
  return {kv::Operation(kv::Get{std::string(key)}), timeout, [](kv::Response response) {
            KvEntries found = to_entries(std::move(response));
            return found.entries.empty() ? std::nullopt
                                         : std::optional(std::move(found.entries.front()));
          }};
}

PreparedCall<KvEntries> prepare_list(std::string_view prefix, const KvListOptions& options) {
  const auto limit = static_cast<std::uint32_t>(std::min<std::size_t>(options.limit, UINT32_MAX));
  return {kv::Operation(kv::Scan{std::string(prefix), options.after, limit}), options.timeout,
          to_entries};
}

PreparedCall<std::uint64_t> prepare_write(std::string_view key, std::optional<ByteVector> value,
                                          const KvWriteOptions& options) {
  const auto id =
      options.request_id.empty() ? kv::RequestId() : kv::RequestId::parse(options.request_id);
  if (!id)
    return {Fail(Error{Errc::kUsage, "invalid request id",
                       "get one from new_request_id() or `ginnel kv request-id`"}),
            {},
            {}};
  return {kv::Operation(kv::Write{std::string(key), std::move(value), options.expected_revision,
                                  options.fence, *id}),
          options.timeout, [](kv::Response response) { return response.revision; }};
}

PreparedCall<std::string> prepare_request_id(Nanoseconds timeout) {
  return {kv::Operation(kv::Probe()), timeout,
          [](kv::Response response) { return response.detail; }};
}

// Reads a cursor into a handler. It fetches a batch only after the previous one was handled.
class WatchDispatcher : public std::enable_shared_from_this<WatchDispatcher> {
 public:
  using Status = Result<void, Error>;

  WatchDispatcher(const std::shared_ptr<api::Executor>& executor, KvCursor cursor,
                  api::Listener<KvEntry>::Handler handler, api::Listener<Status>::Handler on_status)
      : executor_(executor),
        cursor_(std::move(cursor)),
        entries_(executor, std::move(handler)),
        status_(executor, std::move(on_status)) {}

  void fetch() {
    if (entries_.is_open())
      cursor_.next(std::bind_front(&WatchDispatcher::handle, shared_from_this()));
  }
  void close() {
    entries_.close();
    status_.close();
    cursor_.close();
  }

 private:
  void handle(Result<KvEntries, Error> batch) {
    if (!batch && batch.error().code == Errc::kClosed) return;
    if (!batch) return report(Fail(batch.error()));
    const auto self = shared_from_this();
    for (KvEntry& entry : batch->entries)
      executor_->dispatch(this, [self, change = std::move(entry)] { self->entries_.call(change); });
    executor_->dispatch(this, [self] { self->report({}); });
  }
  void report(const Status& status) {
    const std::string_view state = status ? "synced" : code_name(status.error().code);
    if (std::exchange(reported_, state) != state) status_.call(status);
    if (status || status.error().code != Errc::kSharedSecret) fetch();
  }

  const std::shared_ptr<api::Executor> executor_;
  KvCursor cursor_;
  api::Listener<KvEntry> entries_;
  api::Listener<Status> status_;
  std::string_view reported_;
};

}  // namespace

void KvCursor::next(KvCallback<KvEntries> done) {
  done = api::on_handler_thread<Result<KvEntries, Error>>(impl_.get(), std::move(done));
  if (!impl_) return done(Fail(api::node_closed_error()));
  impl_->next(converting(to_entries, std::move(done)));
}

void KvCursor::close() {
  if (impl_) api::pin(impl_)->close();
}

Result<std::optional<KvEntry>, Error> Kv::get(std::string_view key, Nanoseconds timeout) const {
  return prepare_get(key, timeout).wait(backend_);
}

void Kv::get(std::string_view key, Nanoseconds timeout,
             KvCallback<std::optional<KvEntry>> done) const {
  prepare_get(key, timeout).then(backend_, std::move(done));
}

Result<KvEntries, Error> Kv::list(std::string_view prefix, const KvListOptions& options) const {
  return prepare_list(prefix, options).wait(backend_);
}

void Kv::list(std::string_view prefix, const KvListOptions& options,
              KvCallback<KvEntries> done) const {
  prepare_list(prefix, options).then(backend_, std::move(done));
}

Result<std::uint64_t, Error> Kv::put(std::string_view key, ConstBytes value,
                                     const KvWriteOptions& options) {
  return prepare_write(key, to_vector(value), options).wait(backend_);
}

Result<std::uint64_t, Error> Kv::put(std::string_view key, std::string_view text,
                                     const KvWriteOptions& options) {
  return put(key, bytes_of(text), options);
}

void Kv::put(std::string_view key, ConstBytes value, const KvWriteOptions& options,
             KvCallback<std::uint64_t> done) {
  prepare_write(key, to_vector(value), options).then(backend_, std::move(done));
}

Result<std::uint64_t, Error> Kv::erase(std::string_view key, const KvWriteOptions& options) {
  return prepare_write(key, std::nullopt, options).wait(backend_);
}

void Kv::erase(std::string_view key, const KvWriteOptions& options,
               KvCallback<std::uint64_t> done) {
  prepare_write(key, std::nullopt, options).then(backend_, std::move(done));
}

Result<std::string, Error> Kv::new_request_id(Nanoseconds timeout) const {
  return prepare_request_id(timeout).wait(backend_);
}

void Kv::new_request_id(Nanoseconds timeout, KvCallback<std::string> done) const {
  prepare_request_id(timeout).then(backend_, std::move(done));
}

KvCursor Kv::open_cursor(std::string_view prefix) {
  if (!backend_) return KvCursor(nullptr);
  return KvCursor(std::make_shared<api::KvWatch>(
      backend_->executor(), backend_->client().calls().shared_from_this(), std::string(prefix)));
}

Subscription Kv::watch(std::string_view prefix, std::function<void(const KvEntry&)> handler,
                       std::function<void(const Result<void, Error>&)> on_status) {
  if (!backend_ || backend_->executor()->is_muted()) return Subscription(api::node_closed_error());
  if (!handler) return Subscription(Error{Errc::kUsage, "the handler is empty", ""});
  if (auto valid = kv::validate(kv::Scan{std::string(prefix)}); !valid)
    return Subscription(valid.error());
  const auto& executor = backend_->executor();
  if (!on_status) {
    on_status = [executor](const Result<void, Error>& status) {
      if (!status) executor->warn("a key-value watch is interrupted: " + status.error().text);
    };
  }
  const auto dispatcher = std::make_shared<WatchDispatcher>(
      executor, open_cursor(prefix), std::move(handler), std::move(on_status));
  dispatcher->fetch();
  return Subscription([dispatcher] { dispatcher->close(); });
}

}  // namespace ginnel
