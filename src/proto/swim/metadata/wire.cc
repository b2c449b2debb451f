#include "proto/swim/metadata/wire.h"

#include "base/reader.h"
#include "proto/swim/authenticator.h"
#include "proto/swim/limits.h"
#include "proto/swim/metadata/limits.h"

namespace ginnel::swim::metadata {
namespace {

// The flags of a change.
constexpr std::uint8_t kDeleted = 1;
constexpr std::uint8_t kTransient = 2;
// The states of an Entries message, other than 0.
constexpr std::uint8_t kEntriesTruncated = 1;
constexpr std::uint8_t kEntriesComplete = 2;
constexpr std::size_t kChangeHeadBytes = 1 + 2 + 2 + 8 + 4;
constexpr std::size_t kLeafBytes = 24;
constexpr std::size_t kBitmapBytes = Store::kBranches / 8;

// ---- writing ----

class MessageBuilder {
 public:
  explicit MessageBuilder(Kind kind) : bytes_{kEnvelope, static_cast<std::byte>(kind)} {}

  template <std::unsigned_integral Int>
  MessageBuilder& number(Int value) {
    for (std::size_t i = 0; i < sizeof(Int); ++i) {
      bytes_.push_back(static_cast<std::byte>(static_cast<std::uint64_t>(value) >> (8 * i)));
    }
    return *this;
  }
  MessageBuilder& flag(bool value) { return number<std::uint8_t>(value ? 1 : 0); }
  MessageBuilder& put(ConstBytes bytes) {
    bytes_.insert(bytes_.end(), bytes.begin(), bytes.end());
    return *this;
  }
  MessageBuilder& name(std::string_view text) {
    return number(static_cast<std::uint16_t>(text.size())).put(bytes_of(text));
  }
  MessageBuilder& clock(Wall wall) {
    return number(static_cast<std::uint64_t>(std::max<std::int64_t>(wall.ns, 0)));
  }
  MessageBuilder& signature(const Change& c) {
    return number(static_cast<std::uint8_t>(c.signature.size())).put(c.signature);
  }
  MessageBuilder& change(const Change& c) {
    number(static_cast<std::uint8_t>((c.deleted ? kDeleted : 0) | (c.transient ? kTransient : 0)));
    number(static_cast<std::uint16_t>(c.key.size()));
    number(static_cast<std::uint16_t>(c.writer.size()));
    number(c.time);
    number(static_cast<std::uint32_t>(c.value.size()));
    return put(bytes_of(c.key)).put(bytes_of(c.writer)).put(c.value);
  }
  ByteVector take() { return std::move(bytes_); }

 private:
  ByteVector bytes_;
};

// ---- reading ----

std::string_view read_name(Reader& in) {
  const std::string_view out = as_string_view(in.take(in.u16le()));
  if (out.empty() || out.size() > kNameBytesMax) in.fail();
  return out;
}

Wall read_clock(Reader& in) {
  const Wall out{static_cast<std::int64_t>(in.u64le())};
  if (out.ns < 0) in.fail();
  return out;
}

bool read_flag(Reader& in) {
  const std::uint8_t value = in.u8();
  if (value > 1) in.fail();
  return value == 1;
}

Change read_change(Reader& in) {
  const std::uint8_t flags = in.u8();
  const std::size_t key = in.u16le();
  const std::size_t writer = in.u16le();
  Change out;
  out.deleted = (flags & kDeleted) != 0;
  out.transient = (flags & kTransient) != 0;
  out.time = in.u64le();
  const std::size_t value = in.u32le();
  out.key = as_string_view(in.take(key));
  out.writer = as_string_view(in.take(writer));
  out.value = in.take(value);
  const bool valid = flags <= (kDeleted | kTransient) && out.time != 0 && value <= kValueBytesMax &&
                     (!out.deleted || value == 0) && writer > 0 && writer <= kNameBytesMax &&
                     Key::from_wire(out.key).has_value() &&
                     (!out.transient || out.key[0] == static_cast<char>(Keyspace::kMember));
  if (!valid) in.fail();
  return out;
}

// Reads a change preceded by an optional signature.
Change read_signed_change(Reader& in) {
  const std::size_t size = in.u8();
  const ConstBytes signature = in.take(size);
  if (size != 0 && size != kSignatureBytes) in.fail();
  Change out = read_change(in);
  out.signature = signature;
  return out;
}

// Reads a count, and checks that the rest of the message can hold that many entries of
// `bytes_each`.
std::size_t read_count(Reader& in, std::size_t bytes_each) {
  const std::size_t count = in.u32le();
  if (count <= kEntriesMax && count * bytes_each <= in.remaining()) return count;
  in.fail();
  return 0;
}

Message read_branches(Reader& in) {
  Branches out;
  for (std::uint64_t& hash : out.hashes) hash = in.u64le();
  out.from = read_name(in);
  out.clock = read_clock(in);
  return out;
}

Message read_leaves(Reader& in) {
  Leaves out;
  const auto bitmap = in.array<kBitmapBytes>();
  for (std::size_t b = 0; b < Store::kBranches; ++b) {
    out.branches[b] = (bitmap[b / 8] >> (b % 8) & 1) != 0;
  }
  out.entries.resize(read_count(in, kLeafBytes));
  for (Leaf& leaf : out.entries) {
    leaf.key_hash = in.u64le();
    leaf.time = in.u64le();
    leaf.entry_hash = in.u64le();
  }
  out.from = read_name(in);
  return out;
}

Message read_want(Reader& in) {
  Want out;
  out.keys.resize(read_count(in, 8));
  for (std::uint64_t& key : out.keys) key = in.u64le();
  out.from = read_name(in);
  return out;
}

Message read_entries(Reader& in, bool with_signatures) {
  Entries out;
  out.with_signatures = with_signatures;
  const std::uint8_t state = in.u8();
  out.more = state == kEntriesTruncated;
  out.complete = state == kEntriesComplete;
  if (state > kEntriesComplete) in.fail();
  const std::size_t count = read_count(in, kChangeHeadBytes);
  out.changes.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) {
    out.changes.push_back(with_signatures ? read_signed_change(in) : read_change(in));
  }
  out.from = read_name(in);
  return out;
}

Message read_signed_update(Reader& in) {
  Update out{read_signed_change(in)};
  if (out.change.signature.empty()) in.fail();
  return out;
}

Message read_announce(Reader& in) {
  Announce out;
  out.change = read_change(in);
  if (!out.change.value.empty() || out.change.deleted) in.fail();
  out.from = read_name(in);
  return out;
}

}  // namespace

