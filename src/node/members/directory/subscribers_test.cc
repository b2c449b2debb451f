// Subscriber discovery between complete nodes, in virtual time.
#include "node/admin/administration.h"
#include "node/members/directory/directory_client.h"
#include "node/messaging/message_sender.h"
#include "node/testing/network.h"
#include "proto/directory/server.h"

namespace ginnel::node {
namespace {

using Coverage = ChannelDirectory::Coverage;
using Host = std::shared_ptr<TestNode>;
using Names = std::vector<std::string>;

ByteVector set_of(const Names& names) {
  std::vector<wire::ChannelName> channels;
  for (const std::string& name : names) channels.push_back({KcpStreamKind::kMessages, name});
  return wire::make_channel_set(channels);
}

bool matches(ConstBytes set, std::string_view name, KcpStreamKind kind = KcpStreamKind::kMessages) {
  return wire::ChannelMatcher({kind, name}).matches(set);
}

Names numbered(std::size_t count) {
  Names out;
  for (std::size_t i = 0; i < count; ++i) out.push_back("sensor." + std::to_string(i));
  return out;
}

TEST(ChannelSet, MatchesNamesAndPrefixesOfTheSameKind) {
  const ByteVector set = set_of({"news", "tele.*", std::string(63, 'x') + "*"});
  for (const std::string& name : Names{"news", "tele.", "tele.a.b", std::string(64, 'x')}) {
    EXPECT_TRUE(matches(set, name)) << name;
    EXPECT_FALSE(matches(set, name, KcpStreamKind::kRequests)) << name;
  }
  for (const char* name : {"new", "news2", "tele", "telex"}) EXPECT_FALSE(matches(set, name));
  EXPECT_TRUE(matches(set_of({"*"}), "anything"));
  EXPECT_FALSE(matches(set_of({}), "anything"));
}

TEST(ChannelSet, WidensInsteadOfOverflowing) {
  EXPECT_FALSE(matches(set_of(numbered(wire::kChannelHashesMax)), "sensor.x"));
  const Names names = numbered(wire::kChannelHashesMax + 1);
  const ByteVector set = set_of(names);
  EXPECT_LE(set.size(), wire::kChannelSetBytesMax);
  for (const std::string& name : names) ASSERT_TRUE(matches(set, name)) << name;
  EXPECT_FALSE(matches(set, "news"));
}

class Discovery : public NodeTest {
 protected:
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  void advertise(const Host& host, const Names& names) {
    std::vector<KcpStreamKey> keys;
    for (const std::string& name : names) keys.push_back({KcpStreamKind::kMessages, name});
    host->node->directory_client().advertise(wire_.now(), keys);
  }
  Host subscriber(const std::string& name) {
    const Host host = join_and_start(name);
    run_for(1s);
    advertise(host, {"news"});
    run_for(1s);
    return host;
  }
  Host add_hub() {
    auto [config, identity] = enroll("hub-b", Role::kHub);
    const Endpoint at{Address::v4(203, 0, 113, 20), 7700};
    config.hub = HubConfig{.public_endpoint = at, .probe_port = 7701};
    return start(std::move(config), std::move(identity), at, 5);
  }
  // Sorted names, with a question mark for a suspect.
  static Names listed(const Host& host, const std::string& channel = "news") {
    Names out;
    for (const auto& found :
         host->node->directory_client().listeners({KcpStreamKind::kMessages, channel}))
      out.push_back(host->node->directory().find(found.id)->record.name +
                    (found.is_suspect ? "?" : ""));
    std::ranges::sort(out);
    return out;
  }
  bool lists_within(Nanoseconds limit, const Host& host, const Names& names) {
    return wire_.run(limit, [&] { return listed(host) == names; });
  }
  Coverage coverage(const Host& host, const std::string& channel = "news") const {
    return host->node->directory_client().coverage(wire_.now(),
                                                   {KcpStreamKind::kMessages, channel});
  }
  // What a publisher would see at the first moment at which it may publish.
  Names first_current(const Host& host, Nanoseconds limit = 1s) {
    EXPECT_TRUE(wire_.run(limit, [&] { return coverage(host) == Coverage::kCurrent; }));
    return listed(host);
  }
  void kill(const Host& host) { wire_.remove(host->host->endpoint.address); }
  void leave(const Host& host) {
    host->node->leave(wire_.now());
    run_for(1ms);
    kill(host);
  }
  void restart(Host& host) {
    kill(host);
    const auto disk = host->disk;
    // Epochs decrease, as they may after a restore with a clock that went back.
    host = start(host->config, host->identity.clone(), host->host->endpoint, --epoch_,
                 PersistentState::from_records(disk));
    host->disk = disk;
    run_for(1ms);
  }
  // Drops the traffic between `a` and `b`, or all traffic of `a`.
  void cut(const Host& a, const Host& b = nullptr) {
    const Address first = a->host->endpoint.address;
    const auto second = b ? std::optional(b->host->endpoint.address) : std::nullopt;
    wire_.drop = [=](const Endpoint& from, const Endpoint& to) {
      return (from.address == first && second.value_or(to.address) == to.address) ||
             (to.address == first && second.value_or(from.address) == from.address);
    };
  }
  std::shared_ptr<Impostor> connect(const LocalIdentity& identity, const Host& target) {
    const auto out = start_impostor(identity, *target, next_endpoint());
    out->send_hello(identity.chain, 7);
    EXPECT_TRUE(wire_.run(3s, [&] { return out->has_streams(); }));
    return out;
  }
  void send(const Host& from, const std::string& to) {
    EXPECT_TRUE(from->node->messages().send(wire_.now(), to, "news", bytes_of("hello")));
  }

