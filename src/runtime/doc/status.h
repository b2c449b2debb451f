// The documents of GET /v1/status, /v1/peers, /v1/hubs and /v1/routes. Rates are in bits per
// second.
#pragma once
#include <ginnel/types.h>

#include "node/common/snapshot.h"
#include "runtime/doc/omitted.h"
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
GINNEL_FIELDS_OF(Losses, it.messages_not_sent, it.messages_unknown, it.kcp_packets, it.ip_packets,
                 it.frames)
GINNEL_FIELDS_OF(portmap::Report, it.state, or_null(it.external), or_null(it.protocol),
                 or_null(it.router), named("offers", it.protocols), it.text)

// By their keys in the document.
std::map<std::string, std::uint64_t> nonzero_counts(const Losses& losses);

struct NodeRef {
  Id id;
  std::string name;
  std::vector<Id> former_ids;
  GINNEL_FIELDS(id, name, omit_empty(former_ids))
};

struct Peer : PeerInfo {
  std::optional<double> rx_rate;
  std::optional<double> tx_rate;
  GINNEL_FIELDS(id, name, addresses, state, path, path.rtt, path.loss, repair, rx_bytes, tx_bytes,
                rx_rate, tx_rate, losses, last_seen, omit_empty(former_ids))
};

struct Peers {
  std::vector<Peer> peers;
  std::optional<Omitted> omitted{};
  bool partial = false;  // the network is large, and this node knows only some of it
  GINNEL_FIELDS(peers, omit_null(omitted), omit_empty(partial))
};

struct Hub : node::HubStatus {
  std::string role;  // in the election
  GINNEL_FIELDS(id, or_null(name), state, rtt, or_null(endpoint), or_null(via), or_null(moved_from),
                or_null(role))
};

struct Witness {
  NodeRef node;
  PeerState state = PeerState::kDown;
  std::string role;
  GINNEL_FIELDS(flatten(node), state, role)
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
  GINNEL_FIELDS(hubs, omit_null(witnesses), omit_null(provisional), full_disks)
};

struct Problem {
  std::string code;
  std::string severity;  // "warning" or "error"
  std::string text;
  std::string fix;
  std::string cause;
  std::string subject{};  // what is at fault, such as "router gw (10.1.0.0/24)" or this node
  GINNEL_FIELDS(code, severity, subject, text, fix, omit_empty(cause))
};

// What a hub knows about a Problem of another node.
struct ReportedProblem {
  std::string code;
  std::string severity;
  std::string text;
  std::string subject{};
  GINNEL_FIELDS(code, severity, subject, text)
};

struct Route {
  std::string range;
  std::string via;
  std::string state;
  std::string note;
  GINNEL_FIELDS(range, via, state, or_null(note))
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
  GINNEL_FIELDS(routes, warnings, omit_null(changed))
};

struct RouteChange {
  std::string range;
  std::optional<bool> masquerade;
  std::vector<std::string> via;
  GINNEL_FIELDS(range, omit_null(masquerade), omit_empty(via))
};

struct Exit {
  std::string via;
  std::string state;
  bool kill_switch = false;
  GINNEL_FIELDS(or_null(via), state, kill_switch)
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
  GINNEL_FIELDS(id, name, addresses, listen, nat, port_mapping, or_null(page), version, uptime,
                or_null(mtu), role, udp, omit_null(relay), omit_null(reached_at))
};

struct Uplink {
  std::string name;
  std::string state;
  bool selected = false;
  std::vector<std::string> addresses;
  std::optional<Nanoseconds> rtt;
  std::optional<double> loss;
  std::string reason;
  GINNEL_FIELDS(name, state, selected, addresses, rtt, loss, reason)
};

struct MasterSummary {
  NodeRef node;
  std::uint64_t fence = 0;
  bool lacks_witness = false;
  GINNEL_FIELDS(flatten(node), fence, lacks_witness)
};

struct KvSummary {
  std::string backend;
  std::string hub;
  std::uint64_t generation = 0;
  bool survives_hub_loss = false;
  std::string problem;
  std::string hint;
  GINNEL_FIELDS(backend, or_null(hub), generation, survives_hub_loss, or_null(problem),
                omit_empty(hint))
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
  GINNEL_FIELDS(network, self, uplinks, hubs, omit_null(witnesses), omit_null(provisional), master,
                peers, omit_null(omitted), omit_empty(partial), omit_empty(needs_resolver), routes,
                exit, kv, pending_policy, health)
};

}  // namespace ginnel::doc
