#include "api/client/watch_table.h"

#include "api/client/watch_queue.h"
#include "api/query_request.h"

namespace ginnel::api {

Subscription WatchTable::watch_events(Kind kind, Listener<Value>::Handler handler) {
  const auto listener = Listener<Value>::make(executor_, std::move(handler));
  const auto post = [listener](const Value& value) { listener->post(1, value); };
  return add({{.kind = kind}, post}, [listener] { listener->close(); }, listener->missed());
}

Subscription WatchTable::watch_values(const broker::Watch& watch, SharedHandler handler) {
  if (std::max(watch.prefix.size(), watch.owner.size()) > broker::kWatchPrefixBytesMax)
    return Subscription(Error{Errc::kTooLarge, "the prefix exceeds 512 bytes", ""});
  const auto queue = std::make_shared<WatchQueue>(executor_, std::move(handler));
  const auto post = [queue](const Value& value) {
    if (const auto* shared = std::get_if<SharedValue>(&value)) queue->push(*shared);
  };
  return add({watch, post}, [queue] { queue->close(); }, {});
}

Subscription WatchTable::watch_queries(std::string_view pattern,
                                       Listener<Request>::Handler handler) {
  constexpr std::size_t kWeight = 256;  // the queue then holds as many as the node keeps open
  const auto listener =
      Listener<Request>::make(executor_, [handler = std::move(handler)](const Request& query) {
        if (query.remaining() > 0ns) handler(query);
      });
  const auto post = [this, listener](const Value& value) {
    const auto* query = std::get_if<broker::IncomingQuery>(&value);
    if (query && accepts_queries_) listener->post(kWeight, open_query(*query));
  };
  return add(
      {{.kind = Kind::kQueries, .prefix = std::string(pattern)}, post},
      [listener] { listener->close(); }, listener->missed());
}

Request WatchTable::open_query(const broker::IncomingQuery& query) {
  const auto open = std::make_shared<OpenQuery>(executor_, query.deadline);
  prune_queries();
  queries_.push_back(open);
  const auto respond = [executor = executor_, out = out_, connection = out_->connection(),
                        open](broker::Respond response) -> Result<void, Error> {
    if (executor->is_muted()) return Fail(node_closed_error());
    const bool is_connected = out->connection() == connection;
    out->push(std::move(response), connection);
    open->is_answered = true;
    executor->recheck();
    if (!is_connected)
      return Fail(Error{Errc::kClosed, "the node that got the query has stopped", ""});
    return {};
  };
  return make_query_request(query, [executor = executor_] { return executor->now(); }, respond);
}

void WatchTable::prune_queries() {
  std::erase_if(queries_, [now = executor_->now()](const std::weak_ptr<OpenQuery>& weak) {
    const auto query = weak.lock();
    return !query || query->is_answered || query->deadline <= now;
  });
}

void WatchTable::withdraw_queries() {
  const std::lock_guard lock(mutex_);
  accepts_queries_ = false;
  // Closing waits for has_open_queries() to become false, so a turn must follow each deadline.
  for (const auto& weak : queries_) {
    if (const auto query = weak.lock()) query->expiry.emplace(executor_, query->deadline, [] {});
  }
}

bool WatchTable::has_open_queries() {
  const std::lock_guard lock(mutex_);
  prune_queries();
  return !queries_.empty();
}

Subscription WatchTable::add(Entry entry, std::function<void()> close,
                             std::shared_ptr<const Subscription::Count> missed) {
  if (executor_->is_muted()) return Subscription(node_closed_error());
  const std::lock_guard lock(mutex_);
  if (entries_.size() >= broker::kWatchesMax) {
    return Subscription(Error{Errc::kLimit, "too many watches (limit 1024)",
                              "cancel those that are no longer needed"});
  }
  const std::uint64_t watch = entry.command.watch = ++last_watch_;
  out_->push(entry.command);
  entries_.emplace(watch, std::move(entry));
  return Subscription(
      [weak = weak_from_this(), watch, close = std::move(close)] {
        close();
        if (const auto self = weak.lock()) self->remove(watch);
      },
      std::move(missed));
}

void WatchTable::remove(std::uint64_t watch) {
  if (executor_->is_forked()) return;
  const std::lock_guard lock(mutex_);
  entries_.erase(watch);
  out_->push(broker::Watch{.watch = watch, .is_active = false});
}

void WatchTable::handle(const broker::WatchEvent& event) {
  const std::lock_guard lock(mutex_);
  const auto it = entries_.find(event.watch);
  if (it == entries_.end()) return;
  Entry& entry = it->second;
  const auto* marker = std::get_if<broker::WatchMarker>(&event.value);
  if (!marker) return entry.report(event.value);
  if (*marker == broker::WatchMarker::kPaused) return out_->push(entry.command);
  for (const std::string& key : std::exchange(entry.unconfirmed, {}))
    entry.report(SharedValue{key, {}, "0", "", /*deleted=*/true});
}

void WatchTable::handle_disconnect(const Error& reason) {
  if (reason.code == Errc::kClosed) return;
  const std::lock_guard lock(mutex_);
  for (auto& [watch, entry] : entries_) {
    if (entry.command.kind == Kind::kConnection) entry.report(ConnectionState::kOffline);
  }
}

void WatchTable::resubscribe() {
  const std::lock_guard lock(mutex_);
  for (auto& [watch, entry] : entries_) {
    for (const auto& [key, version] : entry.versions) entry.unconfirmed.insert(key);
    out_->push(entry.command);
  }
}

void WatchTable::Entry::report(const Value& value) {
  if (record_change(value)) post(value);
}

// Returns false if the handler already knows `value`.
bool WatchTable::Entry::record_change(const Value& value) {
  if (const auto* state = std::get_if<ConnectionState>(&value))
    return std::exchange(connection, *state) != *state;
  const auto* shared = std::get_if<SharedValue>(&value);
  if (!shared) return true;
  unconfirmed.erase(shared->key);
  if (shared->deleted) return versions.erase(shared->key) != 0;
  return std::exchange(versions[shared->key], shared->version) != shared->version;
}

}  // namespace ginnel::api
