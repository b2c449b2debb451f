// Whole nodes in a network that is larger than their Config::watch_limit.
#include <ginnel/remedy.h>

#include "base/testing/sweep.h"
#include "dataplane/testing/packets.h"
#include "node/admin/administration.h"
#include "node/hub/registrar.h"
#include "node/members/gossip/cluster.h"
#include "node/messaging/message_sender.h"
#include "node/messaging/streams.h"
#include "node/reporting/status_view.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/routing/lookups.h"
#include "node/testing/network.h"
#include "proto/acl/testing/rules.h"

namespace ginnel::node {
namespace {

class OnDemand : public NodeTest {
 protected:
  using Host = std::shared_ptr<TestNode>;

  OnDemand() {
    gossip_ = swim::Config::lan();
    watch_limit_ = 3;
  }
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  void add_bystanders(std::size_t count) {
    while (count-- > 0)
      bystanders_.push_back(join_and_start("n" + std::to_string(bystanders_.size())));
    run_for(2s);
  }
  // Starts a node that joins a network which is already too large.
  Host add(const std::string& name) {
    if (bystanders_.empty()) add_bystanders(3);
    const Host host = join_and_start(name);
    host->node->receiver().subscribe(name);
    run_for(2s);
    return host;
  }
  void restart(Host& host) {
    host->node->leave(wire_.now());
    run_for(1ms);
    wire_.remove(host->host->endpoint.address);
    const auto disk = host->disk;
    host = start(host->config, host->identity.clone(), host->host->endpoint, ++epoch_,
                 PersistentState::from_records(disk));
    host->disk = disk;
  }
  static bool knows(const Host& host, const Host& other) {
    return host->node->directory().find(other->identity.id()) != nullptr;
  }
  // Whether a message from `from` to `peer` arrives at `to`, on the channel with that node's name.
  bool delivers(const Host& from, const std::string& peer, const Host& to, Nanoseconds limit = 2s) {
    to->messages.clear();
    const std::string channel = to->node->self().name;
    if (is_any_target(peer)) {
      from->node->messages().send_acked(wire_.now(), ++epoch_, peer, channel, bytes_of("x"), limit);
    } else {
      EXPECT_TRUE(from->node->messages().send(wire_.now(), peer, channel, bytes_of("x")));
    }
    return wire_.run(limit, [&] { return !to->messages.empty(); });
  }
  // The bytes that `host` sends and receives during `act`.
  std::size_t traffic_of(Endpoint host, const std::function<void()>& act) {
    std::size_t out = 0;
    wire_.tap = [&](const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
      if (from == host || to == host) out += bytes.size();
    };
    act();
    wire_.tap = nullptr;
    return out;
  }
  template <class E>
  static std::size_t count_serf_events(const Host& host) {
    return static_cast<std::size_t>(std::ranges::count_if(host->events, [](const Event& event) {
      const auto* gossiped = std::get_if<GossipEvent>(&event);
      const auto* serf = gossiped ? std::get_if<swim::serf::SerfEvent>(&gossiped->event) : nullptr;
      return serf && std::holds_alternative<E>(*serf);
    }));
  }
  static std::optional<MemberState> state_of(const Host& host, const std::string& name) {
    const auto members = host->node->cluster().members();
    const auto found = std::ranges::find(members, name, &MemberInfo::name);
    return found == members.end() ? std::nullopt : std::optional(found->state);
  }

