// Applies a policy to IP packets (docs/decisions/0110).
//
//   const Filter filter(policy, parties, flows);
//   if (!filter.judge(now, Direction::kIn, packet).passes) drop();
//
// Each packet is judged by the present rules, so a new filter also ends connections that are open.
// A packet passes if the rules allow its flow, or if they allow the opposite flow and it is a
// reply.
//
// Any thread may call judge(); it takes no lock and never allocates.
#pragma once
#include <memory>
#include <unordered_map>

#include "proto/access/flow_table.h"
#include "proto/access/policy.h"

namespace ginnel::access {

enum class Direction : std::uint8_t { kIn, kOut };  // from a peer, to a peer

// Outlives the filters. Each direction has a table, so a flood from a peer cannot push out the
// flows that this host began.
struct Flows {
  explicit Flows(const crypto::SipKey& key) : in(key), out(key) {}
  FlowTable in;
  FlowTable out;
};

struct Verdict {
  bool passes = false;
  // The flow to report. nullopt: the packet passes, or it has no flow of its own.
  std::optional<Flow> refused{};
  // For an ICMP error: the address that was not reached. The caller must check that the error comes
  // from the peer to which this address is routed.
  std::optional<Address> error_about{};
};

// A kernel takes packets for any of its addresses from the tunnel. Rules do not know these as the
// node's, so a rule for the internet would open its ports. Only a route of the node opens them.
struct HostRanges {
  std::vector<Prefix> local;       // the host's addresses and subnets
  std::vector<Prefix> advertised;  // an exit opens nothing local
  bool is_closed(const Address& address) const;
  friend bool operator==(const HostRanges&, const HostRanges&) = default;
};

class Filter {
 public:
  // The first party is this node. If two parties have the same address, the earlier one counts.
  Filter(Policy policy, std::vector<Party> parties, std::shared_ptr<Flows> flows,
         HostRanges host = {});

  Verdict judge(Instant now, Direction direction, ConstBytes bytes) const;

  const Policy& policy() const { return policy_; }
  const std::vector<Party>& parties() const { return parties_; }
  const HostRanges& host() const { return host_; }
  Party party_at(const Address& address) const;

 private:
  // One bit for each rule: first those of the network, then, from kRulesMax on, our own.
  using Mask = std::array<std::uint64_t, 2 * kRulesMax / 64>;
  static constexpr std::size_t kNoParty = SIZE_MAX;
  // The rules that have one end in their `from`, and in their `to`.
  struct End {
    Mask from{};
    Mask to{};
    std::size_t party = kNoParty;
  };
  // A word that hosts without a name can match.
  struct Range {
    Prefix prefix;
    End end;
  };

  End end_of(const Party& party) const;
  void add_ranges(const std::vector<Who>& words, std::size_t bit, Mask End::* list);
  End end_at(const Address& address) const;
  bool allows(const End& from, const End& to, std::uint8_t protocol,
              std::optional<std::uint16_t> port) const;
  bool passes(Instant now, Direction direction, const Packet& packet) const;
  Verdict judge_error(const Packet& error) const;

  Policy policy_;
  std::vector<Party> parties_;
  std::shared_ptr<Flows> flows_;
  HostRanges host_;
  std::unordered_map<Address, End> named_;
  End anybody_;
  std::vector<Range> ranges_;
};

}  // namespace ginnel::access
