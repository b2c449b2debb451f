// Hands incoming parcels (proto/wire/parcel.h) to the node's applications, and tells each sender
// what became of them.
//
//   receiver.subscribe("jobs");
//   while (auto parcel = receiver.take(now, from, "jobs"))  // after MessageReady
//     receiver.acknowledge(*parcel);                        // once it has been handled
//
// Guarantees: take() returns the parcels of a flow in order, and only while the access rules allow
// the flow. It never returns a call after its deadline. A parcel that cannot be delivered is
// rejected, unless its sender has stopped waiting for it.
//
// On a subscribed channel, a parcel stays in its KCP stream until it is taken. It is *held* here
// if it has no subscriber yet, was put back, or comes from this node.
//
// *Observers* get the messages that consumers get. Without a consumer, take() returns each parcel
// once for them, and it is then *set aside*: held for a consumer only.
#pragma once
#include <set>

#include "base/per_peer_quota.h"
#include "base/pop_front.h"
#include "base/timers.h"
#include "node/messaging/job_credit.h"
#include "node/messaging/subscriptions.h"
#include "node/messaging/suspended_channels.h"
#include "proto/wire/acknowledgement.h"
#include "proto/wire/parcel.h"

namespace ginnel::node {

// One direction of one channel with one peer. Order and flow control apply to each flow.
struct Flow {
  Id peer;
  KcpStreamKey key;
  friend auto operator<=>(const Flow&, const Flow&) = default;
};

struct IncomingParcel {
  Flow flow;
  std::uint64_t id = 0;
  bool is_transient = false;        // see wire::ParcelHeader
  std::optional<Instant> deadline;  // set for a call
  wire::Durable durable = {};
  Payload buffer;
  ConstBytes data;            // a suffix of `buffer`: a call's payload, or the unhandled messages
  std::uint32_t handled = 0;  // messages before `data`
  std::uint64_t arrival = 0;  // gives the order within a flow, also across restarts of the sender
  bool is_observed = false;
  std::string headers = {};  // of a call, as a header block

  bool is_call() const { return deadline.has_value(); }
  bool is_request() const { return flow.key.kind == KcpStreamKind::kRequests; }
  bool is_to_any() const { return is_call() && is_transient && !is_request(); }
  ConstBytes first_message() const { return is_call() ? data : wire::first_message(data); }
};

class MessageReceiver : Component {
 public:
  using Code = wire::MessageNack::Code;
  // Further parcels are returned to their senders with kNoSubscriber.
  static constexpr std::size_t kHeldBytesMax = std::size_t{96} << 20;
  static constexpr std::size_t kHeldBytesPerPeerMax = kHeldBytesMax / 3;

  MessageReceiver(const NodeContext& node, Subscriptions& subscriptions,
                  SuspendedChannels& suspended, MessagePool& pool)
      : Component(node),
        acl_(node.services.acl),
        subscriptions_(subscriptions),
        suspended_(suspended),
        pool_(pool) {}

  // --- Applications

