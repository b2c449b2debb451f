#include "daemon/cluster/metadata_api.h"

#include "base/rfc3339.h"
#include "daemon/cluster/documents.h"
#include "daemon/cluster/member_names.h"
#include "gossip/drop_error.h"
#include "io/clock.h"
#include "local_api/http/error_document.h"
#include "proto/swim/metadata/write_error.h"

namespace ginnel::gossip {
namespace {

using local_api::Responder;
using swim::metadata::Changed;
using swim::metadata::Item;
using swim::metadata::Key;
using swim::metadata::Keyspace;
using swim::metadata::Version;
using swim::metadata::Watch;
using swim::metadata::WriteError;

// No event signals clock skew, or that a slow watcher has buffer space again.
constexpr Nanoseconds kResumeInterval = 200ms;
constexpr Nanoseconds kDefaultSyncTimeout = 18s;

bool is_sync_pending(const swim::Agent& agent, Instant now) {
  return !agent.shared().is_synced() && !agent.shared().is_skewed(now);
}

doc::MetadataEntry metadata_entry(const Key& key, const Version& version) {
  return {.version = version.text(),
          .writer = version.writer,
          .time = rfc3339(Wall{static_cast<std::int64_t>(version.time)}),
          .key = key.name,
          .node = key.owner};
}

}  // namespace

MetadataApi::MetadataApi(swim::Agent& agent, io::EventLoop& loop, Save save)
    : agent_(agent),
      loop_(loop),
      save_(std::move(save)),
      alarm_(loop.add_alarm([this] { resume(); })) {}

void MetadataApi::get(const local_api::RoutedRequest& call) {
  start(call, Keyspace::kShared, &MetadataApi::send_value, agent_.shared().write_delay(io::now()));
}

void MetadataApi::read(const local_api::RoutedRequest& call) {
  start(call, Keyspace::kPublished, &MetadataApi::send_value,
        agent_.shared().write_delay(io::now()));
}

void MetadataApi::put(const local_api::RoutedRequest& call) {
  start(call, Keyspace::kShared, &MetadataApi::store, agent_.shared().write_delay(io::now()));
}

void MetadataApi::publish(const local_api::RoutedRequest& call) {
  start(call, Keyspace::kPublished, &MetadataApi::store, agent_.shared().write_delay(io::now()));
}

void MetadataApi::del(const local_api::RoutedRequest& call) {
  start(call, Keyspace::kShared, &MetadataApi::erase, agent_.shared().write_delay(io::now()));
}

void MetadataApi::list(const local_api::RoutedRequest& call) {
  start(call, Keyspace::kShared, &MetadataApi::send_keys, agent_.shared().write_delay(io::now()));
}

void MetadataApi::sync(const local_api::RoutedRequest& call) {
  const auto request = doc::decode_request<doc::MetadataRequest>(call.body, call.unknown_keys);
  if (!request) return call.responder.fail(request.error());
  start(call, Keyspace::kShared, &MetadataApi::send_sync_state,
        request->timeout >= 0ns ? *request->timeout : kDefaultSyncTimeout);
}

void MetadataApi::watch(const local_api::RoutedRequest& call) {
  start(call, Keyspace::kShared, &MetadataApi::add_watcher);
}

void MetadataApi::start(const local_api::RoutedRequest& call, Keyspace space, Action action,
                        Nanoseconds delay) {
  const Responder& responder = call.responder;
  if (agent_.app() != swim::AppProtocol::kGinnel)
    return responder.fail(metadata_unsupported_error(agent_.app(), "metadata"));
  auto request = doc::decode_request<doc::MetadataRequest>(call.body, call.unknown_keys);
  if (!request) return responder.fail(request.error());
  const bool is_write = action == &MetadataApi::store || action == &MetadataApi::erase;
  const bool has_key = !request->key.empty() || request->own || !request->node.empty();
  if (is_write &&
      (request->prefix || request->published || (space == Keyspace::kPublished && has_key))) {
    return responder.fail(
        {Errc::kUsage, "a write takes neither prefix nor published, and publish takes no key", ""});
  }
  const Body body{*std::move(request), space};
  const Instant now = io::now();
  const auto is_found = [&] {
    return (action == &MetadataApi::send_value && agent_.shared().read(key_of(body))) ||
           (action == &MetadataApi::send_keys && !agent_.shared().read_all(key_of(body)).empty());
  };
  const bool should_wait =
      delay > 0ns && is_sync_pending(agent_, now) && held_.size() < kHeldMax && !is_found();
  if (!should_wait) return (this->*action)(body, responder);
  // Keeping the permit bounds the memory of large requests.
  held_.push_back(
      {now + delay, responder, [this, action, body, responder, permit = call.request.permit] {
         (this->*action)(body, responder);
       }});
  resume();
}

Key MetadataApi::key_of(const Body& body) const {
  const doc::MetadataRequest& request = body.request;
  if (body.space == Keyspace::kPublished) return {Keyspace::kPublished, "", ""};
  if (request.own) return {Keyspace::kMember, agent_.swim().config().name, request.key};
  if (request.node.empty()) return {Keyspace::kShared, "", request.key};
  return {Keyspace::kMember, match_member_names(agent_, request.node).front(), request.key};
}

void MetadataApi::send_sync_state(const Body&, const Responder& responder) {
  const auto synced = check_synced(agent_.shared(), io::now());
  if (!synced) return responder.fail(synced.error());
  responder.ok(kOk);
}

void MetadataApi::send_value(const Body& body, const Responder& responder) {
  const auto item = agent_.shared().read(key_of(body));
  if (!item) {
    const auto absent = check_absence(agent_.shared(), io::now());
    return responder.fail(absent ? to_error(WriteError::kUnknownKey, key_of(body))
                                 : absent.error());
  }
  doc::MetadataEntry entry = metadata_entry(item->key, item->version);
  entry.data.bytes = as_string_view(item->value);
  responder.ok(doc::encode(entry));
}

void MetadataApi::store(const Body& body, const Responder& responder) {
  const auto done =
      agent_.put(io::now(), key_of(body), bytes_of(body.request.data.bytes.value_or("")));
  if (!done) return responder.fail(to_error(done.error(), key_of(body)));
  respond_when_saved(doc::encode(metadata_entry(key_of(body), *done)), responder);
}

void MetadataApi::erase(const Body& body, const Responder& responder) {
  const auto done = agent_.erase(io::now(), key_of(body));
  if (!done) return responder.fail(to_error(done.error(), key_of(body)));
  respond_when_saved(doc::encode(metadata_entry(key_of(body), *done)), responder);
}

void MetadataApi::respond_when_saved(std::string document, const Responder& responder) {
  save_([document = std::move(document), responder](const Result<void, Error>& saved) {
    if (!saved) return responder.fail(saved.error());
    responder.ok(document);
  });
}

void MetadataApi::send_keys(const Body& body, const Responder& responder) {
  doc::MetadataKeys out;
  for (const Item& item : agent_.shared().read_all(key_of(body))) {
    out.keys.push_back(metadata_entry(item.key, item.version));
    out.keys.back().bytes = item.value.size();
  }
  if (const auto absent = check_absence(agent_.shared(), io::now()); out.keys.empty() && !absent)
    return responder.fail(absent.error());
  responder.ok(doc::encode(out));
}

void MetadataApi::add_watcher(const Body& body, const Responder& responder) {
  if (watchers_.size() == kWatchersMax) {
    std::erase_if(watchers_, [](const Watcher& w) { return w.responder.cancelled(); });
  }
  if (watchers_.size() == kWatchersMax) {
    return responder.fail(
        {Errc::kWouldBlock, "watch: too many watchers (limit 256)", "stop another watcher"});
  }
  responder.begin();
  const auto match = body.request.prefix ? Watch::Match::kPrefix : Watch::Match::kExact;
  const Key key = body.request.published ? Key{Keyspace::kPublished, "", ""} : key_of(body);
  watchers_.push_back({responder, Watch(key, match)});
  resume();
}

void MetadataApi::handle(const swim::AgentEvent& event) {
  if (const auto* change = std::get_if<Changed>(&event)) {
    for (Watcher& watcher : watchers_) watcher.watch.mark(change->key);
    loop_.set(alarm_, io::now());
  } else if (std::holds_alternative<swim::metadata::Resynced>(event)) {
    for (Watcher& watcher : watchers_) watcher.watch.rescan();
    loop_.set(alarm_, io::now());
  } else if (std::holds_alternative<swim::LeaveCompleted>(event)) {
    for (const Watcher& watcher : std::exchange(watchers_, {})) watcher.responder.finish();
  }
}

// Returns false if the watcher's buffer is full.
bool MetadataApi::flush(Watcher& watcher) const {
  while (const auto update = watcher.watch.peek(agent_.shared().readable())) {
    doc::MetadataEntry line = metadata_entry(update->key, update->version);
    line.event = update->deleted ? "del" : "put";
    if (!update->deleted) line.data.bytes = as_string_view(update->value);
    if (!watcher.responder.try_write_line(doc::encode(line))) return false;
    watcher.watch.pop(*update);
  }
  return true;
}

// Continues whatever was waiting for the first sync, a change or buffer space.
void MetadataApi::resume() {
  const Instant now = io::now();
  std::optional<Instant> next;
  for (HeldRequest& held : std::exchange(held_, {})) {
    if (held.responder.cancelled()) continue;
    if (!is_sync_pending(agent_, now) || held.deadline <= now) {
      held.run();
    } else {
      next = earlier(next, std::min(held.deadline, now + kResumeInterval));
      held_.push_back(std::move(held));
    }
  }
  std::erase_if(watchers_, [](const Watcher& watcher) { return watcher.responder.cancelled(); });
  for (Watcher& watcher : watchers_) {
    if (watcher.retry_at <= now && !flush(watcher)) watcher.retry_at = now + kResumeInterval;
    if (watcher.retry_at > now) next = earlier(next, watcher.retry_at);
  }
  loop_.set(alarm_, next);
}

}  // namespace ginnel::gossip
