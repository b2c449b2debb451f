// Drives the operations and readers of the key-value store through a client's calls.
#pragma once
#include <ginnel/kv.h>

#include "api/client/call_table.h"
#include "proto/kv/readers.h"

namespace ginnel::api {

// Runs once, on the I/O thread or the calling one.
using KvDone = std::function<void(Result<kv::Response, Error>)>;

// Returns the number of the call, or 0 if it is invalid.
std::uint64_t call_kv(CallTable& calls, const kv::Operation& operation, Nanoseconds timeout,
                      KvDone done, const CancelToken& token, bool is_delayed = false);
void list_kv(const std::shared_ptr<CallTable>& calls, const std::shared_ptr<kv::Lister>& lister,
             Nanoseconds timeout, const KvDone& done, const CancelToken& token);

// The state behind a KvCursor. It lives in the client, so it outlasts a restart of the daemon, and
// fetches nothing until it is asked to. Thread-safe.
class KvWatch : public std::enable_shared_from_this<KvWatch> {
 public:
  KvWatch(std::shared_ptr<Executor> executor, std::shared_ptr<CallTable> calls, std::string prefix)
      : executor_(std::move(executor)), calls_(std::move(calls)), watcher_(std::move(prefix)) {}

  const std::shared_ptr<Executor>& executor() const { return executor_; }
  // If it is canceled, the fetch continues, and the next call gets its result.
  void next(KvDone done, const CancelToken& token);
  void close();

 private:
  void fetch();
  void handle(Result<kv::Response, Error> response);
  void finish(Result<kv::Response, Error> result);

  const std::shared_ptr<Executor> executor_;
  const std::shared_ptr<CallTable> calls_;
  kv::Watcher watcher_;  // this and has_failed_ belong to the pending next()
  bool has_failed_ = false;
  std::mutex mutex_;  // guards the next three members
  KvDone done_;       // set during a fetch
  CancelToken token_;
  std::optional<Result<kv::Response, Error>> unclaimed_;
  std::atomic<std::uint64_t> call_ = 0;
  std::atomic<bool> is_closed_ = false;
};

}  // namespace ginnel::api
