// Limits on what a malicious hub without the network key, or a revoked member, can do.
#include <gtest/gtest.h>

#include "crypto/sign.h"
#include "node/testing/network.h"
#include "proto/raft/message.h"
#include "proto/wire/datagram.h"
#include "proto/wire/network_info.h"
#include "proto/wire/registration.h"
#include "proto/wire/signing.h"
#include "proto/wire/table.h"

namespace ginnel::node {
namespace {

const Endpoint kMalloryEndpoint{Address::v4(192, 0, 2, 66), 6666};

// Alice and Bob are connected. "evil" is an enrolled hub.
class DelegatedHubTest : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    evil_ = enroll("evil", Role::kHub).second;
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    ASSERT_TRUE(
        wire_.run(5s, [&] { return sees_online(*alice_, "bob") && sees_online(*bob_, "alice"); }));
    for (const auto& node : {alice_, bob_}) node->node->receiver().subscribe("chat");
    ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of("first")));
    ASSERT_TRUE(wire_.run(5s, [&] { return !alice_->messages.empty(); }));
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // Signs `leaf` as the malicious hub, with the highest serial.
  ByteVector forge_chain(wire::Certificate leaf, std::chrono::seconds lifetime = 3600s) const {
    leaf.serial = std::max(leaf.serial, wire::unix_seconds(wall())) + 1;
    leaf.not_before_seconds = wire::unix_seconds(wall());
    leaf.lifetime_seconds = static_cast<std::uint32_t>(lifetime.count());
    wire::sign_certificate(leaf, identity_.network, evil_.identity);
    return wire::to_bytes(wire::Chain{leaf, wire::parse_chain(evil_.chain)->leaf});
  }
  wire::Certificate leaf_of_bob() const { return wire::parse_chain(bob_->identity.chain)->leaf; }
  // A certificate for a new node, with a valid key binding.
  wire::Certificate leaf_for(const LocalIdentity& holder, const std::string& name) const {
    wire::Certificate out;
    out.identity = crypto::derive_public_key(holder.identity);
    out.session = crypto::derive_public_key(holder.session);
    out.name = name;
    wire::add_key_binding(out, holder.identity, identity_.network,
                          wire::next_key_binding_sequence(wall(), 0));
    return out;
  }
  // A certificate with Bob's name and Id, but for a session key of the evil hub.
  LocalIdentity forge_bob() {
    LocalIdentity out = make_identity(Role::kPeer, identity_.network, rng_);
    wire::Certificate leaf = leaf_of_bob();
    leaf.session = crypto::derive_public_key(out.session);
    out.chain = forge_chain(leaf);
    return out;
  }
  LocalIdentity evil_;
  std::shared_ptr<TestNode> alice_, bob_;
};

TEST_F(DelegatedHubTest, CannotRegisterAsPeer) {
  const LocalIdentity fake_bob = forge_bob();
  const auto mallory = start_impostor(fake_bob, *hub_, kMalloryEndpoint);
  mallory->send_hello(fake_bob.chain, 5);
  // Signed with Bob's key to simulate a replay of his public peer table entry.
  wire::NetworkInfo info;
  info.epoch = 5;
  info.sequence = 1;
  wire::sign_network_info(info, bob_->identity.identity, identity_.network);
  const ByteVector bob_info = wire::to_bytes(info);
  run_for(1s);
  mallory->send(wire::Register{.sequence = 1, .table = {}, .network_info = bob_info, .links = {}});
  run_for(1s);
  EXPECT_TRUE(mallory->received(wire::FrameType::kRejected));
  EXPECT_FALSE(mallory->received(wire::FrameType::kRegistered));
  const auto at = hub_->node->status().peer_info(wire_.now(), bob_->node->self().id);
  EXPECT_NE(at->path.endpoint, kMalloryEndpoint.text());
}

