// The hub's part. sim/nat tests complete searches.
#include "node/paths/port_search_manager.h"

#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class AddressCheckTest : public NodeTest {
 protected:
  std::shared_ptr<Impostor> connect(const LocalIdentity& member, const Endpoint& at) {
    auto out = start_impostor(member, *hub_, at);
    out->send_hello(member.chain, 7);
    EXPECT_TRUE(wire_.run(3s, [&] { return out->has_streams(); }));
    return out;
  }
};

TEST_F(AddressCheckTest, HubChallengesOnlyAtThePeersAddressAndAtALimitedRate) {
  const Endpoint at{Address::v4(192, 0, 2, 66), 6666};
  const LocalIdentity alice = enroll("alice").second, bob = enroll("bob").second;
  const auto requester = connect(alice, {Address::v4(192, 0, 2, 67), 6666});
  const auto peer = connect(bob, at);
  std::vector<std::uint64_t> nonces;
  peer->on_frame = [&](const wire::Frame& frame) {
    if (frame.type != wire::FrameType::kAddressChallenge) return;
    const auto challenge = wire::parse_address_challenge(frame.body);
    EXPECT_EQ(challenge->requester, alice.id());
    nonces.push_back(challenge->nonce);
  };
  requester->send(wire::AddressCheck{bob.id(), Address::v4(198, 18, 0, 1), 1});
  for (int i = 0; i < 50; ++i) requester->send(wire::AddressCheck{bob.id(), at.address, 2});
  wire_.run(1s, [] { return false; });
  EXPECT_EQ(nonces, std::vector<std::uint64_t>(7, 2));
}

}  // namespace
}  // namespace ginnel::node
