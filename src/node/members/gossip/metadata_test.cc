// The metadata store in a network with access rules, under which only writers and hubs can vouch
// for an entry.
#include "base/testing/sweep.h"
#include "node/members/gossip/cluster.h"
#include "node/testing/administered_network.h"
#include "proto/acl/testing/rules.h"
#include "proto/swim/metadata/write_error.h"

namespace ginnel::node {
namespace {

class MeshMetadata : public AdministeredNetwork {
 protected:
  using Contents = std::map<std::string, std::string>;

  // One hub, which is also the admin.
  void SetUp() override {
    gossip_ = swim::Config::wan();
    NodeTest::SetUp();  // NOLINT(bugprone-parent-virtual-call)
    wire_.drop = [this](const Endpoint& from, const Endpoint& to) {
      return cuts_.contains(std::minmax(from.address, to.address));
    };
    machines_["hub"] = hub_;
    ASSERT_TRUE(at("hub").admin().apply_policy(
        now(), {.rules = {acl::testing::rule("job=write", "*", "metadata/*")}}, 0s));
    add_synced("writer", {.tags = {{"job", "write"}}});
    add_synced("reader");
  }

  swim::Agent& agent(const std::string& name) { return *at(name).cluster().agent(); }
  bool syncs(const std::string& name) {
    return wire_.run(120s, [&] { return check_synced(agent(name).shared(), now()).has_value(); });
  }
  void add_synced(const std::string& name, const InviteOptions& options = {}) {
    ASSERT_TRUE(add(name, at("hub").admin().invite(now(), options).value()));
    ASSERT_TRUE(syncs(name));
    wait(3s);
  }
  Contents contents(const std::string& name) {
    Contents out;
    for (const auto& item : agent(name).shared().list({}))
      out[item.key.name] = as_string_view(item.value);
    return out;
  }
  void put(const std::string& name, const std::string& key, const std::string& value = "v") {
    ASSERT_TRUE(agent(name).put(now(), {.name = key}, bytes_of(value)));
    expected_[key] = value;
  }
  void erase(const std::string& name, const std::string& key) {
    if (agent(name).erase(now(), {.name = key})) expected_.erase(key);
  }
  void expect_converges(const std::string& name) {
    for (int i = 0; i < 600 && contents(name) != expected_; ++i) wait(1s);
    EXPECT_EQ(contents(name), expected_) << name;
  }
  void expect_survives_restarts() {
    stop("reader");
    restart("hub");
    EXPECT_EQ(contents("hub"), expected_);
    add_synced("newcomer");
    EXPECT_EQ(contents("newcomer"), expected_);
  }

