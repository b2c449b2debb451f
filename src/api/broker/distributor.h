// Passes each incoming message to all matching subscriptions of the Broker's clients. A request, or
// a message to `@any`, goes to one consumer. Keeps the parcel until they have settled it, and then
// tells the node.
//
// Guarantees: the sender gets at most one final response for a parcel, however many subscriptions
// have it. An ordinary message is confirmed once one program has handled it, and a durable message
// once all of its recipients have. A subscription that falls behind is told how much it has missed.
//
// The fastest consumer sets the rate. While none has window space for a flow, its parcels stay in
// their KCP stream. Observers get copies, which affect neither the rate nor the outcome.
//
// consumer_credit.cc implements what only concerns durable messages.
#pragma once
#include <functional>

#include "api/broker/job_ledger.h"
#include "api/broker/protocol.h"
#include "node/channels/kcp_send_stream.h"
#include "node/core/events.h"
#include "node/messaging/job_credit.h"
#include "node/messaging/message_receiver.h"
#include "node/messaging/pattern_map.h"
#include "node/messaging/selector.h"

namespace ginnel::node {
class Node;
}

namespace ginnel::broker {

using ClientId = std::uint64_t;

std::string peer_name(const node::Node& core, Instant now, const Id& id);

class Distributor {
 public:
  // Must not call the Distributor.
  using Notify = std::function<void(ClientId, Notification)>;
  Distributor(node::Node& core, Notify notify) : core_(core), notify_(std::move(notify)) {}

  // These return false if the client has violated the protocol.
  bool subscribe(Instant now, ClientId client, const Subscribe& command);
  bool settle(Instant now, ClientId client, const Settle& command);
  bool report_failure(ClientId client, const HandlerFailed& command);
  void unsubscribe(Instant now, ClientId client, std::uint64_t subscription);
  void begin(Instant now, ClientId client, std::uint64_t delivery);
  void handle_alive(Instant now, ClientId client);
  // Ends the delivery of a request. The caller must send the reply.
  std::optional<node::IncomingParcel> take_request(Instant now, ClientId client,
                                                   std::uint64_t delivery,
                                                   const wire::Reply& reply);
  // Tells the senders that the outcome of the client's deliveries is unknown.
  void disconnect(Instant now, ClientId client);
  void handle(Instant now, const node::Event& event);
  // Whether a further attempt of the durable message would join a delivery or get its result.
  bool has_job(const node::Flow& flow, std::uint64_t label) const;

