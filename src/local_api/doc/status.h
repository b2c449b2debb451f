// The documents of GET /v1/status, /v1/peers, /v1/hubs and /v1/routes. Rates are in bits per
// second.
#pragma once
#include <ginnel/types.h>

#include "base/problems.h"
#include "local_api/doc/errors.h"
#include "local_api/doc/omitted.h"
#include "node/core/snapshot.h"
#include "runtime/portmap/report.h"

namespace ginnel::doc {

// Returns true if the path uses UDP and no relay.
bool is_direct(PathKind kind);

void describe(Coder& coder, Attempt& it);
void describe(Coder& coder, PeerState& state);
void describe(Coder& coder, PathKind& kind);
void describe(Coder& coder, Pacing& pacing);
void describe(Coder& coder, PathInfo& path);  // without `rtt` and `loss`
void describe(Coder& coder, RepairInfo& repair);
void describe(Coder& coder, Losses& losses);
GINNEL_FIELDS_OF(portmap::Report, state, (external, or_null), (protocol, or_null),
                 (router, or_null), (protocols, as_is, "offers"), text)

// By their keys in the document.
std::map<std::string, std::uint64_t> nonzero_counts(const Losses& losses);

struct NodeRef {
  Id id;
  std::string name;
  std::vector<Id> former_ids;
  GINNEL_FIELDS(id, name, (former_ids, omit_empty))
};

struct Peer : PeerInfo {
  std::optional<double> rx_rate;
  std::optional<double> tx_rate;
  GINNEL_FIELDS(id, name, addresses, state, path, (path.rtt, as_is, "rtt"),
                (path.loss, as_is, "loss"), repair, rx_bytes, tx_bytes, rx_rate, tx_rate, losses,
                last_seen, (former_ids, omit_empty))
};

struct Peers {
  std::vector<Peer> peers;
  std::optional<Omitted> omitted{};
  bool partial = false;  // the network is large, and this node knows only some of it
  GINNEL_FIELDS(peers, (omitted, omit_null), (partial, omit_empty))
};

struct Hub : node::HubStatus {
  std::string role;  // in the election
  GINNEL_FIELDS(id, (name, or_null), state, rtt, (endpoint, or_null), (via, or_null),
                (moved_from, or_null), (role, or_null))
};

struct Witness {
  NodeRef node;
  PeerState state = PeerState::kDown;
  std::string role;
  GINNEL_FIELDS((node, flatten), state, role)
};

// The part that Hubs and Status have in common.
struct HubRoles {
  std::vector<Hub> hubs;
  std::optional<std::vector<Witness>> witnesses;  // unset until the voters are known
  std::optional<NodeRef> provisional;

  bool has_online_hub() const;
};

struct Hubs : HubRoles {
  std::vector<std::string> full_disks;
  GINNEL_FIELDS(hubs, (witnesses, omit_null), (provisional, omit_null), full_disks)
};

struct Problem {
  ProblemCode code;
  Severity severity = Severity::kOk;  // a warning or an error, unless a later release has others
  std::string text;
  std::string fix;
  std::string cause;
  std::string subject{};  // what is at fault, such as "router gw (10.1.0.0/24)" or this node
  GINNEL_FIELDS(code, severity, subject, text, fix, (cause, omit_empty))
};

// What a hub knows about a Problem of another node.
struct ReportedProblem {
  ProblemCode code;
  Severity severity = Severity::kOk;
  std::string text;
  std::string subject{};
  GINNEL_FIELDS(code, severity, subject, text)
};

struct Route {
  std::string range;
  std::string via;
  std::string state;
  std::string note;
  GINNEL_FIELDS(range, via, state, (note, or_null))
};

struct RouteList {
  struct Warning {
    std::string text;
    std::string fix;
    GINNEL_FIELDS(text, fix)
  };
  std::vector<Route> routes;
  std::vector<Warning> warnings;
  std::optional<bool> changed;  // in response to a RouteChange
  GINNEL_FIELDS(routes, warnings, (changed, omit_null))
};

struct RouteChange {
  std::string range;
  std::optional<bool> masquerade;
  std::vector<std::string> via;
  GINNEL_FIELDS(range, (masquerade, omit_null), (via, omit_empty))
};

struct Exit {
  std::string via;
  std::string state;
  bool kill_switch = false;
  GINNEL_FIELDS((via, or_null), state, kill_switch)
};

struct Nat {
  std::string mapping;
  std::string filtering;
  GINNEL_FIELDS(mapping, filtering)
};

struct PeerRelay {
  std::size_t clients = 0;
  std::optional<std::uint64_t> rate;  // unset if unlimited
  GINNEL_FIELDS(clients, rate)
};

struct Self {
  Id id;
  std::string name;
  std::vector<std::string> addresses;
  std::vector<std::string> listen;  // "udp://[::]:7700"
  Nat nat;
  portmap::Report port_mapping;
  std::string page;  // URL of the web UI
  std::string version;
  std::optional<double> uptime;  // in seconds
  std::size_t mtu = 0;           // 0 without a TUN device
  std::string role;
  std::string udp;
  std::optional<PeerRelay> relay;
  std::optional<std::string> reached_at;  // an endpoint of hub.public that nodes confirm
  GINNEL_FIELDS(id, name, addresses, listen, nat, port_mapping, (page, or_null), version, uptime,
                (mtu, or_null), role, udp, (relay, omit_null), (reached_at, omit_null))
};

struct Uplink {
  std::string name;
  std::string state;
  bool selected = false;
  bool metered = false;
  std::vector<std::string> addresses;
  std::optional<Nanoseconds> rtt;
  std::optional<double> loss;
  std::optional<std::uint64_t> rx_bytes;  // see io::InterfaceCounters
  std::optional<std::uint64_t> tx_bytes;
  std::string reason;
  GINNEL_FIELDS(name, state, selected, metered, addresses, rtt, loss, rx_bytes, tx_bytes, reason)
};

struct MasterSummary {
  NodeRef node;
  std::uint64_t fence = 0;
  bool lacks_witness = false;
  GINNEL_FIELDS((node, flatten), fence, lacks_witness)
};

struct KvSummary {
  std::string backend;
  std::string hub;
  std::uint64_t generation = 0;
  bool survives_hub_loss = false;
  std::string problem;
  std::string hint;
  GINNEL_FIELDS(backend, (hub, or_null), generation, survives_hub_loss, (problem, or_null),
                (hint, omit_empty))
};

struct PendingPolicy {
  std::string id;
  Nanoseconds trial_left{};
  GINNEL_FIELDS(id, trial_left)
};

struct Status : HubRoles {
  std::string network;
  Self self;
  std::vector<Uplink> uplinks;
  std::optional<MasterSummary> master;
  std::vector<Peer> peers;
  std::optional<Omitted> omitted;
  bool partial = false;         // as in Peers
  bool needs_resolver = false;  // the hosts file cannot resolve the other nodes
  std::vector<Route> routes;
  std::optional<Exit> exit;
  std::optional<KvSummary> kv;
  std::optional<PendingPolicy> pending_policy;
  std::vector<Problem> health;
  GINNEL_FIELDS(network, self, uplinks, hubs, (witnesses, omit_null), (provisional, omit_null),
                master, peers, (omitted, omit_null), (partial, omit_empty),
                (needs_resolver, omit_empty), routes, exit, kv, pending_policy, health)
};

}  // namespace ginnel::doc
