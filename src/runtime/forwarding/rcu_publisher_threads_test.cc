// Tests RcuPublisher with real threads. Use-after-free is detected by TSan or by the canaries
// below.
#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "dataplane/rcu_publisher.h"

namespace ginnel::dataplane {
namespace {

constexpr std::uint64_t kAlive = 0x616c697665;
constexpr int kPublications = 20'000;

struct Resource {  // referenced by a table and retired after it, like a key pair
  std::uint64_t canary = kAlive;
  ~Resource() { canary = 0; }
};
struct Table {
  std::uint64_t canary = kAlive;
  std::uint64_t number = 0;
  Resource* resource = nullptr;
  ~Table() { canary = 0; }
};

TEST(RcuPublisherThreads, NeverFreesObjectInUse) {
  RcuPublisher<Table> tables;
  auto* reader = &tables.add_reader();
  auto* other = &tables.add_reader();
  std::atomic<bool> stop{false};
  std::atomic<std::uint64_t> violations{0};
  const auto read = [&](auto& slot) {
    std::uint64_t last = 0;
    while (!stop.load()) {
      const Table* table = slot.enter();
      for (int i = 0; i < 10; ++i) {
        if (table->canary != kAlive) ++violations;
        if (table->resource != nullptr && table->resource->canary != kAlive) ++violations;
      }
      if (table->number < last) ++violations;
      last = table->number;
      if (last % 3 == 0) slot.leave();
    }
    slot.leave();
  };
  std::thread a([&] { read(*reader); });
  std::thread b([&] { read(*other); });
  std::unique_ptr<Resource> resource;
  std::size_t retired_max = 0;
  // On a busy host, it can take longer until a reader overlaps with a publication.
  for (int i = 1; i <= (retired_max > 0 ? 1 : 1000) * kPublications; ++i) {
    auto next_resource = std::make_unique<Resource>();
    auto next = std::make_unique<Table>();
    next->number = static_cast<std::uint64_t>(i);
    next->resource = next_resource.get();
    tables.publish(std::move(next));
    if (resource) tables.retire(std::move(resource));
    resource = std::move(next_resource);
    tables.collect();
    retired_max = std::max(retired_max, tables.retired());
    if (i % 64 == 0) std::this_thread::yield();
  }
  stop.store(true);
  a.join();
  b.join();
  EXPECT_EQ(violations.load(), 0u);
  EXPECT_GT(retired_max, 0u);
  tables.collect();
  EXPECT_EQ(tables.retired(), 0u);
}

}  // namespace
}  // namespace ginnel::dataplane
