#include "proto/pace/pace.h"

#include <gtest/gtest.h>

#include <deque>

#include <vector>

namespace ginnel::pace {
namespace {

constexpr Instant kBegin{};

// Two ends without a path between them: the test says what arrives.
struct Ends {
  Pace sender;
  Pace receiver;

  Number send(Instant now, std::size_t bytes = 1000) {
    const Number number = sender.next_number();
    sender.sent(now, number, bytes, false);
    return number;
  }
  void answer(Instant now) {
    std::array<std::byte, Receipt::kBytesMax> out{};
    const std::size_t size = receiver.write_receipt(now, out);
    ASSERT_TRUE(sender.handle_receipt(now, ConstBytes(out).first(size)));
  }
  std::vector<Number> outcomes(bool is_lost) {
    std::vector<Number> out;
    std::vector<Outcome> others;
    while (const auto outcome = sender.poll_outcome()) {
      if (outcome->is_lost == is_lost) out.push_back(outcome->number);
    }
    return out;
  }
};

TEST(Pace, SaysWhatArrived) {
  Ends ends;
  for (int i = 0; i < 3; ++i)
    ends.receiver.received(kBegin + 50ms, static_cast<std::uint32_t>(ends.send(kBegin)));
  ends.answer(kBegin + 104ms);
  EXPECT_EQ(ends.outcomes(false), (std::vector<Number>{3, 2, 1}));
  EXPECT_EQ(ends.sender.figures().usual_trip / 1ms,
            50);  // without the time for which the answer was held back
}

TEST(Pace, KnowsHowManyPacketsAreLostInARow) {
  Ends ends;
  Instant now = kBegin;
  for (int i = 0; i < 10'000; ++i, now = now + 1ms) {
    const auto number = static_cast<std::uint32_t>(ends.send(now));
    if (i % 100 < 4) continue;
    ends.receiver.received(now, number);
    ends.answer(now + 100us);
  }
  EXPECT_NEAR(ends.sender.figures().burst, 4, 0.5);
}

// RFC 9002 section 6.1.1: "The RECOMMENDED initial value for the packet reordering threshold
// (kPacketThreshold) is 3."
TEST(Pace, APacketIsLostWhenThreeLaterOnesArrived) {
  Ends ends;
  for (int i = 0; i < 4; ++i) ends.send(kBegin);
  ends.receiver.received(kBegin + 50ms, 2);
  ends.receiver.received(kBegin + 50ms, 3);
  ends.answer(kBegin + 50ms);
  EXPECT_TRUE(ends.outcomes(true).empty());
  ends.receiver.received(kBegin + 50ms, 4);
  ends.answer(kBegin + 50ms);
  EXPECT_EQ(ends.outcomes(true), std::vector<Number>{1});
}

TEST(Pace, APacketIsLostWhenItIsLateAndALaterOneArrived) {
  Ends ends;
  ends.send(kBegin);
  ends.send(kBegin + 1ms);
  ends.receiver.received(kBegin + 50ms, 2);
  ends.answer(kBegin + 50ms);
  EXPECT_TRUE(ends.outcomes(true).empty());
  const auto due = ends.sender.next_timeout();
  ASSERT_TRUE(due);
  EXPECT_LT(*due, kBegin + 60ms);
  ends.sender.handle_timeout(*due);
  EXPECT_EQ(ends.outcomes(true), std::vector<Number>{1});
}

TEST(Pace, AsksForAPacketWhenNothingIsHeard) {
  Ends ends;
  ends.send(kBegin);
  ASSERT_TRUE(ends.sender.next_timeout());
  ends.sender.handle_timeout(*ends.sender.next_timeout());
  EXPECT_TRUE(ends.sender.wants_probe());
  const Number probe = ends.send(kBegin + 1s);
  EXPECT_FALSE(ends.sender.wants_probe());
  ends.receiver.received(kBegin + 1s, static_cast<std::uint32_t>(probe));
  ends.answer(kBegin + 1050ms);
  EXPECT_EQ(ends.outcomes(true), std::vector<Number>{1});
}

TEST(Pace, GoesOnWithinASecondAfterALongSilence) {
  Ends ends;
  ends.send(kBegin);
  Instant now = kBegin;
  while (now < kBegin + 60s) {
    const Instant due = *ends.sender.next_timeout();
    ASSERT_LE(due - now, Nanoseconds(1200ms));
    now = due;
    ends.sender.handle_timeout(now);
    if (ends.sender.wants_probe()) ends.send(now);
  }
}

TEST(Pace, RefusesAReceiptForWhatWasNotSent) {
  Ends ends;
  ends.send(kBegin);
  std::array<std::byte, Receipt::kBytesMax> out{};
  const std::size_t size = Receipt{.newest = 7}.write(out);
  const auto taken = ends.sender.handle_receipt(kBegin, ConstBytes(out).first(size));
  ASSERT_FALSE(taken);
  EXPECT_EQ(taken.error(), Drop::kNeverSent);
  EXPECT_TRUE(ends.outcomes(false).empty());
}

TEST(Pace, ARefusedReceiptChangesNothing) {
  Ends ends;
  ends.send(kBegin);
  const auto due = ends.sender.next_timeout();
  std::array<std::byte, Receipt::kBytesMax> out{};
  const std::size_t size = Receipt{.newest = 7}.write(out);
  ASSERT_FALSE(ends.sender.handle_receipt(kBegin + 5s, ConstBytes(out).first(size)));
  EXPECT_EQ(ends.sender.next_timeout(), due);
}

TEST(Pace, AnotherPathForgetsWhatIsUnderWay) {
  Ends ends;
  ends.send(kBegin);
  ends.send(kBegin);
  ends.sender.restart(kBegin + 1s);
  EXPECT_EQ(ends.outcomes(true), (std::vector<Number>{1, 2}));
  EXPECT_TRUE(ends.sender.may_send(kBegin + 1s));
}

// At first the path loses more the more it carries. Then the program is the limit, so neither loss
// nor a queue stops the estimate.
TEST(Pace, TheRateDoesNotGrowForEverWhenAPathStopsLosing) {
  Pace here(50ms), there;
  std::deque<std::pair<Instant, Number>> under_way;
  std::array<std::byte, Receipt::kBytesMax> receipt{};
  double load = 0, lost = 0;  // packets in a millisecond; parts of one
  for (Instant now = Instant{} + 1s; now < Instant{} + 16s; now = now + 1ms) {
    const bool is_clean = now > Instant{} + 4s;
    here.handle_timeout(now);
    int packets = 0;
    for (; packets < (is_clean ? 4 : 10) && here.may_send(now); ++packets) {
      lost += is_clean ? 0 : load * load / 1000;
      lost >= 1 ? void(lost -= 1) : under_way.push_back({now + 50ms, here.next_number()});
      here.sent(now, here.next_number(), 1400, is_clean);
    }
    load += (packets - load) / 10;
    for (; !under_way.empty() && under_way.front().first <= now; under_way.pop_front())
      there.received(now, static_cast<std::uint32_t>(under_way.front().second));
    if (there.next_receipt().value_or(now + 1s) <= now)
      (void)here.handle_receipt(now, ConstBytes(receipt).first(there.write_receipt(now, receipt)));
  }
  EXPECT_LT(here.figures().rate, 20e6);
}

}  // namespace
}  // namespace ginnel::pace
