#include "config/reload.h"

#include <algorithm>

namespace ginnel::config {
namespace {

struct ReloadableKey {
  std::string_view path;  // "section." stands for all keys of the section
  void (*apply)(Config& running, const Config& file);
};

constexpr ReloadableKey kReloadableKeys[] = {
    {"network.allow", [](Config& c, const Config& f) { c.network.allow = f.network.allow; }},
    {"network.metered", [](Config& c, const Config& f) { c.network.metered = f.network.metered; }},
    {"network.retain", [](Config& c, const Config& f) { c.network.retain = f.network.retain; }},
    {"network.resolve_timeout",
     [](Config& c, const Config& f) { c.network.resolve_timeout = f.network.resolve_timeout; }},
    {"network.ignore_unreadable",
     [](Config& c, const Config& f) { c.network.ignore_unreadable = f.network.ignore_unreadable; }},
    {"dns.names", [](Config& c, const Config& f) { c.dns.names = f.dns.names; }},
    {"tun.open_firewall",
     [](Config& c, const Config& f) { c.tun.open_firewall = f.tun.open_firewall; }},
    {"tun.trusted_interfaces",
     [](Config& c, const Config& f) { c.tun.trusted_interfaces = f.tun.trusted_interfaces; }},
    {"proxy.listen", [](Config& c, const Config& f) { c.proxy.listen = f.proxy.listen; }},
    {"link.overhead_max",
     [](Config& c, const Config& f) { c.link.overhead_max = f.link.overhead_max; }},
    {"paths.prefer", [](Config& c, const Config& f) { c.paths.prefer = f.paths.prefer; }},
    {"relay.rate", [](Config& c, const Config& f) { c.relay.rate = f.relay.rate; }},
    {"log.level", [](Config& c, const Config& f) { c.log.level = f.log.level; }},
    {"routes.", [](Config& c, const Config& f) { c.routes = f.routes; }},
    {"ports.", [](Config& c, const Config& f) { c.ports = f.ports; }},
    {"punch.", [](Config& c, const Config& f) { c.punch = f.punch; }},
    {"http.", [](Config& c, const Config& f) { c.http = f.http; }},
    {"uplinks.", [](Config& c, const Config& f) { c.uplinks = f.uplinks; }},
    {"hub.relay_rate",
     [](Config& c, const Config& f) {
       if (!c.hub || !f.hub) return;
       c.hub->relay_rate = f.hub->relay_rate;
       c.hub->is_relay_off = f.hub->is_relay_off;
     }},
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
    const auto reloadable = std::ranges::find_if(kReloadableKeys, [&](const ReloadableKey& key) {
      return key.path.ends_with('.') ? path.starts_with(key.path) : path == key.path;
    });
    if (reloadable == std::end(kReloadableKeys) || !before || !after) {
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
