#include "node/messaging/requests.h"

#include <limits>

namespace ginnel::node {

using wire::ReplyCode;

void Requests::send(Instant now, std::uint64_t call, std::string_view peer,
                    std::string_view channel, ConstBytes data, Nanoseconds timeout,
                    WhenUnserved unserved) {
  router_.send(now,
               {.call = call,
                .peer_text = std::string(peer),
                .peer = {},
                .kcp_stream = {KcpStreamKind::kRequests, std::string(channel)},
                .deadline = now + timeout},
               data, unserved);
}

void Requests::subscribe(std::string_view channel) {
  subscriptions_.add({KcpStreamKind::kRequests, std::string(channel)});
}

void Requests::unsubscribe(std::string_view channel) {
  messages_.unsubscribe({KcpStreamKind::kRequests, std::string(channel)});
}

bool Requests::has_capacity(const Id& from) const {
  const auto first = open_.lower_bound({from, 0});
  const auto last = open_.upper_bound({from, std::numeric_limits<std::uint64_t>::max()});
  const auto count = static_cast<std::size_t>(std::distance(first, last));
  return open_.size() < kOpenRequestsMax && count < kOpenRequestsPerPeerMax;
}

std::optional<ReceivedMessage> Requests::take(const Id& from, std::string_view channel) {
  if (!has_capacity(from)) return std::nullopt;
  while (auto request = messages_.take(from, {KcpStreamKind::kRequests, std::string(channel)})) {
    // A request that repeats an open ID is dropped, since it would not count against the limits.
    if (open_.emplace(RequestKey{from, request->id}, std::string(channel)).second) return request;
  }
  return std::nullopt;
}

Result<void, Error> Requests::reply(Instant now, const Id& from, std::uint64_t request,
                                    ReplyCode code, ConstBytes data) {
  const auto open = open_.find({from, request});
  if (open == open_.end() || (from != self_.id && !find(from))) {
    return Fail(Error{Errc::kClosed, "the requester is no longer waiting for this reply", ""});
  }
  if (data.size() >= wire::kMessageBytesMax) {
    return Fail(Error{Errc::kTooLarge, "reply must be smaller than 16 MiB", ""});
  }
  PendingMessage reply{from.text(), {KcpStreamKind::kReplies, open->second}, {}, {}, request};
  reply.data.push_back(static_cast<std::byte>(code));
  reply.data.insert(reply.data.end(), data.begin(), data.end());
  if (!send_reply(now, from, std::move(reply))) {
    return Fail(Error{Errc::kWouldBlock, "too many messages queued", "retry later"});
  }
  close({from, request});
  return {};
}

void Requests::reply(Instant now, const Id& from, BatchPtr batch) {
  ConstBytes bytes = *batch->bytes;
  const wire::MessageView message = *wire::pop_message(bytes);
  const auto open = open_.find({from, message.id});
  if (open == open_.end()) return;
  if (from == self_.id) {
    complete(from, {message.id, to_vector(message.data)});
  } else {
    (void)messages_.send_reply(
        now, {from.text(), {KcpStreamKind::kReplies, open->second}, {}, {}, 0, std::move(batch)});
  }
  close({from, message.id});
}

bool Requests::send_reply(Instant now, const Id& to, PendingMessage message) {
  if (to != self_.id) return messages_.send_reply(now, std::move(message));
  complete(to, {message.reply_to, std::move(message.data)});
  return true;
}

// Freeing a slot may unblock queued requests.
void Requests::close(const RequestKey& request) {
  const bool was_full = !has_capacity(request.from);
  open_.erase(request);
  if (was_full) subscriptions_.notify_queued(KcpStreamKind::kRequests);
}

void Requests::handle_replies(Session& session, const KcpStreamKey& kcp_stream) {
  while (auto reply = session.messages.channels->take(kcp_stream))
    complete(*session.id, *std::move(reply));
  wake(session);
}

void Requests::complete(const Id& from, ReceivedMessage reply) {
  const auto send = messages_.take_request(from, reply.id);
  if (!send) return;  // late or unsolicited
  const auto code =
      reply.data.empty() ? ReplyCode::kFailed : static_cast<ReplyCode>(reply.data.front());
  const std::string& name = send->peer_text;
  const auto fail = [&](Errc error, std::string text) {
    router_.handle_outcome({send->call, from, name, Fail(Error{error, std::move(text), ""})},
                           false);
  };
  switch (code) {
    case ReplyCode::kOk:
      reply.data.erase(reply.data.begin());
      return router_.handle_outcome({send->call, from, name, std::move(reply.data)}, false);
    case ReplyCode::kNotServed:
      return router_.handle_outcome(
          {send->call, from, name, Fail(not_served_error(name, send->kcp_stream.channel))}, true);
    case ReplyCode::kDenied: return fail(Errc::kDenied, name + " denied the request");
    default: return fail(Errc::kReplyFailed, "the request handler on " + name + " failed");
  }
}

void Requests::drop_peer(const Id& peer) {
  const bool was_full = open_.size() >= kOpenRequestsMax;
  std::erase_if(open_, [&](const auto& entry) { return entry.first.from == peer; });
  if (was_full && open_.size() < kOpenRequestsMax)
    subscriptions_.notify_queued(KcpStreamKind::kRequests);
  messages_.drop_replies_to(peer);
}

}  // namespace ginnel::node
