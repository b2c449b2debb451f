#include <gtest/gtest.h>

#include "base/writer.h"
#include "sim/links/call.h"
#include "sim/links/schedule.h"
#include "sim/links/trial.h"

namespace ginnel::sim::links {
namespace {

// What happens in the next `time`.
struct Span {
  double mbits = 0;
  double share = 0;  // beside the rival
  double wire_per_payload = 0;
  double loss = 0;
  double dropped = 0;  // by the queue or the policer
};
Span watch(Trial& trial, Nanoseconds time) {
  const auto counts = [&] {
    const BadLink::Counts& link = trial.there.link.counts;
    return std::array{trial.arrived_bytes(), trial.rival_bytes(),
                      trial.wire_bytes(),    link.lost,
                      link.packets,          link.queue_drops + link.policer_drops};
  };
  const auto before = counts();
  trial.run(time);
  const auto more = [&](std::size_t i) { return static_cast<double>(counts()[i] - before[i]); };
  return {more(0) * 8e-6 / seconds(time), more(0) / (more(0) + more(1)), more(2) / more(0),
          more(3) / more(4), more(5) / more(4)};
}

TEST(Links, PlainTcpGetsNextToNothingOnALongLinkThatLosesOnePercent) {
  Trial trial({.link = {.delay = 50ms, .loss = 0.01}, .tunnel_starts = 1h});
  trial.run(10s);
  EXPECT_LT(trial.arrived_bytes(), 5'000'000u);
}

TEST(Links, TcpInTheTunnelFillsTheSameLink) {
  Trial trial({.link = {.delay = 50ms, .loss = 0.01}});
  trial.run(10s);
  EXPECT_GT(trial.arrived_bytes(), 70'000'000u);
}

// The floor is 1.154. The run is long, since a second of data may wait behind a hole at its end.
TEST(Links, TcpOnALongLinkThatLosesATenthNeedsFewBytesMore) {
  Trial trial({.link = {.rate = 2.5e6, .delay = 100ms, .loss = 0.1}});
  trial.run(20s);
  const std::uint64_t twice = trial.far.receiver.figures().duplicates;
  const Span span = watch(trial, 100s);
  EXPECT_GT(span.mbits, 15.5);
  EXPECT_LT(span.wire_per_payload, 1.254);
  EXPECT_LT(trial.far.receiver.figures().duplicates - twice, 700u);  // of 150 000
}

TEST(Links, APolicerIsFoundAndNotHitAgainAndAgain) {
  Trial trial({.link = {.delay = 25ms, .policer = 2.5e6}, .load = Load::kGreedy});
  trial.run(5s);
  const std::uint64_t drops = trial.there.link.counts.policer_drops;
  const std::uint64_t packets = trial.there.link.counts.packets;
  trial.run(10s);
  EXPECT_LT((trial.there.link.counts.policer_drops - drops) * 100,
            trial.there.link.counts.packets - packets);
}

TEST(Links, LookingIfAPolicerIsStillThereCostsFewPackets) {
  Trial trial({.link = {.delay = 25ms, .policer = 2.5e6}, .load = Load::kGreedy});
  trial.run(3s);
  const std::uint64_t drops = trial.there.link.counts.policer_drops;
  EXPECT_GE(watch(trial, 15s).mbits, 17);
  EXPECT_LT(trial.there.link.counts.policer_drops - drops, 40u);
}

// As the test against TCP does.
TEST(Links, WhatThisHostSendsPastThePaceIsNotTakenForABadLink) {
  Trial trial({.link = {.delay = 25ms, .policer = 2.5e6}, .load = Load::kGreedy});
  trial.run(3s);
  trial.near.pace.excuse_losses(trial.agenda.now() + 2s);
  for (int i = 0; i < 2000; ++i) {
    trial.there.send(1400, [] {});
    trial.run(1ms);
  }
  trial.run(1s);
  const std::uint64_t drops = trial.there.link.counts.policer_drops;
  EXPECT_GE(watch(trial, 12s).mbits, 17);
  EXPECT_LT(trial.there.link.counts.policer_drops - drops, 40u);
}

TEST(Links, SmallMessagesWaitForNoRoundTripMore) {
  Trial trial({.link = {.delay = 50ms, .loss = 0.05}, .load = Load::kNone, .pings = true});
  trial.run(30s);
  EXPECT_LE(quantile(trial.pings(), 0.99), 135);
}

TEST(Links, SmallMessagesOutlastBursts) {
  Trial trial({.link = {.delay = 50ms, .burst_enter = 0.005, .burst_leave = 0.2},
               .load = Load::kNone,
               .pings = true});
  trial.run(120s);
  EXPECT_LE(quantile(trial.pings(), 0.99), 135);
}

// Our estimate of this loss is too low half of the time.
TEST(Links, AtOnePercentOfLossHardlyAnyMessageWaitsForARepetition) {
  Trial trial({.link = {.delay = 50ms, .loss = 0.01}, .load = Load::kNone, .pings = true});
  trial.run(60s);
  const auto is_late = [](double ms) { return ms > 135; };
  const auto at_first = std::ranges::count_if(trial.pings(), is_late);
  trial.run(45min);
  EXPECT_LE(std::ranges::count_if(trial.pings(), is_late) - at_first, 4);  // of 81 000
}

// From UDPspeeder#129.
TEST(Links, CopiesThatOverloadANarrowPathEnd) {
  for (const BadLinkConfig& link : {BadLinkConfig{.policer = 25e3, .policer_burst = 8e3},
                                    BadLinkConfig{.rate = 25e3, .queue = 200ms}}) {
    Trial trial({.link = link, .load = Load::kNone});
    Call call(trial, 188, 20ms);
    call.run(3s);
    for (Wire* wire : {&trial.there, &trial.back}) wire->link.set({.is_down = true});
    call.run(300ms);
    for (Wire* wire : {&trial.there, &trial.back}) wire->link.set(link);
    call.run(15s);
    EXPECT_LT(call.run(20s).late, 0.01);
  }
}

TEST(Links, CopiesGoOnWhereTheLinkItselfLosesMuch) {
  Trial trial({.link = {.loss = 0.25}, .load = Load::kNone});
  Call call(trial, 100, 33ms);
  call.run(30s);
  EXPECT_LT(call.run(60s).late, 0.05);
}

// From UDPspeeder#351.
TEST(Links, VideoIsNotSlowedDownToTestTheLink) {
  Trial trial(
      {.link = {.rate = 375e3, .burst_enter = 0.005, .burst_leave = 0.2}, .load = Load::kNone});
  EXPECT_LT(Call(trial, 1228, 6666us).run(90s).lost, 0.003);
}

TEST(Links, WeGetAboutHalfBesideCubicAndBesideEachOther) {
  for (const auto& [load, rival] :
       {std::pair{Load::kGreedy, Rival::kCubic}, std::pair{Load::kLane, Rival::kCubic},
        std::pair{Load::kGreedy, Rival::kTunnel}}) {
    Trial trial({.link = {.rate = 2.5e6, .delay = 20ms}, .load = load, .rival = rival});
    trial.run(10s);
    EXPECT_NEAR(watch(trial, 20s).share, 0.5, 0.1);
  }
}

// What their queue drops must not count as arrived.
TEST(Links, TwoTunnelsDoNotRaiseTheirRatesByWhatTheyLose) {
  Trial trial({.link = {.rate = 2.5e6, .delay = 20ms},
               .load = Load::kGreedy,
               .rival = Rival::kTunnel,
               .rival_starts = 59ms,
               .lateness = 2ms,
               .seed = 7});
  trial.run(10s);
  EXPECT_LT(watch(trial, 10s).dropped, 0.001);
}

// Hosts that are a little late make the two misjudge their shares.
TEST(Links, TwoTunnelsDoNotKeepTheQueueOverflowing) {
  std::uint64_t drops = 0, packets = 0;
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    Trial trial({.link = {.rate = 2.5e6, .delay = 10ms},
                 .load = Load::kGreedy,
                 .rival = Rival::kTunnel,
                 .lateness = 2ms,
                 .seed = seed});
    trial.run(10s);
    const BadLink::Counts before = trial.there.link.counts;
    trial.run(10s);
    drops += trial.there.link.counts.queue_drops - before.queue_drops;
    packets += trial.there.link.counts.packets - before.packets;
  }
  EXPECT_LT(drops * 1000, packets);
}

// Of a host that is on time. A late one sends in bunches, and a full queue drops more of those.
TEST(Links, BesideCubicTheQueueDropsLessThanOneInAThousand) {
  for (const Nanoseconds starts : {0ms, 37ms, 74ms, 111ms}) {
    Trial trial({.link = {.rate = 2.5e6, .delay = 10ms},
                 .load = Load::kGreedy,
                 .rival = Rival::kCubic,
                 .rival_starts = starts});
    trial.run(10s);
    const Span span = watch(trial, 10s);
    EXPECT_NEAR(span.share, 0.5, 0.1) << starts / 1ms;
    EXPECT_LT(span.dropped, 0.001) << starts / 1ms;
  }
}

// As on the uplink of a hub. The later ones have never seen the path without its queue.
// If they do not look for it, more than half of the packets are dropped.
TEST(Links, TunnelsThatBeginBehindAFullQueueDoNotTakeItForABadLink) {
  for (const Nanoseconds apart : {150ms, 185ms, 300ms}) {
    Trial trial({.link = {.rate = 2.5e6, .delay = 10ms},
                 .load = Load::kGreedy,
                 .rival = Rival::kTunnel,
                 .rival_starts = apart,
                 .rival_tunnels = 5});
    trial.run(15s);
    EXPECT_LT(watch(trial, 10s).dropped, 0.25) << apart / 1ms;
  }
}

// The queue grows while we send next to nothing. That says nothing of the path's rate.
TEST(Links, ATransferGetsGoingAfterSmallPacketsBehindTheDownloadOfAnother) {
  for (const Nanoseconds starts : {2s, 4s, 6s, 9s, 20s}) {
    Trial trial({.link = {.rate = 1.25e6, .queue = 400ms, .delay = 20ms},
                 .load = Load::kGreedy,
                 .load_starts = starts,
                 .pings = true,
                 .rival = Rival::kCubic});
    trial.run(starts + 1s);
    EXPECT_GE(watch(trial, 3s).mbits, 1.5) << starts / 1s;
  }
}

TEST(Links, BbrDoesNotStarveUs) {
  Trial trial(
      {.link = {.rate = 2.5e6, .delay = 20ms}, .load = Load::kGreedy, .rival = Rival::kBbr});
  trial.run(10s);
  EXPECT_GT(watch(trial, 20s).share, 0.2);
}

TEST(Links, APathThatLosesMoreTheMoreItCarriesIsUsedUpToTwoPercent) {
  Trial trial({.link = {.delay = 150ms, .loss_at_rate = {{1.25e6, 0}, {5e6, 0.014}, {12.5e6, 0.1}}},
               .load = Load::kGreedy});
  trial.run(15s);
  const Span span = watch(trial, 10s);
  EXPECT_GE(span.mbits, 36);
  EXPECT_LT(span.loss, 0.02);
}

TEST(Links, JitterIsNotTakenForAQueue) {
  Trial trial({.link = {.rate = 2.5e6, .jitter = 50ms, .keeps_order = true, .loss = 0.1}});
  trial.run(10s);
  EXPECT_GE(watch(trial, 10s).mbits, 12);
}

// From picoquic#1697: Wi-Fi that scans.
TEST(Links, ALinkThatHoldsPacketsAgainAndAgainIsFilled) {
  Trial trial(
      {.link = {.rate = 2.5e6, .delay = 20ms, .pause = 100ms, .pause_each = 500ms, .loss = 0.01},
       .load = Load::kGreedy});
  trial.run(10s);
  EXPECT_GE(watch(trial, 10s).mbits, 16.5);
}

TEST(Links, TheQueueOfALinkThatBecomesSlowerIsSoonGone) {
  Trial trial({.link = {.rate = 3.75e6, .queue = 500ms, .loss = 0.01}});
  trial.run(4s);
  trial.there.link.set({.rate = 3.75e5, .queue = 500ms, .loss = 0.01});
  trial.run(3s);
  for (int i = 0; i < 50; ++i) {
    trial.run(100ms);
    ASSERT_LT(trial.there.link.queued(trial.agenda.now()), 100ms);
  }
}

TEST(Links, APathThatBecomesLongerIsSoonFullAgain) {
  Trial trial({.link = {.rate = 2.5e6, .delay = 10ms, .loss = 0.01}, .load = Load::kGreedy});
  trial.run(4s);
  trial.there.link.set({.rate = 2.5e6, .delay = 110ms, .loss = 0.01});
  trial.run(4s);
  EXPECT_GE(watch(trial, 3s).mbits, 15);
}

// All that was sent on the new path is lost, before anything is known about it.
TEST(Links, APathThatBeginsWithABlackoutIsSoonFull) {
  Trial trial({.link = {.rate = 2.5e6, .loss = 0.05, .is_down = true}, .load = Load::kGreedy});
  trial.run(5s);
  for (Wire* wire : {&trial.there, &trial.back}) wire->link.set({.rate = 2.5e6, .loss = 0.05});
  trial.run(3s);
  EXPECT_GE(watch(trial, 2s).mbits, 14);
}

// By too little for a queue of others, and with a rate that stays the same.
TEST(Links, APathThatBecomesALittleLongerIsSoonFullAgain) {
  Trial trial({.link = {.rate = 2.5e6, .delay = 100ms}, .load = Load::kGreedy});
  trial.run(6s);
  trial.there.link.set({.rate = 2.5e6, .delay = 130ms});
  trial.run(6s);
  EXPECT_GE(watch(trial, 3s).mbits, 17);
}

// By so little that the former round trip still counts as seen.
TEST(Links, APathThatBecomesFasterAndAHairLongerIsSoonFull) {
  Trial trial({.link = {.rate = 3e5, .delay = 137ms, .loss = 0.05}, .load = Load::kGreedy});
  trial.run(10s);
  trial.there.link.set({.rate = 3e6, .delay = 145ms, .loss = 0.05});
  trial.run(12s);
  EXPECT_GE(watch(trial, 3s).mbits, 15);
}

// The pace then halves what is under way for a moment.
TEST(Links, SmallMessagesDoNotWaitWhileThePathIsMeasuredAnew) {
  Trial trial({.link = {.rate = 5e6}, .load = Load::kGreedy, .pings = true});
  trial.run(4s);
  const auto before = std::ssize(trial.pings());
  trial.there.link.set({.rate = 5e6, .delay = 66ms});
  trial.run(4s);
  EXPECT_LT(quantile({trial.pings().begin() + before, trial.pings().end()}, 1), 140);
}

// Thousands of packets are lost, many of them twice, and these go with a copy.
TEST(Links, CopiesOfBulkKeepToThePaceOfALinkThatHasBecomeVerySlow) {
  Trial trial({.link = {.rate = 9e6, .delay = 100ms, .loss = 0.05}, .load = Load::kGreedy});
  trial.run(5s);
  trial.there.link.set({.rate = 1e5, .queue = 100ms, .delay = 15ms, .loss = 0.09});
  trial.run(3s);
  EXPECT_LT(watch(trial, 3s).dropped, 0.2);
}

// A handful of packets fill it, so a probe for more always seems to find room.
TEST(Links, AShortLinkThatHasBecomeSlowIsNotFloodedToSeeIfItIsFastAgain) {
  for (int phase = 0; phase < 8; ++phase) {
    Trial trial({.link = {.rate = 2.5e6, .delay = 5ms}, .load = Load::kGreedy});
    trial.run(3s + phase * 17ms);
    for (Wire* wire : {&trial.there, &trial.back})
      wire->link.set({.rate = 2.5e5, .queue = 15ms, .delay = 5ms});
    trial.run(5s);
    EXPECT_LT(watch(trial, 20s).dropped, 0.05) << phase;
  }
}

TEST(Links, ShortFadesAreTakenForNoLimitOfTheRate) {
  const BadLinkConfig usual{.rate = 1.25e6, .queue = 70ms, .delay = 25ms, .loss = 0.03};
  BadLinkConfig faded = usual;
  faded.loss = 0.6;
  std::uint64_t arrived = 0;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    Trial trial({.link = usual, .load = Load::kGreedy, .seed = seed});
    for (int fade = 0; fade < 8; ++fade) {
      for (const auto& [link, time] : {std::pair(usual, 6400ms), std::pair(faded, 600ms)}) {
        for (Wire* wire : {&trial.there, &trial.back}) wire->link.set(link);
        trial.run(time);
      }
    }
    arrived += trial.arrived_bytes();
  }
  EXPECT_GT(static_cast<double>(arrived) / (6 * 56 * usual.rate), 0.74);
}

