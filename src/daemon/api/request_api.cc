#include "daemon/api/request_api.h"

#include "daemon/daemon.h"
#include "daemon/wait_reason.h"
#include "io/clock.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {
namespace {

using wire::ReplyCode;

constexpr Nanoseconds kDefaultRequestTimeout = 10s;
// Maximum concurrent requests per replier.
constexpr std::size_t kJobsMax = 256;

}  // namespace

bool RequestApi::handle_request(const local_api::Request& request, const json& body,
                                const Responder& responder) {
  if (request.method != "POST") return false;
  if (request.target == "/v1/req") {
    send_request(body, responder);
  } else if (request.target == "/v1/replier") {
    add_replier(body, responder);
  } else if (request.target == "/v1/reply") {
    reply(body, responder);
  } else {
    return false;
  }
  return true;
}

void RequestApi::handle(const node::Event& event) {
  if (const auto* ready = std::get_if<node::RequestReady>(&event)) {
    ready_.emplace(ready->channel, ready->from);
    deliver();
  } else if (const auto* result = std::get_if<node::RequestCompleted>(&event)) {
    complete_request(*result);
  } else if (const auto* waiting = std::get_if<node::AwaitingListener>(&event)) {
    const auto pending = pending_.find(waiting->call);
    if (pending != pending_.end()) pending->second.note(no_listener_text(*waiting));
  }
}

void RequestApi::send_request(const json& body, const Responder& responder) {
  const auto data = get_data(body);
  const std::string peer = string_at(body, "peer");
  const std::string channel = string_at(body, "channel");
  if (!data || peer.empty() || channel.empty())
    return responder.fail(local_api::malformed_request_error());
  const std::uint64_t call = daemon_.next_call_id();
  pending_.emplace(call, responder);
  daemon_.on_disconnect(responder, [this, call] {
    if (pending_.erase(call) != 0) daemon_.node().cancel(call);
  });
  const Nanoseconds timeout = seconds_at(body, "timeout", kDefaultRequestTimeout);
  if (const auto reason = wait_reason(daemon_.node(), io::now(), peer);
      reason && peer != node::kAnyAlias) {
    responder.note(waiting_text(*reason, timeout));
  }
  daemon_.node().requests().send(
      io::now(), call, peer, channel, *data, timeout,
      body.value("wait", true) ? node::WhenUnserved::kWait : node::WhenUnserved::kFail);
}

void RequestApi::complete_request(const node::RequestCompleted& result) {
  const auto pending = pending_.extract(result.call);
  if (pending.empty()) return;
  if (!result.reply) return pending.mapped().fail(result.reply.error());
  json out{{"v", 1}, {"from", sender_json(daemon_.node(), result.peer)}};
  put_data(out, *result.reply);
  pending.mapped().ok(dump(out));
}

void RequestApi::add_replier(const json& body, const Responder& responder) {
  Replier replier{.responder = responder, .channel = string_at(body, "channel"), .outstanding = {}};
  if (replier.channel.empty()) return responder.fail(local_api::malformed_request_error());
  replier.jobs = std::clamp<std::size_t>(body.value("jobs", std::size_t{8}), 1, kJobsMax);
  const std::uint64_t replier_id = next_id_++;
  const std::string channel = replier.channel;
  repliers_.emplace(replier_id, std::move(replier));
  daemon_.on_disconnect(responder, [this, replier_id] { remove_replier(replier_id); });
  responder.on_acked([this, &loop = daemon_.loop(), replier_id](std::size_t) {
    loop.post([this, replier_id] {
      if (const auto it = repliers_.find(replier_id); it != repliers_.end())
        it->second.awaiting_ack = false;
      deliver();
      daemon_.pump();
    });
  });
  responder.begin();
  daemon_.node().requests().subscribe(channel);
}

void RequestApi::remove_replier(std::uint64_t replier_id) {
  const auto replier = repliers_.extract(replier_id);
  if (replier.empty()) return;
  for (const std::uint64_t request : replier.mapped().outstanding) {
    const OpenRequest open = open_.at(request);
    (void)daemon_.node().requests().reply(io::now(), open.from, open.id, ReplyCode::kFailed, {});
    open_.erase(request);
  }
  daemon_.node().requests().unsubscribe(replier.mapped().channel);
}

void RequestApi::deliver() {
  for (bool more = true; more;) {
    more = false;
    for (auto& [replier_id, replier] : repliers_) {
      const bool has_capacity = !replier.awaiting_ack && replier.outstanding.size() < replier.jobs;
      if (has_capacity && deliver_one(replier_id, replier)) more = true;
    }
  }
}

bool RequestApi::deliver_one(std::uint64_t replier_id, Replier& replier) {
  for (auto it = ready_.lower_bound({replier.channel, Id()});
       it != ready_.end() && it->first == replier.channel;) {
    const Id from = it->second;
    const auto request = daemon_.node().requests().take(from, replier.channel);
    if (!request) {
      it = ready_.erase(it);
      continue;
    }
    json line{{"v", 1}, {"request", next_id_}, {"from", sender_json(daemon_.node(), from)}};
    put_data(line, request->data);
    write(replier_id, replier, from, line, request->id);
    return true;
  }
  return false;
}

void RequestApi::write(std::uint64_t replier_id, Replier& replier, const Id& from, const json& line,
                       std::uint64_t id) {
  const std::uint64_t request = next_id_++;
  open_.emplace(request, OpenRequest{replier_id, from, id});
  replier.outstanding.insert(request);
  replier.awaiting_ack = true;
  // If the replier is gone, the disconnect handler fails the request.
  (void)replier.responder.write_line(dump(line));
}

void RequestApi::reply(const json& body, const Responder& responder) {
  const auto found = open_.find(body.value("request", std::uint64_t{0}));
  const auto data = get_data(body);
  if (found == open_.end() || !data) {
    return responder.fail({Errc::kClosed, "no such pending request", ""});
  }
  const OpenRequest open = found->second;
  ReplyCode code = body.value("failed", false) ? ReplyCode::kFailed : ReplyCode::kOk;
  if (body.value("denied", false)) code = ReplyCode::kDenied;
  const auto sent = daemon_.node().requests().reply(io::now(), open.from, open.id, code, *data);
  const bool can_retry =
      !sent && (sent.error().code == Errc::kWouldBlock || sent.error().code == Errc::kTooLarge);
  if (!can_retry) {
    if (const auto it = repliers_.find(open.replier); it != repliers_.end()) {
      it->second.outstanding.erase(found->first);
    }
    open_.erase(found);
    deliver();
  }
  if (!sent) return responder.fail(sent.error());
  responder.ok(R"({"v":1})");
}

}  // namespace ginnel::daemon
