#include "proto/wire/route_advertisement.h"

#include "crypto/hash.h"
#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

constexpr std::size_t kRouteAddressBytes = 16;
constexpr std::uint64_t kCreatedSecondsMax = std::uint64_t{1} << 33;  // fits in a Wall

std::optional<Prefix> read_advertised_route(Reader& r) {
  const Prefix out{Address::from_wire(r.take(kRouteAddressBytes)), r.u8()};
  const bool is_canonical = out.length <= 128 && Prefix::make(out.address, out.length) == out;
  return is_canonical && is_routable(out) ? std::optional(out) : std::nullopt;
}

}  // namespace

std::optional<WgClient> read_wg_client(Reader& r) {
  WgClient out;
  out.name = as_string_view(read_text8(r));
  const std::uint8_t online = r.u8();
  out.is_online = online == 1;
  out.addresses.resize(r.u8());
  for (Address& address : out.addresses) address = Address::from_wire(r.take(kRouteAddressBytes));
  out.tags.resize(r.u8());
  for (auto& [key, value] : out.tags) {
    key = as_string_view(read_text8(r));
    value = as_string_view(read_text8(r));
  }
  out.key = read_key<crypto::SessionPublic>(r);
  out.created_seconds = r.u64le();
  const auto creator = out.is_exported() ? read_id(r) : Id();
  if (!creator || out.created_seconds > kCreatedSecondsMax) return std::nullopt;
  out.creator = *creator;
  return online <= 1 && out.is_valid() ? std::optional(std::move(out)) : std::nullopt;
}

void write_wg_client(Writer& w, const WgClient& client) {
  write_text8(w, client.name);
  w.u8(client.is_online ? 1 : 0).u8(static_cast<std::uint8_t>(client.addresses.size()));
  for (const Address& address : client.addresses) w.put(bytes_of(address.bytes));
  w.u8(static_cast<std::uint8_t>(client.tags.size()));
  for (const auto& [key, value] : client.tags) {
    write_text8(w, key);
    write_text8(w, value);
  }
  w.put(client.key.bytes()).u64le(client.created_seconds);
  if (client.is_exported()) write_id(w, client.creator);
}

Id WgClient::id(const crypto::NetworkPublic& network, const Id& gateway) const {
  const auto hash =
      crypto::blake2s_256({bytes_of("ginnel wg client v1"), bytes_of(gateway.text()), key.bytes()});
  return derive_id(network, Role::kPeer, *crypto::IdentityPublic::from(hash));
}

bool WgClient::is_valid() const {
  const auto is_valid_tag = [](const auto& tag) {
    const std::string text = tag.first + "=" + tag.second;
    return text.size() <= kWgClientTagBytesMax && is_selector(text);
  };
  return is_valid_name(name) && !addresses.empty() && addresses.size() <= kWgClientAddressesMax &&
         tags.size() <= kWgClientTagsMax && std::ranges::all_of(tags, is_valid_tag);
}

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
  out.wg_clients_version = r.u64le();
  const std::size_t wg_clients = r.u8();
  if (wg_clients > kWgClientsMax) return parse_error(r, Drop::kTooMany);
  while (out.wg_clients.size() < wg_clients) {
    auto client = read_wg_client(r);
    if (!client) return parse_error(r);
    out.wg_clients.push_back(*std::move(client));
  }
  return finish(r, std::move(out));
}

void encode(const RouteAdvertisement& advertisement, Writer& w) {
  w.u8(static_cast<std::uint8_t>(advertisement.routes.size()));
  for (const Prefix& route : advertisement.routes)
    w.put(bytes_of(route.address.bytes)).u8(route.length);
  w.u64le(advertisement.wg_clients_version);
  w.u8(static_cast<std::uint8_t>(advertisement.wg_clients.size()));
  for (const WgClient& client : advertisement.wg_clients) write_wg_client(w, client);
}

}  // namespace ginnel::wire