// It looked for a hidden queue each 5 s, which left no time to find the rate again.
TEST(Links, AVeryLongPathThatLosesAFifthIsFilled) {
  Trial trial({.link = {.rate = 250e3, .delay = 300ms, .loss = 0.2}, .load = Load::kGreedy});
  trial.run(20s);
  EXPECT_GT(watch(trial, 40s).mbits, 1.1);
}

// The probes won the old rate back, and their success began a new start on a full path.
TEST(Links, ARateThatComesBackDoesNotOverflowTheQueue) {
  const BadLinkConfig usual{.delay = 20ms};
  for (const double part : {0.1, 0.3, 0.4}) {
    BadLinkConfig slow = usual;
    slow.rate *= part;
    Trial trial({.link = usual, .load = Load::kGreedy});
    trial.run(2s);
    trial.there.link.set(slow);
    trial.run(200ms);
    trial.there.link.set(usual);
    EXPECT_EQ(watch(trial, 3s).dropped, 0) << part;
  }
}

// TCP's window is far too small for the old rate, so it never showed that this rate is gone.
TEST(Links, ARateThatFellBetweenTwoTransfersIsGivenUp) {
  Trial trial({.link = {.rate = 2.5e5, .delay = 75ms, .loss = 0.02}, .tcp_window = 1e5});
  trial.near.pace.take_over(trial.agenda.now(),
                            {.rate = 2.5e6, .shortest_trip = 150ms, .is_full = true});
  trial.run(5s);
  EXPECT_LT(watch(trial, 10s).dropped, 0.05);
}

