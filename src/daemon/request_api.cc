#include "daemon/request_api.h"

#include "daemon/daemon.h"
#include "daemon/patience.h"
#include "daemon/peers.h"
#include "io/clock.h"
#include "runtime/control/document.h"
#include "runtime/control/error_document.h"

namespace ginnel::runtime {
namespace {

using control::ReplyCode;

constexpr Nanoseconds kDefaultDeadline = 10s;
// The most requests that one replier may have at the same time.
constexpr std::size_t kJobsMax = 256;

}  // namespace

bool RequestApi::answer(const control_api::Request& request, const json& body,
                        const Responder& responder) {
  if (request.method != "POST") return false;
  if (request.target == "/v1/req") {
    ask(body, responder);
  } else if (request.target == "/v1/replier") {
    serve(body, responder);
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
  } else if (const auto* settled = std::get_if<node::RequestSettled>(&event)) {
    settle(*settled);
  } else if (const auto* waiting = std::get_if<node::NotServedYet>(&event)) {
    const auto asking = asking_.find(waiting->call);
    if (asking != asking_.end()) asking->second.note(nobody_takes(*waiting));
  }
}

void RequestApi::ask(const json& body, const Responder& responder) {
  const auto data = data_of(body);
  const std::string peer = text_at(body, "peer");
  const std::string channel = text_at(body, "channel");
  if (!data || peer.empty() || channel.empty()) return responder.fail(control_api::malformed());
  const std::uint64_t call = daemon_.next_call();
  asking_.emplace(call, responder);
  daemon_.at_end_of(responder, [this, call] {
    if (asking_.erase(call) != 0) daemon_.node().cancel(call);
  });
  const Nanoseconds deadline = seconds_at(body, "timeout", kDefaultDeadline);
  if (const auto why = why_it_lasts(daemon_.node(), io::now(), peer)) {
    responder.note(waiting_text(*why, deadline));
  }
  daemon_.node().requests().ask(io::now(), call, peer, channel, *data, deadline);
}

void RequestApi::settle(const node::RequestSettled& settled) {
  const auto asking = asking_.extract(settled.call);
  if (asking.empty()) return;
  if (!settled.reply) return asking.mapped().fail(settled.reply.error());
  json out{{"v", 1}, {"from", sender_json(daemon_.node(), settled.peer)}};
  put_data(out, *settled.reply);
  asking.mapped().ok(dump(out));
}

void RequestApi::serve(const json& body, const Responder& responder) {
  Replier replier{.responder = responder, .channel = text_at(body, "channel"), .having = {}};
  if (replier.channel.empty()) return responder.fail(control_api::malformed());
  replier.jobs = std::clamp<std::size_t>(body.value("jobs", std::size_t{8}), 1, kJobsMax);
  const std::uint64_t number = next_++;
  const std::string channel = replier.channel;
  repliers_.emplace(number, std::move(replier));
  daemon_.at_end_of(responder, [this, number] { end_replier(number); });
  responder.on_taken([this, &loop = daemon_.loop(), number](std::size_t) {
    loop.post([this, number] {
      if (const auto it = repliers_.find(number); it != repliers_.end()) it->second.reading = false;
      deliver();
      daemon_.pump();
    });
  });
  responder.begin();
  daemon_.node().requests().subscribe(channel);
}

// Its open requests are not given to another replier, because the work may be done already.
void RequestApi::end_replier(std::uint64_t number) {
  const auto replier = repliers_.extract(number);
  if (replier.empty()) return;
  for (const std::uint64_t request : replier.mapped().having) {
    const Open open = open_.at(request);
    (void)daemon_.node().requests().reply(io::now(), open.from, open.id, ReplyCode::kFailed, {});
    open_.erase(request);
  }
  daemon_.node().requests().unsubscribe(replier.mapped().channel);
}

void RequestApi::deliver() {
  for (bool more = true; more;) {
    more = false;
    for (auto& [number, replier] : repliers_) {
      const bool free = !replier.reading && replier.having.size() < replier.jobs;
      if (free && deliver_one(number, replier)) more = true;
    }
  }
}

bool RequestApi::deliver_one(std::uint64_t number, Replier& replier) {
  for (auto it = ready_.lower_bound({replier.channel, Id()});
       it != ready_.end() && it->first == replier.channel;) {
    const Id from = it->second;
    const auto request = daemon_.node().requests().take(from, replier.channel);
    if (!request) {
      it = ready_.erase(it);
      continue;
    }
    json line{{"v", 1}, {"request", next_}, {"from", sender_json(daemon_.node(), from)}};
    put_data(line, request->data);
    write(number, replier, from, line, request->id);
    return true;
  }
  return false;
}

void RequestApi::write(std::uint64_t number, Replier& replier, const Id& from, const json& line,
                       std::uint64_t id) {
  const std::uint64_t request = next_++;
  open_.emplace(request, Open{number, from, id});
  replier.having.insert(request);
  replier.reading = true;
  // If the replier is gone, the request fails when the daemon notices the end of its connection.
  (void)replier.responder.write_line(dump(line));
}

void RequestApi::reply(const json& body, const Responder& responder) {
  const auto found = open_.find(body.value("request", std::uint64_t{0}));
  const auto data = data_of(body);
  if (found == open_.end() || !data) {
    return responder.fail({Errc::kClosed, "no such request waits for a reply", ""});
  }
  const Open open = found->second;
  ReplyCode code = body.value("failed", false) ? ReplyCode::kFailed : ReplyCode::kAnswered;
  if (body.value("denied", false)) code = ReplyCode::kDenied;
  const auto sent = daemon_.node().requests().reply(io::now(), open.from, open.id, code, *data);
  const bool stays =
      !sent && (sent.error().code == Errc::kWouldBlock || sent.error().code == Errc::kTooLarge);
  if (!stays) {
    if (const auto it = repliers_.find(open.replier); it != repliers_.end()) {
      it->second.having.erase(found->first);
    }
    open_.erase(found);
    deliver();
  }
  if (!sent) return responder.fail(sent.error());
  responder.ok(R"({"v":1})");
}

}  // namespace ginnel::runtime
