#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

#include "base/testing/sweep.h"
#include "base/writer.h"
#include "sim/links/cbr_flow.h"
#include "sim/links/link_experiment.h"
#include "sim/links/schedule.h"
#include "sim/links/score.h"

namespace ginnel::sim::links {
namespace {

struct Measurement {
  double mbits = 0;
  double share = 0;  // bandwidth share against cross traffic
  double wire_per_payload = 0;
  double loss = 0;
  double dropped = 0;  // by the queue or the policer
};
Measurement measure(LinkExperiment& experiment, Nanoseconds time) {
  const auto counts = [&] {
    const LossyLink::Counts& link = experiment.uplink.link.counts;
    return std::array{experiment.delivered_bytes(),
                      experiment.cross_traffic_bytes(),
                      experiment.wire_bytes(),
                      link.lost,
                      link.packets,
                      link.queue_drops + link.policer_drops};
  };
  const auto before = counts();
  experiment.run(time);
  const auto delta = [&](std::size_t i) { return static_cast<double>(counts()[i] - before[i]); };
  return {delta(0) * 8e-6 / seconds(time), delta(0) / (delta(0) + delta(1)), delta(2) / delta(0),
          delta(3) / delta(4), delta(5) / delta(4)};
}

TEST(Links, PlainTcpCollapsesOnLossyHighRttLink) {
  LinkExperiment experiment({.link = {.delay = 50ms, .loss = 0.01}, .route = Route::kBare});
  experiment.run(10s);
  EXPECT_LT(experiment.delivered_bytes(), 5'000'000u);
}

TEST(Links, TunneledTcpFillsLossyHighRttLink) {
  LinkExperiment experiment({.link = {.delay = 50ms, .loss = 0.01}});
  experiment.run(10s);
  EXPECT_GT(experiment.delivered_bytes(), 70'000'000u);
}

// The theoretical minimum is 1.154 wire bytes per payload byte. The run is long because up to a
// second of data may still be head-of-line blocked at the end.
TEST(Links, OverheadIsLowAtTenPercentLoss) {
  LinkExperiment experiment({.link = {.rate = 2.5e6, .delay = 100ms, .loss = 0.1}});
  experiment.run(20s);
  const std::uint64_t duplicates = experiment.far.receiver.stats().duplicates;
  const Measurement result = measure(experiment, 100s);
  EXPECT_GT(result.mbits, 15);
  EXPECT_LT(result.wire_per_payload, 1.254);
  EXPECT_LT(experiment.far.receiver.stats().duplicates - duplicates, 700u);  // of 150,000 packets
}

TEST(Links, RelayedMessagesDoNotFloodPolicer) {
  LinkExperiment experiment({.link = {.delay = 25ms, .policer = 2.5e6, .policer_burst = 32'500},
                             .route = Route::kRelayed,
                             .load = Load::kMessages});
  const Measurement result = measure(experiment, 20s);
  EXPECT_GT(result.mbits, 16);
  EXPECT_LT(result.wire_per_payload, 1.2);  // headers and ACKs alone make 1.10
}

TEST(Links, PauseCostsAboutItsOwnLength) {
  for (const Route route : {Route::kHub, Route::kDirect, Route::kRelayed}) {
    for (const bool repair : {true, false}) {
      for (const bool is_upload : {false, true}) {
        LinkExperiment experiment({.link = {.rate = 5e5, .queue = 200ms, .delay = 25ms},
                                   .route = route,
                                   .repair = repair,
                                   .load = is_upload ? Load::kNone : Load::kTcp,
                                   .reverse_tcp = is_upload});
        experiment.run(8s);
        EXPECT_LE(seconds(stall_after_pause(experiment, 8s)), 9)
            << "route " << static_cast<int>(route) << ", repair " << repair << ", upload "
            << is_upload;
      }
    }
  }
}

TEST(Links, UploadDoesNotStarveDownloadOnAsymmetricLink) {
  LinkExperiment experiment({.link = {.rate = 6.25e6, .delay = 75ms},
                             .reverse_link = LossyLinkConfig{.rate = 2.5e5, .delay = 75ms},
                             .route = Route::kHub,
                             .uses_bbr = true,
                             .reverse_tcp = true});
  experiment.run(8s);
  EXPECT_GT(measure(experiment, 12s).mbits, 37);
}

TEST(Links, KeepsUpWithBbrOnVaryingLinks) {
  std::vector<double> goodput, delay;
  for (const ScoredLink& link : generated_links(LinkSet::kTuning)) {
    const Score own = score({}, link, 0.01),
                bbr = score({.route = Route::kBare, .uses_bbr = true}, link, 0.01);
    goodput.push_back(own.mbits / bbr.mbits);
    delay.push_back(own.delay_ms / bbr.delay_ms);
  }
  EXPECT_GT(quantile(goodput, 0.5), 0.9);
  EXPECT_LT(quantile(delay, 0.5), 1.1);  // varies by about 10% between seeds
}

std::vector<ScoredLink> links_from_recording(LinkSet set, const char* text) {
  std::string directory = ::testing::TempDir() + "traces-XXXXXX";
  if (!::mkdtemp(directory.data())) return {};
  std::ofstream(directory + "/link.down") << text;
  std::vector<ScoredLink> out = recorded_links(set, directory);
  std::filesystem::remove_all(directory);
  return out;
}

TEST(Links, TuningAndValidationUseSeparateHalves) {
  const auto tuning = links_from_recording(LinkSet::kTuning, "80000\n");
  const auto validation = links_from_recording(LinkSet::kValidation, "80000\n");
  ASSERT_FALSE(tuning.empty() || validation.empty());
  EXPECT_EQ((tuning.back().forward.trace_offset + tuning.back().duration) / 1s, 40);
  EXPECT_EQ(validation.front().forward.trace_offset / 1s, 40);
  EXPECT_EQ((validation.back().forward.trace_offset + validation.back().duration) / 1s, 80);
}

TEST(Links, ScoreRepeatsShortRecording) {
  const auto recorded = links_from_recording(LinkSet::kTuning, "4\n");  // 3 Mbit/s
  ASSERT_FALSE(recorded.empty());
  EXPECT_NEAR(score({}, recorded.front(), 0).mbits, 2.5, 0.5);
}

TEST(Links, SparseFlowAvoidsRetransmissionDelay) {
  LinkExperiment experiment(
      {.link = {.delay = 50ms, .loss = 0.05}, .load = Load::kNone, .pings = true});
  experiment.run(30s);
  EXPECT_LE(quantile(experiment.pings(), 0.99), 135);
}

TEST(Links, SparseFlowToleratesBurstLoss) {
  LinkExperiment experiment({.link = {.delay = 50ms, .burst_enter = 0.005, .burst_leave = 0.2},
                             .load = Load::kNone,
                             .pings = true});
  experiment.run(120s);
  EXPECT_LE(quantile(experiment.pings(), 0.99), 135);
}

// A 1% loss rate is a hard case, because the sender underestimates it half of the time.
TEST(Links, SparseFlowRarelyRetransmitsAtOnePercentLoss) {
  LinkExperiment experiment(
      {.link = {.delay = 50ms, .loss = 0.01}, .load = Load::kNone, .pings = true});
  experiment.run(60s);
  const auto is_late = [](double ms) { return ms > 135; };
  const auto initial = std::ranges::count_if(experiment.pings(), is_late);
  experiment.run(45min);
  EXPECT_LE(std::ranges::count_if(experiment.pings(), is_late) - initial, 4);  // of 81,000 pings
}

// From UDPspeeder#129.
TEST(Links, StopsDuplicationThatOverloadsBottleneck) {
  for (const LossyLinkConfig& link : {LossyLinkConfig{.policer = 25e3, .policer_burst = 8e3},
                                      LossyLinkConfig{.rate = 25e3, .queue = 200ms}}) {
    LinkExperiment experiment({.link = link, .load = Load::kNone});
    CbrFlow flow(experiment, 188, 20ms);
    flow.run(3s);
    for (SharedLink* wire : {&experiment.uplink, &experiment.downlink})
      wire->link.set({.is_down = true});
    flow.run(300ms);
    for (SharedLink* wire : {&experiment.uplink, &experiment.downlink}) wire->link.set(link);
    flow.run(15s);
    EXPECT_LT(flow.run(20s).late, 0.01);
  }
}

TEST(Links, ContinuesDuplicationUnderHeavyRandomLoss) {
  LinkExperiment experiment({.link = {.loss = 0.25}, .load = Load::kNone});
  CbrFlow flow(experiment, 100, 33ms);
  flow.run(30s);
  EXPECT_LT(flow.run(60s).late, 0.05);
}

// From UDPspeeder#351.
TEST(Links, ProbingDoesNotThrottleConstantRateVideo) {
  LinkExperiment experiment(
      {.link = {.rate = 375e3, .burst_enter = 0.005, .burst_leave = 0.2}, .load = Load::kNone});
  EXPECT_LT(CbrFlow(experiment, 1228, 6666us).run(90s).lost, 0.003);
}

double share_against(CrossTraffic tcp, const LossyLinkConfig& link) {
  LinkExperiment experiment({.link = link,
                             .load = Load::kGreedy,
                             .cross_traffic = tcp,
                             .cross_traffic_start = 2s,
                             .scheduling_jitter = 1ms});
  experiment.run(15s);
  return measure(experiment, 60s).share;
}

// Each side keeps about a fifth or more, or a sixth against BBR in a queue of one BDP.
TEST(Links, NeitherStarvesNorIsStarvedByTcp) {
  for (const CrossTraffic tcp : {CrossTraffic::kCubic, CrossTraffic::kBbr}) {
    for (const LossyLinkConfig& link :
         {LossyLinkConfig{.rate = 2.5e6, .queue = 15ms, .delay = 25ms},
          {.rate = 2.5e6, .queue = 50ms, .delay = 50ms},
          {.rate = 1.25e6, .queue = 50ms, .delay = 100ms},
          {.rate = 1.25e6, .queue = 50ms, .delay = 25ms},
          {.rate = 1.25e6, .queue = 300ms, .delay = 25ms}}) {
      const bool is_worst_case = tcp == CrossTraffic::kBbr && link.queue == 2 * link.delay;
      EXPECT_NEAR(share_against(tcp, link), 0.5, is_worst_case ? 0.37 : 0.32)
          << static_cast<int>(tcp) << ", delay " << link.delay / 1ms << ", queue "
          << link.queue / 1ms;
    }
  }
}

// Without a queue, any headroom for CUBIC is bandwidth that a lone tunnel would leave unused.
TEST(Links, SharesPolicerWithTcp) {
  const LossyLinkConfig link{.delay = 25ms, .policer = 2.5e6};
  EXPECT_NEAR(share_against(CrossTraffic::kBbr, link), 0.5, 0.3);
  EXPECT_NEAR(share_against(CrossTraffic::kCubic, link), 0.5, 0.38);
}

TEST(Links, ThreeTunnelsShareWithinTwoToOne) {
  for (const Nanoseconds delay : {10ms, 20ms, 50ms}) {
    LinkExperiment experiment({.link = {.rate = 2.5e6, .delay = delay},
                               .load = Load::kNone,
                               .cross_traffic = CrossTraffic::kTunnel,
                               .cross_traffic_start = 1300ms,
                               .cross_tunnels = 3,
                               .scheduling_jitter = 1ms});
    experiment.run(60s);
    const auto [low, high] = std::ranges::minmax(experiment.cross_tunnel_bytes());
    EXPECT_LT(high, 2 * low) << delay / 1ms;
  }
}

// Each tunnel could take the drops that the others cause for random loss, and compensate for them.
TEST(Links, ThreeTunnelsDoNotFloodShortQueueOrPolicer) {
  const auto dropped = [](const LossyLinkConfig& link, Nanoseconds stagger) {
    LinkExperiment experiment({.link = link,
                               .load = Load::kGreedy,
                               .cross_traffic = CrossTraffic::kTunnel,
                               .cross_traffic_start = stagger,
                               .cross_tunnels = 2});
    experiment.run(10s);
    return measure(experiment, 20s).dropped;
  };
  EXPECT_LT(dropped({.delay = 25ms, .policer = 2.5e6}, 2s), 0.1);
  std::vector<double> runs;  // these vary from 2% to 9%
  for (Nanoseconds stagger = 1900ms; stagger <= 2100ms; stagger += 50ms)
    runs.push_back(dropped({.rate = 2.5e6, .queue = 15ms, .delay = 30ms}, stagger));
  EXPECT_LT(quantile(runs, 0.5), 0.08);
}

// The queue is shorter than a data packet, so it drops an ACK that follows one closely.
TEST(Links, AcksDoNotOverflowTinyQueue) {
  LinkExperiment experiment({.link = {.rate = 37'500, .queue = 25ms, .delay = 75ms, .loss = 0.02}});
  experiment.run(20s);
  const Measurement result = measure(experiment, 60s);
  EXPECT_LT(result.dropped, 0.1);
  EXPECT_GT(result.mbits, 0.15);
}

// At 50 kbit/s, a packet takes 240 ms.
TEST(Links, DoesNotFloodVerySlowLink) {
  for (const Nanoseconds queue : {50ms, 300ms, 1000ms}) {
    LinkExperiment experiment({.link = {.rate = 6250, .queue = queue, .delay = 150ms}});
    experiment.run(20s);
    const Measurement result = measure(experiment, 300s);
    EXPECT_LT(result.dropped, 0.1) << queue / 1ms;
    EXPECT_GT(result.mbits, 0.025) << queue / 1ms;
  }
}

// Models a hub's uplink. Latecomers never see an empty queue; unless they probe for it, over half
// of all packets are dropped.
TEST(Links, LatecomersDetectStandingQueue) {
  for (const Nanoseconds stagger : {150ms, 185ms, 300ms}) {
    LinkExperiment experiment({.link = {.rate = 2.5e6, .delay = 10ms},
                               .load = Load::kGreedy,
                               .cross_traffic = CrossTraffic::kTunnel,
                               .cross_traffic_start = stagger,
                               .cross_tunnels = 5});
    experiment.run(15s);
    EXPECT_LT(measure(experiment, 10s).dropped, 0.25) << stagger / 1ms;
  }
}

// Queue growth while we are app-limited is no evidence of the path's bandwidth.
TEST(Links, RampsUpAfterAppLimitedPeriodWithCrossTraffic) {
  for (const Nanoseconds start : {2s, 4s, 6s, 9s, 20s}) {
    LinkExperiment experiment({.link = {.rate = 1.25e6, .queue = 400ms, .delay = 20ms},
                               .load = Load::kGreedy,
                               .load_start = start,
                               .pings = true,
                               .cross_traffic = CrossTraffic::kCubic});
    experiment.run(start + 4s);
    EXPECT_GE(measure(experiment, 3s).mbits, 1.5) << start / 1s;
  }
}

TEST(Links, ToleratesLoadDependentLoss) {
  LinkExperiment experiment(
      {.link = {.delay = 150ms, .loss_at_rate = {{1.25e6, 0}, {5e6, 0.014}, {12.5e6, 0.1}}},
       .load = Load::kGreedy});
  experiment.run(15s);
  const Measurement result = measure(experiment, 10s);
  EXPECT_GE(result.mbits, 50);
}

TEST(Links, DistinguishesJitterFromQueuing) {
  LinkExperiment experiment(
      {.link = {.rate = 2.5e6, .jitter = 50ms, .preserves_order = true, .loss = 0.1}});
  experiment.run(10s);
  EXPECT_GE(measure(experiment, 10s).mbits, 12);
}

// With these seeds, jitter makes the first losses look like an overflowing queue.
TEST(Links, JitterWithRandomLossDoesNotCauseRepeatedBackoffs) {
  for (const std::uint64_t seed : {7u, 18u, 66u, 77u}) {
    LinkExperiment experiment(
        {.link = {.rate = 2.5e6, .jitter = 50ms, .preserves_order = true, .loss = 0.1},
         .load = Load::kNone,
         .pings = seed % 2 == 1,
         .tcp_window = 16e6,
         .seed = seed});
    experiment.run(5s);
    experiment.tcp().start();
    experiment.run(8s);
    EXPECT_GE(measure(experiment, 8s).mbits, 10) << seed;
  }
}

// Models Wi-Fi background scans (picoquic#1697).
TEST(Links, FillsLinkWithPeriodicPauses) {
  LinkExperiment experiment(
      {.link = {.rate = 2.5e6, .delay = 20ms, .pause = 100ms, .pause_period = 500ms, .loss = 0.01},
       .load = Load::kGreedy});
  experiment.run(10s);
  EXPECT_GE(measure(experiment, 10s).mbits, 16.0);
}

TEST(Links, StarvedHostKeepsUpWithPlainTcp) {
  std::vector<double> ratios;
  for (std::uint64_t seed = 1; seed <= sweep_size(8u, 30u); ++seed) {
    Rng rng = Rng::from_seed(seed);
    const LossyLinkConfig link{
        .rate = 1e6, .queue = rng.between(20ms, 200ms), .delay = rng.between(10ms, 150ms)};
    const Nanoseconds length = rng.between(10ms, 150ms);
    const Starvation starvation{.period = length + rng.between(length / 8, 2 * length),
                                .pause = length,
                                .is_irregular = seed % 3 == 0};
    const auto goodput = [&](Route route) {
      LinkExperiment experiment({.link = link, .route = route});
      (seed % 4 == 0 ? experiment.far : experiment.near).starvation = starvation;
      experiment.run(10s);
      return measure(experiment, 12s).mbits;
    };
    ratios.push_back(goodput(Route::kCore) / goodput(Route::kBare));
    EXPECT_GT(ratios.back(), 0.5) << seed;
  }
  EXPECT_GT(quantile(ratios, 0.1), 0.75);  // headers alone make it 0.95
}

// Each download is a new flow, and is app-limited for most of its life.
TEST(Links, ShortDownloadsAreFastOnLossyHighRttLink) {
  constexpr double kInitialCwnd = 32;  // as on the daemon's routes
  std::map<std::uint64_t, std::vector<double>> times;
  for (std::uint64_t seed = 1; seed <= sweep_size(3u, 30u); ++seed) {
    LinkExperiment experiment({.link = {.rate = 6.25e6, .delay = 100ms, .loss = 0.03},
                               .load = Load::kNone,
                               .scheduling_jitter = 6ms,
                               .seed = seed});
    const double cold = seconds(experiment.download(10'000'000, kInitialCwnd));
    // The other seeds only steady the medians. About one cold download in fifteen takes longer.
    if (seed <= 10) {
      EXPECT_LT(cold, 8) << seed;
    }
    for (const std::uint64_t kilobytes : {100u, 100u, 100u, 100u, 100u, 1000u, 1000u, 10'000u}) {
      experiment.run(500ms);
      times[kilobytes].push_back(seconds(experiment.download(1000 * kilobytes, kInitialCwnd)));
    }
  }
  for (const auto& [kilobytes, limit] : {std::pair(100u, 0.7), {1000u, 1.7}, {10'000u, 3.8}}) {
    EXPECT_LT(quantile(times[kilobytes], 0.5), limit) << kilobytes;
    EXPECT_LT(quantile(times[kilobytes], 1), 2 * limit) << kilobytes;
  }
}

TEST(Links, DrainsQueueAfterBandwidthDrop) {
  LinkExperiment experiment({.link = {.rate = 3.75e6, .queue = 500ms, .loss = 0.01}});
  experiment.run(4s);
  experiment.uplink.link.set({.rate = 3.75e5, .queue = 500ms, .loss = 0.01});
  experiment.run(8s);  // BBR remembers the old bandwidth for ten round trips
  for (int i = 0; i < 50; ++i) {
    experiment.run(100ms);
    ASSERT_LT(experiment.uplink.link.queue_delay(experiment.scheduler.now()),
              150ms);  // about one BDP
  }
}

TEST(Links, RecoversAfterRttIncrease) {
  LinkExperiment experiment(
      {.link = {.rate = 2.5e6, .delay = 10ms, .loss = 0.01}, .load = Load::kGreedy});
  experiment.run(4s);
  experiment.uplink.link.set({.rate = 2.5e6, .delay = 110ms, .loss = 0.01});
  experiment.run(4s);
  EXPECT_GE(measure(experiment, 3s).mbits, 15);
}

// A higher RTT with loss looks like a queue that another flow has filled.
TEST(Links, RecoversWhenRouteBecomesLongerAndLossy) {
  for (const Nanoseconds jitter : {0ms, 10ms}) {
    for (const double loss : {0.01, 0.08}) {
      LinkExperiment experiment({.link = {.rate = 1e6, .delay = 30ms}, .load = Load::kGreedy});
      experiment.run(4s);
      experiment.uplink.link.set(
          {.rate = 1e6, .delay = 90ms, .jitter = jitter, .preserves_order = true, .loss = loss});
      experiment.run(10s);
      EXPECT_GE(measure(experiment, 10s).mbits, 5.5) << jitter / 1ms << " ms, " << loss;
    }
  }
}

// Which packets are lost decides how the sender recognizes the new route, hence the many seeds.
TEST(Links, DoesNotStallAfterRttTriplesWithLoss) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    LinkExperiment experiment(
        {.link = {.rate = 1.25e6, .delay = 25ms}, .load = Load::kGreedy, .seed = seed});
    experiment.run(2s);
    for (SharedLink* wire : {&experiment.uplink, &experiment.downlink})
      wire->link.set({.rate = 1.25e6, .delay = 75ms, .loss = 0.05});
    experiment.run(6s);
    EXPECT_GE(measure(experiment, 3s).mbits, 7) << "seed " << seed;
  }
}

// The whole first flight is lost before any path estimate exists.
TEST(Links, RecoversFromInitialOutage) {
  LinkExperiment experiment(
      {.link = {.rate = 2.5e6, .loss = 0.05, .is_down = true}, .load = Load::kGreedy});
  experiment.run(5s);
  for (SharedLink* wire : {&experiment.uplink, &experiment.downlink})
    wire->link.set({.rate = 2.5e6, .loss = 0.05});
  experiment.run(3s);
  EXPECT_GE(measure(experiment, 2s).mbits, 14);
}

// The increase is too small to look like cross traffic, and the bandwidth is unchanged.
TEST(Links, RecoversAfterSmallRttIncrease) {
  LinkExperiment experiment({.link = {.rate = 2.5e6, .delay = 100ms}, .load = Load::kGreedy});
  experiment.run(6s);
  experiment.uplink.link.set({.rate = 2.5e6, .delay = 130ms});
  experiment.run(6s);
  EXPECT_GE(measure(experiment, 3s).mbits, 17);
}

// The new RTT is close enough to keep refreshing the old min_rtt.
TEST(Links, FindsHigherBandwidthDespiteTinyRttIncrease) {
  LinkExperiment experiment(
      {.link = {.rate = 3e5, .delay = 137ms, .loss = 0.05}, .load = Load::kGreedy});
  experiment.run(10s);
  experiment.uplink.link.set({.rate = 3e6, .delay = 145ms, .loss = 0.05});
  experiment.run(12s);
  EXPECT_GE(measure(experiment, 3s).mbits, 15);
}

// ProbeRtt briefly shrinks the window. The RTT is 116 ms, and a bandwidth probe adds a quarter.
TEST(Links, ProbeRttDoesNotDelaySparseFlow) {
  LinkExperiment experiment({.link = {.rate = 5e6}, .load = Load::kGreedy, .pings = true});
  experiment.run(4s);
  const auto before = std::ssize(experiment.pings());
  experiment.uplink.link.set({.rate = 5e6, .delay = 66ms});
  experiment.run(4s);
  EXPECT_LT(quantile({experiment.pings().begin() + before, experiment.pings().end()}, 1), 150);
}

// Thousands of packets are lost. Those lost twice are retransmitted in duplicate.
TEST(Links, PacesDuplicatesAfterBandwidthCollapse) {
  LinkExperiment experiment(
      {.link = {.rate = 9e6, .delay = 100ms, .loss = 0.05}, .load = Load::kGreedy});
  experiment.run(5s);
  experiment.uplink.link.set({.rate = 1e5, .queue = 100ms, .delay = 15ms, .loss = 0.09});
  experiment.run(3s);
  EXPECT_LT(measure(experiment, 3s).dropped, 0.2);
}

// With a BDP of a few packets, every bandwidth probe appears to succeed.
TEST(Links, ProbingDoesNotFloodLowBdpLink) {
  for (int phase = 0; phase < sweep_size(2, 8); ++phase) {
    LinkExperiment experiment({.link = {.rate = 2.5e6, .delay = 5ms}, .load = Load::kGreedy});
    experiment.run(3s + phase * 17ms);
    for (SharedLink* wire : {&experiment.uplink, &experiment.downlink})
      wire->link.set({.rate = 2.5e5, .queue = 15ms, .delay = 5ms});
    experiment.run(5s);
    EXPECT_LT(measure(experiment, 20s).dropped, 0.05) << phase;
  }
}

TEST(Links, DistinguishesShortFadesFromRateLimit) {
  const LossyLinkConfig normal{.rate = 1.25e6, .queue = 70ms, .delay = 25ms, .loss = 0.03};
  LossyLinkConfig faded = normal;
  faded.loss = 0.6;
  std::uint64_t delivered = 0;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    LinkExperiment experiment({.link = normal, .load = Load::kGreedy, .seed = seed});
    for (int fade = 0; fade < 8; ++fade) {
      for (const auto& [link, time] : {std::pair(normal, 6400ms), std::pair(faded, 600ms)}) {
        for (SharedLink* wire : {&experiment.uplink, &experiment.downlink}) wire->link.set(link);
        experiment.run(time);
      }
    }
    delivered += experiment.delivered_bytes();
  }
  EXPECT_GT(static_cast<double>(delivered) / (6 * 56 * normal.rate), 0.67);
}

// Regression: probing for a standing queue every 5 s left no time to regain the rate.
TEST(Links, FillsVeryHighRttPathAtTwentyPercentLoss) {
  LinkExperiment experiment(
      {.link = {.rate = 250e3, .delay = 300ms, .loss = 0.2}, .load = Load::kGreedy});
  experiment.run(20s);
  EXPECT_GT(measure(experiment, 40s).mbits, 1.1);
}

// A window-limited TCP flow is always app-limited, and so might never lower the estimate.
TEST(Links, DiscardsStaleRateAfterLargeDrop) {
  LinkExperiment experiment({.link = {.rate = 2.5e6, .delay = 10ms}, .tcp_window = 1e5});
  experiment.run(3s);
  for (SharedLink* wire : {&experiment.uplink, &experiment.downlink})
    wire->link.set({.rate = 2.5e5, .delay = 75ms, .loss = 0.02});
  experiment.run(5s);
  EXPECT_LT(measure(experiment, 10s).dropped, 0.05);
}

TEST(Links, NoisySparseFlowDoesNotDepressRateEstimate) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    LinkExperiment experiment(
        {.link =
             {.rate = 2.5e6, .delay = 60ms, .jitter = 60ms, .preserves_order = true, .loss = 0.06},
         .load = Load::kGreedy,
         .load_start = 30s,
         .pings = true,
         .seed = seed});
    experiment.run(35s);
    EXPECT_GT(to_mbps(experiment.delivered_bytes(), 5), 7) << seed;
  }
}

// ACKs for packets buffered during the suspend yield RTT samples as long as the suspend itself.
TEST(Links, RecoversImmediatelyAfterReceiverSuspend) {
  for (const Nanoseconds sleep : {2s, 40s}) {
    LinkExperiment experiment(
        {.link = {.rate = 1.25e6, .delay = 75ms, .loss = 0.05}, .load = Load::kGreedy});
    experiment.run(5s);
    experiment.far.is_suspended = true;
    experiment.run(sleep);
    experiment.far.resume();
    experiment.run(100ms);
    const std::uint64_t before = experiment.delivered_bytes();
    experiment.run(3s);
    EXPECT_GT(to_mbps(experiment.delivered_bytes() - before, 3), 5);
  }
}

TEST(Links, SparseFlowTracksLargeRttIncrease) {
  LinkExperiment experiment({.link = {.delay = 10ms}, .load = Load::kNone});
  for (int second = 0; second < 200; second += 10) {
    ByteVector packet(28);
    Writer(packet).u8(0x45).u8(0).u16be(28).u32be(0).u8(64).u8(17);
    ASSERT_TRUE(experiment.far.push(packet));
    experiment.run(10s);
    experiment.downlink.link.set({.delay = 1500ms});
  }
  EXPECT_GT(experiment.far.path.smoothed_rtt(), 1s);
}

// These seeds include slow links with a very short queue or a policer.
TEST(Links, TcpSurvivesRandomLinkSchedules) {
  for (const std::uint64_t seed : {78u, 153u, 328u, 395u, 404u, 444u})
    EXPECT_EQ(run_tcp_schedule(seed), "");
}

TEST(Links, StaleLossEstimateDoesNotOverflowShallowQueue) {
  std::vector<double> dropped;
  for (std::uint64_t n = 1; n <= sweep_size(5u, 25u); ++n) {
    LinkExperiment experiment(
        {.link = {.rate = 3e6, .delay = 90ms, .loss = 0.12}, .tcp_window = 1e6, .seed = n});
    experiment.run(8s);
    experiment.uplink.link.set({.rate = 4e5, .queue = 20ms, .delay = 30ms});
    experiment.run(20s);
    dropped.push_back(measure(experiment, 15s).dropped);
  }
  EXPECT_LT(quantile(dropped, 0.5), 0.03);  // a third of the seeds drop more
}

TEST(Links, QueueOverflowDoesNotEnableFec) {
  LinkExperiment experiment({.link = {.rate = 2.5e6, .queue = 30ms, .delay = 100ms}});
  experiment.run(2500ms);
  ASSERT_GT(experiment.near.sender.stats().bytes, kTunables.fec.prior_bytes);
  const std::uint64_t initial = experiment.near.sender.stats().fec_packets;
  EXPECT_NEAR(static_cast<double>(initial), 55, 20);
  experiment.run(7500ms);
  EXPECT_GT(experiment.uplink.link.counts.queue_drops, 20u);
  EXPECT_EQ(experiment.near.sender.stats().fec_packets, initial);
}

TEST(Links, RecoversAfterPolicerIsRemoved) {
  LinkExperiment experiment(
      {.link = {.rate = 5e6, .delay = 25ms, .policer = 1.25e6}, .load = Load::kGreedy});
  experiment.run(3s);
  experiment.uplink.link.set({.rate = 5e6, .delay = 25ms});
  experiment.run(11s);
  EXPECT_GE(measure(experiment, 2s).mbits, 30);
}

TEST(Links, RecoversFromVeryLowBandwidth) {
  LinkExperiment experiment(
      {.link = {.rate = 12e3, .queue = 500ms, .loss = 0.01}, .load = Load::kGreedy});
  experiment.run(20s);
  for (SharedLink* wire : {&experiment.uplink, &experiment.downlink})
    wire->link.set({.rate = 2.5e6, .loss = 0.01});
  experiment.run(8s);
  EXPECT_GE(measure(experiment, 2s).mbits, 14);
}

// A 4 MB window exceeds the BDP but cannot also cover the retransmission delay.
TEST(Links, UsesFecOnlyForWindowLimitedTcp) {
  for (const double window : {4e6, 16e6}) {
    LinkExperiment experiment({.link = {.delay = 100ms, .loss = 0.01}, .tcp_window = window});
    experiment.run(20s);
    const std::uint64_t coded = experiment.near.sender.stats().fec_packets;
    EXPECT_GE(measure(experiment, 10s).mbits, 75) << window;
    EXPECT_EQ(experiment.near.sender.stats().fec_packets - coded > 2000, window == 4e6);
  }
}

// Retransmissions and headers alone cost 1.57 wire bytes per payload byte.
TEST(Links, BoundsOverheadAtThirtyPercentLoss) {
  LinkExperiment experiment({.link = {.rate = 2.5e6, .loss = 0.3}, .load = Load::kGreedy});
  experiment.run(12s);
  const Measurement result = measure(experiment, 10s);
  EXPECT_GE(result.mbits, 10);
  EXPECT_LT(result.wire_per_payload, 1.75);
}

TEST(Links, ZeroOverheadLimitDisablesFecAndDuplication) {
  LinkExperiment experiment(
      {.link = {.rate = 2.5e6, .loss = 0.05}, .load = Load::kGreedy, .pings = true});
  experiment.near.sender.set_redundancy_ratio(0);
  experiment.run(10s);
  EXPECT_EQ(experiment.near.sender.stats().fec_packets + experiment.near.sender.stats().duplicated,
            0u);
  EXPECT_GE(measure(experiment, 5s).mbits, 15);
}

// After a route change, the old route's queue drops the whole first flight.
TEST(Links, LostFirstFlightDoesNotEndStartup) { EXPECT_EQ(run_schedule(90825), ""); }

TEST(Links, SurvivesRandomLinkSchedules) {
  for (std::uint64_t seed = 1; seed <= sweep_size(2u, 8u); ++seed)
    EXPECT_EQ(run_schedule(seed), "");
}

}  // namespace
}  // namespace ginnel::sim::links
