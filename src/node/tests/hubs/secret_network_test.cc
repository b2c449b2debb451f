// Shared-secret networks, where knowing the secret is what makes a node a member.
#include "base/problems.h"
#include "node/admin/administration.h"
#include "node/messaging/message_sender.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

class SecretNetwork : public NodeTest {
 protected:
  struct Secret {
    crypto::NetworkSecret key;
    crypto::PresharedKey preshared;
  };
  Secret make_secret() {
    return {crypto::NetworkSecret::generate(rng_), crypto::PresharedKey::generate(rng_)};
  }
  void SetUp() override {
    secret_ = make_secret();
    identity_ = make_member("hub", Role::kHub, {});
    hub_ = start_hub(identity_, 1);
  }
  // Like `ginnel init`: holds the root key and signs its own certificate.
  LocalIdentity make_member(const std::string& name, Role role, std::optional<Address> ipv4) {
    return make_member_of(secret_, name, role, ipv4, wall());
  }
  LocalIdentity make_member_of(const Secret& secret, const std::string& name, Role role,
                               std::optional<Address> ipv4, Wall signed_at) {
    LocalIdentity out = make_identity(role, crypto::derive_public_key(secret.key), rng_);
    out.root_key = secret.key.clone();
    out.preshared = secret.preshared.clone();
    out.chain = certify_directly(out, {name, kOverlay}, signed_at).value();
    if (ipv4) out.chain = forgery::renumber(out, *ipv4, out);
    return out;
  }
  std::shared_ptr<TestNode> start_member(LocalIdentity identity,
                                         const PersistentState& stored = {}) {
    Config config;
    config.network_name = "home";
    config.overlay_v4 = kOverlay;
    config.hubs = {{std::nullopt, {kHubEndpoint}, "hub.example:7700"}};
    return start(std::move(config), std::move(identity), next_endpoint(), 5, stored);
  }
  std::shared_ptr<TestNode> start_peer(const std::string& name) {
    return start_member(make_member(name, Role::kPeer, {}));
  }
  static std::vector<std::string> notices(const TestNode& node, const ProblemCode& code) {
    std::vector<std::string> out;
    for (const Event& event : node.events) {
      const auto* notice = std::get_if<Notice>(&event);
      if (notice && notice->code == code) out.push_back(notice->text);
    }
    return out;
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }

  Secret secret_;
};

TEST_F(SecretNetwork, MembersConnectWithoutToken) {
  const auto alice = start_peer("alice");
  const auto bob = start_peer("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  bob->node->receiver().subscribe("chat");
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hi")));
  EXPECT_TRUE(wire_.run(2s, [&] { return bob->messages.size() == 1; }));
}

// The root key alone is not enough.
TEST_F(SecretNetwork, OnlyAGatewaySignsForItsWgClients) {
  const auto alice = start_peer("alice"), mallory = start_peer("mallory");
  run_for(3s);
  const Id gateway = alice->identity.id();
  const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
  const auto phone = alice->node->admin().add_wg_client(wire_.now(), {"phone", key, gateway});
  ASSERT_TRUE(phone);
  run_for(3s);
  EXPECT_EQ(mallory->node->admin().revoke(wire_.now(), "phone").error().code, Errc::kSharedSecret);

  const Address address = Address::v4(10, 66, 9, 9);
  const auto publish = [&](records::Body body) {
    return mallory->node->replication().sign(wire_.now(), {}, std::move(body)) != nullptr;
  };
  EXPECT_FALSE(publish(records::WgClient{key, gateway, "backdoor", address}));
  EXPECT_TRUE(publish(records::WgClient{key, mallory->identity.id(), "alice", address}));
  for (const Id& id : {phone->id, gateway})
    EXPECT_TRUE(publish(records::Revocation{.id = id, .is_wg_client = true}));
  run_for(3s);
  EXPECT_TRUE(alice->node->wg_clients().has("phone"));
  EXPECT_EQ(hub_->node->holder_of("phone").value().addresses, phone->addresses);
  EXPECT_EQ(hub_->node->resolve("alice").value(), gateway);

  ASSERT_TRUE(alice->node->admin().revoke(wire_.now(), "phone"));
  run_for(3s);
  EXPECT_FALSE(alice->node->wg_clients().has("phone") || hub_->node->holder_of("phone"));
}

TEST_F(SecretNetwork, HandshakeRequiresPresharedKey) {
  Secret half = make_secret();
  half.key = secret_.key.clone();
  const auto mallory =
      start_member(make_member_of(half, "mallory", Role::kPeer, std::nullopt, wall()));
  run_for(10s);
  EXPECT_FALSE(sees_online(*hub_, "mallory"));
  EXPECT_FALSE(mallory->node->hub_client().has_all_hubs());
  for (const Event& event : mallory->events) EXPECT_FALSE(std::get_if<HubChanged>(&event));
}

// Only STUN traffic may be exchanged.
TEST_F(SecretNetwork, ReportsWrongSecretWithoutHandshake) {
  const auto outsider =
      start_member(make_member_of(make_secret(), "outsider", Role::kPeer, std::nullopt, wall()));
  const Endpoint at = outsider->host->endpoint;
  int others = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    const bool between = from.address == at.address || to.address == at.address;
    if (between && !stun::is_stun(bytes, stun::Accept::kWithCookie)) ++others;
  };
  run_for(40s);
  EXPECT_EQ(others, 0);
  const auto status = outsider->node->status().snapshot(wire_.now());
  ASSERT_EQ(status.hubs.size(), 1u);
  EXPECT_EQ(status.hubs.front().diagnosis->code, Errc::kWrongNetwork);
  EXPECT_EQ(status.hubs.front().state, PeerState::kDown);
  EXPECT_TRUE(status.uses_shared_secret);
}

