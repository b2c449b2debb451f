// A stateful packet filter that enforces a Policy.
//
// A packet passes if the rules allow its flow, or if it is a reply to an allowed flow. Every packet
// is checked against the current rules, so a policy change also affects open connections.
// evaluate() is thread-safe, lock-free and never allocates.
#pragma once
#include <memory>
#include <unordered_map>

#include "proto/acl/flow_table.h"
#include "proto/acl/policy.h"

namespace ginnel::acl {

enum class Direction : std::uint8_t { kIn, kOut };  // from a peer, to a peer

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

  Verdict evaluate(Instant now, Direction direction, ConstBytes bytes) const;

  const Policy& policy() const { return policy_; }
  const std::vector<Principal>& principals() const { return principals_; }
  const HostRanges& host() const { return host_; }
  Principal principal_at(const Address& address) const;

 private:
  // One bit per rule: network rules from 0, local rules from kRulesMax.
  using Mask = std::array<std::uint64_t, 2 * kRulesMax / 64>;
  static constexpr std::size_t kNoPrincipal = SIZE_MAX;
  // The rules whose `from` and `to` match an address.
  struct RuleMasks {
    Mask from{};
    Mask to{};
    std::size_t principal = kNoPrincipal;
    bool is_exit_node = false;
    void merge(const RuleMasks& other);
  };
  // A CIDR selector, for matching unnamed hosts.
  struct Range {
    Prefix prefix;
    RuleMasks masks;
  };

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
  std::vector<Principal> principals_;
  std::shared_ptr<FlowTables> flows_;
  HostRanges host_;
  std::unordered_map<Address, RuleMasks> named_;
  RuleMasks wildcard_;
  RuleMasks internet_;
  RuleMasks exit_;  // internet_ plus the rules for 0.0.0.0/0 and ::/0
  std::vector<Range> ranges_;
};

}  // namespace ginnel::acl
