#include "runtime/carrier/ways.h"

#include <algorithm>
#include <cstdlib>
#include <future>

#include "base/writer.h"
#include "io/resolve.h"
#include "io/signals_blocked.h"

namespace ginnel::carrier {
namespace {

constexpr Nanoseconds kResolverTime = 700ms;  // for a name that the proxy can resolve
constexpr std::size_t kProxyEndpointsMax = 3;
// 100::/64 leads nowhere (RFC 6666).
constexpr Prefix kMadeUp{{{0x01}}, 64};

Endpoint make_up(const std::string& place) {
  Endpoint out{kMadeUp.address};
  out.port = static_cast<std::uint16_t>(std::atoi(place.c_str() + (place.rfind(':') + 1)));
  Writer(as_writable_bytes(std::span(out.address.bytes)).last(8))
      .u64le(std::hash<std::string_view>()(transport::host_of(place)));
  return out;
}

}  // namespace

Ways::Ways(std::string_view setting,
           const std::function<const char*(const char*)>& get_environment) {
  const auto variable = [&](std::initializer_list<const char*> names) {
    for (const char* name : names) {
      const char* const value = get_environment ? get_environment(name) : nullptr;
      if (value && *value) return value;
    }
    return "";
  };
  if (setting == "auto") {
    setting = variable({"https_proxy", "HTTPS_PROXY"});
    exempt_ = variable({"no_proxy", "NO_PROXY"}) + std::string(",localhost,127.0.0.0/8,::1");
  }
  if (setting.empty() || setting == "none") return;
  proxy_ = transport::parse_proxy(setting);
  has_unusable_proxy_ = !proxy_;
  if (const auto literal = proxy_ ? Endpoint::parse(proxy_->place) : std::nullopt) {
    proxy_endpoints_ = {*literal};
  }
}

void Ways::set_proxy_endpoints(std::vector<Endpoint> endpoints) {
  endpoints.resize(std::min(endpoints.size(), kProxyEndpointsMax));
  if (!endpoints.empty()) proxy_endpoints_ = std::move(endpoints);
}

bool Ways::is_proxied(std::string_view place) const {
  return proxy_ && !transport::is_exempt(exempt_, transport::host_of(place));
}

std::vector<Endpoint> Ways::name(const std::string& place, std::vector<Endpoint> found) {
  if (const auto literal = Endpoint::parse(place)) return {*literal};
  std::vector<Endpoint>& known = names_[place];
  if (!found.empty()) known = std::move(found);
  if (known.empty() && is_proxied(place)) known = {make_up(place)};
  return known;
}

std::vector<Endpoint> Ways::resolve(const std::string& place) {
  if (proxy_ && proxy_endpoints_.empty()) set_proxy_endpoints(io::resolve(proxy_->place));
  if (!is_proxied(place) || Endpoint::parse(place)) return name(place, io::resolve(place));
  // Where only the proxy leads out, the resolver may wait many seconds for nothing.
  const bool has_waited = std::ranges::any_of(names_, [&](const auto& known) {
    return !known.second.empty() && known.second[0].address == make_up(place).address;
  });
  if (has_waited) return name(place, {});
  const auto answer = std::make_shared<std::promise<std::vector<Endpoint>>>();
  auto found = answer->get_future();
  io::thread_without_signals([answer, place] { answer->set_value(io::resolve(place)); }).detach();
  const bool is_in_time = found.wait_for(kResolverTime) == std::future_status::ready;
  return name(place, is_in_time ? found.get() : std::vector<Endpoint>());
}

// A proxy whose name has no address is a way that fails, so that the user is told.
std::vector<Way> Ways::to_hub(const Endpoint& hub) const {
  std::string place = hub.text();
  for (const auto& [name, endpoints] : names_) {
    if (std::ranges::count(endpoints, hub) > 0) place = name;
  }
  std::vector<Way> out;
  if (!kMadeUp.contains(hub.address)) out.push_back({hub, place, hub.port == kHttpsPort});
  if (!is_proxied(place)) return out;
  for (const Endpoint& proxy : proxy_endpoints_) out.push_back({proxy, place, true, proxy_});
  if (proxy_endpoints_.empty()) out.push_back({{}, place, true, proxy_});
  return out;
}

}  // namespace ginnel::carrier
