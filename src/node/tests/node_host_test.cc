// Complete nodes in a changing environment: NATs, interfaces, hub keys and addresses, and clock
// steps.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "node/messaging/message_sender.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class NodeHostTest : public NodeTest {
 protected:
  using NodeTest::NodeTest;
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  bool is_registered(const TestNode& node) { return sees_online(node, "hub") && online(node); }
  bool online(const TestNode& node) {
    const auto hubs = node.node->status().snapshot(wire_.now()).hubs;
    return !hubs.empty() && hubs.front().state == PeerState::kOnline;
  }
  static void set_interfaces(TestNode& node, Instant now) {
    const Endpoint& at = node.host->endpoint;
    node.node->set_interfaces(now, {Prefix::make(at.address, 120)}, {at.address}, at.port);
  }
};

// These values are `nat.mapping` and `nat.filtering` in `status`.
TEST_F(NodeHostTest, DiscoversNatTypeViaHub) {
  std::set<std::pair<Endpoint, Endpoint>> open;
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    open.insert({from, to});
    return from != kHubEndpoint && from.address == kHubEndpoint.address &&
           !open.contains({to, from});
  };
  const auto alice = join_and_start("alice");
  set_interfaces(*alice, wire_.now());
  run_for(4s);
  const stun::NatClass expected{stun::Mapping::kNone, stun::Filtering::kApdf};
  EXPECT_EQ(alice->node->status().snapshot(wire_.now()).nat, expected);
}

TEST_F(NodeHostTest, AnnouncesAddressChangeImmediately) {
  const auto alice = join_and_start("alice");
  set_interfaces(*alice, wire_.now());
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*hub_, "alice"); }));
  run_for(5s);
  alice->host->endpoint.address = Address::v4(192, 0, 2, 77);
  set_interfaces(*alice, wire_.now());
  const Id id = alice->node->self().id;
  EXPECT_TRUE(wire_.run(500ms, [&] {
    const auto info = hub_->node->status().peer_info(wire_.now(), id);
    return info && info->path.endpoint == alice->host->endpoint.text();
  }));
}

// 576 bytes is all that IPv4 guarantees (RFC 791). Enrollment, table and message packets all exceed
// it.
TEST_F(NodeHostTest, WorksWith576ByteMtu) {
  wire_.mtu_bytes = 576;
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(5s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  bob->node->receiver().subscribe("chat");
  const ByteVector data(20'000, std::byte{7});
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", data));
  EXPECT_TRUE(wire_.run(10s, [&] { return !bob->messages.empty(); }));
}

TEST_F(NodeHostTest, NeverSendsToTunnelAddresses) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "bob"); }));
  const Prefix other = *Prefix::parse("10.70.0.0/16");
  alice->node->set_tunnels(wire_.now(), path::TunnelRanges({{other, true}}));
  std::size_t inside = 0;
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes) {
    inside += other.contains(to.address) ? 1 : 0;
  };
  // Bob does not know that this address belongs to another overlay.
  const Address tunnelled = *Address::parse("10.70.0.9");
  bob->node->set_interfaces(wire_.now(), {}, {tunnelled}, 7700);
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  run_for(5s);
  EXPECT_EQ(inside, 0u);
}

TEST_F(NodeHostTest, UnchangedInterfacesCauseNoTraffic) {
  const auto alice = join_and_start("alice");
  set_interfaces(*alice, wire_.now());
  ASSERT_TRUE(wire_.run(3s, [&] { return is_registered(*alice); }));
  run_for(10s);
  int sent = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint&, ConstBytes) {
    sent += from == alice->host->endpoint;
  };
  set_interfaces(*alice, wire_.now());
  run_for(100ms);
  EXPECT_LE(sent, 1);  // allow for one heartbeat
}

TEST_F(NodeHostTest, QueriesCertificateWhenHubKeyIsUnknown) {
  auto [config, identity] = enroll("alice");
  config.hubs = {{std::nullopt, {kHubEndpoint}, "hub.example.net:7700"}};
  const auto alice = start(std::move(config), std::move(identity), next_endpoint(), 5);
  EXPECT_TRUE(wire_.run(1s, [&] { return is_registered(*alice); }));
}

