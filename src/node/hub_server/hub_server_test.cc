#include "node/hub_server/hub_server.h"

#include "node/testing/component_test.h"

namespace ginnel::node {
namespace {

struct HubServerTest : ComponentTest {
  LocalEndpoints local_endpoints{context(), own, 1, Rng::from_seed(3)};
  RelayServer relay_server{context(), rng};
  HubServer hub{context(), own, trust, directory, local_endpoints, relay_server, rng, 1};
};

TEST_F(HubServerTest, PeerCannotInviteOrRevoke) {
  EXPECT_EQ(hub.invite(now, {}).error().code, Errc::kNotAHub);
  EXPECT_EQ(hub.revoke(now, "bob").error().code, Errc::kNotAHub);
}

TEST_F(HubServerTest, HubInvitesAndRevokes) {
  config.hub = HubConfig{.public_endpoint = Endpoint{*Address::parse("203.0.113.9"), 7700}};
  hub.start(now, {});
  const auto token = hub.invite(now, {.name = "bob"});
  ASSERT_TRUE(token);
  EXPECT_TRUE(wire::parse_token(*token));
  EXPECT_EQ(hub.tokens().list().size(), 1u);
  const Id bob = *add_peer("bob").id;
  EXPECT_EQ(hub.revoke(now, "bob").value(), bob);
  EXPECT_EQ(fake.revocations, 1);
}

TEST_F(HubServerTest, RejectsMalformedJoin) {
  config.hub = HubConfig{};
  hub.start(now, {});
  Session& outsider = add_peer("outsider");
  hub.handle_join(now, outsider, bytes_of("nonsense"));
  ASSERT_EQ(outsider.frames.size(), 1u);
  wire::FrameReader frames(outsider.frames.front());
  EXPECT_EQ(frames.next()->type, wire::FrameType::kRejected);
}

// A malicious hub can create and deregister any number of identities.
TEST_F(HubServerTest, OneHubCannotExhaustDeregistrationQuota) {
  config.hub = HubConfig{};
  hub.start(now, {});
  const Issuer issuer(own.network_key->clone(), overlay);
  const auto deregisters = [&](const std::string& name, const wire::HubTag& enrolled_by) {
    Session& session = add_peer(name);
    PeerRecord record = directory.find(*session.id)->record;
    record.enrolled_by = enrolled_by;
    hub.record_certificate(now, record);
    const int before = fake.revocations;
    hub.handle_deregister(now, session);
    if (fake.revocations == before) return false;
    for (const auto& batch : issuer.revoke({record.id}, kWall)) {
      trust.apply_revocations(batch, kWall);
      hub.handle_revoked(now, batch);
    }
    while (out.poll_event()) continue;
    return true;
  };
  std::size_t count = 0;
  while (count < kRevocationsPerSigner && deregisters("m" + std::to_string(count), {0xe})) ++count;
  EXPECT_GT(count, 500u);
  EXPECT_TRUE(deregisters("alice", {}));
}

}  // namespace
}  // namespace ginnel::node
