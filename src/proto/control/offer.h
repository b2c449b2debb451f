// OFFER: the routes and the guests that are reached through one node (docs/wire/ginnel.md section
// 25). A guest is a stock WireGuard peer that reaches the whole network. The node signs its offer,
// so hubs can pass it on but not change it.
//
//   role u8, identity key 32, serial u64le
//   routes u8;  each: address 16, length u8
//   guests u8;  each: name text8, online u8, addresses u8 and 16 each, tags u8 and two text8 each
//   signature 64, granted u64le
#pragma once
#include "base/route_rule.h"
#include "crypto/sign.h"
#include "proto/control/control_message.h"
#include "proto/control/fields.h"

namespace ginnel::control {

// An offer with more than these is refused.
inline constexpr std::size_t kGuestsMax = 64;  // the bits of Offer::granted
inline constexpr std::size_t kGuestAddressesMax = 2;
inline constexpr std::size_t kGuestTagsMax = 4;
inline constexpr std::size_t kGuestTagBytesMax = 64;  // of "key=value"

struct Guest {
  std::string name;
  std::vector<Address> addresses;
  NodeTags tags{};
  bool is_online = false;

  bool is_valid() const;
  friend bool operator==(const Guest&, const Guest&) = default;
};

struct Offer {
  static constexpr ControlType kControlType = ControlType::kOffer;
  static constexpr std::size_t kBytesMax = std::size_t{24} << 10;

  Role role = Role::kPeer;
  crypto::IdentityPublic identity{};
  std::uint64_t serial = 0;  // an offer replaces those with a smaller one
  std::vector<Prefix> routes{};
  std::vector<Guest> guests{};
  crypto::Signature signature{};
  // Not signed. Bit n: at the sending hub, guest n was the first with its name and addresses.
  std::uint64_t granted = 0;
};
// Errors: kTooMany, kBadField.
Result<Offer, Drop> parse_offer(ConstBytes body);
void encode_unsigned(const Offer& offer, Writer& w);
void encode(const Offer& offer, Writer& w);

// Sets `identity` and `signature`.
void sign_offer(Offer& offer, const crypto::IdentitySecret& key,
                const crypto::NetworkPublic& network);
bool verify_offer(const Offer& offer, const crypto::NetworkPublic& network);

}  // namespace ginnel::control
