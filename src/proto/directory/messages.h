// The messages of the directory (docs/protocol.md, section 6.3), in the encoding of
// proto/records/codec.h. The parsers are safe on arbitrary input.
#pragma once
#include <ginnel/id.h>

#include <array>
#include <optional>
#include <tuple>
#include <variant>
#include <vector>

#include "base/address.h"
#include "base/bytes.h"

namespace ginnel::directory {

// Selects entries. It is a hash, so a watch can match more than intended, but never less.
using Key = std::uint64_t;
inline constexpr Key kAll = 0;
inline constexpr Key kEssential = 2;  // hubs, and see Server::add_metadata_owner()
inline constexpr Key kRelays = 3;     // peer relays
Key id_key(const Id& id);
Key name_key(std::string_view name);
Key address_key(const Address& address);
Key tag_key(std::string_view key_and_value);  // "role=db"
Key owner_key(std::string_view owner);
// A channel cannot pose as any of the above. `hash` is from proto/wire/channel_set.h.
constexpr Key channel_key(std::uint64_t hash) { return hash | Key{1} << 63; }

// A node's state in the gossip cluster.
struct Member {
  std::uint32_t incarnation = 0;
  ByteVector meta{};  // the signed member tags
  bool has_left = false;
  static auto fields(auto& x) { return std::tie(x.incarnation, x.meta, x.has_left); }
  friend bool operator==(const Member&, const Member&) = default;
};

// PROFILE: the part of an entry that its node changes at will.
struct Profile {
  bool is_global = false;  // claims to be a hub, relay, router or ephemeral owner of metadata
  std::optional<Member> member{};
  ByteVector channels{};  // see make_channel_set()
  static auto fields(auto& x) { return std::tie(x.is_global, x.member, x.channels); }
  friend bool operator==(const Profile&, const Profile&) = default;

  std::vector<Key> keys() const;
};

// Refers to a certificate or profile. It only has to resist second preimages, so 128 bits suffice.
using Hash = std::array<std::uint8_t, 16>;
Hash hash_of(ConstBytes part);
using Part = std::variant<Hash, ByteVector>;
// A set of the parts of an entry.
using Parts = std::uint8_t;
inline constexpr Parts kCertificate = 1, kProfile = 2, kBothParts = kCertificate | kProfile;

// Asks once for an entry, with these parts in full.
struct Fetch {
  Id id;
  Parts parts = 0;
  static auto fields(auto& x) { return std::tie(x.id, x.parts); }
};

// WATCH: changes to the keys that a node watches, which apply in the order of the fields.
struct Watch {
  std::uint32_t sequence = 0;  // the hub answers each new value with Synced
  bool is_reset = false;       // removes all earlier keys
  std::uint32_t limit = 0;     // the number of matches beyond which a `limited` key overflows
  std::vector<Key> removed{}, added{}, limited{};
  std::vector<Key> looked_up{};  // like `added`, but the first matches come with both parts
  std::vector<Fetch> fetched{};
  static auto fields(auto& x) {
    return std::tie(x.sequence, x.is_reset, x.limit, x.removed, x.added, x.limited, x.looked_up,
                    x.fetched);
  }
};

// ANNOUNCE: asks the hub to send the node's entry to its watchers, and to report when they have it.
struct Announce {
  std::uint64_t version = 0;  // chosen by the node
  static auto fields(auto& x) { return std::tie(x.version); }
};

// The hub starts over. An entry that it does not repeat before the next Synced is gone.
struct Begin {
  static auto fields(auto&) { return std::tie(); }
};

struct Entry {
  Id id;
  bool is_online = true;          // a hub keeps offline subscribers for a while
  std::uint32_t relay_index = 0;  // 0 if the hub does not relay to it
  // See parse_network_info(). Absent if the entry only answers a Fetch.
  std::optional<ByteVector> network_info = ByteVector();
  Part certificate{};
  Part profile = ByteVector();  // empty until the node has sent one
  static auto fields(auto& x) {
    return std::tie(x.id, x.is_online, x.relay_index, x.network_info, x.certificate, x.profile);
  }
};

struct Removal {
  enum class Reason : std::uint8_t {
    kSilent,
    kStopped,  // it sent GOODBYE
    kLeft,     // it also left the gossip cluster
  };
  Id id;
  Reason reason = Reason::kSilent;
  static auto fields(auto& x) { return std::tie(x.id, x.reason); }
};

// The hub has ended the watch of a limited key.
struct Overflow {
  Key key = 0;
  static auto fields(auto& x) { return std::tie(x.key); }
};

// Whether a hub knows all subscribers.
enum class Completeness : std::uint8_t {
  kWaiting,  // it has restarted, and sends Synced again once they have returned
  kPartial,  // another hub has one that it lacks
  kComplete,
};

// Ends the entries that matched when the hub received this sequence number.
struct Synced {
  std::uint32_t sequence = 0;
  Completeness completeness = Completeness::kComplete;
  static auto fields(auto& x) { return std::tie(x.sequence, x.completeness); }
};

// Answers an Announce.
struct Announced {
  std::uint64_t version = 0;
  static auto fields(auto& x) { return std::tie(x.version); }
};

// DIRECTORY
using Item = std::variant<Begin, Entry, Removal, Overflow, Synced, Announced>;
using Update = std::vector<Item>;

ByteVector encode(const Profile& profile);
ByteVector encode(const Watch& watch);
ByteVector encode(const Announce& announce);
ByteVector encode(const Update& update);
std::optional<Profile> parse_profile(ConstBytes body);
std::optional<Watch> parse_watch(ConstBytes body);
std::optional<Announce> parse_announce(ConstBytes body);
std::optional<Update> parse_update(ConstBytes body);

}  // namespace ginnel::directory
