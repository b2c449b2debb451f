#include "proto/wire/fragment.h"

#include <gtest/gtest.h>

#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;

constexpr Instant kNow{1'000'000'000};

ByteVector make_packet(std::size_t size) {
  ByteVector out(size);
  for (std::size_t i = 0; i < size; ++i) out[i] = static_cast<std::byte>(i * 7);
  return out;
}

TEST(Fragment, RoundTrips) {
  const ByteVector part = make_packet(100);
  const ByteVector bytes = encoded(Fragment{5, 1, 2, part});
  expect_round_trip(bytes, parse<Fragment>);
  for (std::size_t size = 0; size <= kFragmentHeaderBytes; ++size) {
    EXPECT_FALSE(parse<Fragment>(ConstBytes(bytes).first(size))) << size;
  }
}

TEST(Fragment, RejectsInvalidIndexCountOrSize) {
  EXPECT_EQ(parse<Fragment>(*from_hex("05000000020255")).error(), Drop::kBadField);
  EXPECT_EQ(parse<Fragment>(*from_hex("05000000000155")).error(), Drop::kBadField);
  EXPECT_EQ(parse<Fragment>(*from_hex("05000000000955")).error(), Drop::kBadField);
  ByteVector bytes = encoded(Fragment{5, 0, 2, make_packet(1)});
  bytes.resize(kFragmentHeaderBytes + kFragmentPayloadBytesMax + 1);
  EXPECT_EQ(parse<Fragment>(bytes).error(), Drop::kTooLong);
}

TEST(Split, FragmentsFitAndReassemble) {
  for (const std::size_t frame_size : {480u, 1200u}) {
    for (const std::size_t size : {2u, 100u, 471u, 472u, 1280u, 1392u, 2000u}) {
      const ByteVector packet = make_packet(size);
      const auto parts = split(packet, 9, frame_size);
      ASSERT_TRUE(parts) << size;
      Reassembler reassembler;
      ByteVector buffer(frame_size);
      std::optional<ByteVector> reassembled;
      for (const Fragment& part : *parts) {
        EXPECT_FALSE(reassembled);
        EXPECT_GT(write_frame(part, buffer), 0u) << size;
        reassembled = reassembler.add(kNow, part);
      }
      EXPECT_EQ(reassembled, packet);
    }
  }
}

TEST(Split, RejectsUnsplittableSizes) {
  EXPECT_TRUE(split(make_packet(8 * (1200 - 9)), 9, 1200));
  EXPECT_FALSE(split(make_packet(8 * (1200 - 9) + 1), 9, 1200));
  EXPECT_FALSE(split(make_packet(1), 9, 1200));
  EXPECT_FALSE(split(make_packet(100), 9, 9));
}

TEST(Reassembler, IgnoresMismatchedCount) {
  Reassembler reassembler;
  EXPECT_FALSE(reassembler.add(kNow, {1, 0, 2, make_packet(10)}));
  EXPECT_FALSE(reassembler.add(kNow, {1, 1, 3, make_packet(10)}));
  EXPECT_TRUE(reassembler.add(kNow, {1, 1, 2, make_packet(10)}));
}

TEST(Reassembler, DropsOversizedPacket) {
  Reassembler reassembler;
  const ByteVector part = make_packet(kFragmentPayloadBytesMax);
  for (std::uint8_t i = 0; i < 3; ++i) EXPECT_FALSE(reassembler.add(kNow, {1, i, 8, part}));
  EXPECT_EQ(reassembler.lost(), 1u);
}

TEST(Reassembler, HandlesReorderingAndInterleaving) {
  const ByteVector a = make_packet(150);
  const ByteVector b = make_packet(170);
  const auto parts_a = *split(a, 1, 100);
  const auto parts_b = *split(b, 2, 100);
  Reassembler reassembler;
  EXPECT_FALSE(reassembler.add(kNow, parts_a[1]));
  EXPECT_FALSE(reassembler.add(kNow, parts_b[0]));
  EXPECT_EQ(reassembler.add(kNow, parts_a[0]), a);
  EXPECT_EQ(reassembler.add(kNow, parts_b[1]), b);
  EXPECT_EQ(reassembler.lost(), 0u);
}

TEST(Reassembler, IgnoresDuplicateFragment) {
  const ByteVector packet = make_packet(150);
  const auto parts = *split(packet, 1, 100);
  const ByteVector other(parts[0].payload.size(), std::byte{0xee});
  Reassembler reassembler;
  EXPECT_FALSE(reassembler.add(kNow, parts[0]));
  EXPECT_FALSE(reassembler.add(kNow, {1, 0, 2, other}));
  EXPECT_EQ(reassembler.add(kNow, parts[1]), packet);
}

TEST(Reassembler, ExpiresIncompletePacket) {
  const auto packet = make_packet(150);
  const auto parts = *split(packet, 1, 100);
  Reassembler reassembler;
  EXPECT_FALSE(reassembler.add(kNow, parts[0]));
  EXPECT_FALSE(reassembler.add(kNow + 1s, parts[1]));
  EXPECT_EQ(reassembler.lost(), 1u);
}

TEST(Reassembler, EvictsOldestWhenFull) {
  const auto packet = make_packet(150);
  Reassembler reassembler;
  for (std::uint32_t id = 0; id <= Reassembler::kPacketsMax; ++id) {
    EXPECT_FALSE(reassembler.add(kNow + Nanoseconds(id), (*split(packet, id, 100))[0]));
  }
  EXPECT_EQ(reassembler.lost(), 1u);
  EXPECT_EQ(reassembler.add(kNow + 1us, (*split(packet, 1, 100))[1]), packet);
  EXPECT_FALSE(reassembler.add(kNow + 1us, (*split(packet, 0, 100))[1]));
}

}  // namespace
}  // namespace ginnel::wire
