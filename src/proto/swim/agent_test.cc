#include "proto/swim/agent.h"

#include <gtest/gtest.h>

#include "proto/swim/push_pull_wire.h"
#include "proto/swim/serf/user_state.h"
#include "proto/swim/testing/agent_cluster.h"

namespace ginnel::swim {
namespace {

using testing::AgentCluster;

AgentConfig make_config(std::optional<AppProtocol> app, serf::Tags tags = {}) {
  AgentConfig out;
  out.app = app;
  out.tags = std::move(tags);
  return out;
}

// Starts a converged three-member serf cluster.
void start_serf_cluster(AgentCluster& a, ConstBytes key = {}) {
  for (std::size_t i = 0; i < 3; ++i) {
    a.add(make_config(AppProtocol::kSerf, {{"n", std::to_string(i)}}), key);
    if (i > 0) a.join(i, 0);
  }
  a.run(3s);
}

// Calls start_serf_cluster() and adds n3, which has no tags.
std::size_t join_serf_cluster(AgentCluster& a) {
  start_serf_cluster(a);
  const std::size_t plain = a.add(make_config({}));
  a.join(plain, 1);
  a.run(3s);
  return plain;
}

// Pushes `state` from n1 to n0 and returns the size of the response.
std::size_t push_state(AgentCluster& a, const serf::UserState& state) {
  const ByteVector user = serf::encode(state);
  ByteVector message;
  write(PushPullHeader{false, 0, user.size()}, message);
  message.insert(message.end(), user.begin(), user.end());
  a[0].handle_stream_data(a.now(), *a[0].accept_stream(a.now(), AgentCluster::endpoint_of(1)),
                          message);
  std::size_t response = 0;
  while (const auto event = a[0].poll_event()) {
    const auto* inner = std::get_if<Event>(&*event);
    const auto* written = inner ? std::get_if<StreamWrite>(inner) : nullptr;
    if (written) response += written->bytes.size();
  }
  return response;
}

// Unbounded state would break joins and make each push/pull take 100 ms.
TEST(Agent, PeerCannotInflateLocalState) {
  Rng rng = Rng::from_seed(1);
  const auto random_bytes = [&](std::size_t size) {
    ByteVector out(size);
    for (std::byte& byte : out) byte = static_cast<std::byte>(rng.u32());
    return out;
  };
  serf::UserState one_event, many_events, many_names;
  one_event.events.push_back({100, {{"x", random_bytes(4'000'000)}}});
  for (serf::Ltime time = 100; time < 600; ++time)
    many_events.events.push_back({time, {{"x", random_bytes(8000)}}});
  for (int i = 0; i < 40'000; ++i)
    many_names.status_ltimes.emplace_back(to_hex(random_bytes(100)), 5);
  for (const auto* state : {&one_event, &many_events, &many_names}) {
    AgentCluster a;
    start_serf_cluster(a);
    push_state(a, *state);
    EXPECT_LT(push_state(a, {}), 2'000'000u);
  }
}

TEST(Agent, InitialProtocolDependsOnTags) {
  AgentCluster a;
  EXPECT_EQ(a[a.add(make_config({}))].app(), AppProtocol::kNone);
  EXPECT_EQ(a[a.add(make_config({}, {{"role", "web"}}))].app(), AppProtocol::kSerf);
}

TEST(Agent, JoinerAdoptsClusterVersions) {
  AgentCluster a;
  const std::size_t plain = join_serf_cluster(a);
  EXPECT_EQ(a[plain].app(), AppProtocol::kSerf);
  ASSERT_EQ(a.events_of<AppDetected>(plain).size(), 1u);
  EXPECT_EQ(a.events_of<JoinDone>(plain).size(), 1u);
  EXPECT_TRUE(a.events_of<JoinFailed>(plain).empty());
  for (std::size_t i = 0; i < 3; ++i) {
    const auto member = a[i].member("n3");
    ASSERT_TRUE(member) << i;
    EXPECT_EQ(member->vsn, (Vsn{1, 5, 2, 2, 5, 5}));
    EXPECT_EQ(to_hex(member->meta), "ff80");
  }
}

TEST(Agent, RestartedMemberAdoptsVersionsFromGossip) {
  AgentCluster a;
  const std::size_t plain = join_serf_cluster(a);
  a.kill(plain);
  AgentConfig restart_config = make_config({});
  restart_config.swim.name = "n3";
  restart_config.swim.advertise = AgentCluster::endpoint_of(plain);
  const std::size_t restarted = a.add(restart_config);
  ASSERT_TRUE(a[0].set_tags(a.now(), {{"n", "new"}}));
  a.flush(0);
  a.run(3s);
  EXPECT_EQ(a[restarted].app(), AppProtocol::kSerf);
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(a[i].member("n3")->vsn, (Vsn{1, 5, 2, 2, 5, 5})) << i;
  }
}

TEST(Agent, FreshMemberAdoptsJoinerVersions) {
  AgentCluster a;
  a.add(make_config({}));
  a.add(make_config(AppProtocol::kSerf));
  a.join(1, 0);
  a.run(3s);
  EXPECT_EQ(a[0].app(), AppProtocol::kSerf);
  EXPECT_EQ(a.events_of<JoinDone>(1).size(), 1u);
  EXPECT_EQ(a.state(0, 1), State::kAlive);
  EXPECT_EQ(a.state(1, 0), State::kAlive);
}

TEST(Agent, UntaggedMemberAdoptsVersionsOfTagged) {
  for (const std::size_t tagged : {0, 1}) {
    AgentCluster a;
    a.add(make_config({}, tagged == 0 ? serf::Tags{{"role", "web"}} : serf::Tags()));
    a.add(make_config({}, tagged == 1 ? serf::Tags{{"role", "web"}} : serf::Tags()));
    a.join(1, 0);
    a.run(3s);
    EXPECT_EQ(a[0].app(), AppProtocol::kSerf) << tagged;
    EXPECT_EQ(a[1].app(), AppProtocol::kSerf) << tagged;
    EXPECT_EQ(a.events_of<JoinDone>(1).size(), 1u) << tagged;
    EXPECT_EQ(a.state(0, 1), State::kAlive) << tagged;
  }
}

// Plain memberlist never adopts versions, so it joins on its second attempt.
TEST(Agent, TaggedMemberAdoptsVersionsOfFixedJoiner) {
  AgentCluster a;
  a.add(make_config({}, {{"role", "web"}}));
  a.add(make_config(AppProtocol::kNone));
  a.join(1, 0);
  a.run(2s);
  a.join(1, 0);
  a.run(2s);
  EXPECT_EQ(a[0].app(), AppProtocol::kNone);
  EXPECT_EQ(a.state(0, 1), State::kAlive);
  EXPECT_EQ(a.state(1, 0), State::kAlive);
}

TEST(Agent, AdoptsVersionsOnlyOnce) {
  AgentCluster a;
  a.add(make_config({}));
  a.add(make_config(AppProtocol::kNone));
  a.join(1, 0);
  a.run(3s);
  a.add(make_config(AppProtocol::kSerf));
  a.join(2, 0);
  a.run(3s);
  EXPECT_EQ(a[0].app(), AppProtocol::kNone);
  ASSERT_EQ(a.events_of<JoinFailed>(2).size(), 1u);
  EXPECT_EQ(a.events_of<JoinFailed>(2)[0].error, JoinError::kVersionMismatch);
}

TEST(Agent, VersionMismatchReportsRanges) {
  AgentCluster a;
  a.add(make_config(AppProtocol::kNone));
  a.add(make_config(AppProtocol::kSerf));
  a.join(1, 0);
  a.run(3s);
  ASSERT_EQ(a.events_of<JoinFailed>(1).size(), 1u);
  const std::string reason = a.events_of<JoinFailed>(1)[0].reason;
  EXPECT_NE(reason.find("delegate protocol"), std::string::npos) << reason;
  EXPECT_NE(reason.find("["), std::string::npos) << reason;
}

TEST(Agent, NameConflictAbortsJoin) {
  AgentCluster a;
  start_serf_cluster(a);
  AgentConfig config = make_config({});
  config.swim.name = "n1";
  const std::size_t impostor = a.add(config);
  a.join(impostor, 0);
  a.run(3s);
  ASSERT_EQ(a.events_of<NameTaken>(impostor).size(), 1u);
  EXPECT_EQ(a.events_of<NameTaken>(impostor)[0].holder.endpoint, AgentCluster::endpoint_of(1));
  EXPECT_TRUE(a.events_of<JoinDone>(impostor).empty());
  EXPECT_EQ(a[0].member("n1")->endpoint, AgentCluster::endpoint_of(1));
  ASSERT_FALSE(a.events_of<Conflict>(0).empty());
  EXPECT_EQ(a.events_of<Conflict>(0)[0].other, AgentCluster::endpoint_of(3));
}

TEST(Agent, LeaveCompletesWithinFiveSeconds) {
  AgentCluster a;
  start_serf_cluster(a);
  a[2].leave(a.now());
  a.flush(2);
  a.run(5s);
  EXPECT_EQ(a.events_of<LeaveCompleted>(2).size(), 1u);
  EXPECT_EQ(a.state(0, 2), State::kLeft);
  EXPECT_EQ(a.events_of<Left>(0).size(), 1u);
  EXPECT_TRUE(a.events_of<Failed>(0).empty());
}

// memberlist#140, #217: rejoining required a restart.
TEST(Agent, CanRejoinAfterLeave) {
  for (const AppProtocol app : {AppProtocol::kNone, AppProtocol::kSerf, AppProtocol::kGinnel}) {
    AgentCluster a;
    for (std::size_t i = 0; i < 3; ++i) {
      a.add(make_config(app));
      if (i > 0) a.join(i, 0);
    }
    a.run(3s);
    for (std::size_t times = 1; times <= 2; ++times) {
      a[2].leave(a.now());
      a.flush(2);
      a.run(10s);
      EXPECT_EQ(a.state(0, 2), State::kLeft);
      EXPECT_EQ(a.events_of<LeaveCompleted>(2).size(), times);
      a.join(2, 0);
      a.run(10s);
      EXPECT_EQ(a.state(0, 2), State::kAlive);
      EXPECT_EQ(a.state(1, 2), State::kAlive);
      EXPECT_FALSE(a[2].is_leaving());
    }
  }
}

// memberlist's LocalState, MergeRemoteState, AckPayload and NotifyPingComplete.
TEST(Agent, DeliversDelegateStateAndAckPayload) {
  for (const AppProtocol app : {AppProtocol::kNone, AppProtocol::kGinnel, AppProtocol::kSerf}) {
    AgentCluster a;
    for (std::size_t i = 0; i < 2; ++i) {
      a.add(make_config(app));
      a[i].set_delegate({.has_state = true,
                         .ack_payload = [i] { return ByteVector(i + 1, std::byte{0x70}); },
                         .notify_acks = true});
    }
    a.join(1, 0);
    a.run(10s);
    const auto states = a.events_of<RemoteState>(0);
    const auto acks = a.events_of<AckPayload>(0);
    if (app == AppProtocol::kSerf) {  // serf uses both itself
      EXPECT_TRUE(states.empty() && acks.empty());
      continue;
    }
    ASSERT_FALSE(states.empty());
    EXPECT_EQ(as_string_view(states[0].bytes), "join 1");
    EXPECT_TRUE(states[0].join);
    EXPECT_EQ(as_string_view(states.back().bytes), "sync 1");
    EXPECT_FALSE(states.back().join);
    ASSERT_FALSE(acks.empty());
    EXPECT_EQ(acks[0].bytes.size(), 2u);
    EXPECT_EQ(acks[0].name, "n1");
    EXPECT_EQ(acks[0].rtt, 2ms);
  }
}

TEST(Agent, OmitsOversizedAckPayload) {
  AgentCluster a;
  a.add(make_config(AppProtocol::kNone));
  a.add(make_config(AppProtocol::kNone));
  a[1].set_delegate({.ack_payload = [] { return ByteVector(513); }, .notify_acks = false});
  a[0].set_delegate({.notify_acks = true});
  a.join(1, 0);
  a.run(30s);
  ASSERT_FALSE(a.events_of<AckPayload>(0).empty());
  EXPECT_TRUE(a.events_of<AckPayload>(0)[0].bytes.empty());
  EXPECT_TRUE(a.events_of<Suspected>(0).empty());
}

TEST(Agent, SoleMemberLeavesImmediately) {
  AgentCluster a;
  a.add(make_config(AppProtocol::kSerf));
  a[0].leave(a.now());
  a.flush(0);
  EXPECT_EQ(a.events_of<LeaveCompleted>(0).size(), 1u);
}

// `serf force-leave`: an intent to leave for a member that failed.
TEST(Agent, ForceLeaveMarksFailedMemberLeft) {
  AgentCluster a;
  start_serf_cluster(a);
  a.kill(2);
  a.run(60s);
  ASSERT_EQ(a.state(0, 2), State::kDead);
  const ByteVector intent = serf::encode(serf::LeaveIntent{1000, "n2"});
  ByteVector datagram{static_cast<std::byte>(MessageType::kUser)};
  datagram.insert(datagram.end(), intent.begin(), intent.end());
  a[0].handle_datagram(a.now(), kSocket, AgentCluster::endpoint_of(1), datagram);
  a.flush(0);
  a.run(2s);
  EXPECT_EQ(a.state(0, 2), State::kLeft);
  EXPECT_EQ(a.state(1, 2), State::kLeft);
  EXPECT_EQ(a.events_of<Left>(1).size(), 1u);
}

TEST(Agent, ForceLeaveEndsRedialingOnAllMembers) {
  for (const AppProtocol app : {AppProtocol::kNone, AppProtocol::kSerf, AppProtocol::kGinnel}) {
    AgentCluster a;
    for (std::size_t i = 0; i < 3; ++i) a.add(make_config(app));
    for (std::size_t i = 1; i < 3; ++i) a.join(i, 0);
    a.run(3s);
    a.kill(2);
    a.run(5min);
    for (const char* name : {"n1", "n2", "unknown"}) a[0].force_leave(a.now(), name);
    a.flush(0);
    a.run(2s);
    for (std::size_t i = 0; i < 2; ++i) {
      ASSERT_EQ(a.events_of<Left>(i).size(), 1u);
      EXPECT_EQ(a.state(i, 2), State::kLeft);
    }
    AgentConfig config = make_config(app);
    config.swim.name = "n2";
    config.swim.advertise = AgentCluster::endpoint_of(2);
    const std::size_t successor = a.add(config);
    a.run(10min);
    EXPECT_EQ(a[successor].members().size(), 1u);
  }
}

// The process ends between its leave intent and memberlist's leave message.
TEST(Agent, MemberThatFailedAfterLeaveIntentIsNotRedialed) {
  AgentCluster a;
  start_serf_cluster(a);
  a[2].leave(a.now());
  a.flush(2);
  a.run(900ms);
  a.kill(2);
  a.run(2min);
  AgentConfig config = make_config(AppProtocol::kSerf);
  config.swim.name = "n2";
  config.swim.advertise = AgentCluster::endpoint_of(2);
  const std::size_t successor = a.add(config);
  a.run(10min);
  EXPECT_EQ(a[successor].members().size(), 1u);
}

TEST(Agent, SurvivesTruncatedUserMessages) {
  for (const AppProtocol app : {AppProtocol::kSerf, AppProtocol::kGinnel}) {
    AgentCluster a;
    a.add(make_config(app));
    const auto receive = [&](ByteVector datagram) {
      a[0].handle_datagram(a.now(), kSocket, AgentCluster::endpoint_of(9), datagram);
      a.flush(0);
    };
    const auto user = static_cast<std::byte>(MessageType::kUser);
    receive({user});
    for (int type = 0; type < 256; ++type) receive({user, static_cast<std::byte>(type)});
    EXPECT_TRUE(a.events_of<UserMessage>(0).empty());
  }
}

TEST(Agent, LiveMemberRefutesLeaveIntent) {
  AgentCluster a;
  start_serf_cluster(a);
  const ByteVector intent = serf::encode(serf::LeaveIntent{1000, "n2"});
  ByteVector datagram{static_cast<std::byte>(MessageType::kUser)};
  datagram.insert(datagram.end(), intent.begin(), intent.end());
  a[0].handle_datagram(a.now(), kSocket, AgentCluster::endpoint_of(1), datagram);
  a.flush(0);
  a.run(3s);
  EXPECT_EQ(a.state(0, 2), State::kAlive);
  EXPECT_FALSE(a[0].serf_layer().is_leaving("n2"));
}

TEST(Agent, DeliversEventToAllMembersOnce) {
  AgentCluster a;
  start_serf_cluster(a);
  ASSERT_TRUE(a[1].event(a.now(), "deploy", bytes_of("v1"), true));
  a.flush(1);
  a.run(3s);
  for (std::size_t i = 0; i < 3; ++i) {
    const auto events = a.events_of<serf::EventReceived>(i);
    ASSERT_EQ(events.size(), 1u) << i;
    EXPECT_EQ(events[0].name, "deploy");
    EXPECT_EQ(as_string_view(events[0].payload), "v1");
  }
}

TEST(Agent, RebroadcastsEventLearnedFromPushPull) {
  AgentCluster a;
  start_serf_cluster(a);
  a.run(10ms);
  ASSERT_TRUE(a[1].event(a.now(), "deploy", {}, true));
  a.join(1, 0);
  a.run(20ms);
  a.kill(1);
  ASSERT_EQ(a.events_of<serf::EventReceived>(0).size(), 1u);
  ASSERT_TRUE(a.events_of<serf::EventReceived>(2).empty());
  a.run(1s);
  EXPECT_EQ(a.events_of<serf::EventReceived>(2).size(), 1u);
}

TEST(Agent, DoesNotReplayEventsFromBeforeJoin) {
  AgentCluster a;
  start_serf_cluster(a);
  ASSERT_TRUE(a[1].event(a.now(), "old", {}, true));
  a.flush(1);
  a.run(20s);
  const std::size_t late = a.add(make_config(AppProtocol::kSerf));
  a.join(late, 0);
  a.run(60s);
  EXPECT_TRUE(a.events_of<serf::EventReceived>(late).empty());
}

TEST(Agent, QueryIsAckedByMatchingMembers) {
  AgentCluster a;
  start_serf_cluster(a);
  const auto all = a[0].query(a.now(), "uptime", {}, {});
  const auto one = a[0].query(a.now(), "load", {}, {.names = {"n2"}, .tags = {}});
  const auto tagged = a[0].query(a.now(), "t", {}, {.names = {}, .tags = {{"n", "^[12]$"}}});
  ASSERT_TRUE(all && one && tagged);
  a.flush(0);
  a.run(5s);
  std::map<serf::QueryNumber, std::set<std::string>> acks;
  for (const auto& ack : a.events_of<serf::QueryAck>(0)) acks[ack.query].insert(ack.from);
  EXPECT_EQ(acks[*all], (std::set<std::string>{"n0", "n1", "n2"}));
  EXPECT_EQ(acks[*one], (std::set<std::string>{"n2"}));
  EXPECT_EQ(acks[*tagged], (std::set<std::string>{"n1", "n2"}));
  EXPECT_EQ(a.events_of<serf::QueryDone>(0).size(), 3u);
  EXPECT_EQ(a.events_of<serf::QueryReceived>(1).size(), 2u);
}

TEST(Agent, RotatesKeyWithoutDowntime) {
  const ByteVector old_key(32, std::byte{1});
  const ByteVector new_key(32, std::byte{2});
  AgentCluster a;
  start_serf_cluster(a, old_key);
  for (const auto op : {serf::KeyOp::kInstall, serf::KeyOp::kUse}) {
    ASSERT_TRUE(a[0].key_query(a.now(), op, new_key));
    a.flush(0);
    a.run(4s);
  }
  ASSERT_TRUE(a[1].key_query(a.now(), serf::KeyOp::kRemove, old_key));
  a.flush(1);
  a.run(4s);
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(a[i].keys().size(), 1u) << i;
    EXPECT_TRUE(equal(a[i].keys().key(0), new_key)) << i;
    EXPECT_EQ(a.events_of<serf::KeyChanged>(i).size(), 3u) << i;
    EXPECT_EQ(a[i].swim().alive_count(), 3u) << i;
  }
  EXPECT_EQ(a.events_of<serf::QueryResponseReceived>(1).size(), 3u);
}

TEST(Agent, SerfAcksCarryCoordinates) {
  AgentCluster a;
  start_serf_cluster(a);
  a.run(60s);
  EXPECT_LT(a[0].serf_layer().coordinate().error, 1.5);
}

TEST(Agent, TagsReplaceRawMetadata) {
  AgentCluster a;
  AgentConfig config = make_config(AppProtocol::kNone);
  config.meta = to_vector(bytes_of("text"));
  a.add(config);
  EXPECT_EQ(as_string_view(a[0].member("n0")->meta), "text");
  ASSERT_TRUE(a[0].set_tags(a.now(), {{"k", "v"}}));
  EXPECT_EQ(serf::decode_tags(a[0].member("n0")->meta), (serf::Tags{{"k", "v"}}));
  EXPECT_FALSE(a[0].set_tags(a.now(), {{"k", std::string(600, 'x')}}));
  EXPECT_EQ(a[0].tags(), (serf::Tags{{"k", "v"}}));
}

// Covers the equivalent of pekonode's Stop and Start calls.
TEST(Agent, MemberWithoutHeartbeatsFailsAndRecovers) {
  AgentCluster a;
  start_serf_cluster(a);
  a[2].set_heartbeats(a.now(), false);
  a.flush(2);
  a.run(60s);
  EXPECT_EQ(a.state(0, 2), State::kDead);
  ASSERT_TRUE(a[2].event(a.now(), "from the silent one", {}, true));
  a.flush(2);
  a.run(2s);
  EXPECT_EQ(a.events_of<serf::EventReceived>(0).size(), 1u);
  a[2].set_heartbeats(a.now(), true);
  a.flush(2);
  a.run(10s);
  EXPECT_EQ(a.state(0, 2), State::kAlive);
  EXPECT_EQ(a.state(1, 2), State::kAlive);
}

TEST(Agent, DeliversRawMessagesWithoutSerf) {
  AgentCluster a;
  a.add(make_config(AppProtocol::kNone));
  a.add(make_config(AppProtocol::kNone));
  a.join(1, 0);
  a.run(2s);
  ASSERT_TRUE(a[0].broadcast(a.now(), bytes_of("rumor")));
  ASSERT_TRUE(a[0].send_best_effort(a.now(), "n1", bytes_of("datagram")));
  ASSERT_TRUE(a[0].send_reliable(a.now(), "n1", bytes_of("stream")));
  a.flush(0);
  a.run(2s);
  std::multiset<std::string> received;
  for (const auto& message : a.events_of<UserMessage>(1))
    received.emplace(as_string_view(message.bytes));
  EXPECT_TRUE(received.contains("rumor") && received.contains("datagram") &&
              received.contains("stream"));
}

}  // namespace
}  // namespace ginnel::swim
