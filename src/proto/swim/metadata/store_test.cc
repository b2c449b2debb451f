#include "proto/swim/metadata/store.h"

#include <gtest/gtest.h>

#include "proto/swim/metadata/limits.h"

namespace ginnel::swim::metadata {
namespace {

constexpr Instant kNow{1'000'000'000'000'000};

std::string shared_key(std::string_view name) { return Key{.name = std::string(name)}.wire(); }

MergeResult apply(Store& store, std::string_view key, std::uint64_t time, std::string_view writer,
                  std::string_view value, bool deleted = false) {
  const std::string wire = shared_key(key);
  return store.apply(kNow, {wire, time, writer, deleted, bytes_of(value)});
}

TEST(MetadataStore, LaterVersionWinsInAnyOrder) {
  Store a, b;
  EXPECT_EQ(apply(a, "k", 5, "x", "old"), MergeResult::kApplied);
  EXPECT_EQ(apply(a, "k", 7, "x", "new"), MergeResult::kApplied);
  EXPECT_EQ(apply(b, "k", 7, "x", "new"), MergeResult::kApplied);
  EXPECT_EQ(apply(b, "k", 5, "x", "old"), MergeResult::kStale);
  EXPECT_EQ(as_string_view(b.find(shared_key("k"))->value), "new");
  EXPECT_EQ(a.root(), b.root());
}

TEST(MetadataStore, WriterNameBreaksTies) {
  Store store;
  apply(store, "k", 5, "b", "from b");
  EXPECT_EQ(apply(store, "k", 5, "a", "from a"), MergeResult::kStale);
  EXPECT_EQ(apply(store, "k", 5, "c", "from c"), MergeResult::kApplied);
}

TEST(MetadataStore, ConflictingValuesOfSameVersionConverge) {
  Store a, b;
  apply(a, "k", 5, "x", "one");
  EXPECT_NE(a.root(), (apply(b, "k", 5, "x", "two"), b.root()));
  apply(a, "k", 5, "x", "two");
  apply(b, "k", 5, "x", "one");
  EXPECT_EQ(a.root(), b.root());
  EXPECT_EQ(as_string_view(a.find(shared_key("k"))->value), "two");
}

TEST(MetadataStore, DigestDependsOnlyOnContent) {
  Store a, b;
  for (int i = 0; i < 500; ++i) apply(a, std::to_string(i), 10, "x", "v");
  for (int i = 500; i-- > 0;) apply(b, std::to_string(i), 9, "x", "v");
  EXPECT_NE(a.root(), b.root());
  for (int i = 0; i < 500; ++i) apply(b, std::to_string(i), 10, "x", "v");
  EXPECT_EQ(a.root(), b.root());
  EXPECT_EQ(a.branches(), b.branches());
}

TEST(MetadataStore, BranchesPartitionEntriesByHash) {
  Store store;
  for (int i = 0; i < 1000; ++i) apply(store, std::to_string(i), 10, "x", "v");
  std::size_t seen = 0;
  for (std::size_t b = 0; b < Store::kBranches; ++b) {
    std::uint64_t folded = 0;
    store.for_each_in_branch(b, [&](std::uint64_t hash, const Entry& entry) {
      EXPECT_EQ(Store::branch_of(hash), b);
      folded ^= entry.hash;
      ++seen;
    });
    EXPECT_EQ(folded, store.branches()[b]);
  }
  EXPECT_EQ(seen, 1000u);
}

TEST(MetadataStore, RejectsFutureVersion) {
  Store store;
  const auto now = static_cast<std::uint64_t>(kNow.ns);
  const auto skew = static_cast<std::uint64_t>(kSkewMax.count());
  EXPECT_EQ(apply(store, "k", now + skew + 1, "x", "v"), MergeResult::kFromFuture);
  EXPECT_EQ(store.size(), 0u);
  EXPECT_EQ(apply(store, "k", now + skew, "x", "v"), MergeResult::kApplied);
  EXPECT_GT(store.clock().tick(kNow), now + skew);
}

TEST(MetadataStore, TombstonesExpirePermanently) {
  Store store;
  const auto now = static_cast<std::uint64_t>(kNow.ns);
  apply(store, "kept", 1, "x", "v");
  apply(store, "k", now, "x", "", true);
  store.expire(kNow + kEntryTtl);
  EXPECT_EQ(store.size(), 2u);
  const Instant later = kNow + kEntryTtl + 1s;
  store.expire(later);
  EXPECT_EQ(store.size(), 1u);
  const std::string wire = shared_key("k");
  EXPECT_EQ(store.apply(later, {wire, now, "x", true, {}}), MergeResult::kExpired);
}

TEST(MetadataStore, OnlyOwnerWritesMemberEntry) {
  Store store;
  const std::string wire = Key{Keyspace::kMember, "web", "private"}.wire();
  const auto now = static_cast<std::uint64_t>(kNow.ns);
  EXPECT_EQ(store.apply(kNow, {wire, now, "other", false, {}}), MergeResult::kNotOwner);
  EXPECT_EQ(store.apply(kNow, {wire, now, "web", false, {}}), MergeResult::kApplied);
  EXPECT_EQ(store.apply(kNow, {wire, now, "webber", false, {}}), MergeResult::kNotOwner);
}

TEST(MetadataStore, EnforcesEntryAndByteLimits) {
  Store store;
  for (std::size_t i = 0; i < kEntriesMax; ++i) {
    ASSERT_EQ(apply(store, std::to_string(i), 1, "x", ""), MergeResult::kApplied);
  }
  EXPECT_EQ(apply(store, "one more", 1, "x", ""), MergeResult::kFull);
  EXPECT_EQ(apply(store, "7", 2, "x", "a change"), MergeResult::kApplied);
  const std::string big(kValueBytesMax, 'v');
  std::size_t accepted = 0;
  while (apply(store, std::to_string(accepted), 2, "y", big) == MergeResult::kApplied) ++accepted;
  EXPECT_LE(store.bytes(), kBytesMax);
  EXPECT_GE(accepted, 120u);
  EXPECT_EQ(apply(store, "0", 3, "y", "smaller"), MergeResult::kApplied);
}

TEST(MetadataStore, EnforcesPerWriterQuota) {
  Store store(true);
  std::uint64_t counter = 0;
  const auto put = [&](std::string_view writer, bool verified) {
    const std::string wire = shared_key(std::to_string(++counter));
    return store.apply(kNow, {wire, counter, writer, false, {}, {}, verified}) ==
           MergeResult::kApplied;
  };
  std::size_t mallory_entries = 0;
  while (put("mallory", true)) ++mallory_entries;
  EXPECT_EQ(mallory_entries, kEntriesMax / kWriterQuotaDivisor);
  std::size_t unverified = 0;
  while (put("writer " + std::to_string(unverified), false)) ++unverified;
  EXPECT_EQ(unverified, kEntriesMax / kUnverifiedQuotaDivisor);
  EXPECT_TRUE(put("alice", true));
  const auto now = static_cast<std::uint64_t>(kNow.ns);
  EXPECT_EQ(apply(store, "1", now, "alice", "", true), MergeResult::kApplied)
      << "deletion needs no quota";

  store.release_quotas([](std::string_view name) { return name != "mallory"; });
  EXPECT_EQ(store.size(), mallory_entries + unverified + 1) << "entries outlive their writer";
  const std::string wire = shared_key("checked by a hub");
  Change change{wire, now, "offline", false, {}};
  EXPECT_EQ(store.apply(kNow, change), MergeResult::kFull);
  change.is_exempt = true;
  EXPECT_EQ(store.apply(kNow, change), MergeResult::kApplied);
}

TEST(MetadataStore, MemberEntriesLeaveRoomForSharedKeys) {
  const auto now = static_cast<std::uint64_t>(kNow.ns);
  for (const ByteVector& value : {ByteVector(), ByteVector(kValueBytesMax / 4)}) {
    Store store(true);
    const auto fill = [&](const std::string& owner) {
      for (std::size_t count = 0;; ++count) {
        const std::string wire = Key{Keyspace::kMember, owner, std::to_string(count)}.wire();
        const Change change{wire, now, owner, /*deleted=*/value.empty(), value, {}, true};
        if (store.apply(kNow, change) != MergeResult::kApplied) return count;
      }
    };
    std::size_t owners = 0;
    while (fill(std::to_string(owners)) > 0) ++owners;
    EXPECT_GE(owners, kOwnerQuotaDivisor);
    EXPECT_LE(store.size(), kEntriesMax / kMemberSpaceDivisor);
    EXPECT_LE(store.bytes(), kBytesMax / kMemberSpaceDivisor);
    store.release_quotas([](std::string_view) { return false; });
    EXPECT_GT(fill("new"), 0u);
    EXPECT_EQ(apply(store, "k", now, "unverified", "v"), MergeResult::kApplied);
  }
}

TEST(MetadataStore, SavesOnlyChangesAndRestoresThemAtAnyTime) {
  const auto now = static_cast<std::uint64_t>(kNow.ns);
  Store store;
  store.restore(kNow, {});
  apply(store, "kept", now, "x", "");
  Rows rows = store.take_unsaved();
  apply(store, "deleted", now, "x", "", true);
  Rows changes = store.take_unsaved();
  EXPECT_EQ(changes.size(), 1u);
  rows.merge(changes);
  for (const Wall wall : {Wall{}, Wall{kNow.ns} + 2 * kEntryTtl}) {
    Store restarted;
    restarted.clock().set(kNow, wall);
    restarted.restore(kNow, rows);
    EXPECT_EQ(restarted.root(), store.root());
    EXPECT_TRUE(restarted.take_unsaved().empty());
  }
}

TEST(MetadataStore, ArchivesLatestTombstonesAcrossRestart) {
  const auto now = static_cast<std::uint64_t>(kNow.ns);
  Store store, restarted;
  store.restore(kNow, {});
  for (std::size_t i = 0; i <= kArchivedTombstonesMax; ++i)
    apply(store, std::to_string(i), now + i, "x", "", true);
  store.expire(kNow + kEntryTtl + 1s);
  restarted.restore(kNow, store.take_unsaved());
  EXPECT_EQ(restarted.size(), 0u);
  EXPECT_EQ(apply(restarted, "0", 1, "x", "old"), MergeResult::kApplied);
  EXPECT_EQ(apply(restarted, "1", 1, "x", "old"), MergeResult::kArchived);
  EXPECT_EQ(apply(restarted, "1", now + 2, "x", "new"), MergeResult::kApplied);
}

TEST(MetadataClock, StaysMonotonicWhenWallClockMovesBack) {
  HybridClock clock;
  clock.set(kNow, {2'000'000});
  const std::uint64_t first = clock.tick(kNow);
  clock.set(kNow, {1'000'000});
  EXPECT_EQ(clock.tick(kNow), first + 1);
}

TEST(MetadataVersion, RoundTripsThroughText) {
  const Version version{1764542718123456789u, "a@b"};
  EXPECT_EQ(version.text(), "1764542718123456789@a@b");
  EXPECT_EQ(Version::parse(version.text()), version);
  EXPECT_EQ(Version::parse("0"), Version{});
  for (const char* wrong : {"", "5", "5@", "@a", "-5@a", "x", "0@a", "99999999999999999999@a"}) {
    EXPECT_FALSE(Version::parse(wrong)) << wrong;
  }
}

}  // namespace
}  // namespace ginnel::swim::metadata
