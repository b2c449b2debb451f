#include "runtime/kv/sqlite_storage.h"

#include <gtest/gtest.h>

#include "io/file.h"
#include "io/testing/temporary_directory.h"
#include "proto/kv/store.h"

namespace ginnel::kv {
namespace {

class KvSqlite : public ::testing::Test {
 protected:
  void SetUp() override {
    reopen();
    EXPECT_EQ(run(Probe()).status, Status::kMissing);
    ASSERT_TRUE(run(Load()).ok());
  }

  void reopen() { storage_.emplace(directory_, StoreAddress(), std::size_t{1} << 20); }
  Response run(const Operation& operation) { return Store(*storage_, 1).execute(operation); }
  Status write(const std::string& key, std::optional<ByteVector> value) {
    return run(Write{.key = key, .value = std::move(value), .id = {run(Probe()).revision}}).status;
  }
  std::string file() const { return directory_ + "/" + storage_name({}) + ".db"; }

  const io::TemporaryDirectory temporary_;
  const std::string directory_ = temporary_.path().string();
  std::optional<SqliteStorage> storage_;
};

TEST_F(KvSqlite, AFullStoreKeepsItsDataAndRecoversAfterDeletions) {
  const ByteVector large(kValueBytesMax);
  std::size_t count = 0;
  while (count < 20 && write(std::to_string(count), large) == Status::kOk) ++count;
  reopen();
  EXPECT_EQ(write("more", large), Status::kFull);
  EXPECT_EQ(Store(*storage_, 1).dump_all()->size(), count);
  EXPECT_EQ(write("0", std::nullopt), Status::kOk);
  EXPECT_EQ(write("more", large), Status::kOk);
}

TEST_F(KvSqlite, LeavesANewerFileUntouchedAndReadsOneWithoutAVersion) {
  ASSERT_EQ(write("a", to_vector(bytes_of("precious"))), Status::kOk);
  reopen();
  EXPECT_EQ(store::SqliteConnection(file()).execute("PRAGMA user_version"), "1");
  store::SqliteConnection(file()).execute("PRAGMA user_version = 2");
  const ByteVector before = io::read_file(file()).value();
  EXPECT_NE(run(Get{"a"}).detail.find("newer release"), std::string::npos);
  EXPECT_EQ(write("a", ByteVector()), Status::kUnavailable);
  EXPECT_EQ(io::read_file(file()).value(), before);
  store::SqliteConnection(file()).execute("PRAGMA user_version = 0");
  EXPECT_TRUE(run(Get{"a"}).ok());
}

TEST_F(KvSqlite, DetectsACorruptValue) {
  ASSERT_EQ(write("a", to_vector(bytes_of("precious"))), Status::kOk);
  reopen();
  ByteVector image = io::read_file(file()).value();
  image.at(as_string_view(image).find("precious")) = std::byte{'P'};
  ASSERT_TRUE(io::write_file(file(), image));
  EXPECT_EQ(run(Get{"a"}).status, Status::kUnavailable);
  EXPECT_FALSE(Store(*storage_, 1).dump_all());
}

TEST_F(KvSqlite, NeverServesADeletedOrTruncatedFile) {
  if (io::remove_file(file()) != 0) {  // Windows does not delete an open database
    reopen();
    ASSERT_EQ(io::remove_file(file()), 0);
  }
  EXPECT_EQ(write("a", ByteVector()), Status::kMissing);
  ASSERT_TRUE(io::write_file(file(), {}));
  EXPECT_EQ(run(Get{"a"}).status, Status::kUnavailable);
}

}  // namespace
}  // namespace ginnel::kv
