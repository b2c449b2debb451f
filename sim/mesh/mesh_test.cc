// Gossip membership among full nodes behind NATs.
#include <gtest/gtest.h>

#include "node/members/gossip/cluster.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

struct IdleWorkload final : Workload {
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
};

// A hub and peers whose NATs allow no direct path between most of them.
class SimMesh : public ::testing::Test {
 protected:
  SimMesh() {
    network_.set_gossip(swim::Config::lan());
    hub_ = network_.add_hub("hub", sites_, site(NatKind::kOpen));
    world_.run_for(1s);
    for (const NatKind kind : {NatKind::kSymmetric, NatKind::kSymmetric, NatKind::kPortrestricted,
                               NatKind::kCgnatsym, NatKind::kFirewall}) {
      peers_.push_back(network_.add_peer("p" + std::to_string(peers_.size()), sites_, site(kind)));
    }
  }
  Site site(NatKind kind) {
    return sites_.add_site(kind, {.wan = symmetric_link({.delay = 12'500us})});
  }

  std::optional<swim::State> state(MachineId at, const std::string& name) {
    node::Node* node = network_.node(at);
    const auto member = node ? node->cluster().agent()->member(name) : std::nullopt;
    return member ? std::optional(member->state) : std::nullopt;
  }
  bool all_alive(std::size_t count, Nanoseconds limit) {
    return network_.wait(limit, [&] {
      return std::ranges::all_of(network_.nodes(), [&](MachineId machine) {
        node::Node* node = network_.node(machine);
        return node && node->cluster().agent()->swim().alive_count() == count;
      });
    });
  }
  bool all_others_see(const std::string& name, swim::State expected, MachineId except,
                      Nanoseconds limit) {
    return network_.wait(limit, [&] {
      return std::ranges::all_of(network_.nodes(), [&](MachineId machine) {
        return machine == except || state(machine, name) == expected;
      });
    });
  }
  std::size_t direct_pairs() {
    std::size_t out = 0;
    for (const MachineId a : peers_) {
      for (const MachineId b : peers_) {
        if (a == b) continue;
        const PathKind kind = network_.path(a, b);
        out += kind != PathKind::kNone && kind != PathKind::kRelayUdp;
      }
    }
    return out;
  }

  World world_{{.seed = 3, .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites_{world_};
  IdleWorkload workload_;
  Network network_{world_, workload_, 0.5};
  MachineId hub_;
  std::vector<MachineId> peers_;
};

TEST_F(SimMesh, ConvergesOverRelayWithoutHolePunching) {
  ASSERT_TRUE(all_alive(6, 20s));
  world_.run_for(5min);
  EXPECT_TRUE(all_alive(6, 1s));
  EXPECT_EQ(direct_pairs(), 0u);
}

TEST_F(SimMesh, CrashedMemberFailsAndRejoinsOnRestart) {
  ASSERT_TRUE(all_alive(6, 20s));
  world_.crash(peers_[1]);
  EXPECT_TRUE(all_others_see("p1", swim::State::kDead, peers_[1], 2min));
  world_.start(peers_[1]);
  EXPECT_TRUE(all_alive(6, 1min));
}

TEST_F(SimMesh, GracefulLeaveReachesAllMembers) {
  ASSERT_TRUE(all_alive(6, 20s));
  network_.node(peers_[2])->cluster().leave(world_.now());
  world_.poke(peers_[2]);
  world_.run_for(2s);
  network_.node(peers_[2])->leave(world_.now());
  world_.poke(peers_[2]);
  world_.run_for(100ms);
  world_.crash(peers_[2]);
  EXPECT_TRUE(all_others_see("p2", swim::State::kLeft, peers_[2], 30s));
}

// Suspending the machine simulates a partition.
TEST_F(SimMesh, MemberRejoinsAfterLongPartition) {
  ASSERT_TRUE(all_alive(6, 20s));
  world_.suspend(peers_[0]);
  ASSERT_TRUE(all_others_see("p0", swim::State::kDead, peers_[0], 2min));
  world_.run_for(10min);
  world_.resume(peers_[0]);
  EXPECT_TRUE(all_alive(6, 2min));
}

}  // namespace
}  // namespace ginnel::sim
