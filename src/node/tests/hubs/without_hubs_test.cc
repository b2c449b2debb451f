// Members on one LAN can exchange messages whatever has happened to them and to the hub.
#include "base/testing/sweep.h"
#include "node/admin/administration.h"
#include "node/messaging/message_sender.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/paths/hub_client/lan_discovery.h"
#include "node/testing/network.h"
#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

class WithoutHubsTest : public NodeTest {
 protected:
  using Member = std::shared_ptr<TestNode>;

  WithoutHubsTest() { members_.reserve(8); }
  Member& add(const std::string& name, const std::function<void(Config&)>& edit = {}) {
    auto [config, identity] = enroll(name);
    config.lan_discovery = true;
    if (edit) edit(config);
    Member& out = members_.emplace_back(start(config, std::move(identity), next_endpoint(), 5));
    attach(*out);
    EXPECT_TRUE(run(5s, [&] { return out->node->hub_client().has_online_hub(); }));
    run(1s);
    return out;
  }
  void attach(TestNode& member) {
    const Endpoint& at = member.host->endpoint;
    member.node->set_interfaces(wire_.now(), {Prefix::make(at.address, 120)}, {at.address},
                                at.port);
    member.node->receiver().subscribe("chat");
  }
  void crash_and_start(Member& member, Endpoint at) {
    const Member old = member;
    old->host->down = true;
    run(100ms);
    member = start(old->config, old->identity.clone(), at, ++epoch_,
                   PersistentState::from_records(old->disk));
    member->disk = old->disk;
    attach(*member);
  }
  bool run(Nanoseconds limit, const std::function<bool()>& until = {}) {
    for (const Instant end = wire_.now() + limit; wire_.now() < end;) {
      if (wire_.run(50ms, [&] { return until && until(); })) return true;
      for (const Member& from : members_) {
        if (const auto beacon = from->node->lan_discovery().poll_beacon()) {
          beacons_.push_back(*beacon);
          broadcast(from->host->endpoint.address, *beacon);
        }
      }
    }
    return false;
  }
  void broadcast(const Address& from, ConstBytes beacon) {
    for (const Member& to : members_) {
      if (!to->host->down) to->node->lan_discovery().handle_datagram(wire_.now(), from, beacon);
    }
  }
  bool delivers(const Member& from, const Member& to, Nanoseconds limit = 10s) {
    const std::string text = std::to_string(wire_.now().ns);
    (void)from->node->messages().send(wire_.now(), to->node->self().name, "chat", bytes_of(text));
    return run(limit, [&] { return !to->messages.empty() && to->messages.back().second == text; });
  }
  static void without_beacons(Config& config) { config.lan_discovery = false; }

  std::vector<Member> members_;
  std::vector<ByteVector> beacons_;
  std::uint64_t epoch_ = 5;
};

TEST_F(WithoutHubsTest, NoMemberIsInEveryPeerCache) {
  std::vector<Member> members;
  while (members.size() < PeerCache::kPeersMin + 6)
    members.push_back(join_and_start("m" + std::to_string(members.size())));
  run(2 * PeerCache::kFirstRefreshDelay);
  std::map<Endpoint, std::size_t> dialers;
  for (const Member& member : members) {
    const auto stored = records::decode<std::vector<StoredPeer>>(member->disk["peers"]);
    for (const StoredPeer& peer : stored.value_or(std::vector<StoredPeer>()))
      ++dialers[peer.endpoint];
  }
  EXPECT_EQ(dialers.size(), members.size());
  for (const auto& [endpoint, count] : dialers) EXPECT_EQ(count, PeerCache::kPeersMin);
}

TEST_F(WithoutHubsTest, MembersThatNeverMetConnectAtNewAddresses) {
  Member &alice = add("alice"), &bob = add("bob");
  EXPECT_TRUE(beacons_.empty());
  hub_->host->down = true;
  for (Member& member : members_) crash_and_start(member, next_endpoint());
  EXPECT_TRUE(delivers(alice, bob));
  EXPECT_EQ(as_string_view(beacons_.at(0)).find("alice"), std::string_view::npos);
}

TEST_F(WithoutHubsTest, MemberWithAHubReachesOneWithout) {
  Member &alice = add("alice"), &bob = add("bob");
  const Endpoint at = next_endpoint();
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return from == at && to == kHubEndpoint;
  };
  crash_and_start(bob, at);
  EXPECT_TRUE(delivers(alice, bob, 20s));
  run(1min);  // the hub reports bob as offline, which counts until his next keepalive
  EXPECT_FALSE(run(3min, [&] { return !sees_online(*alice, "bob"); }));
  bob->host->down = true;
  EXPECT_TRUE(run(61s, [&] { return !sees_online(*alice, "bob"); }));
}

TEST_F(WithoutHubsTest, StopPolicyStillStopsTraffic) {
  Member& alice = add("alice", [](Config& config) { config.stop_without_hubs = true; });
  Member& bob = add("bob");
  hub_->host->down = true;
  run(30s);
  EXPECT_FALSE(delivers(alice, bob));
  EXPECT_FALSE(delivers(bob, alice));
}

