// The allowlist, connection policies, and session key rotation under traffic.
#include "base/problems.h"
#include "node/messaging/message_sender.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"
#include "node/trust/certificate_manager.h"

namespace ginnel::node {
namespace {

class ConnectionPolicyTest : public NodeTest {
 protected:
  std::shared_ptr<TestNode> start_with(const std::string& name,
                                       const std::function<void(Config&)>& change) {
    auto [config, identity] = enroll(name);
    change(config);
    return start(std::move(config), std::move(identity), next_endpoint(), 5);
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  static bool has_notice(const TestNode& node, const ProblemCode& code) {
    return std::ranges::any_of(node.events, [&](const Event& event) {
      const auto* notice = std::get_if<Notice>(&event);
      return notice && notice->code == code;
    });
  }
  static bool has_rotated(const TestNode& node) {
    return std::ranges::any_of(node.events, [](const Event& event) {
      const auto* rotated = std::get_if<KeyRotated>(&event);
      return rotated && !rotated->error;
    });
  }
  void rotate(TestNode& node) {
    const auto before = node.node->self().session_key;
    ASSERT_TRUE(node.node->certificate().rotate_session_key(wire_.now(),
                                                            crypto::SessionSecret::generate(rng_)));
    ASSERT_TRUE(wire_.run(3s, [&] { return has_rotated(node); }));
    EXPECT_NE(node.node->self().session_key, before);
  }
  // Alice sends one message every 100 ms; each must arrive at Bob once and in order.
  void expect_flow(TestNode& alice, TestNode& bob, int count, int rotate_at, TestNode& node) {
    bob.node->receiver().subscribe("flow");
    for (int i = 0; i < count; ++i) {
      if (i == rotate_at) rotate(node);
      const std::string text = std::to_string(i);
      ASSERT_TRUE(alice.node->messages().send(wire_.now(), "bob", "flow", bytes_of(text)));
      run_for(100ms);
    }
    const auto all = static_cast<std::size_t>(count);
    EXPECT_TRUE(wire_.run(5s, [&] { return bob.messages.size() >= all; }));
    ASSERT_EQ(bob.messages.size(), all);
    for (std::size_t i = 0; i < all; ++i) EXPECT_EQ(bob.messages[i].second, std::to_string(i));
  }
};

// --- network.allow

TEST_F(ConnectionPolicyTest, HubEnforcesAllowlistChanges) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  const auto registered = [&] {
    return alice->node->hub_client().has_all_hubs() && bob->node->hub_client().has_all_hubs();
  };
  ASSERT_TRUE(wire_.run(3s, [&] { return registered() && sees_online(*alice, "bob"); }));
  const Id alice_id = alice->node->self().id, bob_id = bob->node->self().id;
  bob->node->receiver().subscribe("chat");
  ASSERT_TRUE(hub_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("before")));
  EXPECT_TRUE(wire_.run(2s, [&] { return bob->messages.size() == 1; }));
  hub_->node->set_allowed(wire_.now(), std::vector{alice_id});
  run_for(15s);
  EXPECT_TRUE(sees_online(*hub_, "alice"));
  EXPECT_EQ(hub_->node->resolve("bob").error().code, Errc::kDenied);
  EXPECT_TRUE(has_notice(*bob, Errc::kDenied));
  EXPECT_TRUE(has_notice(*hub_, Errc::kDenied));
  EXPECT_FALSE(sees_online(*alice, "bob"));
  hub_->node->set_allowed(wire_.now(), std::vector{alice_id, bob_id});
  EXPECT_TRUE(
      wire_.run(15s, [&] { return sees_online(*hub_, "bob") && sees_online(*alice, "bob"); }));
  // Bob did not restart, so his KCP stream state is unchanged.
  ASSERT_TRUE(hub_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("after")));
  EXPECT_TRUE(wire_.run(5s, [&] { return bob->messages.size() == 2; }));
}

// Configured hubs are implicitly allowed.
TEST_F(ConnectionPolicyTest, EmptyAllowlistPermitsOnlyHub) {
  const auto bob = start_with("bob", [](Config& config) { config.allow.emplace(); });
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*hub_, "bob") && sees_online(*alice, "bob"); }));
  bob->node->receiver().subscribe("chat");
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hi")));
  run_for(5s);
  EXPECT_TRUE(bob->messages.empty());
  EXPECT_TRUE(has_notice(*bob, Errc::kDenied));
  EXPECT_TRUE(has_notice(*alice, Errc::kDenied));
  EXPECT_EQ(bob->node->resolve("alice").error().code, Errc::kDenied);
  ASSERT_TRUE(hub_->node->messages().send(wire_.now(), "bob", "chat", bytes_of("from the hub")));
  EXPECT_TRUE(wire_.run(2s, [&] { return bob->messages.size() == 1; }));
}

// --- network.connect, network.when_hubs_lost

TEST_F(ConnectionPolicyTest, EagerNodesConnectWithoutTraffic) {
  std::vector<std::shared_ptr<TestNode>> nodes;
  for (const char* name : {"a", "b", "c", "d"}) {
    nodes.push_back(start_with(name, [](Config& config) { config.connect_eagerly = true; }));
  }
  const auto all_connected = [&] {
    return std::ranges::all_of(nodes, [&](const auto& node) {
      const auto peers = node->node->status().snapshot(wire_.now()).peers;
      return peers.size() == 4 && std::ranges::all_of(peers, [](const PeerInfo& peer) {
               return peer.path.kind != PathKind::kNone;
             });
    });
  };
  EXPECT_TRUE(wire_.run(5s, all_connected));
  run_for(400s);  // beyond the key pair lifetime
  EXPECT_TRUE(all_connected());
}

