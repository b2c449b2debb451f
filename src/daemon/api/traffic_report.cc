#include "daemon/api/traffic_report.h"

#include "base/internet.h"
#include "daemon/routing/network_planner.h"
#include "io/clock.h"
#include "local_api/admin/calls.h"
#include "local_api/status/peers.h"
#include "node/routing/acl/acl_enforcer.h"

namespace ginnel::daemon {
namespace {

std::string member_name(const node::Node& node, const Id& id) {
  return node::router_principal(node, id).text();
}

bool is_down(const node::Node& node, const Id& id) {
  return id != node.self().id && is_router_down(node, lookup_peer(node, id));
}

acl::Principal principal_at(const node::Node& node, const Address& address) {
  return node.access()
      .find_principal(address.text())
      .value_or(acl::Principal{.addresses = {address}});
}

std::string route_hint(const node::Node& node, const acl::Principal& from, const acl::Principal& to,
                       const node::TrafficVerdict& verdict) {
  const acl::Principal& user = from.name.empty() ? to : from;
  if (verdict.route_problem.empty()) {
    if (!verdict.may_need_export) return "";
    return "the AllowedIPs of " + user.name + " are not on record; if they lack " +
           verdict.range->text() + ": ginnel wg export " + user.name + " --keep-key";
  }
  if (verdict.needs_export) return "ginnel wg export " + user.name + " --keep-key";
  const node::WgClientList::Client* client = node::find_client(node, user);
  const Id owner = client ? client->gateway : user.id;
  const bool involves_host = from.name.empty() || to.name.empty();
  if (owner.is_nil() || !involves_host) return "";
  if (owner == node.self().id) return "compare `ginnel route ls` with `ginnel policy show`";
  return "routes that " + member_name(node, owner) +
         " accepts in its ginnel.toml are not visible here; run this test on it";
}

// Why `from` gets no answer for the name, whatever its addresses are. Empty if it gets one.
std::string resolution_problem(const node::Node& node, const acl::Principal& from,
                               const NameLookup::Answer& name) {
  const node::WgClientList::Client* client = node::find_client(node, from);
  if (client && client->profile && !client->profile->as<records::WgProfile>().has_dns)
    return from.name + " was exported without DNS";
  std::string first;
  for (const Endpoint& resolver : name.resolvers) {
    const node::TrafficVerdict verdict =
        node::check_reachability(node, from, principal_at(node, resolver.address),
                                 acl::Service::ip(acl::kUdp, resolver.port));
    // A public resolver needs no tunnel, and a client's query needs no AllowedIPs but the
    // gateway's.
    const bool is_direct = !verdict.range && is_public(resolver.address);
    const bool has_route = verdict.route_problem.empty() || verdict.needs_export || is_direct;
    if (has_route && (verdict.denial.empty() || (is_direct && !client))) return "";
    if (first.empty()) first = has_route ? verdict.denial : verdict.route_problem;
  }
  return first.empty() ? ""
                       : from.text() + " cannot query a resolver of " + name.name + ": " + first;
}

// A gateway could ask on behalf of its client, but any local user may run a test, and would gain
// the client's access to the resolver. The name is therefore resolved with this node's own access.
Error unanswered_error(const node::Node& node, const acl::Principal& from,
                       const NameLookup::Answer& name) {
  const std::string text = from.text() + " may query the resolvers of " + name.name + ", but ";
  const std::string by_address = "test the host's address instead of its name";
  const acl::Principal self = node.access().principal_of(node.self().id);
  bool may_query = false;
  std::vector<Id> routers;
  for (const Endpoint& resolver : name.resolvers) {
    const auto check = [&](const acl::Principal& source, std::uint8_t protocol) {
      return node::check_reachability(node, source, principal_at(node, resolver.address),
                                      acl::Service::ip(protocol, resolver.port));
    };
    const node::TrafficVerdict own = check(self, acl::kTcp);  // as NameLookup asks
    may_query |= own.is_reachable() || (!own.range && is_public(resolver.address));
    for (const Id& id : check(from, acl::kUdp).routers) routers.push_back(id);
  }
  const auto online =
      std::ranges::find_if(routers, [&](const Id& id) { return !is_down(node, id); });
  if (!routers.empty() && online == routers.end()) {
    const std::string router = member_name(node, routers.front());
    return {Errc::kUnreachable, text + "their router " + router + " is down",
            "ginnel why " + router};
  }
  if (may_query)
    return {Errc::kUnreachable, text + "this node gets no answer from them", by_address};
  return {Errc::kUnreachable,
          text +
              "this node has no route or no rule to query them over TCP, so it cannot look up "
              "the address to test",
          online == routers.end() || *online == self.id
              ? by_address
              : "run this test on " + member_name(node, *online) + ", or " + by_address};
}

}  // namespace

doc::PolicyVerdict test_traffic(const node::Node& node, const acl::Principal& from,
                                const acl::Principal& to, const acl::Service& service) {
  const node::TrafficVerdict verdict = node::check_reachability(node, from, to, service);
  doc::PolicyVerdict out;
  out.reachable = verdict.is_reachable();
  out.allowed = verdict.denial.empty();
  out.network_rule = verdict.network_rule;
  out.own_rule = verdict.local_rule;
  if (!out.allowed) out.reason = verdict.denial;
  if (!verdict.exemption.empty()) out.reason = verdict.exemption;
  if (verdict.gateway) out.route.gateway = member_name(node, *verdict.gateway);
  if (verdict.range) out.route.range = verdict.range->text();
  for (const Id& router : verdict.routers) out.route.via.push_back(member_name(node, router));
  out.route.problem = verdict.route_problem;
  out.route.hint = route_hint(node, from, to, verdict);
  return out;
}

Result<doc::PolicyVerdict, Error> test_traffic(const node::Node& node, const acl::Principal& from,
                                               const NameLookup::Answer& to,
                                               const acl::Service& service) {
  std::optional<doc::PolicyVerdict> best;
  for (const Address& address : to.addresses) {
    doc::PolicyVerdict verdict = test_traffic(node, from, principal_at(node, address), service);
    if (!best || (verdict.reachable && !best->reachable)) best = std::move(verdict);
  }
  doc::PolicyVerdict out = best.value_or(doc::PolicyVerdict());
  out.name = to.document();
  out.name_problem = resolution_problem(node, from, to);
  if (out.name_problem.empty() && to.is_unanswered) return Fail(unanswered_error(node, from, to));
  if (out.name_problem.empty() && to.addresses.empty())
    out.name_problem = to.name + " has no address";
  out.reachable = out.reachable && out.name_problem.empty();
  return out;
}

std::optional<doc::Access> describe_access(const node::Node& node, const acl::Principal& to) {
  const acl::Policy policy = node.access().policy();
  if (policy == acl::Policy()) return std::nullopt;
  const acl::Principal self = node.access().principal_of(node.self().id);
  doc::Access out;
  for (const acl::RuleSource set : {acl::RuleSource::kNetwork, acl::RuleSource::kLocal}) {
    const acl::Rules& rules = policy.rules(set);
    const std::size_t before = out.rules.size();
    for (std::size_t i = 0; i < rules.size(); ++i) {
      if (!rules[i].connects(self, to)) continue;
      out.rules.push_back({set == acl::RuleSource::kLocal, i + 1, {}});
      for (const acl::Service& service : rules[i].what)
        out.rules.back().what.push_back(service.text());
    }
    if (!rules.empty() && out.rules.size() == before) return doc::Access();  // both sets must allow
  }
  return out;
}

doc::WhyClient describe_client(const node::Node& node, const acl::Principal& principal,
                               const node::WgClientList::Client& client) {
  doc::WhyClient out;
  out.name = client.name;
  if (!client.addresses.empty()) out.address = client.addresses.front().text();
  out.gateway = member_name(node, client.gateway);
  const node::Session* tunnel = node.wg_clients().tunnel_of(client);
  // A gateway's last report outlives it.
  if (tunnel) {
    out.online = node::WgClientManager::is_online(io::now(), *tunnel);
  } else if (!is_down(node, client.gateway)) {
    const std::optional<bool> is_online = node.routes().is_reported_online(client);
    out.online = is_online.value_or(false);
    out.unreported = !is_online;
  }

  const acl::NetworkPolicy& policy = node.access().network().policy();
  const node::ClientRoutes routes =
      node.routes().predict_client_routes(client.gateway, policy.routes_for(principal));
  std::vector<Prefix> served = routes.settings().via_gateway;
  for (const Prefix& range : served)
    out.routes.push_back({range.text(), out.gateway, "active", ""});
  for (const node::RouteEntry& entry : routes.table().entries()) {
    if (!entry.is_accepted || entry.conflict) continue;
    const bool is_blocked = is_down(node, entry.router);
    out.routes.push_back({entry.range.text(), member_name(node, entry.router),
                          is_blocked ? "blocked" : "active",
                          is_blocked ? "the router is down" : ""});
    served.push_back(entry.range);
  }
  for (const AcceptRule& rule : routes.settings().policy.accept) {
    if (std::ranges::none_of(served, [&](const Prefix& range) { return rule.applies_to(range); }))
      out.routes.push_back({rule.range->text(), rule.via, "waiting", "not advertised"});
  }
  return out;
}

}  // namespace ginnel::daemon