TEST_F(NodeHostTest, ReportsWrongNetworkWithoutHandshake) {
  auto [config, identity] = enroll("alice");
  hub_->host->down = true;
  identity_ = create_network({"outsider", kOverlay}, rng_, wall()).value();
  hub_ = start_hub(identity_, 1);
  config.hubs = {{std::nullopt, {kHubEndpoint}, "hub.example.net:7700"}};
  const auto alice = start(std::move(config), std::move(identity), next_endpoint(), 5);
  int handshakes = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint&, ConstBytes bytes) {
    handshakes += from == alice->host->endpoint && bytes[0] == std::byte{1};
  };
  run_for(20s);
  const auto hubs = alice->node->status().snapshot(wire_.now()).hubs;
  ASSERT_EQ(hubs.size(), 1u);
  EXPECT_EQ(hubs.front().diagnosis->code, Errc::kWrongNetwork);
  EXPECT_EQ(hubs.front().state, PeerState::kDown);
  EXPECT_EQ(handshakes, 0);
  const auto notices = std::ranges::count_if(alice->events, [](const Event& event) {
    const auto* notice = std::get_if<Notice>(&event);
    return notice && notice->code == Errc::kWrongNetwork;
  });
  EXPECT_EQ(notices, 1);
}

TEST_F(NodeHostTest, DiscoversKeyOfRecreatedHub) {
  auto [config, identity] = enroll("alice");
  config.hubs = {{std::nullopt, {kHubEndpoint}, "hub.example.net:7700"}};
  const auto alice = start(std::move(config), std::move(identity), next_endpoint(), 5);
  ASSERT_TRUE(wire_.run(1s, [&] { return is_registered(*alice); }));
  // The root key is the same, but the identity and the session key are new.
  hub_->host->down = true;
  LocalIdentity second = make_identity(Role::kHub, identity_.network, rng_);
  second.root_key = identity_.root_key->clone();
  second.admin_key = records::SigningKey::generate(rng_);
  second.chain = certify_directly(second, {"hub-two", kOverlay}, wall()).value();
  hub_ = start_hub(second, 1);
  EXPECT_TRUE(wire_.run(60s, [&] { return sees_online(*alice, "hub-two") && online(*alice); }));
}

TEST_F(NodeHostTest, FollowsHubDnsChange) {
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return is_registered(*alice); }));
  hub_->host->down = true;
  run_for(20s);
  EXPECT_FALSE(alice->node->hub_client().has_all_hubs());
  hub_ = start_hub(identity_, 2);
  hub_->host->endpoint.address = Address::v4(203, 0, 113, 77);
  alice->node->set_hub_endpoints(wire_.now(), 0, {hub_->host->endpoint});
  EXPECT_TRUE(wire_.run(3s, [&] { return is_registered(*alice); }));
  EXPECT_TRUE(alice->node->hub_client().has_all_hubs());
}

// Regression test: a hub first seen through another hub's relay stayed relayed, so traffic through
// it was relayed twice.
TEST_F(NodeHostTest, SwitchesRelayedHubToConfiguredEndpoint) {
  auto [config, identity] = enroll("bob", Role::kHub);
  config.hub = HubConfig{};  // advertises no address
  const crypto::SessionPublic key = crypto::derive_public_key(identity.session);
  const auto bob = start(std::move(config), std::move(identity), next_endpoint(), 5);
  auto [alice_config, alice_identity] = enroll("alice");
  alice_config.hubs.push_back({key, {}, "bob.example:7700"});  // its name is not resolved yet
  const auto alice = start(std::move(alice_config), std::move(alice_identity), next_endpoint(), 5);
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  const Endpoint a = alice->host->endpoint, b = bob->host->endpoint;
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return (from == a && to.address == b.address) || (from == b && to.address == a.address);
  };
  alice->node->receiver().subscribe("chat");
  ASSERT_TRUE(bob->node->messages().send(wire_.now(), "alice", "chat", bytes_of("hi")));
  ASSERT_TRUE(wire_.run(3s, [&] { return !alice->messages.empty(); }));
  const auto path = [&] {
    return alice->node->status().peer_info(wire_.now(), bob->node->self().id)->path;
  };
  ASSERT_EQ(path().kind, PathKind::kRelayUdp);
  wire_.drop = [](const Endpoint&, const Endpoint&) { return false; };
  alice->node->set_hub_endpoints(wire_.now(), 1, {b});
  run_for(1s);
  EXPECT_EQ(path().endpoint, b.text());
}

