#include <gtest/gtest.h>

#include "proto/swim/authenticator.h"
#include "proto/swim/metadata/limits.h"
#include "proto/swim/metadata/wire.h"

namespace ginnel::swim::metadata {
namespace {

const std::string kKey = Key{.name = "k"}.wire();
const std::string kOwnKey = Key{Keyspace::kMember, "web", "tag/a"}.wire();

std::vector<ByteVector> sample_messages() {
  const Change change{kKey, 0x0102030405060708, "alice", false, bytes_of("value")};
  const Change tombstone{kOwnKey, 9, "web", true, {}};
  static const ByteVector kSignature(kSignatureBytes, std::byte{0x55});
  Change with_signature = change;
  with_signature.signature = kSignature;
  Branches branches{.hashes = {}, .from = "bob"};
  for (std::size_t b = 0; b < Store::kBranches; ++b) branches.hashes[b] = b;
  Leaves leaves{.branches = {}, .entries = {{1, 2, 3}, {4, 5, 6}}, .from = "bob"};
  leaves.branches[0] = leaves.branches[9] = leaves.branches[255] = true;
  return {encode(Update{change}),
          encode(Announce{change, "bob"}),
          encode(Root{0x1112131415161718, true, "bob", Wall{0x21}}),
          encode(InSync{"bob", Wall{0x21}, true}),
          encode(branches),
          encode(leaves),
          encode(Want{{1, 2}, "bob"}),
          encode(Entries{true, {change, tombstone}, "bob"}),
          encode(Update{with_signature}),
          encode(Entries{false, {with_signature, tombstone}, "bob", true}),
          encode(Entries{false, {change}, "bob", false, true})};
}

ByteVector reencode(const Message& message) {
  return std::visit([](const auto& m) { return encode(m); }, message);
}

TEST(MetadataWire, RoundTripsAllMessages) {
  for (const ByteVector& bytes : sample_messages()) {
    const auto read = parse(bytes);
    ASSERT_TRUE(read) << to_hex(bytes);
    EXPECT_EQ(reencode(*read), bytes);
  }
}

TEST(MetadataWire, RejectsTruncatedOrTrailingBytes) {
  for (const ByteVector& bytes : sample_messages()) {
    for (std::size_t size = 0; size < bytes.size(); ++size) {
      EXPECT_FALSE(parse(ConstBytes(bytes).first(size))) << size;
    }
    ByteVector longer = bytes;
    longer.push_back({});
    EXPECT_FALSE(parse(longer));
  }
}

TEST(MetadataWire, MatchesSpecVectors) {
  const auto messages = sample_messages();
  EXPECT_EQ(to_hex(messages[0]),
            "6701000200050008070605040302010500000001"
            "6b"
            "616c696365"
            "76616c7565");
  EXPECT_EQ(to_hex(messages[2]),
            "6703"
            "1817161514131211"
            "01"
            "0300626f62"
            "2100000000000000");
  EXPECT_EQ(to_hex(messages[3]),
            "6704"
            "0300626f62"
            "2100000000000000"
            "01");
  EXPECT_EQ(to_hex(messages[6]),
            "670702000000"
            "0100000000000000"
            "0200000000000000"
            "0300626f62");
}

TEST(MetadataWire, RejectsInvalidFields) {
  const auto parses = [](Change change) { return parse(encode(Update{change})).has_value(); };
  const Change good{kKey, 1, "a", false, bytes_of("v")};
  EXPECT_TRUE(parses(good));
  Change c = good;
  c.time = 0;
  EXPECT_FALSE(parses(c));
  c = good;
  c.writer = "";
  EXPECT_FALSE(parses(c));
  c = good;
  c.deleted = true;
  EXPECT_FALSE(parses(c)) << "a tombstone must not have a value";
  c = good;
  const std::string unknown_space = "\x07k";
  c.key = unknown_space;
  EXPECT_FALSE(parses(c));
  const std::string no_owner = "\x03k";
  c.key = no_owner;
  EXPECT_FALSE(parses(c));
  const std::string long_key = Key{.name = std::string(kKeyBytesMax + 1, 'k')}.wire();
  c.key = long_key;
  EXPECT_FALSE(parses(c));
  c = good;
  const std::string big(kValueBytesMax + 1, 'v');
  c.value = bytes_of(big);
  EXPECT_FALSE(parses(c));
}

TEST(MetadataWire, RejectsCountExceedingMessage) {
  ByteVector want = encode(Want{{}, "bob"});
  for (std::size_t i = 2; i < 6; ++i) want[i] = std::byte{0xff};
  EXPECT_FALSE(parse(want));
}

TEST(MetadataKey, KeyspacesAreDisjoint) {
  EXPECT_NE(Key{.name = "x"}.wire(), (Key{Keyspace::kMember, "x", "x"}.wire()));
  const Key own{Keyspace::kMember, "web", "a"};
  EXPECT_EQ(Key::from_wire(own.wire()), own);
  EXPECT_FALSE(Key{.name = ""}.is_valid());
  EXPECT_TRUE((Key{.space = Keyspace::kPublished}.is_valid()));
  EXPECT_FALSE((Key{Keyspace::kMember, std::string("a\0b", 3), "x"}.is_valid()));
}

}  // namespace
}  // namespace ginnel::swim::metadata
