#include "node/core/identity/pins.h"

#include <gtest/gtest.h>

#include "node/core/persistent_state.h"

namespace ginnel::node {
namespace {

PeerRecord record(std::uint8_t n, std::string name, std::vector<Address> addresses) {
  PeerRecord out;
  out.id = Id(Role::kPeer, {n});
  out.name = std::move(name);
  out.addresses = std::move(addresses);
  return out;
}

const Address kThree = Address::v4(10, 66, 0, 3);
const Address kFour = Address::v4(10, 66, 0, 4);

TEST(Pins, RejectsNameConflict) {
  Pins pins;
  ASSERT_TRUE(pins.claim(record(1, "bob", {kThree})));
  const auto thief = record(2, "bob", {kFour});
  EXPECT_EQ(pins.claim(thief).error(), PinDrop::kConflict);
  EXPECT_EQ(pins.find_conflict(thief)->holder, Id(Role::kPeer, {1}));
  EXPECT_EQ(pins.holder_of(kFour), std::nullopt);
}

TEST(Pins, RejectsAddressConflictAtomically) {
  Pins pins;
  ASSERT_TRUE(pins.claim(record(1, "bob", {kThree})));
  EXPECT_EQ(pins.claim(record(2, "carol", {kFour, kThree})).error(), PinDrop::kConflict);
  EXPECT_EQ(pins.holder_of_name("carol"), std::nullopt);
}

TEST(Pins, ReleaseAllowsNewClaim) {
  Pins pins;
  ASSERT_TRUE(pins.claim(record(1, "bob", {kThree})));
  pins.release(Id(Role::kPeer, {1}));
  EXPECT_TRUE(pins.claim(record(2, "bob", {kThree})));
}

// A record with two pins.
PeerRecord numbered(std::uint32_t n, std::uint8_t invitation) {
  PeerRecord out;
  const auto low = static_cast<std::uint8_t>(n);
  const auto high = static_cast<std::uint8_t>(n >> 8);
  out.id = Id(Role::kPeer, {invitation, low, high});
  out.name = "n" + std::to_string(invitation) + "-" + std::to_string(n);
  out.addresses = {Address::v4(10, invitation, high, low)};
  out.provenance.invitation = {invitation};
  return out;
}

TEST(Pins, FullTableAcceptsExistingEntries) {
  Pins pins;
  for (std::uint8_t invitation = 0; invitation < 5; ++invitation) {
    for (std::uint32_t n = 0; pins.claim(numbered(n, invitation));) ++n;
  }
  EXPECT_EQ(pins.size(), 2 * kPinnedNodesMax);
  EXPECT_TRUE(pins.claim(numbered(0, 0)));
}

TEST(Pins, OneInvitationCannotFillTheTable) {
  Pins pins;
  std::uint32_t n = 0;
  while (pins.claim(numbered(n, 1))) ++n;
  EXPECT_EQ(n, kPinnedNodesPerInvitation);
  EXPECT_TRUE(pins.claim(numbered(0, 2)));
  pins.release(numbered(0, 1).id);
  EXPECT_TRUE(pins.claim(numbered(n, 1)));
}

TEST(Pins, OlderCertificateDoesNotMovePins) {
  Pins pins;
  const PeerRecord older = record(1, "bob", {kThree});
  PeerRecord newer = record(1, "robert", {kFour});
  newer.serial = 1;
  for (const PeerRecord& claim : {older, newer, older}) ASSERT_TRUE(pins.claim(claim));
  EXPECT_EQ(pins.holder_of_name("bob"), std::nullopt);
  EXPECT_EQ(pins.holder_of(kThree), std::nullopt);
  EXPECT_EQ(pins.holder_of(kFour), newer.id);
}

TEST(Pins, RoundTripsAndRejectsTruncation) {
  Pins pins;
  ASSERT_TRUE(pins.claim(record(1, "bob", {kThree})));
  const StoredRecords rows = pins.take_unsaved();
  Pins loaded;
  loaded.load(rows);
  EXPECT_EQ(loaded.holder_of_name("bob"), Id(Role::kPeer, {1}));
  EXPECT_EQ(loaded.holder_of(kThree), Id(Role::kPeer, {1}));
  EXPECT_TRUE(loaded.take_unsaved().empty());
  const auto& [name, bytes] = *rows.begin();
  for (std::size_t i = 1; i < bytes.size(); ++i) {
    StoredRecords truncated{{name, to_vector(ConstBytes(bytes).first(i))}};
    EXPECT_EQ(remove_invalid_records(truncated), std::vector{name}) << i;
  }
}

TEST(Pins, StoresOnlyChangesAndDropsConflictingRows) {
  Pins pins;
  ASSERT_TRUE(pins.claim(record(1, "bob", {kThree})));
  StoredRecords backup = pins.take_unsaved();
  pins.release(Id(Role::kPeer, {1}));
  const StoredRecords released = pins.take_unsaved();
  EXPECT_EQ(released, (StoredRecords{{backup.begin()->first, {}}}));
  ASSERT_TRUE(pins.claim(record(2, "carol", {kThree})));
  merge_into_backup(pins.take_unsaved(), backup);
  ASSERT_EQ(backup.size(), 2u);

  Pins restored;
  restored.load(backup);
  EXPECT_EQ(restored.size(), 2u);  // one name and one address
  EXPECT_EQ(restored.take_unsaved(), (StoredRecords{{backup.rbegin()->first, {}}}));
}

}  // namespace
}  // namespace ginnel::node