  std::uint64_t epoch_ = 1000;
};

class WaitForVisibility : public Discovery {
 protected:
  // Subscribes, and polls as the library does. Returns how long that took, or nullopt after 30 s.
  std::optional<Nanoseconds> subscribe_and_wait(const Host& host, const std::string& channel) {
    host->node->receiver().subscribe(channel);
    const Subscriptions& subscriptions = host->node->subscriptions();
    const Instant start = wire_.now();
    const std::uint64_t version = subscriptions.version();
    if (!wire_.run(30s, [&] { return subscriptions.is_visible(wire_.now(), version); })) return {};
    return wire_.now() - start;
  }
  // Whether a message that `from` publishes now would go to `to`.
  bool finds(const Host& from, const Host& to, const std::string& channel) {
    if (coverage(from, channel) == Coverage::kUnknown)
      wire_.run(30s, [&] { return coverage(from, channel) != Coverage::kUnknown; });
    const auto found = from->node->subscriptions().listeners({KcpStreamKind::kMessages, channel});
    return std::ranges::count(found, to->identity.id(), &ChannelDirectory::Listener::id) == 1;
  }
};

class VisibilityWithWatchLimit : public WaitForVisibility,
                                 public ::testing::WithParamInterface<std::uint32_t> {};

// The network grows beyond the smaller limit, and beyond the size at which certificates are hashed.
TEST_P(VisibilityWithWatchLimit, EveryNodeFindsASubscriptionAsSoonAsTheWaitEnds) {
  watch_limit_ = GetParam();
  std::vector<Host> hosts{hub_, add_hub()};
  run_for(5s);
  // Some nodes are much farther from the hubs than the subscriber is.
  wire_.extra_delay = [](const Endpoint& from, const Endpoint& to) {
    const auto is_far = [](const Endpoint& at) { return at.address.text().ends_with('3'); };
    return Nanoseconds(is_far(from) || is_far(to) ? 300ms : 0ms);
  };
  const auto pick = [&] { return hosts[rng_.below(hosts.size())]; };
  for (std::size_t round = 0; round < directory::kInlineEntriesMax + 4; ++round) {
    const std::string channel = "c" + std::to_string(round);
    for (const Host& host : hosts) {
      if (rng_.below(2) == 0) (void)coverage(host, channel);  // it has published there before
    }
    run_for(1s);
    wire_.drop = nullptr;
    hosts.push_back(join_and_start("n" + std::to_string(round)));
    wire_.drop = [&](const Endpoint&, const Endpoint&) { return rng_.below(20) == 0; };
    const Host subscriber = rng_.below(2) == 0 ? hosts.back() : pick();
    ASSERT_TRUE(subscribe_and_wait(subscriber, channel)) << round;
    // Those that would not wait for an answer go first, while no time has passed.
    std::vector<Host> publishers = hosts;
    std::stable_partition(publishers.begin(), publishers.end(), [&](const Host& host) {
      return coverage(host, channel) != Coverage::kUnknown;
    });
    for (const Host& host : publishers)
      EXPECT_TRUE(finds(host, subscriber, channel)) << round << " " << host->node->self().name;
  }
}

INSTANTIATE_TEST_SUITE_P(, VisibilityWithWatchLimit, ::testing::Values(4u, 256u));

TEST_F(WaitForVisibility, GivesUpOnACrashedWatcherButNotOnASlowOne) {
  const Host alice = join_and_start("alice"), bob = join_and_start("bob");
  run_for(5s);
  const Instant outage_end = wire_.now() + 1500ms;
  wire_.drop = [&](const Endpoint&, const Endpoint& to) {
    return to == alice->host->endpoint && wire_.now() < outage_end;
  };
  EXPECT_GE(subscribe_and_wait(bob, "first"), 1500ms);
  EXPECT_TRUE(finds(alice, bob, "first"));
  kill(alice);
  EXPECT_LE(subscribe_and_wait(bob, "second").value(), directory::kWatcherTimeout + 1s);
  EXPECT_LE(subscribe_and_wait(bob, "third").value(), 1s);
}

TEST_F(WaitForVisibility, AbandonedWaitDoesNotMakeTheNextOneSkipAHub) {
  const Host second = add_hub();
  const Host bob = join_and_start("bob");
  run_for(5s);
  // The new profile is still unsent, so no request can follow it.
  advertise(bob, {"first"});
  EXPECT_FALSE(
      bob->node->subscriptions().is_visible(wire_.now(), bob->node->subscriptions().version()));
  run_for(1min);
  wire_.extra_delay = [&](const Endpoint&, const Endpoint& to) {
    return Nanoseconds(to == second->host->endpoint ? 700ms : 0ms);
  };
  EXPECT_GE(subscribe_and_wait(bob, "second"), 700ms);
}

TEST_F(WaitForVisibility, NeedsOneHubAndOutlastsItsRestart) {
  const Host second = add_hub();
  const Host alice = join_and_start("alice"), bob = join_and_start("bob");
  run_for(5s);
  kill(second);
  ASSERT_TRUE(subscribe_and_wait(bob, "first"));
  EXPECT_TRUE(finds(alice, bob, "first"));
  restart(hub_);
  ASSERT_TRUE(subscribe_and_wait(bob, "second"));
  EXPECT_TRUE(finds(hub_, bob, "second"));
  kill(hub_);
  EXPECT_FALSE(subscribe_and_wait(bob, "third"));
}

TEST_F(WaitForVisibility, IsNotProlongedByLaterSubscriptions) {
  join_and_start("alice");
  const Host bob = join_and_start("bob");
  run_for(5s);
  const Subscriptions& subscriptions = bob->node->subscriptions();
  bob->node->receiver().subscribe("first");
  const std::uint64_t version = subscriptions.version();
  for (int step = 0; !subscriptions.is_visible(wire_.now(), version); ++step) {
    ASSERT_LT(step, 40);
    bob->node->receiver().subscribe("later" + std::to_string(step));
    (void)subscriptions.is_visible(wire_.now(), subscriptions.version());
    run_for(50ms);
  }
}

TEST_F(Discovery, NewcomerKnowsAllSubscribersWithinAFewRoundTrips) {
  EXPECT_EQ(coverage(hub_), Coverage::kCurrent);
  subscriber("bob");
  advertise(hub_, {"n*", "news", "*"});
  const Host alice = join_and_start("alice");
  EXPECT_EQ(coverage(alice), Coverage::kUnknown);
  EXPECT_EQ(first_current(alice, 6 * 2 * kOneWayDelay), (Names{"bob", "hub"}));
  EXPECT_EQ(listed(alice, "other"), Names{"hub"});
  EXPECT_EQ(listed(hub_), Names{"bob"});
  restart(hub_);
  EXPECT_TRUE(lists_within(2s, alice, {"bob"}));
}

TEST_F(Discovery, CoverageWaitsForLargeSetsOnALossyPath) {
  Names names = numbered(16'383);
  names.push_back("news");
  for (const char* name : {"bob", "carol"}) advertise(subscriber(name), names);
  run_for(3s);
  const Host alice = join_and_start("alice");
  wire_.drop = [&](const Endpoint&, const Endpoint&) { return rng_.u64() % 10 == 0; };
  EXPECT_EQ(first_current(alice, 30s), (Names{"bob", "carol"}));
  EXPECT_EQ(listed(alice, "sensor.16382").size(), 2u);
  EXPECT_EQ(listed(alice, "sensor.16383"), Names{});
}

TEST_F(Discovery, UnsubscribingLeavingAndRestartingTakeEffectPromptly) {
  add_hub();
  const Host alice = join_and_start("alice");
  Host bob = subscriber("bob"), carol = subscriber("carol"), dave = subscriber("dave");
  advertise(bob, {"other"});
  EXPECT_TRUE(lists_within(500ms, alice, {"carol", "dave"}));
  leave(carol);
  EXPECT_TRUE(lists_within(500ms, alice, {"dave"}));
  restart(dave);
  EXPECT_TRUE(lists_within(2s, alice, {}));
  restart(carol);
  advertise(carol, {"news"});
  EXPECT_TRUE(lists_within(2s, alice, {"carol"}));
  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "carol"));
  EXPECT_TRUE(lists_within(500ms, alice, {}));
}

TEST_F(Discovery, IgnoresWrongClocksOnEveryNode) {
  Host alice = join_and_start("alice"), bob = subscriber("bob");
  run_for(20min);  // so that the certificates are valid by the slow clock
  for (const Nanoseconds error : {Nanoseconds(10min), Nanoseconds(-10min)}) {
    for (Host* host : {&bob, &alice, &hub_}) {
      leave(*host);
      clock_error_ = error;
      restart(*host);
      const std::string channel = std::to_string(epoch_);
      advertise(bob, {channel});
      run_for(10s);
      EXPECT_EQ(coverage(alice), Coverage::kCurrent);
      EXPECT_EQ(listed(alice, channel), Names{"bob"});
      EXPECT_EQ(listed(alice, std::to_string(epoch_ + 1)), Names{});
    }
  }
}

TEST_F(Discovery, MarksASubscriberWhoseCertificateIsNotYetValid) {
  const Host alice = join_and_start("alice");
  run_for(20min);
  alice->node->set_wall(wire_.now(), wall() + -10min);
  subscriber("bob");
  EXPECT_EQ(coverage(alice), Coverage::kCurrent);
  const auto bob = [&] {
    return alice->node->directory_client().listeners({.channel = "news"}).at(0);
  };
  EXPECT_TRUE(bob().has_clock_conflict);
  ASSERT_TRUE(wire_.run(6min, [&] { return !bob().has_clock_conflict; }));
  EXPECT_TRUE(lists_within(20s, alice, {"bob"}));
}

TEST_F(Discovery, UnreachableSubscriberIsSuspectThenAbsentThenListedAgain) {
  const Host alice = join_and_start("alice"), bob = subscriber("bob");
  cut(bob);
  run_for(20s);
  EXPECT_EQ(listed(alice), Names{"bob?"});
  EXPECT_EQ(first_current(join_and_start("carol")), Names{"bob?"});
  run_for(20s);
  EXPECT_EQ(listed(alice), Names{});
  const Host dave = join_and_start("dave");
  EXPECT_EQ(first_current(dave), Names{});
  wire_.drop = nullptr;
  for (const Host& host : {hub_, alice, dave}) EXPECT_TRUE(lists_within(5s, host, {"bob"}));
}

TEST_F(Discovery, OfflineNodeCatchesUpBeforeItIsCurrentAgain) {
  const Host alice = join_and_start("alice"), bob = subscriber("bob");
  cut(alice);
  run_for(5min);
  leave(bob);
  subscriber("carol");
  EXPECT_EQ(coverage(alice), Coverage::kStale);
  EXPECT_EQ(listed(alice), Names{"bob?"});
  wire_.drop = nullptr;
  EXPECT_EQ(first_current(alice, 70s), Names{"carol"});
}

TEST_F(Discovery, SuspendedNodeCatchesUpBeforeItIsCurrentAgain) {
  const Host alice = join_and_start("alice");
  first_current(alice);
  alice->host->down = true;
  run_for(10min);
  subscriber("bob");
  alice->host->down = false;
  alice->node->handle_resume(wire_.now());
  EXPECT_EQ(first_current(alice, 5s), Names{"bob"});
}

TEST_F(Discovery, SubscribersStayListedThroughHoursWithoutHubs) {
  const Host alice = join_and_start("alice"), bob = subscriber("bob");
  const auto is_missing = [&] { return listed(alice).empty() || listed(hub_).empty(); };
  bob->node->receiver().subscribe("news");
  run_for(2min);  // fills the peer cache
  cut(hub_);
  EXPECT_FALSE(wire_.run(3h, is_missing));
  EXPECT_EQ(coverage(alice), Coverage::kStale);
  send(alice, "bob");
  EXPECT_TRUE(wire_.run(5s, [&] { return !bob->messages.empty(); }));
  cut(hub_, bob);
  first_current(alice, 70s);
  wire_.drop = nullptr;
  EXPECT_FALSE(wire_.run(2min, is_missing));
  EXPECT_EQ(listed(alice), Names{"bob"});
}

TEST_F(Discovery, SubscriberWithoutHubsStaysListedWhileItResponds) {
  const Host alice = join_and_start("alice"), bob = join_and_start("bob");
  bob->node->receiver().subscribe("news");
  for (int i = 0; i < 30; ++i) {
    run_for(5s);
    if (i == 3) cut(bob, hub_);
    ASSERT_EQ(listed(alice).size(), 1u) << i;
    send(alice, "bob");
  }
  leave(bob);
  EXPECT_TRUE(lists_within(500ms, alice, {}));
}

TEST_F(Discovery, RestartedHubListsItsSubscribersAsSuspectUntilTheyReturn) {
  Host alice = join_and_start("alice"), carol = join_and_start("carol");
  const Host bob = subscriber("bob"), dave = subscriber("dave");
  cut(bob);
  kill(hub_);
  advertise(dave, {});
  for (int i = 0; i < 2; ++i) {
    restart(hub_);
    run_for(10s);
  }
  restart(carol);
  EXPECT_EQ(first_current(carol), Names{"bob?"});
  // An idle node can take a minute to try again.
  for (int i = 0; i < 60; ++i) {
    run_for(1s);
    for (const Host& host : {hub_, alice, carol}) {
      ASSERT_EQ(coverage(host), Coverage::kCurrent) << i;
      ASSERT_EQ(listed(host), Names{"bob?"}) << i;
    }
  }
  wire_.drop = nullptr;
  EXPECT_TRUE(lists_within(70s, carol, {"bob"}));
}

TEST_F(Discovery, SubscriberThatMissesAPowerCutsEndDelaysNoPublisher) {
  Host alice = join_and_start("alice"), carol = subscriber("carol");
  kill(subscriber("bob"));
  for (Host* host : {&hub_, &alice, &carol}) restart(*host);
  advertise(carol, {"news", "other"});
  EXPECT_EQ(first_current(alice, kResyncDuration + 1s), (Names{"bob?", "carol"}));
  EXPECT_EQ(coverage(alice, "other"), Coverage::kCurrent);
  EXPECT_EQ(listed(alice, "other"), Names{"carol"});
  for (const Host& host : {hub_, alice})
    EXPECT_TRUE(lists_within(kReconnectGrace + 5s, host, {"carol"}));
  run_for(1s);
  restart(hub_);
  EXPECT_EQ(first_current(hub_, kResyncDuration + 1s), Names{"carol"});
}

TEST_F(Discovery, RestartedHubThatNoNodeReturnsToCanPublish) {
  kill(subscriber("bob"));
  restart(hub_);
  EXPECT_EQ(first_current(hub_, kResyncDuration + 1s), Names{"bob?"});
}

TEST_F(Discovery, RestartedHubGivesUpOnADeadSubscriber) {
  const Host alice = join_and_start("alice");
  kill(subscriber("bob"));
  restart(hub_);
  run_for(10s);
  for (const Host& host : {hub_, alice}) EXPECT_TRUE(lists_within(kReconnectGrace, host, {}));
}

TEST_F(Discovery, SurvivesTheLossOfOneOfTwoHubs) {
  const Host alice = join_and_start("alice"), bob = subscriber("bob"), second = add_hub();
  EXPECT_EQ(first_current(second).size(), 1u);
  run_for(11s);  // the hub's first response is partial if Alice registers there before Bob
  kill(hub_);
  EXPECT_FALSE(wire_.run(2min, [&] {
    return coverage(alice) != Coverage::kCurrent || listed(alice) != Names{"bob"};
  }));
  advertise(bob, {});
  EXPECT_TRUE(lists_within(500ms, alice, {}));
}

TEST_F(Discovery, HubThatLacksASubscriberDefersToTheOtherHub) {
  Host alice = join_and_start("alice");
  cut(subscriber("bob"));
  add_hub();
  run_for(8s);
  wire_.extra_delay = [&](const Endpoint& from, const Endpoint&) {
    return from == kHubEndpoint ? 200ms : 0ms;
  };
  restart(alice);
  EXPECT_EQ(first_current(alice, 5s), Names{"bob?"});
}

TEST_F(Discovery, NewHubThatReachesNoOtherIsNeverCurrent) {
  const Host second = add_hub();
  cut(second);
  EXPECT_FALSE(wire_.run(5min, [&] { return coverage(second) == Coverage::kCurrent; }));
}

TEST_F(Discovery, WorksWithASharedSecret) {
  kill(hub_);
  const auto key = crypto::NetworkSecret::generate(rng_);
  const auto preshared = crypto::PresharedKey::generate(rng_);
  const auto member = [&](const std::string& name, Role role) {
    LocalIdentity out = make_identity(role, crypto::derive_public_key(key), rng_);
    out.root_key = key.clone();
    out.preshared = preshared.clone();
    out.chain = certify_directly(out, {name, kOverlay}, wall()).value();
    return out;
  };
  hub_ = start_hub(member("hub", Role::kHub), 1);
  Config config;
  config.overlay_v4 = kOverlay;
  config.hubs = {{std::nullopt, {kHubEndpoint}, "hub.example:7700"}};
  start(config, member("bob", Role::kPeer), next_endpoint(), 5)->node->receiver().subscribe("news");
  run_for(2s);
  EXPECT_EQ(first_current(start(config, member("alice", Role::kPeer), next_endpoint(), 5)),
            Names{"bob"});
}

TEST_F(Discovery, MemberCannotChangeAnothersSet) {
  const Host alice = join_and_start("alice"), bob = subscriber("bob");
  const LocalIdentity identity = enroll("mallory").second;
  const directory::Profile forged{.channels = set_of({"forged"})};
  for (const Host& target : {hub_, alice}) {
    const auto mallory = connect(identity, target);
    mallory->send(directory::Update{directory::Entry{
        .id = bob->identity.id(), .certificate = bob->identity.chain, .profile = encode(forged)}});
    ASSERT_TRUE(wire_.run(1s, [&] { return mallory->is_done(); }));
  }
  run_for(1s);
  EXPECT_EQ(listed(alice), Names{"bob"});
  EXPECT_EQ(listed(alice, "forged"), Names{});
}

TEST_F(Discovery, RejectsMalformedSets) {
  const auto parses = [&](ConstBytes set) {
    return directory::parse_profile(encode(directory::Profile{.channels = to_vector(set)}))
        .has_value();
  };
  ByteVector set = set_of({"a", "b"});
  for (std::size_t size = 0; size <= set.size(); ++size)
    EXPECT_EQ(parses(ConstBytes(set).first(size)), size == 0 || size == 16 || size == 24) << size;
  std::rotate(set.begin() + 8, set.begin() + 16, set.end());
  EXPECT_FALSE(parses(set));
  set = set_of(numbered(wire::kChannelHashesMax));
  EXPECT_TRUE(parses(set));
  set.resize(set.size() + 8, std::byte{0xff});
  EXPECT_FALSE(parses(set));
}

TEST_F(Discovery, FloodOfChangesIsLimitedAndDelaysNoOtherMember) {
  const Host alice = join_and_start("alice"), bob = subscriber("bob");
  const Host mallory = join_and_start("mallory");
  std::size_t received = 0;
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes bytes) {
    if (to == alice->host->endpoint) received += bytes.size();
  };
  for (std::size_t i = 1; i <= 100; ++i) {  // 3.3 MB in 20 s
    advertise(mallory, numbered(4096 + i));
    run_for(200ms);
  }
  EXPECT_LT(received, 1'500'000u);
  advertise(bob, {});
  EXPECT_TRUE(lists_within(500ms, alice, {}));
  run_for(2s);
  EXPECT_EQ(listed(alice, "sensor.4195"), Names{"mallory"});
  wire_.tap = nullptr;
}

}  // namespace
}  // namespace ginnel::node