TEST_F(DelegatedHubTest, CannotHijackPeerSession) {
  const LocalIdentity fake_bob = forge_bob();
  const auto mallory = start_impostor(fake_bob, *alice_, kMalloryEndpoint);
  mallory->send_hello(fake_bob.chain, 5);  // Bob's epoch, to resume his streams
  run_for(2s);
  ASSERT_TRUE(alice_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("for Bob alone")));
  EXPECT_TRUE(wire_.run(20s, [&] { return !bob_->messages.empty(); }));
  const std::size_t before = alice_->messages.size();
  ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "alice", "chat", bytes_of("it is me")));
  EXPECT_TRUE(wire_.run(20s, [&] { return alice_->messages.size() > before; }));
}

// Certificates can be replayed, so presenting one does not prove ownership.
TEST_F(DelegatedHubTest, CannotReassignPeerName) {
  wire::Certificate renamed = leaf_of_bob();
  renamed.name = "zed";
  TrustStore trust(identity_.network);
  ASSERT_TRUE(trust.admit(bob_->identity.chain, wall()));
  EXPECT_FALSE(trust.admit(forge_chain(renamed), wall()));
  const LocalIdentity thief = make_identity(Role::kPeer, identity_.network, rng_);
  const auto rejected = trust.admit(forge_chain(leaf_for(thief, "bob")), wall());
  ASSERT_FALSE(rejected);
  EXPECT_EQ(rejected.error().code, wire::RejectCode::kNameTaken);
}

TEST_F(DelegatedHubTest, CannotReassignPeerAddress) {
  wire::Certificate moved = leaf_of_bob();
  const auto address = moved.ipv4;
  moved.ipv4 = Address::v4(10, 66, 200, 200);
  TrustStore trust(identity_.network);
  ASSERT_TRUE(trust.admit(bob_->identity.chain, wall()));
  ASSERT_TRUE(trust.admit(forge_chain(moved), wall()));
  const LocalIdentity thief = make_identity(Role::kPeer, identity_.network, rng_);
  wire::Certificate leaf = leaf_for(thief, "thief");
  leaf.ipv4 = address;
  const auto rejected = trust.admit(forge_chain(leaf), wall());
  ASSERT_FALSE(rejected);
  EXPECT_EQ(rejected.error().code, wire::RejectCode::kAddressTaken);
}

// The hub can reuse Bob's key binding in a short-lived certificate, but his own stays valid.
TEST_F(DelegatedHubTest, CannotEvictPeerWithShortLivedCertificate) {
  auto [config, identity] = enroll("carol");
  config.hubs.push_back({crypto::derive_public_key(evil_.session), {kMalloryEndpoint}});
  const auto carol = start(std::move(config), std::move(identity), next_endpoint(), 5);
  carol->node->receiver().subscribe("chat");
  const auto hub = start_impostor(evil_, *carol, kMalloryEndpoint);
  hub->act_as_hub();
  hub->send_hello(evil_.chain, 9);
  ASSERT_TRUE(wire_.run(5s, [&] { return hub->received(wire::FrameType::kRegister); }));
  const ByteVector chain = forge_chain(leaf_of_bob(), 5s);
  wire::NetworkInfo info;
  info.epoch = 5;
  wire::sign_network_info(info, bob_->identity.identity, identity_.network);
  const ByteVector bob_info = wire::to_bytes(info);
  wire::TableEntry entry;
  entry.relay_index = 1;
  entry.id = bob_->identity.id();
  entry.certificate = chain;
  entry.network_info = bob_info;
  hub->send(wire::SnapshotBegin{{9, 1}, 1});
  hub->send(wire::TableEntries{std::span(&entry, 1)});
  hub->send(wire::SnapshotEnd{1});
  run_for(10s);
  ASSERT_TRUE(hub->is_done());
  ASSERT_TRUE(bob_->node->messages().send(wire_.now(), "carol", "chat", bytes_of("still here")));
  EXPECT_TRUE(wire_.run(60s, [&] { return !carol->messages.empty(); }));
}