TEST(Links, SoIsARateThatFellByAThird) {
  Trial trial({.link = {.rate = 1.6e6, .queue = 25ms, .delay = 120ms}, .tcp_window = 4.5e5});
  trial.near.pace.take_over(trial.agenda.now(),
                            {.rate = 2.5e6, .shortest_trip = 240ms, .is_full = true});
  trial.run(10s);
  EXPECT_LT(watch(trial, 10s).dropped, 0.01);
}

TEST(Links, JitterAndLossUnderSmallPacketsLeaveNoLowRate) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    Trial trial(
        {.link = {.rate = 2.5e6, .delay = 60ms, .jitter = 60ms, .keeps_order = true, .loss = 0.06},
         .load = Load::kGreedy,
         .load_starts = 30s,
         .pings = true,
         .seed = seed});
    trial.run(35s);
    EXPECT_GT(mbits_of(trial.arrived_bytes(), 5), 7) << seed;
  }
}

// It answers what has waited in its socket, and that looks like a round trip of as long as it
// slept.
TEST(Links, AReceiverThatHasSleptGetsDataAtOnce) {
  for (const Nanoseconds sleep : {2s, 40s}) {
    Trial trial({.link = {.rate = 1.25e6, .delay = 75ms, .loss = 0.05}, .load = Load::kGreedy});
    trial.run(5s);
    trial.far.is_asleep = true;
    trial.run(sleep);
    trial.far.wake();
    trial.run(100ms);
    EXPECT_LT(trial.near.pace.usual_trip(), 200ms);
    const std::uint64_t before = trial.arrived_bytes();
    trial.run(3s);
    EXPECT_GT(mbits_of(trial.arrived_bytes() - before, 3), 5);
  }
}

