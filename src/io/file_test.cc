#include "io/file.h"

#include <gmock/gmock.h>

#include "io/testing/permissions.h"
#include "io/testing/temporary_directory.h"

namespace ginnel::io {
namespace {

namespace fs = std::filesystem;

class Files : public testing::Test {
 protected:
  const TemporaryDirectory temporary_;
  const fs::path directory_ = temporary_.path();
};

TEST_F(Files, FailedWriteKeepsTheOldContent) {
  const fs::path path = directory_ / "taken";
  fs::create_directory(path);
  const auto result = write_file(path, bytes_of("x"));
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code, Errc::kFile);
  EXPECT_TRUE(fs::is_directory(path));
  EXPECT_EQ(std::distance(fs::directory_iterator(directory_), fs::directory_iterator()), 1);
}

TEST_F(Files, ReplacesBinaryContentUnderAUnicodeName) {
  const fs::path path = directory_ / "会计 é" / "clé";
  const std::string_view content("a\r\n\n\x1a\0z", 7);
  ASSERT_TRUE(make_directory(path.parent_path(), 0700));
  EXPECT_TRUE(is_missing(path));
  ASSERT_TRUE(write_file(path, bytes_of("the previous content")));
  ASSERT_TRUE(write_file(path, bytes_of(content)));
  EXPECT_EQ(as_string_view(read_file(path).value()), content);
  EXPECT_EQ(read_file(path, {.bytes_max = 6}).error().code, Errc::kFile);
  EXPECT_EQ(fs::directory_iterator(path.parent_path())->path().filename().string(), "clé");
  EXPECT_EQ(remove_file(path), 0);
  EXPECT_EQ(remove_file(path), 0);
  EXPECT_TRUE(fs::is_empty(path.parent_path()));
}

TEST_F(Files, SecretsArePrivateInASharedDirectory) {
  ASSERT_EQ(set_mode(directory_, 0755), 0);
  EXPECT_FALSE(is_owner_only(directory_));
  ASSERT_TRUE(write_file(directory_ / "written", bytes_of("k"), {.mode = 0600}));
  ASSERT_EQ(create_private_file(directory_ / "created", bytes_of("k")), 0);
  ASSERT_EQ(reserve_file(directory_ / "reserved", 10), 0);
  for (const char* name : {"written", "created", "reserved"}) {
    EXPECT_TRUE(is_owner_only(directory_ / name)) << name;
    EXPECT_EQ(create_private_file(directory_ / name, {}), EEXIST);
    EXPECT_TRUE(read_file(directory_ / name, {.secret = true}));
    ASSERT_EQ(set_mode(directory_ / name, 0644), 0);
    EXPECT_EQ(read_file(directory_ / name, {.secret = true}).error().code, Errc::kKeyFileMode);
  }
}

TEST_F(Files, ReservingKeepsTheContentAndWipingDoesNot) {
  const fs::path path = directory_ / "journal";
  ASSERT_TRUE(write_file(path, bytes_of("abc")));
  ASSERT_EQ(reserve_file(path, 4), 0);
  ASSERT_EQ(reserve_file(path, 1), 0);
  EXPECT_EQ(to_hex(read_file(path).value()), "61626300");
  wipe_file(path, 100);
  EXPECT_EQ(read_file(path).value(), ByteVector(4));
}

TEST_F(Files, LockExcludesOthersUntilReleased) {
  const fs::path path = directory_ / "lock";
  const auto first = LockFile::acquire(path).value();
  const Error conflict = LockFile::acquire(path).error();
  EXPECT_EQ(conflict.code, Errc::kAlreadyRunning);
  EXPECT_THAT(conflict.text, testing::HasSubstr("(pid "));
  first.unlock();
  EXPECT_TRUE(LockFile::acquire(path));
  EXPECT_TRUE(LockFile::acquire(path));
}

}  // namespace
}  // namespace ginnel::io
