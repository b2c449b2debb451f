#include "daemon/web_ui/roll_call.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "daemon/web_ui/feed.h"

namespace ginnel::page {
namespace {

class RollCallTest : public testing::Test {
 protected:
  void add(std::size_t count, const PathInfo& path) {
    while (count-- > 0) {
      const auto id =
          Id::parse("C00112233-4455-8677-8899-aabbccdd" + std::to_string(1000 + peers_.size()));
      peers_.push_back({.id = id.value(), .state = PeerState::kOnline, .path = path});
    }
  }
  RollCall::Round round() {
    call_.choose(Instant{}, peers_);
    return call_.round(
        [this](const Id& id) { return *std::ranges::find(peers_, id, &PeerInfo::id); });
  }
  // From the last packet of the first peer.
  Nanoseconds time_until_silent() {
    round();
    ++peers_[0].rx_bytes;
    Nanoseconds time = Feed::kTick;
    while (round().silent.empty() && time < 60s) time += Feed::kTick;
    return time;
  }

  std::vector<PeerInfo> peers_;
  RollCall call_;
};

TEST_F(RollCallTest, ADeadPeerIsSilentWithinTwoSecondsAndOnePacketClearsIt) {
  add(1, {.kind = PathKind::kDirect, .rtt = 30ms});
  EXPECT_EQ(time_until_silent(), 1250ms);
  ++peers_[0].rx_bytes;
  EXPECT_TRUE(round().silent.empty());
}

TEST_F(RollCallTest, AFarPeerHasMoreTime) {
  add(1, {.kind = PathKind::kDirect, .rtt = 1s});
  EXPECT_EQ(time_until_silent(), 2250ms);
}

TEST_F(RollCallTest, InALargeNetworkItOpensNoSessionAndCallsFew) {
  add(500, {});
  add(3, {.kind = PathKind::kDirect});
  EXPECT_EQ(round().to_ping.size(), 3u);
  add(100, {.kind = PathKind::kDirect});
  EXPECT_EQ(round().to_ping.size(), RollCall::kPeersMax);
}

}  // namespace
}  // namespace ginnel::page
