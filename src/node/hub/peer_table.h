// The nodes that are registered with a hub, and when their registrations time out.
#pragma once
#include <map>

#include "base/timers.h"
#include "node/core/heartbeat_timing.h"
#include "node/core/identity/peer_record.h"
#include "proto/wire/registration.h"

namespace ginnel::node {

inline constexpr std::size_t kRegisteredNodesMax = 65'536;

struct RegisteredNode {
  SharedBytes chain;
  SharedBytes network_info;
  Endpoint endpoint;  // source of its REGISTER
  std::uint32_t relay_index = 0;
  Instant last_seen;
  Nanoseconds heartbeat{};              // the interval that the node last announced
  std::vector<wire::LinkReport> links;  // latest link report
  Endpoint hub_endpoint{};              // where it claims to reach this hub
};

class PeerTable {
 public:
  // `heartbeat` is the interval that is expected of newly registered nodes.
  explicit PeerTable(Nanoseconds heartbeat) : heartbeat_(heartbeat) {}

  // Returns null if the table is full.
  const RegisteredNode* upsert(Instant now, const PeerRecord& record, const wire::Register& message,
                               const Endpoint& endpoint, std::uint32_t relay_index);
  void remove(const Id& id);
  void touch(Instant now, const Id& id);
  void set_heartbeat(const Id& id, Nanoseconds interval);
  // Returns a node whose registration has timed out, which the caller must remove.
  std::optional<Id> take_silent(Instant now);
  // Returns a lower bound on the next such timeout, or nullopt if the table is empty.
  std::optional<Instant> next_expiry() const { return expiry_queue_.next(); }

  const RegisteredNode* find(const Id& id) const;
  const std::map<Id, RegisteredNode>& entries() const { return entries_; }

 private:
  Nanoseconds heartbeat_;
  std::map<Id, RegisteredNode> entries_;
  DeadlineQueue<Id> expiry_queue_;  // lower bounds
};

}  // namespace ginnel::node
