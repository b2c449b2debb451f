#include "daemon/cluster/metadata_api.h"

#include <nlohmann/json.hpp>

#include "base/rfc3339.h"
#include "daemon/cluster/documents.h"
#include "daemon/cluster/member_names.h"
#include "io/clock.h"
#include "proto/swim/metadata/write_error.h"
#include "runtime/gossip/drop_error.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"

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

nlohmann::json entry_json(const Key& key, const Version& version) {
  nlohmann::json out = {{"v", 1},
                        {"version", version.text()},
                        {"writer", version.writer},
                        {"time", rfc3339(Wall{static_cast<std::int64_t>(version.time)})}};
  if (key.space != Keyspace::kPublished) out["key"] = key.name;
  if (key.space == Keyspace::kMember) out["node"] = key.owner;
  return out;
}

nlohmann::json item_json(const Item& item) {
  nlohmann::json out = entry_json(item.key, item.version);
  put_data(out, item.value);
  return out;
}

}  // namespace

// A parsed request body. Missing or mistyped fields use their defaults.
class MetadataApi::Body {
 public:
  Body(const std::string& text, Keyspace space, const swim::Agent& agent)
      : json_(nlohmann::json::parse(text.empty() ? "{}" : text, nullptr, false)),
        space_(space),
        agent_(agent) {}

  bool is_valid() const { return json_.is_object() && data(); }
  std::string text(const char* name) const { return string_at(json_, name); }
  bool flag(const char* name) const { return bool_at(json_, name); }
  // `key` and its owner: `node`, or this member if `own` is set.
  Key key() const {
    if (space_ == Keyspace::kPublished) return {Keyspace::kPublished, "", ""};
    std::string owner = text("node");
    if (!owner.empty()) owner = match_member_names(agent_, owner).front();
    if (flag("own")) owner = agent_.swim().config().name;
    return {owner.empty() ? Keyspace::kShared : Keyspace::kMember, owner, text("key")};
  }
  Nanoseconds timeout() const { return seconds_at(json_, "timeout", kDefaultSyncTimeout); }
  std::optional<ByteVector> data() const { return get_data_or_empty(json_); }

 private:
  nlohmann::json json_;
  Keyspace space_;
  const swim::Agent& agent_;
};

MetadataApi::MetadataApi(swim::Agent& agent, io::EventLoop& loop, Save save)
    : agent_(agent),
      loop_(loop),
      save_(std::move(save)),
      alarm_(loop.add_alarm([this] { resume(); })) {}

bool MetadataApi::handle_request(const local_api::Request& request, const Responder& responder) {
  constexpr std::string_view kPath = "/v1/metadata/";
  if (request.method != "POST" || !request.target.starts_with(kPath)) return false;
  const std::string command = request.target.substr(kPath.size());
  if (agent_.app() != swim::AppProtocol::kGinnel) {
    responder.fail(metadata_unsupported_error(agent_.app(), "metadata"));
    return true;
  }
  const bool is_published = command == "publish" || command == "read";
  const Body body(request.body, is_published ? Keyspace::kPublished : Keyspace::kShared, agent_);
  if (!body.is_valid()) {
    responder.fail(local_api::malformed_request_error());
    return true;
  }
  const Instant now = io::now();
  Nanoseconds delay = command == "sync" ? body.timeout() : 0ns;
  if (command == "put" || command == "publish" || command == "del")
    delay = agent_.shared().write_delay(now);
  if (delay > 0ns && is_sync_pending(agent_, now) && held_.size() < kHeldMax) {
    // Keeping the permit bounds the memory of large requests.
    held_.push_back(
        {now + delay, responder, [this, command, body, responder, permit = request.permit] {
           dispatch(command, body, responder);
         }});
    resume();
  } else {
    dispatch(command, body, responder);
  }
  return true;
}

void MetadataApi::dispatch(const std::string& command, const Body& body,
                           const Responder& responder) {
  if (command == "get" || command == "read") return get(body, responder);
  if (command == "put" || command == "publish") return put(body, responder);
  if (command == "del") return del(body, responder);
  if (command == "ls") return list(body, responder);
  if (command == "sync") {
    const auto synced = check_synced(agent_.shared(), io::now());
    return synced ? responder.ok(R"({"v":1})") : responder.fail(synced.error());
  }
  if (command == "watch") return watch(body, responder);
  responder.fail(
      {Errc::kUsage, "unknown metadata command " + command.substr(0, 64), "ginnel help"});
}

void MetadataApi::get(const Body& body, const Responder& responder) const {
  const auto item = agent_.shared().get(body.key());
  if (!item) return responder.fail(to_error(WriteError::kUnknownKey, body.key()));
  responder.ok(dump(item_json(*item)));
}

void MetadataApi::put(const Body& body, const Responder& responder) {
  const auto done = agent_.put(io::now(), body.key(), *body.data());
  if (!done) return responder.fail(to_error(done.error(), body.key()));
  respond_when_saved(dump(entry_json(body.key(), *done)), responder);
}

void MetadataApi::del(const Body& body, const Responder& responder) {
  const auto done = agent_.erase(io::now(), body.key());
  if (!done) return responder.fail(to_error(done.error(), body.key()));
  respond_when_saved(dump(entry_json(body.key(), *done)), responder);
}

void MetadataApi::respond_when_saved(std::string document, const Responder& responder) {
  save_([document = std::move(document), responder](const Result<void, Error>& saved) {
    if (!saved) return responder.fail(saved.error());
    responder.ok(document);
  });
}

void MetadataApi::list(const Body& body, const Responder& responder) const {
  nlohmann::json keys = nlohmann::json::array();
  for (const Item& item : agent_.shared().list(body.key())) {
    nlohmann::json entry = entry_json(item.key, item.version);
    entry.erase("v");
    entry["bytes"] = item.value.size();
    keys.push_back(std::move(entry));
  }
  responder.ok(dump({{"v", 1}, {"keys", std::move(keys)}}));
}

void MetadataApi::watch(const Body& body, const Responder& responder) {
  if (watchers_.size() == kWatchersMax) {
    std::erase_if(watchers_, [](const Watcher& w) { return w.responder.cancelled(); });
  }
  if (watchers_.size() == kWatchersMax) {
    return responder.fail(
        {Errc::kWouldBlock, "watch: too many watchers (limit 256)", "stop another watcher"});
  }
  responder.begin();
  const auto match = body.flag("prefix") ? Watch::Match::kPrefix : Watch::Match::kExact;
  const Key key = body.flag("published") ? Key{Keyspace::kPublished, "", ""} : body.key();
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
  while (const auto update = watcher.watch.peek(agent_.shared().store())) {
    nlohmann::json line = entry_json(update->key, update->version);
    line["event"] = update->deleted ? "del" : "put";
    if (!update->deleted) put_data(line, update->value);
    if (!watcher.responder.try_write_line(dump(line))) return false;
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
