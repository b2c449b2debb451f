// Access rules, tags and names among complete nodes in virtual time. tests/netns/access.py has the
// table of cases with real programs.
#include "node/testing/network.h"
#include "proto/access/testing/rules.h"
#include "proto/control/datagram.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

using access::testing::rule;
using Who = std::shared_ptr<Running>;

class AccessTest : public NodeTest {
 protected:
  void SetUp() override {
    gossip_ = swim::Config::lan();
    NodeTest::SetUp();
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    bob_->node->messages().subscribe("chat");
    wait(3s);
  }
  void wait(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  Instant now() const { return wire_.now(); }
  static NetworkRules& rules_at(const Who& who) { return who->node->access().network(); }
  static Amender& amender_at(const Who& who) { return who->node->access().amender(); }
  static access::Tags tags_at(const Who& who, std::string_view of) {
    return who->node->access().find_party(of).value().tags;
  }
  void set(access::Rules rules, std::chrono::seconds trial = 0s) {
    ASSERT_TRUE(rules_at(hub_).set(now(), std::move(rules), trial));
    wait(1s);
  }
  void tag(const Who& hub, std::string_view peer, const std::string& role) {
    ASSERT_TRUE(amender_at(hub).tag(now(), peer, {{"role", role}}, {}));
    wait(3s);
  }
  void rename(std::string_view peer, const std::string& name) {
    ASSERT_TRUE(amender_at(hub_).rename(now(), peer, name));
    wait(10s);
  }
  Who restart(const Who& who, const Stored& stored) {
    who->station->down = true;
    wait(1s);
    return start(who->config, who->identity.clone(), who->station->at, 9, stored);
  }
  Who start_second_hub() {
    const Endpoint at{Address::v4(203, 0, 113, 10), 7700};
    auto [config, identity] = enrol("hub-b", Role::kHub);
    config.hub = HubConfig{.public_endpoint = at};
    const Who out = start(std::move(config), std::move(identity), at, 5);
    wait(5s);
    return out;
  }
  // It talks only to Bob, and no hub sees it.
  std::shared_ptr<Impostor> intrude(const OwnIdentity& identity) {
    const auto out = impose(identity, *bob_, next_place());
    out->present(identity.chain, 7);
    EXPECT_TRUE(wire_.run(3s, [&] { return out->has_lanes(); }));
    return out;
  }
  template <class E>
  static std::ptrdiff_t count(const Who& who) {
    return std::ranges::count_if(who->events,
                                 [](const Event& e) { return std::holds_alternative<E>(e); });
  }
  void send_udp(std::uint16_t port, std::size_t size) {
    const auto packet =
        access::testing::ip(*alice_->node->self().ipv4(), *bob_->node->self().ipv4(), access::kUdp,
                            access::testing::udp(9, port, size));
    alice_->node->handle_tun_packet(now(), packet);
  }
  // The ports of the datagrams that Bob's host got.
  std::set<std::uint16_t> ports_reached() const {
    std::set<std::uint16_t> out;
    for (const Event& event : bob_->events) {
      if (const auto* packet = std::get_if<TunPacket>(&event))
        out.insert(forward::u16be_at(packet->bytes, 22));
    }
    return out;
  }
  static std::set<std::string> members_at(const Who& who) {
    std::set<std::string> out;
    for (const MemberInfo& member : who->node->cluster().members()) {
      if (member.state == MemberState::kAlive) out.insert(member.name);
    }
    return out;
  }

  const access::Rules kOpsOnly{rule("role=ops", "*", "*")};
  const access::Rules kPingOnly{rule("*", "*", "icmp")};
  const access::Tags kOps{{"role", "ops"}};
  Who alice_, bob_;
};

TEST_F(AccessTest, WithoutRulesTheForwardingTableHasNoGate) {
  EXPECT_FALSE(bob_->node->forwarding_table().gate);
  set(kOpsOnly);
  EXPECT_TRUE(bob_->node->forwarding_table().gate);
  set({});
  EXPECT_FALSE(bob_->node->forwarding_table().gate);
}

TEST_F(AccessTest, ATrialEndsEverywhereAtOnceWithTheLastConfirmedRules) {
  set(kPingOnly);
  set({}, 60s);
  set(kOpsOnly, 60s);
  const Instant end = *rules_at(hub_).trial_end();
  wait(30s);
  clock_error_ = 4min;
  const Who carol = join_and_start("carol");
  wait(3s);
  hub_->station->down = true;
  wait(end - now() - 1s);
  for (const Who& who : {bob_, carol}) EXPECT_EQ(rules_at(who).in_force(), kOpsOnly);
  wait(2s);
  for (const Who& who : {bob_, carol}) EXPECT_EQ(rules_at(who).in_force(), kPingOnly);
}

TEST_F(AccessTest, OnlyATimelyConfirmationKeepsRules) {
  set(kPingOnly, 5s);
  EXPECT_TRUE(rules_at(hub_).confirm(now()));
  set(kOpsOnly, 5s);
  wait(5s);
  EXPECT_FALSE(rules_at(hub_).confirm(now()));
  EXPECT_EQ(rules_at(bob_).in_force(), kPingOnly);
}

TEST_F(AccessTest, AMemberNeitherForgesRulesNorBringsBackOldOnes) {
  set(kPingOnly);
  const ByteVector old = hub_->disk["rules"];
  set(kOpsOnly);
  const auto mallory = intrude(enrol("mallory").second);
  access::SignedRules forged{.version = UINT64_MAX};
  forged.sign_with(crypto::NetworkSecret::generate(rng_));
  mallory->say(forged);
  mallory->say(control::ControlType::kRules, old);
  wait(2s);
  EXPECT_TRUE(mallory->is_done());
  EXPECT_EQ(rules_at(bob_).in_force(), kOpsOnly);
}

TEST_F(AccessTest, AHubThatLostRulesAndTagsLearnsThemFromItsNodes) {
  set(kOpsOnly);
  alice_->station->down = true;
  tag(hub_, "alice", "ops");
  bob_ = restart(bob_, {.rules = bob_->disk["rules"], .amendments = bob_->disk["amendments"]});
  hub_ = restart(hub_, {});
  wait(20s);
  EXPECT_EQ(rules_at(hub_).in_force(), kOpsOnly);
  EXPECT_EQ(amender_at(hub_).tags_of(alice_->node->self().id).size(), 1u);
}

TEST_F(AccessTest, PacketsInFragmentsOfOursAreJudged) {
  wire_.mtu_bytes = 1280;
  bob_->node->access().set_own_rules({rule("alice", "bob", "udp/1")});
  send_udp(1, 1700);
  send_udp(2, 1700);
  wait(5s);
  EXPECT_EQ(ports_reached(), std::set<std::uint16_t>{1});
  EXPECT_EQ(count<TunPacket>(alice_), 1) << "the ICMP error";
}

TEST_F(AccessTest, RepairedPacketsAreJudged) {
  bob_->node->access().set_own_rules({rule("alice", "bob", "udp/1")});
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.below(20) == 0; };
  for (int i = 0; i < 3000; ++i) {
    send_udp(i % 2 == 0 ? 1 : 2, 1000);
    wait(3ms);
  }
  ASSERT_TRUE(alice_->node->sessions().find(bob_->node->self().id)->is_repaired());
  EXPECT_EQ(ports_reached(), std::set<std::uint16_t>{1});
}

