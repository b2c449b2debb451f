// Tests with complete Agents in virtual time.
#include "proto/swim/metadata/metadata.h"

#include <gtest/gtest.h>

#include "proto/swim/metadata/limits.h"
#include "proto/swim/metadata/watch.h"
#include "proto/swim/metadata/write_error.h"
#include "proto/swim/testing/agent_cluster.h"

namespace ginnel::swim::metadata {
namespace {

using swim::testing::AgentCluster;

AgentConfig make_config(std::optional<AppProtocol> app = AppProtocol::kGinnel) {
  AgentConfig out;
  out.app = app;
  return out;
}

void start_cluster(AgentCluster& a, std::size_t members) {
  for (std::size_t i = 0; i < members; ++i) {
    a.add(make_config());
    if (i > 0) a.join(i, 0);
  }
  a.run(5s);
}

Key key(std::string name) { return {.name = std::move(name)}; }

std::string value_at(AgentCluster& a, std::size_t i, const Key& k) {
  const auto item = a[i].shared().get(k);
  return item ? std::string(as_string_view(item->value)) : "(none)";
}

void put(AgentCluster& a, std::size_t i, const Key& k, std::string_view value) {
  ASSERT_TRUE(a[i].put(a.now(), k, bytes_of(value)));
  a.flush(i);
}

TEST(Metadata, WritePropagatesWithinTwoSeconds) {
  AgentCluster a;
  start_cluster(a, 8);
  put(a, 3, key("k"), "v");
  a.run(2s);
  for (std::size_t i = 0; i < 8; ++i) EXPECT_EQ(value_at(a, i, key("k")), "v") << i;
  for (std::size_t i = 0; i < 8; ++i) {
    const auto changes = a.events_of<Changed>(i);
    ASSERT_EQ(changes.size(), 1u) << i;
    EXPECT_EQ(changes[0].key, key("k"));
    EXPECT_EQ(changes[0].version.writer, "n3");
  }
}

TEST(Metadata, DeletionPropagates) {
  AgentCluster a;
  start_cluster(a, 3);
  put(a, 0, key("k"), "v");
  a.run(2s);
  ASSERT_TRUE(a[1].erase(a.now(), key("k")));
  a.flush(1);
  a.run(2s);
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(value_at(a, i, key("k")), "(none)");
  EXPECT_EQ(a[1].erase(a.now(), key("k")).error(), WriteError::kUnknownKey);
}

TEST(Metadata, JoinerCatchesUpInOneSync) {
  AgentCluster a;
  start_cluster(a, 2);
  for (int i = 0; i < 3000; ++i) put(a, 0, key("key " + std::to_string(i)), std::string(100, 'v'));
  put(a, 1, {.space = Keyspace::kPublished}, "blob");
  a.run(60s);
  const std::size_t late = a.add(make_config());
  a.join(late, 1);
  a.run(100ms);
  EXPECT_EQ(a[late].shared().store().size(), 3001u);
  EXPECT_TRUE(a[late].shared().is_synced());
  EXPECT_EQ(value_at(a, late, {.space = Keyspace::kPublished}), "blob");
}

// The store exceeds kResponseBytesMax.
TEST(Metadata, LargeStoreSyncsInConsecutiveRounds) {
  AgentCluster a;
  start_cluster(a, 1);
  for (int i = 0; i < 30; ++i) {
    put(a, 0, key("big " + std::to_string(i)), std::string(kValueBytesMax, 'v'));
  }
  const std::size_t late = a.add(make_config());
  a.join(late, 0);
  a.run(1s);
  EXPECT_EQ(a[late].shared().store().size(), 30u);
  EXPECT_EQ(a[late].shared().store().root(), a[0].shared().store().root());
}

TEST(Metadata, DivergedStoresMerge) {
  AgentCluster a;
  start_cluster(a, 2);
  a.add(make_config());
  put(a, 0, key("both"), "older");
  put(a, 0, key("left"), "l");
  a.run(1s);
  put(a, 2, key("both"), "newer");
  put(a, 2, key("right"), "r");
  a.join(2, 0);
  a.run(30s);
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(value_at(a, i, key("both")), "newer") << i;
    EXPECT_EQ(value_at(a, i, key("left")), "l") << i;
    EXPECT_EQ(value_at(a, i, key("right")), "r") << i;
  }
}

TEST(Metadata, FetchesValueTooLargeToGossip) {
  AgentCluster a;
  start_cluster(a, 5);
  const std::string big(kValueBytesMax, 'v');
  put(a, 0, key("big"), big);
  a.run(3s);
  for (std::size_t i = 0; i < 5; ++i) EXPECT_EQ(value_at(a, i, key("big")), big) << i;
  EXPECT_EQ(a[0].put(a.now(), key("big"), bytes_of(big + "v")).error(), WriteError::kTooLarge);
}

TEST(Metadata, RejectsWriteToOtherMembersKey) {
  AgentCluster a;
  start_cluster(a, 2);
  EXPECT_EQ(a[0].put(a.now(), a[1].local_key("private"), {}).error(), WriteError::kMalformed);
  ASSERT_TRUE(a[1].put(a.now(), a[1].local_key("private"), bytes_of("mine")));
  a.flush(1);
  a.run(2s);
  EXPECT_EQ(value_at(a, 0, a[1].local_key("private")), "mine");
}

TEST(Metadata, OwnedEntriesAreRenewedUntilOwnerDies) {
  AgentCluster a;
  start_cluster(a, 2);
  Wall wall{a.now().ns};
  const auto advance_wall_clock = [&](Nanoseconds time) {  // and run a sync
    wall = wall + time;
    for (std::size_t i = 0; i < 2; ++i) a[i].set_clock(a.now(), wall);
    a.run(kSyncInterval * 2);
  };
  put(a, 0, a[0].local_key("private"), "mine");
  for (int i = 0; i < 4; ++i) advance_wall_clock(kRenewInterval + 1s);
  EXPECT_EQ(value_at(a, 1, a[0].local_key("private")), "mine");
  a.kill(0);
  advance_wall_clock(kEntryTtl + 1s);
  EXPECT_EQ(value_at(a, 1, a[0].local_key("private")), "(none)");
}

TEST(Metadata, RestartDeletesStaleOwnedEntries) {
  AgentCluster a;
  start_cluster(a, 2);
  const Key owned_key = a[0].local_key("private");
  put(a, 0, owned_key, "before");
  a.run(2s);
  a.kill(0);
  a.run(1s);
  AgentConfig restart_config = make_config();
  restart_config.swim.name = "n0";
  restart_config.swim.advertise = AgentCluster::endpoint_of(0);
  const std::size_t restarted = a.add(restart_config);
  a.join(restarted, 1);
  a.run(30s);
  EXPECT_EQ(value_at(a, restarted, owned_key), "(none)");
  EXPECT_EQ(value_at(a, 1, owned_key), "(none)");
}

TEST(Metadata, RejectsAndCountsFutureVersion) {
  AgentCluster a;
  start_cluster(a, 2);
  const std::string wire = key("k").wire();
  const auto far = static_cast<std::uint64_t>((a.now() + kSkewMax + 10s).ns);
  for (const ByteVector& body : {encode(Update{{wire, far, "x", false, bytes_of("v")}}),
                                 encode(Announce{{wire, far, "x", false, {}}, "n1"})}) {
    ByteVector datagram{static_cast<std::byte>(MessageType::kUser)};
    datagram.insert(datagram.end(), body.begin(), body.end());
    a[0].handle_datagram(a.now(), kSocket, AgentCluster::endpoint_of(1), datagram);
  }
  EXPECT_EQ(a[0].shared().rejected(MergeResult::kFromFuture), 2u);
  EXPECT_EQ(a[0].shared().store().size(), 0u);
}

// Models a hub that vouches for unknown writers.
class TrustingAuthenticator final : public Authenticator {
 public:
  bool allow_own_write(Instant, std::string_view, const Endpoint&, std::size_t) override {
    return true;
  }
  bool allow_state_pull(Instant, const Endpoint&) override { return true; }
  bool allow_delivery(Instant, const Access&) override { return true; }
  bool allow_local_write(Instant, const Key&) override { return true; }
  bool allow_remote_write(Instant, const Key&, std::string_view, const Endpoint&) override {
    return true;
  }
  bool is_current(Instant, const Key&, const Endpoint&) override { return accepts_old_entries; }
  bool is_trusted(const Endpoint&) const override { return false; }
  bool verify(Instant, const Claim&) override { return true; }
  ByteVector sign(ClaimType, ConstBytes) const override { return ByteVector(kSignatureBytes); }
  bool is_member(std::string_view name) const override { return name == "n0" || name == "n1"; }
  void apply_certified_tags(std::string_view, bool, serf::Tags&) const override {}