TEST_F(ConnectionPolicyTest, SuspendsAndResumesTrafficWithHub) {
  const auto alice = start_with("alice", [](Config& config) { config.stop_without_hubs = true; });
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  alice->node->receiver().subscribe("chat");
  bob->node->receiver().subscribe("chat");
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("before")));
  ASSERT_TRUE(bob->node->messages().send(wire_.now(), "alice", "chat", bytes_of("before")));
  ASSERT_TRUE(
      wire_.run(3s, [&] { return bob->messages.size() == 1 && alice->messages.size() == 1; }));
  run_for(3s);
  hub_->host->down = true;
  run_for(15s);
  EXPECT_TRUE(has_notice(*alice, Errc::kHubUnreachable));
  (void)alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("during"));
  (void)bob->node->messages().send(wire_.now(), "alice", "chat", bytes_of("during"));
  run_for(10s);
  EXPECT_EQ(bob->messages.size(), 1u);
  EXPECT_EQ(alice->messages.size(), 1u);
  hub_->host->down = false;
  EXPECT_TRUE(
      wire_.run(20s, [&] { return bob->messages.size() == 2 && alice->messages.size() == 2; }));
}

// --- key rotate

TEST_F(ConnectionPolicyTest, MessagesSurviveSenderKeyRotation) {
  const auto fast = [](Config& config) { config.rekey_after = 3s; };
  const auto alice = start_with("alice", fast);
  const auto bob = start_with("bob", fast);
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  const Id before = alice->node->self().id;
  expect_flow(*alice, *bob, 150, 20, *alice);
  EXPECT_EQ(alice->node->self().id, before);
  EXPECT_TRUE(sees_online(*bob, "alice"));
  EXPECT_EQ(alice->disk.at("rotation").size(),
            crypto::kKeyBytes + alice->node->self().chain.size());
}

TEST_F(ConnectionPolicyTest, MessagesSurviveReceiverKeyRotation) {
  const auto fast = [](Config& config) { config.rekey_after = 3s; };
  const auto alice = start_with("alice", fast);
  const auto bob = start_with("bob", fast);
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  expect_flow(*alice, *bob, 150, 20, *bob);
}

TEST_F(ConnectionPolicyTest, PeersSurviveHubKeyRotation) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  expect_flow(*alice, *bob, 50, 10, *hub_);
  run_for(300s);  // beyond the key pair lifetime
  EXPECT_TRUE(alice->node->hub_client().has_all_hubs());
  EXPECT_TRUE(sees_online(*alice, "bob"));
  const auto carol = join_and_start("carol");
  EXPECT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "carol"); }));
}

TEST_F(ConnectionPolicyTest, StoreFailureAbortsKeyRotation) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return alice->node->hub_client().has_all_hubs(); }));
  const auto before = alice->node->self().session_key;
  alice->fail_stores = true;
  ASSERT_TRUE(alice->node->certificate().rotate_session_key(wire_.now(),
                                                            crypto::SessionSecret::generate(rng_)));
  run_for(15s);
  EXPECT_EQ(alice->node->self().session_key, before);
  EXPECT_FALSE(has_rotated(*alice));
  EXPECT_TRUE(sees_online(*hub_, "alice"));
}

TEST_F(ConnectionPolicyTest, KeyRotationNeedsNoHub) {
  const auto alice = join_and_start("alice");
  hub_->host->down = true;
  rotate(*alice);
  hub_->host->down = false;
  EXPECT_TRUE(wire_.run(10s, [&] { return sees_online(*hub_, "alice"); }));
}

// The old key may have been compromised.
TEST_F(ConnectionPolicyTest, RejectsOldCertificateAfterRotation) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return alice->node->hub_client().has_all_hubs(); }));
  LocalIdentity stolen = alice->identity.clone();
  rotate(*alice);
  run_for(2s);
  Config config = alice->config;
  const auto thief = start(std::move(config), std::move(stolen), next_endpoint(), 9);
  run_for(10s);
  EXPECT_FALSE(thief->node->hub_client().has_all_hubs());
  EXPECT_TRUE(has_notice(*thief, Errc::kCertificate));
  EXPECT_TRUE(sees_online(*hub_, "alice"));
  EXPECT_TRUE(alice->node->hub_client().has_all_hubs());
}

// The hub has only its registry, and not the new certificate.
TEST_F(ConnectionPolicyTest, RestartedHubRejectsOldCertificate) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return alice->node->hub_client().has_all_hubs(); }));
  LocalIdentity stolen = alice->identity.clone();
  rotate(*alice);
  run_for(11s);
  alice->host->down = hub_->host->down = true;
  const auto stored = PersistentState::from_records(hub_->disk);
  hub_ = start_hub(identity_, 2, stored);
  const auto thief = start(alice->config, std::move(stolen), next_endpoint(), 9);
  run_for(10s);
  EXPECT_FALSE(thief->node->hub_client().has_all_hubs());
  EXPECT_TRUE(has_notice(*thief, Errc::kCertificate));
}

}  // namespace
}  // namespace ginnel::node
