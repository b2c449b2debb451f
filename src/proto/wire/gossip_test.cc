#include "proto/wire/gossip.h"

#include <gtest/gtest.h>

#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;
using Kind = Gossip::Kind;

const Address kRemoteAddress = *Address::parse("fd00::1");

TEST(GossipFrame, RoundTripsEachKind) {
  for (const Kind kind :
       {Kind::kDatagram, Kind::kKcp, Kind::kKcpWindow, Kind::kForward, Kind::kForwarded}) {
    Gossip gossip{.kind = kind, .address = {}, .data = bytes_of("hello")};
    if (gossip.has_address()) gossip.address = kRemoteAddress;
    const ByteVector bytes = encoded(gossip);
    expect_round_trip(bytes, parse<Gossip>);
    EXPECT_EQ(as_string_view(parse<Gossip>(bytes)->data), "hello");
    EXPECT_EQ(parse<Gossip>(bytes)->address, gossip.address);
  }
  expect_round_trip(encoded(Gossip{}), parse<Gossip>);
}

TEST(GossipFrame, RejectsTruncatedAddress) {
  const ByteVector bytes =
      encoded(Gossip{.kind = Kind::kForward, .address = kRemoteAddress, .data = {}});
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(parse<Gossip>(ConstBytes(bytes).first(size)).error(), Drop::kTooShort);
  }
}

TEST(GossipFrame, RejectsUnknownKindAndTrailingBytes) {
  EXPECT_EQ(parse<Gossip>(*from_hex("06")).error(), Drop::kBadField);
  EXPECT_EQ(parse<Gossip>(*from_hex("0000")).error(), Drop::kTrailing);
}

}  // namespace
}  // namespace ginnel::wire
