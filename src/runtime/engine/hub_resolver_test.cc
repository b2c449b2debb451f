#include "runtime/engine/hub_resolver.h"

#include <gtest/gtest.h>

#include "io/clock.h"

namespace ginnel::runtime {
namespace {

// Resolves localhost with the system resolver and counts lookups.
struct ResolverHarness {
  explicit ResolverHarness(HubResolver::Mode resolver_mode = HubResolver::Mode::kThread)
      : mode(resolver_mode) {}

  HubResolver::Mode mode;
  std::unique_ptr<io::EventLoop> loop = io::EventLoop::make().value();
  int lookups = 0;
  std::vector<Endpoint> last;
  HubResolver resolver{
      *loop, {{"localhost:7700"}}, mode, [this](std::size_t, std::vector<Endpoint> endpoints) {
        ++lookups;
        last = std::move(endpoints);
      }};

  // Returns false on timeout.
  bool wait_for(int times, Nanoseconds limit) {
    const Instant end = io::now() + limit;
    while (lookups < times && io::now() < end) loop->run_once(10ms);
    return lookups >= times;
  }
};

TEST(HubResolver, ResolvesAtStartup) {
  ResolverHarness harness;
  ASSERT_TRUE(harness.wait_for(1, 10s));
  ASSERT_FALSE(harness.last.empty());
  EXPECT_TRUE(harness.last.front().address.is_loopback());
  EXPECT_EQ(harness.last.front().port, 7700);
}
TEST(HubResolver, ResolvesSoonerWhenUrgent) {
  ResolverHarness harness;
  harness.resolver.set_urgent(false);
  ASSERT_TRUE(harness.wait_for(1, 10s));
  EXPECT_FALSE(harness.wait_for(2, HubResolver::kUrgentInterval + 500ms));
  harness.resolver.set_urgent(true);
  EXPECT_TRUE(harness.wait_for(2, 10s));
}
TEST(HubResolver, ResolveNowBypassesInterval) {
  ResolverHarness harness;
  harness.resolver.set_urgent(false);
  ASSERT_TRUE(harness.wait_for(1, 10s));
  harness.resolver.resolve_now();
  EXPECT_TRUE(harness.wait_for(2, 10s));
}
TEST(HubResolver, ResolveNowBypassesIntervalInInlineMode) {
  ResolverHarness harness(HubResolver::Mode::kInline);
  harness.resolver.set_urgent(false);
  ASSERT_TRUE(harness.wait_for(1, 10s));
  harness.resolver.resolve_now();
  EXPECT_TRUE(harness.wait_for(2, 10s));
}
TEST(HubResolver, SkipsLiteralAddresses) {
  const auto loop = io::EventLoop::make().value();
  int lookups = 0;
  const HubResolver resolver(*loop, {{"127.0.0.1:7700"}}, HubResolver::Mode::kThread,
                             [&](std::size_t, auto) { ++lookups; });
  const Instant end = io::now() + 200ms;
  while (io::now() < end) loop->run_once(10ms);
  EXPECT_EQ(lookups, 0);
}

}  // namespace
}  // namespace ginnel::runtime
