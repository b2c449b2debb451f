#include "config/schema.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <vector>

#include "config/etcd_keys.h"
#include "config/http_keys.h"
#include "config/port_keys.h"
#include "config/route_keys.h"
#include "config/tcp_keys.h"
#include "config/values.h"
#include "proto/wire/fields.h"
#include "proto/wire/tags.h"
#include "proto/wireguard/key_pair.h"

namespace ginnel::config {
namespace {

using AssignError = std::optional<std::string>;  // nullopt on success

template <class Int>
AssignError assign_in_range(Int& field, std::int64_t value, std::int64_t low, std::int64_t high) {
  if (value < low || value > high)
    return "must be from " + std::to_string(low) + " to " + std::to_string(high);
  field = static_cast<Int>(value);
  return std::nullopt;
}

AssignError assign_duration(Nanoseconds& field, const std::string& text, Nanoseconds low,
                            Nanoseconds high) {
  const auto value = parse_duration(text);
  if (!value) return "must be a duration such as \"10s\"";
  if (*value < low || *value > high)
    return "must be from " + format_duration(low) + " to " + format_duration(high);
  field = *value;
  return std::nullopt;
}

// Returns the value of a setting in a file that does not mention it. Here and below,
// `field` returns a pointer to the setting's member of the given Config.
auto default_of(auto field) {
  Config config;
  config.hub = Config::Hub{};
  config.wireguard_peers.emplace_back();
  return *field(config);
}

Key boolean_key(std::string_view path, bool* (*field)(Config&)) {
  return {path, KeyType::kBoolean, default_of(field) ? "true" : "false",
          [=](Config& c, const Value& v) -> AssignError {
            *field(c) = v.boolean;
            return std::nullopt;
          }};
}

Key integer_key(std::string_view path, auto field, std::int64_t low, std::int64_t high) {
  return {
      path, KeyType::kInteger, std::to_string(default_of(field)),
      [=](Config& c, const Value& v) { return assign_in_range(*field(c), v.integer, low, high); }};
}

Key duration_key(std::string_view path, Nanoseconds* (*field)(Config&), Nanoseconds low,
                 Nanoseconds high) {
  return {path, KeyType::kString, toml_string(format_duration(default_of(field))),
          [=](Config& c, const Value& v) { return assign_duration(*field(c), v.text, low, high); }};
}

template <class T>
struct Choice {
  std::string_view name;
  T value;
};

template <class T>
Key choice_key(std::string_view path, T* (*field)(Config&), std::vector<Choice<T>> choices) {
  const auto chosen = std::ranges::find(choices, default_of(field), &Choice<T>::value);
  return {path, KeyType::kString, toml_string(chosen->name),
          [=](Config& c, const Value& v) -> AssignError {
            std::string names;
            for (const auto& choice : choices) {
              if (choice.name == v.text) {
                *field(c) = choice.value;
                return std::nullopt;
              }
              names += (names.empty() ? "" : ", ") + toml_string(choice.name);
            }
            return "must be one of " + names;
          }};
}

Key auto_or_off_key(std::string_view path, bool* (*field)(Config&)) {
  return choice_key<bool>(path, field, {{"auto", true}, {"off", false}});
}

AssignError set_name(Config& c, const Value& v) {
  if (!is_node_name(v.text)) return "must be 1 to 63 characters from a-z, 0-9 and -";
  c.node.name = v.text;
  return std::nullopt;
}

AssignError set_listen(Config& c, const Value& v) {
  if (v.type == ValueType::kList && v.items.size() != 1)
    return "must contain exactly one entry; a node uses a single socket";
  const Value& only = v.type == ValueType::kList ? v.items[0] : v;
  c.node.listen = parse_listen(only.scalar_text());
  if (!c.node.listen) return "must be a port or \"ADDR:PORT\", such as 7700 or \"10.0.0.5:7700\"";
  return std::nullopt;
}

AssignError set_node_public(Config& c, const Value& v) {
  c.node.public_address = parse_public_address(v.text);
  if (!c.node.public_address) return "must be the router's public \"HOST:PORT\"";
  return std::nullopt;
}
AssignError set_udp_servers(Config& c, const Value& v) {
  for (const Value& item : v.items) {
    std::uint16_t first = 0;
    const char* const end = item.text.data() + item.text.size();
    auto parsed = std::from_chars(item.text.data(), end, first);
    std::uint16_t last = first;
    if (parsed.ptr != end && *parsed.ptr == '-')
      parsed = std::from_chars(parsed.ptr + 1, end, last);
    if (parsed.ec != std::errc() || parsed.ptr != end || first == 0 || last < first)
      return "must contain ports or ranges, such as \"51820\" or \"60000-61000\"";
    c.routes.udp_servers.emplace_back(first, last);
  }
  return std::nullopt;
}
AssignError set_local_ranges(Config& c, const Value& v) {
  for (const Value& item : v.items) {
    const auto range = Prefix::parse(item.text);
    if (!range || is_exit(*range) || !is_routable(*range))
      return "must contain addresses, or subnets no larger than /8, such as \"192.168.7.0/24\"";
    c.routes.local.push_back(*range);
  }
  return std::nullopt;
}

// Sanity limit.
constexpr std::size_t kHubsMax = 64;

AssignError set_hubs(Config& c, const Value& v) {
  if (v.items.size() > kHubsMax)
    return "has too many entries; the limit is " + std::to_string(kHubsMax);
  for (const Value& item : v.items) {
    const auto hub = parse_hub_address(item.text);
    if (!hub) return "must contain \"HOST:PORT\" or \"KEY@HOST:PORT\"";
    c.network.hubs.push_back(*hub);
  }
  return std::nullopt;
}

AssignError set_cidr(Config& c, const Value& v) {
  const auto prefix = Prefix::parse(v.text);
  const bool is_valid = prefix && prefix->address.is_v4() && prefix->length >= 96 + 8 &&
                        prefix->length <= 96 + 30 && v.text.contains('/');
  if (!is_valid) return "must be an IPv4 range from /8 to /30, such as \"10.66.0.0/16\"";
  c.network.cidr = prefix;
  return std::nullopt;
}

AssignError set_secret_file(Config& c, const Value& v) {
  if (v.text.empty()) return "must be a file name";
  c.network.secret_file = v.text;
  return std::nullopt;
}

// Larger sets are better served by certificates.
constexpr std::size_t kAllowMax = 4096;

AssignError set_allow(Config& c, const Value& v) {
  if (v.items.size() > kAllowMax)
    return "has too many entries; the limit is " + std::to_string(kAllowMax);
  std::vector<Id> ids;
  for (const Value& item : v.items) {
    const auto id = Id::parse(item.text);
    if (!id) return "must contain Ids (C or S followed by a UUID), as in the list of peers";
    ids.push_back(*id);
  }
  c.network.allow = std::move(ids);
  return std::nullopt;
}

AssignError set_ignore_unreadable(Config& c, const Value& v) {
  constexpr std::size_t kCodeDigits = 16;
  const bool is_code =
      v.text.size() == kCodeDigits && v.text.find_first_not_of("0123456789abcdef") == v.text.npos;
  if (!is_code && v.text != "none")
    return "must be the override code from the node's status, or \"none\"";
  c.network.ignore_unreadable = is_code ? v.text : "";
  return std::nullopt;
}

AssignError set_heartbeat(Config& c, const Value& v) {
  if (v.text == "auto") return std::nullopt;
  Nanoseconds interval{};
  const AssignError error = assign_duration(interval, v.text, 500ms, 60s);
  if (error) return *error + ", or \"auto\"";
  c.network.heartbeat = interval;
  return std::nullopt;
}

// Accepts only "auto", because addresses are assigned by the enrolling hub.
AssignError only_auto(Config&, const Value& v) {
  if (v.text != "auto") return "must be \"auto\": addresses are assigned automatically";
  return std::nullopt;
}
AssignError set_tun_mtu(Config& c, const Value& v) {
  if (v.type == ValueType::kString && v.text == "auto") return std::nullopt;
  // The MTU may range from the IPv6 minimum to WireGuard's default.
  constexpr std::string_view kMessage = "must be \"auto\" or a number from 1280 to 1420";
  if (v.type != ValueType::kInteger || v.integer < 1280 || v.integer > 1420)
    return std::string(kMessage);
  c.tun.mtu = static_cast<std::uint16_t>(v.integer);
  return std::nullopt;
}
AssignError set_tun_queues(Config& c, const Value& v) {
  if (v.type == ValueType::kString && v.text == "auto") return std::nullopt;
  if (v.type != ValueType::kInteger || v.integer < 1 ||
      v.integer > std::int64_t{wireguard::kQueuesMax})
    return "must be \"auto\" or a number from 1 to " + std::to_string(wireguard::kQueuesMax);
  c.tun.queues = static_cast<std::size_t>(v.integer);
  return std::nullopt;
}

AssignError set_overhead_max(Config& c, const Value& v) {
  const auto ratio = parse_percent(v.text);
  if (!ratio) return "must be from \"0%\" to \"100%\"";
  c.link.overhead_max = *ratio;
  return std::nullopt;
}

AssignError set_hub_public(Config& c, const Value& v) {
  const auto items = v.type == ValueType::kList ? std::span(v.items) : std::span(&v, 1);
  if (items.empty() || items.size() > kPublicAddressesMax)
    return "must contain 1 to " + std::to_string(kPublicAddressesMax) + " addresses";
  std::vector<HubAddress> addresses;
  for (const Value& item : items) {
    auto address = parse_public_address(item.text);
    if (!address) {
      return "must be a reachable address or name, such as \"203.0.113.9:7700\" or "
             "\"hub.example.net:7700\"";
    }
    addresses.push_back(*std::move(address));
  }
  c.hub->public_addresses = std::move(addresses);
  return std::nullopt;
}
AssignError assign_relay_rate(std::uint64_t& out, const Value& v) {
  const auto rate = parse_rate(v.text);
  if (!rate) return "must be \"unlimited\", or an integer followed by kbit, mbit or gbit";
  if (*rate != 0 && *rate < 100'000) return "must be at least 100kbit";
  out = *rate;
  return std::nullopt;
}
AssignError set_relay_rate(Config& c, const Value& v) {
  c.hub->is_relay_off = v.text == "off";
  if (c.hub->is_relay_off) return std::nullopt;
  const AssignError error = assign_relay_rate(c.hub->relay_rate, v);
  if (!error) return std::nullopt;
  return *error + "; \"off\" disables relaying";
}
AssignError assign_interfaces(std::vector<std::string>& out, const Value& v) {
  for (const Value& item : v.items) {
    const std::string& name = item.text;
    if (name.empty() || name.find_first_of("/ ,?[") != std::string::npos ||
        name.find('*') < name.size() - 1)
      return "must contain interface names, such as \"eth1\" or \"wwan*\"";
    out.push_back(name);
  }
  return std::nullopt;
}
AssignError set_probe_port(Config& c, const Value& v) {
  std::uint16_t port = 0;
  AssignError error = assign_in_range(port, v.integer, 1, 65'535);
  if (!error) c.hub->probe_port = port;
  return error;
}

template <std::string Config::Control::* Group>
AssignError set_control_group(Config& c, const Value& v) {
  const bool has_invalid_char = v.text.find_first_of(" :/\n\t") != std::string::npos;
  if (v.text.empty() || has_invalid_char) return "must be the name of a local group";
  c.control.*Group = v.text;
  return std::nullopt;
}

// Without its separator, "example.org" would also match "ann@not-example.org".
AssignError set_enroll_owner_suffix(Config& c, const Value& v) {
  if (!v.text.starts_with('@') || v.text.size() < 2 || !wire::is_valid_new_owner("a" + v.text))
    return "must be @ and a lowercase domain, such as \"@example.org\"";
  c.enroll.owner_suffix = v.text;
  return std::nullopt;
}
AssignError set_enroll_tags(Config& c, const Value& v) {
  std::vector<std::string> texts;
  for (const Value& item : v.items) texts.push_back(item.text);
  const auto tags = parse_tags(texts);
  if (!tags) return "must contain tags such as \"role=staff\"";
  c.enroll.tags = {tags->begin(), tags->end()};
  if (c.enroll.tags.size() != tags->size() || !wire::are_valid_tags(wire::to_tags(c.enroll.tags)))
    return "must contain at most 16 tags and 256 bytes, with unique keys";
  return std::nullopt;
}
AssignError set_enroll_gateway(Config& c, const Value& v) {
  if (!is_node_name(v.text) && !Id::parse(v.text)) return "must be the name or Id of a node";
  c.enroll.gateway = v.text;
  return std::nullopt;
}
AssignError set_enroll_fallback_dns(Config& c, const Value& v) {
  for (const Value& item : v.items) {
    if (v.items.size() > 2 || !Address::parse(item.text))
      return "must contain at most two IP addresses";
    c.enroll.fallback_dns.push_back(item.text);
  }
  return std::nullopt;
}

bool all_strings(const Value& list) {
  return std::ranges::all_of(list.items,
                             [](const Value& v) { return v.type == ValueType::kString; });
}

}  // namespace

// A key without an initializer in Config names its empty value here, such as "[]" or "auto".
std::span<const Key> keys() {
  static const std::array kKeys = {
      Key{"node.name", KeyType::kString, "", set_name},
      Key{"node.listen", KeyType::kListen, "", set_listen},
      Key{"node.public", KeyType::kString, "", set_node_public},
      Key{"network.hubs", KeyType::kStringList, "[]", set_hubs},
      Key{"network.proxy", KeyType::kString, "", set_proxy},
      Key{"network.cidr", KeyType::kString, "", set_cidr},
      Key{"network.secret_file", KeyType::kString, "", set_secret_file},
      Key{"network.allow", KeyType::kStringList, "", set_allow},
      choice_key<Connect>("network.connect", [](Config& c) { return &c.network.connect; },
                          {{"on-demand", Connect::kOnDemand}, {"eager", Connect::kEager}}),
      choice_key<WhenHubsLost>(
          "network.when_hubs_lost", [](Config& c) { return &c.network.when_hubs_lost; },
          {{"continue", WhenHubsLost::kContinue}, {"stop", WhenHubsLost::kStop}}),
      Key{"network.heartbeat", KeyType::kString, "\"auto\"", set_heartbeat},
      boolean_key("network.lan_discovery", [](Config& c) { return &c.network.lan_discovery; }),
      boolean_key("network.metered", [](Config& c) { return &c.network.metered; }),
      duration_key(
          "network.resolve_timeout", [](Config& c) { return &c.network.resolve_timeout; }, 0s,
          10min),
      duration_key(
          "network.retain", [](Config& c) { return &c.network.retain; }, 1s, 10min),
      Key{"network.ignore_unreadable", KeyType::kString, "\"none\"", set_ignore_unreadable},
      integer_key(
          "network.watch_limit", [](Config& c) { return &c.network.watch_limit; }, 0, 100'000),
      choice_key<TunEnable>(
          "tun.enable", [](Config& c) { return &c.tun.enable; },
          {{"auto", TunEnable::kAuto}, {"yes", TunEnable::kYes}, {"no", TunEnable::kNo}}),
      Key{"tun.address", KeyType::kString, "\"auto\"", only_auto},
      Key{"tun.mtu", KeyType::kStringOrInteger, "\"auto\"", set_tun_mtu},
      Key{"tun.queues", KeyType::kStringOrInteger, "\"auto\"", set_tun_queues},
      boolean_key("tun.require_firewall", [](Config& c) { return &c.tun.require_firewall; }),
      choice_key<std::optional<bool>>("tun.open_firewall",
                                      [](Config& c) { return &c.tun.open_firewall; },
                                      {{"auto", std::nullopt}, {"yes", true}, {"no", false}}),
      Key{"tun.trusted_interfaces", KeyType::kStringList, "[]",
          [](Config& c, const Value& v) { return assign_interfaces(c.tun.trusted_interfaces, v); }},
      auto_or_off_key("dns.names", [](Config& c) { return &c.dns.names; }),
      Key{"routes.advertise", KeyType::kStringList, "[]", set_advertise},
      Key{"routes.accept", KeyType::kStringList, "[]", set_accept},
      Key{"routes.refuse", KeyType::kStringList, "[]", set_refuse},
      boolean_key("routes.kill_switch", [](Config& c) { return &c.routes.kill_switch; }),
      boolean_key("routes.native_ipv6", [](Config& c) { return &c.routes.native_ipv6; }),
      Key{"routes.udp_servers", KeyType::kStringList, "[]", set_udp_servers},
      Key{"routes.local", KeyType::kStringList, "[]", set_local_ranges},
      Key{"ports.serve", KeyType::kStringList, "[]", set_served_ports},
      Key{"ports.forward", KeyType::kStringList, "[]", set_forwarded_ports},
      Key{"proxy.listen", KeyType::kStringOrInteger, "\"off\"", set_proxy_listen},
      boolean_key("portmap.enable", [](Config& c) { return &c.portmap.enable; }),
      duration_key(
          "portmap.lease", [](Config& c) { return &c.portmap.lease; }, 4s, 24h),
      boolean_key("punch.enable", [](Config& c) { return &c.punch.enable; }),
      boolean_key("punch.search", [](Config& c) { return &c.punch.search; }),
      // At a lower rate, a birthday search outlasts the probing timeout, which the peer enforces
      // too.
      integer_key(
          "punch.probes_per_second", [](Config& c) { return &c.punch.probes_per_second; }, 150,
          10'000),
      auto_or_off_key("link.tcp", [](Config& c) { return &c.link.tcp; }),
      auto_or_off_key("link.repair", [](Config& c) { return &c.link.repair; }),
      Key{"link.overhead_max", KeyType::kString,
          toml_string(format_percent(Config::Link().overhead_max)), set_overhead_max},
      choice_key<path::Preference>("paths.prefer", [](Config& c) { return &c.paths.prefer; },
                                   {{"auto", path::Preference::kAuto},
                                    {"direct", path::Preference::kDirect},
                                    {"fastest", path::Preference::kFastest}}),
      Key{"uplinks.exclude", KeyType::kStringList, "[]",
          [](Config& c, const Value& v) { return assign_interfaces(c.uplinks.exclude, v); }},
      Key{"uplinks.metered", KeyType::kStringList, "[]",
          [](Config& c, const Value& v) { return assign_interfaces(c.uplinks.metered, v); }},
      boolean_key("uplinks.bypass_vpn", [](Config& c) { return &c.uplinks.bypass_vpn; }),
      boolean_key("uplinks.copies", [](Config& c) { return &c.uplinks.copies; }),
      Key{"uplinks.copy_rate", KeyType::kString, toml_string(format_rate(defaults::kCopyRate)),
          [](Config& c, const Value& v) { return assign_relay_rate(c.uplinks.copy_rate, v); }},
      boolean_key("relay.enable", [](Config& c) { return &c.relay.enable; }),
      Key{"relay.rate", KeyType::kString, toml_string(format_rate(Config::Relay().rate)),
          [](Config& c, const Value& v) { return assign_relay_rate(c.relay.rate, v); }},
      choice_key<GossipPreset>("gossip.preset", [](Config& c) { return &c.gossip.preset; },
                               {{"lan", GossipPreset::kLan},
                                {"wan", GossipPreset::kWan},
                                {"local", GossipPreset::kLocal}}),
      Key{"hub.public", KeyType::kStringOrList, "", set_hub_public},
      Key{"hub.probe_port", KeyType::kInteger, "", set_probe_port},
      Key{"hub.tcp", KeyType::kListen, "", set_hub_tcp},
      Key{"hub.tcp_front", KeyType::kString, "", set_hub_tcp_front},
      duration_key(
          "hub.election_timeout", [](Config& c) { return &c.hub->election_timeout; }, 100ms, 5s),
      Key{"hub.etcd", KeyType::kStringList, "", set_etcd_urls},
      duration_key(
          "hub.etcd_ttl", [](Config& c) { return &c.hub->etcd.ttl; }, 2s, 60s),
      Key{"hub.etcd_ca_file", KeyType::kString, "", set_etcd_text<&Config::Etcd::ca_file>},
      Key{"hub.etcd_cert_file", KeyType::kString, "", set_etcd_text<&Config::Etcd::cert_file>},
      Key{"hub.etcd_key_file", KeyType::kString, "", set_etcd_text<&Config::Etcd::key_file>},
      Key{"hub.etcd_user", KeyType::kString, "", set_etcd_text<&Config::Etcd::user>},
      Key{"hub.etcd_password_file", KeyType::kString, "",
          set_etcd_text<&Config::Etcd::password_file>},
      Key{"hub.relay_rate", KeyType::kString, toml_string(format_rate(Config::Hub().relay_rate)),
          set_relay_rate},
      Key{"control.read_group", KeyType::kString, "",
          set_control_group<&Config::Control::read_group>},
      Key{"control.app_group", KeyType::kString, "",
          set_control_group<&Config::Control::app_group>},
      Key{"control.admin_group", KeyType::kString, "",
          set_control_group<&Config::Control::admin_group>},
      Key{"control.enroll_group", KeyType::kString, "",
          set_control_group<&Config::Control::enroll_group>},
      Key{"enroll.owner_suffix", KeyType::kString, "", set_enroll_owner_suffix},
      Key{"enroll.tags", KeyType::kStringList, "[]", set_enroll_tags},
      duration_key(
          "enroll.duration", [](Config& c) { return &c.enroll.duration; }, 1h, 365 * 24h),
      Key{"enroll.gateway", KeyType::kString, "", set_enroll_gateway},
      Key{"enroll.fallback_dns", KeyType::kStringList, "[]", set_enroll_fallback_dns},
      Key{"http.listen", KeyType::kStringOrInteger, "\"auto\"", set_http_listen},
      boolean_key("http.public", [](Config& c) { return &c.http.is_public; }),
      boolean_key("http.public_metrics", [](Config& c) { return &c.http.has_public_metrics; }),
      Key{"http.names", KeyType::kStringList, "[]", set_http_names},
      choice_key<LogLevel>("log.level", [](Config& c) { return &c.log.level; },
                           {{"trace", LogLevel::kTrace},
                            {"debug", LogLevel::kDebug},
                            {"info", LogLevel::kInfo},
                            {"warn", LogLevel::kWarn},
                            {"error", LogLevel::kError}}),
      choice_key<LogFormat>("log.format", [](Config& c) { return &c.log.format; },
                            {{"auto", LogFormat::kAuto},
                             {"journald", LogFormat::kJournald},
                             {"text", LogFormat::kText},
                             {"json", LogFormat::kJson}}),
  };
  return kKeys;
}

std::span<const Key> wireguard_peer_keys() {
  static const std::array kKeys = {
      Key{"wireguard.peer.name", KeyType::kString, "", set_peer_name},
      Key{"wireguard.peer.public_key", KeyType::kString, "", set_peer_key},
      Key{"wireguard.peer.endpoint", KeyType::kString, "", set_peer_endpoint},
      Key{"wireguard.peer.allowed_ips", KeyType::kStringList, "", set_peer_allowed},
      Key{"wireguard.peer.psk_file", KeyType::kString, "", set_peer_psk},
      integer_key(
          "wireguard.peer.keepalive",
          [](Config& c) { return &c.wireguard_peers.back().keepalive_seconds; }, 0, 65'535),
      Key{"wireguard.peer.tags", KeyType::kStringList, "", set_peer_tags},
  };
  return kKeys;
}

std::span<const std::string_view> key_paths() {
  static const auto kPaths = [] {
    std::vector<std::string_view> out;
    for (const Key& key : keys()) out.push_back(key.path);
    return out;
  }();
  return kPaths;
}

std::span<const std::string_view> section_names() {
  static const auto kSections = [] {
    std::vector<std::string_view> out;
    for (const std::string_view path : key_paths()) {
      const std::string_view section = path.substr(0, path.find('.'));
      if (std::ranges::find(out, section) == out.end()) out.push_back(section);
    }
    return out;
  }();
  return kSections;
}

const Key* find_key(std::string_view path) {
  const auto found = std::ranges::find(keys(), path, &Key::path);
  return found == keys().end() ? nullptr : &*found;
}

bool is_secret(std::string_view path) {
  const std::string_view last = path.substr(path.rfind('.') + 1);
  constexpr std::array<std::string_view, 6> kWords = {"proxy", "secret",   "key",
                                                      "token", "password", "psk"};
  return std::ranges::any_of(kWords, [&](std::string_view word) { return last.contains(word); });
}

std::optional<std::string_view> type_mismatch(KeyType key_type, const Value& value) {
  const ValueType type = value.type;
  switch (key_type) {
    case KeyType::kString:
      return type == ValueType::kString ? std::nullopt : std::optional("a string");
    case KeyType::kStringList:
      if (type == ValueType::kList && all_strings(value)) return std::nullopt;
      return "a list of strings";
    case KeyType::kBoolean:
      return type == ValueType::kBoolean ? std::nullopt : std::optional("true or false");
    case KeyType::kInteger:
      return type == ValueType::kInteger ? std::nullopt : std::optional("an integer");
    case KeyType::kStringOrInteger:
      if (type == ValueType::kString || type == ValueType::kInteger) return std::nullopt;
      return "a string or an integer";
    case KeyType::kStringOrList:
      if (type == ValueType::kString || (type == ValueType::kList && all_strings(value)))
        return std::nullopt;
      return "a string or a list of strings";
    case KeyType::kListen:
      if (type == ValueType::kString || type == ValueType::kInteger) return std::nullopt;
      if (type == ValueType::kList && all_strings(value)) return std::nullopt;
      return "a port or \"ADDR:PORT\"";
  }
  return std::nullopt;
}

}  // namespace ginnel::config