  // MessageReady and RequestReady are emitted only for subscribed channels; see PatternMap.
  void subscribe(std::string_view pattern, KcpStreamKind kind = KcpStreamKind::kMessages);
  void unsubscribe(std::string_view pattern, KcpStreamKind kind = KcpStreamKind::kMessages);
  void add_observer(std::string_view pattern);
  void remove_observer(std::string_view pattern);
  // Each parcel must be acknowledged, rejected, put back or set aside. A reply acknowledges a
  // request.
  std::optional<IncomingParcel> take(Instant now, const Id& from, std::string_view channel,
                                     KcpStreamKind kind = KcpStreamKind::kMessages);
  bool is_allowed(const Flow& flow) { return !acl_->check_stream(flow.peer, self_.id, flow.key); }
  void acknowledge(const IncomingParcel& parcel);
  void reject(const IncomingParcel& parcel, Code code);
  // Queues the parcel, ahead of those that arrived later.
  void put_back(Instant now, IncomingParcel parcel);
  void set_aside(Instant now, IncomingParcel parcel);
  // `indexes` refer to the messages of `parcel.data`.
  void report_failure(const IncomingParcel& parcel, std::string reason,
                      std::vector<std::uint32_t> indexes);
  // Tells the sender that the handler is starting.
  void announce(const IncomingParcel& parcel);
  // These two do nothing if the sender would not understand them.
  void report_in_progress(const IncomingParcel& parcel);
  void grant(const Flow& flow, JobCredit credit);
  // Zero if it is unknown.
  Nanoseconds rtt(const Id& peer) const;
  // Emits ReceiverAlarm at `at`, which replaces any earlier alarm. The broker has no timer of its
  // own.
  void set_alarm(std::optional<Instant> at) { alarm_ = at; }
  // Returns all waiting and future parcels to their senders. The result is the number of messages
  // in the batches that were waiting.
  std::size_t stop(Instant now);

  // --- Node events

  void handle_arrived(Instant now, const Flow& flow);
  void handle_cancel(const Id& from, std::uint64_t id);
  void handle_recall(const Id& from, const wire::Recall& recall);
  void handle_datagram(const Session& session, ConstBytes body);
  void handle_session_ready(const Session& session);
  // Drops the held calls of a peer that no longer waits for them, and cancels its other requests.
  void handle_peer_gone(const Id& peer);
  // Rejects the held parcels of a peer that is no longer trusted.
  void handle_evicted(const Id& peer);
  // Checks the waiting parcels against the subscriptions and access rules in the next pump().
  void schedule_review() { needs_review_ = true; }
  void pump(Instant now);
  std::optional<Instant> next_timeout() const {
    return earlier(earlier(review_at_, alarm_), expiries_.next());
  }
  // Returns the next acknowledgment for a parcel that this node sent to itself.
  std::optional<ControlArrived> poll_local_ack() { return pop_front(local_acks_); }

 private:
  static constexpr Nanoseconds kReviewInterval = 1s;
  using HeldKey = std::pair<Id, std::uint64_t>;
  struct Held {
    IncomingParcel parcel;
    Instant expires_at;  // applies only while no subscriber can take it
  };
  using Queue = std::map<std::uint64_t, std::uint64_t>;  // IDs, by arrival
  struct HeldFlow {
    Queue all;  // not empty
    Queue unobserved;
  };

  std::optional<IncomingParcel> read(Instant now, const Flow& flow);
  std::optional<IncomingParcel> next(Instant now, const Flow& flow, Queue HeldFlow::* queue);
  bool has_taker(const IncomingParcel& parcel) const;
  bool reject_if_blocked(Instant now, const Flow& flow);
  void hold(Instant now, IncomingParcel parcel);
  std::optional<IncomingParcel> release(const HeldKey& key);
  void expire_if_unsubscribed(const HeldKey& key);
  void review(Instant now);
  void review_later(Instant now) { review_at_ = review_at_.value_or(now + kReviewInterval); }
  bool may_report(const Id& peer) const;
  void send_ack(const Id& to, const auto& ack);

  Service<ChannelAcl> acl_;
  Subscriptions& subscriptions_;
  SuspendedChannels& suspended_;
  MessagePool& pool_;
  std::map<HeldKey, Held> held_;
  DeadlineQueue<HeldKey> expiries_;
  std::map<Flow, HeldFlow> held_ids_;
  std::uint64_t arrivals_ = 0;
  PerPeerQuota<Id> held_bytes_{{.total = kHeldBytesMax, .per_owner = kHeldBytesPerPeerMax}};
  std::list<ControlArrived> local_acks_;
  std::optional<Instant> review_at_;
  std::optional<Instant> alarm_;
  Flow first_reviewed_;
  bool needs_review_ = false;
  bool is_stopping_ = false;
};

}  // namespace ginnel::node
