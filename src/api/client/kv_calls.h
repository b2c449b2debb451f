// Drives the operations and readers of the key-value store through a client's calls.
#pragma once
#include <ginnel/kv.h>

#include "api/client/call_table.h"
#include "proto/kv/readers.h"

namespace ginnel::api {

// Runs once, on the I/O thread or the calling one.
using KvDone = std::function<void(Result<kv::Response, Error>)>;

void call_kv(CallTable& calls, const kv::Operation& operation, Nanoseconds timeout, KvDone done,
             bool is_delayed = false);
void list_kv(const std::shared_ptr<CallTable>& calls, const std::shared_ptr<kv::Lister>& lister,
             Nanoseconds timeout, const KvDone& done);

// The state behind a KvCursor. It lives in the client, so it outlasts a restart of the daemon, and
// fetches nothing until it is asked to. Thread-safe.
class KvWatch : public std::enable_shared_from_this<KvWatch> {
 public:
  KvWatch(std::shared_ptr<Executor> executor, std::shared_ptr<CallTable> calls, std::string prefix)
      : executor_(std::move(executor)), calls_(std::move(calls)), watcher_(std::move(prefix)) {}

  const std::shared_ptr<Executor>& executor() const { return executor_; }
  void next(KvDone done);
  void close();

 private:
  void fetch();
  void handle(Result<kv::Response, Error> response);
  void finish(Result<kv::Response, Error> result);

  const std::shared_ptr<Executor> executor_;
  const std::shared_ptr<CallTable> calls_;
  kv::Watcher watcher_;  // this and has_failed_ belong to the pending next()
  bool has_failed_ = false;
  std::mutex mutex_;  // guards done_
  KvDone done_;
  std::atomic<bool> is_closed_ = false;
};

}  // namespace ginnel::api
