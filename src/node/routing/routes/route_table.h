// The routes of all routers, and for each range the routers that serve it. The setters only note
// which ranges they affect, and commit() recomputes those, so the work follows the size of a
// change.
#pragma once
#include <ginnel/id.h>

#include <map>
#include <set>

#include "node/routing/routes/route_policy.h"

namespace ginnel::node {

// A route advertised by another node.
struct RouteEntry {
  Prefix range;
  Id router;
  bool is_accepted = false;
  std::optional<LocalRange> conflict;  // if set, the route is unusable
  friend bool operator==(const RouteEntry&, const RouteEntry&) = default;
};

// The routers for a prefix. Traffic is accepted from all of them but sent only to `current`.
struct Routers {
  std::vector<Id> all;  // empty for a local range inside a route
  Id current;
  friend bool operator==(const Routers&, const Routers&) = default;
};

class RouteTable {
  struct ByRouter {
    using is_transparent = void;
    static const Id& key(const Id& router) { return router; }
    static const Id& key(const RouteEntry& entry) { return entry.router; }
    bool operator()(const auto& a, const auto& b) const { return key(a) < key(b); }
  };

 public:
  // Ordered by router, and then as advertised.
  using Entries = std::multiset<RouteEntry, ByRouter>;
  using Route = std::pair<const Prefix, Routers>;
  struct Changes {
    std::set<Prefix> ranges;  // that were added to ranges(), removed, or changed
    bool has_public_entries = false;
    bool has_any = false;
  };

  // --- Changes
  void set_entries(const Id& router, const std::vector<RouteEntry>& entries);
  void set_pending_subnets(const Id& router, std::vector<Prefix> subnets);
  // These stay local even inside a route.
  void set_local_ranges(std::set<Prefix> ranges);
  // The gateway of each WireGuard client's address. It takes precedence over any route.
  void set_gateways(std::map<Prefix, Id> gateways);
  // Returns what has changed since the last call. A range that needs a new current router gets the
  // first one that is online, if there is any.
  Changes commit(const std::function<bool(const Id&)>& is_online);
  // Requires that `router` is one of the range's routers.
  void set_current(const Prefix& range, const Id& router) { ranges_.at(range).current = router; }

  // --- State
  bool empty() const { return entries_.empty() && pending_.empty() && ranges_.empty(); }
  const Entries& entries() const { return entries_; }
  // The accepted entries that contain a public address, including those of exit nodes.
  const Entries& public_entries() const { return public_entries_; }
  // The ranges that are expected from routers which this node does not know yet.
  std::set<Prefix> pending_subnets() const;
  // Longest-prefix match among them. In a client's table, this may be an exit route.
  std::optional<Prefix> find_pending(const Address& address) const;
  const std::map<Prefix, Routers>& ranges() const { return ranges_; }
  // The ranges with more than one router.
  const std::set<Prefix>& redundant_ranges() const { return redundant_; }
  // Longest-prefix match. Returns null if there is no route, or if the address stays local.
  const Route* find(const Address& address) const;
  // Like find(), but also returns a local range inside a route.
  const Route* find_range(const Address& address) const;

 private:
  static std::vector<RouteEntry> replace(Entries& all, const Id& router,
                                         const std::vector<RouteEntry>& entries);
  void mark_stale(const Prefix& route);
  bool is_routed(const Prefix& range) const;
  std::optional<Routers> compute(const Prefix& range,
                                 const std::function<bool(const Id&)>& is_online) const;
  bool set_range(const Prefix& range, std::optional<Routers> routers);

  Entries entries_, public_entries_;
  std::map<Id, std::vector<Prefix>> pending_;
  std::map<Prefix, std::set<Id>> candidates_;  // of the usable entries
  std::set<Prefix> local_;
  std::map<Prefix, Id> gateways_;

  std::map<Prefix, Routers> ranges_;
  std::set<Prefix> redundant_;
  std::map<std::uint8_t, std::size_t, std::greater<>> lengths_;  // counts the ranges of each length
  std::set<Prefix> stale_;
  Changes changes_;
};

}  // namespace ginnel::node
