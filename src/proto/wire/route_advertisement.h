// ROUTE_ADVERTISEMENT lists the routes and WireGuard clients reachable through a node. The node
// signs it, so hubs can forward but not modify it.
//
//   role u8, identity key 32, serial u64le
//   routes u8;   each: address 16, length u8
//   clients version u64le
//   clients u8;  each: name text8, online u8, addresses u8 and 16 each, tags u8 and two text8 each,
//                key 32, created u64le, creator's Id 17 (only if created is not zero)
//   signature 64, granted u64le
#pragma once
#include "base/route_rule.h"
#include "crypto/sign.h"
#include "proto/wire/control_message.h"
#include "proto/wire/fields.h"

namespace ginnel::wire {

inline constexpr std::size_t kWgClientsMax = 64;  // width of RouteAdvertisement::granted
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
  // The Id by which revocations and overrides refer to the client. The gateway chooses the key, so
  // the Id is derived such that it cannot equal that of a node or of another gateway's client.
  Id id(const crypto::NetworkPublic& network, const Id& gateway) const;
  bool is_valid() const;
  friend bool operator==(const WgClient&, const WgClient&) = default;
};
std::optional<WgClient> read_wg_client(Reader& r);
void write_wg_client(Writer& w, const WgClient& client);

struct RouteAdvertisement {
  static constexpr ControlType kControlType = ControlType::kRouteAdvertisement;
  static constexpr std::size_t kBytesMax = std::size_t{32} << 10;

  Role role = Role::kPeer;
  crypto::IdentityPublic identity{};
  std::uint64_t serial = 0;  // supersedes lower serials
  std::vector<Prefix> routes{};
  std::uint64_t wg_clients_version = 0;  // increases when the exported clients change
  std::vector<WgClient> wg_clients{};
  crypto::Signature signature{};
  // Not signed. Bit n is set if client n was the first to claim its name and addresses at the
  // sending hub.
  std::uint64_t granted = 0;
};
// Errors: kTooMany, kBadField.
Result<RouteAdvertisement, Drop> parse_route_advertisement(ConstBytes body);
void encode_unsigned(const RouteAdvertisement& advertisement, Writer& w);
void encode(const RouteAdvertisement& advertisement, Writer& w);

// Sets `identity` and `signature`.
void sign_route_advertisement(RouteAdvertisement& advertisement, const crypto::IdentitySecret& key,
                              const crypto::NetworkPublic& network);
bool verify_route_advertisement(const RouteAdvertisement& advertisement,
                                const crypto::NetworkPublic& network);

}  // namespace ginnel::wire