TEST(Links, SmallPacketsLearnThatTheirPathHasBecomeVeryLong) {
  Trial trial({.link = {.delay = 10ms}, .load = Load::kNone});
  for (int second = 0; second < 200; second += 10) {
    ByteVector packet(28);
    Writer(packet).u8(0x45).u8(0).u16be(28).u32be(0).u8(64).u8(17);
    ASSERT_TRUE(trial.far.push(packet));
    trial.run(10s);
    trial.back.link.set({.delay = 1500ms});
  }
  EXPECT_GT(trial.far.pace.usual_trip(), 1s);
}

TEST(Links, TcpDoesNotWaitBehindAQueueOfAFarFasterPath) { EXPECT_EQ(run_tcp_schedule(328), ""); }

TEST(Links, TrainsThatAPolicerCutsAreNotTriedForEver) { EXPECT_EQ(run_tcp_schedule(153), ""); }

TEST(Links, AShortQueueIsNotKeptFullByTheLossOfAnEarlierLink) {
  std::vector<double> dropped;
  for (std::uint64_t n = 1; n <= 25; ++n) {
    Trial trial({.link = {.rate = 3e6, .delay = 90ms, .loss = 0.12}, .tcp_window = 1e6, .seed = n});
    trial.run(8s);
    trial.there.link.set({.rate = 4e5, .queue = 20ms, .delay = 30ms});
    trial.run(20s);
    dropped.push_back(watch(trial, 15s).dropped);
  }
  EXPECT_LT(quantile(dropped, 0.5), 0.03);  // a third of the seeds drop more
}

