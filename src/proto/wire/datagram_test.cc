#include "proto/wire/datagram.h"

#include <gtest/gtest.h>

#include "proto/wire/ping.h"
#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;

TEST(Datagram, RoundTripsWithAndWithoutData) {
  for (const char* data : {"", "hello"}) {
    const ByteVector bytes = encoded(Datagram{"chat", bytes_of(data)});
    expect_round_trip(bytes, parse<Datagram>);
    EXPECT_EQ(parse<Datagram>(bytes)->channel, "chat");
    EXPECT_EQ(as_string_view(parse<Datagram>(bytes)->data), data);
  }
}

TEST(Datagram, RejectsTruncatedChannel) {
  const ByteVector bytes = encoded(Datagram{"chat", {}});
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(parse<Datagram>(ConstBytes(bytes).first(size)).error(), Drop::kTooShort);
  }
}

TEST(Datagram, RejectsEmptyOrOversizedChannel) {
  EXPECT_EQ(parse<Datagram>(*from_hex("00ff")).error(), Drop::kBadField);
  ByteVector bytes(66, std::byte{'c'});
  bytes[0] = std::byte{65};
  EXPECT_EQ(parse<Datagram>(bytes).error(), Drop::kTooLong);
}

TEST(Ping, PingAndPongRoundTripWithPadding) {
  const ByteVector padding(kPingPaddingBytesMax, std::byte{9});
  const Ping ping{1, 2, 3, padding};
  const ByteVector bytes = encoded(ping);
  expect_round_trip(bytes, parse<Ping>);
  expect_round_trip(bytes, parse<Pong>);
  EXPECT_EQ(encoded(Pong{*parse<Ping>(bytes)}), bytes);
}

TEST(Ping, RejectsTruncationAndExcessPadding) {
  ByteVector bytes = encoded(Ping{1, 2, 3, {}});
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(parse<Ping>(ConstBytes(bytes).first(size)).error(), Drop::kTooShort);
  }
  bytes.resize(20 + kPingPaddingBytesMax + 1);
  EXPECT_EQ(parse<Ping>(bytes).error(), Drop::kTooLong);
}

}  // namespace
}  // namespace ginnel::wire
