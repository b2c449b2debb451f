#include "daemon/api/lock_api.h"

#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {

bool LockApi::handle_request(const local_api::Request& request, const json& body,
                             const Responder& responder) {
  if (request.target == "/v1/lock" && request.method == "POST") return lock(body, responder), true;
  if (request.target == "/v1/unlock" && request.method == "POST")
    return unlock(body, responder), true;
  if (request.target == "/v1/locks" && request.method == "GET") return list(responder), true;
  return false;
}

void LockApi::handle(const node::Event& event) {
  if (const auto* granted = std::get_if<node::LockGranted>(&event)) return handle(*granted);
  if (const auto* waiting = std::get_if<node::LockWaiting>(&event)) return handle(*waiting);
  if (const auto* ended = std::get_if<node::LockEnded>(&event)) return handle(*ended);
  if (const auto* listed = std::get_if<node::LocksListed>(&event)) return handle(*listed);
}

// A client that disconnects without unlocking was killed. Its child may still be running, so let
// the lease expire instead of releasing it.
void LockApi::lock(const json& body, const Responder& responder) {
  const std::uint64_t call = daemon_.next_call_id();
  node::LockOptions request{.name = string_at(body, "name"),
                            .try_only = !body.value("wait", true),
                            .allow_provisional = body.value("provisional", false)};
  if (body.contains("timeout")) request.timeout = seconds_at(body, "timeout", {});
  holders_.emplace(call, Holder{responder, request.name, request.try_only});
  daemon_.on_disconnect(responder, [this, call] {
    if (holders_.erase(call) != 0) daemon_.node().locks().abandon(io::now(), call);
  });
  daemon_.node().locks().acquire(io::now(), call, std::move(request));
}

void LockApi::unlock(const json& body, const Responder& responder) {
  const std::uint64_t call = body.value("lock", std::uint64_t{0});
  const auto holder = holders_.extract(call);
  if (holder.empty()) {
    return responder.fail({Errc::kNotMaster, "this node no longer holds the lock", ""});
  }
  holder.mapped().responder.finish();
  daemon_.node().locks().release(io::now(), call);
  responder.ok(R"({"v":1})");
}

void LockApi::handle(const node::LockGranted& granted) {
  const auto holder = holders_.find(granted.call);
  if (holder == holders_.end()) return;
  holder->second.acquired = true;
  (void)holder->second.responder.write_line(
      dump({{"v", 1},
            {"name", holder->second.name},
            {"state", "held"},
            {"lock", granted.call},
            {"fence", granted.fence == 0 ? json() : json(granted.fence)},
            {"until", granted.until.ns}}));
}

void LockApi::handle(const node::LockWaiting& waiting) {
  const auto holder = holders_.find(waiting.call);
  if (holder == holders_.end()) return;
  const std::string reason = !waiting.has_master ? "no Master is elected"
                             : waiting.holder.is_nil()
                                 ? "the new Master is still in its grace period"
                                 : lookup_peer(daemon_.node(), waiting.holder).name + " holds it";
  const bool is_rejected = holder->second.try_only && !waiting.holder.is_nil();
  const std::string prefix = is_rejected ? "cannot acquire lock " : "waiting for lock ";
  holder->second.responder.note(prefix + holder->second.name + ": " + reason);
}

void LockApi::handle(const node::LockEnded& ended) {
  const auto holder = holders_.extract(ended.call);
  if (holder.empty()) return;
  const Responder& responder = holder.mapped().responder;
  if (!holder.mapped().acquired) return responder.fail(ended.reason);
  json line = json::parse(local_api::error_document(ended.reason));
  line["name"] = holder.mapped().name;
  line["state"] = "lost";
  (void)responder.write_line(dump(line));
  responder.finish();
}

void LockApi::list(const Responder& responder) {
  const std::uint64_t call = daemon_.next_call_id();
  pending_lists_.emplace(call, responder);
  daemon_.node().locks().list(io::now(), call);
}

void LockApi::handle(const node::LocksListed& listed) {
  const auto pending = pending_lists_.extract(listed.call);
  if (pending.empty()) return;
  if (!listed.locks) return pending.mapped().fail(listed.locks.error());
  json rows = json::array();
  for (const wire::LockEntry& row : *listed.locks) {
    rows.push_back(
        {{"name", row.name},
         {"holder", row.holder.is_nil() ? json() : sender_json(daemon_.node(), row.holder)},
         {"fence", row.fence},
         {"waiting", row.waiters}});
  }
  pending.mapped().ok(dump({{"v", 1}, {"locks", std::move(rows)}}));
}

}  // namespace ginnel::daemon