TEST_F(NodeHostTest, SupportsMultipleAddressesPerHub) {
  auto [config, identity] = enroll("alice");
  const auto key = config.hubs.front().key;
  const Endpoint dead{Address::v4(203, 0, 113, 99), 7700};
  config.hubs = {{key, {kHubEndpoint}}, {key, {dead}}};
  const auto alice = start(std::move(config), std::move(identity), next_endpoint(), 5);
  EXPECT_TRUE(wire_.run(3s, [&] { return is_registered(*alice); }));
}

// WireGuard paper, section 5.1: an initiation must be newer than the last one of its sender.
TEST_F(NodeHostTest, ReconnectsAfterClockStepsBack) {
  auto [config, identity] = enroll("alice");
  const Endpoint at = next_endpoint();
  const auto before = start(config, identity.clone(), at, 5);
  ASSERT_TRUE(wire_.run(3s, [&] { return is_registered(*before); }));
  run_for(1s);
  before->host->down = true;
  const PersistentState stored{.handshakes =
                                   PersistentState::from_records(before->disk).handshakes};
  clock_error_ = -200s;
  const auto after = start(std::move(config), std::move(identity), at, 6, stored);
  EXPECT_TRUE(wire_.run(3s, [&] { return is_registered(*after); }));
}

// WireGuard paper, section 5.1: the responder keeps each initiator's highest timestamp. Ginnel also
// persists it.
TEST_F(NodeHostTest, RejectsReplayedInitiationAfterRestart) {
  ByteVector captured;
  int responses = 0;
  wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    if (to == kHubEndpoint && from.port == 4000 && bytes[0] == std::byte{1})
      captured = to_vector(bytes);
    responses += from == kHubEndpoint && bytes[0] == std::byte{2};
  };
  const auto alice = join_and_start("alice");
  ASSERT_TRUE(wire_.run(3s, [&] { return is_registered(*alice); }));
  run_for(1s);
  ASSERT_FALSE(captured.empty());
  alice->host->down = hub_->host->down = true;
  const auto saved = PersistentState::from_records(hub_->disk);
  const auto restart = [&](const StoredRecords& handshakes) {
    responses = 0;
    const PersistentState stored{.pins = saved.pins, .handshakes = handshakes};
    const auto hub = start_hub(identity_, 2, stored);
    const ByteVector replay = captured;  // copy, since `tap` overwrites `captured`
    wire_.send(alice->host->endpoint, kHubEndpoint, replay);
    run_for(200ms);
    hub->host->down = true;
    return responses;
  };
  EXPECT_EQ(restart(saved.handshakes), 0);
  EXPECT_EQ(restart({}), 1);  // control: no persisted history
}

class LoopbackTest : public NodeHostTest {
 protected:
  LoopbackTest() : NodeHostTest({Address::v4(127, 0, 0, 1), 7700}) {}
};

// Loopback candidates are usable when the hub itself is on loopback.
TEST_F(LoopbackTest, NodesOnSameHostConnectDirectly) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  const Id id = bob->node->self().id;
  EXPECT_TRUE(wire_.run(3s, [&] {
    const auto info = alice->node->status().peer_info(wire_.now(), id);
    return info && info->path.kind == PathKind::kLan;
  }));
  for (const Attempt& attempt : alice->node->status().path_attempts(wire_.now(), id))
    EXPECT_EQ(attempt.fix, "");
}

TEST_F(NodeHostTest, IgnoresLoopbackCandidatesWithRemoteHub) {
  const auto alice = join_and_start("alice");
  const auto bob = join_and_start("bob");
  alice->node->set_interfaces(wire_.now(), {}, {Address::v4(127, 0, 0, 1)}, 4001);
  bob->node->set_interfaces(wire_.now(), {}, {Address::v4(127, 0, 0, 1)}, 4002);
  ASSERT_TRUE(
      wire_.run(3s, [&] { return sees_online(*alice, "bob") && sees_online(*bob, "alice"); }));
  bool to_loopback = false;
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes) {
    to_loopback = to_loopback || to.address.is_loopback();
  };
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "chat", bytes_of("hello")));
  run_for(10s);
  EXPECT_FALSE(to_loopback);
}

}  // namespace
}  // namespace ginnel::node
