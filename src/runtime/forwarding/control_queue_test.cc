#include "runtime/forwarding/control_queue.h"

#include <gtest/gtest.h>
#include <poll.h>

namespace ginnel::forwarding {
namespace {

constexpr std::size_t kPlaces = 64;

using Told = forward::ToControl::Kind;

bool push(ControlQueue& queue, Told kind) {
  ControlItem item;
  item.told.kind = kind;
  return queue.push(item, {});
}
std::size_t fill(ControlQueue& queue, Told kind) {
  std::size_t pushed = 0;
  while (push(queue, kind)) ++pushed;
  return pushed;
}

TEST(ControlQueue, AFloodOfHandshakesLeavesRoomForWhatIsAuthenticated) {
  for (const auto kind : {Told::kDatagram, Told::kUnknownIndex}) {
    const auto wakeup = io::Wakeup::make().value();
    ControlQueue queue(kPlaces, wakeup);
    EXPECT_EQ(fill(queue, kind), kPlaces * 3 / 4);
    EXPECT_EQ(queue.dropped(), 1u);
    EXPECT_EQ(fill(queue, Told::kFacts), kPlaces / 4);
  }
}

TEST(ControlQueue, WhatIsAuthenticatedMayTakeEveryPlace) {
  const auto wakeup = io::Wakeup::make().value();
  ControlQueue queue(kPlaces, wakeup);
  EXPECT_EQ(fill(queue, Told::kFrames), kPlaces);
}

// True: control was woken since the last call.
bool is_woken(const io::Wakeup& wakeup) {
  pollfd ready{wakeup.fd(), POLLIN, 0};
  const bool out = ::poll(&ready, 1, 0) == 1;
  if (out) wakeup.acknowledge();
  return out;
}

TEST(ControlQueue, ABurstThatIsLongerThanTheQueueWaitsForControl) {
  const auto wakeup = io::Wakeup::make().value();
  ControlQueue queue(kPlaces, wakeup);
  const std::jthread control([&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); std::this_thread::sleep_for(1ms)) {
      for (bool more = is_woken(wakeup); more;) more = queue.pop().has_value();
    }
  });
  for (std::size_t i = 0; i < 5 * kPlaces; ++i) {
    queue.wait_for_room(20s);
    ASSERT_TRUE(push(queue, Told::kFrames));
  }
}

// With a wait for each item this would take hours.
TEST(ControlQueue, AFloodThatControlDoesNotTakeIsDropped) {
  const auto wakeup = io::Wakeup::make().value();
  ControlQueue queue(kPlaces, wakeup);
  fill(queue, Told::kFrames);
  for (int i = 0; i < 200'000; ++i) {
    queue.wait_for_room(50ms);
    ASSERT_FALSE(push(queue, Told::kFrames));
  }
}

bool push_heartbeat(ControlQueue& queue, Instant at) {
  ControlItem item;
  item.told = {.kind = Told::kFrames, .can_wait = true, .at = at};
  return queue.push(item, {});
}

TEST(ControlQueue, HeartbeatsWakeControlTogether) {
  const auto wakeup = io::Wakeup::make().value();
  ControlQueue queue(kPlaces, wakeup);
  const Instant first{1'000'000'000};
  EXPECT_FALSE(queue.next_wake());
  for (const auto later : {0ms, 20ms, 49ms}) {
    EXPECT_TRUE(push_heartbeat(queue, first + later));
    queue.wake(first + later);
    EXPECT_FALSE(is_woken(wakeup));
  }
  EXPECT_EQ(queue.next_wake(), first + kGatherTime);
  queue.wake(first + kGatherTime);
  EXPECT_TRUE(is_woken(wakeup));
  EXPECT_FALSE(queue.next_wake());
}

TEST(ControlQueue, WhatCannotWaitTakesTheHeartbeatsAlong) {
  const auto wakeup = io::Wakeup::make().value();
  ControlQueue queue(kPlaces, wakeup);
  const Instant now{1'000'000'000};
  EXPECT_TRUE(push_heartbeat(queue, now));
  EXPECT_TRUE(push(queue, Told::kFacts));
  EXPECT_TRUE(push_heartbeat(queue, now));
  queue.wake(now);
  EXPECT_TRUE(is_woken(wakeup));
  EXPECT_FALSE(queue.next_wake());
}

}  // namespace
}  // namespace ginnel::forwarding
