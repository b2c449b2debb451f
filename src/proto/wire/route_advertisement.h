// The routes and WireGuard clients that are reachable through a node.
//
//   routes u8;   each: address 16, length u8
//   clients version u64le
//   clients u8;  each: name text8, online u8, addresses u8 and 16 each, tags u8 and two text8 each,
//                key 32, created u64le, creator's Id 17 (only if created is not zero)
#pragma once
#include "base/route_rule.h"
#include "crypto/sign.h"
#include "proto/wire/control_message.h"
#include "proto/wire/fields.h"

namespace ginnel::wire {

inline constexpr std::size_t kWgClientsMax = 64;
inline constexpr std::size_t kWgClientAddressesMax = 2;
inline constexpr std::size_t kWgClientTagsMax = 4;
inline constexpr std::size_t kWgClientTagBytesMax = 64;  // of "key=value"

struct WgClient {
  std::string name;
  std::vector<Address> addresses;
  NodeTags tags{};
  bool is_online = false;
  crypto::SessionPublic key{};
  std::uint64_t created_seconds = 0;  // Unix time; 0 if the client is defined in ginnel.toml
  Id creator{};                       // the node that ran `ginnel wg export`

  bool is_exported() const { return created_seconds != 0; }
  // The Id by which admin records refer to the client. The gateway chooses the key, so
  // the Id is derived such that it cannot equal that of a node or of another gateway's client.
  Id id(const crypto::NetworkPublic& network, const Id& gateway) const;
  bool is_valid() const;
  friend bool operator==(const WgClient&, const WgClient&) = default;
};
std::optional<WgClient> read_wg_client(Reader& r);
void write_wg_client(Writer& w, const WgClient& client);

struct RouteAdvertisement {
  static constexpr std::size_t kBytesMax = std::size_t{32} << 10;

  std::vector<Prefix> routes{};
  std::uint64_t wg_clients_version = 0;  // increases when the exported clients change
  std::vector<WgClient> wg_clients{};
  friend bool operator==(const RouteAdvertisement&, const RouteAdvertisement&) = default;
};
// Errors: kTooMany, kBadField.
Result<RouteAdvertisement, Drop> parse_route_advertisement(ConstBytes body);
void encode(const RouteAdvertisement& advertisement, Writer& w);

}  // namespace ginnel::wire
