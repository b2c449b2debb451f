// Metadata messages, carried as memberlist user messages: the envelope byte, the kind, then the
// fields (see docs/protocol.md).
//
//   ByteVector out = encode(Root{.hash = store.root(), .from = "alice"});
//   if (const auto message = parse(out)) std::visit(handler, *message);
//
// Strings and spans are borrowed.
#pragma once
#include <ginnel/result.h>

#include <variant>

#include "proto/swim/drop.h"
#include "proto/swim/metadata/store.h"

namespace ginnel::swim::metadata {

// The first byte of a user message. serf's types end at 9, so a collision is unlikely.
inline constexpr std::byte kEnvelope{0x67};  // 'g'

enum class Kind : std::uint8_t {
  kUpdate = 1,
  kAnnounce = 2,
  kRoot = 3,
  kInSync = 4,
  kBranches = 5,
  kLeaves = 6,
  kWant = 7,
  kEntries = 8,
  // Like kUpdate and kEntries, but with the writers' signatures.
  kSignedUpdate = 9,
  kSignedEntries = 10,
};

// A gossiped change. Each member rebroadcasts it once.
struct Update {
  Change change;
};
// Announces a change too large to gossip. The value can be fetched from `from`.
struct Announce {
  Change change;  // without its value
  std::string_view from;
};
// The sender's root hash.
struct Root {
  std::uint64_t hash = 0;
  bool wants_response = false;  // even if the hashes match
  std::string_view from;
  Wall clock{};  // the sender's
};
// Response to a Root or Leaves whose sender lacks nothing.
struct InSync {
  std::string_view from;
  Wall clock{};
  bool synced = false;  // the sender has completed its own first sync
};
// Response to a mismatching Root.
struct Branches {
  std::array<std::uint64_t, Store::kBranches> hashes{};
  std::string_view from;
  Wall clock{};
};
// Leaves, the response to Branches, has one of these per entry in the differing branches.
struct Leaf {
  std::uint64_t key_hash = 0;
  std::uint64_t time = 0;
  std::uint64_t entry_hash = 0;
};
struct Leaves {
  std::array<bool, Store::kBranches> branches{};
  std::vector<Leaf> entries;
  std::string_view from;
};
struct Want {
  std::vector<std::uint64_t> keys;  // key hashes; none requests the archived tombstones
  std::string_view from;
};
struct Entries {
  bool more = false;  // truncated; sync again
  std::vector<Change> changes;
  std::string_view from;
  bool with_signatures = false;
  bool complete = false;  // a synced member's entire response to Leaves; excludes `more`
};

using Message = std::variant<Update, Announce, Root, InSync, Branches, Leaves, Want, Entries>;

// Parses a message starting with the envelope byte. Lists are limited to kEntriesMax elements.
Result<Message, Drop> parse(ConstBytes message);

ByteVector encode(const Update& message);
ByteVector encode(const Announce& message);
ByteVector encode(const Root& message);
ByteVector encode(const InSync& message);
ByteVector encode(const Branches& message);
ByteVector encode(const Leaves& message);
ByteVector encode(const Want& message);
ByteVector encode(const Entries& message);

// A saved entry: a SIGNED_UPDATE whose signature may be empty, a flag and the quota's owner.
struct Row {
  Change change;
  bool is_archived = false;
  std::string_view quota_owner;
};
ByteVector encode(const Row& row);
std::optional<Row> parse_row(ConstBytes bytes);

// The bytes that the writer signs.
ByteVector signed_content(const Change& change);
// The result borrows from `entry`.
Change to_change(const Entry& entry);
std::size_t wire_bytes(const Change& change);

}  // namespace ginnel::swim::metadata
