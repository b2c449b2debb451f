// A client's watches of status events and shared data, which outlast a restart of the daemon.
// Thread-safe.
#pragma once
#include <ginnel/message.h>

#include <atomic>
#include <set>

#include "api/client/send_queue.h"

namespace ginnel::api {

class WatchTable : public std::enable_shared_from_this<WatchTable> {
 public:
  using Kind = broker::Watch::Kind;
  using Value = broker::WatchEvent::Value;

  WatchTable(std::shared_ptr<Executor> executor, std::shared_ptr<SendQueue> out)
      : executor_(std::move(executor)), out_(std::move(out)) {}

  // Handlers run on the handler thread. Errors: kLimit, kClosed, kTooLarge (the prefix).
  Subscription watch_events(Kind kind, Listener<Value>::Handler handler);
  Subscription watch_queries(std::string_view pattern, Listener<Request>::Handler handler);
  Subscription watch_values(const broker::Watch& watch, SharedHandler handler);
  // Discards further queries.
  void withdraw_queries();
  // Returns true while the application holds a query that it can still answer.
  bool has_open_queries();

  // --- I/O thread

  void handle(const broker::WatchEvent& event);
  void handle_disconnect(const Error& reason);
  void resubscribe();

 private:
  struct Entry {
    broker::Watch command;
    std::function<void(const Value&)> post;  // to the handler thread
    // Each connection starts with the current state. These reduce it to the missed changes.
    std::optional<ConnectionState> connection = {};
    std::map<std::string, std::string> versions = {};  // as reported, by key
    std::set<std::string> unconfirmed = {};            // keys not yet seen on this connection

    void report(const Value& value);
    bool record_change(const Value& value);
  };

  // Owned by the copies of its Request.
  struct OpenQuery {
    OpenQuery(std::shared_ptr<Executor> owner, Instant end)
        : executor(std::move(owner)), deadline(end) {}
    ~OpenQuery() { executor->recheck(); }

    const std::shared_ptr<Executor> executor;
    const Instant deadline;
    std::atomic<bool> is_answered = false;
    std::optional<Executor::Timer> expiry;  // set by withdraw_queries()
  };

  // These two need the mutex.
  Request open_query(const broker::IncomingQuery& query);
  void prune_queries();
  Subscription add(Entry entry, std::function<void()> close,
                   std::shared_ptr<const Subscription::Count> missed);
  void remove(std::uint64_t watch);

  const std::shared_ptr<Executor> executor_;
  const std::shared_ptr<SendQueue> out_;
  std::mutex mutex_;
  std::map<std::uint64_t, Entry> entries_;
  std::uint64_t last_watch_ = 0;
  bool accepts_queries_ = true;
  std::vector<std::weak_ptr<OpenQuery>> queries_;
};

}  // namespace ginnel::api
