// The Broker's byte streams. Moves data between the node's streams and their clients, within one
// window in each direction.
//
// Guarantees: a stream can be reached only through the client that owns it. A stream that its
// client has finished and closed stays until the fate of its data is known, which StreamRemoved
// then confirms. docs/design/ports.md explains which listener gets a connection to a port.
#pragma once
#include <functional>
#include <list>
#include <set>

#include "api/broker/port_binder.h"
#include "api/broker/protocol.h"
#include "base/per_peer_quota.h"
#include "node/core/events.h"
#include "node/messaging/selector.h"

namespace ginnel::node {
class Node;
}

namespace ginnel::broker {

class StreamBroker {
 public:
  using ClientId = std::uint64_t;
  using Notify = std::function<void(ClientId, Notification)>;

  // Writes of all clients that the node has yet to accept. A further one fails its stream.
  static constexpr std::size_t kBacklogBytesMax = std::size_t{256} << 20;

  // Only kOwner may publish lower ports.
  static constexpr std::uint16_t kFirstUnprivilegedPort = 1024;
  // A user id, except that root and the node's own user are both kOwner.
  using User = std::uint32_t;
  static constexpr User kOwner = 0;

  // `binder` is null for an embedded node.
  StreamBroker(node::Node& core, PortBinder* binder, Notify notify)
      : core_(core), binder_(binder), notify_(std::move(notify)) {}

  void connect(ClientId client, User user);
  void open(Instant now, ClientId client, const Call& call);
  void cancel_open(ClientId client, std::uint64_t call);
  // Returns false if the client has violated the protocol.
  bool execute(ClientId client, const StreamCommand& command);
  // Resets the client's streams, except that the node still sends those that it has in full.
  void disconnect(ClientId client);
  void handle(const node::Event& event);
  bool is_served(const std::string& channel) const { return listeners_.contains(channel); }
  // Returns why the client's listener on a port gets no connections.
  std::optional<Error> refusal(ClientId client, const std::string& channel) const;
  // Likewise for all clients. A refused listener stays so until retry_refused().
  std::vector<Error> refusals() const;
  void retry_refused();

 private:
  struct Key {
    ClientId client = 0;
    std::uint64_t number = 0;
    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Refusal {
    std::string channel;
    Error error;
  };
  struct Entry {
    Key key;
    node::StreamId id;
    PeerIdentity peer = {};  // as the client knows it; only for incoming streams
    // The other listeners of a shared port that have not been tried. While there are any, the
    // client gets no data until it has reported that its server accepts the connection.
    std::vector<Key> alternatives = {};
    std::string channel = {};  // set with `alternatives`
    std::list<StreamWrite> backlog = {};
    std::size_t backlog_offset = 0;  // into its first write
    std::size_t backlog_cost = 0;
    std::uint64_t credit = 0;
    std::uint64_t delivered = 0;
    std::uint64_t consumed = 0;
    bool is_finished = false;  // by the client
    bool is_closed = false;    // likewise
    bool is_end_delivered = false;
    bool is_done = false;  // removed once the current command or event has been handled
  };

  bool apply(ClientId client, const StreamListen& listen);
  bool apply(ClientId client, const StreamEarlyData& early);
  bool apply(ClientId client, const auto& command);
  bool apply(Entry& entry, const StreamWrite& write);
  bool apply(Entry& entry, const StreamConsumed& consumed);
  bool apply(Entry& entry, const StreamClose& close);
  std::optional<std::uint64_t> find_open(const Key& key) const;
  std::optional<Key> take_open(std::uint64_t core_call);
  void handle_opened(const node::StreamOpened& opened);
  void handle_incoming(const node::StreamIncoming& incoming);
  std::vector<Key> listeners_on(const std::string& channel) const;
  void assign(const node::StreamId& id, const std::string& channel, std::vector<Key> candidates);
  bool pass_on(Entry& entry, const StreamWrite& first_write);
  Result<void, Error> claim_port(ClientId client, const std::string& channel);
  void unsubscribe(const std::string& channel);
  Entry& add(const Key& key, const node::StreamId& id);
  Entry* find(const node::StreamId& id);
  bool consume(Entry& entry, std::uint64_t bytes_read);
  PeerIdentity identity_of(const Id& peer) const;
  void update_identity(Entry& entry);
  void deliver(Entry& entry);
  void write_backlog(Entry& entry);
  void transmit(Entry& entry);
  void remove(Entry& entry);

  node::Node& core_;
  PortBinder* const binder_;
  const Notify notify_;
  std::multimap<std::string, Key> listeners_;  // by channel
  node::Selector<Key> selector_;
  std::map<Key, Refusal> refusals_;  // they count as listeners in the quota
  std::map<ClientId, User> users_;
  PerPeerQuota<ClientId> listener_quota_{{.total = SIZE_MAX, .per_owner = kSubscriptionsMax}};
  std::map<std::uint64_t, Key> opening_;  // by the core's call; bounded by the core
  std::set<std::pair<Key, std::uint64_t>> opening_by_key_;  // a faulty client may repeat a key
  std::map<Key, Entry> entries_;                            // bounded by the core
  std::map<node::StreamId, Key> keys_;
  PerPeerQuota<ClientId> unconsumed_{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
  std::size_t backlog_cost_ = 0;
  // Distinct from the calls of clients, and from those of the core's other users.
  std::uint64_t next_id_ = std::uint64_t{1} << 56;
};

}  // namespace ginnel::broker
