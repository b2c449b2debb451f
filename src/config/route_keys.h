// Key::assign (schema.h) for routes and WireGuard clients.
#pragma once
#include "config/schema.h"

namespace ginnel::config {

std::optional<std::string> set_advertise(Config& c, const Value& v);
std::optional<std::string> set_accept(Config& c, const Value& v);
std::optional<std::string> set_refuse(Config& c, const Value& v);
std::optional<std::string> set_peer_name(Config& c, const Value& v);
std::optional<std::string> set_peer_key(Config& c, const Value& v);
std::optional<std::string> set_peer_endpoint(Config& c, const Value& v);
std::optional<std::string> set_peer_allowed(Config& c, const Value& v);
std::optional<std::string> set_peer_psk(Config& c, const Value& v);
std::optional<std::string> set_peer_tags(Config& c, const Value& v);

// Parses strings such as "role=ops". Returns nullopt if any is invalid.
std::optional<NodeTags> parse_tags(const std::vector<std::string>& texts);

}  // namespace ginnel::config