TEST_F(SecretNetwork, InviteAndRevokeAreUnsupported) {
  const auto alice = start_peer("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*hub_, "alice"); }));
  EXPECT_EQ(hub_->node->admin().invite(wire_.now(), {}).error().code, Errc::kSharedSecret);
  EXPECT_EQ(hub_->node->admin().revoke(wire_.now(), "alice").error().code, Errc::kSharedSecret);
  EXPECT_EQ(alice->node->admin().revoke(wire_.now(), "nobody").error().code, Errc::kSharedSecret);
}

// Any member could sign a revocation, since all of them hold the root key.
TEST_F(SecretNetwork, IgnoresRevocations) {
  LocalIdentity bob_identity = make_member("bob", Role::kPeer, {});
  const PersistentState stored{
      .records = {forgery::certificate_of(bob_identity).appointment,
                  records::sign_record(records::root_key(secret_.key), bob_identity.network,
                                       forgery::header_at(wall()),
                                       records::Revocation{bob_identity.id()})}};
  const auto alice = start_member(make_member("alice", Role::kPeer, {}), stored);
  const auto bob = start_member(std::move(bob_identity));
  EXPECT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
}

TEST_F(SecretNetwork, LaterNodeResolvesAddressConflict) {
  LocalIdentity first = make_member("alice", Role::kPeer, Address::v4(10, 66, 7, 7));
  LocalIdentity second = make_member("bob", Role::kPeer, Address::v4(10, 66, 7, 7));
  const Id bob_id = second.id();
  const auto alice = start_member(std::move(first));
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*hub_, "alice"); }));
  const auto bob = start_member(std::move(second));
  ASSERT_TRUE(
      wire_.run(5s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  EXPECT_EQ(alice->node->self().addresses.front(), Address::v4(10, 66, 7, 7));
  const Address bob_address = bob->node->self().addresses.front();
  EXPECT_NE(bob_address, Address::v4(10, 66, 7, 7));
  EXPECT_TRUE(kOverlay.contains(bob_address));
  EXPECT_EQ(bob->node->self().id, bob_id);
  EXPECT_EQ(alice->node->status().peer_info(wire_.now(), bob_id)->addresses.front(),
            bob_address.text());
  EXPECT_TRUE(bob->disk.contains("certificate"));
  const auto changes = std::ranges::count_if(
      bob->events, [](const Event& event) { return std::holds_alternative<SelfChanged>(event); });
  EXPECT_EQ(changes, 1);
}

// If the victim gave up its address, the attacker could take over that address and its traffic.
TEST_F(SecretNetwork, IgnoresForgedAddressConflict) {
  const Address alice_address = Address::v4(10, 66, 7, 7);
  const auto alice = start_member(make_member("alice", Role::kPeer, alice_address));
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*alice, "hub"); }));
  const Endpoint at{Address::v4(192, 0, 2, 66), 66};
  for (const Role role : {Role::kPeer, Role::kHub}) {
    const LocalIdentity mallory =
        make_member("mallory" + std::to_string(role == Role::kHub), role, {});
    const auto attacker = start_impostor(mallory, *alice, at);
    attacker->send_hello(mallory.chain, 7);
    ASSERT_TRUE(wire_.run(5s, [&] { return attacker->has_streams(); }));
    attacker->send(wire::Rejected{wire::FrameType::kHello, wire::RejectCode::kAddressTaken, "no"});
    run_for(5s);
    EXPECT_EQ(alice->node->self().addresses[0], alice_address);
  }
}

// Only the operators can resolve a name conflict.
TEST_F(SecretNetwork, ReportsNameConflictWithBothIds) {
  const auto alice = start_peer("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*hub_, "alice"); }));
  const auto other = start_peer("alice");
  run_for(5s);
  for (const TestNode* node : {hub_.get(), other.get()}) {
    const auto texts = notices(*node, Errc::kNameClash);
    ASSERT_FALSE(texts.empty());
    EXPECT_NE(texts.front().find(alice->node->self().id.text()), std::string::npos);
    EXPECT_NE(texts.front().find(other->node->self().id.text()), std::string::npos);
  }
  EXPECT_EQ(hub_->node->resolve("alice").value(), alice->node->self().id);
  EXPECT_TRUE(sees_online(*hub_, "alice"));
}

TEST_F(SecretNetwork, RenewsCertificateWithoutHub) {
  hub_->host->down = true;
  const Wall long_ago = wall() + -std::chrono::hours(24 * 31);
  const auto alice =
      start_member(make_member_of(secret_, "alice", Role::kPeer, std::nullopt, long_ago));
  const Wall before = alice->node->self().not_after;
  run_for(1s);
  EXPECT_GT(alice->node->self().not_after, before);
  EXPECT_TRUE(alice->disk.contains("certificate"));
}

}  // namespace
}  // namespace ginnel::node
