// Key::assign (schema.h) for the TCP keys.
#pragma once
#include "config/schema.h"
#include "config/values.h"
#include "proto/tcp_fallback/http.h"

namespace ginnel::config {

inline std::optional<std::string> set_proxy(Config& c, const Value& v) {
  const bool is_url = v.text.contains(':') && tcp_fallback::parse_proxy(v.text);
  if (!is_url && v.text != "auto" && v.text != "none") {
    return R"(must be "auto", "none" or "http://[USER:PASSWORD@]HOST:PORT")";
  }
  c.network.proxy = v.text;
  return std::nullopt;
}

inline std::optional<std::string> set_hub_tcp(Config& c, const Value& v) {
  constexpr std::size_t kPortsMax = 4;  // each is embedded in every token
  if (v.items.size() > kPortsMax)
    return "has too many entries; the limit is " + std::to_string(kPortsMax);
  for (const Value& item : v.type == ValueType::kList ? std::span(v.items) : std::span(&v, 1)) {
    const auto address = parse_listen(item.scalar_text());
    if (!address || address->port == 0)
      return R"(must be a port or "ADDR:PORT", such as 443, or a list)";
    c.hub->tcp.push_back(*address);
  }
  return std::nullopt;
}

inline std::optional<std::string> set_hub_tcp_front(Config& c, const Value& v) {
  c.hub->tcp_front = parse_public_address(v.text);
  if (!c.hub->tcp_front)
    return R"(must be a reverse proxy's address, such as "www.example.net:443")";
  return std::nullopt;
}

}  // namespace ginnel::config
