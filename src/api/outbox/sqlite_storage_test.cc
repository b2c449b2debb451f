#include "api/outbox/sqlite_storage.h"

#include <gmock/gmock.h>

#include "api/outbox/testing/temporary_file.h"
#include "base/rng.h"

namespace ginnel::outbox {
namespace {

std::vector<Entry> sample_entries() {
  std::vector<Entry> out;
  for (Sequence i = 1; i <= 60; ++i)
    out.push_back(
        {i, {"bob", "c"}, ByteVector(i * i - 1, std::byte(i)), std::to_string(i), Age(i)});
  return out;
}

TEST(SqliteStorage, CannotBeOpenedTwiceUnderAnyName) {
  const TemporaryFile file;
  auto first = SqliteStorage::open(file.path()).value();
  std::string alias = file.path() + ".link";
  std::error_code error;
  std::filesystem::create_symlink(file.path(), alias, error);
  if (error) alias = file.path() + "/../OUTBOX.DB";  // Windows
  for (const std::string& path : {file.path(), alias}) {
    const auto second = SqliteStorage::open(path);
    ASSERT_FALSE(second);
    EXPECT_EQ(second.error().code, Errc::kAlreadyRunning);
  }
  first.reset();
  EXPECT_TRUE(SqliteStorage::open(file.path()));
}

TEST(SqliteStorage, DeletedFileDrainsButAcceptsNothing) {
  const TemporaryFile file;
  const auto storage = SqliteStorage::open(file.path()).value();
  const auto entries = sample_entries();
  ASSERT_TRUE(storage->commit(std::span(entries).first(1), {}, {}));
  if (io::remove_file(file.path()) != 0) GTEST_SKIP() << "an open database cannot be deleted here";
  EXPECT_FALSE(storage->commit(std::span(entries).last(1), {}, {}));
  EXPECT_TRUE(storage->commit({}, {{1, entries[0].cost()}}, {}));
  EXPECT_EQ(storage->usage().bytes, 0u);
}

TEST(SqliteStorage, TruncatedFileIsCorrupt) {
  const TemporaryFile file;
  ASSERT_TRUE(SqliteStorage::open(file.path()).value()->commit(sample_entries(), {}, {}));
  for (const std::uintmax_t size : {40960, 4096, 50, 0}) {
    std::filesystem::resize_file(file.path(), size);
    const auto storage = SqliteStorage::open(file.path());
    ASSERT_FALSE(storage) << size;
    EXPECT_THAT(storage.error().text, ::testing::HasSubstr("is corrupt"));
  }
}

TEST(SqliteStorage, FlippedBitIsReportedOrHarmless) {
  const TemporaryFile file;
  const auto entries = sample_entries();
  ASSERT_TRUE(SqliteStorage::open(file.path()).value()->commit(entries, {}, {}));
  const ByteVector intact = io::read_file(file.path()).value();
  Rng rng = Rng::from_seed(1);
  for (int round = 0; round < 500; ++round) {
    ByteVector image = intact;
    std::size_t offset = rng.index(image.size());
    if (round % 2 == 0) offset = offset / 4096 * 4096 + rng.index(16);  // a page header
    image[offset] ^= std::byte(1 << rng.index(8));
    ASSERT_TRUE(io::write_file(file.path(), image));
    const auto storage = SqliteStorage::open(file.path());
    if (!storage) continue;
    std::size_t count = 0;
    (*storage)->scan({"bob", "c"}, 0, 0ms, [&](const Entry& entry) {
      const Entry& expected = entries.at(count++);
      EXPECT_TRUE(entry.data == expected.data && entry.id == expected.id &&
                  entry.expires == expected.expires)
          << offset;
      return true;
    });
    EXPECT_TRUE(count == entries.size() || (*storage)->failure()) << offset;
  }
}

TEST(SqliteStorage, FileWithoutHeaderColumnsGetsThemWhenItIsOpened) {
  const TemporaryFile file;
  const auto version = [&] {
    return store::SqliteConnection(file.path()).execute("PRAGMA user_version");
  };
  auto entries = sample_entries();
  entries.back().headers = std::string("a\0x\0", 4);
  ASSERT_TRUE(
      SqliteStorage::open(file.path()).value()->commit(std::span(entries).first(58), {}, {}));
  EXPECT_EQ(version(), "3");
  {
    store::SqliteConnection db(file.path());
    db.execute("ALTER TABLE messages DROP COLUMN headers");
    db.execute("ALTER TABLE dead_letters DROP COLUMN headers");
    db.execute("PRAGMA user_version = 2");
    ASSERT_TRUE(db.ok());
  }
  const std::uintmax_t size = std::filesystem::file_size(file.path());
  EXPECT_EQ(SqliteStorage::open(file.path()).value()->usage().messages, 58u);
  EXPECT_EQ(version(), "3");
  EXPECT_EQ(std::filesystem::file_size(file.path()), size) << "the disk may be full";
  {
    const auto storage = SqliteStorage::open(file.path()).value();
    ASSERT_TRUE(storage->commit(std::span(entries).last(2), {}, {}));
    ASSERT_TRUE(storage->record_failures({{1, {1, "failed"}}, {60, {1, "failed"}}}));
    ASSERT_TRUE(storage->release_dead_letters("60", DeadLetterAction::kRetry));
  }
  const auto storage = SqliteStorage::open(file.path()).value();
  std::size_t count = 0;
  storage->scan({"bob", "c"}, 0, 0ms, [&](const Entry& entry) {
    EXPECT_EQ(entry.headers, entries.at(++count).headers);
    return true;
  });
  EXPECT_EQ(count, 59u);
}

}  // namespace
}  // namespace ginnel::outbox
