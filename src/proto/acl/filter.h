// A stateful packet filter that enforces a Policy.
//
// A packet passes if the rules allow its flow, or if it is a reply to an allowed flow. Every packet
// is checked against the current rules, so a policy change also affects open connections.
// evaluate() is thread-safe, lock-free and never allocates. Copies share their principals.
#pragma once
#include <memory>

#include "base/persistent_map.h"
#include "proto/acl/flow_table.h"
#include "proto/acl/policy.h"

namespace ginnel::acl {

enum class Direction : std::uint8_t {
  kIn,       // from a peer to this host
  kOut,      // from this host to a peer
  kTransit,  // between a WireGuard client and a peer, without entering this host
};

// Connection tracking state that survives policy changes. Separate tables prevent an inbound flood
// from evicting outbound flows.
struct FlowTables {
  explicit FlowTables(const crypto::SipKey& key) : in(key), out(key) {}
  FlowTable in;
  FlowTable out;
};

struct Verdict {
  bool allowed = false;
  // The flow to report. Unset if the packet is allowed or has no flow of its own.
  std::optional<Flow> denied_flow{};
  // For an ICMP error, the destination of the quoted packet. The caller must check that it is
  // routed through the sending peer.
  std::optional<Address> icmp_error_target{};
};

// Classifies the addresses that belong to no node.
struct HostRanges {
  std::vector<Prefix> local{};       // the host's addresses and subnets
  std::vector<Prefix> advertised{};  // by this node
  std::vector<Prefix> subnets{};  // the overlay, and subnets that this node advertises or accepts
  std::vector<Address> exit_nodes{};  // this node if it is one, or those that it accepts

  // The kernel accepts tunnel packets for any local address, so a rule for the internet would also
  // expose this host's other addresses. Those are blocked, except for addresses in an advertised
  // subnet and the public addresses of an exit node.
  bool is_protected(const Address& address) const;
  // Returns true for a public address outside `subnets`.
  bool is_internet(const Address& address) const;
  Principal principal_at(const Address& address) const {
    return {.addresses = {address}, .is_internet = is_internet(address)};
  }
  friend bool operator==(const HostRanges&, const HostRanges&) = default;
};

class Filter {
 public:
  // principals[0] is this node. If addresses collide, the earlier principal wins.
  Filter(Policy policy, std::vector<Principal> principals, std::shared_ptr<FlowTables> flows,
         HostRanges host = {});

  // Adds, replaces or, given nullopt, removes a node other than this one. Returns false if
  // addresses collide: the filter is then unusable, because only the constructor knows their order.
  [[nodiscard]] bool set_node(const Id& id, std::optional<Principal> principal);

  Verdict evaluate(Instant now, Direction direction, ConstBytes bytes) const;
  // Whether `source` may open a connection. Unlike Policy::denied_by(), this includes the
  // exceptions for DNS.
  bool allows_flow(const Address& source, const Endpoint& destination, std::uint8_t protocol) const;

  const Policy& policy() const { return policy_; }
  const Principal* find_node(const Id& id) const;
  const HostRanges& host() const { return host_; }
  Principal principal_at(const Address& address) const;

 private:
  // One bit per rule: network rules from 0, local rules from kRulesMax.
  using Mask = std::array<std::uint64_t, 2 * kRulesMax / 64>;
  // The rules whose `from` and `to` match an address.
  struct RuleMasks {
    Mask from{};
    Mask to{};
    const Principal* principal = nullptr;
    bool is_self = false;
    bool is_exit_node = false;
    void merge(const RuleMasks& other);
  };
  struct Named {
    Principal principal;
    RuleMasks masks;
  };
  // Shared by a principal's addresses, and by the copies of the filter.
  using NamedPtr = std::shared_ptr<const Named>;
  // A CIDR selector, for matching unnamed hosts.
  struct Range {
    Prefix prefix;
    RuleMasks masks;
  };

  void add(Principal principal, bool is_self);
  RuleMasks compute_masks(const Principal& principal) const;
  void add_ranges(const std::vector<PrincipalSelector>& selectors, std::size_t bit,
                  Mask RuleMasks::* list);
  RuleMasks masks_at(const Address& address) const;
  bool allows(const RuleMasks& from, const RuleMasks& to, std::uint8_t protocol,
              std::optional<std::uint16_t> port) const;
  bool allows_dns(const RuleMasks& from, const RuleMasks& to, std::uint16_t port) const;
  bool allows_packet(Instant now, Direction direction, const Packet& packet) const;
  Verdict evaluate_icmp_error(const Packet& error) const;

  Policy policy_;
  std::shared_ptr<FlowTables> flows_;
  HostRanges host_;
  PersistentMap<Address, NamedPtr> named_;
  PersistentMap<Id, NamedPtr> nodes_;
  bool has_collision_ = false;
  RuleMasks wildcard_;
  RuleMasks internet_;
  RuleMasks exit_;        // internet_ plus the rules for 0.0.0.0/0 and ::/0
  Mask to_same_owner_{};  // the rules with owner:@same
  std::vector<Range> ranges_;
};

}  // namespace ginnel::acl
