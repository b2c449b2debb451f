#include "proto/kv/store.h"

#include <gtest/gtest.h>

#include "base/rng.h"
#include "proto/kv/change_log.h"
#include "proto/kv/memory_storage.h"
#include "proto/kv/readers.h"

namespace ginnel::kv {
namespace {

constexpr std::uint64_t kShortRetention = 200;

// Lets another hub run between a read and its commit.
struct RacyStorage : MemoryStorage {
  std::function<void()> before_commit;
  std::optional<Status> after_commit;
  bool shared = false;
  bool fails_reads = false;

  bool is_shared() const override { return shared; }
  Result<View, Response> read(const Query& query) override {
    return fails_reads ? Fail(failure(Status::kUnavailable)) : MemoryStorage::read(query);
  }

  Result<std::uint64_t, Response> commit(const Transaction& transaction) override {
    if (const auto other = std::exchange(before_commit, nullptr)) other();
    const auto result = MemoryStorage::commit(transaction);
    if (const auto status = std::exchange(after_commit, {})) return Fail(failure(*status));
    return result;
  }
};

class KvStore : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(run(Load()).ok()); }

  Response run(const Operation& operation) {
    if (const auto* changes = std::get_if<Changes>(&operation)) return log_.answer(*changes);
    Store::Batch batch = store_.execute(std::span(&operation, 1));
    log_.append(*std::move(batch.feed));
    return batch.responses.front();
  }
  Write erase(const std::string& key, std::uint64_t fence = 0) {
    return {.key = key, .fence = fence, .id = {run(Probe()).revision, rng_.array<16>()}};
  }
  Write put(const std::string& key, std::uint64_t fence = 0, std::size_t bytes = 1) {
    Write out = erase(key, fence);
    out.value.emplace(bytes);
    return out;
  }
  void churn(std::uint64_t pairs, std::uint64_t fence = 0, const std::string& prefix = "jobs/") {
    for (std::uint64_t n = 0; n < pairs; ++n) {
      const std::string key = prefix + std::to_string(rng_.u64());
      ASSERT_TRUE(run(put(key)).ok());
      ASSERT_TRUE(run(erase(key, fence)).ok());
    }
  }