TEST_F(AccessTest, AMessageThatWaitsForItsProgramIsDroppedByANewRule) {
  alice_->node->messages().send_acked(now(), 1, {"bob"}, "later", bytes_of("hello"), 60s);
  wait(2s);
  set(kPingOnly);
  bob_->node->messages().subscribe("later");
  wait(1s);
  EXPECT_TRUE(bob_->messages.empty());
  ASSERT_EQ(alice_->settled.size(), 1u);
  EXPECT_EQ(alice_->settled[0].error.value().code, Errc::kDenied);
}

TEST_F(AccessTest, APortScanFillsNoLog) {
  bob_->node->access().set_own_rules(kPingOnly);
  for (std::uint16_t port = 0; port < 1000; ++port) {
    send_udp(port, 0);
    wait(2ms);
  }
  EXPECT_LT(count<Notice>(bob_), 40);
  EXPECT_EQ(bob_->node->access().refusals().rows().size(), RefusalLog::kRowsOfPeerMax);
}

TEST_F(AccessTest, ANodeThatKeepsItsOldCertificateLosesItsTagAllTheSame) {
  OwnIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto token = hub_->node->hub().invite(now(), {.tags = {{"role", "ops"}}});
  identity.chain = join(*token, identity, "mallory").value().chain;
  set(kOpsOnly);
  const auto mallory = intrude(identity);
  mallory->say(control::Datagram{"chat", bytes_of("before")});
  wait(1s);
  EXPECT_EQ(count<DatagramReceived>(bob_), 1);
  tag(hub_, "mallory", "guest");
  access::Amendment own{.id = identity.id(),
                        .version = control::next_consent(wall(), 0),
                        .tags = {{"role", "ops"}},
                        .signer = identity.chain};
  own.signature = crypto::sign(identity.identity, own.signed_bytes(identity.network));
  mallory->say(own);
  wait(1s);
  mallory->say(control::Datagram{"chat", bytes_of("after")});
  wait(1s);
  EXPECT_EQ(count<DatagramReceived>(bob_), 1);
}

