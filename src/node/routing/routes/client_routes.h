// The routes that the policy assigns to a WireGuard client. A client can only send packets to its
// gateway, which therefore keeps this table on the client's behalf, apart from its own.
#pragma once
#include "node/routing/routes/route_table.h"

namespace ginnel::node {

class ClientRoutes {
 public:
  struct Settings {
    // `accept` has the client's rules, and `advertised` the gateway's ranges. `local` omits the
    // gateway's LANs, since the client is on none of them.
    RoutePolicy policy;
    std::vector<Prefix> via_gateway;  // the gateway's ranges that the rules accept from it
    friend bool operator==(const Settings&, const Settings&) = default;
  };

  // Returns true if they have changed, in which case the caller must set all entries again.
  bool configure(Settings settings);
  const Settings& settings() const { return settings_; }
  RouteTable& table() { return table_; }
  const RouteTable& table() const { return table_; }
  bool has_exit_rule() const {
    return std::ranges::any_of(settings_.policy.accept, &AcceptRule::is_for_exit);
  }

  // Chooses among the client's routes and those in the `gateway`'s own table. Returns null if the
  // packet is for the gateway's host. Returns a route without routers if the packet must be
  // dropped, because the assigned exit node is missing.
  const RouteTable::Route* find(const RouteTable& gateway, const Address& remote) const;
  // Contains every address for which find() can differ from the gateway's table.
  std::vector<Prefix> scope() const;
  // The least that the client must send into its tunnel to reach the present routers.
  std::vector<Prefix> needed_ranges() const;

 private:
  Settings settings_;
  RouteTable table_;
};

}  // namespace ginnel::node
