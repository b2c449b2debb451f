// Slow is not dead (docs/design/messaging.md). The link is the bottleneck, so the virtual time that
// a transfer takes counts the bytes that it has cost.
#include <ginnel/sim.h>
#include <gtest/gtest.h>

#include <list>
#include <random>

namespace ginnel {
namespace {

using namespace std::chrono_literals;

class SlowLink : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  void SetUp() override {
    hub_.kv().put("other", "").value();
    lock_.emplace(a_.lock("leader", 30s).get().value());
  }
  void slow_down(double loss = 0) {
    net_.link("a", "hub", {.loss = loss, .rtt = 100ms, .bits_per_second = GetParam()});
  }
  // Headers and background traffic take about a sixth of the link. The transport also needs a
  // moment to notice that it has become slow.
  std::chrono::nanoseconds time_for(std::size_t bytes) const {
    return 4s + 1300ms * static_cast<std::int64_t>(8 * bytes) / std::int64_t(GetParam());
  }
  std::string incompressible(std::size_t bytes) {
    std::string out(bytes, '\0');
    for (char& byte : out) byte = static_cast<char>(random_());
    return out;
  }
  void store(int keys, std::size_t bytes_each) {
    for (int i = 0; i < keys; ++i)
      hub_.kv().put("db/" + std::to_string(i), incompressible(bytes_each)).value();
  }
  void watch() {
    watches_.push_back(a_.kv().watch(
        "db/", [this](const KvEntry&) { ++seen_; },
        {.on_status = [this](const Result<void, Error>& status) { interruptions_ += !status; }}));
  }

  sim::Network net_;
  Node& hub_ = net_["hub"];
  Node& a_ = net_["a"];
  std::mt19937 random_;
  std::optional<Lock> lock_;
  int seen_ = 0;
  int interruptions_ = 0;
  std::list<Subscription> watches_;
};

TEST_P(SlowLink, WatchCostsAboutItsSizeAndTheLockIsKept) {
  store(300, 1000);
  slow_down();
  watch();
  EXPECT_TRUE(net_.run_until([&] { return seen_ == 300; }, time_for(300'000))) << seen_;
  EXPECT_EQ(interruptions_, 0);
  EXPECT_TRUE(lock_->is_held());
}

// Each page takes longer than the node and the library would wait without progress.
TEST_P(SlowLink, WritesOvertakeThePagesOfManyWatches) {
  store(100, 1000);
  slow_down();
  for (int i = 0; i < 8; ++i) watch();
  net_.run_for(2s);
  EXPECT_TRUE(a_.kv().put("other", "value").get());
  EXPECT_LT(seen_, 200);
  EXPECT_TRUE(net_.run_until([&] { return seen_ == 800; }, time_for(800'000))) << seen_;
  EXPECT_EQ(interruptions_, 0);
  EXPECT_TRUE(lock_->is_held());
}

TEST_P(SlowLink, ListTimesOutOnlyWithoutProgress) {
  store(2, 128 << 10);
  slow_down();
  const auto start = net_.now();
  const auto listed = a_.kv().list("db/", {.timeout = 2s}).get();
  ASSERT_TRUE(listed) << listed.error().text;
  EXPECT_EQ(listed->entries.size(), 2u);
  EXPECT_LT(net_.now() - start, time_for(256 << 10));

  const auto code = std::make_shared<std::optional<Errc>>();
  a_.kv().list("db/", {.timeout = 2s}).then([code](const Result<KvEntries, Error>& result) {
    if (!result) *code = result.error().code;
  });
  net_.run_for(3s);
  slow_down(1);
  net_.run_for(10s);
  EXPECT_EQ(*code, Errc::kUnavailable);
}

TEST_P(SlowLink, WriteIsSentOnceButKeepsItsDeadline) {
  const std::string value = incompressible(128 << 10);
  slow_down();
  EXPECT_TRUE(a_.kv().put("large", value, {.timeout = time_for(value.size())}).get());
  EXPECT_TRUE(lock_->is_held());
  EXPECT_EQ(a_.kv().put("large", value, {.timeout = 1s}).get().error().code, Errc::kOutcomeUnknown);
}

TEST_P(SlowLink, MetadataCatchesUp) {
  lock_.reset();
  slow_down(1);
  net_.run_for(20s);
  for (int i = 0; i < 12; ++i)
    hub_.metadata().put("db/" + std::to_string(i), incompressible(100'000)).value();
  net_.run_for(20s);
  slow_down();
  const auto has_all = [&] { return a_.metadata().keys("db/").value().size() == 12; };
  const auto start = net_.now();
  while (!has_all() && net_.now() - start < 20s + time_for(1'200'000)) net_.run_for(1s);
  ASSERT_TRUE(has_all());
  // No second copy is still on its way.
  store(100, 1000);
  watch();
  EXPECT_TRUE(net_.run_until([&] { return seen_ == 100; }, time_for(100'000)));
}

INSTANTIATE_TEST_SUITE_P(BitsPerSecond, SlowLink, ::testing::Values(128'000, 256'000));

}  // namespace
}  // namespace ginnel
