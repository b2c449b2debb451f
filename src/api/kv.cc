#include <ginnel/kv.h>

#include "api/backend.h"
#include "api/client/kv_calls.h"
#include "api/completion.h"
#include "base/problem_ids.h"

namespace ginnel {
namespace {

KvEntries to_entries(kv::Response response) {
  KvEntries out{{}, response.revision};
  for (kv::Entry& x : response.entries)
    out.entries.push_back({std::move(x.key), std::move(x.value), x.revision, x.deleted});
  return out;
}

template <class T>
Future<Result<T, Error>> start_kv(api::Backend* backend, const kv::Operation& operation,
                                  Nanoseconds timeout, T (*convert)(kv::Response)) {
  return api::start_call<T>(backend, [&](auto done, const auto& token) {
    api::CallTable& calls = backend->client().calls();
    const api::KvDone converted = api::converting<kv::Response>(std::move(done), convert);
    if (const auto* scan = std::get_if<kv::Scan>(&operation)) {
      api::list_kv(calls.shared_from_this(), std::make_shared<kv::Lister>(*scan), timeout,
                   converted, token);
    } else {
      api::call_kv(calls, operation, timeout, converted, token);
    }
  });
}

Future<Result<std::uint64_t, Error>> start_write(api::Backend* backend, std::string_view key,
                                                 std::optional<ByteVector> value,
                                                 const KvWriteOptions& options) {
  using Revision = Result<std::uint64_t, Error>;
  const auto id =
      options.request_id.empty() ? kv::RequestId() : kv::RequestId::parse(options.request_id);
  const auto interrupted = [](const Error& reason) -> Revision {
    return Fail(kv::outcome_unknown_error(reason.text));
  };
  return api::make_future<Revision>(
      api::executor_of(backend), interrupted, [&](auto done, const auto& token) {
        if (!backend) return done(Fail(api::moved_from_error()));
        if (!id) return done(Fail(Error{Errc::kUsage, "invalid request id", hints::kNewRequestId}));
        api::call_kv(
            backend->client().calls(),
            kv::Write{std::string(key), std::move(value), options.expected_revision, options.fence,
                      *id},
            options.timeout,
            api::converting<kv::Response>(
                std::move(done), [](const kv::Response& response) { return response.revision; }),
            token);
      });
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
      cursor_.next().then(std::bind_front(&WatchDispatcher::handle, shared_from_this()));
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

Future<Result<KvEntries, Error>> KvCursor::next() {
  return api::start_call<KvEntries>(impl_.get(), [&](auto done, const auto& token) {
    impl_->next(api::converting<kv::Response>(std::move(done), to_entries), token);
  });
}

void KvCursor::close() {
  if (impl_) api::pin(impl_)->close();
}

Future<Result<std::optional<KvEntry>, Error>> Kv::get(std::string_view key,
                                                      const KvReadOptions& options) const {
  return start_kv<std::optional<KvEntry>>(
      backend_, kv::Get{std::string(key)}, options.timeout, [](kv::Response response) {
        KvEntries found = to_entries(std::move(response));
        return found.entries.empty() ? std::nullopt
                                     : std::optional(std::move(found.entries.front()));
      });
}

Future<Result<KvEntries, Error>> Kv::list(std::string_view prefix,
                                          const KvListOptions& options) const {
  const auto limit = static_cast<std::uint32_t>(std::min<std::size_t>(options.limit, UINT32_MAX));
  return start_kv(backend_, kv::Scan{std::string(prefix), options.after, limit}, options.timeout,
                  to_entries);
}

Future<Result<std::uint64_t, Error>> Kv::put(std::string_view key, ConstBytes value,
                                             const KvWriteOptions& options) {
  return start_write(backend_, key, to_vector(value), options);
}

Future<Result<std::uint64_t, Error>> Kv::put(std::string_view key, std::string_view text,
                                             const KvWriteOptions& options) {
  return put(key, bytes_of(text), options);
}

Future<Result<std::uint64_t, Error>> Kv::erase(std::string_view key,
                                               const KvWriteOptions& options) {
  return start_write(backend_, key, std::nullopt, options);
}

Future<Result<std::string, Error>> Kv::new_request_id(const KvReadOptions& options) const {
  return start_kv<std::string>(backend_, kv::Probe(), options.timeout,
                               [](kv::Response response) { return response.detail; });
}

KvCursor Kv::open_cursor(std::string_view prefix) {
  if (!backend_) return KvCursor(nullptr);
  return KvCursor(std::make_shared<api::KvWatch>(
      backend_->executor(), backend_->client().calls().shared_from_this(), std::string(prefix)));
}

Subscription Kv::watch(std::string_view prefix, std::function<void(const KvEntry&)> handler,
                       const KvWatchOptions& options) {
  if (!backend_ || backend_->executor()->is_muted()) return Subscription(api::node_closed_error());
  if (!handler) return Subscription(Error{Errc::kUsage, "the handler is empty", ""});
  if (auto valid = kv::validate(kv::Scan{std::string(prefix)}); !valid)
    return Subscription(valid.error());
  const auto& executor = backend_->executor();
  auto on_status = options.on_status;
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
