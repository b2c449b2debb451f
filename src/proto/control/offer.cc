#include "proto/control/offer.h"

#include "proto/control/signing.h"

namespace ginnel::control {
namespace {

constexpr std::size_t kOfferAddressBytes = 16;

ByteVector offer_message(const Offer& offer, const crypto::NetworkPublic& network) {
  return signed_message("ginnel offer v1", {network.bytes(), unsigned_bytes(offer)});
}

std::optional<Prefix> read_offered_route(Reader& r) {
  const Prefix out{Address::from_wire(r.take(kOfferAddressBytes)), r.u8()};
  const bool is_canonical = out.length <= 128 && Prefix::make(out.address, out.length) == out;
  return is_canonical && is_routable(out) ? std::optional(out) : std::nullopt;
}

std::optional<Guest> read_guest(Reader& r) {
  Guest out;
  out.name = text_of(read_text8(r));
  const std::uint8_t online = r.u8();
  out.is_online = online == 1;
  out.addresses.resize(r.u8());
  for (Address& address : out.addresses) address = Address::from_wire(r.take(kOfferAddressBytes));
  out.tags.resize(r.u8());
  for (auto& [key, value] : out.tags) {
    key = text_of(read_text8(r));
    value = text_of(read_text8(r));
  }
  return online <= 1 && out.is_valid() ? std::optional(std::move(out)) : std::nullopt;
}

void write_guest(Writer& w, const Guest& guest) {
  write_text8(w, guest.name);
  w.u8(guest.is_online ? 1 : 0).u8(static_cast<std::uint8_t>(guest.addresses.size()));
  for (const Address& address : guest.addresses) w.put(bytes_of(address.bytes));
  w.u8(static_cast<std::uint8_t>(guest.tags.size()));
  for (const auto& [key, value] : guest.tags) {
    write_text8(w, key);
    write_text8(w, value);
  }
}

}  // namespace

bool Guest::is_valid() const {
  const auto is_good = [](const auto& tag) {
    const std::string text = tag.first + "=" + tag.second;
    return text.size() <= kGuestTagBytesMax && is_selector(text);
  };
  return is_name(name) && !addresses.empty() && addresses.size() <= kGuestAddressesMax &&
         tags.size() <= kGuestTagsMax && std::ranges::all_of(tags, is_good);
}

Result<Offer, Drop> parse_offer(ConstBytes body) {
  Reader r(body);
  const auto role = read_role(r);
  if (!role) return refused(r);
  Offer out{.role = *role, .identity = read_key<crypto::IdentityPublic>(r), .serial = r.u64le()};
  const std::size_t routes = r.u8();
  if (routes > kOwnRoutesMax) return refused(r, Drop::kTooMany);
  while (out.routes.size() < routes) {
    const auto route = read_offered_route(r);
    if (!route || std::ranges::count(out.routes, *route) > 0) return refused(r);
    out.routes.push_back(*route);
  }
  const std::size_t guests = r.u8();
  if (guests > kGuestsMax) return refused(r, Drop::kTooMany);
  while (out.guests.size() < guests) {
    auto guest = read_guest(r);
    if (!guest) return refused(r);
    out.guests.push_back(*std::move(guest));
  }
  out.signature = read_key<crypto::Signature>(r);
  out.granted = r.u64le();
  return finish(r, std::move(out));
}

void encode_unsigned(const Offer& offer, Writer& w) {
  w.u8(static_cast<std::uint8_t>(offer.role)).put(offer.identity.bytes()).u64le(offer.serial);
  w.u8(static_cast<std::uint8_t>(offer.routes.size()));
  for (const Prefix& route : offer.routes) w.put(bytes_of(route.address.bytes)).u8(route.length);
  w.u8(static_cast<std::uint8_t>(offer.guests.size()));
  for (const Guest& guest : offer.guests) write_guest(w, guest);
}

void encode(const Offer& offer, Writer& w) {
  encode_unsigned(offer, w);
  w.put(offer.signature.bytes()).u64le(offer.granted);
}

void sign_offer(Offer& offer, const crypto::IdentitySecret& key,
                const crypto::NetworkPublic& network) {
  offer.identity = crypto::public_of(key);
  offer.signature = crypto::sign(key, offer_message(offer, network));
}

bool verify_offer(const Offer& offer, const crypto::NetworkPublic& network) {
  return crypto::verify(offer.identity, offer_message(offer, network), offer.signature);
}

}  // namespace ginnel::control
