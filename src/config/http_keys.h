// Key::assign (schema.h) for the keys of [http].
#pragma once
#include "base/host_port.h"
#include "config/schema.h"

namespace ginnel::config {

// A bare port binds to loopback, so the web UI is not exposed by accident.
inline std::optional<std::string> set_http_listen(Config& c, const Value& v) {
  const std::string text = v.scalar_text();
  c.http.enable = text != "off";
  if (text == "auto" || text == "off") return std::nullopt;
  c.http.listen = Endpoint::parse(text.find(':') == text.npos ? "127.0.0.1:" + text : text);
  if (c.http.listen && c.http.listen->port != 0) return std::nullopt;
  return "must be \"auto\", \"off\", a port or \"ADDR:PORT\", such as \"10.66.0.2:7780\"";
}

inline std::optional<std::string> set_http_names(Config& c, const Value& v) {
  for (const Value& item : v.items) {
    const auto name = HostPort::parse(item.text);
    if (!name || name->port) return "must contain host names such as \"ginnel.example.net\"";
    c.http.names.push_back(name->host);
  }
  return std::nullopt;
}

}  // namespace ginnel::config