Result<Message, Drop> parse(ConstBytes message) {
  Reader in(message);
  if (in.u8() != std::to_integer<std::uint8_t>(kEnvelope)) return Fail(Drop::kUnknownType);
  const auto kind = static_cast<Kind>(in.u8());
  if (!in.ok()) return Fail(Drop::kTooShort);
  const auto done = [&](Message out) -> Result<Message, Drop> {
    if (!in.finished()) return Fail(Drop::kMalformed);
    return out;
  };
  switch (kind) {
    case Kind::kUpdate: return done(Update{read_change(in)});
    case Kind::kAnnounce: return done(read_announce(in));
    case Kind::kRoot: return done(Root{in.u64le(), read_flag(in), read_name(in), read_clock(in)});
    case Kind::kInSync: return done(InSync{read_name(in), read_clock(in), read_flag(in)});
    case Kind::kBranches: return done(read_branches(in));
    case Kind::kLeaves: return done(read_leaves(in));
    case Kind::kWant: return done(read_want(in));
    case Kind::kEntries: return done(read_entries(in, false));
    case Kind::kSignedUpdate: return done(read_signed_update(in));
    case Kind::kSignedEntries: return done(read_entries(in, true));
  }
  return Fail(Drop::kUnknownType);
}

ByteVector encode(const Update& message) {
  const Change& change = message.change;
  if (change.signature.empty()) return signed_content(change);
  return MessageBuilder(Kind::kSignedUpdate).signature(change).change(change).take();
}

ByteVector encode(const Announce& message) {
  Change change = message.change;
  change.value = {};
  return MessageBuilder(Kind::kAnnounce).change(change).name(message.from).take();
}

ByteVector encode(const Root& message) {
  return MessageBuilder(Kind::kRoot)
      .number(message.hash)
      .flag(message.wants_response)
      .name(message.from)
      .clock(message.clock)
      .take();
}

ByteVector encode(const InSync& message) {
  return MessageBuilder(Kind::kInSync)
      .name(message.from)
      .clock(message.clock)
      .flag(message.synced)
      .take();
}

ByteVector encode(const Branches& message) {
  MessageBuilder out(Kind::kBranches);
  for (const std::uint64_t hash : message.hashes) out.number(hash);
  return out.name(message.from).clock(message.clock).take();
}

ByteVector encode(const Leaves& message) {
  MessageBuilder out(Kind::kLeaves);
  for (std::size_t at = 0; at < Store::kBranches; at += 8) {
    unsigned bits = 0;
    for (std::size_t i = 0; i < 8; ++i) bits |= (message.branches[at + i] ? 1u : 0u) << i;
    out.number(static_cast<std::uint8_t>(bits));
  }
  out.number(static_cast<std::uint32_t>(message.entries.size()));
  for (const Leaf& leaf : message.entries)
    out.number(leaf.key_hash).number(leaf.time).number(leaf.entry_hash);
  return out.name(message.from).take();
}

ByteVector encode(const Want& message) {
  MessageBuilder out(Kind::kWant);
  out.number(static_cast<std::uint32_t>(message.keys.size()));
  for (const std::uint64_t key : message.keys) out.number(key);
  return out.name(message.from).take();
}

ByteVector encode(const Entries& message) {
  MessageBuilder out(message.with_signatures ? Kind::kSignedEntries : Kind::kEntries);
  out.number<std::uint8_t>(message.more       ? kEntriesTruncated
                           : message.complete ? kEntriesComplete
                                              : std::uint8_t{0});
  out.number(static_cast<std::uint32_t>(message.changes.size()));
  for (const Change& change : message.changes) {
    if (message.with_signatures) out.signature(change);
    out.change(change);
  }
  return out.name(message.from).take();
}

ByteVector encode(const Row& row) {
  return MessageBuilder(Kind::kSignedUpdate)
      .signature(row.change)
      .change(row.change)
      .flag(row.is_archived)
      .name(row.quota_owner)
      .take();
}

std::optional<Row> parse_row(ConstBytes bytes) {
  Reader in(bytes);
  if (std::byte{in.u8()} != kEnvelope || Kind{in.u8()} != Kind::kSignedUpdate) return std::nullopt;
  const Row out{read_signed_change(in), read_flag(in), as_string_view(in.take(in.u16le()))};
  if (!in.finished() || (out.is_archived && !out.change.deleted)) return std::nullopt;
  return out;
}

ByteVector signed_content(const Change& change) {
  return MessageBuilder(Kind::kUpdate).change(change).take();
}

Change to_change(const Entry& entry) {
  Change out{entry.key,     entry.version.time, entry.version.writer,
             entry.deleted, entry.value,        entry.signature};
  out.transient = entry.transient;
  return out;
}

std::size_t wire_bytes(const Change& change) {
  return kChangeHeadBytes + change.key.size() + change.writer.size() + change.value.size() + 1 +
         change.signature.size();
}

}  // namespace ginnel::swim::metadata