  bool accepts_old_entries = true;
};

TEST(Metadata, PossibleReplayDoesNotCompleteSync) {
  TrustingAuthenticator authenticator;
  AgentConfig config = make_config();
  config.swim.authenticator = &authenticator;
  AgentCluster a;
  a[a.add(config)].await_sync(a.now(), std::nullopt);
  a[0].set_clock(a.now(), Wall{} + kEntryTtl);
  const std::string wire = key("k").wire();
  Entries entries{false, {Change{wire, 1, "n1", false, bytes_of("v")}}, "n1"};
  entries.complete = true;
  for (const bool accepts : {false, true}) {
    authenticator.accepts_old_entries = accepts;
    ByteVector datagram = encode(entries);
    datagram.insert(datagram.begin(), static_cast<std::byte>(MessageType::kUser));
    a[0].handle_datagram(a.now(), kSocket, AgentCluster::endpoint_of(1), datagram);
    EXPECT_EQ(a[0].shared().is_synced(), accepts);
  }
}

TEST(Metadata, UnknownWriterUsesSharedQuota) {
  TrustingAuthenticator authenticator;
  AgentConfig config = make_config();
  config.swim.authenticator = &authenticator;
  AgentCluster a;
  a.add(config);
  const ByteVector signature(kSignatureBytes, std::byte{7});
  const auto receive_from_writer = [&](std::string_view writer) {
    const std::string wire = key("of " + std::string(writer)).wire();
    const ByteVector body = encode(Update{{wire, 1, writer, false, bytes_of("v"), signature}});
    ByteVector datagram{static_cast<std::byte>(MessageType::kUser)};
    datagram.insert(datagram.end(), body.begin(), body.end());
    a[0].handle_datagram(a.now(), kSocket, AgentCluster::endpoint_of(1), datagram);
    return a[0].shared().store().find(wire);
  };
  const Entry* known = receive_from_writer("n1");
  ASSERT_TRUE(known);
  EXPECT_EQ(known->quota_owner, "n1");
  const Entry* invented = receive_from_writer("nobody");
  ASSERT_TRUE(invented);
  EXPECT_EQ(invented->quota_owner, "");
  EXPECT_EQ(invented->signature, signature) << "others may know the writer";
}

TEST(Metadata, OversizedTagsOverflowIntoStore) {
  AgentCluster a;
  AgentConfig config = make_config();
  config.tags = {{"long", std::string(2000, 'x')}, {"role", "web"}};
  a.add(config);
  a.add(make_config());
  a.join(1, 0);
  a.run(2s);
  const auto entry = a[1].member("n0");
  ASSERT_TRUE(entry);
  EXPECT_EQ(serf::decode_tags(entry->meta), (serf::Tags{{"role", "web"}}));
  EXPECT_EQ(a[1].member_tags(*entry), config.tags);
  ASSERT_TRUE(a[0].set_tags(a.now(), {{"role", "db"}}));
  a.flush(0);
  a.run(2s);
  EXPECT_EQ(a[1].member_tags(*a[1].member("n0")), (serf::Tags{{"role", "db"}}));
}

TEST(Metadata, JoinerAdoptsClusterProtocol) {
  AgentCluster a;
  start_cluster(a, 2);
  put(a, 0, key("k"), "v");
  const std::size_t late = a.add(make_config(std::nullopt));
  a.join(late, 0);
  a.run(5s);
  EXPECT_EQ(a[late].app(), AppProtocol::kGinnel);
  EXPECT_EQ(value_at(a, late, key("k")), "v");
}

TEST(Metadata, RejectsMembersWithOtherProtocol) {
  AgentCluster a;
  start_cluster(a, 1);
  for (const AppProtocol app : {AppProtocol::kSerf, AppProtocol::kNone}) {
    const std::size_t other = a.add(make_config(app));
    a.join(other, 0);
    a.run(2s);
    ASSERT_EQ(a.events_of<JoinFailed>(other).size(), 1u);
    EXPECT_EQ(a.events_of<JoinFailed>(other)[0].error, JoinError::kVersionMismatch);
  }
}

TEST(Metadata, CoexistsWithEventsAndUserMessages) {
  AgentCluster a;
  start_cluster(a, 2);
  ASSERT_TRUE(a[0].event(a.now(), "deploy", bytes_of("v1"), true));
  ASSERT_TRUE(a[0].send_best_effort(a.now(), "n1", bytes_of("g raw")));
  ASSERT_TRUE(a[0].send_reliable(a.now(), "n1", bytes_of("u raw")));
  a.flush(0);
  a.run(2s);
  EXPECT_EQ(a.events_of<serf::EventReceived>(1).size(), 1u);
  std::multiset<std::string> received;
  for (const auto& message : a.events_of<UserMessage>(1))
    received.emplace(as_string_view(message.bytes));
  EXPECT_EQ(received, (std::multiset<std::string>{"g raw", "u raw"}));
}

TEST(Metadata, IsSyncedOnlyWithAllEntries) {
  AgentCluster a;
  start_cluster(a, 1);
  // These need several round trips.
  for (char name = 'a'; name <= 'l'; ++name)
    put(a, 0, key({name}), std::string(kValueBytesMax, 'v'));
  a.join(a.add(make_config()), 0);
  for (int ms = 0; ms < 2000 && !a[1].shared().is_synced(); ++ms) {
    a.run(1ms);
  }
  EXPECT_EQ(a[1].shared().store().size(), 12u);
  EXPECT_EQ(a.events_of<Resynced>(1).size(), 1u);
}

TEST(Metadata, UnsyncedMemberCannotCompleteAnothersSync) {
  AgentCluster a;
  a[a.add(make_config())].await_sync(a.now(), 20s);
  a[a.add(make_config())].await_sync(a.now(), std::nullopt);
  a.join(1, 0);
  a.run(19s);
  EXPECT_FALSE(a[0].shared().is_synced());
  EXPECT_FALSE(a[1].shared().is_synced());
  a.run(6s);
  EXPECT_TRUE(a[0].shared().is_synced());
  EXPECT_TRUE(a[1].shared().is_synced());
}

TEST(Metadata, WaitingMemberSyncsFromJoiner) {
  AgentCluster a;
  a[a.add(make_config())].await_sync(a.now(), std::nullopt);
  a[a.add(make_config())].await_sync(a.now(), 0s);
  put(a, 1, key("k"), "v");
  a.join(1, 0);
  a.run(2s);
  EXPECT_TRUE(a[0].shared().is_synced());
  EXPECT_EQ(value_at(a, 0, key("k")), "v");
}

TEST(Metadata, RejectsWritesWhileClockIsAhead) {
  AgentCluster a;
  start_cluster(a, 2);
  a[1].set_clock(a.now(), Wall{a.now().ns} + 1h);
  EXPECT_EQ(a[1].put(a.now(), key("k"), {}).error(), WriteError::kWrongClock);
  a.run(SkewDetector::kSampleTtl + 1s);
  EXPECT_EQ(a[1].put(a.now(), key("k"), {}).error(), WriteError::kWrongClock);
  put(a, 0, key("k"), "from the correct clock");
  a.run(2s);
  a[1].set_clock(a.now(), Wall{a.now().ns});
  put(a, 1, key("k"), "corrected");
  a.run(2s);
  EXPECT_EQ(value_at(a, 0, key("k")), "corrected");
}

TEST(Metadata, SlowClockIsReportedUntilMissingKeysArrive) {
  for (const bool is_slow_at_join : {true, false}) {
    AgentCluster a;
    const auto set_clock = [&](std::size_t i, Nanoseconds error) {
      a[i].set_clock(a.now(), Wall{a.now().ns} + 1h + error);
    };
    set_clock(a.add(make_config()), 0s);
    set_clock(a.add(make_config()), is_slow_at_join ? -10min : 0min);
    a.join(1, 0);
    if (!is_slow_at_join) a.run(5s);
    set_clock(1, -10min);
    put(a, 0, key("k"), "v");
    a.run(60s);
    ASSERT_FALSE(check_synced(a[1].shared(), a.now()));
    EXPECT_EQ(check_synced(a[1].shared(), a.now()).error().code, Errc::kClock);
    EXPECT_EQ(a[1].put(a.now(), key("k"), {}).error(), WriteError::kWrongClock);
    EXPECT_TRUE(check_synced(a[0].shared(), a.now()));
    set_clock(1, 0s);
    EXPECT_FALSE(check_synced(a[1].shared(), a.now()));
    a.run(5s);
    EXPECT_TRUE(check_synced(a[1].shared(), a.now()));
    EXPECT_EQ(value_at(a, 1, key("k")), "v");
  }
}

TEST(Metadata, IsolatedWriteWithFastClockIsRepeatedAfterCorrection) {
  AgentCluster a;
  start_cluster(a, 2);
  a[a.add(make_config())].set_clock(a.now(), Wall{} + 1h);
  put(a, 2, key("k"), "first");
  a[2].set_clock(a.now(), Wall{a.now().ns});
  a.join(2, 0);
  a.run(30s);
  EXPECT_EQ(value_at(a, 0, key("k")), "first");
  put(a, 0, key("k"), "second");
  a.run(30s);
  EXPECT_EQ(value_at(a, 2, key("k")), "second");
}

TEST(Metadata, UnsyncedMemberWritesAndDeletes) {
  AgentCluster a;
  start_cluster(a, 1);
  put(a, 0, key("unseen"), "v");
  a[a.add(make_config())].await_sync(a.now(), std::nullopt);
  a.run(a[1].shared().write_delay(a.now()));
  EXPECT_EQ(a[1].shared().write_delay(a.now()), 0s);
  put(a, 1, key("k"), "v");
  ASSERT_TRUE(a[1].erase(a.now(), key("unseen")));
  a.join(1, 0);
  a.run(2s);
  EXPECT_EQ(value_at(a, 0, key("k")), "v");
  EXPECT_EQ(value_at(a, 0, key("unseen")), "(none)");
}

TEST(Metadata, DistinguishesTombstonesFromFullStore) {
  TrustingAuthenticator authenticator;
  AgentConfig config = make_config();
  config.swim.authenticator = &authenticator;
  AgentCluster a;
  Agent& agent = a[a.add(config)];
  constexpr std::size_t kQuota = kEntriesMax / kWriterQuotaDivisor;
  for (std::size_t i = 0; i < kQuota; ++i)
    ASSERT_TRUE(agent.put(a.now(), key(std::to_string(i)), {}));
  EXPECT_EQ(agent.put(a.now(), key("new"), {}).error(), WriteError::kFull);
  for (std::size_t i = 0; i < kQuota; ++i)
    ASSERT_TRUE(agent.erase(a.now(), key(std::to_string(i))));
  EXPECT_EQ(agent.put(a.now(), key("new"), {}).error(), WriteError::kTombstones);
  EXPECT_TRUE(agent.put(a.now(), key("0"), {}));
  agent.set_clock(a.now(), Wall{} + kEntryTtl + 1s);
  a.run(2 * kSyncInterval);
  EXPECT_TRUE(agent.put(a.now(), key("new"), {}));
}

TEST(SkewDetector, FollowsMajorityAndCountsEachMemberOnce) {
  const Wall noon = Wall{} + 12h;
  SkewDetector detector;
  detector.add({}, "a", noon);
  detector.add({}, "b", noon);
  for (int i = 0; i < 20; ++i) detector.add({}, "wrong", Wall{INT64_MAX});
  EXPECT_FALSE(detector.is_skewed({}, noon));
  EXPECT_TRUE(detector.is_skewed({}, Wall{} + 11h));
  EXPECT_TRUE(detector.is_skewed({}, Wall{} + 13h));
  EXPECT_FALSE(detector.is_skewed(Instant{} + 9min, noon + 9min));
  EXPECT_FALSE(detector.is_skewed(Instant{} + 11min, Wall{} + 13h));
}

TEST(MetadataWatch, StartsWithCurrentValuesAndRecoversFromGap) {
  AgentCluster a;
  start_cluster(a, 1);
  Watch watch(key("w/"), Watch::Match::kPrefix);
  const auto take_all = [&](const Store& store) {
    std::string out;
    while (const auto update = watch.peek(store)) {
      out += update->key.name + (update->deleted ? "-" : "=") +
             std::string(as_string_view(update->value)) + " ";
      watch.pop(*update);
    }
    return out;
  };
  for (const char* name : {"w/a", "w/b", "w/c", "other"}) put(a, 0, key(name), "1");
  EXPECT_EQ(take_all(a[0].shared().store()), "w/a=1 w/b=1 w/c=1 ");
  put(a, 0, key("w/a"), "2");
  ASSERT_TRUE(a[0].erase(a.now(), key("w/c")));
  watch.rescan();
  EXPECT_EQ(take_all(a[0].shared().store()), "w/a=2 w/c- ");
  watch.rescan();
  EXPECT_EQ(take_all(Store()), "w/a- w/b- ") << "evicted entries leave no tombstone";
}

}  // namespace
}  // namespace ginnel::swim::metadata