  Rng rng_ = Rng::from_seed(1);
  RacyStorage storage_;
  Store store_{storage_, 1, kShortRetention};
  ChangeLog log_{200'000};
};

TEST_F(KvStore, ResetLowersTheTokenOfALiveDeletedOrForgottenKeyOnce) {
  for (const char* key : {"forgotten", "revived"})
    ASSERT_TRUE(run(put(key)).ok() && run(erase(key, UINT64_MAX)).ok());
  churn(3 * kShortRetention);
  ASSERT_TRUE(run(put("revived")).ok() && run(put("live", UINT64_MAX, 7)).ok());
  ASSERT_TRUE(run(put("deleted")).ok() && run(erase("deleted", UINT64_MAX)).ok());
  for (const std::string key : {"live", "deleted", "forgotten", "revived"}) {
    SCOPED_TRACE(key);
    ASSERT_EQ(run(put(key, 6)).status, Status::kFenced);
    const ResetFence reset{key, 5, run(Probe()).revision};
    ASSERT_TRUE(run(reset).ok() && run(reset).ok());
    if (key == "live") {
      EXPECT_EQ(run(Changes{key, reset.since}).entries.at(0).value.size(), 7u);
      EXPECT_EQ(run(Get{key}).entries.at(0).value.size(), 7u);
    }
    EXPECT_EQ(run(put(key, 4)).status, Status::kFenced);
    EXPECT_TRUE(run(put(key, 6)).ok() && run(erase(key, 6)).ok());
    churn(3 * kShortRetention);
    EXPECT_EQ(run(reset).status, Status::kConflict);
    EXPECT_TRUE(run(put(key, 7)).ok());
  }
}

TEST_F(KvStore, RepeatsTheFirstResultOfAWrite) {
  const Write first = put("a");
  const Revision revision = run(first).revision;
  Write rejected = put("a");
  rejected.expected = 0;
  rejected.has_duplicates = true;
  EXPECT_EQ(run(rejected).status, Status::kConflict);
  ASSERT_TRUE(run(erase("a")).ok());
  EXPECT_EQ(run(first).revision, revision);
  EXPECT_EQ(run(Write{.key = "a", .value = ByteVector(2), .id = first.id}).status,
            Status::kReusedId);
  rejected.has_duplicates = false;  // the delayed first copy
  EXPECT_EQ(run(rejected).status, Status::kConflict);
  EXPECT_TRUE(run(Get{"a"}).entries.empty());
}

TEST_F(KvStore, APausedHubCannotApplyAWriteWhoseCompletionRecordHasExpired) {
  const Write write = put("a");
  storage_.before_commit = [&] {
    ASSERT_TRUE(run(write).ok());
    ASSERT_TRUE(run(erase("a")).ok());
    churn(kShortRetention);
  };
  EXPECT_EQ(Store(storage_, 1, kShortRetention).execute(write).status, Status::kStaleId);
  EXPECT_TRUE(run(Get{"a"}).entries.empty());
}

TEST_F(KvStore, APausedHubCannotWriteToAStoppedStore) {
  storage_.before_commit = [&] { ASSERT_TRUE(run(Stop()).ok()); };
  EXPECT_EQ(Store(storage_, 1).execute(put("a")).status, Status::kStopped);
  EXPECT_TRUE(store_.dump_all()->empty());
}

TEST_F(KvStore, ReportsSuccessIfAFullBackendHasAppliedTheWrite) {
  storage_.after_commit = Status::kFull;
  EXPECT_TRUE(run(put("a")).ok());
}

TEST_F(KvStore, FencingOutlastsDeletionInBoundedSpace) {
  ASSERT_TRUE(run(put("jobs/a", 7)).ok());
  ASSERT_TRUE(run(put("jobs/a")).ok());
  EXPECT_EQ(run(erase("jobs/a", 6)).status, Status::kFenced);
  ASSERT_TRUE(run(erase("jobs/a")).ok());
  EXPECT_EQ(run(put("jobs/a", 6)).status, Status::kFenced);
  EXPECT_TRUE(run(put("jobs/b", 6)).ok());
  churn(20 * kShortRetention, 9);
  EXPECT_LT(storage_.row_count(), 2 * kShortRetention);
  EXPECT_EQ(run(put("jobs/a", 6)).status, Status::kFenced);
  EXPECT_TRUE(run(put("jobs/a", 9)).ok());
  EXPECT_TRUE(run(put("other/a", 6)).ok());
}

TEST_F(KvStore, AWriterCannotFenceKeysOutsideItsPrefix) {
  churn(2 * kShortRetention, 5, "app/prod/");
  churn(5 * kShortRetention, UINT64_MAX, "app/ci/");
  churn(2 * kShortRetention, 5, "app/prod/");
}

TEST_F(KvStore, ALostRaceMayHaveBeenAgainstTheSameCommit) {
  storage_.shared = true;
  storage_.after_commit = Status::kConflict;
  const Write write{.key = "a", .value = ByteVector(), .id = {store_.execute(Probe()).revision}};
  storage_.before_commit = [&] { storage_.fails_reads = true; };
  EXPECT_EQ(store_.execute(write).status, Status::kUnknown);
}

TEST_F(KvStore, NextGenerationServesOnlyAfterAllOfItsPages) {
  const Write old = put("a", 7);
  const Revision revision = run(old).revision;
  MemoryStorage elsewhere;
  Store next(elsewhere, 2);
  const Load page{0, *store_.dump_all()};
  EXPECT_EQ(next.execute(Load{1}).status, Status::kMissing);
  ASSERT_TRUE(next.execute(page).ok());
  EXPECT_EQ(next.execute(Get{"a"}).status, Status::kMissing);
  ASSERT_TRUE(next.execute(Load{1}).ok());
  EXPECT_EQ(next.execute(old).status, Status::kStaleId);

  Write write{.key = "a", .fence = 6, .id = {next.execute(Get{"a"}).entries.at(0).revision}};
  EXPECT_GT(write.id.since, revision);
  EXPECT_EQ(next.execute(write).status, Status::kFenced);
  write.fence = 7;
  ASSERT_TRUE(next.execute(write).ok());
  EXPECT_TRUE(next.execute(page).ok());
  EXPECT_TRUE(next.execute(Get{"a"}).entries.empty());
}

TEST_F(KvStore, ListsAndWatchesMatchTheStateAtTheirRevision) {
  using State = std::map<std::string, Revision>;
  const auto apply = [](State& state, const Entries& entries) {
    for (const Entry& entry : entries) {
      state[entry.key] = entry.revision;
      if (entry.deleted) state.erase(entry.key);
    }
  };
  std::map<Revision, State> history{{0, {}}};
  const auto state_at = [&](Revision at) { return std::prev(history.upper_bound(at))->second; };
  Scan query{"p/"};
  Lister lister(query);
  Watcher watcher("p/");
  State watched;
  int lists = 0, batches = 0, gaps = 0;
  for (int step = 0; step < 400; ++step) {
    for (std::uint64_t n = rng_.below(rng_.chance(0.05) ? 60 : 4); n > 0; --n) {
      const std::string key = (rng_.chance(0.8) ? "p/" : "q/") + std::to_string(rng_.below(30));
      const Write write = rng_.chance(0.7) ? put(key, 0, rng_.index(30'000)) : erase(key);
      const Response done = run(write);
      if (done.ok() && key[0] == 'p')
        apply(history[done.revision] = state_at(done.revision),
              {{key, {}, done.revision, !write.value}});
    }
    if (const auto list = lister.handle(run(lister.next()))) {
      State listed, expected = state_at(list->revision);
      apply(listed, list->entries);
      expected.erase(expected.begin(), expected.upper_bound(query.after));
      while (query.limit != 0 && expected.size() > query.limit) expected.erase(--expected.end());
      ASSERT_EQ(listed, expected) << step;
      lists += list->ok();
      query = {"p/", rng_.chance(0.5) ? "" : "p/15", rng_.chance(0.5) ? 0 : rng_.u32() % 15};
      lister = Lister(query);
    }
    const Response response = run(watcher.next());
    gaps += response.status == Status::kGap;
    if (const auto batch = watcher.handle(response)) {
      ASSERT_TRUE(std::ranges::is_sorted(batch->entries, {}, &Entry::revision));
      apply(watched, batch->entries);
      ASSERT_EQ(watched, state_at(batch->revision)) << step;
      ++batches;
    }
  }
  EXPECT_GT(std::min({lists, batches, gaps}), 3);
}

}  // namespace
}  // namespace ginnel::kv
