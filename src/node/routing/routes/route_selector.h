// Routes through other nodes: subnets, exit nodes and WireGuard clients. An advertised route is
// used only if a rule accepts it from that router. Emits RoutesChanged on changes.
// A gateway also keeps the routes that the policy assigns to its clients (ClientRoutes).
// Only the routers whose record or directory entry has changed are evaluated again.
#pragma once
#include "node/paths/endpoints/local_endpoints.h"
#include "node/routing/routes/client_routes.h"
#include "node/routing/routes/router_monitor.h"
#include "node/routing/wg_clients/wg_client_manager.h"
#include "node/trust/record_service.h"

namespace ginnel::node {

class RouteSelector : Component {
 public:
  RouteSelector(const NodeContext& node, const TrustStore& trust,
                const LocalEndpoints& local_endpoints, WgClientManager& wg_clients,
                RecordService& records, const HealthReports& health)
      : Component(node),
        names_(node.services.names),
        admission_(node.services.admission),
        registered_(node.services.registered),
        directory_service_(node.services.directory),
        trust_(trust),
        local_endpoints_(local_endpoints),
        wg_clients_(wg_clients),
        records_(records),
        monitor_(node, health) {}

  // --- Application API
  void set_policy(Instant now, RoutePolicy policy);
  const RoutePolicy& policy() const { return policy_; }
  // Of the routers in the directory. A large network omits those that no rule selects.
  const RouteTable::Entries& entries() const { return table_.entries(); }
  const RouteTable::Entries& public_entries() const { return table_.public_entries(); }
  // The routers that entries() omits, optionally only those of one range.
  std::vector<Id> unknown_routers(const std::optional<Prefix>& range) const;
  // Accepted subnets whose router is not in the directory, as after a restart without a hub.
  std::set<Prefix> pending_subnets() const { return table_.pending_subnets(); }
  // Like RoutePolicy::find_conflict(), but also covers the overlay, WireGuard clients and
  // advertised routes.
  std::optional<LocalRange> find_conflict(const Prefix& range) const;
  // Returns nullopt if the gateway has too many clients online to report on this one.
  std::optional<bool> is_reported_online(const WgClientList::Client& client) const;
  // Matches the node's Id, its ACL tags, or a name that it holds.
  bool selects(const AcceptRule& rule, const Id& node) const;

  // --- Longest-prefix lookup. Certified addresses and local WireGuard clients take precedence.
  const std::map<Prefix, Routers>& ranges() const { return table_.ranges(); }
  bool has_route(const Address& destination) const { return table_.find(destination) != nullptr; }
  // In these, `client` is the other end of the packet. Unless it is a WireGuard client of this
  // node, it has no effect. See ClientRoutes::find() for the result.
  const RouteTable::Route* find_route(const Address& remote, const Address& client = {}) const;
  std::optional<Id> next_hop(Instant now, const Address& destination, const Address& client = {});
  // Only a router that is in use is replaced when it fails. Call this for traffic that depends on
  // one, but does not pass next_hop().
  void record_use(Instant now, const Id& router) { monitor_.record_use(now, router); }
  bool is_allowed_source(const Id& node, const Address& source, const Address& client) const;
  // Returns null unless this node is the client's gateway, and the policy assigns it routes.
  const ClientRoutes* routes_of(const Address& client) const;
  // The union of ClientRoutes::scope().
  std::vector<Prefix> client_scope() const;

  // --- The routes of other nodes, as far as the records show them: they do not include a node's
  // ginnel.toml or its LANs. These visit every router.
  std::vector<Prefix> advertised_by(const Id& node) const;
  // Returns nullopt if the node is not in the directory, and has advertised nothing.
  std::optional<PeerRecord> describe_router(const Id& id) const;
  // The nodes that advertise a subnet with this address.
  std::vector<Id> advertisers_of(const Address& address) const;
  // For this node, ignores `assigned` and returns the table in use.
  RouteTable predict_routes(const Id& node, const std::vector<AcceptRule>& assigned) const;
  ClientRoutes predict_client_routes(const Id& gateway, std::vector<AcceptRule> assigned) const;

  // --- Node events
  // Call when certificates or WireGuard clients change.
  void schedule_reconcile(Instant now);
  void handle_network_policy(Instant now, const acl::NetworkPolicy& policy);
  void handle_allowlist_changed(Instant now);
  void handle_records(Instant now, const RecordChanges& changes);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    const auto next = earlier(next_reconcile_, next_health_check_);
    const auto client_end = wg_clients_.next_end();
    return client_end ? earlier(next, clock_.deadline_for(*client_end)) : next;
  }

 private:
  void load_advertisement(const Id& id);
  void load_all_advertisements(Instant now);
  void watch_routers(Instant now);
  std::vector<const AcceptRule*> all_rules() const;
  void mark_all_stale();
  void mark_changed_peers_stale();
  void mark_name_holders_stale();
  void reconcile(Instant now);
  void advertise(Instant now);
  RoutePolicy effective_policy() const;
  void update_local_state();
  void update_clients(Instant now);
  void group_clients();
  ClientRoutes::Settings client_settings(const Id& gateway, std::vector<AcceptRule> assigned) const;
  void update_router(const Id& id);
  bool selects(const AcceptRule& rule, const PeerRecord& router) const;
  std::vector<RouteEntry> evaluate_routes(const RoutePolicy& policy,
                                          const PeerRecord& router) const;
  void predict_entries(const RoutePolicy& policy, const Id& owner, RouteTable& table) const;
  std::vector<Prefix> expected_subnets(const Id& id, const records::RecordPtr& record) const;
  void publish_changes(Instant now);
  void check_routers(Instant now);
  std::vector<Prefix> replace_failed_routers(Instant now, RouteTable& table);

  Service<NameResolver> names_;
  Service<AdmissionPolicy> admission_;
  Service<const RegisteredPeers> registered_;
  Service<DirectoryService> directory_service_;
  const TrustStore& trust_;
  const LocalEndpoints& local_endpoints_;
  WgClientManager& wg_clients_;
  RecordService& records_;
  std::map<Id, records::RecordPtr> advertisements_;  // of members
  std::set<Id> stale_;                 // the routers that the next reconciliation evaluates
  std::map<std::string, Id> holders_;  // of the names in the rules, as last evaluated
  std::optional<records::Tenure> advertised_tenure_;
  RouterMonitor monitor_;
  RoutePolicy policy_;
  RoutePolicy applied_;  // the effective policy, as last evaluated
  RouteTable table_;
  acl::NetworkPolicy assignments_;  // only the routes and groups
  // The clients as last grouped. Unset after a change of `assignments_`.
  std::optional<std::vector<acl::Principal>> grouped_clients_;
  std::vector<ClientRoutes> client_routes_;      // one for all clients with the same rules
  std::map<Address, std::size_t> client_index_;  // into `client_routes_`
  std::optional<Instant> next_reconcile_, next_health_check_;
  Instant reconcile_bucket_;
};

}  // namespace ginnel::node
