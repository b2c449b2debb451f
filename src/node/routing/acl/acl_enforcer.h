// Enforces ACLs on all application traffic, in both directions. The receiver's check provides the
// security; the sender's lets the application fail fast.
#pragma once
#include "dataplane/acl_gate.h"
#include "node/routing/acl/denial_log.h"
#include "node/routing/acl/network_rules.h"
#include "node/routing/forwarding/forwarding_table.h"
#include "proto/acl/messages.h"

namespace ginnel::node {

class AclEnforcer final : Component, public ChannelAcl, public SharedStateAcl {
 public:
  AclEnforcer(const NodeContext& context, const LocalIdentity& own, const TrustStore& trust,
              const RecordService& records, RouteSelector& routes,
              const ForwardingTableBuilder& tables, dataplane::IcmpErrorGenerator& icmp)
      : Component(context),
        names_(context.services.names),
        own_(own),
        trust_(trust),
        tables_(tables),
        icmp_(icmp),
        network_(context, trust.authority(), records, routes) {}

  // --- Application API

  // The [[allow]] of ginnel.toml; at most acl::kRulesMax.
  void set_local_rules(acl::Rules rules);
  // How often check_stream() has denied another node.
  std::int64_t inbound_denials() const { return inbound_denials_; }
  NetworkRules& network() { return network_; }
  const NetworkRules& network() const { return network_; }
  acl::Policy policy() const { return {network_.active(), local_rules_}; }
  acl::Principal principal_of(const Id& id) const;
  // Returns all named principals, starting with this node.
  std::vector<acl::Principal> principals() const;
  // Looks up a name, Id or address. Hubs and admins also find offline nodes. Fails with
  // kUnknownPeer.
  Result<acl::Principal, Error> find_principal(std::string_view text) const;
  const DenialLog& denials() const { return log_; }

  // --- Enforcement

  // Returns the data plane's packet filter, or null if there are no rules.
  const std::shared_ptr<const dataplane::AclGate>& access_policy() const;
  // Filters on the control thread, after source validation. A denied packet elicits an ICMP error.
  // `direction` is kIn or kTransit.
  bool allow_inbound(Instant now, Session& from, acl::Direction direction, ConstBytes packet,
                     const dataplane::IpPacket& ip);
  bool allow_outbound(Instant now, ConstBytes packet, const dataplane::IpPacket& ip);
  // Returns an error if the stream is denied. Either `from` or `to` is the local node.
  std::optional<Error> check_stream(const Id& from, const Id& to,
                                    const KcpStreamKey& stream_key) override;
  bool allows(Instant now, const Id& member, const acl::Service& service) override {
    return allows_to(now, member, Id(), service);
  }
  bool allows_to(Instant now, const Id& member, const Id& destination,
                 const acl::Service& service) override;

  // --- Node events

  void handle_renamed(const std::string& old_name);
  void handle_denied(Instant now, const Session& session, ConstBytes body);
  // Reports pending denials. Returns true if rules or tags changed, so that open streams must be
  // rechecked.
  bool pump(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return earlier(network_.rollback_at(), log_.summary_at());
  }

 private:
  struct Denial {
    acl::Direction direction;
    acl::Principal from;
    acl::Principal to;
    acl::Service service;
  };
  bool has_no_rules() const { return local_rules_.empty() && network_.active().empty(); }
  bool update_nodes(const std::set<Id>& ids) const;
  void rebuild_policy() const;
  ConstBytes deny(Instant now, acl::Direction direction, const acl::Flow& flow, ConstBytes packet,
                  const dataplane::IpPacket& ip);
  void record_denial(Denial denial);
  void record_denial(acl::Direction direction, const acl::Flow& flow);
  void report(Instant now, const Denial& denial);
  void notify(const Id& peer, const acl::Denied& denied);
  bool log_denial(Instant now, const std::string& peer, const std::string& text);

  Service<NameResolver> names_;
  const LocalIdentity& own_;
  const TrustStore& trust_;
  const ForwardingTableBuilder& tables_;
  dataplane::IcmpErrorGenerator& icmp_;
  NetworkRules network_;
  acl::Rules local_rules_;

  // Updated lazily.
  mutable std::shared_ptr<const dataplane::AclGate> access_policy_;
  mutable std::shared_ptr<acl::FlowTables> flows_;
  mutable bool policy_changed_ = false;

  std::vector<Denial> unreported_;
  DenialLog log_;
  std::int64_t inbound_denials_ = 0;
};

}  // namespace ginnel::node