  Contents expected_;
};

TEST_F(MeshMetadata, EntryOutlivesExpiredWriter) {
  put("writer", "k");
  expect_converges("hub");
  stop("writer");
  for (int month = 0; month < 14; ++month) {
    skip_ahead(30 * 24h);
    wait(70s);
  }
  expect_survives_restarts();
}

TEST_F(MeshMetadata, EntryOutlivesRevokedWriter) {
  put("writer", "k");
  expect_converges("hub");
  ASSERT_TRUE(at("hub").admin().revoke(now(), "writer"));
  stop("writer");
  wait(60s);
  expect_survives_restarts();
}

TEST_F(MeshMetadata, BurstOutlivesWriterThatLeavesAtOnce) {
  for (int i = 0; i < 1000; ++i) put("writer", std::to_string(i));
  at("writer").cluster().leave(now());
  wait(1s);
  stop("writer");
  expect_survives_restarts();
}

TEST_F(MeshMetadata, WriteWithoutHubReachesItThroughReader) {
  (void)reaches("writer", "reader");  // finds a direct path
  wait(10s);
  stop("hub");
  put("writer", "k");
  expect_converges("reader");
  stop("writer");
  // As if the writer had been offline when the hub stopped.
  std::erase_if(machines_.at("hub")->disk,
                [](const auto& row) { return row.first.starts_with(kRegistrationRowPrefix); });
  restart("hub");
  expect_converges("hub");
  expect_survives_restarts();
}

TEST_F(MeshMetadata, LongAbsentHubDoesNotResurrectDeletedKey) {
  add_synced("hub-b", {.role = Role::kHub, .name = "hub-b"});
  put("writer", "kept");
  put("writer", "deleted");
  expect_converges("hub-b");
  stop("hub-b");
  erase("writer", "deleted");
  expect_converges("hub");
  stop("writer");
  skip_ahead(swim::metadata::kEntryTtl + 1h);
  wait(60s);
  for (const char* name : {"hub", "reader", "hub-b"}) restart(name);
  wait(120s);
  for (const char* name : {"hub", "reader", "hub-b"}) expect_converges(name);
}

TEST_F(MeshMetadata, NewHubRemembersDeletionsFromBeforeItsTime) {
  add_synced("hub-b", {.role = Role::kHub, .name = "hub-b"});
  put("writer", "kept");
  put("writer", "deleted");
  expect_converges("hub-b");
  stop("hub-b");
  erase("writer", "deleted");
  expect_converges("hub");
  for (const char* name : {"writer", "reader"}) stop(name);
  skip_ahead(swim::metadata::kEntryTtl + 1h);
  wait(60s);
  add_synced("hub-c", {.role = Role::kHub, .name = "hub-c"});
  stop("hub");
  for (const char* name : {"hub-c", "hub-b"}) restart(name);
  wait(120s);
  for (const char* name : {"hub-c", "hub-b"}) expect_converges(name);
}

TEST_F(MeshMetadata, PeerKeepsItsWritesOnDiskUntilHubHasThem) {
  put("writer", "deleted");
  expect_converges("hub");
  for (const char* name : {"hub", "reader"}) stop(name);
  put("writer", "k");
  erase("writer", "deleted");
  for (int i = 0; i < 2; ++i) {
    wait(1min);
    skip_ahead(swim::metadata::kEntryTtl + 1h);
    wait(1min);
    restart("writer");
  }
  restart("hub");
  expect_converges("hub");
  wait(10min);
  restart("writer");
  EXPECT_TRUE(contents("writer").empty());
}

TEST_F(MeshMetadata, PeerUndoesOfflineWritesThatAreNoLongerAllowed) {
  put("writer", "kept");
  expect_converges("hub");
  for (const char* name : {"hub", "reader"}) cut("writer", name);
  ASSERT_TRUE(agent("writer").put(now(), {.name = "denied"}, bytes_of("v")));
  ASSERT_TRUE(agent("writer").erase(now(), {.name = "kept"}));
  ASSERT_TRUE(at("hub").admin().tag(now(), "writer", {}, {"job"}));
  wait(2min);
  cuts_.clear();
  for (const char* name : {"writer", "hub"}) expect_converges(name);
  wait(1min);
  restart("writer");
  EXPECT_FALSE(contents("writer").contains("denied"));
}

TEST_F(MeshMetadata, OfflineWriteSurvivesRenameOfItsWriter) {
  for (const char* name : {"hub", "reader"}) cut("writer", name);
  put("writer", "k");
  ASSERT_TRUE(at("hub").admin().rename(now(), "writer", "author"));
  wait(2min);
  cuts_.clear();
  for (const char* name : {"hub", "reader"}) expect_converges(name);
}

TEST_F(MeshMetadata, SlowPeerReportsItsClockAndHubIsUnaffected) {
  put("writer", "k");
  expect_converges("hub");
  stop("writer");
  wait(11min);  // only the reader's clock is left to compare with
  at("reader").set_wall(now(), wall() + -10min);
  wait(5min);
  EXPECT_EQ(check_synced(agent("reader").shared(), now()).error().code, Errc::kClock);
  EXPECT_TRUE(check_synced(agent("hub").shared(), now()));
  EXPECT_TRUE(agent("hub").shared().can_order_writes(now()));
}

class RandomMetadata : public MeshMetadata, public ::testing::WithParamInterface<int> {};

// Whatever crashes or is cut off, the last write to each key ends up on every member.
TEST_P(RandomMetadata, ConvergesToLastWrites) {
  add_synced("hub-b", {.role = Role::kHub, .name = "hub-b"});
  add_synced("writer-b", {.tags = {{"job", "write"}}});
  const std::vector<std::string> names{"writer", "writer-b", "hub", "hub-b", "reader"};
  Rng random = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  const auto is_down = [&](const std::string& name) { return machines_.at(name)->host->down; };
  for (int step = 0; step < 120; ++step) {
    const std::string& writer = names[random.below(2)];
    const std::string& victim = names[random.below(names.size())];
    const std::string key = std::to_string(random.below(24));
    const auto action = random.below(12);
    if (action < 4 && !is_down(writer)) {
      put(writer, key, std::to_string(step) + std::string(action == 0 ? 3000 : 0, '.'));
    } else if (action < 6 && !is_down(writer)) {
      erase(writer, key);
    } else if (action < 10) {
      if (action == 9) {
        stop(victim);
      } else {
        restart(victim);
      }
    } else if (action == 10) {
      cut(victim, names[random.below(names.size())]);
    } else {
      cuts_.clear();
    }
    wait(random.between(1ms, 5s));
  }
  cuts_.clear();
  for (const std::string& name : names) {
    if (is_down(name)) restart(name);
  }
  for (const std::string& name : names) expect_converges(name);
  for (const std::string& name : names) stop(name);
  expect_survives_restarts();
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomMetadata, ::testing::Range(0, sweep_size(2, 8)));

}  // namespace
}  // namespace ginnel::node
