#include "proto/pace/flight.h"

#include <gtest/gtest.h>

namespace ginnel::pace {
namespace {

constexpr Instant kFirstSent{};

Receipt of_run(Number first, Number last) {
  Receipt out;
  out.newest = static_cast<std::uint32_t>(last);
  out.runs_used = 1;
  out.runs[0].arrived = static_cast<std::uint32_t>(last - first + 1);
  return out;
}

// A member can keep one early packet without an outcome, and then repeat its receipts.
TEST(Flight, AReceiptThatSaysNothingNewCostsLittle) {
  Flight flight(1);
  for (int i = 0; i < 10; ++i) flight.add(kFirstSent, 100, false, 0);
  flight.acknowledge(kFirstSent + 1s, of_run(2, 10));
  flight.acknowledge(kFirstSent + 1s, of_run(1, 10));  // so packets overtake each other
  for (int i = 0; i < 20'000; ++i) flight.add(kFirstSent + 1s, 100, false, 0);
  flight.acknowledge(kFirstSent + 1100ms, of_run(12, 20'010));
  ASSERT_EQ(flight.bytes(), 100u);

  const std::uint64_t before = flight.steps();
  for (Number last = 19'000; last < 20'000; ++last)
    flight.acknowledge(kFirstSent + 1100ms, of_run(12, last));
  EXPECT_LE(flight.steps() - before, 2000u);
  flight.acknowledge(kFirstSent + 1100ms, of_run(11, 20'010));
  EXPECT_EQ(flight.bytes(), 0u);
}

}  // namespace
}  // namespace ginnel::pace
