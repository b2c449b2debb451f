#include "daemon/routing/saved_scope.h"

#include <cctype>
#include <sstream>

#include "daemon/routing/accept_rules.h"
#include "io/file.h"
#include "node/node.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/routing/routes/route_selector.h"

namespace ginnel::daemon {
namespace {

constexpr std::size_t kScopeBytesMax = std::size_t{16} << 20;

// The name becomes a part of nft's input.
bool is_plain_device_name(std::string_view name) {
  return std::ranges::all_of(name, [](unsigned char c) { return std::isalnum(c) != 0; });
}

void parse_scope_line(const std::string& key, const std::string& value, SavedScope& out) {
  if (key == "device" && is_plain_device_name(value)) out.device = value;
  if (key == "exit") out.uses_exit = true;
  if (const auto address = Address::parse(value); address && key == "address")
    out.addresses.push_back(*address);
  if (const auto rule = AcceptRule::parse(value); rule && rule->range) {
    if (key == "assigned") out.assigned.push_back(*rule);
    if (key == "offered") out.offered[*rule->range] = rule->via;
  }
  const auto range = Prefix::parse(value);
  if (!range) return;
  if (key == "overlay") out.overlay_v4 = *range;
  if (key == "client") out.client_routes.push_back(*range);
  if (key == "subnet" && !is_exit(*range)) out.subnets.insert(*range);
  if (key == "local") out.local.insert(*range);
  if (key == "lan") out.shared_lans.insert(*range);
  if (key == "member") out.members.insert(*range);
}

}  // namespace

std::optional<SavedScope> SavedScope::read(const std::filesystem::path& state_directory) {
  const auto bytes =
      io::read_file(state_directory / store::kSavedScopeFile, {.bytes_max = kScopeBytesMax});
  if (!bytes) return std::nullopt;
  SavedScope out = parse(std::string(as_string_view(*bytes)));
  if (out.addresses.empty() || !out.overlay_v4.address.is_v4()) return std::nullopt;
  return out;
}

SavedScope SavedScope::parse(const std::string& text) {
  SavedScope out;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    const std::size_t space = line.find(' ');
    if (space != std::string::npos)
      parse_scope_line(line.substr(0, space), line.substr(space + 1), out);
  }
  return out;
}

std::string SavedScope::text() const {
  std::string out = "device " + device + "\noverlay " + overlay_v4.text() + "\n";
  if (uses_exit) out += "exit yes\n";
  const auto add = [&](const std::string& key, const auto& values) {
    for (const auto& value : values) out += key + " " + value.text() + "\n";
  };
  add("address", addresses);
  add("client", client_routes);
  add("subnet", subnets);
  add("local", local);
  add("assigned", assigned);
  for (const auto& [range, via] : offered) add("offered", std::array{AcceptRule{range, via}});
  add("lan", shared_lans);
  add("member", members);
  return out;
}

Result<void, Error> SavedScope::write(const std::filesystem::path& state_directory) const {
  return io::write_file(state_directory / store::kSavedScopeFile, bytes_of(text()), {.mode = 0600});
}

void SavedScope::update_routes(const runtime::Engine& engine) {
  const node::Node& node = engine.node();
  uses_exit = daemon::uses_exit(engine);
  if (node.access().network().is_known()) assigned = node.access().network().assigned_routes();
  const std::vector<AcceptRule> rules = accept_rules(engine.config().routes, assigned);
  subnets = named_subnets(rules);
  TunnelScope configured = configured_scope(engine.config(), {});
  local = std::move(configured.local);
  local.merge(configured.advertised);
  std::erase_if(offered, [&](const auto& entry) {
    return std::ranges::none_of(rules, [&](const AcceptRule& rule) {
      return rule.via == entry.second && rule.applies_to(entry.first);
    });
  });
  const Ranges named = subnets;
  for (const node::RouteEntry& entry : node.routes().entries()) {
    if (!entry.is_accepted || is_exit(entry.range)) continue;
    subnets.insert(entry.range);
    if (offered.contains(entry.range) || is_covered(entry.range, named)) continue;
    const auto rule = std::ranges::find_if(rules, [&](const AcceptRule& candidate) {
      return candidate.applies_to(entry.range) && node.routes().selects(candidate, entry.router);
    });
    if (rule != rules.end()) offered[entry.range] = rule->via;
  }
  if (offered.size() > kOfferedMax)
    std::erase_if(offered, [&](const auto& entry) { return !subnets.contains(entry.first); });
  for (const auto& [range, via] : offered) subnets.insert(range);
  subnets.merge(node.routes().pending_subnets());
}

TunnelScope configured_scope(const config::Config& config, const io::TunSetup& setup) {
  TunnelScope out{.native_ipv6 = config.routes.native_ipv6,
                  .pins_overlay = config.routes.kill_switch,
                  .local = {config.routes.local.begin(), config.routes.local.end()},
                  .trusted_interfaces = config.tun.trusted_interfaces};
  for (const auto& own : setup.addresses) out.overlay.insert(Prefix::make(own.address, own.length));
  for (const io::Route& route : setup.routes) out.subnets.insert(route.target);
  for (const AdvertisedRoute& own : config.routes.advertise) {
    if (!is_exit(own.range)) out.advertised.insert(own.range);
  }
  return out;
}

}  // namespace ginnel::daemon
