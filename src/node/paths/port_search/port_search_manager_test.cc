// The hub's part. sim/nat tests complete searches.
#include "node/paths/port_search/port_search_manager.h"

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
    const auto challenge = wire::parse<wire::AddressChallenge>(frame.body);
    EXPECT_EQ(challenge->requester, alice.id());
    nonces.push_back(challenge->nonce);
  };
  requester->send(wire::AddressCheck{bob.id(), Address::v4(198, 18, 0, 1), 1});
  for (int i = 0; i < 50; ++i) requester->send(wire::AddressCheck{bob.id(), at.address, 2});
  wire_.run(1s, [] { return false; });
  EXPECT_EQ(nonces, std::vector<std::uint64_t>(7, 2));
}

// A staged challenge would go to the address from which the peer completes the next handshake.
TEST_F(AddressCheckTest, ChallengeIsNotStagedBehindAHandshake) {
  const Endpoint at{Address::v4(192, 0, 2, 66), 6666};
  const LocalIdentity alice = enroll("alice").second, bob = enroll("bob").second;
  const auto requester = connect(alice, {Address::v4(192, 0, 2, 67), 6666});
  const auto peer = connect(bob, at);
  const auto run = [&](int seconds) {
    for (int i = 0; i < seconds; ++i) {
      requester->send_hello(alice.chain, 7);  // each key pair needs one
      peer->send_hello(bob.chain, 7);
      wire_.run(1s, [] { return false; });
    }
  };
  bool is_data = false;
  wire_.tap = [&](const Endpoint&, const Endpoint&, ConstBytes bytes) {
    const auto type = wireguard::message_type(bytes);
    is_data = type && *type == wireguard::MessageType::kData;
  };
  wire_.drop = [&](const Endpoint& from, const Endpoint&) { return from == at && !is_data; };
  run(181);  // the keys expire after 180 s
  requester->send(wire::AddressCheck{bob.id(), at.address, 1});
  run(1);
  wire_.drop = nullptr;
  wire_.tap = nullptr;
  run(10);
  EXPECT_FALSE(peer->received(wire::FrameType::kAddressChallenge));
  requester->send(wire::AddressCheck{bob.id(), at.address, 2});
  run(1);
  EXPECT_TRUE(peer->received(wire::FrameType::kAddressChallenge));
}

}  // namespace
}  // namespace ginnel::node