  std::vector<Host> bystanders_;
  std::uint64_t epoch_ = 1000;
};

TEST_F(OnDemand, FindsAPeerByNameIdAddressOrChannel) {
  const Host bob = add("bob");
  const PeerRecord& record = bob->node->self();
  int callers = 0;
  for (const std::string& peer : {record.name, record.id.text(), record.addresses[0].text(),
                                  record.addresses[1].text(), std::string(kAnyAlias)}) {
    const Host caller = add("caller" + std::to_string(++callers));
    ASSERT_FALSE(knows(caller, bob));
    EXPECT_TRUE(delivers(caller, peer, bob)) << peer;
    EXPECT_EQ(caller->node->directory().peers().size(), 2u) << "the hub and Bob";
    run_for(1s);
    EXPECT_TRUE(bob->node->directory().find(caller->identity.id())->is_online());
  }
}

TEST_F(OnDemand, FindsAConsumerByTag) {
  const Host untagged = add("untagged");
  untagged->node->receiver().subscribe("web");
  const InviteOptions options{.tags = {{"role", "web"}}};
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const std::string token = hub_->node->admin().invite(wire_.now(), options).value();
  identity.chain = join(token, identity, "web").value().chain;
  const Host web = start(untagged->config, std::move(identity), next_endpoint(), 5);
  web->node->receiver().subscribe("web");
  const Host caller = add("caller");
  ASSERT_FALSE(knows(caller, web));
  for (int i = 0; i < 4; ++i) EXPECT_TRUE(delivers(caller, "@any:role=web", web));
  EXPECT_FALSE(delivers(caller, "@any:role=db", web));
  EXPECT_TRUE(untagged->messages.empty());
}

TEST_F(OnDemand, FirstContactCostsOneMoreRoundTrip) {
  const Host bob = add("bob"), alice = add("alice"), carol = add("carol");
  const auto time_from = [&](const Host& from) {
    const Instant begin = wire_.now();
    EXPECT_TRUE(delivers(from, "bob", bob));
    return wire_.now() - begin;
  };
  (void)carol->node->resolve("bob");
  run_for(1s);
  EXPECT_LE(time_from(alice), time_from(carol) + 2 * kOneWayDelay);
}

TEST_F(OnDemand, MessageWaitsForAPeerThatStartsLater) {
  const Host alice = add("alice");
  ASSERT_TRUE(alice->node->messages().send(wire_.now(), "bob", "bob", bytes_of("x")));
  run_for(1s);
  EXPECT_FALSE(alice->node->lookups().start(wire_.now(), {{"bob"}}));
  EXPECT_EQ(add("bob")->messages.size(), 1u);
}

TEST_F(OnDemand, RestartCostsTheSameAtTwoSizes) {
  Host alice = add("alice");
  const Host bob = add("bob");
  ASSERT_TRUE(delivers(alice, "bob", bob));
  std::vector<std::pair<std::size_t, std::uint64_t>> costs;
  for (const std::size_t more : {17u, 30u}) {
    add_bystanders(more);
    run_for(10s);
    const std::uint64_t before = hub_->node->registrar()->directory().notifications();
    const Host bystander = bystanders_.back();
    bystander->events.clear();
    const std::size_t bytes = traffic_of(alice->host->endpoint, [&] {
      restart(alice);
      run_for(3s);
    });
    costs.emplace_back(bytes, hub_->node->registrar()->directory().notifications() - before);
    EXPECT_EQ(bystander->events.size(), 0u);
  }
  EXPECT_LE(costs[1].first, costs[0].first * 11 / 10);
  EXPECT_LE(costs[1].second, costs[0].second);
}

TEST_F(OnDemand, GrowthKeepsWhatIsKnownAndCurrent) {
  Host alice = join_and_start("alice"), bob = join_and_start("bob");
  run_for(2s);
  ASSERT_FALSE(alice->node->directory_client().is_partial());
  add_bystanders(3);
  EXPECT_TRUE(alice->node->directory_client().is_partial());
  EXPECT_FALSE(knows(alice, bystanders_.back()));
  bob->host->down = true;
  run_for(20min);
  EXPECT_FALSE(sees_online(*alice, "bob"));
  restart(alice);
  restart(bob);
  run_for(3s);
  EXPECT_TRUE(knows(alice, bob));
}

TEST_F(OnDemand, GrowthDuringAnOutageKeepsWhatIsKnown) {
  const Host alice = join_and_start("alice"), bob = join_and_start("bob");
  run_for(2s);
  const Address cut_off = alice->host->endpoint.address;
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return from.address == cut_off || to.address == cut_off;
  };
  run_for(10s);
  add_bystanders(3);
  wire_.drop = nullptr;
  run_for(5min);
  EXPECT_TRUE(alice->node->directory_client().is_partial());
  EXPECT_TRUE(knows(alice, bob));
}

TEST_F(OnDemand, NodeWithManyChannelsWatchesEverythingAndEvictsNobody) {
  const Host bob = add("bob"), alice = add("alice");
  for (int minutes = 0; minutes < 25; minutes += 5) {
    for (int i = 0; i < 200; ++i) {
      alice->node->directory_client().coverage(
          wire_.now(), {.channel = std::to_string(i) + std::string(40, 'x')});
    }
    run_for(5min);
  }
  EXPECT_TRUE(alice->node->directory_client().is_complete());
  EXPECT_TRUE(delivers(alice, std::string(kAnyAlias), bob));
}

// Alice may reach only Bob, and has never seen Carol.
class DeniedChannel : public OnDemand {
 protected:
  void SetUp() override {
    OnDemand::SetUp();
    bob_ = add("bob");
    carol_ = add("carol");
    alice_ = add("alice");
    ASSERT_TRUE(hub_->node->admin().apply_policy(
        wire_.now(), {.rules = {acl::testing::rule("alice", "bob", "*")}}, 0s));
    carol_->node->receiver().subscribe("jobs");
    carol_->node->receiver().subscribe("jobs", KcpStreamKind::kRequests);
    carol_->node->streams().subscribe("jobs");
    run_for(2s);
    ASSERT_FALSE(knows(alice_, carol_));
  }
  // Returns the errors of a published message, and of each kind of call to `target`.
  std::vector<Error> errors_of(const std::string& target, const std::string& channel) {
    alice_->events.clear();
    alice_->acks.clear();
    const auto batch = std::make_shared<ByteVector>();
    wire::append_message(*batch, bytes_of("x"));
    auto& messages = alice_->node->messages();
    if (target == "@any")
      messages.submit(wire_.now(), {Outgoing::Kind::kPublished, 0, "", channel, batch});
    messages.send_acked(wire_.now(), ++epoch_, target, channel, bytes_of("x"), 1min);
    messages.request(wire_.now(), ++epoch_, target, channel, bytes_of("x"), 1min);
    alice_->node->streams().open(wire_.now(), ++epoch_, target, channel, 1min);
    run_for(30s);
    std::vector<Error> out;
    for (const AckCompleted& ack : alice_->acks) out.push_back(ack.error.value());
    for (const Event& event : alice_->events) {
      if (const auto* lost = std::get_if<Undelivered>(&event)) out.push_back(lost->error);
      if (const auto* call = std::get_if<RequestCompleted>(&event))
        out.push_back(call->reply.error());
      if (const auto* open = std::get_if<StreamOpened>(&event)) out.push_back(open->stream.error());
    }
    EXPECT_EQ(out.size(), target == "@any" ? 4u : 3u);
    return out;
  }