TEST_F(AccessTest, TagsOfGossipDoNotCount) {
  ASSERT_TRUE(alice_->node->cluster().change_tags(now(), {{"team", "ops"}}, {}));
  wait(5s);
  EXPECT_TRUE(tags_at(bob_, "alice").empty());
}

TEST_F(AccessTest, ANodeThatWasOfflineGetsItsCertificateWhenItIsBack) {
  alice_->station->down = true;
  tag(hub_, "alice", "ops");
  rename("alice", "anna");
  EXPECT_EQ(tags_at(bob_, "alice"), kOps);
  EXPECT_EQ(amender_at(hub_).rename(now(), "bob", "anna").error().code, Errc::kNameTaken);
  alice_ = restart(alice_, {});
  wait(10s);
  EXPECT_EQ(alice_->node->self().tags, kOps);
  EXPECT_TRUE(knows(*bob_, "anna"));
}

TEST_F(AccessTest, AHubWithoutTheNetworkKeyOnlyTagsPeersAndOnlyUntilItIsRevoked) {
  const Who second = start_second_hub();
  EXPECT_EQ(rules_at(second).set(now(), {}, 0s).error().code, Errc::kDenied);
  EXPECT_EQ(amender_at(second).rename(now(), "bob", "b").error().code, Errc::kDenied);
  EXPECT_EQ(amender_at(second).tag(now(), "hub-b", {{"a", "b"}}, {}).error().code, Errc::kDenied);
  alice_->station->down = true;
  tag(second, "alice", "ops");
  EXPECT_EQ(tags_at(bob_, "alice"), kOps);
  ASSERT_TRUE(hub_->node->hub().revoke(now(), "hub-b"));
  wait(3s);
  EXPECT_TRUE(tags_at(bob_, "alice").empty());
}

TEST_F(AccessTest, RenamedPeersAndHubsAreMembersUnderTheirNewNames) {
  const Who second = start_second_hub();
  rename("alice", "anna");
  rename("hub", "first");
  rename("hub-b", "second");
  rename("bob", "alice");
  wait(60s);
  for (const Who& who : {hub_, second, alice_, bob_}) {
    EXPECT_EQ(members_at(who), (std::set<std::string>{"anna", "alice", "first", "second"}));
    EXPECT_EQ(who->node->resolve("alice").value_or(Id()), bob_->node->self().id);
    EXPECT_FALSE(who->disk.contains("revocations"));
  }
}

TEST_F(AccessTest, TwoRenamesAtOnceLoseNeitherMembersNorSharedData) {
  wait(80s);  // by now nodes look for unknown hubs only once a minute
  swim::Agent& agent = *alice_->node->cluster().agent();
  ASSERT_TRUE(agent.put(now(), agent.own_key("state"), bytes_of("ready")));
  ASSERT_TRUE(amender_at(hub_).rename(now(), "hub", "first"));
  rename("alice", "anna");
  for (const Who& who : {hub_, alice_, bob_}) {
    EXPECT_EQ(members_at(who), (std::set<std::string>{"anna", "bob", "first"}));
  }
  wait(30s);
  EXPECT_TRUE(bob_->node->cluster().agent()->shared().get(agent.own_key("state")));
}

TEST_F(AccessTest, AFormerNameIsFreeAlsoForWhoMissedTheChange) {
  wait(10s);
  bob_->station->down = true;
  rename("alice", "anna");
  alice_->station->down = true;
  const Who other = join_and_start("alice");
  wait(20s);
  bob_ = restart(bob_, {.pins = bob_->disk.at("pins")});
  wait(5s);
  EXPECT_EQ(bob_->node->resolve("alice").value_or(Id()), other->node->self().id);
}

}  // namespace
}  // namespace ginnel::node
