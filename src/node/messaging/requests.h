// Request/reply on top of Messages. A request is sent like an acknowledged message, on a kRequests
// KCP stream; its reply carries the same ID on a kReplies stream. Late replies are ignored.
#pragma once
#include "node/messaging/request_router.h"

namespace ginnel::node {

// Limit on requests dispatched to applications but not yet answered. Further ones wait in their KCP
// stream.
inline constexpr std::size_t kOpenRequestsMax = 1024;
// Per-peer limit, also applied to queued replies, since a peer may send requests and never read the
// replies.
inline constexpr std::size_t kOpenRequestsPerPeerMax = kOpenRequestsMax / 4;

class Requests : Component {
 public:
  Requests(const NodeContext& node, Subscriptions& subscriptions, Messages& messages,
           RequestRouter& router)
      : Component(node), subscriptions_(subscriptions), messages_(messages), router_(router) {}

  // Emits one RequestCompleted, tagged with `call`, within `timeout`. At most one remote handler
  // receives the request. `peer` may be this node or kAnyAlias.
  void send(Instant now, std::uint64_t call, std::string_view peer, std::string_view channel,
            ConstBytes data, Nanoseconds timeout, WhenUnserved unserved = WhenUnserved::kFail);
  // RequestReady is emitted only for subscribed channels.
  void subscribe(std::string_view channel);
  void unsubscribe(std::string_view channel);
  // Dequeues the next request, which must be answered exactly once with reply().
  std::optional<ReceivedMessage> take(const Id& from, std::string_view channel);
  // Errors: kWouldBlock and kTooLarge (the request stays open), kClosed (the requester is gone).
  Result<void, Error> reply(Instant now, const Id& from, std::uint64_t request,
                            wire::ReplyCode code, ConstBytes data);
  // Sends a batch that holds one encoded reply. It is dropped if the requester is gone.
  void reply(Instant now, const Id& from, BatchPtr batch);

  // --- Node events

  void handle_replies(Session& session, const KcpStreamKey& kcp_stream);
  // Drops pending replies when the requester has restarted or is unreachable.
  void drop_peer(const Id& peer);

 private:
  struct RequestKey {
    Id from;
    std::uint64_t id = 0;
    friend auto operator<=>(const RequestKey&, const RequestKey&) = default;
  };
  bool has_capacity(const Id& from) const;
  bool send_reply(Instant now, const Id& to, PendingMessage message);
  void close(const RequestKey& request);
  void complete(const Id& from, ReceivedMessage reply);

  Subscriptions& subscriptions_;
  Messages& messages_;
  RequestRouter& router_;
  std::map<RequestKey, std::string> open_;  // maps to the channel name
};

}  // namespace ginnel::node
