#include "node/reachability.h"

#include "base/internet.h"
#include "node/routing/acl/acl_enforcer.h"

namespace ginnel::node {
namespace {

bool is_plain_host(const acl::Principal& principal) {
  return principal.id.is_nil() && principal.name.empty();
}

// Returns null unless the client's AllowedIPs are known from its profile.
const records::WgProfile* profile_of(const WgClientList::Client& client) {
  const auto* profile = client.profile ? &client.profile->as<records::WgProfile>() : nullptr;
  return profile && !profile->allowed_ips.empty() ? profile : nullptr;
}

// Follows a packet through the routing tables.
class RouteTracer {
 public:
  RouteTracer(const Node& node, TrafficVerdict& out)
      : node_(node), routes_(node.routes()), out_(out) {}

  void trace(const acl::Principal& from, const acl::Principal& to);
  // Whether every node on the way takes the address for a part of the internet.
  bool is_internet(const Address& address) const;

 private:
  void trace_configured_client(const acl::Principal& client, const acl::Principal& other);
  void trace_between_hosts(const Address& from, const Address& to);
  void trace_to_host(const acl::Principal& member, const Address& host);
  void trace_from_client(const acl::Principal& principal, const WgClientList::Client& client,
                         const Address& host);
  bool is_in_subnet_of_router(const Address& host) const;
  std::optional<Prefix> advertised_range(const Id& router, const Address& host) const;
  std::vector<Id> nearest_routers(const Address& host) const;
  std::optional<Prefix> hidden_range(const acl::Principal& member, const Address& host) const;
  bool take_route(const RouteTable::Route* route);
  bool take_advertised(const Id& router, const Address& host);
  void fail_without_route(const acl::Principal& member, const Address& host);
  acl::Principal principal_of(const Id& id) const { return router_principal(node_, id); }
  bool selects(const AcceptRule& rule, const Id& router) const {
    const auto via = acl::PrincipalSelector::parse(rule.via);
    return via && via->matches(principal_of(router));
  }
  RouteTable table_of(const acl::Principal& member) const {
    return routes_.predict_routes(member.id, assigned_to(member));
  }
  std::vector<AcceptRule> assigned_to(const acl::Principal& member) const {
    return node_.access().network().policy().routes_for(member);
  }

