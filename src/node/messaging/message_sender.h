// Sends messages, requests and replies. The unit is a *parcel*: a batch of messages, or one *call*,
// which is an acknowledged message or a request. docs/design/messaging.md has the invariants and a
// worked example of each hard case.
//
// Guarantees:
// 1. A parcel stays here until the receiving application has handled it. Any other end produces a
//    report, unless the caller has canceled it. Replies use the same queues, but are not confirmed:
//    the requester reports a missing one.
// 2. A parcel is sent again only if no handler can have had it, so receivers need no deduplication.
//    If a handler may have had it, its outcome is reported as unknown.
// 3. The parcels to one peer on one channel (a Flow) enter their KCP stream in order.
//
// Implemented in message_sender.cc (routing and transmission), outcomes.cc (acknowledgments,
// failures and timeouts), publishing.cc, and for durable messages jobs.cc and job_search.cc.
#pragma once
#include "base/timers.h"
#include "node/messaging/message_ids.h"
#include "node/messaging/parcel_table.h"

namespace ginnel::node {

// A datagram of this size fits into one packet on every path.
inline constexpr std::size_t kDatagramBytesMax = 1024;
// A peer may send requests and never read the replies. Further replies to it are dropped.
inline constexpr std::size_t kQueuedRepliesMax = 16'384;

class MessageSender : Component {
 public:
  MessageSender(const NodeContext& node, MessageIds& ids, Subscriptions& subscriptions,
                MessageReceiver& receiver, const SuspendedChannels& suspended, MemoryBudget& budget)
      : Component(node),
        names_(node.services.names),
        opener_(node.services.opener),
        acl_(node.services.acl),
        ids_(ids),
        subscriptions_(subscriptions),
        receiver_(receiver),
        suspended_(suspended),
        budget_(budget) {}

  // --- Applications

  // A call ends with one AckCompleted or RequestCompleted, by its deadline. Anything else ends with
  // BatchSettled, unless `call` is 0, after an Undelivered for all messages that were not
  // confirmed. The caller validates the channel and payload, and limits its unfinished parcels.
  void submit(Instant now, Outgoing outgoing);
  // Ends the parcels of `call` with `reason`, or without an event if there is none.
  void cancel(std::uint64_t call, const std::optional<Error>& reason = {});

  // Shorthands for submit() that copy `data`, for the daemon's own calls and the simulator. send()
  // fails with kWouldBlock while earlier messages wait for space in the KCP stream.
  Result<void, Error> send(Instant now, std::string_view peer, std::string_view channel,
                           ConstBytes data);
  void send_acked(Instant now, std::uint64_t call, std::string_view peer, std::string_view channel,
                  ConstBytes data, Nanoseconds timeout);
  void request(Instant now, std::uint64_t call, std::string_view peer, std::string_view channel,
               ConstBytes data, Nanoseconds timeout, WhenUnserved unserved = WhenUnserved::kFail);
  void reply(Instant now, const IncomingParcel& request, const wire::Reply& reply);

  // Errors: kTooLarge, kUsage (channel name), kUnknownPeer, kUnreachable (queue full or no path).
  Result<void, Error> send_datagram(Instant now, std::string_view peer, std::string_view channel,
                                    ConstBytes data);
  // Returns the bytes that are queued or not acknowledged by their destination nodes, including
  // acknowledgments and other control messages.
  std::size_t outstanding() const;
  // Ignores background traffic.
  bool has_parcels_for(const Id& peer) const;
  // Considers only the calls of applications.
  bool has_calls_to(const Id& peer);

  // --- Node events

  void handle_ack(Instant now, const Id& from, std::uint64_t id);
  void handle_nack(Instant now, const Id& from, const wire::MessageNack& nack);
  void handle_failed(const Id& from, const wire::MessageFailed& failed);
  void handle_reply(Instant now, const Id& from, std::uint64_t id, ConstBytes body);
  void handle_credit(Instant now, const Id& from, const wire::Credit& credit);
  void handle_go_away(Instant now, Session& session, std::uint64_t last_id);
  void handle_master_change();

  // The peer's HELLO has confirmed the epoch of the session's KCP streams.
  void handle_epoch_confirmed(Instant now, const Id& peer);
  enum class PeerLoss : std::uint8_t { kRestarted, kTimedOut, kSessionClosed };
  // Resets the KCP streams and fails the parcels that the peer may have received.
  void handle_peer_loss(Session& session, PeerLoss loss, const Error& reason);

  // Ends the applications' calls to a peer whose process has died. Other parcels keep waiting for
  // its restart.
  void handle_peer_gone(const Session& session, const Error& reason);

  // Retries the waiting parcels, after a name resolves or buffer space is freed.
  void resume(Instant now);
  void resume(Instant now, const Id& peer);
  // Completes deferred work. Call it before transmitting.
  void pump(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return earlier(timers_.next(), earlier(check_at_, recall_at_));
  }

