#include "daemon/api/message_api.h"

#include "base/peer_spec.h"
#include "base/timers.h"
#include "daemon/daemon.h"
#include "daemon/wait_reason.h"
#include "io/clock.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {
namespace {

constexpr Nanoseconds kDefaultAckTimeout = 10s;

// Rejects this node itself: the library allows it, but on the command line it means that the user
// is on the wrong host. The Master alias is exempt, since the same command may run on every node.
Result<Id, Error> resolve_destination(const node::Node& node, const std::string& peer) {
  return peer == kMasterAlias ? node.resolve(peer) : resolve_remote_peer(node, peer);
}

}  // namespace

MessageApi::MessageApi(Daemon& daemon)
    : daemon_(daemon), retry_alarm_(daemon.loop().add_alarm([this] {
        retry();
        daemon_.pump();
      })) {}

MessageApi::~MessageApi() { daemon_.loop().remove(retry_alarm_); }

bool MessageApi::handle_request(const local_api::Request& request, const json& body,
                                const Responder& responder) {
  if (request.method != "POST" || request.target != "/v1/msg") return false;
  auto data = get_data(body);
  Message message{strings_at(body, "peers"), string_at(body, "channel", "default"), {}};
  if (!data || message.peers.empty()) {
    responder.fail(local_api::malformed_request_error());
    return true;
  }
  message.data = *std::move(data);
  if (body.value("ack", false)) {
    send_acked(body, message, responder);
  } else if (body.value("wait", true)) {
    send(body, std::move(message), responder);
  } else {
    send_now(body, message, responder);
  }
  return true;
}

void MessageApi::handle(const node::Event& event) {
  if (const auto* result = std::get_if<node::AckCompleted>(&event)) {
    handle_ack_result(*result);
  } else if (const auto* waiting = std::get_if<node::AwaitingListener>(&event)) {
    const auto it = acked_.find(waiting->call);
    if (it != acked_.end()) it->second.responder.note(no_listener_text(*waiting));
  } else if (std::holds_alternative<node::ChannelWritable>(event) ||
             std::holds_alternative<node::PeerChanged>(event)) {
    retry();
  }
}

void MessageApi::send_acked(const json& body, const Message& message, const Responder& responder) {
  std::vector<std::string> peers;
  json failed = json::array();
  for (const std::string& peer : message.peers) {
    const auto id = resolve_destination(daemon_.node(), peer);
    if (id || !daemon_.node().resolve(peer)) {  // an unknown peer may still appear
      peers.push_back(peer);
    } else {
      failed.push_back(local_api::failed_json(peer, id.error()));
    }
  }
  if (peers.empty()) return responder.ok(dump({{"v", 1}, {"failed", std::move(failed)}}));
  const std::uint64_t call = daemon_.next_call_id();
  acked_.emplace(call, AckedCall{responder, peers.size(), std::move(failed)});
  daemon_.on_disconnect(responder, [this, call] {
    if (acked_.erase(call) != 0) daemon_.node().cancel(call);
  });
  const Nanoseconds timeout = seconds_at(body, "timeout", kDefaultAckTimeout);
  for (const std::string& peer : peers) {
    const auto reason = wait_reason(daemon_.node(), io::now(), peer);
    if (reason) responder.note(waiting_text(*reason, timeout));
  }
  daemon_.node().messages().send_acked(io::now(), call, peers, message.channel, message.data,
                                       timeout);
}

void MessageApi::handle_ack_result(const node::AckCompleted& result) {
  const auto it = acked_.find(result.call);
  if (it == acked_.end()) return;
  AckedCall& call = it->second;
  if (result.error) call.failed.push_back(local_api::failed_json(result.peer_text, *result.error));
  if (--call.outstanding > 0) return;
  call.responder.ok(dump({{"v", 1}, {"failed", std::move(call.failed)}}));
  acked_.erase(it);
}

// The caller must retry if the send window is full. A message to a peer that never resolves
// produces an `undelivered` event.
void MessageApi::send_now(const json& body, const Message& message, const Responder& responder) {
  const bool datagram = body.value("datagram", false);
  node::Node& node = daemon_.node();
  json failed = json::array();
  for (const std::string& peer : message.peers) {
    const auto sent =
        datagram ? node.messages().send_datagram(io::now(), peer, message.channel, message.data)
                 : node.messages().send(io::now(), peer, message.channel, message.data);
    if (!sent) failed.push_back(local_api::failed_json(peer, sent.error()));
  }
  responder.ok(dump({{"v", 1}, {"failed", std::move(failed)}}));
}

