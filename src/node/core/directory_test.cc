#include "node/core/directory.h"

#include <gtest/gtest.h>

namespace ginnel::node {
namespace {

PeerRecord record(std::uint8_t n, std::string name) {
  PeerRecord out;
  out.id = Id(Role::kPeer, {n});
  out.name = std::move(name);
  out.addresses = {Address::v4(10, 66, 0, n)};
  out.session_key.writable()[0] = std::byte{n};
  return out;
}
const Id kHubA(Role::kHub, {200});
const Id kHubB(Role::kHub, {201});

TEST(Directory, FindsAPeerByIdNameAddressAndKey) {
  Directory directory("home");
  ASSERT_TRUE(directory.set_record(record(3, "bob")));
  const Id bob(Role::kPeer, {3});
  EXPECT_EQ(directory.find_name("bob")->record.id, bob);
  EXPECT_EQ(directory.find_name("bob.home.ginnel.internal")->record.id, bob);
  EXPECT_EQ(directory.find_name(bob.text())->record.id, bob);
  EXPECT_EQ(directory.find_name("BOB")->record.id, bob);
  EXPECT_FALSE(directory.find_name("bob.lab.ginnel.internal"));
  EXPECT_EQ(directory.find_name("10.66.0.3")->record.id, bob);
  EXPECT_EQ(directory.find_address(Address::v4(10, 66, 0, 3))->record.id, bob);
  EXPECT_EQ(directory.find_session_key(record(3, "").session_key)->record.id, bob);
  EXPECT_EQ(directory.find_name("carol"), nullptr);
}

TEST(Directory, AmbiguousNameDoesNotResolve) {
  Directory directory;
  directory.set_record(record(3, "bob"));
  directory.set_record(record(4, "bob"));
  EXPECT_EQ(directory.find_name("bob"), nullptr);
  directory.remove(Id(Role::kPeer, {4}));
  EXPECT_EQ(directory.find_name("bob")->record.id, Id(Role::kPeer, {3}));
}

TEST(Directory, MergesEntriesFromAllHubs) {
  Directory directory;
  const Id bob(Role::kPeer, {3});
  directory.set_record(record(3, "bob"));
  directory.set_hub_entry(kHubA, bob, {.relay_index = 1});
  directory.set_hub_entry(kHubB, bob, {.relay_index = 9});
  directory.remove_hub(kHubA);
  EXPECT_TRUE(directory.find(bob)->is_online());
  directory.remove_hub_entry(kHubB, bob);
  EXPECT_FALSE(directory.find(bob)->is_online());
}

TEST(Directory, NewRecordReplacesKeyAndName) {
  Directory directory;
  directory.set_record(record(3, "bob"));
  PeerRecord renewed = record(3, "robert");
  renewed.session_key.writable()[0] = std::byte{77};
  directory.set_record(renewed);
  EXPECT_EQ(directory.find_name("bob"), nullptr);
  EXPECT_EQ(directory.find_session_key(record(3, "").session_key), nullptr);
  EXPECT_EQ(directory.find_session_key(renewed.session_key)->record.name, "robert");
}

// A hub can put any session key in a certificate.
TEST(Directory, SessionKeyResolvesToProvenOwner) {
  Directory directory;
  directory.set_record(record(3, "bob"));
  PeerRecord other = record(2, "mallory");
  other.session_key = record(3, "").session_key;
  directory.set_record(other);
  EXPECT_EQ(directory.find_session_key(other.session_key), nullptr) << "ownership is unproven";
  EXPECT_TRUE(directory.has_session_key(other.session_key));
  const Id bob(Role::kPeer, {3});
  directory.set_key_owner(other.session_key, bob);
  directory.set_record(other);
  EXPECT_EQ(directory.find_session_key(other.session_key)->record.id, bob);
  directory.set_record(record(3, "robert"));
  EXPECT_EQ(directory.key_owner(other.session_key), bob) << "ownership survives renewal";
  directory.remove(bob);
  EXPECT_EQ(directory.key_owner(other.session_key), std::nullopt);
}

}  // namespace
}  // namespace ginnel::node
