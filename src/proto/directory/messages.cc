#include "proto/directory/messages.h"

#include <algorithm>

#include "crypto/hash.h"
#include "crypto/siphash.h"
#include "proto/records/codec.h"
#include "proto/wire/channel_set.h"
#include "proto/wire/network_info.h"

namespace ginnel::directory {
namespace {

constexpr std::size_t kMemberMetaBytesMax = 512;  // as in memberlist
constexpr std::uint32_t kRelayIndexMax = (1u << 24) - 1;

Key attribute_key(std::uint8_t kind, ConstBytes value) {
  return crypto::siphash({kind}, value) >> 1;
}

bool is_valid(const Profile& profile) {
  return wire::is_channel_set(profile.channels) &&
         (!profile.member || profile.member->meta.size() <= kMemberMetaBytesMax);
}

bool is_valid(const Watch& watch) {
  return std::ranges::all_of(watch.fetched, [](const Fetch& x) { return x.parts <= kBothParts; });
}

bool is_valid_item(const Item& item) {
  if (const auto* entry = std::get_if<Entry>(&item)) {
    const auto* chain = std::get_if<ByteVector>(&entry->certificate);
    return entry->relay_index <= kRelayIndexMax &&
           (!entry->network_info || entry->network_info->size() <= wire::NetworkInfo::kBytesMax) &&
           (!chain || (!chain->empty() && chain->size() <= wire::kCertificateBytesMax));
  }
  if (const auto* removal = std::get_if<Removal>(&item))
    return removal->reason <= Removal::Reason::kLeft;
  const auto* synced = std::get_if<Synced>(&item);
  return !synced || synced->completeness <= Completeness::kComplete;
}

bool is_valid(const Update& update) { return std::ranges::all_of(update, is_valid_item); }

}  // namespace

Key id_key(const Id& id) { return attribute_key(1, bytes_of(id.uuid())); }
Key name_key(std::string_view name) { return attribute_key(2, bytes_of(name)); }
Key address_key(const Address& address) { return attribute_key(3, address.wire()); }
Key tag_key(std::string_view key_and_value) { return attribute_key(4, bytes_of(key_and_value)); }
Key owner_key(std::string_view owner) { return attribute_key(5, bytes_of(owner)); }

std::vector<Key> Profile::keys() const {
  std::vector<Key> out = wire::hashes_in(channels);
  std::ranges::transform(out, out.begin(), channel_key);
  return out;
}

Hash hash_of(ConstBytes part) { return Reader(crypto::sha256({part})).array<sizeof(Hash)>(); }

ByteVector encode(const Profile& profile) { return records::encode(profile); }
ByteVector encode(const Watch& watch) { return records::encode(watch); }
ByteVector encode(const Announce& announce) { return records::encode(announce); }
ByteVector encode(const Update& update) { return records::encode(update); }

std::optional<Profile> parse_profile(ConstBytes body) {
  return records::decode<Profile>(body, is_valid);
}

std::optional<Watch> parse_watch(ConstBytes body) { return records::decode<Watch>(body, is_valid); }

std::optional<Announce> parse_announce(ConstBytes body) { return records::decode<Announce>(body); }

std::optional<Update> parse_update(ConstBytes body) {
  return records::decode<Update>(body, is_valid);
}

}  // namespace ginnel::directory
