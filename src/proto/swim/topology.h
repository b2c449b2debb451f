// Restricts which members are contacted and which addresses are accepted, for networks that are not
// fully connected. Without a Topology, as in memberlist, all members are reachable and any name may
// use any address.
//
// The methods must have no side effects, and their results must be stable during a call into Swim.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "base/address.h"
#include "base/instant.h"

namespace ginnel::swim {

// A member's place in a network whose hubs already track the members. Such a member learns of the
// others through Swim::set_member(), does not probe, and sends each broadcast once. See
// swim_star.cc.
struct Star {
  bool is_hub = false;
  bool forwards = false;          // other members depend on it for broadcasts
  std::vector<std::string> hubs;  // the reachable ones, by name
};

class Topology {
 public:
  virtual ~Topology() = default;

  // Whether the member may be selected for probes, indirect probes, gossip or push/pull.
  virtual bool is_reachable(std::string_view name) const = 0;
  // Whether the member may use this address. Messages that violate this are dropped.
  virtual bool admits(std::string_view name, const Endpoint& at) const = 0;
  // Whether the member is known to be running. Replaces failure detection in a Star.
  virtual bool is_online(std::string_view) const { return true; }
  // When stream data to or from an authenticated member last advanced. The timeouts of its streams
  // start again from then, within a limit. Those of anyone else are absolute, as in memberlist.
  virtual Instant last_progress(const Endpoint&) const { return {}; }
};

}  // namespace ginnel::swim