TEST(Links, AnOverflowOfTheQueueIsWorthNoCode) {
  Trial trial({.link = {.rate = 2.5e6, .queue = 30ms, .delay = 100ms}});
  trial.run(10s);
  EXPECT_GT(trial.there.link.counts.queue_drops, 20u);
  EXPECT_EQ(trial.near.sender.figures().coded, 0u);
}

TEST(Links, APolicerThatIsGoneIsSoonForgotten) {
  Trial trial({.link = {.rate = 5e6, .delay = 25ms, .policer = 1.25e6}, .load = Load::kGreedy});
  trial.run(3s);
  trial.there.link.set({.rate = 5e6, .delay = 25ms});
  trial.run(11s);
  EXPECT_GE(watch(trial, 2s).mbits, 30);
}

TEST(Links, ALinkThatWasVerySlowIsSoonFullAgain) {
  Trial trial({.link = {.rate = 12e3, .queue = 500ms, .loss = 0.01}, .load = Load::kGreedy});
  trial.run(20s);
  for (Wire* wire : {&trial.there, &trial.back}) wire->link.set({.rate = 2.5e6, .loss = 0.01});
  trial.run(8s);
  EXPECT_GE(watch(trial, 2s).mbits, 14);
}

// Its window of 4 MB is more than the path has under way, but too small to wait for repetitions.
TEST(Links, TcpWithASmallWindowKeepsItsCodeAndOneWithALargeOneNeedsNone) {
  for (const double window : {4e6, 16e6}) {
    Trial trial({.link = {.delay = 100ms, .loss = 0.01}, .tcp_window = window});
    trial.run(20s);
    const std::uint64_t coded = trial.near.sender.figures().coded;
    EXPECT_GE(watch(trial, 10s).mbits, 80) << window;
    EXPECT_EQ(trial.near.sender.figures().coded - coded > 2000, window == 4e6);
  }
}

