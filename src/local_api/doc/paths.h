// The documents of GET /v1/why, GET /v1/map and POST /v1/ping.
#pragma once
#include "local_api/doc/policy.h"
#include "local_api/doc/status.h"

namespace ginnel::doc {

GINNEL_FIELDS_OF(node::PathCost, (via, or_null), rtt, loss, cost, age,
                 (is_selected, as_is, "selected"), carries_less)

struct PeerName {
  Id id;
  std::string name;
  std::string address;
  GINNEL_FIELDS(id, name, (address, or_null))
};

// Where the kernel sends packets for an address.
struct RouteLookup {
  std::string address;
  std::string device;
  bool tunneled = false;
  std::optional<Route> advertised;  // decodes with an empty range if there is none
  GINNEL_FIELDS(address, (device, or_null, "interface"), tunneled, (advertised, flatten))
};

struct DropCount {
  std::string reason;
  std::string text;
  std::uint64_t packets = 0;
  Wall at;
  GINNEL_FIELDS(reason, text, packets, at)
};

struct Denial {
  std::string text;
  Wall at;
  GINNEL_FIELDS(text, at)
};

// The rules that let this node open connections to a destination.
struct Access {
  struct Rule {
    bool local = false;  // from ginnel.toml
    std::size_t number = 0;
    std::vector<std::string> what;
    GINNEL_FIELDS(local, number, what)
  };
  std::vector<Rule> rules;  // empty if all traffic is denied
  GINNEL_FIELDS(rules)
};

struct WhyClient {
  std::string name;
  std::string address;
  std::string gateway;
  bool online = false;
  std::vector<Route> routes;  // that the policy assigns to it
  std::optional<StaleExport> stale_export;
  bool unreported = false;  // only its gateway knows whether it is online
  GINNEL_FIELDS(name, address, gateway, online, routes, (stale_export, omit_null),
                (unreported, omit_empty))
};

// The whole response for an address that is not reached through a peer.
struct WhyAddress {
  std::optional<RouteLookup> route;
  std::vector<DropCount> drops;
  std::optional<NameLookup> name;
  std::optional<WhyClient> client;
  std::optional<Access> access;  // unset if there are no rules
  GINNEL_FIELDS(route, drops, (name, omit_null), (client, omit_null), (access, omit_null))
};

struct Why : WhyAddress {
  struct Userspace {
    bool self = false;
    bool peer = false;
    GINNEL_FIELDS(self, peer)
  };
  // Known only while there is a session with the peer.
  struct Ports {
    bool embedded = false;  // the peer has no IP stack
    GINNEL_FIELDS(embedded)
  };
  struct Selection {
    std::string reason;
    std::string last_change;
    GINNEL_FIELDS(reason, (last_change, omit_empty))
  };
  struct Copies {
    bool active = false;
    std::string text;
    std::uint64_t sent = 0;
    std::uint64_t skipped = 0;
    std::uint64_t came_first = 0;
    GINNEL_FIELDS(active, text, sent, skipped, came_first)
  };
  struct Offline {
    std::optional<std::chrono::system_clock::time_point> since;
    std::string reported_by;  // a hub's name
    GINNEL_FIELDS(since, (reported_by, or_null))
  };

  PeerName peer;
  PathInfo path;
  RepairInfo repair;
  Losses losses;
  std::vector<Denial> refused;
  Userspace userspace;
  std::optional<Ports> ports;
  std::vector<Attempt> attempts;
  std::vector<node::PathCost> comparison;
  std::optional<Selection> selection;
  std::string pinned_by;  // "self" or "peer"
  std::optional<std::vector<ReportedProblem>> health;
  std::optional<std::uint64_t> relay_rate;
  std::optional<Offline> away;
  std::optional<Hub> hub;        // if the peer is one
  std::optional<Copies> copies;  // if either end wants them
  GINNEL_FIELDS((route, omit_null), drops, (name, omit_null), (client, omit_null),
                (access, omit_null), peer, path, (path.loss, as_is, "loss"), repair, losses,
                refused, userspace, (ports, omit_null), attempts, comparison,
                (selection, omit_null), (pinned_by, or_null), health, (relay_rate, omit_null),
                (away, omit_null), (hub, omit_null), (copies, omit_null))
};

struct LinkMap {
  struct Vertex {
    NodeRef node;
    bool hub = false;
    GINNEL_FIELDS((node, flatten), hub)
  };
  struct Link {
    Id from;
    Id to;
    PathKind path = PathKind::kNone;
    std::optional<Nanoseconds> rtt;
    double loss = 0;
    GINNEL_FIELDS(from, to, path, (rtt, or_null), loss)
  };

  NodeRef reported_by;
  std::vector<Vertex> nodes;
  std::vector<Link> links;
  bool has_more = false;
  GINNEL_FIELDS(reported_by, nodes, links, has_more)
};

struct PingRequest {
  std::string peer;
  Nanoseconds interval = 1s;
  bool until_direct = false;
  std::uint32_t count = 0;  // 0: unlimited
  std::optional<std::size_t> size;
  GINNEL_FIELDS(peer, interval, until_direct, (count, omit_empty), (size, omit_null))
};

struct Pong {
  std::uint32_t seq = 0;
  PeerName peer;
  PathInfo path;
  std::optional<Nanoseconds> rtt;  // unset if there was no reply
  GINNEL_FIELDS(seq, peer, path, rtt)
};

}  // namespace ginnel::doc
