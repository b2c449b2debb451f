#include "daemon/lock_api.h"

#include "daemon/daemon.h"
#include "daemon/peers.h"
#include "io/clock.h"
#include "runtime/control/document.h"
#include "runtime/control/error_document.h"

namespace ginnel::runtime {

bool LockApi::answer(const control_api::Request& request, const json& body,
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

// A client that goes away without `unlock` was killed. What it ran may still run, so the lease runs
// out.
void LockApi::lock(const json& body, const Responder& responder) {
  const std::uint64_t call = daemon_.next_call();
  node::LockWish wish{.name = text_at(body, "name"),
                      .only_now = !body.value("wait", true),
                      .provisional = body.value("provisional", false)};
  if (body.contains("timeout")) wish.patience = seconds_at(body, "timeout", {});
  holders_.emplace(call, Holder{responder, wish.name});
  daemon_.at_end_of(responder, [this, call] {
    if (holders_.erase(call) != 0) daemon_.node().locks().abandon(io::now(), call);
  });
  daemon_.node().locks().want(io::now(), call, std::move(wish));
}

void LockApi::unlock(const json& body, const Responder& responder) {
  const std::uint64_t call = body.value("lock", std::uint64_t{0});
  const auto holder = holders_.extract(call);
  if (holder.empty()) {
    return responder.fail({Errc::kNotMaster, "this node does not have the lock any more", ""});
  }
  holder.mapped().responder.finish();
  daemon_.node().locks().release(io::now(), call);
  responder.ok(R"({"v":1})");
}

void LockApi::handle(const node::LockGranted& granted) {
  const auto holder = holders_.find(granted.call);
  if (holder == holders_.end()) return;
  holder->second.has_it = true;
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
  const std::string who = !waiting.has_master ? "the hubs have no Master now"
                          : waiting.holder.is_nil()
                              ? "the Master is new and gives it to nobody for a moment"
                              : info_of(daemon_.node(), waiting.holder).name + " has it";
  holder->second.responder.note("waiting for the lock " + holder->second.name + ": " + who);
}

void LockApi::handle(const node::LockEnded& ended) {
  const auto holder = holders_.extract(ended.call);
  if (holder.empty()) return;
  const Responder& responder = holder.mapped().responder;
  if (!holder.mapped().has_it) return responder.fail(ended.why);
  json line = json::parse(control_api::error_document(ended.why));
  line["name"] = holder.mapped().name;
  line["state"] = "lost";
  (void)responder.write_line(dump(line));
  responder.finish();
}

void LockApi::list(const Responder& responder) {
  const std::uint64_t call = daemon_.next_call();
  listing_.emplace(call, responder);
  daemon_.node().locks().list(io::now(), call);
}

void LockApi::handle(const node::LocksListed& listed) {
  const auto asked = listing_.extract(listed.call);
  if (asked.empty()) return;
  if (!listed.locks) return asked.mapped().fail(listed.locks.error());
  json rows = json::array();
  for (const control::LockRow& row : *listed.locks) {
    rows.push_back(
        {{"name", row.name},
         {"holder", row.holder.is_nil() ? json() : sender_json(daemon_.node(), row.holder)},
         {"fence", row.fence},
         {"waiting", row.waiting}});
  }
  asked.mapped().ok(dump({{"v", 1}, {"locks", std::move(rows)}}));
}

}  // namespace ginnel::runtime
