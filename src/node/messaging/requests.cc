#include "node/messaging/requests.h"

#include <limits>

namespace ginnel::node {

using control::ReplyCode;

void Requests::ask(Instant now, std::uint64_t call, std::string_view peer, std::string_view channel,
                   ConstBytes data, Nanoseconds deadline) {
  messages_.begin(now,
                  {.call = call,
                   .peer_text = std::string(peer),
                   .peer = {},
                   .lane = {LaneKind::kRequests, std::string(channel)},
                   .deadline = now + deadline},
                  data);
}

void Requests::subscribe(std::string_view channel) {
  subscriptions_.add({LaneKind::kRequests, std::string(channel)});
}

void Requests::unsubscribe(std::string_view channel) {
  subscriptions_.remove({LaneKind::kRequests, std::string(channel)});
}

bool Requests::may_open(const Id& from) const {
  const auto first = open_.lower_bound({from, 0});
  const auto last = open_.upper_bound({from, std::numeric_limits<std::uint64_t>::max()});
  const auto count = static_cast<std::size_t>(std::distance(first, last));
  return open_.size() < kOpenRequestsMax && count < kOpenRequestsOfPeerMax;
}

std::optional<Arrived> Requests::take(const Id& from, std::string_view channel) {
  Session* session = find(from);
  if (!session || !session->messages.channels || !may_open(from)) return std::nullopt;
  auto out = session->messages.channels->take({LaneKind::kRequests, std::string(channel)});
  wake(*session);
  if (out) open_.emplace(Open{from, out->id}, std::string(channel));
  return out;
}

Result<void, Error> Requests::reply(Instant now, const Id& from, std::uint64_t request,
                                    ReplyCode code, ConstBytes data) {
  const auto open = open_.find({from, request});
  if (open == open_.end() || !find(from)) {
    return Fail(Error{Errc::kClosed, "nobody waits for this reply any more", ""});
  }
  if (data.size() >= control::kMessageBytesMax) {
    return Fail(Error{Errc::kTooLarge, "a reply holds less than 16 MiB", ""});
  }
  Waiting reply{from.text(), {LaneKind::kReplies, open->second}, {}, {}, request};
  reply.data.push_back(static_cast<std::byte>(code));
  reply.data.insert(reply.data.end(), data.begin(), data.end());
  if (!messages_.send_reply(now, std::move(reply))) {
    return Fail(Error{Errc::kWouldBlock, "too many messages wait", "reply again later"});
  }
  // Programs that could receive no more requests may be able to now.
  const bool was_full = !may_open(from);
  open_.erase(open);
  if (was_full) subscriptions_.announce_waiting(LaneKind::kRequests);
  return {};
}

void Requests::handle_replies(Session& session, const LaneKey& lane) {
  while (auto reply = session.messages.channels->take(lane)) settle(*session.id, *std::move(reply));
  wake(session);
}

void Requests::settle(const Id& from, Arrived reply) {
  const auto send = messages_.take_request(from, reply.id);
  if (!send) return;  // late, or from a node that was not asked
  const auto code =
      reply.data.empty() ? ReplyCode::kFailed : static_cast<ReplyCode>(reply.data.front());
  const std::string& who = send->peer_text;
  const auto fail = [&](Errc error, std::string text) {
    raise(RequestSettled{send->call, from, who, Fail(Error{error, std::move(text), ""})});
  };
  switch (code) {
    case ReplyCode::kAnswered:
      reply.data.erase(reply.data.begin());
      return raise(RequestSettled{send->call, from, who, std::move(reply.data)});
    case ReplyCode::kDenied: return fail(Errc::kDenied, who + " refused the request");
    default: return fail(Errc::kReplyFailed, "the program that replies on " + who + " failed");
  }
}

void Requests::forget(const Id& peer) {
  const bool was_full = open_.size() >= kOpenRequestsMax;
  std::erase_if(open_, [&](const auto& entry) { return entry.first.from == peer; });
  if (was_full && open_.size() < kOpenRequestsMax)
    subscriptions_.announce_waiting(LaneKind::kRequests);
  messages_.drop_replies_to(peer);
}

}  // namespace ginnel::node