  Host alice_, bob_, carol_;
};

TEST_F(DeniedChannel, EveryKindOfCallReportsTheDenialWithoutNamingTheSubscriber) {
  for (const Error& error : errors_of("@any", "jobs")) {
    EXPECT_EQ(error.code, Errc::kDenied) << error.text;
    EXPECT_EQ(error.remedy, Remedy::kAllowService);
    EXPECT_EQ(error.remedy_arguments, std::vector<std::string>{"channel/jobs"});
    EXPECT_EQ(error.text.find("carol"), std::string::npos) << error.text;
  }
}

TEST_F(DeniedChannel, MissingSubscriberIsNotADenial) {
  for (const Error& error : errors_of("@any", "other")) EXPECT_NE(error.code, Errc::kDenied);
  for (const Error& error : errors_of("@any:role=web", "jobs"))
    EXPECT_NE(error.code, Errc::kDenied);
}

TEST_F(DeniedChannel, CallStillWaitsForAnAllowedSubscriber) {
  alice_->node->messages().send_acked(wire_.now(), ++epoch_, "@any", "jobs", bytes_of("x"), 1min);
  run_for(1s);
  bob_->node->receiver().subscribe("jobs");
  EXPECT_TRUE(wire_.run(5s, [&] { return !bob_->messages.empty(); }));
  EXPECT_TRUE(carol_->messages.empty());
}

TEST_F(OnDemand, MistakenSelectorFailsAtOnce) {
  const Host alice = add("alice");
  for (const char* target : {"role=web", "@all"}) {
    const auto sent = alice->node->messages().send(wire_.now(), target, "jobs", bytes_of("x"));
    ASSERT_FALSE(sent) << target;
    EXPECT_EQ(sent.error().code, Errc::kUnknownPeer);
  }
}

TEST_F(OnDemand, WatchesWhatThePolicyLetsItReach) {
  const Host bob = add("bob"), carol = add("carol"), alice = add("alice");
  ASSERT_TRUE(hub_->node->admin().apply_policy(
      wire_.now(), {.rules = {acl::testing::rule("alice", "bob", "*")}}, 0s));
  run_for(2s);
  EXPECT_TRUE(knows(alice, bob));
  EXPECT_FALSE(knows(alice, carol));
  EXPECT_FALSE(knows(carol, bob));
}

TEST_F(OnDemand, WatchesOnlyTheRoutersThatARuleSelects) {
  const Host router = add("router"), alice = add("alice");
  const Prefix subnet = *Prefix::parse("10.1.0.0/24");
  ASSERT_TRUE(hub_->node->admin().tag(wire_.now(), "router", {{"site", "a"}}, {}));
  router->node->routes().set_policy(wire_.now(), {.advertised = {subnet}});
  RouteSelector& routes = alice->node->routes();
  const Id id = router->identity.id();
  for (const std::string& via : std::vector<std::string>{"router", "site=a", id.text()}) {
    routes.set_policy(wire_.now(), {.accept = {{subnet, "another"}}});
    run_for(61s);
    EXPECT_EQ(routes.unknown_routers(subnet), std::vector{id});
    EXPECT_TRUE(routes.entries().empty());
    EXPECT_TRUE(routes.pending_subnets().empty());
    routes.set_policy(wire_.now(), {.accept = {{subnet, via}}});
    EXPECT_TRUE(routes.pending_subnets().contains(subnet));
    run_for(61s);
    EXPECT_TRUE(routes.has_route(subnet.address)) << via;
  }
}

TEST_F(OnDemand, WatchesTheGatewaysOfWireGuardClients) {
  const Host gateway = add("gateway"), alice = add("alice");
  const auto key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
  ASSERT_TRUE(
      hub_->node->admin().add_wg_client(wire_.now(), {"phone", key, gateway->identity.id()}));
  run_for(2min);
  EXPECT_TRUE(knows(alice, gateway));
}

TEST_F(OnDemand, NoClaimOfAMemberSendsItsEntryToIdleNodes) {
  const Host alice = add("alice");
  auto [config, identity] = enroll("mallory");
  config.peer_relay = true;
  const Host mallory = start(std::move(config), std::move(identity), next_endpoint(), 5);
  mallory->node->routes().set_policy(wire_.now(), {.advertised = {kAllIpv4}});
  run_for(3s);
  const directory::Server& server = hub_->node->registrar()->directory();
  const std::uint64_t changes = server.changes(), notifications = server.notifications();
  for (int i = 0; i < 5; ++i) {
    mallory->node->receiver().subscribe("c" + std::to_string(i));
    run_for(1s);
  }
  ASSERT_GT(server.changes(), changes);
  EXPECT_EQ(server.notifications() - notifications, server.changes() - changes) << "only the hub";
  EXPECT_FALSE(knows(alice, mallory));
}

TEST_F(OnDemand, FindsPeerRelaysOnceItHasTraffic) {
  const Host bob = add("bob"), alice = add("alice");
  auto [config, identity] = enroll("relay");
  config.peer_relay = true;
  const Host relay = start(std::move(config), std::move(identity), next_endpoint(), 5);
  run_for(3s);
  ASSERT_FALSE(knows(alice, relay));
  for (int i = 0; i < 40; ++i) {
    ASSERT_TRUE(delivers(alice, "bob", bob));
    run_for(250ms);
  }
  const auto& bindings = alice->node->sessions().find(bob->identity.id())->relay.bindings;
  ASSERT_EQ(bindings.size(), 1u);
  EXPECT_NE(bindings[0].peer_index.value(), 0u) << "both ends have a slot";
}

TEST_F(OnDemand, EphemeralNodeIsWatchedOnlyForItsMetadata) {
  const Host alice = add("alice");
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  const std::string token = hub_->node->admin().invite(wire_.now(), {.is_ephemeral = true}).value();
  identity.chain = join(token, identity, "job").value().chain;
  const Host job = start(alice->config, std::move(identity), next_endpoint(), 5);
  job->node->routes().set_policy(wire_.now(), {.advertised = {kAllIpv4}});
  run_for(3s);
  EXPECT_FALSE(knows(alice, job));
  swim::Agent& agent = *job->node->cluster().agent();
  const swim::metadata::Key key = agent.local_key("load");
  const auto has_key = [&] {
    return alice->node->cluster().agent()->shared().get(key).has_value();
  };
  ASSERT_TRUE(agent.put(wire_.now(), key, bytes_of("1")));
  EXPECT_TRUE(wire_.run(30s, has_key));
  EXPECT_FALSE(wire_.run(4min, std::not_fn(has_key)));
  job->host->down = true;
  EXPECT_TRUE(wire_.run(4min, std::not_fn(has_key)));
}

TEST_F(OnDemand, ListsAllMembersOnRequestAndForgetsThemAfterward) {
  const Host bob = add("bob"), carol = add("carol"), alice = add("alice");
  ASSERT_TRUE(delivers(alice, "carol", carol));
  ASSERT_EQ(alice->node->cluster().members().size(), 3u);
  auto watch = alice->node->directory_client().watch_all(wire_.now());
  ASSERT_TRUE(wire_.run(1s, [&] { return alice->node->directory_client().is_complete(); }));
  EXPECT_EQ(alice->node->cluster().members().size(), 7u);
  run_for(20min);
  bob->host->down = true;
  EXPECT_TRUE(wire_.run(60s, [&] { return state_of(alice, "bob") == MemberState::kFailed; }));
  watch.reset();
  run_for(2min);
  EXPECT_EQ(alice->node->cluster().members().size(), 3u);
  EXPECT_EQ(alice->node->directory().peers().size(), 2u);
  carol->host->down = true;
  EXPECT_TRUE(wire_.run(60s, [&] { return state_of(alice, "carol") == MemberState::kFailed; }));
}

TEST_F(OnDemand, EagerNodeGetsEveryNode) {
  add_bystanders(4);
  auto [config, identity] = enroll("eager");
  config.connect_eagerly = true;
  const Host eager = start(std::move(config), std::move(identity), next_endpoint(), 5);
  add_bystanders(1);
  EXPECT_EQ(eager->node->sessions().live_count(), 6u);
}

TEST_F(OnDemand, EventsAndQueriesOfAnUnknownAuthorPassTheRules) {
  const Host bob = add("bob"), carol = add("carol"), alice = add("alice");
  const std::string author = alice->identity.id().text();
  bob->node->access().set_local_rules({acl::testing::rule(author, "*", "event/*")});
  swim::Agent& agent = *alice->node->cluster().agent();
  ASSERT_TRUE(agent.event(wire_.now(), "deploy", {}, false));
  run_for(2s);
  EXPECT_EQ(count_serf_events<swim::serf::EventReceived>(bob), 1u);
  EXPECT_EQ(count_serf_events<swim::serf::EventReceived>(carol), 1u);
  alice->node->directory_client().watch_all(wire_.now());
  run_for(1s);
  ASSERT_FALSE(knows(carol, alice));
  ASSERT_TRUE(agent.query(wire_.now(), "uptime", {}, {.timeout = 3s}));
  run_for(3s);
  EXPECT_EQ(count_serf_events<swim::serf::QueryAck>(alice), 6u) << "from all but Bob";
}

TEST_F(OnDemand, MetadataOfAnUnknownWriterArrives) {
  const Host bob = add("bob"), alice = add("alice");
  swim::Agent& agent = *alice->node->cluster().agent();
  const swim::metadata::Key shared{swim::metadata::Keyspace::kShared, "", "key"};
  for (const auto& key : {shared, agent.local_key("load")}) {
    ASSERT_TRUE(agent.put(wire_.now(), key, bytes_of("1")));
    EXPECT_TRUE(
        wire_.run(2s, [&] { return bob->node->cluster().agent()->shared().get(key).has_value(); }));
  }
}

TEST_F(OnDemand, ScanIsBoundedAndStarvesNoLookup) {
  const Host bob = add("bob"), alice = add("alice");
  const std::size_t bytes = traffic_of(alice->host->endpoint, [&] {
    for (int i = 0; i < 50'000; ++i) {
      (void)alice->node->resolve("absent" + std::to_string(i));
      if (i % 100 == 0) run_for(20ms);
    }
  });
  EXPECT_LT(bytes, 500'000u);
  EXPECT_TRUE(alice->node->directory_client().is_partial());
  EXPECT_TRUE(delivers(alice, "bob", bob, 5s));
}

TEST_F(OnDemand, WaitEndsWithTheAnswerOrItsDeadline) {
  const Host bob = add("bob"), alice = add("alice");
  const auto duration_of = [&](const Lookup& lookup) {
    const Instant begin = wire_.now();
    alice->events.clear();
    if (!alice->node->lookups().start(begin, lookup)) return Nanoseconds(0);
    EXPECT_TRUE(wire_.run(1min, [&] {
      return std::ranges::any_of(alice->events, [](const Event& event) {
        return std::holds_alternative<LookupFinished>(event);
      });
    }));
    return wire_.now() - begin;
  };
  EXPECT_EQ(duration_of({{"bob", "nobody"}}), 2 * kOneWayDelay);
  EXPECT_TRUE(knows(alice, bob));
  EXPECT_EQ(duration_of({{"bob", "nobody", "alice", "", "role=db", "192.168.1.1"}}), 0ns);
  hub_->host->down = true;
  EXPECT_EQ(duration_of({{"n0"}}), Lookup::kTimeout);
  EXPECT_LE(duration_of({.wants_all = true}), Lookup::kTimeoutForAll);
  run_for(1min);
  EXPECT_EQ(duration_of({{"n1"}, true}), 0ns) << "no hub is online";
}

TEST_F(OnDemand, BoundedNumberOfPacketsWaitForALookup) {
  const Host bob = add("bob"), alice = add("alice");
  const auto count_packets = [&](const Host& host) {
    run_for(1s);
    return std::ranges::count_if(std::exchange(host->events, {}), [](const Event& event) {
      return std::holds_alternative<TunPacket>(event);
    });
  };
  const auto send = [&](const Address& to) {
    alice->node->handle_unrouted_packet(
        wire_.now(), dataplane::testing::make_packet(
                         {.source = *alice->node->self().ipv4(), .destination = to}));
  };
  const auto drops = [&](DropReason reason) {
    return alice->node->status().drops()[static_cast<std::size_t>(reason)];
  };
  send(*bob->node->self().ipv4());
  EXPECT_EQ(count_packets(bob), 1);
  for (std::size_t i = 0; i <= Lookups::kPacketsMax; ++i)
    send(Address::v4(10, 66, 255, static_cast<std::uint8_t>(i % 8)));
  EXPECT_GT(count_packets(alice), 0) << "ICMP errors";
  EXPECT_EQ(drops(DropReason::kNoRoute), Lookups::kPacketsMax);
  EXPECT_EQ(drops(DropReason::kSessionQueue), 1u);
}

TEST_F(OnDemand, NoClientOrDestinationTakesAllWaitingPackets) {
  const Host bob = add("bob"), alice = add("alice");
  const auto packet_to = [&](const Address& to) {
    return dataplane::testing::make_packet(
        {.source = *alice->node->self().ipv4(), .destination = to});
  };
  for (std::size_t i = 0; i < Lookups::kPacketsMax; ++i) {
    const Address scanned = Address::v4(10, 66, 254, static_cast<std::uint8_t>(i));
    ASSERT_TRUE(alice->node->lookups().hold(wire_.now(), scanned, packet_to(scanned),
                                            wireguard::PeerHandle(999)));
    alice->node->handle_unrouted_packet(wire_.now(), packet_to(Address::v4(10, 66, 255, 254)));
  }
  alice->node->handle_unrouted_packet(wire_.now(), packet_to(*bob->node->self().ipv4()));
  EXPECT_TRUE(wire_.run(5s, [&] {
    return std::ranges::any_of(
        bob->events, [](const Event& event) { return std::holds_alternative<TunPacket>(event); });
  }));
}

class WithoutHubs : public OnDemand, public ::testing::WithParamInterface<std::uint32_t> {
 protected:
  WithoutHubs() { watch_limit_ = GetParam(); }
};

TEST_P(WithoutHubs, NamesAndSubscribersSurviveARestart) {
  const Host bob = add("bob");
  Host alice = add("alice");
  ASSERT_TRUE(delivers(alice, std::string(kAnyAlias), bob));
  run_for(30s);
  hub_->host->down = true;
  restart(alice);
  alice->node->receiver().subscribe("alice");
  const auto subscribers = [&](const char* channel) {
    return alice->node->subscriptions().known_listeners(wire_.now(), {.channel = channel});
  };
  EXPECT_FALSE(subscribers("bob")) << "a hub may still respond";
  run_for(5s);
  EXPECT_EQ(subscribers("bob").value_or(std::vector<Id>()), std::vector{bob->identity.id()});
  EXPECT_TRUE(delivers(alice, std::string(kAnyAlias), bob, 5s));
  EXPECT_TRUE(delivers(alice, "bob", bob));
  EXPECT_EQ(subscribers("alice").has_value(), GetParam() > 3) << "that channel was never watched";
}
INSTANTIATE_TEST_SUITE_P(Limits, WithoutHubs, ::testing::Values(0, 3, 256));

// Once the faults have ended, a node that reports its coverage as current knows exactly the
// subscribers, and agrees with the hubs on who is online.
class RandomFaults : public OnDemand, public ::testing::WithParamInterface<int> {};
TEST_P(RandomFaults, EveryViewBecomesExact) {
  const auto seed = static_cast<std::uint64_t>(GetParam());
  Rng rng = Rng::from_seed(seed);
  watch_limit_ = std::array{0u, 5u, 6u, 256u}[seed % 4];
  auto [config, identity] = enroll("hub-b", Role::kHub);
  const Endpoint at{Address::v4(203, 0, 113, 20), 7700};
  config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
  Host second = start(std::move(config), std::move(identity), at, 5);
  add_bystanders(5);
  std::vector<Host>& peers = bystanders_;
  const KcpStreamKey channels[] = {{.channel = "a"}, {.channel = "b"}};
  std::map<Id, std::size_t> subscriptions;
  std::set<std::pair<Address, Address>> cuts;
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return cuts.contains({from.address, to.address}) || cuts.contains({to.address, from.address});
  };
  for (int step = 0; step < 30; ++step) {
    Host& peer = peers[rng.index(peers.size())];
    Host& hub = rng.chance(0.5) ? hub_ : second;
    const Id id = peer->identity.id();
    const std::size_t channel = rng.index(2);
    DirectoryClient& client = peer->node->directory_client();
    switch (rng.below(9)) {
      case 0:
        restart(peer);
        subscriptions.erase(id);
        break;
      case 1: restart(hub); break;
      case 2: cuts.emplace(peer->host->endpoint.address, hub->host->endpoint.address); break;
      case 3: cuts.clear(); break;
      case 4: client.advertise(wire_.now(), {channels[subscriptions[id] = channel]}); break;
      case 5: client.coverage(wire_.now(), channels[channel]); break;
      case 6: client.watch_all(wire_.now()); break;
      case 7: (void)peer->node->resolve("n" + std::to_string(rng.index(peers.size()))); break;
      case 8: hub->node->registrar()->unregister(wire_.now(), id);  // as when it needs a new lease
    }
    run_for(std::array<Nanoseconds, 5>{10ms, 100ms, 3s, 20s, 200s}[rng.index(5)]);
  }
  wire_.drop = nullptr;
  run_for(3min);
  for (const Host& peer : peers) {
    DirectoryClient& client = peer->node->directory_client();
    for (std::size_t channel = 0; channel < 2; ++channel) {
      ASSERT_TRUE(wire_.run(15s, [&] {
        return client.coverage(wire_.now(), channels[channel]) ==
               ChannelDirectory::Coverage::kCurrent;
      }));
      std::set<Id> expected, listed;
      for (const auto& [id, subscribed] : subscriptions) {
        if (subscribed == channel && id != peer->identity.id()) expected.insert(id);
      }
      for (const auto& listener : client.listeners(channels[channel])) listed.insert(listener.id);
      EXPECT_EQ(listed, expected) << peer->node->self().name;
    }
    run_for(1s);  // one hub's answer makes a channel current
    for (const auto& [id, known] : peer->node->directory().peers())
      EXPECT_EQ(known.hubs.size(), id.is_hub() ? 1u : 2u) << known.record.name;
    for (const MemberInfo& member : peer->node->cluster().members())
      EXPECT_EQ(member.state, MemberState::kAlive) << member.name;
  }
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomFaults, ::testing::Range(0, sweep_size(4, 24)));

TEST_F(OnDemand, HubServesANodeAgainThatHadGivenUpOnIt) {
  gossip_.reset();
  watch_limit_ = 256;
  add_bystanders(2);
  auto [config, identity] = enroll("hub-b", Role::kHub);
  const Endpoint at{Address::v4(203, 0, 113, 20), 7700};
  config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
  const Host second = start(std::move(config), std::move(identity), at, 5);
  const auto is_listed_twice = [&] {
    return bystanders_[0]->node->directory().find(bystanders_[1]->identity.id())->hubs.size() == 2;
  };
  ASSERT_TRUE(wire_.run(30s, is_listed_twice));
  wire_.drop = [&](const Endpoint& from, const Endpoint& to) {
    return from.address == at.address || to.address == at.address;
  };
  run_for(LearnedHubs::kSilenceMax + 5min);
  wire_.drop = nullptr;
  EXPECT_TRUE(wire_.run(5min, is_listed_twice));
}

TEST_F(OnDemand, RestoredHubKeepsRefusingOlderTokens) {
  const Host alice = add("alice");
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  StoredRecords backup = hub_->disk;
  LocalIdentity first = make_identity(Role::kPeer, identity_.network, rng_);
  ASSERT_TRUE(join(token, first, "first"));
  wire_.remove(kHubEndpoint.address);
  mark_restored(backup, wall());
  hub_ = start_hub(identity_, 2, PersistentState::from_records(backup));
  run_for(30s);
  LocalIdentity second = make_identity(Role::kPeer, identity_.network, rng_);
  EXPECT_FALSE(join(token, second, "second"));
  EXPECT_TRUE(add("third"));
}

}  // namespace
}  // namespace ginnel::node
