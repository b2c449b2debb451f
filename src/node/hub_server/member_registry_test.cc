#include "node/hub_server/member_registry.h"

#include <gtest/gtest.h>

#include "proto/wire/fields.h"

namespace ginnel::node {
namespace {

constexpr Wall kFirstDay{1'700'000'000'000'000'000};
constexpr wire::HubTag kTagA{0xa};
constexpr wire::HubTag kTagB{0xb};

Id numbered_id(std::uint32_t n, Role role = Role::kPeer) {
  Id::Uuid uuid{};
  for (int i = 0; i < 4; ++i)
    uuid[15 - static_cast<std::size_t>(i)] = static_cast<std::uint8_t>(n >> 8 * i);
  return {role, uuid};
}

PeerRecord certificate_of(std::uint32_t n, const std::string& name, std::uint64_t serial = 1) {
  PeerRecord out;
  out.id = numbered_id(n);
  out.name = name;
  out.session_key.writable()[0] = static_cast<std::byte>(n);
  out.addresses = {Address::v4(10, 66, 0, static_cast<std::uint8_t>(n))};
  out.serial = serial;
  out.not_after = kFirstDay + std::chrono::hours(24);
  return out;
}

TEST(MemberRegistry, RoundTrips) {
  MemberRegistry registry;
  EXPECT_TRUE(registry.update(certificate_of(1, "alice"), kFirstDay));
  PeerRecord bob = certificate_of(2, "bob");
  bob.key_binding.sequence = 7;
  EXPECT_TRUE(registry.update(bob, kFirstDay));
  registry.revoke(numbered_id(2), kTagA, kFirstDay);
  const auto parsed = MemberRegistry::parse(registry.write());
  ASSERT_TRUE(parsed);
  EXPECT_EQ(parsed->entries(), registry.entries());
  EXPECT_EQ(parsed->find_name("alice"), numbered_id(1));
  EXPECT_TRUE(parsed->is_revoked(numbered_id(2)));
  ByteVector corrupt = registry.write();
  corrupt.pop_back();
  EXPECT_FALSE(MemberRegistry::parse(corrupt));
  EXPECT_FALSE(MemberRegistry::parse({}));
}

TEST(MemberRegistry, QuarantinesRevokedAddressUntilExpiry) {
  MemberRegistry registry;
  registry.update(certificate_of(1, "alice"), kFirstDay);
  registry.update(certificate_of(2, "bob"), kFirstDay);
  registry.revoke(numbered_id(1), kTagA, kFirstDay);
  const std::vector<Prefix> expected{Prefix::host(Address::v4(10, 66, 0, 1))};
  EXPECT_EQ(registry.quarantined_addresses(kFirstDay + std::chrono::hours(23)), expected);
  EXPECT_TRUE(registry.quarantined_addresses(kFirstDay + std::chrono::hours(24)).empty());
}

TEST(MemberRegistry, NewerCertificateKeepsEnrollmentOrigin) {
  MemberRegistry registry;
  PeerRecord first = certificate_of(1, "alice");
  first.enrolled_by = kTagA;
  registry.update(first, kFirstDay);
  PeerRecord later = certificate_of(1, "carol", 2);
  later.issuer = kTagB;
  EXPECT_TRUE(registry.update(later, kFirstDay));
  EXPECT_FALSE(registry.update(first, kFirstDay)) << "older certificates are ignored";
  EXPECT_EQ(registry.find(numbered_id(1))->name, "carol");
  EXPECT_EQ(registry.find(numbered_id(1))->enrolled_by, kTagA);
}

// Another hub can reissue an old key binding with a new serial.
TEST(MemberRegistry, KeyBindingNumberOutranksSerial) {
  PeerRecord old = certificate_of(1, "alice", 20), last = certificate_of(1, "alice", 10);
  old.key_binding.sequence = 1;
  last.key_binding.sequence = 2;
  last.session_key.writable()[1] = std::byte{7};
  for (const bool is_old_first : {true, false}) {
    MemberRegistry registry;
    registry.update(is_old_first ? old : last, kFirstDay);
    registry.update(is_old_first ? last : old, kFirstDay);
    EXPECT_EQ(registry.find(numbered_id(1))->session, last.session_key);
    EXPECT_TRUE(registry.has_newer_key(old));
    EXPECT_FALSE(registry.has_newer_key(last));
  }
}

TEST(MemberRegistry, FutureSerialDoesNotBlockUpdates) {
  MemberRegistry registry;
  const auto day = static_cast<std::uint64_t>(kFirstDay.ns / 1'000'000'000);
  registry.update(certificate_of(1, "alice", day + 30 * 86'400),
                  kFirstDay + std::chrono::hours(30 * 24));
  EXPECT_TRUE(registry.update(certificate_of(1, "alice", day), kFirstDay));
  EXPECT_EQ(registry.find(numbered_id(1))->serial, day);
}

// A hub can write anything into its own certificates.
TEST(MemberRegistry, AttributesUnknownNodeToItsIssuer) {
  MemberRegistry registry;
  PeerRecord claimed = certificate_of(1, "mallory");
  claimed.issuer = kTagB;
  claimed.enrolled_by = kTagA;
  registry.update(claimed, kFirstDay);
  EXPECT_EQ(registry.find(numbered_id(1))->enrolled_by, kTagB);
}

TEST(MemberRegistry, NameLookupPrefersUnrevokedNode) {
  MemberRegistry registry;
  registry.update(certificate_of(1, "bob", 9), kFirstDay);
  registry.revoke(numbered_id(1), {}, kFirstDay);
  registry.update(certificate_of(2, "bob", 5), kFirstDay);
  EXPECT_EQ(registry.find_name("bob"), numbered_id(2));
  EXPECT_EQ(registry.find_name(numbered_id(1).text()), numbered_id(1));
  EXPECT_EQ(registry.find_name("nobody"), std::nullopt);
}

TEST(MemberRegistry, NetworkKeyRevocationOverridesHubs) {
  MemberRegistry registry;
  for (std::uint32_t n : {1u, 2u}) registry.revoke(numbered_id(n), kTagA, kFirstDay);
  registry.revoke(numbered_id(1), {}, kFirstDay);
  EXPECT_EQ(registry.revoked_by(kTagA), std::vector{numbered_id(2)});
}

TEST(MemberRegistry, EvictsLongExpiredEntriesWhenFull) {
  MemberRegistry registry;
  for (std::uint32_t n = 0; n < kRegistryEntriesMax; ++n)
    registry.update(certificate_of(n, "x"), kFirstDay);
  registry.revoke(numbered_id(7), {}, kFirstDay);
  EXPECT_FALSE(registry.has_capacity(kFirstDay));
  EXPECT_FALSE(registry.update(certificate_of(kRegistryEntriesMax, "late"), kFirstDay));
  const Wall later = kFirstDay + kRegistryRetention + std::chrono::hours(25);
  EXPECT_TRUE(registry.has_capacity(later));
  EXPECT_TRUE(registry.update(certificate_of(kRegistryEntriesMax, "late"), later));
  EXPECT_TRUE(registry.is_revoked(numbered_id(7))) << "revoked entries are never evicted";
  EXPECT_EQ(registry.entries().size(), 2u);
}

TEST(MemberRegistry, CountsDeregistrationsByOrigin) {
  MemberRegistry registry;
  const auto enroll = [&](std::uint32_t n, const wire::HubTag& enroller, std::uint8_t token) {
    PeerRecord record = certificate_of(n, "n" + std::to_string(n));
    record.enrolled_by = enroller;
    record.token = {token};
    registry.update(record, kFirstDay);
    return record.id;
  };
  const wire::HubTag local{};
  const Id hub(Role::kHub, {9});
  const wire::HubTag other = wire::hub_tag(hub);
  for (const Id& id : {enroll(1, local, 1), enroll(2, local, 1), enroll(3, local, 2),
                       enroll(4, other, 1), enroll(5, other, 2)}) {
    registry.revoke(id, wire::hub_tag(id), kFirstDay);  // deregistration
  }
  const auto counts = [&](const Id& id) {
    const auto out = registry.count_deregistrations(id, local, 0);
    return std::pair(out.total, out.same_origin);
  };
  EXPECT_EQ(counts(enroll(6, local, 1)), std::pair(std::size_t{5}, std::size_t{2}))
      << "grouped by token";
  EXPECT_EQ(counts(enroll(7, other, 3)), std::pair(std::size_t{5}, std::size_t{2}))
      << "another hub's tokens are not distinguished";
  EXPECT_EQ(
      registry.count_deregistrations(numbered_id(6), local, wire::unix_seconds(kFirstDay)).total,
      0u);
  registry.revoke(hub, local, kFirstDay);
  EXPECT_EQ(counts(numbered_id(6)), std::pair(std::size_t{3}, std::size_t{2}))
      << "a revoked hub's nodes are excluded";
}

}  // namespace
}  // namespace ginnel::node