void MessageApi::send(const json& body, Message message, const Responder& responder) {
  const Instant now = io::now();
  const Nanoseconds resolve_timeout = daemon_.config().network.resolve_timeout;
  const Nanoseconds timeout =
      std::min(resolve_timeout, seconds_at(body, "timeout", resolve_timeout));
  BlockedSend waiting{responder, std::move(message), now + timeout, now + kWaitNoticeDelay};
  if (try_all(waiting)) return;
  if (const auto full = check_queue_limit(waiting.message)) return responder.fail(*full);
  notify_unresolved(waiting);
  waiting_.push_back(std::move(waiting));
  daemon_.on_disconnect(responder, [this] { retry(); });
  schedule_retry();
}

// The per-peer quota keeps one stalled peer from blocking messages to the others.
std::optional<Error> MessageApi::check_queue_limit(const Message& message) const {
  std::size_t total_bytes = message.data.size();
  std::size_t peer_bytes = total_bytes;
  for (const BlockedSend& other : waiting_) {
    total_bytes += other.message.data.size();
    if (other.message.peers == message.peers) peer_bytes += other.message.data.size();
  }
  const bool over_peer_quota = peer_bytes > node::kPendingBytesPerPeerMax;
  if (!over_peer_quota && total_bytes <= node::kPendingBytesMax) return std::nullopt;
  return Error{
      Errc::kWouldBlock,
      "too many messages queued" + (over_peer_quota ? " for " + message.peers.front() : ""),
      "retry after some have been delivered"};
}

// Tries every remaining peer. Returns false, leaving the client blocked, if a send window is full
// or a peer may still resolve.
bool MessageApi::try_all(BlockedSend& waiting) {
  std::erase_if(waiting.message.peers, [&](const std::string& peer) {
    const auto error = try_peer(waiting, peer);
    if (error && error->code == Errc::kWouldBlock) return false;
    if (error) waiting.failed.push_back(local_api::failed_json(peer, *error));
    return true;
  });
  if (!waiting.message.peers.empty()) return false;
  waiting.responder.ok(dump({{"v", 1}, {"failed", std::move(waiting.failed)}}));
  return true;
}

// Returns kWouldBlock to retry later. Resolves the peer here because the node would queue the
// message and the caller would never see the failure.
std::optional<Error> MessageApi::try_peer(const BlockedSend& waiting, const std::string& peer) {
  const bool may_appear = !daemon_.node().resolve(peer) && io::now() < waiting.resolve_deadline &&
                          !daemon_.node().is_unresolvable(peer);
  if (may_appear) return Error{Errc::kWouldBlock, "", ""};
  const auto id = resolve_destination(daemon_.node(), peer);
  if (!id) return id.error();
  const Message& message = waiting.message;
  const auto sent = daemon_.node().messages().send(io::now(), peer, message.channel, message.data);
  return sent ? std::nullopt : std::optional(sent.error());
}

void MessageApi::notify_unresolved(const BlockedSend& waiting) const {
  for (const std::string& peer : waiting.message.peers) {
    if (daemon_.node().resolve(peer)) continue;
    const auto reason = wait_reason(daemon_.node(), io::now(), peer);
    if (reason) waiting.responder.note(waiting_text(*reason, waiting.resolve_deadline - io::now()));
  }
}

// Tells the client, once, that a peer's send window is still full. Either the peer is unresponsive
// or no application there is reading.
void MessageApi::notify_blocked(BlockedSend& waiting) const {
  if (!waiting.notify_at || io::now() < *waiting.notify_at) return;
  waiting.notify_at.reset();
  for (const std::string& peer : waiting.message.peers) {
    if (!daemon_.node().resolve(peer)) continue;  // already reported
    const auto reason = wait_reason(daemon_.node(), io::now(), peer);
    waiting.responder.note(reason.value_or(peer + " has not consumed earlier messages") +
                           "; waiting for buffer space");
  }
}

void MessageApi::retry() {
  for (std::size_t left = waiting_.size(); left > 0; --left) {
    BlockedSend waiting = std::move(waiting_.front());
    waiting_.pop_front();
    if (waiting.responder.cancelled() || try_all(waiting)) continue;
    notify_blocked(waiting);
    waiting_.push_back(std::move(waiting));
  }
  schedule_retry();
}

void MessageApi::schedule_retry() {
  std::optional<Instant> next;
  const Instant now = io::now();
  for (const BlockedSend& waiting : waiting_) {
    // Past the deadline only the send window matters, and the node signals when it opens.
    if (waiting.resolve_deadline > now) next = earlier(next, waiting.resolve_deadline);
    next = earlier(next, waiting.notify_at);
  }
  daemon_.loop().set(retry_alarm_, next);
}

}  // namespace ginnel::daemon
