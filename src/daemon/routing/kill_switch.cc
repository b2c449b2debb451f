#include "daemon/routing/kill_switch.h"

#include "base/join_text.h"
#include "daemon/host_network/host_journal.h"
#include "io/file.h"
#include "io/linux/port_owner.h"
#include "io/linux/privileges.h"
#include "store/state_store.h"

namespace ginnel::daemon {
namespace {

// The table as input for `nft -f`. It exists while routes.kill_switch is in effect.
using store::kKillSwitchFile;
constexpr const char* kKillSwitchSuffix = "_kill_switch";

}  // namespace

KillSwitch::KillSwitch(const std::filesystem::path& state_directory)
    : directory_(state_directory),
      routing_table_(routing_table_of(state_directory)),
      table_("ginnel_" + std::to_string(routing_table_) + kKillSwitchSuffix),
      routes_(routing_table_) {}

Result<void, Error> KillSwitch::load_table(const std::string& body, bool is_configured) {
  const auto file = directory_ / kKillSwitchFile;
  if (!is_configured) io::remove_file(file);
  if (!body.empty()) store_routing_table(directory_, routing_table_);
  was_damaged_ |= table_.is_damaged();
  const std::uint64_t version = table_.version();
  const auto done = table_.load(body);
  failure_ = done ? std::nullopt : std::optional(done.error());
  // The file is best effort, because `up --block-only` builds the rules again during boot.
  if (done && is_configured && (table_.version() != version || io::is_missing(file)))
    (void)io::write_file(file, bytes_of(table_.script(body)), {.mode = 0600});
  return done;
}

bool KillSwitch::was_configured() const {
  std::error_code ignored;
  return exists(directory_ / kKillSwitchFile, ignored);
}

Result<void, Error> KillSwitch::load(const Firewall& firewall) {
  return load_table(firewall.kill_switch_table(), true);
}

Result<void, Error> KillSwitch::unload() {
  tcp_servers_.reset();
  return load_table("", false);
}

Result<void, Error> KillSwitch::block(Purpose purpose, Firewall firewall, bool is_configured) {
  using enum HostRoutes::Block;
  const bool needs_routes = firewall.scope.uses_exit && purpose == Purpose::kStayDown;
  if (!tcp_servers_) tcp_servers_ = io::exposed_tcp_ports();
  firewall.tcp_servers = *tcp_servers_;
  const auto route = [&](HostRoutes::Block block) {
    routes_.plan_block(firewall.host, block);
    return routes_.apply();
  };
  // This comes first, so that it blocks even if nft hangs. An earlier route may block more.
  if (needs_routes && !routes_.blocking_table()) (void)route(kNewIpv4);
  if (auto done = load_table(firewall.kill_switch_table(), is_configured); !done) {
    (void)route(firewall.scope.uses_exit ? kAll : kNothing);
    return done;
  }
  return route(needs_routes ? kNewIpv4 : kNothing);
}

Result<void, Error> KillSwitch::lift() {
  routes_.plan_block({}, HostRoutes::Block::kNothing);
  if (auto done = routes_.apply(); !done) return done;
  return unload();
}

std::optional<Error> KillSwitch::find_foreign() const {
  // Other users see routes but no firewall tables, and the system's node is not theirs.
  if (!io::has_capability(CAP_NET_ADMIN)) return std::nullopt;
  std::vector<std::string> commands;
  for (const std::string& name : nft_table_names()) {
    if (name.starts_with("ginnel_") && name.ends_with(kKillSwitchSuffix) && name != table_.name())
      commands.push_back("nft delete table inet " + name);
  }
  for (const io::Route& route : HostRoutes::blocking_routes()) {
    if (routes_.owns(route.table)) continue;
    const std::string ip = route.target.address.is_v4() ? "ip" : "ip -6";
    commands.push_back(ip + " route flush table " + std::to_string(route.table));
  }
  if (commands.empty()) return std::nullopt;
  return Error{Errc::kConflict,
               "the kill switch of another node or of a saved ruleset blocks internet access",
               "unless a node uses it: " + join_text(commands, "; ")};
}

Repair KillSwitch::take_repair() {
  const bool was_damaged = std::exchange(was_damaged_, false);
  if (failure_) return {"its rules differ from the configuration", failure_};
  return {was_damaged ? "its rules were changed" : ""};
}

}  // namespace ginnel::daemon
