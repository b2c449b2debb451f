// Executes the commands of library clients on a node, and routes its events back to them. An
// embedded node has one client, and the daemon has one per attached program.
//
// Clients are separate processes that may be slow, faulty or killed. The Broker therefore never
// waits for one, and bounds what it holds for them. A client can name only its own calls,
// deliveries and streams. When it disconnects, the senders of its open deliveries are told, and the
// messages that it has sent stay queued.
//
// Sans-I/O; runs on the node's thread.
#pragma once
#include <functional>

#include "api/broker/distributor.h"
#include "api/broker/stream_broker.h"
#include "api/broker/watch_broker.h"
#include "proto/swim/queries.h"

namespace ginnel::broker {

// A new node denies all traffic until it has received them.
bool has_access_rules(const node::Node& core);

class Broker {
 public:
  using ClientId = broker::ClientId;
  // Must not call the Broker.
  using Sink = std::function<void(Notification)>;

  // The parcels of all clients. Beyond this, those of disconnected clients are dropped, oldest
  // first, and then new ones fail with kLimit.
  static constexpr std::size_t kUnsettledBytesMax = std::size_t{256} << 20;

  // `binder` is null for an embedded node, and otherwise outlives the Broker.
  explicit Broker(node::Node& core, PortBinder* binder = nullptr);
  Broker(const Broker&) = delete;
  Broker& operator=(const Broker&) = delete;

  ClientId connect(Sink sink, StreamBroker::User user = StreamBroker::kOwner);
  // Aborts the client's deliveries and lets its locks expire. Its messages are still sent.
  void disconnect(Instant now, ClientId id);
  // Returns false if the client has violated the protocol.
  bool execute(Instant now, ClientId id, const Command& command);
  void handle(Instant now, const node::Event& event);
  const StreamBroker& streams() const { return streams_; }
  void retry_refused_listeners() { streams_.retry_refused(); }
  node::LookupWaiter& lookups() { return lookups_; }

 private:
  struct Session {
    ClientId id = 0;
    Sink sink;
    std::map<std::uint64_t, std::uint64_t> locks;  // the core's call, by the client's
    std::map<std::uint64_t, std::uint64_t> calls;  // likewise, from admit()
    std::set<std::uint64_t> online_waits;          // the client's calls
  };
  struct Origin {
    ClientId client = 0;
    std::uint64_t call = 0;
    std::size_t cost = 0;  // counted in unsettled_bytes_
  };
  struct Batch {
    Origin origin;
    std::string peer_text;
  };

  bool apply(Instant now, Session& session, const Send& send);
  bool apply(Instant now, Session& session, const Call& call);
  bool apply(Instant now, Session& session, const Subscribe& subscribe);
  bool apply(Instant now, Session& session, const Unsubscribe& unsubscribe);
  bool apply(Instant now, Session& session, const Begin& begin);
  bool apply(Instant now, Session& session, const Alive& alive);
  bool apply(Instant now, Session& session, const Settle& settle);
  bool apply(Instant now, Session& session, const HandlerFailed& failed);
  bool apply(Instant now, Session& session, const Cancel& cancel);
  bool apply(Instant now, Session& session, const StreamCommand& command);
  bool apply(Instant now, Session& session, const Watch& watch);
  bool apply(Instant now, Session& session, const Respond& response);
  void await_online(Session& session, const Call& call);
  void end_online_waits();
  bool start_query(Instant now, Session& session, const Call& call);
  bool start_status(Instant now, Session& session, const Call& call);
  void send_datagram(Instant now, ClientId client, const Call& call);
  void serve_endpoints(Instant now, const Id& peer);
  void serve_job_searches(Instant now, const Id& peer);
  void send_own_reply(Instant now, const node::IncomingParcel& request, Payload reply);
  bool admit(Session& session, const Call& call);
  bool start_kv_call(Instant now, Session& session, const Call& call);
  void start_call(Instant now, Session& session, const Call& call);
  Completed check_visible(Instant now, const Call& call) const;
  Completed list_listeners(Instant now, const Call& call) const;
  bool reserve(std::size_t cost, std::size_t limit);
  void settle(std::uint64_t call);
  void name_offline_reason(Error& error) const;
  void complete(Completed result);
  void notify(ClientId id, Notification notification);

  node::Node& core_;
  Distributor distributor_;
  StreamBroker streams_;
  node::LookupWaiter lookups_;
  WatchBroker watches_{core_, lookups_, std::bind_front(&Broker::notify, this)};
  swim::QueryCollector queries_;
  std::set<std::uint64_t> own_replies_;  // the calls of those that are unsettled
  std::map<ClientId, Session> sessions_;
  std::map<std::uint64_t, Origin> calls_;  // by the core's call
  std::map<std::uint64_t, Batch> batches_;
  std::set<std::uint64_t> orphaned_batches_;  // of disconnected clients
  std::size_t unsettled_bytes_ = 0;
  // The core's other users count their calls from 1.
  std::uint64_t next_id_ = std::uint64_t{1} << 52;
};

}  // namespace ginnel::broker
