// Peer selection and address validation in a partially connected cluster.
#include "proto/swim/topology.h"

#include <gtest/gtest.h>

#include "proto/swim/testing/cluster.h"

namespace ginnel::swim {
namespace {

using testing::Cluster;

// Each member reaches only its two neighbors.
class RingTopology final : public Topology {
 public:
  RingTopology(std::size_t self, std::size_t size)
      : prev_(Cluster::name_of((self + size - 1) % size)),
        next_(Cluster::name_of((self + 1) % size)) {}

  bool is_reachable(std::string_view name) const override { return name == prev_ || name == next_; }
  bool admits(std::string_view name, const Endpoint& at) const override {
    return !only_at_ || at == *only_at_ || name != "victim";
  }
  void allow_victim_only_at(const Endpoint& at) { only_at_ = at; }

 private:
  std::string prev_;
  std::string next_;
  std::optional<Endpoint> only_at_;
};

class TopologyTest : public ::testing::Test {
 protected:
  static constexpr std::size_t kMembers = 8;

  static bool are_adjacent(std::size_t a, std::size_t b) {
    return (a + 1) % kMembers == b || (b + 1) % kMembers == a;
  }
  void SetUp() override {
    for (std::size_t i = 0; i < kMembers; ++i) rings_.emplace_back(i, kMembers);
    for (std::size_t i = 0; i < kMembers; ++i) {
      cluster_.add();
      cluster_[i].set_topology(&rings_[i]);
      if (i > 0) cluster_.join(i, i - 1);
    }
  }

  std::deque<RingTopology> rings_;
  std::set<std::pair<std::size_t, std::size_t>> non_adjacent_sends_;
  bool watching_ = false;
  Cluster cluster_{{.allows = [this](std::size_t from, std::size_t to, bool) {
    if (watching_ && !are_adjacent(from, to)) non_adjacent_sends_.emplace(from, to);
    return are_adjacent(from, to);
  }}};
};

// Gossip must not create new connections between nodes.
TEST(TopologyProgress, ExtendsAStreamOnlyWithinALimit) {
  struct Trickling final : Topology {
    bool is_reachable(std::string_view) const override { return true; }
    bool admits(std::string_view, const Endpoint&) const override { return true; }
    Instant last_progress(const Endpoint&) const override { return now; }
    Instant now;
  } topology;
  Cluster c;
  c.start(1);
  c[0].set_topology(&topology);
  const StreamId stream = *c[0].accept_stream(c.now(), Cluster::endpoint_of(9));
  const auto is_open_after = [&](int seconds) {
    for (int i = 0; i < seconds; ++i) {
      topology.now = c.now();
      c.run(1s);
    }
    return c[0].is_open(stream);
  };
  EXPECT_TRUE(is_open_after(240));
  EXPECT_FALSE(is_open_after(120));
}

TEST_F(TopologyTest, RingConvergesUsingOnlyNeighbors) {
  watching_ = true;
  cluster_.run(60s);
  for (std::size_t i = 0; i < kMembers; ++i) EXPECT_EQ(cluster_[i].alive_count(), kMembers) << i;
  EXPECT_TRUE(non_adjacent_sends_.empty());
}

TEST_F(TopologyTest, FailurePropagatesAroundRing) {
  cluster_.run(60s);
  cluster_.kill(3);
  cluster_.run(60s);
  for (std::size_t i = 0; i < kMembers; ++i) {
    if (i == 3) continue;
    EXPECT_EQ(cluster_[i].member("n3")->state, State::kDead) << i;
  }
}

// Two nodes that restart while no hub is reachable may join only each other.
TEST_F(TopologyTest, MembersThatLeftAreFoundAgain) {
  cluster_.run(60s);
  for (const std::size_t i : {kMembers - 1, kMembers - 2}) {  // no seeds of the others
    cluster_[i].leave(cluster_.now(), 5s);
    cluster_.flush(i);
    cluster_.run(10s);
  }
  for (const std::size_t i : {kMembers - 1, kMembers - 2}) {
    cluster_.restart(i, Config::lan());
    cluster_[i].set_topology(&rings_[i]);
  }
  cluster_.join(kMembers - 1, kMembers - 2);
  cluster_.run(5min);
  EXPECT_TRUE(cluster_.all_see_alive(kMembers));
}

TEST_F(TopologyTest, RejectsNameAtUnadmittedAddress) {
  cluster_.run(10s);
  rings_[0].allow_victim_only_at(Cluster::endpoint_of(50));
  Config impostor;
  impostor.name = "victim";
  impostor.advertise = Cluster::endpoint_of(1);
  const ByteVector forged =
      encode(Alive{Incarnation(9), impostor.name, impostor.advertise, {}, Vsn{}});
  ByteVector bytes = forged;
  cluster_[0].handle_datagram(cluster_.now(), kSocket, Cluster::endpoint_of(1), bytes);
  EXPECT_FALSE(cluster_[0].member("victim"));
  EXPECT_EQ(cluster_[0].dropped(Drop::kNotAdmitted), 1u);
  ByteVector genuine =
      encode(Alive{Incarnation(9), impostor.name, Cluster::endpoint_of(50), {}, Vsn{}});
  cluster_[0].handle_datagram(cluster_.now(), kSocket, Cluster::endpoint_of(1), genuine);
  EXPECT_TRUE(cluster_[0].member("victim"));
}

TEST(DigestComparison, SyncsOnRepeatedDifferenceAndThenBacksOff) {
  using enum DigestComparison::Action;
  DigestComparison comparison;
  const auto update = [&](Nanoseconds at, std::uint64_t difference) {
    return comparison.update(Instant{} + at, difference, 60s);
  };
  EXPECT_EQ(update(0s, 0), kNone);
  EXPECT_EQ(update(5s, 1), kCompareAgain);
  EXPECT_EQ(update(10s, 2), kCompareAgain);
  EXPECT_EQ(update(15s, 2), kPushPull);
  EXPECT_EQ(update(44s, 2), kNone);
  EXPECT_EQ(update(45s, 2), kCompareAgain);
  EXPECT_EQ(update(50s, 2), kPushPull);
  EXPECT_EQ(update(109s, 2), kNone);
  EXPECT_EQ(update(110s, 3), kCompareAgain);
  EXPECT_EQ(update(170s, 4), kPushPull) << "constant churn";
}

}  // namespace
}  // namespace ginnel::swim
