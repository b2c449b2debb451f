// Sends and receives application messages, and reports those that could not be delivered.
//
//   messages.send(now, "bob", "jobs", bytes);  // name -> Id -> session -> channel
//   messages.subscribe("jobs");                // then take() after each MessageReady
//
// Implemented in messages.cc (send and receive), pending.cc (queueing and acknowledged sends) and
// undelivered.cc (failure reporting).
#pragma once
#include <set>

#include "node/messaging/acked_sends.h"
#include "node/messaging/message_ids.h"
#include "node/messaging/pending_queue.h"
#include "node/messaging/subscriber_backlog.h"
#include "node/messaging/subscriptions.h"
#include "proto/wire/acknowledgement.h"

namespace ginnel::node {

// Limit on unacknowledged sends waiting for name resolution.
inline constexpr std::size_t kUnresolvedMax = 1024;
// A datagram of this size fits into one packet on every path.
inline constexpr std::size_t kDatagramBytesMax = 1024;

// Receives the outcome of each attempt to send a request.
class RequestObserver {
 public:
  // `was_rejected` is true if the destination confirmed that no handler processed the request.
  virtual void handle_outcome(RequestCompleted outcome, bool was_rejected) = 0;

 protected:
  ~RequestObserver() = default;
};

class Messages : Component {
 public:
  // `budget` is the node-wide memory budget.
  Messages(const NodeContext& node, MessageIds& ids, Subscriptions& subscriptions,
           Loopback& loopback, MemoryBudget& budget)
      : Component(node),
        names_(node.services.names),
        opener_(node.services.opener),
        acl_(node.services.acl),
        ids_(ids),
        subscriptions_(subscriptions),
        budget_(budget),
        loopback_(loopback) {}
  void set_request_observer(RequestObserver& observer) { request_observer_ = &observer; }

  // --- Application interface

  // Unconfirmed messages are reported as Undelivered if the peer restarts, leaves or is
  // unresponsive for Config::retain. Errors: kWouldBlock, kTooLarge, kUsage (channel name),
  // kUnknownPeer (ambiguous), kDenied (ACL).
  Result<void, Error> send(Instant now, std::string_view peer, std::string_view channel,
                           ConstBytes data);
  // Wraps a valid, nonempty batch. BatchSettled is emitted once nothing refers to it any longer.
  // The caller must limit the size of its unsettled batches.
  BatchPtr make_batch(std::uint64_t call, std::shared_ptr<const ByteVector> bytes);
  // Like send(), but waits for window space, and reports all failures as Undelivered.
  void send_batch(Instant now, std::string_view peer, const KcpStreamKey& kcp_stream,
                  BatchPtr batch);
  // Calls send_batch() for each listener that has not been cut off; see SubscriberBacklog.
  void publish(Instant now, const KcpStreamKey& kcp_stream, const BatchPtr& batch);
  // Reports these batches as Undelivered wherever they are still waiting for window space.
  void cancel_batches(const std::set<std::uint64_t>& calls, const Error& reason);
  // See Subscriptions::listeners().
  std::vector<Id> listeners(const KcpStreamKey& kcp_stream) const;
  // Emits one AckCompleted per peer, tagged with `call`.
  void send_acked(Instant now, std::uint64_t call, const std::vector<std::string>& peers,
                  std::string_view channel, ConstBytes data, Nanoseconds timeout);
  // Errors: kTooLarge, kUsage (channel name), kUnknownPeer, kUnreachable (queue full or no path).
  Result<void, Error> send_datagram(Instant now, std::string_view peer, std::string_view channel,
                                    ConstBytes data);
  // MessageReady is emitted only for subscribed channels.
  void subscribe(std::string_view channel);
  void unsubscribe(std::string_view channel);
  void unsubscribe(const KcpStreamKey& kcp_stream);
  void subscribe_all();
  void unsubscribe_all() { subscriptions_.remove_all(); }
  // Dequeues the next message. Call acknowledge() once the application has consumed it.
  std::optional<ReceivedMessage> take(const Id& from, std::string_view channel);
  void acknowledge(const Id& from, std::uint64_t message_id);
  std::optional<ReceivedMessage> take(const Id& from, const KcpStreamKey& kcp_stream);
  // Dequeues messages as a batch, until it has at least `limit` bytes.
  ByteVector take_batch(const Id& from, std::string_view channel, std::size_t limit);
  // Drops all unread messages on shutdown. Returns how many of them requested no acknowledgment.
  std::size_t discard_unread();
  // The negative counterpart of acknowledge().
  void reject(const Id& from, std::uint64_t message_id, wire::MessageNack::Code code);
  // Returns the bytes queued or unacknowledged, including control messages. Used to linger on
  // shutdown.
  std::size_t outstanding() const;

  // --- Acknowledged sends and requests

  void start_send(Instant now, AckedSend send, ConstBytes data);
  // Cancels `call` without emitting an event.
  void cancel(std::uint64_t call);
  // Handle the receiver's application-level ACK and NACK.
  void handle_ack(const Id& from, std::uint64_t message_id);
  void handle_nack(const Id& from, const wire::MessageNack& message);
  // Removes and returns the request that a reply from `from` completes, or nullopt if none was sent
  // to that peer.
  std::optional<AckedSend> take_request(const Id& from, std::uint64_t id);

  // --- Replies

  // Returns false if too many replies to this peer are queued. `reply.peer_text` must be the peer's
  // Id.
  bool send_reply(Instant now, PendingMessage reply);
  void drop_replies_to(const Id& peer);

