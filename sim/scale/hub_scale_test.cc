// Many peers on one hub. `./dev bench fleet` measures larger networks.
#include <gtest/gtest.h>

#include "sim/scale/hub_scale.h"

namespace ginnel::sim {
namespace {

constexpr std::size_t kScalePeers = 60;

class HubScaleTest : public ::testing::Test {
 protected:
  static const HubScaleResult& result() {
    static const HubScaleResult out = run_hub_scale({.peers = kScalePeers, .seed = 1});
    return out;
  }
};

TEST_F(HubScaleTest, ConvergesAfterJoinsAndRestarts) { EXPECT_TRUE(result().complete); }

TEST_F(HubScaleTest, DeltaCostsAtMost550BytesPerChangeAnd1200PerJoin) {
  EXPECT_LE(result().changed_entry_bytes, 550);
  EXPECT_LE(result().added_entry_bytes, 1200);
  EXPECT_GT(result().added_entry_bytes, 0);
}

// About 800 bytes of each entry are its certificate. The constant covers other startup traffic,
// such as the Master announcement and PINGs.
TEST_F(HubScaleTest, SnapshotCostsAtMost1000BytesPerEntry) {
  EXPECT_LE(result().snapshot_bytes, 1000.0 * kScalePeers + 5000);
}

TEST_F(HubScaleTest, PeersReregisterWithinOneSecondOfRestart) {
  EXPECT_GT(result().recovery.duration, 0s);
  EXPECT_LE(result().recovery.duration, 1s);
}

TEST_F(HubScaleTest, RecoversFromStateLossWithoutThunderingHerd) {
  EXPECT_GT(result().recovery_without_state.duration, 0s);
  EXPECT_LE(result().recovery_without_state.duration, 10s);
  EXPECT_LE(result().recovery_without_state.peak_fraction, 0.25);
}

TEST_F(HubScaleTest, UsesAtMost13KiBPerPeerWithGossip) {
  const auto with_gossip =
      run_hub_scale({.peers = kScalePeers, .seed = 1, .gossip = swim::Config::wan()});
  EXPECT_LE(with_gossip.hub_bytes_per_peer, 13 << 10);
  EXPECT_LT(result().hub_bytes_per_peer, with_gossip.hub_bytes_per_peer);
}

}  // namespace
}  // namespace ginnel::sim
