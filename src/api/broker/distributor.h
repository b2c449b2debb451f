// Passes a node's incoming messages to all local subscribers of their channel, and each request to
// one of them.
//
// While no subscriber has capacity, data stays in its KCP stream, which closes that channel's
// receive window. The fastest subscriber sets the rate. Senders are served round-robin.
#pragma once
#include <map>
#include <set>

#include "api/broker/protocol.h"
#include "node/node.h"

namespace ginnel::broker {

std::string peer_name(const node::Node& core, Instant now, const Id& id);

// Its methods must not call the Distributor.
class Subscriber {
 public:
  virtual bool has_capacity(const Topic& topic) const = 0;
  // May drop the batch only if there is no capacity.
  virtual void deliver(const Deliver& delivery) = 0;
  virtual std::size_t open_requests() const { return 0; }

 protected:
  ~Subscriber() = default;
};

class Distributor {
 public:
  explicit Distributor(node::Node& core) : core_(core) {}

  // An empty channel name subscribes to the messages of all channels.
  void add(const Topic& topic, Subscriber& subscriber);
  void remove(const Topic& topic, Subscriber& subscriber);
  void handle(Instant now, const node::Event& event);
  // Call when a subscriber has gained capacity.
  void resume(Instant now, const Topic& topic);
  void resume_all(Instant now);

 private:
  static constexpr std::size_t kBatchBytes = std::size_t{64} << 10;

  struct Senders {
    std::set<Id> ready;
    Id last_served;
  };
  std::vector<Subscriber*> subscribers_of(const Topic& topic) const;
  void handle_ready(Instant now, const Topic& topic, const Id& from);
  ByteVector take(const Topic& topic, const Id& from);
  void deliver_request(const Deliver& delivery);

  node::Node& core_;
  std::map<Topic, std::vector<Subscriber*>> subscribers_;
  std::map<Topic, Senders> waiting_;
  std::size_t rotation_ = 0;
};

}  // namespace ginnel::broker
