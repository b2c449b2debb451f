#include "node/wg_exports.h"

#include "node/reachability.h"
#include "node/routing/acl/acl_enforcer.h"

namespace ginnel::node {
namespace {

using PrefixList = std::vector<Prefix>;

bool has_wider(const PrefixList& ranges, const Prefix& inner) {
  return std::ranges::any_of(
      ranges, [&](const Prefix& outer) { return outer != inner && covers(outer, inner); });
}

// An address can be written in several ways.
bool is_same_endpoint(const std::string& a, const std::string& b) {
  const auto literal = Endpoint::parse(a);
  return literal ? literal == Endpoint::parse(b) : a == b;
}

const records::WgProfile* recorded_profile(const WgClientList::Client& client) {
  return client.profile ? &client.profile->as<records::WgProfile>() : nullptr;
}

records::RecordPtr hub_record(const Node& node, const Id& gateway) {
  return gateway.is_hub() ? node.authority().current<records::HubInfo>(gateway) : nullptr;
}

std::optional<crypto::SessionPublic> gateway_key(const Node& node, const Id& gateway) {
  if (gateway == node.self().id) return node.self().session_key;
  if (const auto hub = hub_record(node, gateway)) return hub->as<records::HubInfo>().session;
  const Peer* peer = node.directory().find(gateway);
  return peer ? std::optional(peer->record.session_key) : std::nullopt;
}

// Versions follow the clock, so they order the records of different signers.
std::uint64_t export_version(const Node& node, const WgClientList::Client& client) {
  std::uint64_t out = client.record->version;
  for (const auto& record :
       {node.authority().current<records::Rebinding>(client.id), client.profile}) {
    if (record) out = std::max(out, record->version);
  }
  return out;
}

// Without a record of what the client was given, only the order of events is left.
TunnelChange infer_change(const Node& node, const WgClientList::Client& client) {
  const records::RecordPtr hub = hub_record(node, client.gateway);
  const HubMoves::Entry* moves = hub ? node.wg_clients().hub_moves().find(hub->signer) : nullptr;
  if (!moves) return {};
  const std::uint64_t version = export_version(node, client);
  TunnelChange out;
  if (version < moves->endpoint_since) out.endpoint = moves->endpoint;
  if (version < moves->key_since) out.key = moves->key;
  out.is_unverified = !out.empty();
  return out;
}

// What a client's routes are under one policy.
struct PolicyRanges {
  PrefixList assigned;
  PrefixList needed;  // see ClientRoutes::needed_ranges()
};

struct RangeComparison {
  const Node& node;
  const WgClientList::Client& client;
  const PolicyRanges& before;
  const PolicyRanges& after;
  const OwnExport* own;

  PrefixList offered() const {
    if (own) return own->ranges;
    PrefixList out = node.local_endpoints().overlay();
    std::ranges::remove_copy_if(node.routes().advertised_by(client.gateway),
                                std::back_inserter(out), is_exit);
    return out;
  }

  void compare(StaleExport& out) const {
    const records::WgProfile* profile = recorded_profile(client);
    const bool is_recorded = profile && !profile->allowed_ips.empty();
    const PrefixList of_gateway = offered();
    const PrefixList exported =
        is_recorded ? profile->allowed_ips : allowed_ips(node, of_gateway, before.needed);
    const PrefixList wanted = profile && profile->choices.uses_exit
                                  ? PrefixList{kAllIpv4, kAllIpv6}
                                  : allowed_ips(node, of_gateway, after.assigned);
    PrefixList kept;
    for (const Prefix& range : exported) {
      // Only the gateway knows which subnets it accepts in its ginnel.toml.
      const bool is_known = own || is_exit(range) || std::ranges::count(before.needed, range) > 0 ||
                            std::ranges::count(before.assigned, range) > 0;
      (is_known && !any_covers(wanted, range) ? out.obsolete : kept).push_back(range);
    }
    for (const Prefix& range : wanted) {
      if (any_covers(kept, range)) continue;
      if (!(is_recorded && profile->settings) && has_enough_of(range, kept, of_gateway)) continue;
      out.missing.push_back(range);
    }
    for (const Prefix& range : kept) {
      if (any_covers(out.missing, range) && std::ranges::count(wanted, range) == 0)
        out.obsolete.push_back(range);
    }
  }