  const Node& node_;
  const RouteSelector& routes_;
  TrafficVerdict& out_;
};

void RouteTracer::trace(const acl::Principal& from, const acl::Principal& to) {
  const auto is_configured = [&](const acl::Principal& end) {
    return end.id.is_nil() && node_.wg_clients().find_configured(end.name);
  };
  if (is_configured(from)) return trace_configured_client(from, to);
  if (is_configured(to)) return trace_configured_client(to, from);
  if (is_plain_host(from) && is_plain_host(to))
    return trace_between_hosts(from.addresses.front(), to.addresses.front());
  if (is_plain_host(to)) return trace_to_host(from, to.addresses.front());
  if (!is_plain_host(from)) return;  // members always have a route to each other

  // A member accepts packets only from the addresses to which it has a route.
  trace_to_host(to, from.addresses.front());
  if (out_.route_problem.empty() && !is_in_subnet_of_router(from.addresses.front()))
    out_.route_problem = "an exit node passes no connections from the internet";
}

void RouteTracer::trace_configured_client(const acl::Principal& client,
                                          const acl::Principal& other) {
  const Id& self = node_.self().id;
  if (other.id == self) return;
  if (is_plain_host(other) && take_advertised(self, other.addresses.front())) return;
  out_.route_problem =
      client.name + " is a [[wireguard.peer]], which reaches only this node and its subnets";
}

// Each router must have a route to the other's subnet.
void RouteTracer::trace_between_hosts(const Address& from, const Address& to) {
  out_.route_problem = "no node advertises a route to " + from.text();
  for (const Id& first : nearest_routers(from)) {
    out_.route_problem.clear();
    trace_to_host(principal_of(first), to);
    if (!out_.route_problem.empty()) continue;
    const acl::Principal last = principal_of(out_.routers.front());
    if (last.id == first) return;
    const RouteTable table = table_of(last);
    const RouteTable::Route* back = table.find(from);
    if (back && std::ranges::count(back->second.all, first) > 0) return;
    fail_without_route(last, from);
  }
}

void RouteTracer::trace_to_host(const acl::Principal& member, const Address& host) {
  if (any_covers(node_.local_endpoints().overlay(), Prefix::host(host))) {
    out_.route_problem = "no member has the address " + host.text();
    return;
  }
  if (const WgClientList::Client* client = find_client(node_, member)) {
    trace_from_client(member, *client, host);
  } else if (hidden_range(member, host)) {
    fail_without_route(member, host);
  } else if (const RouteTable table = table_of(member);
             !take_route(table.find(host)) && !take_advertised(member.id, host)) {
    fail_without_route(member, host);
  }
  if (!out_.route_problem.empty() || is_in_subnet_of_router(host)) return;
  const acl::Principal exit = principal_of(out_.routers.front());
  if (!is_public(host)) {
    out_.route_problem = host.text() + " is private, and an exit node leads only to the internet";
  } else if (exit.id != member.id && table_of(exit).find(host)) {
    out_.route_problem = "the exit node " + exit.text() + " reaches " + host.text() +
                         " through another router, but not on behalf of others";
  }
}

// An exit node's firewall also accepts the subnets that it advertises, assigned or not.
bool RouteTracer::is_in_subnet_of_router(const Address& host) const {
  return !is_exit(*out_.range) ||
         std::ranges::count(routes_.advertisers_of(host), out_.routers.front()) > 0;
}

void RouteTracer::trace_from_client(const acl::Principal& principal,
                                    const WgClientList::Client& client, const Address& host) {
  const RouteTable shared = table_of(principal_of(client.gateway));
  const ClientRoutes own = routes_.predict_client_routes(client.gateway, assigned_to(principal));
  const RouteTable::Route* route = own.find(shared, host);
  const bool is_routed = route ? take_route(route) : take_advertised(client.gateway, host);
  if (!is_routed) return fail_without_route(principal, host);
  const records::WgProfile* profile = profile_of(client);
  out_.may_need_export = !profile && route && route != shared.find(host);
  out_.needs_export = profile && !any_covers(profile->allowed_ips, Prefix::host(host));
  if (out_.needs_export) {
    out_.route_problem = "the AllowedIPs of " + client.name + " lack " + out_.range->text();
  }
}

bool RouteTracer::take_route(const RouteTable::Route* route) {
  if (!route || route->second.all.empty()) return false;
  out_.range = route->first;
  out_.routers = route->second.all;
  std::ranges::iter_swap(out_.routers.begin(),
                         std::ranges::find(out_.routers, route->second.current));
  return true;
}

std::optional<Prefix> RouteTracer::advertised_range(const Id& router, const Address& host) const {
  return longest_match(routes_.advertised_by(router), host);
}

// If the subnets of several routers contain the host, it is taken to be in the smallest.
std::vector<Id> RouteTracer::nearest_routers(const Address& host) const {
  std::map<std::uint8_t, std::vector<Id>> by_length;
  for (const Id& id : routes_.advertisers_of(host))
    by_length[advertised_range(id, host)->length].push_back(id);
  return by_length.empty() ? std::vector<Id>() : by_length.rbegin()->second;
}

// A router of 10.0.0.0/8 ignores a branch's 10.2.0.0/16, even if the policy assigns it. Returns the
// branch's range in that case.
std::optional<Prefix> RouteTracer::hidden_range(const acl::Principal& member,
                                                const Address& host) const {
  const std::optional<Prefix> own = advertised_range(member.id, host);
  if (!own || is_exit(*own)) return std::nullopt;
  const std::vector<AcceptRule> assigned = assigned_to(member);
  for (const Id& router : nearest_routers(host)) {
    const Prefix range = *advertised_range(router, host);
    const auto assigns = [&](const AcceptRule& rule) {
      return rule.applies_to(range) && selects(rule, router);
    };
    if (range.length > own->length && std::ranges::any_of(assigned, assigns)) return range;
  }
  return std::nullopt;
}

// A router reaches the ranges that it advertises through its own host.
bool RouteTracer::take_advertised(const Id& router, const Address& host) {
  const std::optional<Prefix> range = advertised_range(router, host);
  if (!range) return false;
  out_.range = range;
  out_.routers = {router};
  return true;
}

void RouteTracer::fail_without_route(const acl::Principal& member, const Address& host) {
  const auto has_host = [&](const AcceptRule& rule) {
    return rule.is_for_exit() ? is_public(host) : covers(*rule.range, Prefix::host(host));
  };
  const std::vector<AcceptRule> assigned = assigned_to(member);
  const auto rule = std::ranges::find_if(assigned, has_host);
  const std::vector<Id> advertisers = routes_.advertisers_of(host);
  const auto selects_advertiser = [&](const Id& id) { return selects(*rule, id); };
  std::string cause;
  if (const auto hidden = hidden_range(member, host)) {
    cause = "it ignores " + hidden->text() + ", because it advertises " +
            advertised_range(member.id, host)->text() + " itself";
  } else if (rule == assigned.end() && advertisers.empty()) {
    cause = is_public(host) ? "the policy assigns it no exit node" : "no node advertises one";
  } else if (rule == assigned.end()) {
    cause = principal_of(advertisers.front()).text() +
            " advertises one, but the policy does not assign it";
  } else if (member.id == node_.self().id && std::ranges::any_of(advertisers, selects_advertiser)) {
    cause = "it does not use the assigned route " + rule->text();
  } else {
    cause = "the policy assigns " + rule->text() + ", but no such router advertises it";
  }
  out_.route_problem = member.text() + " has no route to " + host.text() + ": " + cause;
}

bool RouteTracer::is_internet(const Address& address) const {
  if (!is_public(address)) return false;
  return out_.routers.empty() ? routes_.advertisers_of(address).empty()
                              : !is_in_subnet_of_router(address);
}

// Whether the traffic passes this node's filter, so that its local rules apply.
bool passes_this_node(const Node& node, const acl::Principal& from, const acl::Principal& to,
                      const TrafficVerdict& route) {
  const auto is_here = [&](const acl::Principal& end) {
    if (const WgClientList::Client* client = find_client(node, end))
      return client->gateway == node.self().id;
    return end.id == node.self().id || node.wg_clients().find_configured(end.name) != nullptr;
  };
  const auto is_advertised_here = [&](const acl::Principal& end) {
    return is_plain_host(end) && !end.addresses.empty() &&
           std::ranges::count(node.routes().advertisers_of(end.addresses[0]), node.self().id) > 0;
  };
  if (is_plain_host(to) && is_advertised_here(from)) return true;
  return is_here(from) || is_here(to) || std::ranges::count(route.routers, node.self().id) > 0;
}

// Whether a router's own host or LAN is at both ends.
bool stays_on_router(const Node& node, const acl::Principal& from, const acl::Principal& to,
                     const TrafficVerdict& route) {
  if (!route.route_problem.empty() || route.routers.empty()) return false;
  const Id& router = route.routers.front();
  if (!is_plain_host(from) || !is_plain_host(to)) return from.id == router || to.id == router;
  return std::ranges::count(node.routes().advertisers_of(from.addresses.front()), router) > 0;
}

// See Filter::allows_dns().
bool is_query_to_gateway(const Node& node, const acl::Principal& from, const acl::Principal& to,
                         const acl::Service& service) {
  const WgClientList::Client* client = find_client(node, from);
  return client && client->gateway == to.id && service.kind == acl::Service::Kind::kIp &&
         service.first_port == kDnsPort;
}

}  // namespace

const WgClientList::Client* find_client(const Node& node, const acl::Principal& principal) {
  const WgClientList::Client* client = node.clients().find(principal.name);
  return client && client->addresses == principal.addresses ? client : nullptr;
}

acl::Principal router_principal(const Node& node, const Id& id) {
  if (const auto record = node.routes().describe_router(id))
    return node.access().network().principal_of(*record);
  return node.access().find_principal(id.text()).value_or(acl::Principal{.id = id});
}

TrafficVerdict check_reachability(const Node& node, acl::Principal from, acl::Principal to,
                                  const acl::Service& service) {
  TrafficVerdict out;
  if (const WgClientList::Client* client = find_client(node, from)) out.gateway = client->gateway;
  if (service.kind == acl::Service::Kind::kIp) {
    RouteTracer tracer(node, out);
    tracer.trace(from, to);
    if (is_plain_host(to)) to.is_internet = tracer.is_internet(to.addresses.front());
    if (is_plain_host(from))
      from.is_internet &= node.routes().advertisers_of(from.addresses.front()).empty();
  } else if (from.id.is_nil() || (to.id.is_nil() && !service.is_network_wide())) {
    out.route_problem =
        (from.id.is_nil() ? from : to).text() + " is not a node, and supports only IP traffic";
  }
  if (is_query_to_gateway(node, from, to, service))
    out.exemption = "a client may always query its gateway's DNS server";
  if (stays_on_router(node, from, to, out)) out.exemption = "the traffic does not enter the tunnel";
  if (!out.exemption.empty()) return out;

  acl::Policy policy = node.access().policy();
  if (!passes_this_node(node, from, to, out)) policy.local.clear();
  out.network_rule = acl::find_allowing_rule(policy.network, from, to, service);
  out.local_rule = acl::find_allowing_rule(policy.local, from, to, service);
  if (const auto set = policy.denied_by(from, to, service))
    out.denial = policy.explain(*set, from, to, service);
  return out;
}

}  // namespace ginnel::node