// Repetitions and headers alone make 1.57.
TEST(Links, ALinkThatLosesAThirdIsFilledWithoutAFlood) {
  Trial trial({.link = {.rate = 2.5e6, .loss = 0.3}, .load = Load::kGreedy});
  trial.run(12s);
  const Span span = watch(trial, 10s);
  EXPECT_GE(span.mbits, 10);
  EXPECT_LT(span.wire_per_payload, 1.75);
}

TEST(Links, WithoutOverheadOnlyWhatIsLostGoesAgain) {
  Trial trial({.link = {.rate = 2.5e6, .loss = 0.05}, .load = Load::kGreedy, .pings = true});
  trial.near.sender.set_extra_max(0);
  trial.run(10s);
  EXPECT_EQ(trial.near.sender.figures().coded + trial.near.sender.figures().copied, 0u);
  EXPECT_GE(watch(trial, 5s).mbits, 15);
}

TEST(Links, WhateverALinkDoesTheTunnelGoesOnWithIt) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) EXPECT_EQ(run_schedule(seed), "");
  EXPECT_EQ(run_schedule(5), "");    // a policer, where a test had found a link that loses 14 %
  EXPECT_EQ(run_schedule(13), "");   // a queue of two packets, hardly seen behind jitter
  EXPECT_EQ(run_schedule(68), "");   // a policer below both rates of a test
  EXPECT_EQ(run_schedule(183), "");  // a slope on a slow path, and then a shorter and faster one
  EXPECT_EQ(run_schedule(252), "");  // a policer looks like a slope, and then 2.3 % are lost
  EXPECT_EQ(run_schedule(256), "");  // so slow that a test has few packets, and then far faster
  EXPECT_EQ(run_schedule(453), "");  // an old ceiling, and 1 % of loss far below it
  EXPECT_EQ(run_schedule(461), "");  // a policer behind 16 % of loss, which three tests leave open
  EXPECT_EQ(run_schedule(916), "");  // a longer path looks like a queue that was tested before
  EXPECT_EQ(run_schedule(921), "");  // a path becomes seven times as long, and loses a tenth
  EXPECT_EQ(run_schedule(960), "");  // the link loses less than it did, behind a full queue
  EXPECT_EQ(run_schedule(969), "");  // a slope ends, and a harmless loss stays
}

}  // namespace
}  // namespace ginnel::sim::links