TEST_F(DelegatedHubTest, CannotConsumeOtherHubsTokens) {
  const std::string text = hub_->node->hub().invite(wire_.now(), {}).value();
  const auto token = wire::parse_token(text);
  const LocalIdentity outsider = make_identity(Role::kPeer, identity_.network, rng_);
  wire::Certificate leaf = leaf_for(outsider, "outsider");
  leaf.enrollment =
      wire::Enrollment{.token = wire::token_tag(wire::token_secret_hash(token->secret))};
  const ByteVector chain = forge_chain(leaf);
  const auto impostor = start_impostor(outsider, *hub_, kMalloryEndpoint);
  impostor->send_hello(chain, 7);
  ASSERT_TRUE(wire_.run(3s, [&] { return impostor->has_streams(); }));
  run_for(1s);
  LocalIdentity invited = make_identity(Role::kPeer, identity_.network, rng_);
  const auto joined = join(text, invited, "carol");
  EXPECT_TRUE(joined) << joined.error().text;
}

// Mallory re-enrolls with a new session key and reuses the old one for a second identity, so two
// certificates share a key.
TEST_F(DelegatedHubTest, SharedSessionKeyDoesNotBypassRevocation) {
  const std::string token = hub_->node->hub().invite(wire_.now(), {}).value();
  LocalIdentity first = make_identity(Role::kPeer, identity_.network, rng_);
  const auto one = join(token, first, "mallory");
  ASSERT_TRUE(one);
  LocalIdentity moved = first.clone();
  moved.session = crypto::SessionSecret::generate(rng_);
  ASSERT_TRUE(join(token, moved, "mallory"));
  LocalIdentity second = make_identity(Role::kPeer, identity_.network, rng_);
  second.session = first.session.clone();
  const auto two = join(hub_->node->hub().invite(wire_.now(), {}).value(), second, "trudy");
  ASSERT_TRUE(two) << two.error().text;

  const auto older = start_impostor(first, *alice_, kMalloryEndpoint);
  older->send_hello(one->chain, 7);
  ASSERT_TRUE(wire_.run(3s, [&] { return older->has_streams(); }));
  run_for(1s);
  const auto newer = start_impostor(first, *alice_, {kMalloryEndpoint.address, 6667});
  newer->send_hello(one->chain, 7);
  run_for(200ms);
  older->send_hello(two->chain, 8);  // rejected as a stale incarnation
  run_for(1s);
  EXPECT_TRUE(alice_->node->resolve("mallory"));

  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "mallory"));
  ASSERT_TRUE(hub_->node->hub().revoke(wire_.now(), "trudy"));
  run_for(10s);
  alice_->events.clear();
  newer->send(wire::Datagram{"chat", bytes_of("still here")});
  run_for(1s);
  EXPECT_FALSE(std::ranges::any_of(alice_->events, [](const Event& event) {
    return std::holds_alternative<DatagramReceived>(event);
  }));
}

// Vote requests need a rate limit, because each response carries the full Raft configuration.
TEST_F(DelegatedHubTest, VoteRequestsAreRateLimited) {
  constexpr int kRequests = 1000;
  const auto mallory = start_impostor(evil_, *hub_, kMalloryEndpoint);
  mallory->send_hello(evil_.chain, 5);
  run_for(5s);
  int responses = 0;
  mallory->on_frame = [&](const wire::Frame& frame) {
    responses += frame.type == wire::FrameType::kElection;
  };
  const raft::Message request{1, {}, 0, raft::RequestVote{raft::Campaign::kPreVote}};
  std::array<std::byte, 64> bytes{};
  Writer w(bytes);
  raft::encode(request, w);
  for (int i = 0; i < kRequests; ++i) {
    mallory->send(wire::FrameType::kElection, ConstBytes(bytes).first(w.size()));
    if (i % 50 == 49) run_for(50ms);
  }
  run_for(1s);
  EXPECT_GT(responses, 0);
  EXPECT_LT(responses, kRequests / 3);
}

}  // namespace
}  // namespace ginnel::node
