#include "config/port_keys.h"

#include <algorithm>

#include "base/host_port.h"

namespace ginnel::config {
namespace {

// Each served port occupies one of the daemon client's subscriptions.
constexpr std::size_t kPortEntriesMax = 32;

std::string too_many_ports_message() {
  return "has too many entries; the limit is " + std::to_string(kPortEntriesMax);
}

// "ADDR:PORT", or "PORT" or "localhost:PORT" for 127.0.0.1.
std::optional<Endpoint> parse_tcp_endpoint(std::string text) {
  constexpr std::string_view kLocalhost = "localhost:";
  if (text.starts_with(kLocalhost)) text.replace(0, kLocalhost.size(), "127.0.0.1:");
  const auto out = Endpoint::parse(text.find(':') == text.npos ? "127.0.0.1:" + text : text);
  return out && out->port != 0 ? out : std::nullopt;
}

// Splits "A to B".
std::pair<std::string, std::optional<std::string>> split_mapping(const std::string& text) {
  constexpr std::string_view kSeparator = " to ";
  const std::size_t at = text.find(kSeparator);
  if (at == text.npos) return {text, std::nullopt};
  return {text.substr(0, at), text.substr(at + kSeparator.size())};
}

bool is_listener_taken(const Config& c, const Endpoint& local) {
  return c.proxy.listen == local ||
         std::ranges::count(c.ports.forward, local, &PortForward::local) > 0;
}

bool reaches_listener(const Endpoint& target, const Endpoint& local) {
  return target == local || (target.port == local.port && target.address.is_unspecified());
}

}  // namespace

std::optional<std::string> set_served_ports(Config& c, const Value& v) {
  if (v.items.size() > kPortEntriesMax) return too_many_ports_message();
  for (const Value& item : v.items) {
    const auto [port, to] = split_mapping(item.text);
    const auto served = parse_tcp_endpoint("127.0.0.1:" + port);
    const auto target = parse_tcp_endpoint(to.value_or(port));
    if (!served || !target) return R"(must contain "PORT", "PORT to PORT" or "PORT to ADDR:PORT")";
    if (c.proxy.listen && reaches_listener(*target, *c.proxy.listen))
      return "exposes proxy.listen to peers, and the proxy has no authentication";
    if (!c.ports.serve.emplace(served->port, *target).second)
      return "lists port " + port + " twice";
  }
  return std::nullopt;
}

std::optional<std::string> set_forwarded_ports(Config& c, const Value& v) {
  if (v.items.size() > kPortEntriesMax) return too_many_ports_message();
  for (const Value& item : v.items) {
    const auto [from, to] = split_mapping(item.text);
    const auto local = parse_tcp_endpoint(from);
    const auto remote = HostPort::parse(to.value_or(""));
    if (!local || !remote || remote->port.value_or(0) == 0)
      return R"(must contain "PORT to PEER:PORT" or "ADDR:PORT to PEER:PORT")";
    if (is_listener_taken(c, *local)) return "listens on " + local->text() + " a second time";
    c.ports.forward.push_back({*local, remote->host, *remote->port});
  }
  return std::nullopt;
}

// The proxy has no authentication, so it must not be reachable from other hosts.
std::optional<std::string> set_proxy_listen(Config& c, const Value& v) {
  const std::string text = v.scalar_text();
  if (text == "off") return std::nullopt;
  const auto local = parse_tcp_endpoint(text);
  if (!local || !local->address.is_loopback())
    return R"(must be "off", a port, or a loopback address and port such as "[::1]:1080")";
  if (is_listener_taken(c, *local)) return "is already used by ports.forward";
  for (const auto& [port, target] : c.ports.serve) {
    if (reaches_listener(target, *local))
      return "is exposed to peers by ports.serve, and the proxy has no authentication";
  }
  c.proxy.listen = local;
  return std::nullopt;
}

}  // namespace ginnel::config