TEST_F(WithoutHubsTest, RevokedMemberIsNotDialed) {
  Member &alice = add("alice"), &bob = add("bob");
  bob->host->down = true;
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "bob"));
  run(10s);
  hub_->host->down = true;
  for (Member& member : members_) crash_and_start(member, next_endpoint());
  EXPECT_FALSE(delivers(bob, alice));
  EXPECT_FALSE(alice->node->resolve("bob"));
}

TEST_F(WithoutHubsTest, ReplayedBeaconDoesNotDivertASession) {
  Member &alice = add("alice"), &bob = add("bob");
  hub_->host->down = true;
  run(20s);
  ASSERT_TRUE(delivers(alice, bob));
  for (const ByteVector& beacon : beacons_) broadcast(Address::v4(198, 51, 100, 200), beacon);
  EXPECT_TRUE(delivers(alice, bob, 200ms));
  run(20min);
  for (const ByteVector& beacon : beacons_) broadcast(Address::v4(192, 0, 2, 1), beacon);
  EXPECT_TRUE(delivers(alice, bob, 1s));
}

TEST_F(WithoutHubsTest, ForgedBeaconsNeitherDivertASessionNorHideANewcomer) {
  Member &alice = add("alice"), &bob = add("bob"), &carol = add("carol");
  hub_->host->down = true;
  run(40s);
  const Address forger = Address::v4(198, 51, 100, 200);
  const ByteVector forged = wire::seal_beacon({4000, UINT64_MAX, bob->identity.chain},
                                              wire::beacon_key(identity_.network), {});
  int diverted = 0;
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes) {
    diverted += to.address == forger;
  };
  carol->disk.erase("peers");
  crash_and_start(carol, next_endpoint());
  for (int i = 0; i < 200; ++i) {
    wire_.run(50ms, [] { return false; });
    LanDiscovery& victim = alice->node->lan_discovery();
    for (int copy = 0; copy < 10; ++copy) victim.handle_datagram(wire_.now(), forger, forged);
    if (const auto beacon = carol->node->lan_discovery().poll_beacon())
      victim.handle_datagram(wire_.now(), carol->host->endpoint.address, *beacon);
  }
  EXPECT_EQ(diverted, 0);
  EXPECT_TRUE(sees_online(*carol, "alice"));
  EXPECT_TRUE(delivers(alice, bob, 200ms));
}

TEST_F(WithoutHubsTest, PeerIsRememberedRightAfterFirstContact) {
  Member &alice = add("alice", without_beacons), &bob = add("bob", without_beacons);
  ASSERT_TRUE(delivers(alice, bob));
  run(100ms);
  hub_->host->down = true;
  crash_and_start(alice, next_endpoint());
  alice->node->leave(wire_.now());  // saves with an empty directory
  run(100ms);
  crash_and_start(alice, next_endpoint());
  EXPECT_TRUE(delivers(alice, bob));
}

TEST_F(WithoutHubsTest, StaleEndpointIsAbandonedWhenTheHubReturns) {
  Member &alice = add("alice", without_beacons), &bob = add("bob", without_beacons);
  run(30s);
  hub_->host->down = true;
  for (Member& member : members_) crash_and_start(member, next_endpoint());
  run(10s);
  hub_->host->down = false;
  EXPECT_TRUE(delivers(alice, bob));
}

TEST_F(WithoutHubsTest, HubsLanAddressIsDialedOnlyFromAPrivateAddress) {
  const Endpoint lan{Address::v4(192, 168, 1, 2), 7700};
  Member& server = add("server", [&](Config& config) { config.hubs[0].endpoints.push_back(lan); });
  bool is_dialed = false;
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes) { is_dialed |= to == lan; };
  hub_->host->down = true;
  crash_and_start(server, next_endpoint());
  for (const bool is_private : {false, true}) {
    server->node->set_tunnels(wire_.now(), path::TunnelRanges({}, {{}, is_private, is_private}));
    EXPECT_EQ(run(20s, [&] { return is_dialed; }), is_private);
  }
}

class WithoutHubsFaults : public WithoutHubsTest, public testing::WithParamInterface<unsigned> {};

TEST_P(WithoutHubsFaults, AnyTwoMembersConnect) {
  Rng rng = Rng::from_seed(GetParam());
  for (const char* name : {"alice", "bob", "carol"}) add(name);
  std::string history;
  for (int step = 0; step < 20; ++step) {
    hub_->host->down = rng.below(4) > 0;
    history += hub_->host->down ? " down:" : " up:";
    for (Member& member : members_) {
      const auto fault = rng.below(6);
      history += std::to_string(fault);
      if (fault == 0) crash_and_start(member, member->host->endpoint);
      if (fault == 1) crash_and_start(member, next_endpoint());
      if (fault == 2) member->host->endpoint = next_endpoint();
      if (fault == 2) attach(*member);
    }
    run(rng.below(8) == 0 ? 15min : 30s);
    const std::size_t from = rng.below(3), to = (from + 1 + rng.below(2)) % 3;
    history += " " + std::to_string(from) + ">" + std::to_string(to);
    ASSERT_TRUE(delivers(members_[from], members_[to], 20s)) << history;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, WithoutHubsFaults, testing::Range(0u, sweep_size(3u, 16u)));

}  // namespace
}  // namespace ginnel::node
