#include "node/routing/routes/client_routes.h"

namespace ginnel::node {

bool ClientRoutes::configure(Settings settings) {
  if (settings == settings_) return false;
  settings_ = std::move(settings);
  // If the gateway is one of a range's routers, it is the nearest one.
  std::set<Prefix> local(settings_.via_gateway.begin(), settings_.via_gateway.end());
  for (const LocalRange& entry : settings_.policy.local) local.insert(entry.range);
  table_.set_local_ranges(std::move(local));
  return true;
}

// The order is: the client's subnets, the gateway's subnets, the client's exit node, and the
// gateway's exit node.
const RouteTable::Route* ClientRoutes::find(const RouteTable& gateway,
                                            const Address& remote) const {
  static const RouteTable::Route kMissingRouter{kAllIpv4, {}};
  const RouteTable::Route* own = table_.find_range(remote);
  const RouteTable::Route* shared = gateway.find(remote);
  if (own && !is_exit(own->first)) return own->second.all.empty() ? shared : own;
  if (shared && !is_exit(shared->first)) return shared;
  if (!shared && !has_exit_rule()) return nullptr;

  const Prefix host = Prefix::host(remote);
  const auto is_subnet_of_host = [&](const Prefix& range) {
    return !is_exit(range) && covers(range, host);
  };
  if (std::ranges::any_of(settings_.policy.advertised, is_subnet_of_host)) return nullptr;
  if (any_covers(settings_.via_gateway, host)) return nullptr;
  // After a restart, a gateway can have its clients back before it knows an office's router. An
  // exit node must not get the office's packets meanwhile.
  const std::optional<Prefix> pending = table_.find_pending(remote);
  if (pending && !is_exit(*pending)) return &kMissingRouter;
  if (!has_exit_rule()) return shared;
  // Like a node, the client gets no internet access rather than that of an exit node which the
  // policy has not chosen.
  return own ? own : &kMissingRouter;
}

std::vector<Prefix> ClientRoutes::scope() const {
  std::vector<Prefix> out;
  for (const auto& [range, routers] : table_.ranges()) {
    if (!routers.all.empty()) out.push_back(range);
  }
  for (const Prefix& all : {kAllIpv4, kAllIpv6}) {
    if (has_exit_rule() && std::ranges::count(settings_.via_gateway, all) == 0) out.push_back(all);
  }
  return out;
}

// Until a rule has a router, its whole range is the best guess.
std::vector<Prefix> ClientRoutes::needed_ranges() const {
  if (has_exit_rule()) return {kAllIpv4, kAllIpv6};
  std::set<Prefix> out(settings_.via_gateway.begin(), settings_.via_gateway.end());
  for (const auto& [range, routers] : table_.ranges()) {
    if (!routers.all.empty()) out.insert(range);
  }
  for (const AcceptRule& rule : settings_.policy.accept) {
    const auto is_inside = [&](const Prefix& range) { return rule.applies_to(range); };
    if (std::ranges::none_of(out, is_inside) && !settings_.policy.find_conflict(*rule.range))
      out.insert(*rule.range);
  }
  return {out.begin(), out.end()};
}

}  // namespace ginnel::node
