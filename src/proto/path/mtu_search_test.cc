#include "proto/path/mtu_search.h"

#include <gtest/gtest.h>

#include <deque>

#include "base/rng.h"

namespace ginnel::path {
namespace {

constexpr std::size_t kInterface = 1500;

// A fake path that drops packets above `path_mtu`.
class Path {
 public:
  explicit Path(std::size_t bytes) : path_mtu(bytes) {}

  void run() {
    while (search.next()) {
      now = std::max(now, *search.next());
      const auto size = search.poll_due(now, 10ms);
      if (size) ++probes;
      if (size && *size <= path_mtu) search.on_probe_acked(now, *size);
    }
  }

  // Returns the size of the next large probe, after answering a small one.
  std::optional<std::size_t> lose_probe() {
    now = *search.next();
    const auto size = search.poll_due(now, 10ms);
    if (size != kMtuMinBytes) return size;
    search.on_probe_acked(now, *size);
    return lose_probe();
  }

  std::size_t path_mtu;
  Instant now{1'000'000'000};
  MtuSearch search{kInterface};
  int probes = 0;
};

TEST(MtuSearch, FindsLargestWorkingSize) {
  for (const auto& [path_mtu, expected] :
       {std::pair(1500, 1500), {1492, 1480}, {1420, 1400}, {1300, 1280}}) {
    Path path(static_cast<std::size_t>(path_mtu));
    path.search.start(path.now);
    path.run();
    EXPECT_EQ(path.search.confirmed(), static_cast<std::size_t>(expected));
    EXPECT_TRUE(path.search.is_settled());
  }
}

TEST(MtuSearch, IgnoresAckForUnprobedSize) {
  Path path(1280);
  path.search.start(path.now);
  path.search.on_probe_acked(path.now, 9000);
  EXPECT_EQ(path.search.confirmed(), kMtuAssumedBytes);
  path.run();
  EXPECT_EQ(path.search.confirmed(), kMtuAssumedBytes);
}

TEST(MtuSearch, FindsMtuBelow1280) {
  for (const auto& [path_mtu, expected] :
       {std::pair(1240, 1240), {1124, 1120}, {600, 576}, {576, 576}}) {
    Path path(static_cast<std::size_t>(path_mtu));
    path.search.start(path.now);
    path.run();
    EXPECT_EQ(path.search.confirmed(), static_cast<std::size_t>(expected));
    EXPECT_TRUE(path.search.is_settled());
    path.now = path.now + MtuSearch::kSearchInterval;
    path.search.on_used(path.now);
    path.run();
    EXPECT_EQ(path.search.confirmed(), static_cast<std::size_t>(expected)) << "searched again";
  }
}

// If an outage lowered the MTU, programs would send smaller packets for minutes
// afterwards.
TEST(MtuSearch, OutageKeepsConfirmedMtu) {
  Path path(1500);
  path.search.start(path.now);
  path.run();
  path.path_mtu = 0;
  path.now = path.now + MtuSearch::kConfirmInterval;
  path.search.on_used(path.now);
  path.run();
  EXPECT_EQ(path.search.confirmed(), kInterface);
}

// On a lossy path, all small probes can be lost while a black hole stalls the traffic.
TEST(MtuSearch, RepeatsInconclusiveCheckOnNextUse) {
  Path path(kInterface);
  path.search.start(path.now);
  path.run();
  path.path_mtu = 0;
  path.now = path.now + MtuSearch::kConfirmInterval;
  path.search.on_used(path.now);
  path.run();
  path.path_mtu = 1280;
  path.search.on_used(path.now);
  path.run();
  EXPECT_EQ(path.search.confirmed(), 1280u);
}

// Until the search settles, no MTU is reported and large packets are fragmented.
TEST(MtuSearch, StaysUnsettledUntilSmallMtuIsFound) {
  Path path(1124);
  path.search.start(path.now);
  while (path.search.next()) {
    EXPECT_FALSE(path.search.is_settled());
    path.now = *path.search.next();
    const auto size = path.search.poll_due(path.now, 10ms);
    if (size && *size <= path.path_mtu) path.search.on_probe_acked(path.now, *size);
  }
  EXPECT_TRUE(path.search.is_settled());
}

TEST(MtuSearch, Assumes1280UntilSettled) {
  Path path(1500);
  path.search.start(path.now);
  EXPECT_EQ(path.search.confirmed(), kMtuAssumedBytes);
  EXPECT_FALSE(path.search.is_settled());
}

TEST(MtuSearch, DetectsMtuDecrease) {
  Path path(1500);
  path.search.start(path.now);
  path.run();
  path.path_mtu = 1420;
  path.search.on_used(path.now + MtuSearch::kConfirmInterval - 1ns);
  EXPECT_FALSE(path.search.running());
  path.now = path.now + MtuSearch::kConfirmInterval;
  const Instant checked = path.now;
  path.search.on_used(path.now);
  path.run();
  EXPECT_EQ(path.search.confirmed(), 1400u);
  EXPECT_LT(path.now - checked, 1s);
}

TEST(MtuSearch, ReconfirmsWithSingleProbe) {
  Path path(1400);
  path.search.start(path.now);
  path.run();
  path.probes = 0;
  path.now = path.now + MtuSearch::kConfirmInterval;
  path.search.on_used(path.now);
  path.run();
  EXPECT_EQ(path.probes, 1);
  EXPECT_EQ(path.search.confirmed(), 1400u);
}

TEST(MtuSearch, DetectsMtuIncrease) {
  Path path(1300);
  path.search.start(path.now);
  path.run();
  path.path_mtu = 1500;
  path.now = path.now + MtuSearch::kSearchInterval;
  path.search.on_used(path.now);
  path.run();
  EXPECT_EQ(path.search.confirmed(), 1500u);
}

TEST(MtuSearch, ToleratesLostConfirmationProbes) {
  Path path(1500);
  path.search.start(path.now);
  path.run();
  path.now = path.now + MtuSearch::kSearchInterval;
  path.search.on_used(path.now);
  for (int lost = 0; lost < MtuSearch::kConfirmedSizeTries - 1; ++lost) {
    EXPECT_EQ(path.lose_probe(), kInterface);
  }
  path.run();
  EXPECT_EQ(path.search.confirmed(), kInterface);
}

TEST(MtuSearch, ConservativeEstimateDropsFirst) {
  Path path(1500);
  path.search.start(path.now);
  path.run();
  path.search.on_used(path.now + MtuSearch::kConfirmInterval);
  for (int tries = 0; tries <= MtuSearch::kTriesUntilSuspect; ++tries) {
    EXPECT_EQ(path.search.conservative(), kInterface);
    path.lose_probe();
  }
  EXPECT_EQ(path.search.conservative(), kMtuAssumedBytes);
  EXPECT_EQ(path.search.confirmed(), kInterface);
  path.run();
  EXPECT_EQ(path.search.conservative(), kInterface);
}

// Returns the seconds per hour during which conservative() is below the true MTU.
double seconds_suspect(Nanoseconds rtt, double loss) {
  Rng rng = Rng::from_seed(1);
  MtuSearch search(kInterface);
  std::deque<std::pair<Instant, std::size_t>> responses;
  search.start({});
  double out = 0;
  for (Instant now; now < Instant{} + 1h; now = now + 25ms) {
    for (; !responses.empty() && responses.front().first <= now; responses.pop_front()) {
      search.on_probe_acked(now, responses.front().second);
    }
    search.on_used(now);
    const auto size = search.poll_due(now, rtt);
    if (size && !rng.chance(loss) && !rng.chance(loss)) responses.emplace_back(now + rtt, *size);
    if (search.conservative() < kInterface) out += 0.025;
  }
  return out;
}

// False suspicion is costly: packets are fragmented.
TEST(MtuSearch, RarelySuspectsMtuAtTenPercentLoss) { EXPECT_LT(seconds_suspect(200ms, 0.1), 3); }

TEST(MtuSearch, ToleratesHighRtt) { EXPECT_LT(seconds_suspect(600ms, 0), 1); }

TEST(MtuSearch, PacketTooLargeStepsDownImmediately) {
  Path path(1492);
  path.search.start(path.now);
  EXPECT_EQ(path.search.poll_due(path.now, {}), kInterface);
  path.search.on_packet_too_large(path.now, kInterface);
  path.run();
  EXPECT_EQ(path.search.confirmed(), 1480u);
  EXPECT_EQ(path.probes, 1);
}

TEST(MtuSearch, ExpiredResultIsReconfirmedOnNextUse) {
  Path path(kInterface);
  path.search.start(path.now);
  path.run();
  path.search.on_used(path.now);
  EXPECT_FALSE(path.search.running());
  path.search.expire(path.now);
  path.search.on_used(path.now);
  EXPECT_EQ(path.search.poll_due(path.now, {}), kInterface);
}

TEST(MtuSearch, RepeatedPacketTooLargeStepsDownOnce) {
  Path path(1400);
  path.search.start(path.now);
  for (int i = 0; i < 50; ++i) path.search.on_packet_too_large(path.now, kInterface);
  path.run();
  EXPECT_EQ(path.search.confirmed(), 1400u);
}

TEST(MtuSearch, InnerSizeAccountsForPadding) {
  EXPECT_EQ(inner_bytes(1500, 60), 1440u);
  EXPECT_EQ(inner_bytes(1400, 60), 1328u);  // 1340 would be padded to 1344
  EXPECT_EQ(inner_bytes(0, 60), inner_bytes(kMtuMinBytes, 60));
}

}  // namespace
}  // namespace ginnel::path
