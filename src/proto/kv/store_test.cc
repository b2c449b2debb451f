#include "proto/kv/store.h"

#include <gtest/gtest.h>

#include "base/rng.h"
#include "proto/kv/change_log.h"
#include "proto/kv/group.h"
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
    // The default limits of etcd, which also refuses to write a key twice. It adds a row of its
    // own.
    EXPECT_LE(transaction.unchanged.size(), 128u);
    EXPECT_LT(transaction.puts.size() + transaction.erasures.size(), 128u);
    std::set<std::string> keys;
    for (const Entry& row : transaction.puts) EXPECT_TRUE(keys.insert(row.key).second);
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

class KvGroups : public KvStore {
 protected:
  void SetUp() override {
    KvStore::SetUp();
    storage_.shared = true;
  }
  Revision current() { return store_.execute(Probe()).revision; }
  Write write_of(const std::string& key, std::size_t bytes = 1) {
    return {.key = key, .value = ByteVector(bytes), .id = {current(), rng_.array<16>()}};
  }
  // Removes the operations that the Backend would take next.
  static std::vector<Operation> take_group(std::vector<Operation>& queue) {
    Group group;
    std::vector<Operation> out;
    for (Operation& next : std::exchange(queue, {}))
      (group.add(next) ? out : queue).push_back(next);
    return out;
  }
};

TEST_F(KvGroups, WritesToDifferentKeysShareOneCommit) {
  std::vector<Operation> queue;
  for (int i = 0; i < 40; ++i) queue.push_back(write_of(std::to_string(i)));
  const Revision before = current();
  const auto responses = store_.execute(take_group(queue)).responses;
  EXPECT_EQ(std::ranges::count(responses, before + 1, &Response::revision), 31);
}

TEST_F(KvGroups, OneRequestIdIsNotAppliedToTwoKeys) {
  Write second = write_of("b");
  std::vector<Operation> queue{Write{.key = "a", .value = ByteVector(), .id = second.id}, second};
  EXPECT_TRUE(store_.execute(take_group(queue)).responses.at(0).ok());
  EXPECT_EQ(store_.execute(queue.at(0)).status, Status::kReusedId);
}

TEST_F(KvGroups, FailedCommitConcernsOnlyTheWrites) {
  const std::vector<Operation> group{write_of("a"), Get{"a"}, write_of("b")};
  storage_.after_commit = Status::kUnknown;
  const auto responses = store_.execute(group).responses;
  EXPECT_EQ(std::ranges::count(responses, Status::kUnknown, &Response::status), 2);
  EXPECT_TRUE(responses[1].ok() && responses[1].entries.empty());
}

TEST_F(KvGroups, ALostRaceMayHaveBeenAgainstTheSameCommit) {
  const std::vector<Operation> group{write_of("a"), write_of("b")};
  storage_.after_commit = Status::kConflict;
  storage_.before_commit = [&] { storage_.fails_reads = true; };
  for (const Response& response : store_.execute(group).responses)
    EXPECT_EQ(response.status, Status::kUnknown);
}

