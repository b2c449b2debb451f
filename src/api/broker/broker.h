// Executes the commands of library clients on a node, and routes its events back to them. An
// embedded node has one client, and the daemon has one per attached program.
//
// Sans-I/O; runs on the node's thread. It never waits for a client.
#pragma once
#include <functional>

#include "api/broker/distributor.h"

namespace ginnel::broker {

class Broker {
 public:
  using ClientId = std::uint64_t;
  // Must not call the Broker.
  using Sink = std::function<void(Notification)>;

  // Unsettled messages of all clients, including disconnected ones. Further ones fail with kLimit.
  static constexpr std::size_t kUnsettledBytesMax = std::size_t{256} << 20;

  explicit Broker(node::Node& core) : core_(core), distributor_(core) {}

  ClientId connect(Sink sink);
  // Fails the client's open requests and lets its locks expire. Its messages are still sent.
  void disconnect(Instant now, ClientId id);
  // Returns false if the client has violated the protocol.
  bool execute(Instant now, ClientId id, const Command& command);
  void handle(Instant now, const node::Event& event);

 private:
  struct Session final : Subscriber {
    bool has_capacity(const Topic& topic) const override;
    void deliver(const Deliver& delivery) override;
    std::size_t open_requests() const override { return requests.size(); }

    ClientId id = 0;
    Sink sink;
    std::set<Topic> topics;
    PerPeerQuota<Topic> unconsumed{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
    std::map<std::string, std::uint64_t> missed;      // by channel; not yet reported
    std::set<std::pair<Id, std::uint64_t>> requests;  // not yet answered
    std::map<std::uint64_t, std::uint64_t> locks;     // the core's call, by the client's
  };
  struct Origin {
    ClientId client = 0;
    std::uint64_t call = 0;
  };
  struct Batch {
    Origin origin;
    std::size_t cost = 0;
    std::string peer_text;
  };

  bool apply(Instant now, Session& session, const Send& send);
  bool apply(Instant now, Session& session, const Call& call);
  bool apply(Instant now, Session& session, const Subscribe& subscribe);
  bool apply(Instant now, Session& session, const Consumed& consumed);
  bool apply(Instant now, Session& session, const Acknowledge& acknowledge);
  bool apply(Instant now, Session& session, const Unlock& unlock);
  static void reject_batch(Session& session, const Send& send);
  std::uint64_t track(const Session& session, const Call& call);
  Completed list_listeners(const Call& call) const;
  void trim_orphaned_batches();
  void settle(std::uint64_t call);
  void complete(Completed result);
  void notify(ClientId id, Notification notification);

  node::Node& core_;
  Distributor distributor_;
  std::map<ClientId, Session> sessions_;
  std::map<std::uint64_t, Origin> calls_;  // by the core's call; bounded by the core
  std::map<std::uint64_t, Batch> batches_;
  std::size_t unsettled_bytes_ = 0;
  // The core's other users count their calls from 1.
  std::uint64_t next_id_ = std::uint64_t{1} << 52;
};

}  // namespace ginnel::broker
