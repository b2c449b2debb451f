// ACLs, tags, renames and DNS settings with complete nodes. See also tests/integration/test_acl.py.
#include "node/routing/acl/acl_enforcer.h"
#include "node/admin/administration.h"
#include "node/members/gossip/cluster.h"
#include "node/messaging/message_sender.h"
#include "node/reporting/status_view.h"
#include "node/testing/network.h"
#include "proto/acl/testing/rules.h"
#include "proto/wire/datagram.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using acl::testing::rule;
using NodePtr = std::shared_ptr<TestNode>;

class AclEnforcerTest : public NodeTest {
 protected:
  void SetUp() override {
    gossip_ = swim::Config::lan();
    NodeTest::SetUp();
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    bob_->node->receiver().subscribe("chat");
    run_for(3s);
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  Instant now() const { return wire_.now(); }
  static NetworkRules& rules_at(const NodePtr& node) { return node->node->access().network(); }
  static Administration& admin_at(const NodePtr& node) { return node->node->admin(); }
  template <class T>
  records::RecordPtr current() const {
    return hub_->node->authority().current<T>();
  }
  static acl::Tags tags_at(const NodePtr& node, std::string_view peer) {
    return node->node->access().find_principal(peer).value().tags;
  }
  void set(acl::Rules rules, std::chrono::seconds confirm_timeout = 0s) {
    ASSERT_TRUE(admin_at(hub_).apply_policy(now(), {.rules = std::move(rules)}, confirm_timeout));
    run_for(1s);
  }
  void tag(const NodePtr& hub, std::string_view peer, const std::string& role) {
    ASSERT_TRUE(admin_at(hub).tag(now(), peer, {{"role", role}}, {}));
    run_for(3s);
  }
  void rename(std::string_view peer, const std::string& name) {
    ASSERT_TRUE(admin_at(hub_).rename(now(), peer, name));
    run_for(10s);
  }
  NodePtr restart(const NodePtr& node, const PersistentState& stored) {
    node->host->down = true;
    run_for(1s);
    return start(node->config, node->identity.clone(), node->host->endpoint, 9, stored);
  }
  NodePtr start_second_hub() {
    const Endpoint at{Address::v4(203, 0, 113, 10), 7700};
    auto [config, identity] = enroll("hub-b", Role::kHub);
    config.hub = HubConfig{.public_endpoint = at};
    const NodePtr out = start(std::move(config), std::move(identity), at, 5);
    run_for(5s);
    return out;
  }
  // Connects directly, bypassing the hubs.
  std::shared_ptr<Impostor> connect_to_bob(const LocalIdentity& identity) {
    const auto out = start_impostor(identity, *bob_, next_endpoint());
    out->send_proof_of(identity_);
    out->send_hello(identity.chain, 7);
    EXPECT_TRUE(wire_.run(3s, [&] { return out->has_streams(); }));
    return out;
  }
  template <class E>
  static std::ptrdiff_t count(const NodePtr& node) {
    return std::ranges::count_if(node->events,
                                 [](const Event& e) { return std::holds_alternative<E>(e); });
  }
  void send_udp(std::uint16_t port, std::size_t size) {
    const auto packet = acl::testing::ip(*alice_->node->self().ipv4(), *bob_->node->self().ipv4(),
                                         acl::kUdp, acl::testing::udp(9, port, size));
    alice_->node->handle_tun_packet(now(), packet);
  }
  // Destination ports of the datagrams delivered to Bob's host.
  std::set<std::uint16_t> ports_reached() const {
    std::set<std::uint16_t> out;
    for (const Event& event : bob_->events) {
      if (const auto* packet = std::get_if<TunPacket>(&event))
        out.insert(dataplane::u16be_at(packet->bytes, 22));
    }
    return out;
  }
  static std::set<std::string> members_at(const NodePtr& node) {
    std::set<std::string> out;
    for (const MemberInfo& member : node->node->cluster().members()) {
      if (member.state == MemberState::kAlive) out.insert(member.name);
    }
    return out;
  }

  const acl::Rules kOpsOnly{rule("role=ops", "*", "*")};
  const acl::Rules kPingOnly{rule("*", "*", "icmp")};
  const acl::Tags kOps{{"role", "ops"}};
  NodePtr alice_, bob_;
};

TEST_F(AclEnforcerTest, PeerThatLostRulesIgnoresMembersAndWaitsForHub) {
  set({});
  const records::RecordPtr old_rules = current<records::Policy>();
  set({rule("alice", "bob", "udp/53")});
  const LocalIdentity mallory = enroll("mallory").second;
  hub_->host->down = true;
  bob_ = restart(bob_, {.policy_loss = write_policy_loss(PolicyLoss::kRules)});
  const auto attacker = connect_to_bob(mallory);
  attacker->send_records({old_rules});
  run_for(3s);
  const Address source = forgery::certificate_of(mallory).grant().ipv4;
  attacker->send_packet(acl::testing::ip(source, *bob_->node->self().ipv4(), acl::kUdp,
                                         acl::testing::udp(9, 54, 10)));
  run_for(1s);
  EXPECT_TRUE(ports_reached().empty());
  EXPECT_FALSE(bob_->node->access().denials().entries().empty());
  hub_->host->down = false;
  run_for(30s);
  send_udp(53, 10);
  run_for(5s);
  EXPECT_EQ(ports_reached(), std::set<std::uint16_t>{53});
  EXPECT_EQ(bob_->disk[kPolicyLossRecord], write_policy_loss(PolicyLoss::kNone));
}

TEST_F(AclEnforcerTest, HubWithoutRulesOpensOnlyPeersThatMayHaveHadNone) {
  alice_ = restart(alice_, {.policy_loss = write_policy_loss(PolicyLoss::kUnknown)});
  bob_ = restart(bob_, {.policy_loss = write_policy_loss(PolicyLoss::kRules)});
  run_for(10s);
  EXPECT_TRUE(rules_at(alice_).active().empty());
  EXPECT_EQ(rules_at(bob_).active(), acl::Rules(1));
}

TEST_F(AclEnforcerTest, HubThatLostRulesStaysClosedUntilItRelearnsThem) {
  const acl::Rules rules{rule("alice", "bob", "udp/53")};
  set(rules);
  alice_->host->down = true;
  bob_->host->down = true;
  hub_ = restart(hub_, {.policy_loss = write_policy_loss(PolicyLoss::kRules)});
  bob_ = restart(bob_, {.policy_loss = write_policy_loss(PolicyLoss::kUnknown)});
  run_for(10s);
  for (const NodePtr& node : {hub_, bob_}) EXPECT_EQ(rules_at(node).active(), acl::Rules(1));
  EXPECT_FALSE(admin_at(hub_).apply_policy(now(), {.rules = rules}, 60s))
      << "it would roll back to no rules";
  alice_->host->down = false;
  run_for(30s);
  for (const NodePtr& node : {hub_, bob_}) EXPECT_EQ(rules_at(node).active(), rules);
}

TEST_F(AclEnforcerTest, NoFilterWithoutRules) {
  EXPECT_FALSE(bob_->node->forwarding_table().gate());
  set(kOpsOnly);
  EXPECT_TRUE(bob_->node->forwarding_table().gate());
  set({});
  EXPECT_FALSE(bob_->node->forwarding_table().gate());
}

TEST_F(AclEnforcerTest, HubOutageKeepsTheFilter) {
  set(kPingOnly);
  const auto filter = bob_->node->access().access_policy();
  bob_->events.clear();
  hub_->host->down = true;
  run_for(5min);
  EXPECT_EQ(bob_->node->access().access_policy(), filter);
  EXPECT_EQ(count<AccessReduced>(bob_), 0);
}

TEST_F(AclEnforcerTest, UnconfirmedRulesRollBackEverywhereSimultaneously) {
  set(kPingOnly);
  set({}, 60s);
  set(kOpsOnly, 60s);
  const Instant end = *rules_at(hub_).rollback_at();
  run_for(30s);
  clock_error_ = 4min;
  const NodePtr carol = join_and_start("carol");
  run_for(3s);
  hub_->host->down = true;
  run_for(end - now() - 1s);
  for (const NodePtr& node : {bob_, carol}) EXPECT_EQ(rules_at(node).active(), kOpsOnly);
  run_for(2s);
  for (const NodePtr& node : {bob_, carol}) EXPECT_EQ(rules_at(node).active(), kPingOnly);
}

TEST_F(AclEnforcerTest, ConfirmationMustPrecedeTimeout) {
  set(kPingOnly, 5s);
  EXPECT_TRUE(admin_at(hub_).confirm_policy(now()));
  set(kOpsOnly, 5s);
  run_for(5s);
  EXPECT_FALSE(admin_at(hub_).confirm_policy(now()));
  EXPECT_EQ(rules_at(bob_).active(), kPingOnly);
}

TEST_F(AclEnforcerTest, RejectsForgedAndReplayedRules) {
  set(kPingOnly);
  const records::RecordPtr old = current<records::Policy>();
  set(kOpsOnly);
  const auto mallory = connect_to_bob(enroll("mallory").second);
  mallory->send_records({forgery::tamper(*current<records::Policy>(), old->body), old});
  run_for(2s);
  EXPECT_TRUE(mallory->is_done());
  EXPECT_EQ(rules_at(bob_).active(), kOpsOnly);
}

TEST_F(AclEnforcerTest, HubRecoversRulesAndTagsFromNodes) {
  set(kOpsOnly);
  alice_->host->down = true;
  tag(hub_, "alice", "ops");
  bob_ = restart(bob_, PersistentState::from_records(bob_->disk));
  hub_ = restart(hub_, {});
  run_for(20s);
  EXPECT_EQ(rules_at(hub_).active(), kOpsOnly);
  EXPECT_EQ(hub_->node->authority().retag(alice_->node->self().id, {}), kOps);
}

class NetworkDnsTest : public AclEnforcerTest {
 protected:
  static wire::DnsSettings wiki_at(const std::string& target) {
    return {.aliases = {{"wiki", target}}};
  }
  void move_wiki(const std::string& target) {
    ASSERT_TRUE(hub_->node->admin().apply_policy(now(), {.dns = wiki_at(target)}, 0s));
    run_for(1s);
  }
};

TEST_F(NetworkDnsTest, ReachesPresentAndFutureNodes) {
  move_wiki("bob");
  const NodePtr carol = join_and_start("carol");
  const NodePtr second = start_second_hub();
  for (const NodePtr& node : {alice_, carol, second}) EXPECT_EQ(node->node->dns(), wiki_at("bob"));
  EXPECT_EQ(second->node->admin().apply_policy(now(), {}, 0s).error().code, Errc::kDenied);
  EXPECT_EQ(hub_->node->admin().apply_policy(now(), {.dns = wiki_at("wiki")}, 0s).error().code,
            Errc::kConfigValue);
}

TEST_F(NetworkDnsTest, RejectsForgedAndReplayedSettings) {
  move_wiki("alice");
  const records::RecordPtr old = current<records::Policy>();
  move_wiki("bob");
  const auto mallory = connect_to_bob(enroll("mallory").second);
  mallory->send_records(
      {forgery::tamper(*current<records::Policy>(), records::Policy{.dns = wiki_at("mallory")}),
       old});
  run_for(2s);
  EXPECT_TRUE(mallory->is_done());
  EXPECT_EQ(bob_->node->dns(), wiki_at("bob"));
}

TEST_F(NetworkDnsTest, RestoredHubKeepsOrRelearnsNewerSettings) {
  move_wiki("alice");
  StoredRecords backup = hub_->disk;
  move_wiki("bob");
  hub_ = restart(hub_, PersistentState::from_records(backup));
  EXPECT_EQ(hub_->node->dns(), wiki_at("alice"));
  run_for(20s);
  EXPECT_EQ(hub_->node->dns(), wiki_at("bob"));
  merge_into_backup(hub_->disk, backup);
  EXPECT_EQ(restart(hub_, PersistentState::from_records(backup))->node->dns(), wiki_at("bob"));
}

TEST_F(AclEnforcerTest, FiltersReassembledPackets) {
  wire_.mtu_bytes = 1280;
  bob_->node->access().set_local_rules({rule("alice", "bob", "udp/1")});
  send_udp(1, 1700);
  send_udp(2, 1700);
  run_for(5s);
  EXPECT_EQ(ports_reached(), std::set<std::uint16_t>{1});
  EXPECT_EQ(count<TunPacket>(alice_), 1) << "the ICMP error";
}

TEST_F(AclEnforcerTest, FiltersRepairedPackets) {
  bob_->node->access().set_local_rules({rule("alice", "bob", "udp/1")});
  wire_.drop = [this](const Endpoint&, const Endpoint&) { return rng_.below(20) == 0; };
  for (int i = 0; i < 3000; ++i) {
    send_udp(i % 2 == 0 ? 1 : 2, 1000);
    run_for(3ms);
  }
  ASSERT_TRUE(alice_->node->sessions().find(bob_->node->self().id)->is_managed());
  EXPECT_EQ(ports_reached(), std::set<std::uint16_t>{1});
}

TEST_F(AclEnforcerTest, NewRuleDropsQueuedMessage) {
  alice_->node->messages().send_acked(now(), 1, "bob", "later", bytes_of("hello"), 60s);
  run_for(2s);
  set(kPingOnly);
  bob_->node->receiver().subscribe("later");
  run_for(1s);
  EXPECT_TRUE(bob_->messages.empty());
  ASSERT_EQ(alice_->acks.size(), 1u);
  EXPECT_EQ(alice_->acks[0].error.value().code, Errc::kDenied);
}

TEST_F(AclEnforcerTest, DeniedMessagesDoNotCountAsPathLoss) {
  const auto losses_after_send = [&] {
    EXPECT_TRUE(alice_->node->messages().send(now(), "bob", "chat", bytes_of("x")));
    run_for(2s);
    return alice_->node->sessions().find(bob_->node->self().id)->repair->lost;
  };
  bob_->node->receiver().subscribe("chat");
  const std::uint32_t before = losses_after_send();
  bob_->node->access().set_local_rules(kPingOnly);
  EXPECT_EQ(losses_after_send(), before);
  EXPECT_EQ(bob_->messages.size(), 1u);
}

TEST_F(AclEnforcerTest, SenderLearnsOfDenialByLocalRules) {
  const auto send = [&] {
    ASSERT_TRUE(alice_->node->messages().send(now(), "bob", "chat", bytes_of("x")));
    run_for(2s);
  };
  bob_->node->access().set_local_rules(kPingOnly);
  send();
  send();
  EXPECT_EQ(count<Undelivered>(alice_), 2);
  bob_->node->access().set_local_rules({});
  send();
  EXPECT_EQ(count<Undelivered>(alice_), 2);
  EXPECT_EQ(bob_->messages.size(), 1u);
}

TEST_F(AclEnforcerTest, SenderLearnsOfDenialDespiteLoss) {
  bob_->node->access().set_local_rules(kPingOnly);
  for (int i = 1; i <= 4; ++i) {
    ASSERT_TRUE(alice_->node->messages().send(now(), "bob", "chat", bytes_of("x")));
    // Every new packet from Bob repeats his ACKs, and overtakes the lost denial.
    ASSERT_TRUE(alice_->node->messages().send(now(), "bob", "news", ByteVector(3000)));
    wire_.drop = [&, is_first = true](const Endpoint& from, const Endpoint&) mutable {
      return from == bob_->host->endpoint && std::exchange(is_first, false);
    };
    run_for(3s);
    EXPECT_EQ(count<Undelivered>(alice_), 2 * i);
  }
}

TEST_F(AclEnforcerTest, PortScanDoesNotFloodLog) {
  bob_->node->access().set_local_rules(kPingOnly);
  for (std::uint16_t port = 0; port < 1000; ++port) {
    send_udp(port, 0);
    run_for(2ms);
  }
  EXPECT_LT(count<Notice>(bob_), 40);
  EXPECT_EQ(bob_->node->access().denials().entries().size(), DenialLog::kEntriesPerPeerMax);
  bob_->events.clear();
  run_for(3 * DenialLog::kRepeatInterval);
  EXPECT_EQ(bob_->node->status().drops()[static_cast<std::size_t>(DropReason::kAclDenied)], 1000u);
  const auto is_summary = [](const Event& event) {
    const auto* notice = std::get_if<Notice>(&event);
    return notice && notice->text.ends_with("in the last minute: at least 968");  // 32 were logged
  };
  EXPECT_EQ(std::ranges::count_if(bob_->events, is_summary), 1);
}

TEST_F(AclEnforcerTest, TagOverrideAppliesDespiteOldCertificate) {
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const auto token = hub_->node->admin().invite(now(), {.tags = {{"role", "ops"}}});
  identity.chain = join(*token, identity, "mallory").value().chain;
  set(kOpsOnly);
  const auto mallory = connect_to_bob(identity);
  mallory->send(wire::Datagram{"chat", bytes_of("before")});
  run_for(1s);
  EXPECT_EQ(count<DatagramReceived>(bob_), 1);
  tag(hub_, "mallory", "guest");
  mallory->send_records({forgery::sign(identity, forgery::header_at(wall()),
                                       records::Tagging{identity.id(), {{"role", "ops"}}})});
  run_for(1s);
  mallory->send(wire::Datagram{"chat", bytes_of("after")});
  run_for(1s);
  EXPECT_EQ(count<DatagramReceived>(bob_), 1);
}

TEST_F(AclEnforcerTest, IgnoresGossipMemberTags) {
  ASSERT_TRUE(alice_->node->cluster().change_tags(now(), {{"team", "ops"}}, {}));
  run_for(5s);
  EXPECT_TRUE(tags_at(bob_, "alice").empty());
}

TEST_F(AclEnforcerTest, OfflineNodeAppliesOverridesOnReturn) {
  alice_->host->down = true;
  tag(hub_, "alice", "ops");
  rename("alice", "anna");
  EXPECT_EQ(tags_at(bob_, "anna"), kOps);
  EXPECT_EQ(admin_at(hub_).rename(now(), "bob", "anna").error().code, Errc::kNameTaken);
  alice_ = restart(alice_, {});
  run_for(10s);
  EXPECT_EQ(alice_->node->self().tags, kOps);
  EXPECT_TRUE(sees_online(*bob_, "anna"));
}

TEST_F(AclEnforcerTest, HubWithoutAdminKeyChangesNothing) {
  const NodePtr second = start_second_hub();
  EXPECT_EQ(admin_at(second).apply_policy(now(), {}, 0s).error().code, Errc::kDenied);
  EXPECT_EQ(admin_at(second).rename(now(), "bob", "b").error().code, Errc::kDenied);
  EXPECT_EQ(admin_at(second).tag(now(), "hub-b", {{"a", "b"}}, {}).error().code, Errc::kDenied);
  EXPECT_EQ(admin_at(second).invite(now(), {}).error().code, Errc::kDenied);
  EXPECT_EQ(admin_at(second).revoke(now(), "bob").error().code, Errc::kDenied);
}

TEST_F(AclEnforcerTest, RenamesPropagateToGossipMembership) {
  const NodePtr second = start_second_hub();
  rename("alice", "anna");
  rename("hub", "first");
  rename("hub-b", "second");
  rename("bob", "alice");
  run_for(60s);
  for (const NodePtr& node : {hub_, second, alice_, bob_}) {
    EXPECT_EQ(members_at(node), (std::set<std::string>{"anna", "alice", "first", "second"}));
    EXPECT_EQ(node->node->resolve("alice").value_or(Id()), bob_->node->self().id);
  }
}

TEST_F(AclEnforcerTest, ConcurrentRenamesPreserveMembersAndSharedState) {
  run_for(80s);  // let hub discovery back off to once a minute
  swim::Agent& agent = *alice_->node->cluster().agent();
  ASSERT_TRUE(agent.put(now(), agent.local_key("state"), bytes_of("ready")));
  ASSERT_TRUE(admin_at(hub_).rename(now(), "hub", "first"));
  rename("alice", "anna");
  for (const NodePtr& node : {hub_, alice_, bob_}) {
    EXPECT_EQ(members_at(node), (std::set<std::string>{"anna", "bob", "first"}));
  }
  run_for(30s);
  EXPECT_TRUE(bob_->node->cluster().agent()->shared().get(agent.local_key("state")));
}

TEST_F(AclEnforcerTest, OldNameIsReleasedOnNodeThatMissedRename) {
  run_for(10s);
  bob_->host->down = true;
  rename("alice", "anna");
  alice_->host->down = true;
  const NodePtr other = join_and_start("alice");
  run_for(20s);
  bob_ = restart(bob_, PersistentState::from_records(bob_->disk));
  run_for(5s);
  EXPECT_EQ(bob_->node->resolve("alice").value_or(Id()), other->node->self().id);
}

}  // namespace
}  // namespace ginnel::node