// Another hub races with the groups, and commits are repeated or exceed the quota.
TEST_F(KvGroups, SwapsWatchesAndListsAgreeWithTheOrderOfRevisions) {
  using State = std::map<std::string, Revision>;
  std::multimap<Revision, Write> applied;
  const auto state_at = [&](Revision at, const std::string& prefix = "") {
    State out;
    for (auto it = applied.begin(); it != applied.upper_bound(at); ++it) {
      if (it->second.key.starts_with(prefix)) out[it->second.key] = it->first;
      if (!it->second.value) out.erase(it->second.key);
    }
    return out;
  };
  const auto random_key = [&] {
    return (rng_.chance(0.5) ? "p/" : "q/") + std::to_string(rng_.below(20));
  };
  const auto random_write = [&] {
    Write out = write_of(random_key(), rng_.index(rng_.chance(0.3) ? 50'000 : 10));
    if (rng_.chance(0.2)) out.value.reset();
    if (rng_.chance(0.5)) out.expected = state_at(current())[out.key];
    out.has_duplicates = rng_.chance(0.3);
    return out;
  };
  const auto record = [&](const Operation& operation, const Response& response) {
    ASSERT_TRUE(is_verdict(response.status));
    const auto* write = std::get_if<Write>(&operation);
    if (write && response.ok()) applied.emplace(response.revision, *write);
  };

  Store other_hub(storage_, 1, kShortRetention);
  ChangeLog log;
  Revision followed = current();
  log.append({followed, {.revision = followed}});
  const auto serve = [&](Operation operation) {
    auto* changes = std::get_if<Changes>(&operation);
    if (changes) log.advance(*changes);
    const Response out = changes ? log.answer(*changes) : store_.execute(operation);
    EXPECT_LE(encode(out).size(), kMessageBytesMax);
    return out;
  };
  Watcher watcher("p/");
  Lister lister(Scan{"q/"});
  State watched;
  int shared = 0, full_pages = 0, lists = 0;
  std::vector<Operation> queue;
  for (int step = 0; step < 100; ++step) {
    for (std::uint64_t n = rng_.below(queue.size() < 40 ? 30 : 1); n > 0; --n)
      queue.push_back(rng_.chance(0.8) ? Operation(random_write()) : Get{random_key()});
    const Write rival = random_write();
    storage_.before_commit = nullptr;
    if (rng_.chance(0.3)) {
      storage_.before_commit = [&] { record(rival, other_hub.execute(rival)); };
    } else if (rng_.chance(0.2)) {
      storage_.after_commit = rng_.chance(0.5) ? Status::kConflict : Status::kFull;
    }
    const Revision before = current();
    const auto group = take_group(queue);
    const auto responses = store_.execute(group).responses;
    for (std::size_t i = 0; i < group.size(); ++i) record(group[i], responses[i]);
    storage_.after_commit.reset();
    for (std::size_t i = 0; i < group.size(); ++i) {
      const Revision at = responses[i].revision;
      ASSERT_GE(at, before);
      if (const auto* get = std::get_if<Get>(&group[i])) {
        const Entries& entries = responses[i].entries;
        ASSERT_EQ(entries.empty() ? 0 : entries[0].revision, state_at(at)[get->key]);
      } else if (const Write& write = std::get<Write>(group[i]); write.expected) {
        const bool is_ok = responses[i].ok();
        ASSERT_EQ(state_at(is_ok ? at - 1 : at)[write.key] != *write.expected,
                  responses[i].status == Status::kConflict);
      }
    }
    shared += applied.count(current()) > 1;

    Feed feed{followed, {.revision = current()}};
    for (auto it = applied.upper_bound(followed); it != applied.end(); ++it) {
      const auto& [revision, write] = *it;
      feed.changes.entries.push_back(
          {write.key, write.value.value_or(ByteVector()), revision, !write.value});
    }
    followed = current();
    log.append(std::move(feed));
    if (const auto list = lister.handle(serve(lister.next()))) {
      State listed;
      for (const Entry& entry : list->entries) listed[entry.key] = entry.revision;
      ASSERT_EQ(listed, state_at(list->revision, "q/")) << step;
      lister = Lister(Scan{"q/"});
      ++lists;
    }
    if (rng_.chance(0.5)) continue;  // lets the watcher fall behind
    const Response page = serve(watcher.next());
    full_pages += page.has_more;
    if (const auto batch = watcher.handle(page)) {
      for (const Entry& entry : batch->entries) {
        watched[entry.key] = entry.revision;
        if (entry.deleted) watched.erase(entry.key);
      }
      ASSERT_EQ(watched, state_at(batch->revision, "p/")) << step;
    }
  }
  EXPECT_GT(std::min({shared, full_pages, lists}), 3);
}

}  // namespace
}  // namespace ginnel::kv
