// Routes the overlay and the accepted ranges into the TUN device. Uses two dedicated tables, so the
// host's own routes are never modified. Policy rules select, in order:
//
//   1. the table of the overlay and the subnets, for packets without the underlay fwmark
//   2. with an exit node: the main table, for packets from a host address (such as replies)
//   3. with an exit node: the table of default routes, for packets without the fwmark
//
// Ranges that stay local are `throw` routes in these tables.
#pragma once
#include "daemon/host_network/host_layout.h"
#include "io/linux/netlink.h"

namespace ginnel::daemon {

class HostRoutes {
 public:
  struct Options {
    bool has_ipv6 = true;
    bool kill_switch = false;
    bool has_addresses = true;  // the device has been activated
  };

  // Owns the routing tables `table` and `table` + 1.
  explicit HostRoutes(std::uint32_t table) : table_(table) {}
  bool owns(std::uint32_t table) const { return table == table_ || table == table_ + 1; }

  // Sets the desired state, for apply() to install.
  void plan(const TunnelScope& scope, const HostLayout& host, Options options);
  // Plans unreachable routes to the internet. They need neither a device nor the host's addresses,
  // and so work before the network is up.
  enum class Block : std::uint8_t {
    kNothing,
    kNewIpv4,  // the host's new IPv4 connections
    kAll,      // also IPv6 and forwarding; only the known IPv4 addresses can reply
  };
  void plan_block(const HostLayout& host, Block block);
  // Asks the kernel which of the two tables has an unreachable route.
  std::optional<std::uint32_t> blocking_table() const;
  // Asks the kernel for the unreachable routes of all nodes.
  static std::vector<io::Route> blocking_routes();
  // Asks the kernel whether internet traffic enters the tunnel or is rejected.
  bool has_default_route() const;
  // Removes the routes and rules of any other tables that lead into `device`. A node whose state
  // directory was deleted has left those.
  void remove_others(io::InterfaceIndex device) const;
  bool is_empty() const { return routes_.empty(); }
  // Makes the kernel match the plan. Errors: as io::Netlink.
  Result<void, Error> apply();
  // Describes something that another program had removed before the latest apply(), if anything.
  const std::string& drift() const { return drift_; }

 private:
  struct Entry {
    std::uint32_t table;
    Prefix target;
    io::RouteType type;
    io::InterfaceIndex lan{};  // set, with `source`, if a unicast route bypasses the TUN device
    Address source{}, gateway{};
    friend auto operator<=>(const Entry&, const Entry&) = default;
  };

  io::Route to_route(const Entry& entry) const;
  std::set<io::RoutingRule> desired_rules(std::uint32_t first_priority) const;
  Result<std::vector<io::Route>, Error> apply_routes(io::Netlink& netlink);
  Result<void, Error> apply_rules(io::Netlink& netlink);

  std::uint32_t table_;
  io::InterfaceIndex device_;
  std::set<Entry> routes_, applied_routes_;
  std::set<io::RoutingRule> applied_rules_;
  std::set<Address> host_addresses_;
  std::string drift_;
  bool overrides_full_tunnel_ = false;
  Block block_ = Block::kNothing;
  bool is_clean_ = false;  // nothing is installed
};

}  // namespace ginnel::daemon
