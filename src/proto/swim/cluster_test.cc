// End-to-end cluster behavior in virtual time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proto/swim/testing/cluster.h"

namespace ginnel::swim {
namespace {

using testing::Cluster;

TEST(Cluster, TwoMembersConvergeAfterJoin) {
  Cluster c;
  c.start(2);
  EXPECT_TRUE(c.all_see_alive(2));
  EXPECT_EQ(c.events_of<JoinDone>(1).size(), 1u);
  EXPECT_EQ(c.events_of<Joined>(0).size(), 1u);
  EXPECT_EQ(c.events_of<Joined>(1).size(), 1u);
}

TEST(Cluster, FiftyMembersConvergeWithinTwoSeconds) {
  Cluster c;
  c.start(50);
  c.run(1s);
  EXPECT_TRUE(c.all_see_alive(50));
}

TEST(Cluster, IdleClusterEmitsNoEvents) {
  Cluster c;
  c.start(10);
  c.run(30s);
  c.clear_events();
  const std::size_t before = c.datagrams(3);
  c.run(60s);
  for (std::size_t i = 0; i < 10; ++i) EXPECT_TRUE(c.events(i).empty()) << i;
  // One ping and about one ack a second.
  EXPECT_NEAR(static_cast<double>(c.datagrams(3) - before), 120, 45);
}

TEST(Cluster, KilledMemberIsSuspectedThenFailed) {
  Cluster c;
  c.start(10);
  c.clear_events();
  c.kill(4);
  c.run(20s);
  for (std::size_t i = 0; i < 10; ++i) {
    if (i == 4) continue;
    EXPECT_EQ(c.state(i, 4), State::kDead) << i;
    EXPECT_EQ(c.events_of<Suspected>(i).size(), 1u) << i;
    ASSERT_EQ(c.events_of<Failed>(i).size(), 1u) << i;
    EXPECT_FALSE(c.events_of<Failed>(i)[0].member.suspected_by.empty()) << i;
  }
}

// Each member receives a different forged incarnation for n3, some more than half the range apart.
TEST(Cluster, RefutesAnyForgedIncarnation) {
  Config config = Config::lan();
  config.incarnations_wrap = true;
  Cluster c;
  c.start(10, config);
  for (const std::uint32_t claimed : {0x30000000u, 0x7fffffffu, 0x80000000u, 0xffffffffu}) {
    for (std::uint32_t i = 0; i < 9; ++i) {
      ByteVector bytes = encode(Dead{Incarnation(claimed - i * (claimed / 8)), "n3", "n9"});
      c[i].handle_datagram(c.now(), kSocket, Cluster::endpoint_of(9), bytes);
      c.flush(i);
    }
    c.run(1s);
  }
  c.run(10s);
  EXPECT_TRUE(c.all_see_alive(10));
}

TEST(Cluster, LeavePropagatesToAllMembers) {
  Cluster c;
  c.start(5);
  c.clear_events();
  c[2].leave(c.now(), 5s);
  c.flush(2);
  c.run(5s);
  EXPECT_EQ(c.events_of<LeaveDone>(2).size(), 1u);
  for (std::size_t i = 0; i < 5; ++i) {
    if (i == 2) continue;
    EXPECT_EQ(c.state(i, 2), State::kLeft) << i;
    EXPECT_EQ(c.events_of<Left>(i).size(), 1u) << i;
    EXPECT_TRUE(c.events_of<Failed>(i).empty()) << i;
  }
}

TEST(Cluster, RejoinsAfterLeaveWithoutRestart) {
  Cluster c;
  c.start(3);
  c[2].leave(c.now(), 5s);
  c.flush(2);
  c.run(40s);
  c.join(2, 0);
  c.run(2s);
  EXPECT_TRUE(c.all_see_alive(3));
}

TEST(Cluster, RestartedMemberRejoins) {
  Cluster c;
  c.start(5);
  c.kill(3);
  c.run(15s);
  Config config = Config::lan();
  config.meta = to_vector(bytes_of("new"));
  c.restart(3, config);
  c.join(3, 0);
  c.run(3s);
  EXPECT_TRUE(c.all_see_alive(5));
  EXPECT_EQ(c[1].member("n3")->meta, to_vector(bytes_of("new")));
}

TEST(Cluster, PausedMemberRefutesOnResume) {
  Cluster c;
  c.start(10);
  c.clear_events();
  c.pause(4);
  c.run(4s);
  c.resume(4);
  c.run(5s);
  EXPECT_GE(c.events_of<Refuted>(4).size(), 1u);
  EXPECT_TRUE(c.all_see_alive(10));
  for (std::size_t i = 0; i < 10; ++i) EXPECT_TRUE(c.events_of<Failed>(i).empty()) << i;
}

TEST(Cluster, IndirectPingsMaskBrokenLink) {
  Cluster c;
  c.start(6);
  c.clear_events();
  c.set_filter([](std::size_t from, std::size_t to, bool) {
    return !((from == 0 && to == 1) || (from == 1 && to == 0));
  });
  c.run(60s);
  for (std::size_t i = 0; i < 6; ++i) EXPECT_TRUE(c.events_of<Suspected>(i).empty()) << i;
}

TEST(Cluster, TcpPingsMaskBlockedUdp) {
  Cluster c;
  c.start(4);
  c.clear_events();
  c.set_filter([](std::size_t from, std::size_t to, bool stream) {
    return stream || (from != 2 && to != 2);
  });
  c.run(60s);
  for (std::size_t i = 0; i < 4; ++i) EXPECT_TRUE(c.events_of<Failed>(i).empty()) << i;
}

TEST(Cluster, ToleratesTenPercentLoss) {
  Cluster c({.seed = 5, .loss = 0.1});
  c.start(20);
  c.run(120s);
  for (std::size_t i = 0; i < 20; ++i) EXPECT_TRUE(c.events_of<Failed>(i).empty()) << i;
  EXPECT_TRUE(c.all_see_alive(20));
}

// memberlist does not heal, since it removes dead members after 30 s (memberlist#222).
TEST(Cluster, LongPartitionHealsWithinTwoMinutes) {
  Cluster c;
  c.start(10);
  c.set_filter([](std::size_t from, std::size_t to, bool) { return (from < 5) == (to < 5); });
  c.run(3600s);
  EXPECT_TRUE(c.all_see_alive(5));
  c.set_filter(nullptr);
  c.run(120s);
  EXPECT_TRUE(c.all_see_alive(10));
}

TEST(Cluster, ShortPartitionHeals) {
  Cluster c;
  c.start(4);
  c.set_filter([](std::size_t from, std::size_t to, bool) { return (from < 2) == (to < 2); });
  c.run(20s);
  c.set_filter(nullptr);
  c.run(120s);
  EXPECT_TRUE(c.all_see_alive(4));
}

// serf#231: a seed never initiates a join, so the others must reconnect even after it left.
class ReturningSeed : public ::testing::TestWithParam<Nanoseconds> {};
TEST_P(ReturningSeed, ReconnectsAfterLeaveAndRestart) {
  Cluster c;
  c.start(3);
  c[0].leave(c.now(), 5s);
  c.flush(0);
  c.run(5s);
  ASSERT_EQ(c.state(1, 0), State::kLeft);
  c.kill(0);
  c.run(GetParam());
  c.restart(0, Config::lan());
  c.run(180s);
  EXPECT_TRUE(c.all_see_alive(3));
}
INSTANTIATE_TEST_SUITE_P(After, ReturningSeed,
                         ::testing::Values(Nanoseconds(1s), Nanoseconds(60s), Nanoseconds(2h)));

TEST(Cluster, ReconnectDoesNotReviveLeftMember) {
  Cluster c;
  c.start(3);
  c[2].leave(c.now(), 5s);
  c.flush(2);
  c.run(300s);
  EXPECT_EQ(c.state(0, 2), State::kLeft);
  EXPECT_EQ(c.state(1, 2), State::kLeft);
}

TEST(Cluster, MemberThatLeftIsNotRedialedInItsNextCluster) {
  for (const bool restarts : {true, false}) {
    Cluster c;
    c.start(3);
    const std::size_t other = c.add();
    c[2].leave(c.now(), 5s);
    c.flush(2);
    c.run(5s);
    if (restarts) c.restart(2, Config::lan());
    c.join(2, other);
    c.run(30min);
    EXPECT_TRUE(c.all_see_alive(2)) << restarts;
    EXPECT_EQ(c.state(other, 0), std::nullopt) << restarts;
  }
}

TEST(Cluster, RedialNeedsMergeApprovalOnBothSides) {
  Cluster c;
  Config vetoing = Config::lan();
  vetoing.approve_merge = true;
  c.start(2, vetoing);
  for (const std::size_t i : {0u, 1u}) {
    c[i].resolve_merge(c.now(), c.events_of<MergeApprovalRequest>(i).at(0).id, true);
    c.flush(i);
  }
  c.run(5s);
  c.kill(1);
  c.run(2min);
  c.clear_events();
  c.restart(1, vetoing);
  c.run(5min);
  EXPECT_TRUE(c.all_see_alive(1));
  for (const std::size_t i : {0u, 1u}) EXPECT_FALSE(c.events_of<MergeApprovalRequest>(i).empty());
}

// grafana/mimir#6187: two clusters became one when an address changed hands.
TEST(Cluster, ReusedAddressDoesNotMergeClusters) {
  Cluster c;
  c.start(3);
  c.kill(2);
  c.run(60s);
  Config config = Config::lan();
  config.name = "outsider";
  config.advertise = Cluster::endpoint_of(2);
  const std::size_t outsider = c.add(config);
  c.run(30min);
  EXPECT_EQ(c[outsider].alive_count(), 1u);
  EXPECT_EQ(c[0].alive_count(), 2u);
}

// serf#115: a dead member stayed alive because another one responded at its address.
TEST(Cluster, ReusedAddressDoesNotKeepMemberAlive) {
  Cluster c;
  c.start(3);
  c.kill(2);
  Config config = Config::lan();
  config.name = "heir";
  config.advertise = Cluster::endpoint_of(2);
  c.join(c.add(config), 0);
  c.run(60s);
  EXPECT_EQ(c.state(0, 2), State::kDead);
  EXPECT_EQ(c[0].member("heir")->state, State::kAlive);
}

// consul#733, #4806: the name was rejected until the old host was declared dead.
TEST(Cluster, RebuiltHostRejoinsFromNewAddressImmediately) {
  for (const Nanoseconds pause : std::vector<Nanoseconds>{100ms, 3s, 8s, 15s}) {
    Cluster c;
    c.start(4);
    c.kill(2);
    c.run(pause);
    Config config = Config::lan();
    config.advertise = Cluster::endpoint_of(77);
    c.restart(2, config);
    c.join(2, 0);
    c.run(5s);
    EXPECT_TRUE(c.events_of<NameTaken>(2).empty()) << pause.count();
    EXPECT_TRUE(c.all_see_alive(4)) << pause.count();
    EXPECT_EQ(c[1].member("n2")->endpoint, Cluster::endpoint_of(77)) << pause.count();
  }
}

TEST(Cluster, ReapsDeadMemberAfterTombstoneTimeout) {
  Cluster c;
  Config config = Config::lan();
  config.tombstone_timeout = 30min;
  c.start(3, config);
  c.kill(2);
  c.run(29min);
  EXPECT_EQ(c.state(0, 2), State::kDead);
  c.run(2min);
  EXPECT_EQ(c.state(0, 2), std::nullopt);
  EXPECT_EQ(c.events_of<Reaped>(0).size(), 1u);
}

TEST(Cluster, DeadNameCanBeReclaimed) {
  Cluster c;
  c.start(3);
  c.kill(2);
  c.run(60s);
  Config config = Config::lan();
  config.advertise = Cluster::endpoint_of(77);
  c.restart(2, config);
  c.join(2, 0);
  c.run(3s);
  EXPECT_TRUE(c.all_see_alive(3));
  EXPECT_EQ(c[1].member("n2")->endpoint, Cluster::endpoint_of(77));
}

TEST(Cluster, ExistingMemberWinsNameConflict) {
  Cluster c;
  c.start(3);
  Config config = Config::lan();
  config.name = "n1";
  const std::size_t impostor = c.add(config);
  c.join(impostor, 0);
  c.run(10s);
  EXPECT_EQ(c[0].member("n1")->endpoint, Cluster::endpoint_of(1));
  EXPECT_FALSE(c.events_of<Conflict>(0).empty());
  EXPECT_FALSE(c.events_of<NameTaken>(impostor).empty());
  EXPECT_TRUE(c.events_of<JoinDone>(impostor).empty());
}

TEST(Cluster, MetaUpdatePropagates) {
  Cluster c;
  c.start(8);
  c.clear_events();
  ASSERT_TRUE(c[5].set_meta(c.now(), bytes_of("role=web")));
  c.flush(5);
  c.run(3s);
  for (std::size_t i = 0; i < 8; ++i) {
    EXPECT_EQ(as_string_view(c[i].member("n5")->meta), "role=web") << i;
    EXPECT_EQ(c.events_of<Updated>(i).size(), i == 5 ? 0u : 1u) << i;
  }
}

TEST(Cluster, DeliversBestEffortReliableAndBroadcastMessages) {
  Cluster c;
  c.start(3);
  c.clear_events();
  ASSERT_TRUE(c[0].send_best_effort("n1", bytes_of("udp")));
  const ByteVector large(100'000, std::byte{'x'});
  const auto stream = c[0].send_reliable(c.now(), "n1", large);
  ASSERT_TRUE(stream);
  c.flush(0);
  c.run(1s);
  auto got = c.events_of<UserMessage>(1);
  ASSERT_EQ(got.size(), 2u);
  if (got[0].reliable) std::swap(got[0], got[1]);
  EXPECT_EQ(as_string_view(got[0].bytes), "udp");
  EXPECT_FALSE(got[0].reliable);
  EXPECT_TRUE(got[1].bytes == large);
  EXPECT_TRUE(got[1].reliable);
  ASSERT_EQ(c.events_of<SendDone>(0).size(), 1u);
  EXPECT_TRUE(c.events_of<SendDone>(0)[0].sent);
  c.clear_events();
  ASSERT_TRUE(c[0].broadcast(c.now(), "", bytes_of("rumor")));
  c.flush(0);
  c.run(2s);
  EXPECT_FALSE(c.events_of<UserMessage>(1).empty());
  EXPECT_FALSE(c.events_of<UserMessage>(2).empty());
}

TEST(Cluster, PushPullCarriesUserState) {
  Cluster c;
  c.add();
  c.add();
  c[0].set_user_state([] { return to_vector(bytes_of("state of n0")); });
  c.join(1, 0);
  c.run(1s);
  const auto got = c.events_of<RemoteState>(1);
  ASSERT_FALSE(got.empty());
  EXPECT_EQ(as_string_view(got[0].bytes), "state of n0");
  EXPECT_TRUE(got[0].join);
}

TEST(Cluster, AckPayloadsReachTheProber) {
  Cluster c;
  c.start(2);
  c[0].set_ack_payload(to_vector(bytes_of("coordinate")));
  c.run(5s);
  const auto got = c.events_of<AckPayload>(1);
  ASSERT_FALSE(got.empty());
  EXPECT_EQ(got[0].name, "n0");
  EXPECT_EQ(as_string_view(got[0].bytes), "coordinate");
  EXPECT_EQ(got[0].rtt, 2ms);
}

ByteVector key(char c) { return ByteVector(32, static_cast<std::byte>(c)); }

TEST(Cluster, RotatesKeysWithoutDowntime) {
  Cluster c;
  for (std::size_t i = 0; i < 4; ++i) {
    c.add();
    c[i].framer().keys().install(*crypto::AesKey::from(key('a'))).value();
    if (i > 0) c.join(i, 0);
  }
  c.run(2s);
  ASSERT_TRUE(c.all_see_alive(4));
  c.clear_events();
  for (std::size_t i = 0; i < 4; ++i) {
    c[i].framer().keys().install(*crypto::AesKey::from(key('b'))).value();
    c.run(3s);
  }
  for (std::size_t i = 0; i < 4; ++i) {
    c[i].framer().keys().use(key('b')).value();
    c.run(3s);
  }
  for (std::size_t i = 0; i < 4; ++i) {
    c[i].framer().keys().remove(key('a')).value();
    c.run(3s);
  }
  c.run(30s);
  for (std::size_t i = 0; i < 4; ++i) EXPECT_TRUE(c.events_of<Suspected>(i).empty()) << i;
}

// Follows memberlist's rollout, which steps (verify_incoming, verify_outgoing) through (false,
// false), (false, true) and (true, true).
TEST(Cluster, EnablesEncryptionWithoutDowntime) {
  Cluster c;
  c.start(4);
  c.clear_events();
  for (std::size_t i = 0; i < 4; ++i) {
    c[i].framer().set_verify(false, false);
    c[i].framer().keys().install(*crypto::AesKey::from(key('a'))).value();
    c.run(3s);
  }
  for (std::size_t i = 0; i < 4; ++i) {
    c[i].framer().set_verify(false, true);
    c.run(3s);
  }
  for (std::size_t i = 0; i < 4; ++i) {
    c[i].framer().set_verify(true, true);
    c.run(3s);
  }
  c.run(30s);
  for (std::size_t i = 0; i < 4; ++i) EXPECT_TRUE(c.events_of<Suspected>(i).empty()) << i;
}

TEST(Cluster, ConvergesWithLabelAndKey) {
  Cluster c;
  Config blue = Config::lan();
  blue.frame.label = "blue";
  for (std::size_t i = 0; i < 3; ++i) {
    c.add(blue);
    c[i].framer().keys().install(*crypto::AesKey::from(key('a'))).value();
    if (i > 0) c.join(i, 0);
  }
  c.run(2s);
  EXPECT_TRUE(c.all_see_alive(3));
  c.clear_events();
  c.run(30s);
  for (std::size_t i = 0; i < 3; ++i) EXPECT_TRUE(c.events_of<Suspected>(i).empty()) << i;
}

TEST(Cluster, ConvergesOverIpv6) {
  Cluster c;
  for (std::size_t i = 0; i < 3; ++i) {
    Config v6 = Config::lan();
    v6.advertise = *Endpoint::parse("[fd00::" + std::to_string(i + 1) + "]:7946");
    c.add(v6);
    if (i > 0) c.join(i, 0);
  }
  c.run(10s);
  EXPECT_TRUE(c.all_see_alive(3));
  EXPECT_EQ(c[2].member("n1")->endpoint, *Endpoint::parse("[fd00::2]:7946"));
}

TEST(Cluster, JoinTimesOut) {
  Cluster c;
  c.add();
  c[0].join(c.now(), Cluster::endpoint_of(7));
  c.flush(0);
  c.run(9s);
  EXPECT_TRUE(c.events_of<JoinFailed>(0).empty());
  c.run(2s);
  ASSERT_EQ(c.events_of<JoinFailed>(0).size(), 1u);
  EXPECT_EQ(c.events_of<JoinFailed>(0)[0].error, JoinError::kTimeout);
}

TEST(Cluster, RejectsWrongLabel) {
  Cluster c;
  Config blue = Config::lan(), red = Config::lan();
  blue.frame.label = "blue";
  red.frame.label = "red";
  c.add(blue);
  c.add(blue);
  c.add(red);
  c.join(1, 0);
  c.join(2, 0);
  c.run(5s);
  EXPECT_EQ(c[0].alive_count(), 2u);
  EXPECT_EQ(c[2].alive_count(), 1u);
  EXPECT_EQ(c.events_of<JoinFailed>(2).size(), 1u);
  EXPECT_GT(c[0].dropped(Drop::kWrongLabel), 0u);
}

// As in memberlist, delegate versions 0,0,0 are incompatible with serf.
TEST(Cluster, VersionMismatchFailsJoinOnBothSides) {
  Cluster c;
  Config serf = Config::lan();
  serf.vsn = {1, 5, 2, 2, 5, 5};
  c.add(serf);
  c.add();
  c.join(1, 0);
  c.run(2s);
  EXPECT_EQ(c.events_of<JoinFailed>(1).size(), 1u);
  EXPECT_GE(c.events_of<MergeRejected>(0).size(), 1u);
  EXPECT_EQ(c[1].alive_count(), 1u);
}

TEST(Cluster, MergeVetoRejectsJoiner) {
  Cluster c;
  Config vetoing = Config::lan();
  vetoing.approve_merge = true;
  c.add(vetoing);
  c.add();
  c.join(1, 0);
  c.run(100ms);
  const auto requests = c.events_of<MergeApprovalRequest>(0);
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_EQ(requests[0].members[0].name, "n1");
  c[0].resolve_merge(c.now(), requests[0].id, false);
  c.flush(0);
  EXPECT_EQ(c[0].alive_count(), 1u);
}

TEST(Cluster, AliveWaitsForApproval) {
  Cluster c;
  Config vetoing = Config::lan();
  vetoing.approve_alive = true;
  c.add(vetoing);
  c.add();
  c.join(1, 0);
  c.run(100ms);
  const auto requests = c.events_of<AliveApprovalRequest>(0);
  ASSERT_FALSE(requests.empty());
  EXPECT_EQ(c[0].alive_count(), 1u);
  c[0].resolve_alive(c.now(), requests[0].id, true);
  EXPECT_EQ(c[0].alive_count(), 2u);
}

TEST(Cluster, RefutationDoesNotWaitForApproval) {
  Cluster c;
  Config vetoing = Config::lan();
  vetoing.approve_alive = true;
  c.add(vetoing);
  c.join(c.add(), 0);
  c.run(100ms);
  c[0].resolve_alive(c.now(), c.events_of<AliveApprovalRequest>(0).at(0).id, true);
  c.pause(1);
  c.run(3s);
  ASSERT_EQ(c.state(0, 1), State::kSuspect);
  c.resume(1);
  c.run(30s);
  EXPECT_TRUE(c.events_of<Failed>(0).empty());
}

TEST(Cluster, ReportsProbesThatSucceedOnlyOverTcp) {
  Cluster c;
  c.start(3);
  c.run(1min);
  EXPECT_TRUE(c.events_of<DatagramsLost>(0).empty());
  c.set_filter([](std::size_t, std::size_t, bool stream) { return stream; });
  c.run(90s);
  EXPECT_TRUE(c.all_see_alive(3));
  EXPECT_EQ(c.events_of<DatagramsLost>(0).size(), 2u);
}

// memberlist#311: a death from before a restart arrives late, and its subject does not hear of it.
TEST(Cluster, RecoversFromStaleDeathWithHigherIncarnation) {
  Cluster c;
  c.start(4);
  c.set_filter([](std::size_t, std::size_t to, bool) { return to != 3; });
  ByteVector stale = encode(Dead{Incarnation(100), "n3", "n1"});
  c[0].handle_datagram(c.now(), kSocket, Cluster::endpoint_of(1), stale);
  c.flush(0);
  c.run(3s);
  ASSERT_EQ(c.state(2, 3), State::kDead);
  c.set_filter(nullptr);
  c.run(1min);
  EXPECT_TRUE(c.all_see_alive(4));
}

TEST(Cluster, JoinAsksApprovalForEveryMemberOfALargeCluster) {
  Cluster c;
  c.add();
  for (std::size_t i = 0; i < 1000; ++i) {
    const std::string name = "m" + std::to_string(i);
    ByteVector alive = encode(Alive{Incarnation(1), name, Cluster::endpoint_of(10 + i), {}, Vsn()});
    c[0].handle_datagram(c.now(), kSocket, Cluster::endpoint_of(10), alive);
  }
  Config vetoing = Config::lan();
  vetoing.approve_alive = true;
  c.join(c.add(vetoing), 0);
  c.run(10ms);
  EXPECT_GT(c.events_of<AliveApprovalRequest>(1).size(), 1000u);
}

}  // namespace
}  // namespace ginnel::swim
