// Derives the network's names from the node, and serves them on kOverlayDnsPort while this node has
// WireGuard clients or guests (containers and VMs), is an exit node, or answers its host's queries.
// Event loop thread only.
#pragma once
#include "daemon/dns/dns_server.h"
#include "daemon/dns/split_monitor.h"
#include "daemon/overlay_dns/dns_relay.h"
#include "daemon/overlay_dns/saved_tags.h"
#include "node/routing/lookups.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class NetworkPlanner;

class OverlayDns {
 public:
  // `routes` is null while there is no TUN device. `resume` retries another server's queries.
  OverlayDns(runtime::Engine& engine, const std::unique_ptr<NetworkPlanner>& routes,
             node::LookupWaiter& lookups, std::function<void()> resume)
      : engine_(engine), routes_(routes), lookups_(lookups), resume_(std::move(resume)) {}

  // Call once the engine is open, and before update().
  void open();
  // Returns true if the event was for the DnsRelay.
  bool handle(const node::Event& event) { return relay_ && relay_->handle(event); }

  NameTable::Sources sources() const;
  // Built on demand, and valid until invalidate(). Needs no TUN device.
  const NameTable& names() const;
  // Call when WireGuard clients, the policy or the configuration change.
  void invalidate();
  // Call for PeerChanged. Returns the names that may now have another member(), or nullopt if
  // invalidate() is needed.
  std::optional<std::set<std::string>> update_peer(const Id& id);
  // Takes a name or the tag of a service. Returns nullopt if it is not published.
  std::optional<NameTable::Member> member(const std::string& name) const;
  // Call every few seconds, since no event reports a change of a member that is not in the
  // directory. Returns true if invalidate() is needed.
  bool check_offline_members();
  // Returns false while the hubs are asked for a member that `table` needs to answer for `name`.
  bool look_up(const NameTable& table, const std::string& name);

  // A ResolverFilter. This node or the WireGuard client needs a route to the resolver, and the
  // access rules must let `client` query it.
  bool may_forward(const Address& client, const Endpoint& resolver) const;
  // One error for each split domain that was queried recently, but has no usable resolver.
  std::vector<ResolverProblem> split_problems() const;
  // Call every few seconds. Checks nothing unless this node forwards queries.
  void check_resolvers(bool forwards_queries);
  // See DnsServerOptions::on_no_response.
  void handle_no_response(const std::string& name);
  // Set while the overlay hides the host's resolvers.
  std::optional<Error> resolver_error() const;
  // Set while resolvers have a route but do not respond.
  std::optional<ResolverProblem> silent_resolver() const;

  // Whether the host's DNS queries are redirected to this server. Takes effect with update().
  void set_serves_host(bool serves) { serves_host_ = serves; }
  bool serves_host() const { return serves_host_; }
  // Set while queries for split domains can escape that redirection.
  std::optional<Error> redirection_error() const;

  bool is_needed() const;
  // Call when clients or routes change. `addresses` are the TUN device's addresses.
  void update(const std::vector<Address>& addresses);
  // Null if there are no clients or the server failed to start (see failure()).
  const DnsServer* server() const { return servers_.empty() ? nullptr : servers_.front().get(); }
  std::span<const std::unique_ptr<DnsServer>> servers() const { return servers_; }
  const std::optional<Error>& failure() const { return failure_; }

 private:
  Result<std::unique_ptr<DnsServer>, Error> open_server(const Address& address);
  wire::DnsSettings::ByName<NameTable::Member> offline_members() const;
  bool may_reach(const std::string& name, const node::NameHolder& holder) const;
  void update_servers(const std::vector<Address>& addresses);
  bool may_recurse(const Address& client) const;
  bool is_exit_node() const;
  bool is_local_client(const Address& client) const;
  bool has_route_to(const Address& resolver) const;
  bool is_allowed(const Address& client, const Endpoint& resolver) const;
  bool is_wg_client(const Address& address) const;
  std::optional<Id> next_hop(const Address& client, const Address& resolver) const;
  std::optional<std::vector<Endpoint>> exit_resolvers(const Address& client) const;
  bool can_query_directly(const Address& client, const Endpoint& resolver,
                          dns::Transport transport) const;
  UpstreamQuery::Relay relay_for(const Address& client);

  runtime::Engine& engine_;
  const std::unique_ptr<NetworkPlanner>& routes_;
  node::LookupWaiter& lookups_;
  const std::function<void()> resume_;
  std::set<std::string> awaited_;  // the members that queries are waiting for
  std::string answered_;           // the one whose queries are being resumed
  mutable std::optional<NameTable> names_;
  std::map<Id, std::string> peer_names_;             // as of the last update
  std::map<std::string, std::set<Id>> tagged_;       // likewise, by the tag of each service
  std::optional<SplitMonitor> monitor_;              // needs the engine to be open
  std::optional<DnsRelay> relay_;                    // outlives the servers' queries
  std::vector<std::unique_ptr<DnsServer>> servers_;  // one per address
  std::optional<Error> failure_;
  bool serves_host_ = false;
  SavedTags saved_tags_{engine_};
  // As of the last check_offline_members().
  wire::DnsSettings::ByName<NameTable::Member> offline_members_;
  std::pair<std::uint64_t, std::size_t> records_and_pins_;
  bool has_lost_peer_ = false;                   // from the directory, since then
  std::map<std::string, Instant> missed_until_;  // by domain, after a query has failed
};

}  // namespace ginnel::daemon