  // --- Node events

  // Retries pending messages after a name resolves or buffer space is freed.
  void resume(Instant now);
  // Completes deferred work. Call it before transmitting.
  void pump(Instant now);
  // Frees a KCP stream by dropping the oldest channel that has no subscriber. Returns false if
  // there is none.
  bool evict_unsubscribed(Instant now, Session& session);
  // Fails acknowledged sends to the previous Master.
  void handle_master_change();
  bool has_pending() const { return !pending_.empty(); }
  void handle_arrived(Session& session, const KcpStreamKey& kcp_stream);
  void handle_datagram(const Session& session, ConstBytes body);
  // Drops the KCP stream's messages and returns true if the ACL denies it.
  bool drop_if_denied(Session& session, const KcpStreamKey& kcp_stream);
  void handle_writable(Session& session, const KcpStreamKey& kcp_stream);
  // Sends the messages that were queued until the peer's epoch was confirmed.
  void flush_early(Session& session);
  // Emits ChannelWritable for channels that are no longer blocked.
  void notify_writable();
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

  // --- Peer restarts and timeouts

  // Fails the acknowledged sends and requests handed to a peer incarnation that has ended.
  void fail_unanswered(const Session& session, const Error& reason);
  // Report the session's unconfirmed messages as undelivered.
  void fail_in_flight(Session& session, const Error& reason);
  void fail_early(Session& session, const Error& reason);
  // Like the above, but requeues acknowledged sends and requests until their own deadlines.
  void handle_peer_timeout(Session& session, const Error& reason);

 private:
  // If `batch` is set, it replaces `message_id` and `data`.
  Result<void, Channels::SendError> send_to(Session& session, const KcpStreamKey& kcp_stream,
                                            std::uint64_t message_id, ConstBytes data,
                                            const BatchPtr& batch = {});
  Result<void, Channels::SendError> queue_early(Session& session, EarlyMessage message);
  void open_early_channels(Session& session);
  Result<void, Channels::SendError> send_to_self(const KcpStreamKey& kcp_stream,
                                                 std::uint64_t message_id, ConstBytes data,
                                                 const BatchPtr& batch = {});
  std::optional<std::uint64_t> peek(const Id& from, const KcpStreamKey& kcp_stream) const;
  void handle_no_listener(const Id& from, const KcpStreamKey& kcp_stream);

  std::string canonical_peer(std::string_view peer_text) const;
  bool has_pending_for(std::string_view peer_text, const KcpStreamKey& kcp_stream) const;
  Error queue_full_error(std::string_view peer_text, std::size_t bytes) const;
  bool can_queue_reply(const PendingMessage& reply) const;
  void enqueue(std::uint64_t sequence, PendingMessage message);
  Result<void, Error> queue_unresolved(Instant now, std::string_view peer, std::string_view channel,
                                       ConstBytes data);
  bool try_dispatch(Instant now, std::uint64_t sequence, const PendingMessage& message);
  PendingQueue::Outcome dispatch(Instant now, std::uint64_t sequence,
                                 const PendingMessage& message);
  void mark_blocked(const Id& peer, const KcpStreamKey& kcp_stream);

  AckedSend* find_send_to(const Id& peer, std::uint64_t message_id);
  void cancel_delivery(std::uint64_t message_id);
  void complete(std::uint64_t message_id, std::optional<Error> error, bool was_rejected = false);
  void emit_completion(const AckedSend& send, std::optional<Error> error,
                       bool was_rejected = false);
  Error timeout_error(const AckedSend& send) const;
  void expire_pending(Instant now);
  void check_subscribers(Instant now);
  void cut_off(const Id& peer, const KcpStreamKey& kcp_stream, SubscriberBacklog& backlog);
  void report_cut_off(const Id& peer, const std::string& channel, const OutgoingBatch& batch,
                      bool may_arrive);
  void handle_denied(const Id& from, std::uint64_t kcp_stream);

  void emit_undelivered(Undelivered message);
  // Reports each message of `batch`, with the other fields taken from `report`.
  void emit_undelivered(Undelivered report, const OutgoingBatch& batch);
  void fail_pending(std::uint64_t sequence, const PendingMessage& message, const Error& reason);
  void fail_pending_batches(const Session& session, const Error& reason);
  void report_undelivered(const Session& session, AbandonedMessage abandoned, const Error& reason);
  void report_undelivered(const Session& session, const EarlyMessage& message, const Error& reason);

  Service<NameResolver> names_;
  Service<SessionOpener> opener_;
  Service<ChannelAcl> acl_;
  MessageIds& ids_;
  Subscriptions& subscriptions_;
  MemoryBudget& budget_;
  Loopback& loopback_;
  RequestObserver* request_observer_ = nullptr;
  // The calls of settled batches. Shared because sessions, which hold batches, outlive this object.
  std::shared_ptr<std::vector<std::uint64_t>> settled_ =
      std::make_shared<std::vector<std::uint64_t>>();
  AckedSends acked_;      // includes requests
  PendingQueue pending_;  // the sequence of an acknowledged send is its message ID
  std::set<std::pair<Id, std::string>> blocked_;  // channels awaiting a ChannelWritable event
  std::map<std::pair<Id, KcpStreamKey>, SubscriberBacklog> backlogs_;
  std::optional<Instant> backlog_check_at_;
  bool should_resume_ = false;
};

Error to_error(Channels::SendError error);
Error denied_error(const std::string& peer, const std::string& channel);
Error not_served_error(const std::string& peer, const std::string& channel);

}  // namespace ginnel::node
