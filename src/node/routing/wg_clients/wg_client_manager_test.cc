#include "node/routing/wg_clients/wg_client_manager.h"

#include "node/testing/component_test.h"

namespace ginnel::node {
namespace {

struct WgClientManagerTest : ComponentTest {
  WgClientConfig make_client(std::string name, std::string_view allowed) {
    WgClientConfig client;
    client.name = std::move(name);
    client.key = crypto::derive_public_key(crypto::SessionSecret::generate(rng));
    client.allowed = {*Prefix::parse(allowed)};
    return client;
  }
  HandshakeHistory handshakes;
  WgClientManager clients{context(), trust, handshakes};
};

TEST_F(WgClientManagerTest, MatchesLongestPrefix) {
  ASSERT_TRUE(clients.add(now, make_client("office", "10.9.0.0/16")));
  ASSERT_TRUE(clients.add(now, make_client("printer", "10.9.8.0/24")));
  EXPECT_EQ(clients.find_by_address(*Address::parse("10.9.8.7"))->wg_client->name, "printer");
  EXPECT_EQ(clients.find_by_address(*Address::parse("10.9.1.1"))->wg_client->name, "office");
  EXPECT_EQ(clients.find_by_address(*Address::parse("10.8.1.1")), nullptr);
}

TEST_F(WgClientManagerTest, RejectsRangeThatCouldHoldAMember) {
  const std::string overlay_v6 = Prefix::make(self.addresses.back(), 64).text();
  for (const char* range : {"0.0.0.0/0", "10.0.0.0/8", "10.66.0.0/16", "10.66.9.0/24", "fc00::/7",
                            overlay_v6.c_str()}) {
    const auto added = clients.add(now, make_client("site", range));
    ASSERT_FALSE(added) << range;
    EXPECT_EQ(added.error().code, Errc::kAddressInUse);
  }
  EXPECT_TRUE(clients.add(now, make_client("phone", "10.66.9.1/32")));
}

TEST_F(WgClientManagerTest, RejectsNameOfExistingPeer) {
  add_peer("bob");
  EXPECT_EQ(clients.add(now, make_client("bob", "10.9.0.0/16")).error().code, Errc::kNameTaken);
}

}  // namespace
}  // namespace ginnel::node
