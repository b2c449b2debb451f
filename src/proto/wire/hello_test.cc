#include "proto/wire/hello.h"

#include <gtest/gtest.h>

#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;

constexpr std::size_t kHelloFlagsOffset = 2;

Hello with_chain(ConstBytes chain) {
  Hello hello;
  hello.certificate_accepted = true;
  hello.features = 5;
  hello.epoch = 0x1000;
  hello.chain = chain;
  hello.records_digest = {7};
  return hello;
}

TEST(Hello, RoundTripsWithAndWithoutChain) {
  const ByteVector chain = node_chain();
  for (const Hello& hello : {with_chain(chain), with_chain({})}) {
    const ByteVector bytes = encoded(hello);
    expect_round_trip(bytes, parse_hello);
    const auto parsed = parse_hello(bytes);
    EXPECT_TRUE(parsed->certificate_accepted);
    EXPECT_EQ(parsed->has_certificate(), hello.has_certificate());
    EXPECT_EQ(parsed->records_digest, hello.records_digest);
    EXPECT_TRUE(equal(parsed->chain, hello.chain));
    for (std::size_t size = 0; size < bytes.size(); ++size) {
      EXPECT_FALSE(parse_hello(ConstBytes(bytes).first(size))) << size;
    }
  }
}

TEST(Hello, IgnoresExtensionBytes) {
  ByteVector bytes = encoded(with_chain({}));
  bytes.resize(bytes.size() + 9, std::byte{1});
  EXPECT_TRUE(parse_hello(bytes));
}

TEST(Hello, TimeFollowsAnEmptySoftwareVersion) {
  Hello hello = with_chain({});
  const std::size_t plain_size = encoded(hello).size();
  hello.features |= kHasTime;
  hello.time = 1'800'000'000;
  const ByteVector bytes = encoded(hello);
  ASSERT_EQ(bytes.size(), plain_size + 9);
  EXPECT_EQ(bytes[plain_size], std::byte{0});
  EXPECT_EQ(parse_hello(bytes)->time, hello.time);
  EXPECT_FALSE(parse_hello(ConstBytes(bytes).first(bytes.size() - 1)));
}

TEST(Hello, EncodesReplyRequestedFlag) {
  const ByteVector chain = node_chain();
  Hello hello = with_chain(chain);
  hello.reply_requested = true;
  const ByteVector bytes = encoded(hello);
  EXPECT_TRUE(parse_hello(bytes)->reply_requested);
}

TEST(Hello, RejectsFlagsInconsistentWithChain) {
  const ByteVector chain = node_chain();
  ByteVector bytes = encoded(with_chain(chain));
  for (const int flags : {2, 4, 6, 16, 0x80}) {  // no certificate, or unknown ones
    bytes[kHelloFlagsOffset] = static_cast<std::byte>(flags);
    EXPECT_EQ(parse_hello(bytes).error(), Drop::kBadField) << flags;
  }
  bytes = encoded(with_chain({}));
  bytes[kHelloFlagsOffset] = std::byte{0};  // flags announce a missing chain
  EXPECT_EQ(parse_hello(bytes).error(), Drop::kBadField);
}

TEST(Hello, NegotiatesHighestCommonVersion) {
  Hello local;
  local.version_max = kWireVersion + 1;
  local.features = 0b0110;
  Hello remote;
  remote.features = 0b1100;
  const auto negotiated = negotiate(local, remote);
  ASSERT_TRUE(negotiated);
  EXPECT_EQ(negotiated->version, kWireVersion);
  EXPECT_EQ(negotiated->features, 0b0100u);
  local.version_min = kWireVersion + 1;
  EXPECT_FALSE(negotiate(local, remote));
  EXPECT_FALSE(negotiate(remote, local));
}

TEST(Hello, RejectsEmptyVersionRange) {
  Hello hello;
  hello.version_min = kWireVersion + 1;
  EXPECT_EQ(parse_hello(encoded(hello)).error(), Drop::kBadField);
}

TEST(Rejected, RoundTripsUnknownCode) {
  const Rejected rejected{FrameType::kJoin, static_cast<RejectCode>(900), "no"};
  const ByteVector bytes = encoded(rejected);
  expect_exact_size(bytes, parse<Rejected>);
  expect_round_trip(bytes, parse<Rejected>);
  EXPECT_EQ(parse<Rejected>(bytes)->text, "no");
}

TEST(Rejected, BusyCarriesTheRetryDelay) {
  const ByteVector bytes = encoded(Rejected{FrameType::kJoin, RejectCode::kBusy, "busy", 1500});
  expect_exact_size(bytes, parse<Rejected>);
  EXPECT_EQ(parse<Rejected>(bytes)->retry_after_ms, 1500);
}

// The text is displayed, so it must not contain escape sequences.
TEST(Rejected, RequiresPrintableText) {
  const Rejected rejected{FrameType::kJoin, RejectCode::kBusy, "\x1b[2J"};
  EXPECT_EQ(parse<Rejected>(encoded(rejected)).error(), Drop::kBadField);
}

TEST(Goodbye, RoundTripsAndRejectsUnknownReason) {
  ByteVector bytes = encoded(Goodbye{Goodbye::Reason::kRestart, 1500});
  expect_exact_size(bytes, parse<Goodbye>);
  expect_round_trip(bytes, parse<Goodbye>);
  bytes[0] = std::byte{3};
  EXPECT_EQ(parse<Goodbye>(bytes).error(), Drop::kBadField);
}

}  // namespace
}  // namespace ginnel::wire