 private:
  using Parcel = OutgoingParcel;
  using Kind = Outgoing::Kind;
  using State = Parcel::State;
  // What a report tells the application: that sending again is safe, or that it may duplicate.
  enum class Fate : std::uint8_t { kNotHandled, kUnknown };
  static constexpr Nanoseconds kCheckInterval = 1s;
  // The progress of a subscriber that has unconfirmed batches or durable messages.
  struct SubscriberProgress {
    Instant last_progress;
    std::uint64_t oldest = 0;
    std::size_t unacknowledged_bytes = 0;
    std::uint64_t cut_off_until = 0;  // the subscriber is skipped while this parcel exists
  };
  // What this node, as a producer, knows about one consumer's channel.
  struct DurableFlow {
    SubscriberProgress progress;
    std::optional<JobCredit> credit = {};
    std::optional<Instant> forget_at = {};
    std::vector<std::uint64_t> unaccepted = {};  // parcels that still owe a DurableAccepted
  };
  using Consumers = std::vector<ChannelDirectory::Listener>;
  // Jobs with the same key can go to the same consumers.
  struct JobQueueKey {
    explicit JobQueueKey(const Parcel& job);
    std::vector<Id> failed_by;  // sorted
    std::string target, channel;
    friend auto operator<=>(const JobQueueKey&, const JobQueueKey&) = default;
  };
  // One round of requests to all consumers.
  struct JobSearch {
    std::vector<std::uint64_t> jobs;
    std::size_t open_requests = 0;
    bool has_answer = false;
    std::vector<Id> silent = {};
  };

  void start(Instant now, Outgoing outgoing, std::shared_ptr<void> settlement);
  void route_detached(Instant now);
  void route(Instant now, Parcel& parcel);
  bool try_route(Instant now, Parcel& parcel);
  bool try_route_to_any(Instant now, Parcel& parcel);
  void queue_reply(Instant now, Parcel& parcel);
  void enqueue(Instant now, Parcel& parcel, const Id& peer);
  Result<void, Channels::SendError> transmit(Instant now, Parcel& parcel);
  void send_to_self(Instant now, Parcel& parcel);
  Channels* channels_for(Session& session, const Parcel& parcel);
  void check_later(Instant now) { check_at_ = check_at_.value_or(now + kCheckInterval); }

  Parcel* find_sent(const Id& peer, std::uint64_t id);
  void count_answer(Instant now, const Parcel& parcel);
  void fail_listener(Instant now, Parcel& parcel, const Error& reason);
  std::string destination_name(const Parcel& parcel) const;
  void handle_rejection(Instant now, Parcel& parcel, const Error& reason);
  void handle_stopping(Instant now, Parcel& parcel);
  void back_off(Instant now, Parcel& parcel);
  void reroute(Parcel& parcel);
  void withdraw(const Parcel& parcel);
  void handle_timer(Instant now, Parcel& parcel);
  void time_out(Instant now, Parcel& parcel);
  void update_progress(Instant now, const Parcel& oldest, SubscriberProgress& progress);
  Error timeout_error(const Parcel& parcel) const;
  void fail(Parcel& parcel, const Error& reason);
  void fail(Parcel& parcel, const Error& reason, Fate fate);
  void report(const Outgoing& batch, const Error& reason, Fate fate);
  void erase(Parcel& parcel);

  JobCredit unused_credit(const Flow& flow);
  void handle_credit_change(Instant now, const Flow& flow);
  void pause_consumer(Instant now, const Parcel& parcel);
  void prefer_healthy(Instant now, const Parcel& job, Consumers& consumers) const;
  bool apply_credit(Instant now, Parcel& job, Consumers& consumers);
  bool has_older_waiting_job(const Parcel& job) const;
  void wait_for_credit(Instant now, Parcel& job);
  void stop_waiting(const Parcel& job);
  void dispatch_jobs(Instant now);
  void track_durable(Instant now, Parcel& parcel);
  std::size_t idle_capacity(Instant now, const Parcel& job);
  void recall_jobs(Instant now);
  bool recall(Instant now, Parcel& job);
  void handle_report(Instant now, Parcel& parcel);
  bool check_durable_flow(Instant now, const Flow& flow, DurableFlow& state);

  void start_searches(Instant now);
  void start_search(Instant now, std::vector<std::uint64_t> jobs);
  void handle_search_result(Parcel& request, const Result<ConstBytes, Error>& reply);
  void finish_search(Instant now, const JobSearch& search);

  bool try_publish(Instant now, Parcel& parcel);
  bool check_subscriber(Instant now, const Flow& flow, SubscriberProgress& progress);
  std::uint64_t cut_off(const std::vector<Parcel*>& backlog);

  Service<NameResolver> names_;
  Service<SessionOpener> opener_;
  Service<ChannelAcl> acl_;
  MessageIds& ids_;
  Subscriptions& subscriptions_;
  MessageReceiver& receiver_;
  const SuspendedChannels& suspended_;
  MemoryBudget& budget_;
  // The calls of settled batches. Shared because sessions, which hold replies, outlive this object.
  std::shared_ptr<std::vector<std::uint64_t>> settled_ =
      std::make_shared<std::vector<std::uint64_t>>();
  ParcelTable table_;
  DeadlineQueue<std::uint64_t> timers_;  // by parcel
  std::set<std::uint64_t> to_reroute_;
  std::map<Flow, SubscriberProgress> subscribers_;
  std::map<Flow, DurableFlow> durable_flows_;
  std::map<JobQueueKey, ParcelTable::Ids> waiting_jobs_;  // for credit; none is empty
  // The jobs for the next search, by target and channel.
  std::map<std::pair<std::string, std::string>, std::vector<std::uint64_t>> unsearched_jobs_;
  std::map<std::uint64_t, JobSearch> searches_;
  std::vector<JobSearch> answered_searches_;
  std::optional<Instant> recall_at_;
  bool should_dispatch_ = false;
  std::optional<Instant> check_at_;
  bool should_resume_ = false;
};

Error no_listener_error(const std::string& peer, const KcpStreamKey& key);

}  // namespace ginnel::node