  // State from 0.4: its files have only the advertised subnets of an assigned range. Such a file
  // works until there is another one, so an upgrade alone must not make it stale.
  bool has_enough_of(const Prefix& range, const PrefixList& kept,
                     const PrefixList& of_gateway) const {
    const auto is_lacking = [&](const Prefix& subnet) {
      return covers(range, subnet) && !any_covers(kept, subnet);
    };
    return std::ranges::count(before.assigned, range) > 0 &&
           std::ranges::none_of(after.needed, is_lacking) &&
           std::ranges::none_of(of_gateway, is_lacking);
  }
};

void compare_own_settings(const records::WgProfile& profile, const OwnExport& own,
                          StaleExport& out) {
  if (profile.settings && profile.settings->mtu != own.mtu) out.mtu = own.mtu;
  const bool uses_exit = std::ranges::any_of(profile.allowed_ips, is_exit);
  if (own.dns.empty() || !(profile.choices.uses_dns || uses_exit)) return;
  if (profile.settings ? profile.settings->dns == own.dns : profile.has_dns) return;
  out.dns = own.dns;
  if (uses_exit) return;
  auto at = std::next(out.dns.begin());
  for (const Address& resolver : profile.choices.fallback_resolvers)
    at = std::next(out.dns.insert(at, resolver.text()));
}

}  // namespace

std::vector<Prefix> assigned_ranges(const Node& node, const acl::NetworkPolicy& policy,
                                    const acl::Principal& client) {
  const PrefixList overlay = node.local_endpoints().overlay();
  std::set<Prefix> out;
  for (const AcceptRule& rule : policy.routes_for(client)) {
    if (rule.is_for_exit()) return {kAllIpv4, kAllIpv6};
    if (!any_covers(overlay, *rule.range)) out.insert(*rule.range);
  }
  return {out.begin(), out.end()};
}

// A client's LAN takes precedence only over a shorter prefix. A subnet that a wider range contains
// is therefore left out, or a client in that subnet would send its local traffic to the gateway.
std::vector<Prefix> allowed_ips(const Node& node, const std::vector<Prefix>& offered,
                                const std::vector<Prefix>& assigned) {
  PrefixList all = offered;
  all.insert(all.end(), assigned.begin(), assigned.end());
  if (std::ranges::any_of(all, is_exit)) return {kAllIpv4, kAllIpv6};
  const PrefixList overlay = node.local_endpoints().overlay();
  PrefixList out;
  for (const Prefix& range : all) {
    const bool is_needed = std::ranges::count(overlay, range) > 0 || !has_wider(all, range);
    if (is_needed && std::ranges::count(out, range) == 0) out.push_back(range);
  }
  return out;
}

std::vector<std::string> gateway_endpoints(const Node& node, const Id& gateway) {
  const records::RecordPtr hub = hub_record(node, gateway);
  if (hub && !hub->as<records::HubInfo>().hosts.empty()) return hub->as<records::HubInfo>().hosts;
  if (gateway != node.self().id) return {};
  const auto best = node.local_endpoints().wg_client_endpoint();
  if (!best || best->address.is_private() || best->address.is_loopback()) return {};
  std::vector<std::string> out{best->text()};
  for (const path::Candidate& candidate : node.local_endpoints().candidates())
    out.push_back(candidate.endpoint.text());
  return out;
}

TunnelChange tunnel_change(const Node& node, const WgClientList::Client& client) {
  const records::WgProfile* profile = recorded_profile(client);
  const records::WgGatewaySettings* exported =
      profile && profile->settings ? &*profile->settings : nullptr;
  const std::vector<std::string> current = gateway_endpoints(node, client.gateway);
  const auto is_current = [&](const std::string& endpoint) {
    return std::ranges::any_of(current,
                               [&](const std::string& x) { return is_same_endpoint(x, endpoint); });
  };
  TunnelChange out = exported ? TunnelChange() : infer_change(node, client);
  if (exported) {
    if (const auto key = gateway_key(node, client.gateway); key != exported->key) out.key = key;
    if (!current.empty() && !exported->endpoint.empty() && !is_current(exported->endpoint))
      out.endpoint = current.front();
  }
  const std::string chosen = profile ? profile->choices.endpoint : "";
  if (chosen.empty() || out.endpoint.empty()) return out;
  if (exported && is_same_endpoint(chosen, exported->endpoint)) return out;
  // The admin can point a name of their own choice at the new address.
  if (is_current(chosen) || !Endpoint::parse(chosen)) {
    out.endpoint.clear();
  } else if (!out.key) {
    out.is_unverified = true;
  }
  return out;
}

std::vector<StaleExport> stale_exports(const Node& node, const acl::NetworkPolicy& before,
                                       const acl::NetworkPolicy& after, const OwnExport* own) {
  std::vector<StaleExport> out;
  if (node.clients().all().empty()) return out;
  // A prediction visits every router, and thousands of clients usually have a few sets of rules.
  // Their gateway matters only if it is a router itself.
  std::map<std::pair<Id, std::string>, PolicyRanges> known;
  const auto ranges_under = [&](const acl::NetworkPolicy& policy, const acl::Principal& client,
                                const Id& gateway) -> const PolicyRanges& {
    const std::vector<AcceptRule> rules = policy.routes_for(client);
    std::pair<Id, std::string> key;
    if (!node.routes().advertised_by(gateway).empty()) key.first = gateway;
    for (const AcceptRule& rule : rules) key.second += rule.text() + "\n";
    const auto [entry, is_new] = known.try_emplace(std::move(key));
    if (is_new) {
      entry->second = {assigned_ranges(node, policy, client),
                       node.routes().predict_client_routes(gateway, rules).needed_ranges()};
    }
    return entry->second;
  };
  for (const acl::Principal& principal : node.access().principals()) {
    const WgClientList::Client* client = find_client(node, principal);
    if (!client) continue;
    const OwnExport* local = client->gateway == node.self().id ? own : nullptr;
    StaleExport stale{.name = client->name, .tunnel = tunnel_change(node, *client)};
    RangeComparison{node, *client, ranges_under(before, principal, client->gateway),
                    ranges_under(after, principal, client->gateway), local}
        .compare(stale);
    if (local && client->profile) compare_own_settings(*recorded_profile(*client), *local, stale);
    const bool has_other_ranges = !stale.missing.empty() || !stale.obsolete.empty();
    if (has_other_ranges || !stale.tunnel.empty() || !stale.dns.empty() || stale.mtu)
      out.push_back(std::move(stale));
  }
  return out;
}

}  // namespace ginnel::node