 private:
  struct Subscriber {
    ClientId client = 0;
    std::uint64_t id = 0;
    node::KcpStreamKey pattern;
    bool is_observer = false;
    std::uint64_t serial = 0;  // unique among all clients
    std::size_t open_deliveries = 0;
    std::uint64_t missed = 0;  // not yet reported
    std::uint32_t concurrency = 1;
    Nanoseconds max_running_time = {};
    std::size_t open_jobs = 0;     // durable messages, running or waiting
    std::size_t overdue_jobs = 0;  // those of them that have exceeded max_running_time
    std::optional<Nanoseconds> running_time = {};  // a moving average
  };
  struct Subscribers {
    std::vector<Subscriber*> consumers, observers;
  };
  // A parcel that was taken from the node. Its OpenDeliveries, one per subscription, share it.
  struct OpenParcel {
    node::IncomingParcel parcel;
    node::Flow window = parcel.flow;     // observers and datagrams have their own
    std::vector<ClientId> pending = {};  // once per delivery
    Settle result = {.outcome = Settle::Outcome::kDeclined};
    bool needs_ack = true;
    bool is_denied = false;
    bool is_canceled = false;
    bool is_incomplete = false;  // some subscription has not handled it
    bool has_started = false;    // as far as we know
    bool is_recalled = false;
    bool is_counted = false;  // its outbox has counted this delivery for an earlier attempt
  };
  struct OpenDelivery {
    std::shared_ptr<OpenParcel> open;
    std::uint64_t subscription = 0;
    bool is_to_observer = false;
    Nanoseconds max_running_time = {};  // zero once its timer has started
    bool is_overdue = false;
    bool is_job() const { return !is_to_observer && open->parcel.durable; }
  };
  struct Client {
    std::map<std::uint64_t, Subscriber> subscribers;
    std::map<std::uint64_t, OpenDelivery> deliveries;
    PerPeerQuota<node::Flow> consumed{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
    PerPeerQuota<node::Flow> observed{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
    std::set<std::uint64_t> with_missed;
    std::uint32_t unanswered_probes = 0;  // the reporting intervals since a Probe was sent

    PerPeerQuota<node::Flow>& windows(bool is_observer) {
      return is_observer ? observed : consumed;
    }
  };
  struct OpenRequest {
    Id from;
    std::uint64_t id = 0;
    ClientId client = 0;
    std::uint64_t delivery = 0;
    friend auto operator<=>(const OpenRequest&, const OpenRequest&) = default;
  };
  struct FlowState {
    std::size_t open_parcels = 0;
    std::size_t unordered_parcels = 0;  // durable messages to `@any`
    bool is_blocked = false;            // more parcels may be waiting
    // Set when the last consumer leaves with parcels open. The flow then pauses until
    // they are settled, so that the next subscriber gets the unhandled ones first.
    bool is_draining = false;
  };
  // The durable messages of one producer and channel.
  struct JobFlow {
    std::map<std::pair<std::uint64_t, std::uint64_t>, ClientId> jobs;  // by parcel and delivery
    std::map<std::uint64_t, std::shared_ptr<OpenParcel>> by_label;     // the latest of those
    node::JobCredit granted;
    Instant last_used;
    bool is_to_any = false;     // the latest of them
    bool is_grant_due = false;  // even if the credit is unchanged
  };

  Subscribers subscribers_of(const node::KcpStreamKey& key) const;
  bool has_capacity(const Subscriber& subscriber, const node::Flow& flow, std::size_t window) const;
  Subscriber* choose_responder(Instant now, const std::vector<Subscriber*>& responders,
                               const node::Flow& flow);
  void count_outcome(Instant now, const Subscriber& responder, const node::IncomingParcel& parcel,
                     Settle::Outcome outcome);
  void resume(Instant now, const node::Flow& flow);
  void distribute(Instant now, node::IncomingParcel parcel, const Subscribers& subscribers);
  void deliver(Instant now, OpenParcel next, const std::vector<Subscriber*>& subscribers);
  void deliver_datagram(Instant now, const node::DatagramReceived& datagram);
  void retract_denied(const node::AccessReduced& change);
  void cancel_requests(const node::RequestCanceled& canceled);
  void send_ack(Instant now, const OpenParcel& open);

  bool is_stuck(const Subscriber& subscriber) const;
  void keep_usable(Instant now, const node::Flow& flow, std::vector<Subscriber*>& consumers) const;
  bool narrow_for_job(Instant now, const node::IncomingParcel& job,
                      std::vector<Subscriber*>& consumers) const;
  OpenParcel* find_job(const node::Flow& flow, std::uint64_t label) const;
  bool adopt_job(Instant now, const node::IncomingParcel& attempt);
  JobFlow& note_attempt(Instant now, const node::IncomingParcel& attempt);
  void open_job(Instant now, Subscriber& consumer, const std::shared_ptr<OpenParcel>& open,
                std::uint64_t delivery);
  void close_job(Instant now, ClientId client, const OpenDelivery& delivery, const Settle& command);
  void forget_job(Instant now, ClientId client, std::uint64_t delivery,
                  const node::IncomingParcel& job);
  void abandon_job(Instant now, ClientId client, std::uint64_t delivery,
                   wire::MessageNack::Code code);
  void time_out_job(Instant now, ClientId client, std::uint64_t delivery);
  void recall(const node::JobRecalled& request);
  void grant_soon(Instant now);
  node::JobCredit credit_of(Instant now, const node::Flow& flow, const JobFlow& state,
                            std::size_t producers) const;
  void grant_credit(Instant now);
  void report_jobs(Instant now);
  void handle_job_alarm(Instant now);
  void set_job_alarm();

  node::Node& core_;
  const Notify notify_;
  std::map<ClientId, Client> clients_;
  node::PatternMap<std::vector<Subscriber*>> subscribers_;
  std::map<node::Flow, FlowState> flows_;    // those with open parcels
  node::Selector<std::uint64_t> selector_;   // by Subscriber::serial
  std::set<OpenRequest> requests_;           // the deliveries that can still be canceled
  std::map<node::Flow, JobFlow> job_flows_;  // those that have jobs or wait for a free slot
  JobLedger ledger_;
  DeadlineQueue<std::pair<ClientId, std::uint64_t>> job_deadlines_;  // by delivery
  std::optional<Instant> grant_at_, report_at_;
  Instant granted_at_;
  std::uint64_t last_delivery_ = 0;
  std::uint64_t last_serial_ = 0;
};

}  // namespace ginnel::broker
