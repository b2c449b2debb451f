#include "proto/relay/relay_table.h"

#include <gtest/gtest.h>

#include "crypto/testing/allocations.h"

namespace ginnel::relay {
namespace {

constexpr Instant kNow{5'000'000'000};
constexpr Index kAlice(0x10001);
constexpr Index kBob(0x20002);
constexpr crypto::SipKey kAliceKey = {1};
constexpr crypto::SipKey kBobKey = {2};
const Endpoint kBobEndpoint{Address::v4(198, 51, 100, 7), 4164};

class RelayTableTest : public ::testing::Test {
 protected:
  RelayTableTest() {
    table_.add({kAlice, kAliceKey, kSocket, {Address::v4(203, 0, 113, 9), 7700}});
    table_.add({kBob, kBobKey, PathId(3), kBobEndpoint});
  }
  static ByteVector packet(const Header& header, const crypto::SipKey& key,
                           std::size_t payload_bytes = 100) {
    ByteVector out(kHeaderBytes + payload_bytes, std::byte{0x5a});
    write_header(header, key, out);
    return out;
  }
  static ByteVector alice_to_bob() { return packet({kAlice, kHopsFromNode, kBob, 0}, kAliceKey); }
  // Expects the packet to be dropped and left unmodified.
  void expect_drop(ByteVector bytes, Drop reason) {
    const ByteVector before = bytes;
    const auto result = table_.forward(kNow, bytes);
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error(), reason);
    EXPECT_EQ(bytes, before);
  }

  static constexpr std::uint64_t kRate = 116'000 * 4;  // 200 packets in 50 ms
  RelayTable table_{64, kRate};
};

TEST_F(RelayTableTest, SignalingQuotaStopsFloodButNotOtherPairs) {
  constexpr Index kCarol(0x30003);
  table_.add({kCarol, {3}, kSocket, kBobEndpoint});
  table_.set_rate(kSignalingOnly);
  double forwarded = 0;
  for (Instant now = kNow; now <= kNow + 10s; now = now + 1ms) {
    ByteVector bytes = alice_to_bob();
    if (table_.forward(now, bytes)) forwarded += static_cast<double>(bytes.size());
  }
  EXPECT_NEAR(forwarded, kSignalingQuota.burst_bytes + 10 * kSignalingQuota.bytes_per_second, 200);
  ByteVector other = packet({kAlice, kHopsFromNode, kCarol, 0}, kAliceKey, 1000);
  EXPECT_TRUE(table_.forward(kNow + 10s, other));
}

TEST_F(RelayTableTest, ForwardsAndRetags) {
  ByteVector bytes = alice_to_bob();
  const auto transmit = table_.forward(kNow, bytes);
  ASSERT_TRUE(transmit);
  EXPECT_EQ(transmit->path, PathId(3));
  EXPECT_EQ(transmit->to, kBobEndpoint);
  EXPECT_EQ(transmit->size, bytes.size());
  const auto opened = open(bytes, kBob, kBobKey);
  ASSERT_TRUE(opened);
  EXPECT_EQ(opened->source, kAlice);
}

TEST_F(RelayTableTest, ForwardsToAStandbyOnlyWhileItIsRegistered) {
  const Endpoint standby{Address::v4(198, 51, 100, 8), 9};
  const ByteVector copy = packet({kAlice, kHopsFromNode, kBob, 0, true}, kAliceKey);
  expect_drop(copy, Drop::kUnknownDestination);
  table_.set_standby(kBob, standby, kNow);
  expect_drop(copy, Drop::kUnknownDestination);

  table_.set_standby(kBob, standby, kNow + 1s);
  ByteVector bytes = copy;
  EXPECT_EQ(table_.forward(kNow, bytes)->to, standby);
  EXPECT_FALSE(parse_header(bytes)->is_to_standby);
  bytes = alice_to_bob();
  EXPECT_EQ(table_.forward(kNow, bytes)->to, kBobEndpoint);

  table_.remove(kBob);
  table_.add({kBob, kBobKey, kSocket, kBobEndpoint});
  expect_drop(copy, Drop::kUnknownDestination);
}

TEST_F(RelayTableTest, DropsMalformedPackets) {
  ByteVector bytes = alice_to_bob();
  bytes.resize(kHeaderBytes);
  expect_drop(bytes, Drop::kTooShort);
  bytes = alice_to_bob();
  bytes[4] = std::byte{0x80};
  expect_drop(bytes, Drop::kBadType);
}

// The single-hop limit prevents loops, including between hubs.
TEST_F(RelayTableTest, DropsAlreadyRelayedPacket) {
  ByteVector bytes = alice_to_bob();
  ASSERT_TRUE(table_.forward(kNow, bytes));
  expect_drop(bytes, Drop::kHops);
}

TEST_F(RelayTableTest, DropsUnknownSources) {
  expect_drop(packet({Index(0), 0, kBob, 0}, kAliceKey), Drop::kUnknownSource);
  // Same slot, wrong generation.
  const Index old(kAlice.value() + 0x40);
  expect_drop(packet({old, 0, kBob, 0}, kAliceKey), Drop::kUnknownSource);
}

TEST_F(RelayTableTest, DropsBadTag) {
  expect_drop(packet({kAlice, 0, kBob, 0}, kBobKey), Drop::kBadTag);
  ByteVector tampered = alice_to_bob();
  tampered[5] ^= std::byte{1};  // another destination
  expect_drop(tampered, Drop::kBadTag);
}

TEST_F(RelayTableTest, DropsUnknownAndSelfDestinations) {
  expect_drop(packet({kAlice, 0, Index(0), 0}, kAliceKey), Drop::kUnknownDestination);
  expect_drop(packet({kAlice, 0, Index(9), 0}, kAliceKey), Drop::kUnknownDestination);
  expect_drop(packet({kAlice, 0, kAlice, 0}, kAliceKey), Drop::kSelfAddressed);
}

TEST_F(RelayTableTest, FloodDoesNotStarveOthers) {
  ByteVector from_bob = packet({kBob, 0, kAlice, 0}, kBobKey);
  EXPECT_TRUE(table_.forward(kNow, from_bob));  // makes bob an active sender
  int relayed = 0;
  for (int i = 0; i < 400; ++i) {
    ByteVector bytes = alice_to_bob();
    relayed += table_.forward(kNow, bytes) ? 1 : 0;
  }
  EXPECT_GE(relayed, 100);
  EXPECT_LT(relayed, 270);
  from_bob = packet({kBob, 0, kAlice, 0}, kBobKey);
  EXPECT_TRUE(table_.forward(kNow, from_bob));
}

TEST_F(RelayTableTest, SpoofedPacketsConsumeNoQuota) {
  for (int i = 0; i < 2000; ++i) expect_drop(packet({kAlice, 0, kBob, 0}, {}), Drop::kBadTag);
  ByteVector bytes = alice_to_bob();
  EXPECT_TRUE(table_.forward(kNow, bytes));
}

TEST_F(RelayTableTest, UpdatesEndpoint) {
  const Endpoint new_endpoint{Address::v4(192, 0, 2, 1), 9};
  EXPECT_TRUE(table_.set_endpoint(kBob, PathId(8), new_endpoint));
  EXPECT_FALSE(table_.set_endpoint(Index(9), PathId(8), new_endpoint));
  ByteVector bytes = alice_to_bob();
  const auto transmit = table_.forward(kNow, bytes);
  ASSERT_TRUE(transmit);
  EXPECT_EQ(transmit->path, PathId(8));
  EXPECT_EQ(transmit->to, new_endpoint);
}

TEST_F(RelayTableTest, RemovedNodesNeitherSendNorReceive) {
  table_.remove(kBob);
  expect_drop(alice_to_bob(), Drop::kUnknownDestination);
  expect_drop(packet({kBob, 0, kAlice, 0}, kBobKey), Drop::kUnknownSource);
}

TEST_F(RelayTableTest, ForwardingNeverAllocates) {
  RelayTable table(64);
  table.add({kAlice, kAliceKey, kSocket, {}});
  table.add({kBob, kBobKey, kSocket, {}});
  ByteVector good = alice_to_bob();
  const ByteVector original = good;
  const auto before = testing::allocations();
  int forwarded = 0;
  for (; forwarded < 100'000; ++forwarded) {
    std::ranges::copy(original, good.begin());
    if (!table.forward(kNow, good)) break;
    (void)table.forward(kNow, good);  // also exercise the drop path
  }
  EXPECT_EQ(testing::allocations() - before, 0u);
  EXPECT_EQ(forwarded, 100'000);
}

}  // namespace
}  // namespace ginnel::relay
