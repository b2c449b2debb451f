// A node can put any session key in its certificate; only a handshake proves ownership. A false
// claim must not affect the real owner.
#include <gtest/gtest.h>

#include "node/hub/registrar.h"
#include "node/messaging/message_sender.h"
#include "node/testing/network.h"
#include "proto/wire/datagram.h"
#include "proto/wire/network_info.h"
#include "proto/wire/registration.h"
#include "proto/wire/signing.h"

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
    mallory_ = enroll("mallory").second;
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // Returns a newer certificate of `holder` that claims `key`.
  ByteVector forge_chain(const LocalIdentity& holder, const crypto::SessionPublic& key) {
    records::Certificate out = forgery::certificate_of(holder);
    out.session = key;
    out.sequence += ++certificates_;
    return records::sign_certificate(out, holder.identity);
  }
  // Connects with Mallory's own key, then presents a certificate for `key`.
  std::shared_ptr<Impostor> claim_key(const TestNode& at, const crypto::SessionPublic& key) {
    const auto out = start_impostor(mallory_, at, kThiefAt);
    out->send_hello(forge_chain(mallory_, crypto::derive_public_key(mallory_.session)), 7);
    EXPECT_TRUE(wire_.run(5s, [&] { return out->has_streams(); }));
    run_for(300ms);
    out->send_hello(forge_chain(mallory_, key), 7);
    run_for(300ms);
    return out;
  }
  // Restarts the hub from its persisted state.
  void restart_hub() {
    PersistentState stored = PersistentState::from_records(hub_->disk);
    stored.registrations.clear();
    hub_->host->down = true;
    previous_hub_ = hub_;
    hub_ = start_hub(identity_, 100, stored);
    run_for(kResyncDuration + 1s);
  }
  LocalIdentity evil_, mallory_;
  std::shared_ptr<TestNode> previous_hub_;
  std::uint64_t certificates_ = 0;
};

// Bob receives the malicious hub's entry first.
TEST_F(ClaimedKey, DirectoryEntryDoesNotShadowOwner) {
  const auto alice = join_and_start("alice");
  alice->node->receiver().subscribe("chat");
  auto [config, identity] = enroll("bob");
  config.hubs.push_back({crypto::derive_public_key(evil_.session), {kClaimingHubAt}});
  const auto bob = start(std::move(config), std::move(identity), next_endpoint(), 5);
  const auto hub = start_impostor(evil_, *bob, kClaimingHubAt);
  hub->act_as_hub();
  hub->send_proof_of(identity_);
  hub->send_hello(evil_.chain, 9);
  const ByteVector chain = forge_chain(mallory_, alice->node->self().session_key);
  wire::NetworkInfo info;
  info.epoch = 5;
  wire::sign_network_info(info, mallory_.identity, mallory_.network);
  const ByteVector signed_info = wire::to_bytes(info);
  hub->send(directory::Update{directory::Entry{mallory_.id(), true, 1, signed_info, chain}});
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
  const auto thief = claim_key(*hub_, crypto::derive_public_key(alice.session));
  const auto caller = start_impostor(alice, *hub_, {Address::v4(192, 0, 2, 80), 80});
  caller->act_as_hub();
  caller->send_hello(alice.chain, 9);
  caller->send(wire::ControlType::kRenew, {});
  EXPECT_TRUE(wire_.run(20s, [&] { return caller->received(wire::FrameType::kLease); }));
}

// Mallory switches the session to Alice's key, then replays Alice's public certificate.
TEST_F(ClaimedKey, DoesNotAllowImpersonation) {
  auto [config, identity] = enroll("alice");
  restart_hub();
  const auto thief = claim_key(*hub_, crypto::derive_public_key(identity.session));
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
  EXPECT_TRUE(
      wire_.run(10s, [&] { return hub_->node->registrar()->find_registered(alice) != nullptr; }));
  thief->send(wire::Datagram{"chat", bytes_of("it is me, Alice")});
  run_for(1s);
  EXPECT_FALSE(was_impersonated());
  EXPECT_TRUE(hub_->node->registrar()->find_registered(alice));
}

TEST_F(ClaimedKey, ClaimedHubKeyDoesNotBlockRegistration) {
  auto [config, identity] = enroll("bob");
  const auto hub_key = hub_->node->self().session_key;
  config.hubs.clear();
  config.hubs.push_back({crypto::derive_public_key(evil_.session), {kClaimingHubAt}});
  const auto bob = start(std::move(config), std::move(identity), next_endpoint(), 5);
  const auto hub = start_impostor(evil_, *bob, kClaimingHubAt);
  hub->act_as_hub();
  hub->send_proof_of(identity_);
  hub->send_hello(evil_.chain, 9);
  ASSERT_TRUE(wire_.run(5s, [&] { return hub->received(wire::FrameType::kRegister); }));
  const auto thief = claim_key(*bob, hub_key);
  hub->send_records(forgery::hub_records(identity_, kHubEndpoint, wall()));
  EXPECT_TRUE(wire_.run(20s, [&] {
    return hub_->node->registrar()->find_registered(bob->node->self().id) != nullptr;
  }));
}

}  // namespace
}  // namespace ginnel::node
