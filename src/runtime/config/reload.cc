#include "runtime/config/reload.h"

#include <algorithm>
#include <array>

namespace ginnel::config {
namespace {

struct ReloadableKey {
  std::string_view path;
  void (*apply)(Config& running, const Config& file);
};

constexpr std::array kReloadableKeys = {
    ReloadableKey{"network.allow",
                  [](Config& c, const Config& f) { c.network.allow = f.network.allow; }},
    ReloadableKey{"network.retain",
                  [](Config& c, const Config& f) { c.network.retain = f.network.retain; }},
    ReloadableKey{
        "network.resolve_timeout",
        [](Config& c, const Config& f) { c.network.resolve_timeout = f.network.resolve_timeout; }},
    ReloadableKey{"dns.names", [](Config& c, const Config& f) { c.dns.names = f.dns.names; }},
    ReloadableKey{"routes.advertise",
                  [](Config& c, const Config& f) { c.routes.advertise = f.routes.advertise; }},
    ReloadableKey{"routes.accept",
                  [](Config& c, const Config& f) { c.routes.accept = f.routes.accept; }},
    ReloadableKey{"routes.refuse",
                  [](Config& c, const Config& f) { c.routes.refuse = f.routes.refuse; }},
    ReloadableKey{"routes.kill_switch",
                  [](Config& c, const Config& f) { c.routes.kill_switch = f.routes.kill_switch; }},
    ReloadableKey{"routes.udp_servers",
                  [](Config& c, const Config& f) { c.routes.udp_servers = f.routes.udp_servers; }},
    ReloadableKey{"routes.local",
                  [](Config& c, const Config& f) { c.routes.local = f.routes.local; }},
    ReloadableKey{
        "tun.trusted_interfaces",
        [](Config& c, const Config& f) { c.tun.trusted_interfaces = f.tun.trusted_interfaces; }},
    ReloadableKey{"ports.serve", [](Config& c, const Config& f) { c.ports.serve = f.ports.serve; }},
    ReloadableKey{"ports.forward",
                  [](Config& c, const Config& f) { c.ports.forward = f.ports.forward; }},
    ReloadableKey{"proxy.listen",
                  [](Config& c, const Config& f) { c.proxy.listen = f.proxy.listen; }},
    ReloadableKey{"punch.enable",
                  [](Config& c, const Config& f) { c.punch.enable = f.punch.enable; }},
    ReloadableKey{"punch.search",
                  [](Config& c, const Config& f) { c.punch.search = f.punch.search; }},
    ReloadableKey{
        "punch.probes_per_second",
        [](Config& c, const Config& f) { c.punch.probes_per_second = f.punch.probes_per_second; }},
    ReloadableKey{"http.listen", [](Config& c, const Config& f) { c.http = f.http; }},
    ReloadableKey{"http.public", [](Config& c, const Config& f) { c.http = f.http; }},
    ReloadableKey{"http.public_metrics", [](Config& c, const Config& f) { c.http = f.http; }},
    ReloadableKey{"http.names", [](Config& c, const Config& f) { c.http = f.http; }},
    ReloadableKey{"link.overhead_max",
                  [](Config& c, const Config& f) { c.link.overhead_max = f.link.overhead_max; }},
    ReloadableKey{"paths.prefer", [](Config& c, const Config& f) { c.paths = f.paths; }},
    ReloadableKey{"uplinks.exclude", [](Config& c, const Config& f) { c.uplinks = f.uplinks; }},
    ReloadableKey{"uplinks.bypass_vpn", [](Config& c, const Config& f) { c.uplinks = f.uplinks; }},
    ReloadableKey{"relay.rate", [](Config& c, const Config& f) { c.relay.rate = f.relay.rate; }},
    ReloadableKey{"hub.relay_rate",
                  [](Config& c, const Config& f) {
                    if (!c.hub || !f.hub) return;
                    c.hub->relay_rate = f.hub->relay_rate;
                    c.hub->is_relay_off = f.hub->is_relay_off;
                  }},
    ReloadableKey{"log.level", [](Config& c, const Config& f) { c.log.level = f.log.level; }},
};

const Setting* find_setting(const std::vector<Setting>& settings, std::string_view path) {
  const auto found = std::ranges::find(settings, path, &Setting::path);
  return found == settings.end() ? nullptr : &*found;
}

// Returns the union of both key sets, in file order.
std::vector<std::string> all_paths(const LoadedConfig& running, const LoadedConfig& file) {
  std::vector<std::string> out;
  for (const Setting& setting : file.settings) out.push_back(setting.path);
  for (const Setting& setting : running.settings) {
    if (!find_setting(file.settings, setting.path)) out.push_back(setting.path);
  }
  return out;
}

// Replaces all rules. Returns true if they changed.
bool apply_rules(LoadedConfig& running, const LoadedConfig& file) {
  const auto is_rule = [](const Setting& setting) { return setting.path.starts_with("allow["); };
  std::erase_if(running.settings, is_rule);
  std::ranges::copy_if(file.settings, std::back_inserter(running.settings), is_rule);
  return std::exchange(running.config.allow, file.config.allow) != file.config.allow;
}

}  // namespace

ReloadPlan apply_reload(LoadedConfig& running, const LoadedConfig& file) {
  ReloadPlan out;
  if (apply_rules(running, file)) out.changed.emplace_back("allow");
  for (const std::string& path : all_paths(running, file)) {
    const Setting* before = find_setting(running.settings, path);
    const Setting* after = find_setting(file.settings, path);
    if (before && after && before->toml == after->toml) continue;
    const auto reloadable = std::ranges::find(kReloadableKeys, path, &ReloadableKey::path);
    if (reloadable == kReloadableKeys.end() || !before || !after) {
      out.restart.push_back(path);
      continue;
    }
    reloadable->apply(running.config, file.config);
    *std::ranges::find(running.settings, path, &Setting::path) = *after;
    out.changed.push_back(path);
  }
  return out;
}

}  // namespace ginnel::config
