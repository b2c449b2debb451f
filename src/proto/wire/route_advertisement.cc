#include "proto/wire/route_advertisement.h"

namespace ginnel::wire {
namespace {

constexpr std::size_t kRouteAddressBytes = 16;

std::optional<Prefix> read_advertised_route(Reader& r) {
  const Prefix out{Address::from_wire(r.take(kRouteAddressBytes)), r.u8()};
  const bool is_canonical = out.length <= 128 && Prefix::make(out.address, out.length) == out;
  return is_canonical && is_routable(out) ? std::optional(out) : std::nullopt;
}

}  // namespace

Result<RouteAdvertisement, Drop> parse_route_advertisement(ConstBytes body) {
  Reader r(body);
  RouteAdvertisement out;
  const std::size_t routes = r.u8();
  if (routes > kAdvertisedRoutesMax) return parse_error(r, Drop::kTooMany);
  while (out.routes.size() < routes) {
    const auto route = read_advertised_route(r);
    if (!route || std::ranges::count(out.routes, *route) > 0) return parse_error(r);
    out.routes.push_back(*route);
  }
  const std::size_t clients = r.u8();
  if (clients > kWgClientsMax) return parse_error(r, Drop::kTooMany);
  while (out.online_clients.size() < clients) {
    const auto client = read_id(r);
    if (!client) return parse_error(r);
    out.online_clients.push_back(*client);
  }
  return finish(r, std::move(out));
}

void encode(const RouteAdvertisement& advertisement, Writer& w) {
  w.u8(static_cast<std::uint8_t>(advertisement.routes.size()));
  for (const Prefix& route : advertisement.routes)
    w.put(bytes_of(route.address.bytes)).u8(route.length);
  w.u8(static_cast<std::uint8_t>(advertisement.online_clients.size()));
  for (const Id& client : advertisement.online_clients) write_id(w, client);
}

}  // namespace ginnel::wire
