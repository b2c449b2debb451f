// A hub can put any session key in a certificate; only a handshake proves ownership. A false claim
// must not affect the real owner.
#include <gtest/gtest.h>

#include "node/testing/network.h"
#include "proto/wire/datagram.h"
#include "proto/wire/network_info.h"
#include "proto/wire/registration.h"
#include "proto/wire/signing.h"
#include "proto/wire/table.h"

namespace ginnel::node {
namespace {

const Endpoint kClaimingHubAt{Address::v4(192, 0, 2, 66), 7700};
const Endpoint kThiefAt{Address::v4(192, 0, 2, 67), 6666};

// "evil" is an enrolled hub.
class ClaimedKey : public NodeTest {
 protected:
  void SetUp() override {
    NodeTest::SetUp();
    evil_ = enroll("evil", Role::kHub).second;
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // Issues a certificate for `key`, signed by the malicious hub.
  ByteVector forge_chain(const LocalIdentity& holder, const crypto::SessionPublic& key) {
    wire::Certificate leaf;
    leaf.identity = crypto::derive_public_key(holder.identity);
    leaf.session = key;
    leaf.name = "mallory";
    wire::add_key_binding(leaf, holder.identity, identity_.network,
                          wire::next_key_binding_sequence(wall(), 0) + ++certificates_);
    leaf.serial = wire::unix_seconds(wall()) + certificates_;
    leaf.not_before_seconds = wire::unix_seconds(wall());
    leaf.lifetime_seconds = 3600;
    wire::sign_certificate(leaf, identity_.network, evil_.identity);
    return wire::to_bytes(wire::Chain{leaf, wire::parse_chain(evil_.chain)->leaf});
  }
  // Connects with Mallory's own key, then presents a certificate for `key`.
  std::shared_ptr<Impostor> claim_key(const LocalIdentity& mallory, const TestNode& at,
                                      const crypto::SessionPublic& key) {
    const auto out = start_impostor(mallory, at, kThiefAt);
    out->send_hello(forge_chain(mallory, crypto::derive_public_key(mallory.session)), 7);
    EXPECT_TRUE(wire_.run(5s, [&] { return out->has_streams(); }));
    run_for(300ms);
    out->send_hello(forge_chain(mallory, key), 7);
    run_for(300ms);
    return out;
  }
  // Restarts the hub from its persisted state.
  void restart_hub() {
    const PersistentState stored{.pins = hub_->disk["pins"],
                                 .revocations = hub_->disk["revocations"],
                                 .tokens = hub_->disk["tokens"],
                                 .peers = {},
                                 .registry = hub_->disk["issued"]};
    hub_->host->down = true;
    previous_hub_ = hub_;
    hub_ = start_hub(identity_, 100, stored);
    run_for(kResyncDuration + 1s);
  }
  LocalIdentity evil_;
  std::shared_ptr<TestNode> previous_hub_;
  std::uint64_t certificates_ = 0;
};

// Bob receives the malicious hub's table first.
TEST_F(ClaimedKey, PeerTableEntryDoesNotShadowOwner) {
  const auto alice = join_and_start("alice");
  alice->node->receiver().subscribe("chat");
  auto [config, identity] = enroll("bob");
  config.hubs.push_back({crypto::derive_public_key(evil_.session), {kClaimingHubAt}});
  const auto bob = start(std::move(config), std::move(identity), next_endpoint(), 5);
  const auto hub = start_impostor(evil_, *bob, kClaimingHubAt);
  hub->act_as_hub();
  hub->send_hello(evil_.chain, 9);
  const LocalIdentity mallory = make_identity(Role::kPeer, identity_.network, rng_);
  const ByteVector chain = forge_chain(mallory, alice->node->self().session_key);
  wire::NetworkInfo info;
  info.epoch = 5;
  wire::sign_network_info(info, mallory.identity, mallory.network);
  const ByteVector signed_info = wire::to_bytes(info);
  wire::TableEntry entry;
  entry.relay_index = 1;
  entry.id = mallory.id();
  entry.certificate = chain;
  entry.network_info = signed_info;
  hub->send(wire::SnapshotBegin{{9, 1}, 1});
  hub->send(wire::TableEntries{std::span(&entry, 1)});
  hub->send(wire::SnapshotEnd{1});
  ASSERT_TRUE(wire_.run(10s, [&] { return bob->node->resolve("mallory").has_value(); }));
  EXPECT_TRUE(wire_.run(10s, [&] { return bob->node->resolve("alice").has_value(); }));
  // Bob keeps a separate session with each claimant.
  (void)bob->node->messages().send(wire_.now(), "mallory", "chat", bytes_of("not for Alice"));
  EXPECT_TRUE(bob->node->messages().send(wire_.now(), "alice", "chat", bytes_of("for Alice")));
  (void)bob->node->messages().send(wire_.now(), "mallory", "chat", bytes_of("not for Alice"));
  ASSERT_TRUE(wire_.run(20s, [&] { return !alice->messages.empty(); }));
  run_for(5s);
  ASSERT_EQ(alice->messages.size(), 1u);
  EXPECT_EQ(alice->messages[0].second, "for Alice");
}

TEST_F(ClaimedKey, DoesNotBlockOwnersRenewal) {
  const LocalIdentity alice = enroll("alice").second;
  restart_hub();
  const LocalIdentity mallory = make_identity(Role::kPeer, identity_.network, rng_);
  const auto thief = claim_key(mallory, *hub_, crypto::derive_public_key(alice.session));
  const auto caller = start_impostor(alice, *hub_, {Address::v4(192, 0, 2, 80), 80});
  caller->act_as_hub();
  caller->send_hello(alice.chain, 9);
  wire::Renew renew;
  ASSERT_TRUE(wire::prove_possession(renew, alice.session,
                                     crypto::derive_public_key(alice.identity), alice.network,
                                     hub_->node->self().session_key));
  renew.key_binding =
      wire::sign_key_binding(alice.identity, alice.network, {renew.session, "alice"},
                             wire::next_key_binding_sequence(wall(), 0));
  caller->send(renew);
  EXPECT_TRUE(
      wire_.run(20s, [&] { return caller->count_received(wire::ControlType::kRenewed) > 0; }));
}

// Mallory switches the session to Alice's key, then replays Alice's public certificate.
TEST_F(ClaimedKey, DoesNotAllowImpersonation) {
  auto [config, identity] = enroll("alice");
  restart_hub();
  const LocalIdentity mallory = make_identity(Role::kPeer, identity_.network, rng_);
  const auto thief = claim_key(mallory, *hub_, crypto::derive_public_key(identity.session));
  thief->send_hello(identity.chain, 7);
  run_for(1s);
  thief->send(wire::Datagram{"chat", bytes_of("it is me, Alice")});
  run_for(1s);
  const Id alice = identity.id();
  const auto was_impersonated = [&] {
    return std::ranges::any_of(hub_->events, [&](const Event& event) {
      const auto* datagram = std::get_if<DatagramReceived>(&event);
      return datagram && datagram->from == alice;
    });
  };
  EXPECT_FALSE(was_impersonated());
  // Alice connects while Mallory still holds the old session's keys.
  const auto running = start(std::move(config), std::move(identity), next_endpoint(), 5);
  EXPECT_TRUE(wire_.run(10s, [&] { return hub_->node->hub().find_registered(alice) != nullptr; }));
  thief->send(wire::Datagram{"chat", bytes_of("it is me, Alice")});
  run_for(1s);
  EXPECT_FALSE(was_impersonated());
  EXPECT_TRUE(hub_->node->hub().find_registered(alice));
}

TEST_F(ClaimedKey, ClaimedHubKeyDoesNotBlockRegistration) {
  auto [config, identity] = enroll("bob");
  const auto hub_key = hub_->node->self().session_key;
  config.hubs.clear();
  config.hubs.push_back({crypto::derive_public_key(evil_.session), {kClaimingHubAt}});
  const auto bob = start(std::move(config), std::move(identity), next_endpoint(), 5);
  const auto hub = start_impostor(evil_, *bob, kClaimingHubAt);
  hub->act_as_hub();
  hub->send_hello(evil_.chain, 9);
  ASSERT_TRUE(wire_.run(5s, [&] { return hub->received(wire::FrameType::kRegister); }));
  const LocalIdentity mallory = make_identity(Role::kPeer, identity_.network, rng_);
  const auto thief = claim_key(mallory, *bob, hub_key);
  wire::NetworkInfo info;
  info.epoch = 1;
  info.candidates = {{wire::Candidate::Kind::kPublic, kHubEndpoint}};
  wire::sign_network_info(info, identity_.identity, identity_.network);
  const ByteVector signed_info = wire::to_bytes(info);
  hub->send(wire::Hubs{{{identity_.chain, signed_info}}});
  EXPECT_TRUE(wire_.run(
      20s, [&] { return hub_->node->hub().find_registered(bob->node->self().id) != nullptr; }));
}

}  // namespace
}  // namespace ginnel::node
