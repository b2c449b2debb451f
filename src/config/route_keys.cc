#include "config/route_keys.h"

#include "config/values.h"

namespace ginnel::config {

std::optional<std::string> set_advertise(Config& c, const Value& v) {
  if (v.items.size() > kAdvertisedRoutesMax)
    return "has too many entries; the limit is " + std::to_string(kAdvertisedRoutesMax);
  for (const Value& item : v.items) {
    const auto route = AdvertisedRoute::parse(item.text);
    if (!route) return "must contain subnets such as \"192.168.7.0/24\", or \"0.0.0.0/0\"";
    if (std::ranges::count(c.routes.advertise, route->range, &AdvertisedRoute::range) > 0) {
      return "must not contain duplicate ranges";
    }
    c.routes.advertise.push_back(*route);
  }
  return std::nullopt;
}

std::optional<std::string> set_accept(Config& c, const Value& v) {
  for (const Value& item : v.items) {
    const auto rule = AcceptRule::parse(item.text);
    if (!rule)
      return "must contain rules such as \"192.168.7.0/24 via gw\" or \"any via role=router\"";
    c.routes.accept.push_back(*rule);
  }
  return std::nullopt;
}

std::optional<std::string> set_refuse(Config& c, const Value& v) {
  for (const Value& item : v.items) {
    const auto scope = RouteScope::parse(item.text);
    if (!scope) return "must contain subnets such as \"192.168.7.0/24\", \"any\" or \"0.0.0.0/0\"";
    c.routes.refuse.push_back(*scope);
  }
  return std::nullopt;
}

std::optional<std::string> set_peer_name(Config& c, const Value& v) {
  if (!is_node_name(v.text)) return "must be 1 to 63 characters from a-z, 0-9 and -";
  c.wireguard_peers.back().name = v.text;
  return std::nullopt;
}

std::optional<std::string> set_peer_key(Config& c, const Value& v) {
  const auto key = crypto::SessionPublic::from_base64(v.text);
  if (!key) return "must be a WireGuard public key: 44 characters of base64";
  c.wireguard_peers.back().public_key = *key;
  return std::nullopt;
}

std::optional<std::string> set_peer_endpoint(Config& c, const Value& v) {
  const auto endpoint = parse_hub_address(v.text);
  if (!endpoint || endpoint->key) return "must be \"HOST:PORT\"";
  c.wireguard_peers.back().endpoint = endpoint;
  return std::nullopt;
}

std::optional<std::string> set_peer_allowed(Config& c, const Value& v) {
  if (v.items.empty()) return "must contain at least one range";
  for (const Value& item : v.items) {
    const auto prefix = Prefix::parse(item.text);
    if (!prefix) return "must contain ranges such as \"10.66.9.1/32\"";
    // A default route would loop the tunnel's own packets back into it.
    const bool is_default_route = prefix->length == (prefix->address.is_v4() ? 96 : 0);
    if (is_default_route) return "must not contain a default route";
    c.wireguard_peers.back().allowed_ips.push_back(*prefix);
  }
  return std::nullopt;
}

std::optional<std::string> set_peer_psk(Config& c, const Value& v) {
  if (v.text.empty()) return "must be a file name";
  c.wireguard_peers.back().psk_file = v.text;
  return std::nullopt;
}

std::optional<std::string> set_peer_tags(Config& c, const Value& v) {
  std::vector<std::string> texts;
  for (const Value& item : v.items) texts.push_back(item.text);
  const auto tags = parse_tags(texts);
  if (!tags) return "must contain tags such as \"role=ops\"";
  c.wireguard_peers.back().tags = *tags;
  return std::nullopt;
}

std::optional<NodeTags> parse_tags(const std::vector<std::string>& texts) {
  NodeTags out;
  for (const std::string& text : texts) {
    const std::size_t at = text.find('=');
    if (!is_selector(text) || at == std::string::npos) return std::nullopt;
    out.emplace_back(text.substr(0, at), text.substr(at + 1));
  }
  return out;
}

}  // namespace ginnel::config
